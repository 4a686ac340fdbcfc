// The end of a step depends on the keys that exist, so a retry would choose other ends. With a
// request ID, step N therefore has an ID derived from N and the fingerprint of the whole range,
// and the shard remembers the step's end as its note. A retry follows these notes.
#include "kv/data/range_delete.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <string>
#include <utility>

#include "base/hash.h"
#include "kv/shard/internal/request.h"
#include "kv/shard/key_requests.h"
#include "kv/types/keyspace_record.h"
#include "mvcc/link/link_rules.h"
#include "mvcc/split/split_state.h"

namespace kvstore::kv {
namespace {

// Other writes of the shard wait behind one step. Its size includes the values, which go to the
// history.
constexpr std::size_t kDeleteStepRows = 2000;
constexpr std::size_t kDeleteStepBytes = 4U << 20U;
// Undo takes its time in milliseconds, so earlier writes must not share one with the first step.
constexpr Duration kUndoGap = std::chrono::milliseconds(2);

mvcc::Command range_delete_command(ByteView from, ByteView to) {
    return {
        .operations = {{.kind = mvcc::OperationKind::kDeleteRange, .key = from, .argument = to}}};
}

// One attempt of a range delete.
class RangeDeleter {
public:
    RangeDeleter(Transactions& transactions,
                 const CallContext& context,
                 KeyspaceHandle keyspace,
                 Bytes from,
                 Bytes to,
                 DeleteMode mode)
        : transactions_(transactions),
          core_(transactions.core()),
          context_(context),
          keyspace_(std::move(keyspace)),
          from_(std::move(from)),
          to_(std::move(to)),
          // Below this level a shard returns no note, so a retry could not follow the steps.
          is_in_steps_(mode == DeleteMode::kInSteps &&
                       (!context.request.is_set() || core_.level() >= mvcc::kSplitLevel)),
          mode_(mode),
          next_(from_) {}

    async::Task<Result<RangeDeletion>> run() {
        KVSTORE_CO_TRY_OK(context_.request.is_set() ? core_.check_level() : Status());
        KVSTORE_CO_TRY_OK(co_await check_links());
        if (mode_ == DeleteMode::kInSteps) {
            co_await core_.env().clock.sleep(kUndoGap);
            KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
        }
        for (has_more_ = !keyspace_->overlapping(from_, to_).empty(); has_more_;) {
            Status why = co_await take_step();
            if (why.ok()) {
                // A new keyspace of the same name is not entered: its first keys would be skipped.
                why = keyspace_->check_not_dropped();
            } else {
                why = co_await core_.keyspaces().wait_for_move(&context_, keyspace_, why);
            }
            if (has_more_ && !why.ok()) {
                co_return with_progress(why);
            }
        }
        co_return deletion_;
    }

private:
    [[nodiscard]] Status with_progress(const Status& why) const {
        if (mode_ == DeleteMode::kWholeShards) {
            return step_count_ > 0 ? why.with_unknown_effect() : why;
        }
        if (deletion_.count == 0) {
            return why;
        }
        return why.with_unknown_effect().with_context(
            "at least " + std::to_string(deletion_.count) +
            " of the keys are deleted, so repeat the request to delete the rest; its next step "
            "failed");
    }

    async::Task<Result<CommandOutcome>> propose(const mvcc::Command* command) {
        KVSTORE_CO_TRY_OK(core_.check_deadline(context_.deadline));
        KVSTORE_CO_TRY(KeyspaceShard* const shard, keyspace_->route(command->operations.front()));
        const ShardId id = shard->id();
        const Pending pending = transactions_.proposer().propose(
            context_, *keyspace_, *shard, *command, Collector::Conflicts::kWithoutValue);
        KVSTORE_CO_TRY(CommandOutcome outcome, co_await pending->done());
        context_.note_seen(id, outcome.revision);
        co_return outcome;
    }

    // Refuses the range before any key is deleted if a link forbids a part of it.
    async::Task<Status> check_links() {
        if (!core_.view()->rows.find(Bytes(kLinkedRowPrefix) + keyspace_->info().name)) {
            co_return Status();
        }
        // With several shards, none of them could tell that all keys are meant.
        if (from_.empty() && to_.empty()) {
            co_return mvcc::linked_flush_status();
        }
        if (mode_ == DeleteMode::kWholeShards || keyspace_->overlapping(from_, to_).empty()) {
            co_return Status();
        }
        // Only a shard knows its read-only ranges. It checks them before the condition, which
        // never holds.
        for (Bytes from = from_;;) {
            const Bytes end(keyspace_->shard_of(from)->end_of(to_));
            mvcc::Command probe = range_delete_command(from, end);
            probe.operations.front().condition = {
                .kind = mvcc::ConditionKind::kModRevision,
                .revision = Revision(std::numeric_limits<std::uint64_t>::max())};
            const Result<CommandOutcome> outcome = co_await propose(&probe);
            if (outcome.status().code() == Code::kReadOnly) {
                co_return outcome.status();
            }
            KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
            // The steps handle other errors.
            if (!outcome.ok() || end == to_) {
                co_return Status();
            }
            from = end;
        }
    }

    // Returns: a key after `next_`, or the end of the range within `shard`.
    async::Task<Result<Bytes>> find_step_end(ShardHandle shard) {
        const Bytes last(shard->end_of(to_));
        if (!is_in_steps_) {
            co_return last;
        }
        // The shortest step. It spares a retry the scan, since the shard probably has a note.
        Bytes end = next_ + '\0';
        if (!is_following_notes_) {
            ScanRange rows{{.from = next_,
                            .to = last,
                            .limit = kDeleteStepRows,
                            .bytes_max = kDeleteStepBytes}};
            const CallContext reading = internal_call(context_.deadline);
            KVSTORE_CO_TRY(mvcc::ScanPage page,
                           co_await transactions_.reader().read(reading, shard, std::move(rows)));
            // A command for a whole shard would be a clearing, which has no event for each key.
            const bool is_whole_shard = next_ == shard->range_start() && last == shard->range_end();
            if (page.has_more) {
                end = std::move(page.next);
            } else if (!is_whole_shard) {
                co_return last;
            }
        }
        if (const std::size_t size_max = core_.limits().key_bytes_max; end.size() > size_max) {
            end = prefix_end(ByteView(end).substr(0, size_max));
        }
        co_return end.empty() || (!last.empty() && end > last) ? last : end;
    }

    void add_step_request(mvcc::Command& step) const {
        if (!is_in_steps_ || !context_.request.is_set()) {
            add_request(context_, step);
            return;
        }
        mvcc::Command whole = range_delete_command(from_, to_);
        add_request(context_, whole);
        step.control = whole.control;
        step.control->request.low ^= step_count_ == 0 ? 0 : mix64(step_count_);
        step.control->note = step.operations.front().argument;
        ask_for_note(step);
    }

    void note_time(const CommandOutcome& outcome, KeyspaceShard& shard) {
        if (keyspace_->info().options.history == Duration::zero()) {
            return;
        }
        const auto stamp_ms = static_cast<std::int64_t>(outcome.stamp.milliseconds());
        const auto before_ms = static_cast<std::uint64_t>(stamp_ms - shard.group().ahead_ms() - 1);
        deletion_.undo_to_ms =
            deletion_.undo_to_ms == 0 ? before_ms : std::min(deletion_.undo_to_ms, before_ms);
    }

    async::Task<Status> take_step() {
        const ShardHandle shard = keyspace_->shard_of(next_);
        KVSTORE_CO_TRY(Bytes end, co_await find_step_end(shard));
        KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
        if (keyspace_->shard_of(next_) != shard) {
            co_return Status();  // it has split or merged during the scan
        }
        mvcc::Command step = range_delete_command(next_, end);
        add_step_request(step);
        KVSTORE_CO_TRY(CommandOutcome outcome, co_await propose(&step));
        is_following_notes_ = is_in_steps_ && outcome.is_repeat;
        if (is_following_notes_) {
            // The note is also empty if an attempt has deleted the whole range in one command.
            const Bytes& note = outcome.operations.back().text;
            end = note.empty() ? to_ : note;
        }
        if (const std::int64_t count = outcome.operations.front().number; count > 0) {
            deletion_.count += static_cast<std::uint64_t>(count);
            note_time(outcome, *shard);
        }
        ++step_count_;
        has_more_ = end != to_;
        next_ = std::move(end);
        co_return Status();
    }

    Transactions& transactions_;
    CoreContext& core_;
    const CallContext& context_;
    const KeyspaceHandle keyspace_;
    const Bytes from_;
    const Bytes to_;
    const bool is_in_steps_;
    const DeleteMode mode_;
    Bytes next_;  // the keys before it are done
    bool has_more_ = true;
    bool is_following_notes_ = false;  // the last step was applied by an earlier attempt
    std::uint64_t step_count_ = 0;
    RangeDeletion deletion_;
};

}  // namespace

async::Task<Result<RangeDeletion>> delete_strong_range(Transactions* transactions,
                                                       const CallContext* context,
                                                       KeyspaceHandle keyspace,
                                                       Bytes from,
                                                       Bytes to,
                                                       DeleteMode mode) {
    RangeDeleter deleter(
        *transactions, *context, std::move(keyspace), std::move(from), std::move(to), mode);
    co_return co_await deleter.run();
}

}  // namespace kvstore::kv
