// The settings of a client and of its calls.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/result.h"

namespace kvstore {

using Milliseconds = std::chrono::milliseconds;
// A moment in the history of a keyspace. It is opaque text, and valid on every node.
using Position = std::string;

// Paths of PEM files.
struct Tls {
    std::string ca{};  // empty: the authorities of the system
    std::string cert{};
    std::string key{};
};

struct KVSTORE_API Options {
    // Each is `host` or `host:port`. IPv6 addresses stand in brackets.
    std::vector<std::string> endpoints{"localhost:9090"};
    std::string keyspace{};
    Milliseconds timeout{5000};
    std::optional<Tls> tls{};
    std::string user{};
    std::string password{};  // empty: KVSTORE_PASSWORD
    std::string api_key{};   // empty: KVSTORE_API_KEY, unless there is a user
    // Gives a token instead of `api_key`: once in connect(), and again on the
    // client's thread when a token is refused. It must not block or throw.
    std::function<std::string()> token_source{};
    // Whether to ask the cluster for more nodes. Turn it off behind a load balancer.
    bool discover = true;
    std::string zone{};  // nodes of this zone are preferred

    // Reads `kvstore://user@host:9090,host2/keyspace?tls=ca.pem&timeout=5s`.
    // Errors: kInvalidArgument.
    static Result<Options> from_url(std::string_view url);
};

// How fresh a read is. In a quorum keyspace, also how many replicas a write waits for.
enum class Consistency : std::uint8_t {
    kLinearizable = 0,
    kCausal = 2,
    kBounded,
    kEventual,
    kOne,
    kQuorum,
    kAll,
};

struct CallOptions {
    Consistency consistency = Consistency::kLinearizable;
    Milliseconds max_staleness{};  // for kBounded; 0: five seconds
    std::string request_id{};      // for batch() and execute(); empty: a new one
    std::optional<Milliseconds> timeout{};
    // Cancels the call. A write that was sent ends with kUnknownOutcome then.
    std::stop_token stop{};
};

// Only a put takes `ttl` and `lease`. The last four fields are as in CallOptions.
struct WriteOptions {
    std::optional<Milliseconds> ttl{};
    std::uint64_t lease = 0;
    bool if_absent = false;
    std::optional<std::uint64_t> if_revision{};
    bool previous = false;  // asks for the record that is replaced
    Consistency consistency = Consistency::kLinearizable;
    std::string request_id{};
    std::optional<Milliseconds> timeout{};
    std::stop_token stop{};
};
using PutOptions = WriteOptions;

// The last four fields are as in CallOptions.
struct RemovePrefixOptions {
    bool dry_run = false;  // only counts the keys
    Consistency consistency = Consistency::kLinearizable;
    std::string request_id{};
    std::optional<Milliseconds> timeout{};
    std::stop_token stop{};
};

// The part of WriteOptions that each operation of a batch has for itself.
struct OpOptions {
    std::optional<Milliseconds> ttl{};
    std::uint64_t lease = 0;
    bool if_absent = false;
    std::optional<std::uint64_t> if_revision{};
    bool previous = false;
};

struct ScanOptions {
    std::uint64_t limit = 0;  // 0: none
    bool reverse = false;
    bool keys_only = false;
    // At other levels than the default, each page shows its own moment.
    Consistency consistency = Consistency::kLinearizable;
    Milliseconds max_staleness{};
    std::optional<Milliseconds> timeout{};  // for each page
    std::stop_token stop{};
};

enum class WatchState : std::uint8_t { kConnected, kWaiting };

struct WatchOptions {
    // Runs on the thread that reads the watch. With it, a watch that has begun
    // waits for a node without limit. Without it, next() fails after `timeout`.
    std::function<void(WatchState)> on_state{};
    std::optional<Milliseconds> timeout{};  // for finding a node
    std::stop_token stop{};
    // Gets each position that comes without an event: when the watch connects, and every 15
    // seconds while it is quiet. Store it like an event's position. Runs on the thread that
    // starts or reads the watch, after next() has returned all earlier events.
    std::function<void(const std::string&)> on_progress{};
};

struct TransactOptions {
    Milliseconds timeout{30000};  // for all runs together
    std::stop_token stop{};
};

struct LockOptions {
    Milliseconds ttl{10000};                // how long the lock outlives a holder that dies
    std::optional<Milliseconds> timeout{};  // includes the wait for another holder
    std::stop_token stop{};
};

}  // namespace kvstore
