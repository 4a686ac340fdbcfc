// Routes requests to a shard, wherever its replica is: on this core, another core or another node.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "async/all_of.h"
#include "kv/shard/cache_reads.h"
#include "kv/shard/proposer.h"
#include "kv/shard/running_queries.h"
#include "kv/shard/shard_call.h"

namespace kvstore::kv {

class AdvisoryLockTable;

// The context of a read that has no caller and no session.
[[nodiscard]] inline CallContext internal_call(
    async::Deadline deadline, Consistency consistency = Consistency::kLinearizable) {
    return {.deadline = deadline, .consistency = consistency};
}

// Lifetime  Owned by its Kv.
// Runs on   One core. A request for another core's shard runs on that core's client.
class ShardClient {
public:
    // `home` is null on the main core. Requires: clients are created in the order of their cores,
    // all before the first read.
    ShardClient(Proposer& proposer, ShardClient* home);
    ShardClient(const ShardClient&) = delete;
    ShardClient& operator=(const ShardClient&) = delete;
    ~ShardClient();

    [[nodiscard]] CoreContext& core() const { return core_; }
    [[nodiscard]] Proposer& proposer() const { return proposer_; }
    [[nodiscard]] CacheReads& cache_reads() { return cache_reads_; }
    [[nodiscard]] RunningQueries& queries() { return queries_; }
    [[nodiscard]] AdvisoryLockTable& advisory_locks() { return *advisory_locks_; }
    // Any core may ask, but only `core` may use the result.
    [[nodiscard]] ShardClient& of(env::CoreId core) const {
        KVSTORE_ASSERT(core.value() < home_.by_core_.size());
        return *home_.by_core_[core.value()];
    }

    // Runs a request (shard_call.h) on a replica that suits the context's consistency level and
    // session. If that replica lacks the history for it, one that has it runs it.
    //
    // Requires: `shard` is a ShardId, or it is a ShardHandle and the caller is inside the gate.
    // Errors:   those of Reads::get(), and of the request.
    template <typename Shard, typename Request>
    async::Task<Result<typename Request::Response>> read(CallContext context,
                                                         Shard shard,
                                                         Request request) {
        TypedCall<Request> call(std::move(request));
        KVSTORE_CO_TRY_OK(co_await route(&context, std::move(shard), &call));
        co_return std::move(call.response);
    }

    // As read(), on all shards concurrently. Errors: that of the first shard that has one.
    template <typename Request, typename Response = Request::Response>
    async::Task<Result<std::vector<Response>>> read_all(CallContext context,
                                                        std::vector<ShardHandle> shards,
                                                        Request request) {
        std::vector<TypedCall<Request>> calls(shards.size(), TypedCall<Request>(request));
        std::vector<async::Task<Status>> reads;
        reads.reserve(shards.size());
        for (std::size_t i = 0; i < shards.size(); ++i) {
            reads.push_back(route(&context, shards[i], &calls[i]));
        }
        const auto statuses = co_await all_of(&core_.env().scheduler, std::move(reads));
        std::vector<Response> responses;
        for (std::size_t i = 0; i < shards.size(); ++i) {
            KVSTORE_CO_TRY_OK(statuses[i]);
            responses.push_back(std::move(calls[i].response));
        }
        co_return responses;
    }

    // Runs another node's request, and returns the encoded response.
    // Requires: the caller is inside the gate.
    async::Task<Result<Bytes>> serve(ShardId id, Bytes request);

private:
    async::Task<Status> route(const CallContext* context, ShardHandle shard, ShardCall* call);
    async::Task<Status> route(const CallContext* context, ShardId id, ShardCall* call);
    async::Task<Status> route_on_core(CallContext context, ShardHandle shard, ShardCall* call);
    async::Task<Status> route_from_core(const CallContext* context,
                                        ShardId id,
                                        std::string keyspace,
                                        ShardCall* call);

    CoreContext& core_;
    Proposer& proposer_;
    ShardClient& home_;
    std::vector<ShardClient*> by_core_;  // empty on a worker core
    CacheReads cache_reads_{*this};
    RunningQueries queries_;
    std::unique_ptr<AdvisoryLockTable> advisory_locks_;
};

// Runs `work` on the blocking pool if it handles so many bytes that it would hold the core.
async::Task<void> run_off_core_if_large(env::Env* env, std::size_t bytes, Callback<void()> work);

}  // namespace kvstore::kv
