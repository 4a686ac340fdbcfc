// Reads the keys of a running server with SCAN and DUMP.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "async/task.h"
#include "cli/redis/connection.h"

namespace kvstore::cli::redis {

struct DumpedKey {
    Bytes key;
    Bytes payload;
    std::optional<std::int64_t> expires_at_ms;
};

// Does not retry, because a cursor has no meaning after a restart of the server.
//
// Lifetime  The connection outlives it.
class SourceScan {
public:
    SourceScan(env::Env& env, Connection& connection) : env_(env), connection_(connection) {}

    async::Task<Status> start();

    // These need start().

    // Those with keys.
    [[nodiscard]] const std::set<std::uint64_t>& databases() const { return databases_; }
    // Redis 6 reports only the time that a key has left.
    [[nodiscard]] bool has_exact_times() const { return has_exact_times_; }
    // The output of FUNCTION DUMP; nullopt: the server does not offer it.
    [[nodiscard]] const std::optional<Bytes>& libraries() const { return libraries_; }

    [[nodiscard]] bool is_done() const { return !database_; }
    // That of the keys that next() will return. Requires of both: it is not done.
    [[nodiscard]] std::uint64_t database() const { return *database_; }
    // Returns: any number of keys. A key may come more than once.
    async::Task<Result<std::vector<DumpedKey>>> next();

private:
    async::Task<Result<Replies>> ask(Requests requests);

    env::Env& env_;
    Connection& connection_;
    std::set<std::uint64_t> databases_;
    bool has_exact_times_ = true;
    std::optional<Bytes> libraries_;
    std::optional<std::uint64_t> database_;
    std::string cursor_ = "0";
    std::size_t count_ = 1;
};

// The value of a line `name:value` in the output of INFO; empty if there is none.
[[nodiscard]] ByteView info_field(ByteView info, ByteView name);

// Lists the keys of one of the target's databases.
class TargetScan {
public:
    TargetScan(Connection& connection, std::uint64_t database)
        : connection_(connection), database_(database) {}

    [[nodiscard]] bool is_done() const { return is_done_; }
    async::Task<Result<std::vector<Bytes>>> next();

private:
    Connection& connection_;
    const std::uint64_t database_;
    std::string cursor_ = "0";
    bool is_done_ = false;
};

}  // namespace kvstore::cli::redis
