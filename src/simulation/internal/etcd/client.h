// A client of the etcd API. It uses gRPC over the simulated network, and changes nodes often.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string_view>

#include <etcd/rpc.pb.h>

#include "http/call_client.h"
#include "simulation/internal/transactions/caller.h"

namespace kvstore::simulation::internal::etcd {

namespace pb = etcdserverpb;

inline constexpr std::string_view kRangePath = "/etcdserverpb.KV/Range";

// What all clients of a run share.
struct Shared {
    transactions::Caller& caller;
    std::int64_t newest = 0;               // the highest revision in any response so far
    bool has_write = false;                // that was acknowledged
    std::set<std::int64_t> compactions{};  // that were requested
};

// Lifetime  No call is in flight when it is destroyed.
// Runs on   The clients' machine, one call at a time.
class Client {
public:
    explicit Client(Shared& shared) : shared_(shared) {}

    // An error that no fault explains ends the run, and so does a response that is older than one
    // that any client had before the call.
    template <typename Response>
    async::Task<history::Call> call(std::string_view path,
                                    const google::protobuf::MessageLite* request,
                                    Response* response) {
        const std::int64_t minimum = shared_.newest;
        const history::Call done = co_await exchange(path, request, response);
        if (done.is_ok() && path.starts_with("/etcdserverpb.KV/")) {
            check_revision(path, response->header().revision(), minimum);
        }
        co_return done;
    }
    // It sets the deadline. The replies of a stream go to `request.is_last`.
    async::Task<Result<http::CallAnswer>> send(http::CallRequest request);

private:
    async::Task<history::Call> exchange(std::string_view path,
                                        const google::protobuf::MessageLite* request,
                                        google::protobuf::MessageLite* response);
    void check_revision(std::string_view path, std::int64_t revision, std::int64_t minimum);

    Shared& shared_;
    std::unique_ptr<http::CallClient> connection_;
    NodeId node_;
};

}  // namespace kvstore::simulation::internal::etcd
