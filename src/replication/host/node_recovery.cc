#include "replication/host/node_recovery.h"

#include <algorithm>
#include <atomic>
#include <string>
#include <utility>

#include "base/landmark.h"
#include "base/log.h"
#include "replication/host/status_tasks.h"
#include "storage/wal/replay_dealer.h"

namespace kvstore::replication {
namespace {

// The log is there before the first shard, and has a file at any time since. Without it shards
// would be shown as they stood when they last persisted, as if nothing had been written later.
async::Task<Status> check_log_exists(env::Disk* disk) {
    const std::string folder(kWalFolder);
    KVSTORE_CO_TRY(const bool exists, co_await disk->exists(folder));
    if (exists) {
        auto listed = co_await disk->list(folder);
        KVSTORE_CO_TRY(const std::vector<env::DirectoryEntry> entries, std::move(listed));
        if (!entries.empty()) {
            co_return Status();
        }
    }
    co_return Status(Code::kCorruption,
                     "the write-ahead log (wal/) is missing while there are shards; put it back "
                     "(docs/operate/recovery.md), or restore the data directory from a backup");
}

}  // namespace

async::Task<Status> ReplicaSet::recover() {
    auto looked = co_await look_at_shard_folders(&env_.disk);
    KVSTORE_CO_TRY(ShardFolders folders, std::move(looked));
    HostRecovery recovery(std::vector<ReplicaSet*>(1, this),
                          [](ShardId) { return env::kHomeCore; });
    co_return co_await recovery.run(std::move(folders));
}

HostRecovery::HostRecovery(std::vector<ReplicaSet*> hosts, Callback<env::CoreId(ShardId)> core_of)
    : hosts_(std::move(hosts)), home_(*hosts_.front()), core_of_(std::move(core_of)) {
    for (ReplicaSet* const host : hosts_) {
        visitors_.push_back(std::make_unique<CoreRecovery>(*host));
    }
}

async::Task<Status> HostRecovery::run(ShardFolders folders) {
    std::vector<ShardId> dropped = std::move(folders.dropped);
    KVSTORE_CO_TRY_OK(co_await open_shards(std::move(folders)));
    Status read = co_await read_log();
    if (!read.ok() && home_.options_.has_others && is_damage(read)) {
        read = co_await begin_new_log(read);
    }
    KVSTORE_CO_TRY_OK(read);
    const auto fence = [this](ReplicaSet* host, std::size_t core) {
        return fence_failed(host, core);
    };
    KVSTORE_CO_TRY_OK(co_await on_all(fence));
    KVSTORE_CO_TRY_OK(co_await hand_out_log());
    if (!home_.has_lost_log_) {
        KVSTORE_CO_TRY_OK(
            co_await home_.settle_ownerless(visitors_.front()->ownerless(), std::move(dropped)));
    }
    KVSTORE_CO_TRY_OK(co_await remove_unfinished_shard_folders(&home_.env_.disk));
    co_return co_await begin();
}

async::Task<Status> HostRecovery::on_all(Step step) {
    if (hosts_.size() == 1) {
        co_return co_await step(&home_, 0);
    }
    std::vector<Status> outcomes(hosts_.size());
    const auto work = [this, &step, &outcomes](env::Env* env) {
        const std::size_t core = env->cores.self().value();
        return keep_first_failure(step(hosts_[core], core), &outcomes[core]);
    };
    co_await env::run_on_all_cores(&home_.env_, work);
    const auto failed = std::ranges::find_if_not(outcomes, &Status::ok);
    co_return failed != outcomes.end() ? *failed : Status();
}

async::Task<bool> HostRecovery::is_true_of_any(bool (*holds)(const ReplicaSet& host)) {
    std::atomic<bool> is_true = false;
    const auto ask = [holds, &is_true](ReplicaSet* host, std::size_t /*core*/) {
        if (holds(*host)) {
            is_true = true;
        }
        return do_nothing();
    };
    (void)co_await on_all(ask);
    co_return is_true.load();
}

async::Task<Status> HostRecovery::open_shards(ShardFolders folders) {
    std::vector<ShardFolders> shares(hosts_.size());
    for (ShardDescription& whole : folders.whole) {
        shares[core_of_(whole.id).value()].whole.push_back(std::move(whole));
    }
    for (const ShardId shard : folders.to_repair) {
        shares[core_of_(shard).value()].to_repair.push_back(shard);
    }
    for (DamagedReplica& damaged : folders.damaged) {
        shares[core_of_(damaged.shard).value()].damaged.push_back(std::move(damaged));
    }
    const auto open = [&shares](ReplicaSet* host, std::size_t core) {
        return host->open_shards(std::move(shares[core]));
    };
    co_return co_await on_all(open);
}

// A log that an earlier start with another durability left is read all the same.
async::Task<Status> HostRecovery::read_log() {
    const auto has_replicas = [](const ReplicaSet& host) {
        return !host.replicas_.empty() || !host.slices_.empty();
    };
    const bool needs_log = co_await is_true_of_any(has_replicas);
    if (needs_log) {
        KVSTORE_CO_TRY_OK(co_await check_log_exists(&home_.env_.disk));
    }
    std::vector<storage::WalVisitor*> visitors;
    visitors.reserve(visitors_.size());
    for (const std::unique_ptr<CoreRecovery>& visitor : visitors_) {
        visitors.push_back(visitor.get());
    }
    storage::ReplayDealer dealer(home_.env_, std::move(visitors), [this](GroupId group) {
        return core_of_(ShardId(group.value()));
    });
    const std::string folder(kWalFolder);
    auto opened = co_await storage::Wal::open(&home_.env_, folder, home_.options_.wal, &dealer);
    co_await dealer.finish();
    KVSTORE_CO_TRY(home_.home_log_, std::move(opened));
    co_return Status();
}

// The order is what makes it safe: each mark is durable before the log that it replaces is gone.
async::Task<Status> HostRecovery::begin_new_log(Status why) {
    reach(Landmark::kLogLost);
    log_error("the write-ahead log is lost: the replicas of this node are rebuilt from other nodes",
              {{"reason", why.to_string()}});
    const auto fence = [&why](ReplicaSet* host, std::size_t /*core*/) {
        return host->fence_for_lost_log(why);
    };
    KVSTORE_CO_TRY_OK(co_await on_all(fence));
    const std::string folder(kWalFolder);
    KVSTORE_CO_TRY_OK(co_await set_log_aside(&home_.env_.disk, folder));
    CoreRecovery nothing(home_);
    auto opened = co_await storage::Wal::open(&home_.env_, folder, home_.options_.wal, &nothing);
    KVSTORE_CO_TRY(home_.home_log_, std::move(opened));
    co_return Status();
}

async::Task<Status> HostRecovery::fence_failed(ReplicaSet* host, std::size_t core) {
    for (const auto& [group, why] : visitors_[core]->failed()) {
        const ShardId shard(group.value());
        if (!host->fenced_.contains(shard)) {
            KVSTORE_CO_TRY_OK(co_await host->fence_or_fail(shard, why));
        }
    }
    co_return Status();
}

async::Task<Status> HostRecovery::hand_out_log() {
    // Every start writes at least one record. A new log counts anew, and must not meet answers to
    // questions of the life before.
    const std::uint64_t incarnation =
        home_.has_lost_log_ ? home_.env_.entropy.next() >> ReplicaSet::kIncarnationBits
                            : home_.wal_statistics().last_sequence.value();
    const bool is_used = home_.options_.wal.durability != storage::Durability::kMemory;
    if (is_used && hosts_.size() > 1) {
        home_.log_ports_.emplace(home_.env_, *home_.home_log_, home_.options_.wal);
    }
    const auto take = [this, incarnation, is_used](ReplicaSet* host, std::size_t core) {
        host->shared_.incarnation = incarnation;
        if (is_used) {
            host->shared_.wal =
                core == 0 ? home_.home_log_.get() : &home_.log_ports_->of(host->env_.cores.self());
        }
        return do_nothing();
    };
    co_return co_await on_all(take);
}

async::Task<Status> HostRecovery::begin() {
    const auto leads_at_once = [](const ReplicaSet& host) {
        return host.leads_at_once();
    };
    const bool needs_date = co_await is_true_of_any(leads_at_once);
    if (needs_date) {
        co_await home_.hear_another_clock();
    }
    const NodeClock clock = home_.clock_;
    const auto begin_groups = [&clock](ReplicaSet* host, std::size_t core) {
        if (core != 0) {
            host->clock_.follow(clock);
        }
        return host->begin_groups();
    };
    KVSTORE_CO_TRY_OK(co_await on_all(begin_groups));
    std::vector<slices::SliceHost*> slice_hosts;
    slice_hosts.reserve(hosts_.size());
    for (ReplicaSet* const host : hosts_) {
        slice_hosts.push_back(&host->slices_);
    }
    const auto begin_serving = [&slice_hosts](ReplicaSet* host, std::size_t /*core*/) {
        return host->begin_serving(slice_hosts);
    };
    co_return co_await on_all(begin_serving);
}

}  // namespace kvstore::replication
