// How a group is opened, and begins to take part once its log is replayed (log_replayer.h).
#include <algorithm>
#include <utility>

#include "replication/planted_bugs.h"
#include "replication/strong/raft_group.h"

namespace kvstore::replication {

async::Task<Result<std::unique_ptr<RaftGroup>>> RaftGroup::open(
    GroupShared* shared,
    GroupId id,
    std::unique_ptr<storage::Engine> engine,
    std::vector<NodeId> founders,
    std::uint64_t history_ms) {
    auto loaded = co_await load_group_meta(engine.get());
    auto opened = co_await mvcc::Shard::open(engine.get(), history_ms);
    if (!loaded.ok() || !opened.ok()) {
        (void)co_await engine->close();
        co_return loaded.ok() ? opened.status() : loaded.status();
    }
    std::unique_ptr<mvcc::Shard> shard = *std::move(opened);
    GroupMeta meta;
    if (loaded->has_value()) {
        meta = **std::move(loaded);
    } else if (!founders.empty()) {
        // A group begins behind a first entry that nobody wrote and that holds its configuration:
        // whoever joins is behind that, and is sent it with the state.
        std::sort(founders.begin(), founders.end());
        meta.term = shared->first_term;
        meta.conf.voters = std::move(founders);
        if (shard->applied_index() == Index()) {
            shard->begin_at(shared->first_revision);
            shard->apply_nothing(shared->first_index);
        }
    }
    co_return std::make_unique<RaftGroup>(
        *shared, id, std::move(engine), std::move(shard), std::move(meta));
}

async::Task<Status> RaftGroup::begin() {
    KVSTORE_CO_TRY_OK(co_await replayer_.finish());
    if (shared_.is_survivor && !configuration().voters.empty()) {
        KVSTORE_CO_TRY_OK(co_await take_over());
    }
    KVSTORE_CO_TRY_OK(co_await replayer_.finish_batch());
    clock_.take_in(shard_->state());
    go_on_to(Life::kRunning);
    if (shared_.wal == nullptr && is_alone_) {
        clock_.lead();
        is_caught_up_ = true;
        update_window();
        co_return Status();
    }
    // Commands that were applied without a log, and an installed snapshot, leave a hole in it.
    if (shared_.wal != nullptr && replayer_.last_index() != log_.last_index()) {
        KVSTORE_CO_TRY_OK(
            shared_.wal->append_start(*this, id_, log_.start_term(), log_.start_index()));
    }
    release_log();
    const bool has_lost_entries = replayer_.written_state().commit > log_.last_index();
    make_node();
    if (has_lost_entries) {
        // Before any entry: one that takes the place of a lost one need not be committed.
        KVSTORE_CO_TRY_OK(writer_.write_state(shared_.wal, *this));
    }
    if (is_alone_) {
        node_->campaign();
        run_soon();
    }
    co_return health_;
}

// Applies the whole log, since a lost leader may have acknowledged any entry of it. The new
// configuration takes an index of its own and is durable before the log names it, like an installed
// snapshot. The revision skips those that lost members may have given to clients.
async::Task<Status> RaftGroup::take_over() {
    constexpr std::uint64_t kRevisionSkipMin = 1'000'000'000;
    KVSTORE_CO_TRY_OK(co_await replayer_.replay_all(log_.last_index()));
    if (!planted_bug(bugs::kKvPositionIgnoresCluster)) {
        shard_->skip_to(std::max(shard_->state().revision.plus(kRevisionSkipMin),
                                 revision_after_recovery(shared_.env.clock)));
    }
    GroupMeta meta;
    meta.term = std::max(replayer_.written_state().term, apply_.meta().term).next();
    meta.conf.voters.push_back(shared_.self);
    const Index index = apply_.applied().next();
    engine_->put(storage::Table::kMeta, kGroupMetaKey, encode_group_meta(meta));
    shard_->apply_nothing(index);
    log_.restart(index, meta.term);
    apply_.attach(engine_.get(), shard_.get(), std::move(meta));
    is_alone_ = true;
    KVSTORE_CO_TRY_OK(co_await shard_->finish_batch_when_ready());
    co_return co_await engine_->persist();
}

async::Task<Status> RaftGroup::wait_caught_up() {
    if (is_alone_ && !is_caught_up_ && health_.ok()) {
        co_await caught_up_;
    }
    co_return health_;
}

void RaftGroup::make_node() {
    const raft::HardState written = replayer_.written_state();
    const raft::HardState resumed = replayer_.state_to_resume();
    writer_.recover(resumed, written);
    trim_log(tail_.bytes_max());
    raft::Config config;
    config.group = id_;
    config.id = shared_.self;
    config.election_ticks = shared_.timing.election_ticks;
    config.heartbeat_ticks = shared_.timing.heartbeat_ticks;
    config.hibernate_after_ticks = shared_.timing.hibernate_after_ticks;
    lease_.configure(config);
    config.seed = shared_.env.entropy.next();
    config.incarnation = shared_.incarnation;
    config.uncommitted_bytes_max = shared_.proposal_bytes_max;
    if (written.term != Term() && !is_alone_) {
        config.candidacy_term_min = first_term_after(shared_.env.clock.wall_now());
    }
    mark_ = HistoryMark(resumed.term);
    voters_ = VoterSet::of(configuration());
    node_.emplace(
        config,
        log_,
        raft::Recovered{.hard = resumed, .conf = apply_.meta().conf, .applied = apply_.applied()});
}

}  // namespace kvstore::replication
