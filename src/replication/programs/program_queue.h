// A leader's batches of programs. It runs one after the other, and proposes what each has written.
//
// A batch usually runs inside propose(), over the pending table, and never waits for earlier entries.
// Otherwise it waits for its obstacle and runs again. If that takes too many attempts, or the first
// program is long, that program leaves the queue and runs beside it (long_run.h).
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <set>

#include "async/fiber.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/id.h"
#include "base/status.h"
#include "mvcc/shard/pending_table.h"
#include "replication/local_group.h"
#include "replication/program_runner.h"
#include "replication/replica/group_shared.h"
#include "replication/replica/lock_queue.h"
#include "replication/replica/shard_clock.h"

namespace kvstore::replication {

struct LongRuns;
struct Pass;

// The group, as the queue sees it.
class ProgramQueueOwner : public LockQueueOwner {
public:
    // It leads, and has applied an entry of its own term.
    [[nodiscard]] virtual bool is_caught_up() const = 0;
    // All that was proposed here is applied.
    [[nodiscard]] virtual bool has_nothing_under_way() const = 0;

protected:
    ~ProgramQueueOwner() = default;
};

// Lifetime    Owned by its group. stop() before destruction, if it has taken a batch.
// Runs on     The core of its group.
// Invariants  a program has no effect before its entry is applied
//             a program sees every earlier command, except those of other lanes that wait for a lock
class ProgramQueue {
public:
    ProgramQueue(GroupShared& shared,
                 ShardId shard,
                 LocalGroup& group,
                 ProgramQueueOwner& owner,
                 LockQueue& locks,
                 const ShardClock& clock);
    ProgramQueue(const ProgramQueue&) = delete;
    ProgramQueue& operator=(const ProgramQueue&) = delete;
    ~ProgramQueue();

    // As Group::propose(). Requires: mvcc::is_batch(command); not called from inside an outcome.
    Status propose(const mvcc::Command& command, Proposal* proposal);

    // ---- what the group has proposed, with settled ends ----
    void note(const mvcc::Operation& operation, std::uint64_t now_ms) {
        if (pending_ != nullptr && !pending_->note(operation, now_ms)) [[unlikely]] {
            forget_pending();
        }
    }
    void note(const mvcc::Command& command);
    [[nodiscard]] bool wants_notes() const { return pending_ != nullptr; }
    // Something was proposed that cannot be noted, or was noted and then refused.
    void forget_pending();
    // All that was proposed stands in the log up to `last`.
    void on_placed(Index last);
    void on_applied(Index index);
    void tick();

    // Requires: `why` has no effect.
    void refuse_all(const Status& why);
    // Requires: the group refuses proposals, and refuse_all() was called.
    async::Task<void> stop();

private:
    struct Batch;
    class Logged;
    class LongHost;
    enum class Writers : std::uint8_t { kGoOn, kMayBeHeld };
    using BatchPtr = std::unique_ptr<Batch>;

    void start_serving(bool is_in_outcome);
    async::Task<void> serve(bool is_in_outcome);
    // These take the batch away when they succeed.
    async::Task<Status> run(BatchPtr* batch);
    async::Task<Status> run_fast(BatchPtr* batch, const ProgramSite* site, bool* is_long);
    Status start_long(BatchPtr& batch, const ProgramSite& site);
    async::Task<void> serve_long(BatchPtr batch, ProgramSite site);
    Status run_long(BatchPtr& batch, const ProgramSite& site, async::Fiber& fiber);
    Status finish(BatchPtr& batch, Pass pass, bool depends_on_log, mvcc::Command command);
    async::Task<void> confirm_and_reply(BatchPtr batch, Bytes replies);
    async::Task<void> release_when_received(txn::RequestId request, Bytes note);
    void start_repeating(BatchPtr batch, Bytes note, const mvcc::CommandResult& result);
    async::Task<void> repeat_staged_replies(BatchPtr batch, Bytes note, mvcc::CommandResult result);
    Status log(BatchPtr& batch, Bytes replies, mvcc::Command command);
    void run_again(BatchPtr batch);
    void fail(BatchPtr batch, const Status& why);

    [[nodiscard]] Status check(const Batch& batch) const;
    [[nodiscard]] bool is_repeat(const Batch& batch) const;
    async::Task<Status> wait_until(const Batch* batch, Callback<bool()> holds);
    async::Task<Status> wait_for_proposed(const Batch* batch);
    async::Task<Status> drain(const Batch* batch);
    [[nodiscard]] ByteView runnable_programs(const Batch& batch) const;
    async::Task<Status> wait_for_lock(MonotonicTime began, Writers writers);

    GroupShared& shared_;
    const ShardId shard_;
    LocalGroup& group_;
    ProgramQueueOwner& owner_;
    LockQueue& locks_;
    const ShardClock& clock_;

    std::deque<BatchPtr> waiting_;
    std::multiset<txn::RequestId> logged_;        // whose entries are not applied yet
    std::multiset<txn::RequestId> running_long_;  // unset for a batch without one
    const std::unique_ptr<LongRuns> long_runs_;
    std::unique_ptr<mvcc::PendingTable> pending_;  // null: proposals are not followed
    Index last_placed_;
    MonotonicTime last_used_;
    MonotonicTime lock_waits_resume_;
    std::uint64_t epoch_ = 0;  // rises with refuse_all()
    Status refusal_;           // of the batches of earlier epochs
    bool is_serving_ = false;
    bool is_proposing_ = false;
    async::Event progress_;
    async::Gate tasks_;
};

}  // namespace kvstore::replication
