// The KvService calls of `kvstore scan` and `kvstore stress`, in plain types.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "async/deadline.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/status.h"
#include "env/env.h"
#include "http/call_client.h"
#include "kv/types/call_context.h"

namespace kvstore::grpc {

struct ClientCall {
    std::string keyspace{};  // empty: `default`
    kv::Consistency consistency = kv::Consistency::kLinearizable;
    async::Deadline deadline{};
};

// The keys within all three bounds. An empty bound does not limit.
struct ClientRange {
    Bytes prefix{};
    Bytes start{};
    Bytes end{};
    std::uint64_t cursor = 0;  // of a quorum keyspace
};

struct ClientScan {
    ClientRange range;
    std::uint64_t limit = 0;
    bool reverse = false;
    bool keys_only = false;
    bool count_only = false;
};

struct ClientRow {
    Bytes key;
    Bytes value;
    std::string value_type;  // empty for a string
    std::uint64_t length = 0;
};

struct ClientPage {
    std::vector<ClientRow> rows;
    std::uint64_t count = 0;
    std::optional<ClientRange> rest;
};

// Errors of all calls are the server's, with their effects, and those of CallClient::call().
//
// Lifetime  As http::CallClient.
// Runs on   One core; many calls at a time.
class Client {
public:
    Client(env::Env& env, env::Address server, std::string authorization = {})
        : calls_(env, std::move(server), std::move(authorization)) {}

    // Connects, and makes a call that does nothing.
    // Errors: kUnavailable, kDeadlineExceeded; kUnimplemented: the server has no KvService.
    async::Task<Status> open(async::Deadline deadline);
    [[nodiscard]] bool is_open() const { return calls_.is_open(); }

    // Discards the value. An absent key is not an error.
    async::Task<Status> get(ClientCall call, Bytes key);
    async::Task<Status> put(ClientCall call, Bytes key, Bytes value);
    // A page of a few MiB at most, but at least one record.
    async::Task<Result<ClientPage>> scan(ClientCall call, ClientScan scan);

private:
    http::CallClient calls_;
};

}  // namespace kvstore::grpc
