// The client's side of `kvstore import-etcd`: copies, follows, switches and compares.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "async/task.h"
#include "env/env.h"
#include "frontend/etcd/import/bolt_reader.h"

namespace kvstore::etcd {

// A server with the etcd API.
struct Endpoint {
    std::string name;  // for messages
    env::Env* env = nullptr;
    env::Address address{};
    std::string authorization{};  // the header of every call
    // For a login that gives a token instead; empty: none.
    std::string user{};
    std::string password{};
    Duration timeout = std::chrono::seconds(30);  // of one call, and of its retries
};

// Told how the migration goes.
class MigrationObserver {
public:
    virtual void on_copied(std::uint64_t key_count, std::uint64_t bytes) = 0;
    virtual void on_notice(const std::string& text) = 0;
    // The copy has caught up with the source for the first time.
    virtual void on_following() = 0;
    [[nodiscard]] virtual bool wants_switch() const = 0;
    [[nodiscard]] virtual bool is_interrupted() const = 0;

protected:
    ~MigrationObserver() = default;
};

// It has a source, a snapshot, or both.
struct MigrationPlan {
    Endpoint target;
    std::optional<Endpoint> source{};
    std::string snapshot_name{};
    ReadAt read_snapshot{};
    std::uint64_t snapshot_bytes = 0;
    bool follows = false;
};

// The source's access rules, which are not copied.
struct SourceAccess {
    struct Permission {
        std::string role;
        bool reads = false;
        bool writes = false;
        std::optional<Bytes> prefix;  // nullopt: its keys are no prefix
        Bytes key;
        Bytes end;
    };
    struct User {
        std::string name;
        std::vector<std::string> roles;
    };

    std::vector<Permission> permissions;
    std::vector<User> users;
};

struct MigrationReport {
    std::string keyspace;  // that serves the etcd API in the target
    std::int64_t revision = 0;
    std::uint64_t key_count = 0;
    std::uint64_t lease_count = 0;
    bool is_equal = false;  // at `revision`
    // The source after the comparison. Without puts, a higher revision may come from expired leases.
    std::int64_t source_revision = 0;
    bool has_later_puts = false;
    SourceAccess access{};
};

// Errors: they name the server or the file. Unless the switch has begun, the target is unchanged.
async::Task<Result<MigrationReport>> migrate(MigrationPlan* plan, MigrationObserver* observer);

}  // namespace kvstore::etcd
