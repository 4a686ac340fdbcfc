#include "kv/context/core_context.h"

#include "base/upgrade/feature.h"
#include "replication/cores/spread.h"

namespace kvstore::kv {

CoreContext::CoreContext(env::Env& env, replication::Host& host, Options options)
    : env_(env),
      home_(*this),
      core_shards_(host.spread() != nullptr ? &host.spread()->shards_of(env::kHomeCore) : nullptr),
      host_(host),
      options_(std::move(options)),
      gate_(env.scheduler) {}

CoreContext::CoreContext(env::Env& env, CoreContext& home, replication::CoreShards& shards)
    : env_(env),
      home_(home),
      core_shards_(&shards),
      host_(shards.host()),
      options_(home.options_),
      copied_view_(home.view()),
      gate_(env.scheduler) {
    KVSTORE_ASSERT(home.is_home());
}

Status CoreContext::check_level() {
    return check_feature(features::kTransactions, level());
}

std::uint64_t CoreContext::now_ms() {
    if (!is_home()) {
        return core_shards_->caller().wall_ms();
    }
    return host_.clock().wall_ms() +
           (core_shards_ != nullptr ? core_shards_->caller().lag_ms() : 0);
}

std::uint64_t CoreContext::age_ms(const Keyspace& keyspace, ByteView key, Version stamp) {
    const std::uint64_t now = keyspace.is_dropped() || keyspace.is_quorum()
                                  ? now_ms()
                                  : keyspace.shard_of(key)->group().now_ms();
    return now - std::min(now, stamp.milliseconds());
}

Status CoreContext::check_deadline(async::Deadline deadline) const {
    if (deadline.has_passed(env_.clock.now())) {
        return {Code::kDeadlineExceeded, "the deadline has passed; nothing was done"};
    }
    return {};
}

async::Task<void> CoreContext::wait_for_workers() {
    if (host().spread() != nullptr && !gate_.is_closing()) {
        co_await env::wait_for_all_cores(&env_);
    }
}

void CoreContext::copy_from_home(std::shared_ptr<const cluster::ClusterView> view,
                                 Status exclusion) {
    KVSTORE_ASSERT(!is_home() && view != nullptr);
    copied_view_ = std::move(view);
    exclusion_ = std::move(exclusion);
}

}  // namespace kvstore::kv
