#include "replication/replica/apply_loop.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/log.h"
#include "mvcc/cost_limit.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/link/link_stamp.h"
#include "replication/entry_payload.h"

namespace kvstore::replication {
namespace {

// Empty for an entry of another kind.
ByteView command_in(const raft::Entry& entry) {
    return entry.kind == raft::EntryKind::kCommand ? peek_command(entry.data.view()) : ByteView();
}

}  // namespace

ApplyLoop::ApplyLoop(env::Env& env, ApplyOwner& owner, std::size_t& outcome_bytes)
    : env_(env),
      owner_(owner),
      outcomes_(env.clock, outcome_bytes),
      quiet_(env.scheduler),
      command_ended_(env.scheduler),
      has_read_(env.scheduler),
      gate_(env.scheduler) {}

ApplyLoop::~ApplyLoop() {
    KVSTORE_ASSERT(queue_.empty());
}

void ApplyLoop::attach(storage::Engine* engine, mvcc::Shard* shard, GroupMeta meta) {
    KVSTORE_ASSERT(is_quiet());
    engine_ = engine;
    shard_ = shard;
    shard_->delete_in_slices({});
    meta_ = std::move(meta);
    applied_ = shard->applied_index();
    digests_.clear();
    outcomes_.restart(applied_, meta_.term);
    is_paused_ = false;
}

void ApplyLoop::run() {
    if (is_in_batch() || is_halted_ || is_paused_ || gap_waiters_ > 0 || queue_.empty()) {
        return;
    }
    if (engine_->is_resident() && !shard_->is_batch_full()) {
        apply_resident();
        return;
    }
    start_applying();
}

void ApplyLoop::start_applying() {
    is_applying_ = true;
    if (!gate_.spawn(apply_with_prefetch())) {
        is_applying_ = false;
    }
}

// Applies everything at once. Outcomes and the owner may push more, which joins the queue.
void ApplyLoop::apply_resident() {
    is_applying_ = true;
    while (can_apply_next()) {
        if (queue_.size() > 1) {
            for (std::size_t i = 0; i < kLookAhead; ++i) {
                hint_at(i);
            }
        }
        while (can_apply_next()) {
            hint_at(kLookAhead);
            if (!apply_front()) {
                break;
            }
        }
        if (!is_halted_ && !is_in_command()) {
            owner_.on_applied(applied_);
        }
    }
    is_applying_ = false;
    if (!queue_.empty() || is_in_command()) {
        start_applying();  // the batch is full or a command is long, and either may have to wait
        return;
    }
    commit_later();
    note_idle();
}

ApplyLoop::Front ApplyLoop::front_within(std::size_t commands_max) const {
    Front front;
    for (const raft::Entry& entry : queue_) {
        const std::size_t commands = front.commands + mvcc::command_count(command_in(entry));
        if (commands > commands_max && front.entries > 0) {
            break;
        }
        front = {.entries = front.entries + 1, .commands = commands};
    }
    return front;
}

void ApplyLoop::collect_keys(const raft::Entry& entry, std::vector<Bytes>& keys) {
    // A command that cannot be read is told when it is applied.
    const std::size_t first = keys.size();
    const ByteView encoded = command_in(entry);
    if (mvcc::is_bundle(encoded)) {
        mvcc::collect_keys(mvcc::BundleReader(encoded), SIZE_MAX, keys);
    } else if (!encoded.empty() && mvcc::decode_command(encoded, command_).ok()) {
        mvcc::collect_keys(command_, keys);
        const bool settles = command_.control && command_.control->step == mvcc::Step::kSettle;
        if (const auto* part =
                settles ? shard_->ledger().parts.find(command_.control->id) : nullptr) {
            for (const mvcc::KeptWrite& write : part->writes) {
                keys.emplace_back(write.key);
            }
        }
    }
    mvcc::add_stamp_keys(shard_->ledger().links, first, keys);
    if (command_.operations.capacity() + command_.conditions.capacity() > kBatchCommandsMax) {
        command_ = {};
    }
}

void ApplyLoop::read_ahead(const RaftLog& log, Index after) {
    // Rows that are read long before their turn would be evicted again.
    if (engine_->is_resident() || is_halted_ || is_paused_ ||
        front_within(kBatchCommandsMax).entries < queue_.size()) {
        return;
    }
    after = std::max(after, applied_);  // a state that arrived may lie far ahead
    while (after < log.last_index() && read_ahead_.size() < kReadsAheadMax) {
        const Index first = after.next();
        std::vector<Bytes> keys;
        for (; after < log.last_index() && keys.size() < kBatchCommandsMax; after = after.next()) {
            if (const raft::Entry* const entry = log.find(after.next())) {
                collect_keys(*entry, keys);
            }
        }
        gate_.spawn(fetch_ahead(first, std::move(keys)));
    }
}

// A failure shows again when the entries are applied.
async::Task<void> ApplyLoop::fetch_ahead(Index first, std::vector<Bytes> keys) {
    const auto noted = read_ahead_.insert(first);
    (void)co_await engine_->prefetch_to_write(std::move(keys), kPrefetchBytesMax / kReadsAheadMax);
    read_ahead_.erase(noted);
    has_read_.set();
}

async::Task<void> ApplyLoop::wait_for_reads(Index last) {
    while (!read_ahead_.empty() && *read_ahead_.begin() <= last) {
        has_read_.reset();
        co_await has_read_;
    }
}

// Applies up to `*count_max` commands, and adapts that number to the sizes of their records.
async::Task<Status> ApplyLoop::prefetch_and_apply(std::size_t* count_max) {
    Front front = front_within(*count_max);
    co_await wait_for_reads(Index(applied_.value() + front.entries));
    front = front_within(front.commands);
    std::vector<Bytes> keys;
    for (std::size_t i = 0; i < front.entries; ++i) {
        collect_keys(queue_[i], keys);
    }
    const std::size_t bytes_max =
        front.commands == 1
            ? std::max(kPrefetchBytesMax, mvcc::prefetch_bytes_max(command_in(queue_.front())))
            : kPrefetchBytesMax;
    const Status fetched = co_await engine_->prefetch_to_write(std::move(keys), bytes_max);
    const bool is_too_large = fetched.code() == Code::kTooLarge && front.commands > 1;
    if (is_too_large && front.entries > 1) {
        *count_max = std::max<std::size_t>(front.commands / 4, 1);
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(fetched.code() == Code::kTooLarge ? Status() : fetched);
    std::size_t applied_count = 0;
    for (std::size_t left = front.entries; left > 0 && !queue_.empty() && !is_halted_;) {
        applied_count += mvcc::command_count(command_in(queue_.front()));
        const bool is_applied = apply_front(is_too_large ? Records::kTooLarge : Records::kAtHand);
        left = !is_applied || shard_->is_batch_full() || is_in_command() ? 0 : left - 1;
    }
    // Records that were fetched for the commands behind a full batch are fetched again.
    const bool is_cut_short = shard_->is_batch_full() || is_in_command();
    *count_max = std::min(is_cut_short ? applied_count + 1 : 2 * *count_max, kBatchCommandsMax);
    co_return Status();
}

async::Task<Status> ApplyLoop::finish_command() {
    Status applied;
    while (applied.ok() && is_in_command()) {
        co_await async::next_turn(env_.scheduler);
        applied = Status(Code::kUnavailable, "the replica closed in the middle of a command");
        if (!is_halted_) {
            applied = co_await shard_->apply_slice();
        }
    }
    has_given_up_ = !applied.ok();
    command_ended_.set();
    Proposal* const proposal = std::exchange(unfinished_, nullptr);
    if (applied.ok()) {
        note_digest();
        co_await async::yield(env_.scheduler);  // those who waited come before the next command
    } else if (proposal != nullptr) {
        proposal->on_failed(applied.with_unknown_effect());
    }
    co_return applied;
}

async::Task<Status> ApplyLoop::wait_for_command() {
    while (is_in_command()) {
        if (has_given_up_) {
            co_return Status(Code::kUnavailable, "the replica closed in the middle of a command");
        }
        command_ended_.reset();
        co_await command_ended_;
    }
    co_return Status();
}

// As apply_resident(), where that would block the core or hold it for long.
async::Task<void> ApplyLoop::apply_with_prefetch() {
    std::size_t count_max = kBatchCommandsMax;
    while (is_in_command() ||
           (!queue_.empty() && !is_halted_ && !is_paused_ && gap_waiters_ == 0)) {
        Status applied;
        if (!is_in_command()) {
            applied = co_await prefetch_and_apply(&count_max);
        }
        if (is_in_command()) {
            applied = co_await finish_command();
        }
        if (!applied.ok()) {
            fail(applied);
        }
        if (is_halted_) {
            break;
        }
        const Status committed = co_await shard_->finish_batch_when_ready();
        if (!committed.ok() && committed.code() != Code::kDiskFull) {
            fail(committed);
            break;
        }
        // Reads see what was applied, so they need not wait for room on the disk.
        owner_.on_applied(applied_);
        if (!committed.ok()) {
            static_cast<void>(co_await commit_once_there_is_room());  // false also ends this loop
        }
    }
    is_applying_ = false;
    note_idle();
}

void ApplyLoop::hint_at(std::size_t position) {
    const ByteView key =
        position < queue_.size() ? mvcc::first_key(command_in(queue_[position])) : ByteView();
    if (!key.empty()) {
        engine_->hint(storage::Table::kCurrent, key);
    }
}

// Returns: false when it failed.
bool ApplyLoop::apply_front(Records records) {
    const raft::Entry entry = std::move(queue_.front());
    queue_.pop_front();
    const Status applied = apply(entry, records);
    if (!applied.ok()) {
        fail(applied.with_context("index " + std::to_string(entry.index.value())));
        return false;
    }
    note_digest();
    return true;
}

void ApplyLoop::note_digest() {
    if (DigestTrail::is_kept(applied_) && !is_in_command()) {
        digests_.add({.index = applied_, .digest = shard_->state().whole_digest()});
    }
}

Status ApplyLoop::apply(const raft::Entry& entry, Records records) {
    KVSTORE_ASSERT(entry.index == applied_.next());
    // First: an outcome may push what follows.
    applied_ = entry.index;
    if (entry.term != meta_.term) {
        meta_.term = entry.term;
        store_meta();
    }
    if (entry.kind == raft::EntryKind::kConfChange) {
        KVSTORE_TRY(meta_.conf, owner_.apply_conf_change(entry));
        store_meta();
        shard_->apply_nothing(entry.index);
        static_cast<void>(owner_.take_proposal(entry.index, entry.term));
        return {};
    }
    if (entry.data.empty()) {
        shard_->apply_new_leader(entry.index);
        static_cast<void>(owner_.take_proposal(entry.index, entry.term));
        return {};
    }
    return apply_command(entry, records);
}

Status ApplyLoop::replay(const raft::Entry& entry) {
    KVSTORE_TRY_OK(apply(entry).with_context("index " + std::to_string(entry.index.value())));
    note_digest();
    replayed_ += mvcc::command_count(command_in(entry));
    if (!is_in_command() && (replayed_ >= kBatchCommandsMax || shard_->is_batch_full())) {
        replayed_ = 0;
        Status committed = shard_->finish_batch();
        // An engine that is behind or has no room is asked again.
        if (!storage::lacks_room(committed)) {
            return committed;
        }
    }
    return {};
}

Status ApplyLoop::apply_command(const raft::Entry& entry, Records records) {
    // Also of an entry that cannot be applied: the group answers only those behind it.
    Proposal* const proposal = owner_.take_proposal(entry.index, entry.term);
    const std::optional<ByteView> command = open_command(entry.data.view());
    // Nobody reads what is written to a closed shard, so nobody may be told that it was done.
    const bool is_closed = shard_->state().is_closed();
    mvcc::ApplySink* sink = is_closed ? nullptr : proposal;
    const bool has_origins = command && !is_closed && !peek_origins(entry.data.view()).empty();
    if (has_origins) {
        sink = outcomes_.record(entry, sink);
    }
    Status applied;
    if (!command) {
        applied = Status(Code::kCorruption, "the entry's checksum does not match");
    } else if (has_origins && sink == nullptr) {
        applied = Status(Code::kCorruption, "the entry's origins are malformed");
    } else if (records == Records::kTooLarge) {
        applied = shard_->begin_bundle(entry.index, *command, sink);
    } else {
        applied = shard_->apply(entry.index, *command, sink);
    }
    if (proposal != nullptr && !applied.ok()) {
        proposal->on_failed(applied.with_unknown_effect());
    } else if (proposal != nullptr && is_closed) {
        proposal->on_failed(closed_status());
    } else if (is_in_command()) {
        unfinished_ = proposal;
    }
    return applied;
}

void ApplyLoop::apply_at_once(Version stamp, const mvcc::Operation& operation, Proposal* proposal) {
    KVSTORE_ASSERT(can_apply_at_once());
    is_applying_ = true;
    const Index index = applied_.next();
    applied_ = index;
    const Status applied = shard_->apply(index, stamp, operation, proposal);
    is_applying_ = false;
    if (!applied.ok()) {
        fail(applied.with_context("index " + std::to_string(index.value())));
        if (proposal != nullptr) {
            proposal->on_failed(applied.with_unknown_effect());
        }
        return;
    }
    apply_resident();  // what the outcome proposed, and the commit
}

bool ApplyLoop::can_apply_at_once() const {
    return is_quiet() && !is_halted_ && engine_->is_resident() && !shard_->is_batch_full();
}

void ApplyLoop::store_meta() {
    engine_->put(storage::Table::kMeta, kGroupMetaKey, encode_group_meta(meta_));
}

// ---- batches ----

void ApplyLoop::commit_later() {
    env_.scheduler.at_turn_end(*this, async::TurnEndHook::Phase::kSubmit);
}

void ApplyLoop::tick() {
    outcomes_.tick();
    is_busy_ = false;
    commit_extended();
}

void ApplyLoop::commit_extended() {
    if (is_extended_ && may_commit()) {
        commit();
    }
}

void ApplyLoop::run_at_turn_end() {
    if (!may_commit()) {
        return;
    }
    if (!queue_.empty()) {
        run();
    } else if (is_busy_ && shard_->can_extend_batch()) {
        is_extended_ = true;
    } else {
        commit();
    }
}

void ApplyLoop::commit() {
    is_busy_ = true;
    is_extended_ = false;
    const Status committed = shard_->finish_batch();
    if (committed.ok()) {
        return;
    }
    if (!storage::lacks_room(committed)) {
        fail(committed);
        return;
    }
    is_committing_ = true;
    if (!gate_.spawn(commit_when_ready())) {
        is_committing_ = false;
    }
}

async::Task<void> ApplyLoop::commit_when_ready() {
    const bool is_committed = co_await commit_once_there_is_room();
    is_committing_ = false;
    if (is_committed) {
        run();
    }
    note_idle();
}

// An engine that finds no space on the disk is asked again: nothing is lost, and the log holds it
// all. Returns: false when it failed, or was told to end first.
async::Task<bool> ApplyLoop::commit_once_there_is_room() {
    for (;;) {
        const Status committed = co_await shard_->finish_batch_when_ready();
        if (committed.code() != Code::kDiskFull) {
            is_out_of_room_ = false;
            if (!committed.ok()) {
                fail(committed);
            }
            co_return committed.ok();
        }
        if (is_ending_ || is_halted_ || is_paused_) {
            is_out_of_room_ = false;
            if (is_ending_ && !queue_.empty()) {
                fail(committed);  // somebody waits for what is left to the log
            }
            is_halted_ = is_halted_ || is_ending_;
            co_return false;
        }
        if (!is_out_of_room_) {
            log_warning("a shard waits for space on the disk", {{"reason", committed.to_string()}});
        }
        is_out_of_room_ = true;
        co_await env_.clock.sleep(kRoomPause);
    }
}

// ---- the end ----

void ApplyLoop::fail(const Status& why) {
    halt();
    owner_.on_apply_failed(why);
}

void ApplyLoop::halt() {
    is_halted_ = true;
    queue_.clear();
}

async::Task<void> ApplyLoop::wait_for_gap() {
    const MonotonicTime end = env_.clock.now() + std::chrono::seconds(2);
    ++gap_waiters_;
    while (is_in_batch() && !is_out_of_room_ && env_.clock.now() < end) {
        co_await env_.clock.sleep(std::chrono::milliseconds(1));
    }
    --gap_waiters_;
}

async::Task<void> ApplyLoop::pause() {
    is_paused_ = true;
    queue_.clear();
    while (is_in_batch()) {
        quiet_.reset();
        co_await quiet_;
    }
    co_await wait_for_reads(Index(UINT64_MAX));
}

void ApplyLoop::note_idle() {
    if (queue_.empty() && !is_in_batch()) {
        quiet_.set();
        owner_.on_apply_idle();
    }
}

async::Task<void> ApplyLoop::stop() {
    stop_waiting();
    co_await gate_.close();
    // The turn's end, which would commit, may come after the engine has closed.
    is_closed_ = true;
}

}  // namespace kvstore::replication
