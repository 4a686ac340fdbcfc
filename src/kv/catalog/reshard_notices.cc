#include "kv/catalog/reshard_notices.h"

#include <utility>

#include "base/fields.h"

namespace kvstore::kv {

void ReshardNotices::start() {
    if (cluster::AllNodes* const nodes = core_.options().cluster.all_nodes) {
        nodes->serve(cluster::Subject::kResharding,
                     [this](NodeId /*from*/, ByteView request) { return serve(Bytes(request)); });
        is_serving_ = true;
    }
}

async::Task<void> ReshardNotices::stop() {
    if (std::exchange(is_serving_, false)) {
        co_await core_.options().cluster.all_nodes->stop_serving(cluster::Subject::kResharding);
    }
}

async::Task<ReshardNotices::Answers> ReshardNotices::send(ReshardNotice::Kind kind,
                                                          std::vector<ShardId> shards,
                                                          Duration timeout) {
    Bytes request = encode_fields(ReshardNotice{
        .kind = kind, .version = core_.directory().version(), .shards = std::move(shards)});
    cluster::AllNodesResult result;
    if (cluster::AllNodes* const nodes = core_.options().cluster.all_nodes) {
        result = co_await nodes->call(&core_.env(),
                                      cluster::Subject::kResharding,
                                      std::move(request),
                                      core_.deadline_after(timeout));
    } else {
        Bytes own = co_await serve(std::move(request));
        result.responses.push_back({.node = core_.self(), .bytes = std::move(own)});
    }
    Answers answers;
    for (const auto& [node, bytes] : result.responses) {
        if (auto answer = decode_fields<ReshardAnswer>(bytes, "an answer"); answer.ok()) {
            answers.emplace(node, *std::move(answer));
        }
    }
    co_return answers;
}

async::Task<Bytes> ReshardNotices::serve(Bytes request) {
    auto notice = decode_fields<ReshardNotice>(request, "a request from another node");
    ReshardAnswer answer{.status = notice.status()};
    if (notice.ok()) {
        answer.status = co_await carry_out(*std::move(notice), &answer);
    }
    co_return encode_fields(answer);
}

async::Task<Status> ReshardNotices::carry_out(ReshardNotice notice, ReshardAnswer* answer) {
    constexpr Duration kRefreshTimeout = std::chrono::seconds(2);
    if (core_.directory().version() < notice.version) {
        KVSTORE_CO_TRY_OK(co_await store_.refresh(core_.deadline_after(kRefreshTimeout)));
    }
    switch (notice.kind) {
        case ReshardNotice::Kind::kFlush:
            co_return co_await flush(std::move(notice.shards), answer);
        case ReshardNotice::Kind::kFollow: co_return co_await follow();
        case ReshardNotice::Kind::kDrain:
            co_await core_.wait_for_workers();
            for (const ShardId shard : notice.shards) {
                KVSTORE_CO_TRY_OK(co_await drain_(shard));
            }
            co_return Status();
    }
    co_return Status(Code::kUnimplemented, "this node does not know the request");
}

async::Task<Status> ReshardNotices::follow() {
    Status reconciled = co_await reconciler_.reconcile();
    if (core_.is_alone()) {
        follower_.follow(*core_.view());
    }
    co_return reconciled;
}

async::Task<Status> ReshardNotices::flush(std::vector<ShardId> shards, ReshardAnswer* answer) {
    replication::Host& host = core_.host();
    co_await host.refresh();
    std::size_t superseded_count = 0;
    for (const replication::ShardStatistics& replica : host.statistics()) {
        if (std::ranges::find(shards, replica.description.id) != shards.end()) {
            superseded_count += replica.state.is_superseded ? 1U : 0U;
            answer->has_cleared_rows = answer->has_cleared_rows || replica.has_cleared_rows;
        }
    }
    answer->are_superseded = superseded_count == shards.size();
    for (const ShardId shard : shards) {
        if (!host.standing(shard).is_here) {
            co_return Status(Code::kNotFound, "it has no usable replica of the shard");
        }
        KVSTORE_CO_TRY_OK(co_await host.persist_shard(shard));
    }
    const auto space = co_await core_.env().disk.space();
    answer->free_bytes = space.ok() ? space->available : UINT64_MAX;
    co_return host.log_health();
}

}  // namespace kvstore::kv
