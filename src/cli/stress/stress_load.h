// The two ways in which a stress test's operations travel.
#pragma once

#include <chrono>

#include "async/task.h"
#include "base/status.h"
#include "cli/stress/stress.h"
#include "env/env.h"
#include "kv/kv.h"

namespace kvstore::cli {

// Plain calls into a store of this process.
async::Task<Status> load_embedded(env::Env* env, kv::Kv* kv, StressRun* run);
// Writes every key once.
async::Task<Status> fill_embedded(env::Env* env, kv::Kv* kv, const StressRun* run);

enum class StressProtocol : std::uint8_t { kResp, kGrpc, kRest };
struct StressServer {
    static constexpr Duration kConnectTimeout = std::chrono::seconds(5);
    static constexpr Duration kAnswerTimeout = std::chrono::seconds(10);

    StressProtocol protocol = StressProtocol::kResp;
    env::Address address;
    std::string authorization{};  // as the header of HTTP; empty: no login
    std::uint64_t connections = 1;
    std::uint64_t pipeline = 1;  // operations under way on each
};

// Over the network: each client a connection with `pipeline` operations on their way.
// Errors: kUnavailable: no server there.
async::Task<Status> load_server(env::Env* env, StressServer server, StressRun* run);
async::Task<Status> fill_server(env::Env* env, StressServer server, const StressRun* run);

// Where a client's operations come from and go to.
class StressFeed {
public:
    virtual ~StressFeed() = default;
    // False: there is nothing more to do.
    virtual bool begin(StressRun::Operation* operation) = 0;
    virtual void end(const StressRun::Operation& operation,
                     std::uint64_t began_ns,
                     const Status& outcome) = 0;
};

// Sends all operations of the feed. Errors: kUnavailable: no server there.
async::Task<Status> drive_resp(env::Env* env,
                               StressServer server,
                               const StressRun* run,
                               StressFeed* feed);

}  // namespace kvstore::cli
