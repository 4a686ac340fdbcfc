// A replica's state on its way to a peer, and a peer's in the place of ours.
#include <string>
#include <utility>

#include "base/log.h"
#include "replication/strong/raft_group.h"
#include "storage/history/change_log.h"

namespace kvstore::replication {

Result<std::unique_ptr<storage::SnapshotSource>> RaftGroup::snapshot_source() {
    if (is_quarantined() || life_ == Life::kClosed || engine_state_ != EngineState::kOpen ||
        apply_.is_in_batch()) {
        return Status(Code::kUnavailable, "the replica cannot send a snapshot now");
    }
    const Status committed = shard_->finish_batch();
    if (!committed.ok() && !storage::lacks_room(committed)) {
        quarantine(committed);
        return Status(Code::kUnavailable, std::string(committed.message()));
    }
    std::unique_ptr<storage::SnapshotSource> state = engine_->snapshot_source();
    return shard_->filed_after() ? engine_->changes()->with_files(std::move(state))
                                 : std::move(state);
}

storage::ChangeLog* RaftGroup::tend() {
    apply_.commit_extended();  // the engine does some of its work only between two batches
    if (engine_state_ != EngineState::kOpen || life_ != Life::kRunning || is_quarantined()) {
        return nullptr;
    }
    if (shard_->state().is_superseded) {
        engine_->give_up_memory();
    }
    engine_->tend();
    if (!shard_->filed_after()) {
        return nullptr;
    }
    storage::ChangeLog* const log = engine_->changes();
    log->tend();
    return log;
}

async::Task<Result<std::unique_ptr<storage::SnapshotSource>>>
RaftGroup::snapshot_source_when_ready() {
    if (!apply_.is_in_batch()) {
        co_return snapshot_source();
    }
    co_await apply_.wait_for_gap();
    auto source = snapshot_source();
    apply_.run();
    co_return source;
}

async::Task<Status> RaftGroup::install_snapshot(raft::Message message, ReceivedState* state) {
    if (received_ != nullptr || !node_ || life_ >= Life::kEnding || is_quarantined() ||
        !accept_history(message)) {
        co_return Status(Code::kUnavailable, "the replica cannot accept a snapshot now");
    }
    const Index index = message.snapshot->index;
    received_ = state;
    installed_.reset();
    node_->step(std::move(message));
    pump();
    if (engine_state_ != EngineState::kOpen) {
        co_await installed_;
    }
    received_ = nullptr;
    if (!health_.ok()) {
        co_return health_;
    }
    if (apply_.applied() < index) {
        co_return Status(Code::kConflict, "the snapshot was not installed");
    }
    co_return Status();
}

// The order makes a crash harmless: the state is durable in its place before the log says that it
// begins there, and a log that does not continue the state is not believed (log_replayer.h).
async::Task<void> RaftGroup::install(raft::Ready ready) {
    const Status replaced = co_await replace_state();
    if (!replaced.ok()) {
        quarantine(replaced.with_context("shard " + std::to_string(id_.value())));
        installed_.set();
        co_return;
    }
    pending_.pass_over(ready.install->index, ready.install->term);
    writer_.push(std::move(ready));
    write_ready();
    release_reads(apply_.applied());
    waiters_.on_applied(shard_->state().revision);
    installed_.set();
    pump();
}

async::Task<Status> RaftGroup::replace_state() {
    if (received_ == nullptr) {
        engine_state_ = EngineState::kOpen;
        co_return Status(Code::kCorruption, "cannot install a snapshot that was not received");
    }
    co_await apply_.pause();
    co_await window_.release();
    co_await gate_->close();
    engine_state_ = EngineState::kClosed;
    const Status closed = co_await engine_->close();
    if (!closed.ok()) {
        log_warning("closing a replaced engine failed", {{"reason", closed.to_string()}});
    }
    auto adopted = co_await received_->adopt();
    KVSTORE_CO_TRY(std::unique_ptr<storage::Engine> engine, std::move(adopted));
    auto loaded = co_await load_group_meta(engine.get());
    auto opened = co_await mvcc::Shard::open(engine.get(), /*history_ms=*/0);
    if (!loaded.ok() || !opened.ok() || !loaded->has_value()) {
        (void)co_await engine->close();
        co_return !loaded.ok() ? loaded.status()
        : !opened.ok()         ? opened.status()
                       : Status(Code::kCorruption, "the received snapshot lacks its group record");
    }
    shard_ = *std::move(opened);
    engine_ = std::move(engine);
    hold_ = RowHold();
    engine_state_ = EngineState::kOpen;
    apply_.attach(engine_.get(), shard_.get(), **std::move(loaded));
    is_alone_ = apply_.meta().is_alone(shared_.self);
    clock_.take_in(shard_->state());
    gate_ = std::make_unique<async::Gate>(shared_.env.scheduler);
    voters_ = VoterSet::of(configuration());
    window_.show_anew(shard_.get());
    update_window();
    co_return Status();
}

}  // namespace kvstore::replication
