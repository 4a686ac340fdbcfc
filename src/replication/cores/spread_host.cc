#include "replication/cores/spread_host.h"

#include <algorithm>
#include <utility>

#include "async/all_of.h"
#include "cluster/records.h"
#include "replication/host/node_recovery.h"
#include "replication/host/status_tasks.h"
#include "wire/topics.h"

namespace kvstore::replication {
namespace {

// Of the files in the engine's folder. What cannot be read counts for nothing: the engine will say so.
async::Task<std::uint64_t> folder_bytes_of(env::Disk* disk, ShardId shard) {
    const std::string folder = shard_engine_folder(shard);
    const auto listed = co_await disk->list(folder);
    const env::OpenOptions for_reading{.writable = false};
    std::uint64_t bytes = 0;
    for (std::size_t i = 0; listed.ok() && i < listed->size(); ++i) {
        const auto file = co_await disk->open(folder + "/" + (*listed)[i].name, for_reading);
        if (file.ok()) {
            const auto size = co_await (*file)->size();
            bytes += size.ok() ? *size : 0;
        }
    }
    co_return bytes;
}

// These let any task of a core's host pass for one that gives a status.
async::Task<Status> status_of(async::Task<void> task) {
    co_await std::move(task);
    co_return Status();
}

async::Task<Status> status_of(async::Task<Result<Group*>> task) {
    const Result<Group*> group = co_await std::move(task);
    co_return group.status();
}

}  // namespace

async::Task<Result<std::unique_ptr<Host>>> Host::open(env::Env* env, HostOptions options) {
    if (env->cores.count() == 1) {
        auto opened = co_await LocalHost::open(env, std::move(options));
        KVSTORE_CO_TRY(std::unique_ptr<Host> only, std::move(opened));
        co_return only;
    }
    auto host = std::make_unique<SpreadHost>(*env, std::move(options));
    const Status recovered = co_await host->recover();
    if (!recovered.ok()) {
        (void)co_await host->stop();
        co_return recovered;
    }
    co_return std::unique_ptr<Host>(std::move(host));
}

SpreadHost::Core::Core(SpreadHost& all, env::Env& env, HostOptions options, HostTies ties)
    : host(env, std::move(options), std::move(ties)),
      shards(env, host, all.durability_, all.links_.of(env.cores.self()), all.clock_, all.room_),
      reporter(env.clock, host) {}

std::vector<NodeId> SpreadHost::Core::locate(ShardId shard) const {
    const auto found = locations.find(shard);
    return found != locations.end() ? found->second : std::vector<NodeId>();
}

SpreadHost::SpreadHost(env::Env& env, HostOptions options)
    : env_(env),
      locate_(std::move(options.locate)),
      self_(options.self),
      durability_(options.wal.durability),
      placement_(env.cores.count(),
                 {cluster::kSystemShardId, options.home_shard},
                 std::move(options.load_of)),
      sorter_(placement_),
      links_(env, options.proposal_bytes_max),
      room_(options.reply_bytes_max),
      cores_(env.cores.count()),
      reports_(env.cores.count()),
      actions_(env.scheduler) {
    if (options.transport != nullptr) {
        transport_.emplace(env, *options.transport, options.proposal_bytes_max);
        transport_->share(wire::kRaftTopic, &sorter_);
        transport_->share(wire::kForwardTopic, &sorter_);
        transport_->share(wire::kQuorumTopic, &slice_sorter_);
    }
    const auto memory = storage::make_shared_memory(options.engine_memory_bytes, options.tuning);
    const auto waits = std::make_shared<ReplicaWaits::ByCore>(env.cores.count());
    for (std::uint32_t number = 0; number < env.cores.count(); ++number) {
        const env::CoreId core(number);
        HostOptions own{static_cast<const HostSettings&>(options)};
        own.transport = transport_ ? &transport_->of(core) : nullptr;
        HostTies ties{.memory = memory, .sums = &sums_, .waits = waits};
        if (core == env::kHomeCore) {
            ties.others = this;
            own.reach_others = std::move(options.reach_others);
        } else {
            ties.report = [this, core] {
                post_report(core);
            };
        }
        if (locate_) {
            own.locate = [this, core](ShardId shard) {
                return core == env::kHomeCore ? locate_(shard)
                                              : cores_[core.value()]->locate(shard);
            };
        }
        auto make = [this, core, settings = std::move(own), its_ties = std::move(ties)]() mutable {
            cores_[core.value()] = std::make_unique<Core>(
                *this, env_.cores.env_of(core), std::move(settings), std::move(its_ties));
        };
        if (core == env::kHomeCore) {
            make();
        } else {
            env.cores.post(core, std::move(make));  // ahead of anything that peers send
        }
    }
    home().clock().publish_to(&clock_);
    home().clock().look();
}

// ---- between the cores ----

template <typename Work>
void SpreadHost::tell(env::CoreId core, Work work) {
    if (core == env::kHomeCore) {
        work(*cores_.front());
    } else if (!is_ending_) {
        env_.cores.post(core,
                        [there = cores_[core.value()].get(), told = std::move(work)]() mutable {
                            told(*there);
                        });
    }
}

template <typename Work>
void SpreadHost::tell_all(const Work& work) {
    for (std::uint32_t core = 0; core < cores_.size(); ++core) {
        tell(env::CoreId(core), work);
    }
}

async::Task<Status> SpreadHost::run_on(env::CoreId core, async::Task<Status> task) {
    const async::GateGuard guard(actions_);
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    co_return co_await env::on_core(&env_, core, run_and_report(core, std::move(task)));
}

async::Task<Status> SpreadHost::run_and_report(env::CoreId core, async::Task<Status> task) {
    Status outcome = co_await std::move(task);
    post_report(core);
    co_return outcome;
}

void SpreadHost::post_report(env::CoreId core) {
    if (core == env::kHomeCore) {
        return;
    }
    env_.cores.env_of(core).cores.post(
        env::kHomeCore, [this, core, report = cores_[core.value()]->reporter.make()]() mutable {
            take_report(core, std::move(report));
        });
}

void SpreadHost::take_report(env::CoreId core, CoreReport report) {
    home().note_contradiction(report.one_history);
    reports_[core.value()] = std::move(report);
    post_news(core);
}

void SpreadHost::post_news(env::CoreId core) {
    if (is_ending_) {
        return;
    }
    tell(core, [clock = home().clock(), history = check_one_history()](Core& there) {
        there.host.clock().follow(clock);
        there.host.note_contradiction(history);
    });
    if (transport_) {
        transport_->tell_peers(core);
    }
}

void SpreadHost::tell_of_node(void (ReplicaSet::*told)(NodeId), NodeId peer) {
    for (std::uint32_t core = 1; core < cores_.size(); ++core) {
        if (!reports_[core].replicas.empty()) {
            tell(env::CoreId(core), [told, peer](Core& there) { (there.host.*told)(peer); });
        }
    }
}

bool SpreadHost::shorten_log_of(ShardId shard, bool is_very_long) {
    if (placement_.core_of(shard) == env::kHomeCore) {
        return false;
    }
    tell(placement_.core_of(shard),
         [=](Core& there) { there.host.shorten_log_of(shard, is_very_long); });
    return true;
}

// ---- the start ----

async::Task<Status> SpreadHost::recover() {
    co_await env::wait_for_all_cores(&env_);  // which make their hosts
    KVSTORE_CO_TRY(ShardFolders folders, co_await look_at_shard_folders(&env_.disk));
    co_await deal(&folders);
    std::vector<ReplicaSet*> hosts;
    hosts.reserve(cores_.size());
    for (const std::unique_ptr<Core>& core : cores_) {
        hosts.push_back(&core->host);
    }
    HostRecovery recovery(std::move(hosts),
                          [this](ShardId shard) { return placement_.core_of(shard); });
    KVSTORE_CO_TRY_OK(co_await recovery.run(std::move(folders)));
    // Those of which only the log knew.
    for (const DamagedReplica& replica : home().damaged()) {
        if (!placement_.find(replica.shard)) {
            placement_.place_on(env::kHomeCore, {.id = replica.shard});
        }
    }
    const auto report = [this](env::CoreId core) {
        post_report(core);
    };
    co_await env::call_on_all_cores(&env_, report);
    co_return Status();
}

async::Task<void> SpreadHost::deal(const ShardFolders* folders) {
    std::vector<Placement::Shard> shards;
    for (const ShardDescription& whole : folders->whole) {
        const std::uint64_t bytes = co_await folder_bytes_of(&env_.disk, whole.id);
        shards.push_back({.id = whole.id, .bytes = bytes});
    }
    for (const DamagedReplica& damaged : folders->damaged) {
        shards.push_back({.id = damaged.shard});
    }
    std::erase_if(shards, [](const Placement::Shard& shard) { return slices::is_slice(shard.id); });
    placement_.deal(shards);
    for (const Placement::Shard& shard : shards) {
        open(shard.id, /*has_replica=*/true);
    }
}

// ---- places ----

SpreadHost::Entry& SpreadHost::open(ShardId shard, bool has_replica) {
    const auto [at, is_new] = entries_.try_emplace(shard);
    Entry& entry = at->second;
    if (is_new) {
        entry.place = {.shard = shard,
                       .core = placement_.place({.id = shard, .has_replica = has_replica}),
                       .epoch = ++last_epoch_,
                       .window = std::make_shared<Window>()};
    }
    tell_location(entry);
    if (entry.group == nullptr) {
        if (entry.place.core != env::kHomeCore) {
            post_news(entry.place.core);  // a core without shards has had none
            tell(entry.place.core,
                 [place = entry.place](Core& there) { there.shards.open(place); });
        }
        entry.group = &shards_of(env::kHomeCore).open(entry.place);
    }
    return entry;
}

void SpreadHost::tell_location(Entry& entry) {
    if (!locate_ || entry.place.core == env::kHomeCore) {
        return;
    }
    if (std::vector<NodeId> nodes = locate_(entry.place.shard); nodes != entry.location) {
        entry.location = nodes;
        tell(entry.place.core,
             [shard = entry.place.shard, nodes](Core& there) { there.locations[shard] = nodes; });
    }
}

// The catalogue asks for every route with each change of the records, so locations stay current.
Group& SpreadHost::route(ShardId shard) {
    const std::vector<NodeId> nodes = locate_ ? locate_(shard) : std::vector<NodeId>();
    return *open(shard, nodes.empty() || std::ranges::find(nodes, self_) != nodes.end()).group;
}

void SpreadHost::forget_route(ShardId shard) {
    const auto found = entries_.find(shard);
    if (found == entries_.end() || found->second.group == nullptr) {
        return;
    }
    Entry& entry = found->second;
    entry.group = nullptr;
    entry.location.clear();
    shards_of(env::kHomeCore).close(shard);
    if (entry.place.core != env::kHomeCore) {
        tell(entry.place.core, [shard](Core& there) {
            there.shards.close(shard);
            there.locations.erase(shard);
        });
    }
    remove_if_gone(shard);
}

// While an action runs, a replica may be on its way of which no report tells yet.
void SpreadHost::remove_if_gone(ShardId shard) {
    const auto found = entries_.find(shard);
    if (found == entries_.end() || found->second.group != nullptr ||
        found->second.action_count > 0) {
        return;
    }
    const std::vector<ShardId> fenced = damaged_shards();
    if (!standing(shard).is_here && !std::ranges::binary_search(fenced, shard)) {
        entries_.erase(found);
        placement_.remove(shard);
    }
}

Group* SpreadHost::find_group(ShardId shard) {
    const auto found = entries_.find(shard);
    Group* const group = found != entries_.end() ? found->second.group : nullptr;
    return group != nullptr && group->has_replica() ? group : nullptr;
}

// ---- actions ----

async::Task<Status> SpreadHost::change_replica(ShardId shard, async::Task<Status> task) {
    Entry& entry = entries_.at(shard);
    ++entry.action_count;
    Status changed = co_await run_on(entry.place.core, std::move(task));
    --entry.action_count;
    remove_if_gone(shard);
    co_return changed;
}

async::Task<Result<Group*>> SpreadHost::create_shard(ShardDescription description) {
    // The log cannot refuse a group that a port has accepted without failing the whole port.
    std::size_t count = home().replicas().size() + damaged().size() + actions_.count();
    for (const CoreReport& report : reports_) {
        count += report.replicas.size();
    }
    if (count >= storage::wal_groups_max()) {
        co_return Status(
            Code::kUnavailable,
            "a log holds at most " + std::to_string(storage::wal_groups_max()) + " groups");
    }
    const ShardId shard = description.id;
    open(shard, /*has_replica=*/true);
    auto task = status_of(host_of(shard).create_shard(std::move(description)));
    KVSTORE_CO_TRY_OK(co_await change_replica(shard, std::move(task)));
    co_return find_group(shard);
}

async::Task<Status> SpreadHost::fence_missing(ShardId shard, std::string why) {
    open(shard, /*has_replica=*/true);
    return change_replica(shard, host_of(shard).fence_missing(shard, std::move(why)));
}

async::Task<Status> SpreadHost::drop_shard(ShardId shard) {
    KVSTORE_CO_TRY_OK(check_one_history());
    async::Task<Status> task = host_of(shard).drop_shard(shard);
    if (entries_.contains(shard)) {
        co_return co_await change_replica(shard, std::move(task));
    }
    co_return co_await std::move(task);
}

async::Task<std::optional<std::vector<MemberProgress>>> SpreadHost::progress(ShardId shard) {
    std::optional<std::optional<std::vector<MemberProgress>>> answer;  // none: the host stops
    auto task = status_of(async::keep_result(host_of(shard).progress(shard), &answer));
    (void)co_await run_on(placement_.core_of(shard), std::move(task));
    co_return answer.value_or(std::nullopt);
}

async::Task<void> SpreadHost::pause(ShardId shard) {
    (void)co_await run_on(placement_.core_of(shard), status_of(host_of(shard).pause(shard)));
}

async::Task<void> SpreadHost::resume(ShardId shard) {
    (void)co_await run_on(placement_.core_of(shard), status_of(host_of(shard).resume(shard)));
}

async::Task<Status> SpreadHost::act(cluster::ActionKind kind,
                                    ShardId shard,
                                    NodeId node,
                                    async::Deadline deadline) {
    return run_on(placement_.core_of(shard),
                  host_of(shard).actor().act(kind, shard, node, deadline));
}

async::Task<Status> SpreadHost::persist_shard(ShardId shard) {
    return run_on(placement_.core_of(shard), host_of(shard).persist_shard(shard));
}

async::Task<Status> SpreadHost::scrub_shard(ShardId shard, Revision compacted, LateReaders late) {
    return run_on(placement_.core_of(shard), host_of(shard).scrub_shard(shard, compacted, late));
}

async::Task<Status> SpreadHost::persist_all() {
    Status first;
    async::Gate all(env_.scheduler);
    for (std::uint32_t core = 0; core < cores_.size(); ++core) {
        all.spawn(keep_first_failure(run_on(env::CoreId(core), cores_[core]->host.persist_all()),
                                     &first));
    }
    co_await all.close();
    co_return first;
}

// One core after the other, since each holds a blocking thread.
async::Task<Status> SpreadHost::compact_all() {
    Status first;
    for (std::uint32_t core = 0; core < cores_.size() && first.code() != Code::kDiskFull; ++core) {
        co_await keep_first_failure(run_on(env::CoreId(core), cores_[core]->host.compact_all()),
                                    &first);
    }
    co_return first;
}

async::Task<void> SpreadHost::refresh() {
    async::Gate all(env_.scheduler);
    Status ignored;
    for (std::uint32_t core = 1; core < cores_.size(); ++core) {
        if (!reports_[core].replicas.empty()) {
            all.spawn(keep_first_failure(run_on(env::CoreId(core), do_nothing()), &ignored));
        }
    }
    co_await all.close();
}

void SpreadHost::cancel_compactions() {
    tell_all([](Core& there) { there.host.cancel_compactions(); });
}

void SpreadHost::forget_lost_log() {
    if (has_lost_log()) {
        tell_all([](Core& there) { there.host.forget_lost_log(); });
    }
}

void SpreadHost::set_level(Level level) {
    if (level > level_) {
        level_ = level;
        tell_all([level](Core& there) { there.host.set_level(level); });
    }
}

void SpreadHost::expect_new_cache_options() {
    tell_all([](Core& there) { there.host.expect_new_cache_options(); });
}

void SpreadHost::retire(const Status& why) {
    tell_all([why](Core& there) { there.host.retire(why); });
}

// ---- the end ----

async::Task<Status> SpreadHost::stop_host(env::CoreId core) {
    Core& there = *cores_[core.value()];
    there.shards.stop();
    co_return co_await there.host.stop();
}

// The main core stops last, since the others write their last entries through it.
async::Task<Status> SpreadHost::stop() {
    cancel_compactions();
    Status first;
    async::Gate others(env_.scheduler);
    for (std::uint32_t number = 1; number < cores_.size(); ++number) {
        const env::CoreId core(number);
        others.spawn(keep_first_failure(run_on(core, stop_host(core)), &first));
    }
    co_await others.close();
    is_ending_ = true;
    co_await keep_first_failure(stop_host(env::kHomeCore), &first);
    co_await actions_.close();
    co_await links_.stop();
    if (transport_) {
        co_await transport_->stop();
    }
    const auto end_there = [this](env::CoreId core) {
        if (core != env::kHomeCore) {
            cores_[core.value()].reset();
        }
    };
    co_await env::call_on_all_cores(&env_, end_there);
    co_return first;
}

}  // namespace kvstore::replication
