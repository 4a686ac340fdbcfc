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

// Above a count of the core's own (raft/read_index.cc).
constexpr unsigned kIncarnationBits = 41;

// The log is there before the first shard, and has a file at any time since. Without it shards
// would be shown as they stood when they last persisted, as if nothing had been written later.
async::Task<Status> check_log_exists(env::Disk* disk) {
    const std::string folder(kWalFolder);
    KVSTORE_CO_TRY(const bool exists, co_await disk->exists(folder));
    if (exists) {
        KVSTORE_CO_TRY(const auto entries, co_await disk->list(folder));
        if (!entries.empty()) {
            co_return Status();
        }
    }
    co_return Status(Code::kCorruption,
                     "the write-ahead log (wal/) is missing while there are shards; put it back "
                     "(docs/operate/recovery.md), or restore the data directory from a backup");
}

async::Task<Status> recover_one_core(env::Env* env, ReplicaSet* host) {
    KVSTORE_CO_TRY(ShardFolders folders, co_await look_at_shard_folders(&env->disk));
    HostRecovery recovery(std::vector<ReplicaSet*>(1, host),
                          [](ShardId) { return env::kHomeCore; });
    co_return co_await recovery.run(std::move(folders));
}

}  // namespace

async::Task<Result<std::unique_ptr<LocalHost>>> LocalHost::open(env::Env* env,
                                                                HostOptions options) {
    return HostRecovery::open_one_core(env, std::move(options), /*is_survivor=*/false);
}

async::Task<Result<std::unique_ptr<LocalHost>>> HostRecovery::open_one_core(env::Env* env,
                                                                            HostOptions options,
                                                                            bool is_survivor) {
    auto host = std::make_unique<ReplicaSet>(*env, std::move(options));
    host->shared_.is_survivor = is_survivor;
    const Status recovered = co_await recover_one_core(env, host.get());
    if (std::exchange(host->shared_.is_survivor, false)) {
        // Not earlier: a shard that only its log holds must replay it with the original revisions.
        host->shared_.first_revision = revision_after_recovery(env->clock);
    }
    if (!recovered.ok()) {
        (void)co_await host->stop();
        co_return recovered;
    }
    co_return std::unique_ptr<LocalHost>(std::move(host));
}

HostRecovery::HostRecovery(std::vector<ReplicaSet*> hosts, Callback<env::CoreId(ShardId)> core_of)
    : hosts_(std::move(hosts)), home_(*hosts_.front()), core_of_(std::move(core_of)) {
    for (ReplicaSet* const host : hosts_) {
        cores_.push_back(std::make_unique<CoreRecovery>(*host));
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
    const auto fence = [this](std::size_t core) {
        return cores_[core]->fence_failed();
    };
    KVSTORE_CO_TRY_OK(co_await on_all(fence));
    KVSTORE_CO_TRY_OK(co_await hand_out_log());
    if (!home_.has_lost_log_) {
        KVSTORE_CO_TRY_OK(co_await cores_.front()->settle_ownerless(std::move(dropped)));
    }
    KVSTORE_CO_TRY_OK(co_await remove_unfinished_shard_folders(&home_.env_.disk));
    co_return co_await begin();
}

async::Task<Status> HostRecovery::on_all(Step step) {
    if (hosts_.size() == 1) {
        co_return co_await step(0);
    }
    std::vector<Status> outcomes(hosts_.size());
    const auto work = [&step, &outcomes](env::Env* env) {
        const std::size_t core = env->cores.self().value();
        return keep_first_failure(step(core), &outcomes[core]);
    };
    co_await env::run_on_all_cores(&home_.env_, work);
    const auto failed = std::ranges::find_if_not(outcomes, &Status::ok);
    co_return failed != outcomes.end() ? *failed : Status();
}

async::Task<bool> HostRecovery::is_true_of_any(bool (*holds)(const ReplicaSet& host)) {
    std::atomic<bool> is_true = false;
    const auto ask = [this, holds, &is_true](std::size_t core) {
        if (holds(*hosts_[core])) {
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
    const auto open = [this, &shares](std::size_t core) {
        return cores_[core]->open_shards(std::move(shares[core]));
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
    visitors.reserve(cores_.size());
    for (const std::unique_ptr<CoreRecovery>& core : cores_) {
        visitors.push_back(core.get());
    }
    storage::ReplayDealer dealer(home_.env_, std::move(visitors), [this](GroupId group) {
        return core_of_(ShardId(group.value()));
    });
    const Status opened = co_await home_.log().open(&dealer);
    co_await dealer.finish();
    co_return opened;
}

// The order is what makes it safe: each mark is durable before the log that it replaces is gone.
async::Task<Status> HostRecovery::begin_new_log(Status why) {
    reach(Landmark::kLogLost);
    log_error("the write-ahead log is lost: the replicas of this node are rebuilt from other nodes",
              {{"reason", why.to_string()}});
    const auto fence = [this, &why](std::size_t core) {
        return cores_[core]->fence_for_lost_log(why);
    };
    KVSTORE_CO_TRY_OK(co_await on_all(fence));
    const std::string folder(kWalFolder);
    KVSTORE_CO_TRY_OK(co_await set_log_aside(&home_.env_.disk, folder));
    CoreRecovery nothing(home_);
    co_return co_await home_.log().open(&nothing);
}

async::Task<Status> HostRecovery::hand_out_log() {
    // Every start writes at least one record. A new log counts again, and must not meet answers to
    // questions of the life before.
    const std::uint64_t incarnation = home_.has_lost_log_
                                          ? home_.env_.entropy.next() >> kIncarnationBits
                                          : home_.wal_statistics().last_sequence.value();
    const bool is_used = home_.options_.wal.durability != storage::Durability::kMemory;
    if (is_used && hosts_.size() > 1) {
        home_.log().share();
    }
    const auto take = [this, incarnation, is_used](std::size_t core) {
        ReplicaSet& host = *hosts_[core];
        host.shared_.incarnation = incarnation;
        if (is_used) {
            host.shared_.wal = home_.log().wal_of(host.env_.cores.self());
        }
        return do_nothing();
    };
    co_return co_await on_all(take);
}

async::Task<Status> HostRecovery::begin() {
    const auto leads_at_once = [](const ReplicaSet& host) {
        return std::ranges::any_of(
            host.replicas_, [](const auto& entry) { return entry.second.group->is_only_voter(); });
    };
    const bool needs_date = co_await is_true_of_any(leads_at_once);
    if (needs_date) {
        co_await home_.peers_->wait_for_another_clock();
    }
    const NodeClock clock = home_.clock_;
    const auto begin_groups = [this, &clock](std::size_t core) {
        if (core != 0) {
            hosts_[core]->clock_.follow(clock);
        }
        return cores_[core]->begin_groups();
    };
    KVSTORE_CO_TRY_OK(co_await on_all(begin_groups));
    std::vector<slices::SliceHost*> slice_hosts;
    slice_hosts.reserve(hosts_.size());
    for (ReplicaSet* const host : hosts_) {
        slice_hosts.push_back(&host->slices_);
    }
    const auto begin_serving = [this, &slice_hosts](std::size_t core) {
        return cores_[core]->begin_serving(slice_hosts);
    };
    co_return co_await on_all(begin_serving);
}

}  // namespace kvstore::replication
