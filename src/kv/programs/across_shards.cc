#include "kv/programs/across_shards.h"

#include <algorithm>
#include <map>
#include <memory>
#include <ranges>
#include <utility>

#include "async/fiber.h"
#include "kv/data/read_only_command.h"
#include "kv/programs/fetching_source.h"
#include "kv/programs/past_collection.h"
#include "kv/programs/program_clock.h"
#include "kv/shard/internal/read_lock.h"
#include "kv/shard/internal/read_place.h"
#include "kv/types/keyspace_record.h"
#include "mvcc/programs/late_renewal.h"
#include "mvcc/table/definitions.h"
#include "replication/refusals.h"

namespace kvstore::kv {
namespace {

// After so many conflicts, an attempt takes a read lock, and all its reads are linearizable.
constexpr std::uint32_t kTriesWithoutReadLock = 2;
// Attempts that are repeated to fetch all keys first. A program may use other keys each time.
constexpr unsigned kLateFetchesMax = 2;
// One lock that stays must not hold up the other programs of a batch for long.
constexpr std::uint32_t kSharedTriesMax = 8;
// A batch ends with the program that passes one of these.
constexpr std::size_t kSharedWrittenBytesMax = 256U << 10U;
constexpr std::size_t kSharedReplyBytesMax = 256U << 10U;
// The programs of a batch share one limit, so the earlier ones must leave most of it.
constexpr std::size_t kShareOfLimit = 8;
// A workspace counts at least one step for so many bytes that it reads or writes.
constexpr std::size_t kBytesPerStepMax = 32;
// Only the first program of a batch may go on after so many steps of them all.
constexpr std::uint64_t kSharedStepsMax = mvcc::RecordSource::kStepsMax / 2;
// Of one advisory lock.
constexpr std::size_t kAdvisoryLockKeysMax = 64;

mvcc::Command missing_keys_of(const mvcc::Command& command) {
    mvcc::Command check{.conditions = command.conditions};
    std::erase_if(check.conditions, [](const mvcc::KeyCondition& test) {
        return test.condition.kind != mvcc::ConditionKind::kMissingSince;
    });
    return check;
}

// This node may have no replica to ask.
mvcc::RecordedRanges recorded_ranges_of(const cluster::ClusterView& view,
                                        const Keyspace& keyspace) {
    const auto row = view.rows.find(Bytes(kRecordedRowPrefix) + keyspace.info().name);
    if (!row) {
        return {};
    }
    Result<mvcc::RecordedRanges> ranges = mvcc::RecordedRanges::decode(*row);
    return ranges.ok() ? *std::move(ranges) : mvcc::RecordedRanges();
}

// Retries until a program completes or the batch is split up. Each attempt selects the batch again.
class RunAcross {
public:
    RunAcross(ShardClient& reader,
              Reads& reads,
              Writes& writes,
              CrossShardQueue& queue,
              ContendedKeys& contended)
        : reader_(reader),
          reads_(reads),
          writes_(writes),
          queue_(queue),
          contended_(contended),
          keyspace_(queue.programs.front()->keyspace),
          context_{.session = std::make_shared<SessionToken>(),
                   .trace = queue.programs.front()->call->program_trace},
          retry_(reader.proposer(), context_.deadline) {}

    async::Task<void> run() {
        for (;;) {
            Status why = co_await attempt();
            if (std::exchange(must_repeat_, false)) {
                continue;
            }
            if (why.ok()) {
                co_return;
            }
            const bool has_effect = why.effect() != Effect::kNone;
            const bool is_conflict = why.code() == Code::kLocked || why.code() == Code::kMoved;
            if (!has_effect && is_shared_ && (!is_conflict || retry_.count() >= kSharedTriesMax)) {
                separate();
                co_return;
            }
            if (!has_effect && (is_conflict || is_outage(why))) {
                note_conflict(why);
                why = co_await retry_.pause(why);
            }
            if (!why.ok()) {
                for (std::size_t left = has_effect ? size_ : 1; left > 0; --left) {
                    finish(0, why);
                }
                co_return;
            }
        }
    }

private:
    using Markers = std::map<Bytes, Revision>;  // drop markers, with their mod_revision

    // ---- the batch ----

    [[nodiscard]] auto batch() const { return queue_.programs | std::views::take(size_); }

    void choose_batch() {
        const QueuedProgram& first = *queue_.programs.front();
        const auto may_join = [&first](const QueuedProgram* next) {
            return !first.runs_alone && !next->runs_alone && next->keyspace == first.keyspace &&
                   next->runner == first.runner && next->shards == first.shards;
        };
        const std::size_t size_max = std::min(queue_.batch_size, queue_.programs.size());
        for (size_ = 1; size_ < size_max && may_join(queue_.programs[size_]);) {
            ++size_;
        }
        is_shared_ = size_ > 1;
        for (const QueuedProgram* const program : batch()) {
            keys_.insert(keys_.end(), program->keys.begin(), program->keys.end());
        }
        std::ranges::sort(keys_);
        keys_.erase(std::ranges::unique(keys_).begin(), keys_.end());
    }

    // So that each program gets only its own failure.
    void separate() {
        for (QueuedProgram* const program : batch()) {
            program->runs_alone = true;
        }
    }

    void finish(std::size_t at, Result<Bytes> reply) {
        QueuedProgram& program = *queue_.programs[at];
        queue_.programs.erase(queue_.programs.begin() + static_cast<std::ptrdiff_t>(at));
        if (program.call->session != nullptr) {
            program.call->session->merge(*context_.session);
        }
        program.reply.set(std::move(reply));
    }

    // Returns: whether the batch had one.
    bool finish_withdrawn() {
        for (std::size_t at = 0; at < size_; ++at) {
            if (queue_.programs[at]->call->is_withdrawn) {
                finish(at, Bytes());
                return true;
            }
        }
        return false;
    }

    // ---- conflicts ----

    [[nodiscard]] MonotonicTime now() const { return reader_.core().env().clock.now(); }

    void note_conflict(const Status& why) {
        if (why.code() != Code::kLocked) {
            return;
        }
        // The keys of the first program are noted last, so that the others do not push them out.
        std::vector<std::uint64_t> hashes;
        for (const std::vector<Bytes>* const keys : {&keys_, &queue_.programs.front()->keys}) {
            for (const Bytes& key : *keys | std::views::take(kAdvisoryLockKeysMax / 2)) {
                hashes.push_back(hash_of_key(*keyspace_, key));
            }
        }
        contended_.note(
            hashes, has_advisory_lock_ ? Precaution::kReadLock : Precaution::kAdvisoryLock, now());
    }

    // Appends the hashes of the keys that need an advisory lock.
    Precaution choose_precaution(std::vector<std::uint64_t>& hashes) const {
        Precaution most =
            retry_.count() >= kTriesWithoutReadLock ? Precaution::kReadLock : Precaution::kNone;
        for (const Bytes& key : keys_) {
            const std::uint64_t hash = hash_of_key(*keyspace_, key);
            const Precaution needed = contended_.needed_for(hash, now());
            if (needed != Precaution::kNone && hashes.size() < kAdvisoryLockKeysMax) {
                hashes.push_back(hash);
            }
            most = std::max(most, needed);
        }
        return most;
    }

    // ---- one attempt ----

    // Ok: a program has completed, or the batch must be selected again. Errors: those of the batch.
    async::Task<Status> attempt() {
        choose_batch();
        if (finish_withdrawn()) {
            co_return Status();
        }
        KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
        std::vector<std::uint64_t> hashes;
        const Precaution precaution = choose_precaution(hashes);
        AdvisoryLock lock(reader_);
        has_advisory_lock_ = precaution != Precaution::kNone;
        if (has_advisory_lock_) {
            co_await lock.take(keyspace_.get(), std::move(hashes), &contended_);
            KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
            choose_batch();
        }
        std::optional<ReadLock> read_lock;
        if (precaution == Precaution::kReadLock) {
            ask_for_read_lock(read_lock.emplace(reader_.proposer(), retry_, context_.deadline));
            static_cast<void>(co_await read_lock->wait());  // the conditions decide either way
        }
        const Status done = co_await run_and_commit(&read_lock);
        co_await delete_staged_pages();
        co_return done;
    }

    async::Task<Status> fetch_named_keys(FetchingSource& source) {
        // No commit validates the reads behind a table's refusal.
        source.confirms_each_read = retry_.count() >= kTriesWithoutReadLock ||
                                    (source.tables() != nullptr && !source.tables()->all.empty());
        // One moment takes a second round for keys that have just changed, and no commit needs it.
        source.prefers_one_moment = std::ranges::all_of(
            batch(), [](auto* one) { return one->call->writing == ProgramCall::Writing::kNever; });
        return source.fetch(&reads_, keyspace_, &keys_);
    }

    async::Task<Status> run_and_commit(std::optional<ReadLock>* read_lock) {
        KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
        layout_ = keyspace_->layout();
        FetchingSource source(reader_, context_, *keyspace_);
        KVSTORE_CO_TRY_OK(co_await fetch_named_keys(source));
        ProgramDate date{.date_ms = reader_.core().now_ms()};
        const bool asks_for_date = has_near_deadline(source, date.date_ms);
        if (asks_for_date) {
            auto chosen = choose_program_date(&reader_, &writes_, &context_, keyspace_, &source);
            KVSTORE_CO_TRY(date, co_await std::move(chosen));
        }
        source.now_ms = date.date_ms;
        source.are_watched_keys_missing = are_watched_keys_missing_;
        const mvcc::RecordedRanges recorded =
            recorded_ranges_of(*reader_.core().view(), *keyspace_);
        mvcc::Workspace workspace(source,
                                  {.now_ms = source.now_ms,
                                   .seed = reader_.core().env().entropy.next(),
                                   .is_across_shards = true,
                                   .bytes_max = source.bytes_max(),
                                   .recorded = &recorded,
                                   .level = reader_.core().level()});
        source.stream_to([this](const mvcc::Command* stage) { return write_stage(stage); });
        std::vector<Bytes> replies;
        Status allowed;
        Callback<void(async::Fiber&)> work = [&](async::Fiber& fiber) {
            source.wait_on(fiber);
            allowed = run_programs(source, workspace, replies);
        };
        co_await async::Fiber::run(std::move(work));
        KVSTORE_CO_TRY_OK(source.failure());
        if (workspace.is_cancelled() && !source.has_passed_step_limit()) {
            co_await delete_staged_pages();
            const bool is_withdrawn = queue_.programs[--size_]->call->is_withdrawn;
            finish(size_, is_withdrawn ? Bytes() : std::move(replies.back()));
            replies.pop_back();
        }
        if (size_ == 0) {
            co_return Status();
        }
        if (std::ranges::any_of(batch(), [](auto* one) { return one->call->is_withdrawn; })) {
            queue_.programs.front()->runs_alone = true;  // or the next one could stop it again
            co_return Status();
        }
        KVSTORE_CO_TRY_OK(allowed.ok() && workspace.has_writes() ? date.write_refusal : allowed);
        KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
        keys_ = workspace.read_keys();
        has_listed_ = source.has_listed();
        // A key that was fetched after the time was chosen may show a later moment than the fields.
        must_repeat_ =
            source.has_fetched_late() &&
            has_near_deadline(source, std::max(source.now_ms, reader_.core().now_ms())) &&
            late_fetch_count_++ < kLateFetchesMax;
        if (must_repeat_) {
            co_return Status();
        }

        const mvcc::CommitPlan plan = plan_commit(source, workspace);
        // A leader's date is later than the fetch, so the keys must be shown to have lasted until then.
        if (!plan.command.operations.empty() || asks_for_date ||
            !source.proves(plan.command.conditions)) {
            KVSTORE_CO_TRY_OK(co_await store(&plan, read_lock));
        }
        co_await delete_staged_pages();
        for (Bytes& reply : replies) {
            finish(0, std::move(reply));
        }
        co_return Status();
    }

    // Shortens the batch to the programs that have run. Errors: the last may not do its writes.
    Status run_programs(FetchingSource& source,
                        mvcc::Workspace& workspace,
                        std::vector<Bytes>& replies) {
        const std::size_t bytes_max = source.bytes_max() / kShareOfLimit;
        const std::uint64_t steps_max = std::min(kSharedStepsMax, bytes_max / kBytesPerStepMax);
        Status allowed;
        std::size_t reply_bytes = 0;
        for (bool has_room = true; has_room && replies.size() < size_;) {
            const QueuedProgram& program = *queue_.programs[replies.size()];
            source.step_limit = replies.empty() ? UINT64_MAX : steps_max;
            workspace.begin_program();
            program.runner->run(program.call->next_program(), workspace, replies.emplace_back());
            // It would delay the others, or lack the room that they use. It begins the next batch.
            if (source.has_passed_step_limit()) {
                workspace.roll_back();
                replies.pop_back();
                break;
            }
            reply_bytes += replies.back().size();
            allowed = workspace.has_stopped() ? Status() : keyspace_->check_not_dropped();
            if (allowed.ok() && !workspace.has_stopped()) {
                allowed = workspace.check_tables();
            }
            // A transaction makes one revision in each shard.
            has_room = allowed.ok() && !workspace.has_stopped() && !workspace.is_cancelled() &&
                       !workspace.has_ended_revision() && !source.has_listed() &&
                       markers_.empty() && source.step_count() < steps_max &&
                       workspace.written_bytes() < kSharedWrittenBytesMax &&
                       reply_bytes < kSharedReplyBytesMax;
        }
        if (replies.size() < size_) {
            queue_.batch_size = replies.size() + 1;
        } else if (size_ == queue_.batch_size) {
            queue_.batch_size = std::min(2 * size_, CrossShardQueue::kBatchSizeMax);
        }
        size_ = replies.size();
        return allowed;
    }

    [[nodiscard]] mvcc::CommitPlan plan_commit(const FetchingSource& source,
                                               const mvcc::Workspace& workspace) const {
        mvcc::CommitPlan plan = workspace.plan(mvcc::Workspace::Stages::kAllowed);
        // A program that has failed is rolled back, and its streamed pages must go.
        if (const auto& stream = source.stream(); stream && workspace.has_writes()) {
            stream->complete(plan);
        }
        source.add_conditions(plan.stages, plan.command);
        if (late_renewal_count_ >= mvcc::kLateRenewalsMax) {
            mvcc::allow_late_renewals(plan.command);
        }
        return plan;
    }

    // Errors: kLocked: a condition did not hold. Those of a write.
    async::Task<Status> store(const mvcc::CommitPlan* plan, std::optional<ReadLock>* read_lock) {
        if (plan->stages.empty() && markers_.empty() && is_read_only(plan->command)) {
            auto reading = execute_read_only(&reader_, context_, keyspace_, &plan->command);
            KVSTORE_CO_TRY(const std::optional<CommandOutcome> read, co_await std::move(reading));
            if (read) {
                co_return read->conditions_held ? Status() : replication::keys_changed_status();
            }
        }
        const Status staged = co_await write_stages(plan);
        CallContext committing = context_;
        committing.follows_read_lock = read_lock->has_value();
        read_lock->reset();
        Result<bool> committed = false;
        if (staged.ok()) {
            committed = co_await commit(std::move(committing), &plan->command);
        } else {
            committed = staged;
        }
        // Deleting pages would make the next attempt of a program that lists keys conflict too.
        if (committed.ok() && (*committed ? !plan->command.operations.empty() : has_listed_)) {
            markers_.clear();
        }
        if (!committed.ok() || *committed) {
            co_return committed.status();
        }
        const auto may_be_late = [date_ms = reader_.core().now_ms() +
                                            kClockMarginMs](const mvcc::KeyCondition& test) {
            return mvcc::is_renewal_due_by(test, date_ms);
        };
        late_renewal_count_ += std::ranges::any_of(plan->command.conditions, may_be_late) ? 1U : 0U;
        // No read shows that a watched key was created and deleted, so the shards are asked.
        const mvcc::Command check = missing_keys_of(plan->command);
        KVSTORE_CO_TRY(const bool are_missing, co_await commit(context_, &check));
        if (!are_missing) {
            separate();
            keys_.clear();
            are_watched_keys_missing_ = size_ > 1;  // it may be the key of a later program
        }
        co_return replication::keys_changed_status();
    }

    async::Task<Status> write_stages(const mvcc::CommitPlan* plan) {
        for (const mvcc::Command& stage : plan->stages) {
            KVSTORE_CO_TRY_OK(co_await write_stage(&stage));
        }
        co_return Status();
    }

    async::Task<Status> write_stage(const mvcc::Command* stage) {
        // Nobody sees a stage, so its outcome does not matter to the client.
        const auto staged = co_await writes_.execute_in_keyspace(&context_, keyspace_, stage);
        KVSTORE_CO_TRY_OK(staged.ok() ? Status() : as_harmless(staged.status()));
        if (!staged->conditions_held) {
            co_return replication::keys_changed_status();
        }
        markers_[Bytes(stage->operations.front().key)] = staged->revision;
        co_return Status();
    }

    // Comes before the last reply, after which the core may stop.
    async::Task<void> delete_staged_pages() {
        const Markers markers = std::exchange(markers_, {});
        for (const auto& [marker, revision] : markers) {
            co_await delete_stages(&reader_, &writes_, keyspace_, marker, revision);
        }
    }

    void ask_for_read_lock(ReadLock& read_lock) const {
        if (has_listed_) {
            for (const ShardHandle& shard : keyspace_->shards()) {
                read_lock.add_whole(shard->id());
            }
            return;
        }
        for (const auto& [id, group] : group_by_shard(*keyspace_, keys_)) {
            read_lock.add(id, read_claims(group.second));
        }
    }

    // Returns: whether the conditions held.
    async::Task<Result<bool>> commit(CallContext context, const mvcc::Command* command) {
        if (command->conditions.empty() && command->operations.empty()) {
            co_return true;
        }
        const bool has_writes = !command->operations.empty();
        if (has_writes) {
            context.request = mvcc::make_node_request(
                reader_.core().level(), /*time_ms=*/0, reader_.core().env().entropy.next());
        }
        TransactionRetry retries(reader_.proposer(), context.deadline);
        for (bool may_be_done = false;;) {
            // The revision of a shard that it has listed says nothing about that shard's children.
            if (has_listed_ && keyspace_->layout() != layout_) {
                co_return may_be_done ? mvcc::moved_status().with_unknown_effect()
                                      : mvcc::moved_status();
            }
            const auto outcome = co_await writes_.execute_in_keyspace(&context, keyspace_, command);
            if (outcome.ok()) {
                co_return outcome->conditions_held;
            }
            // Only a command whose operations have run has an outcome that is too large to store.
            if (outcome.status().code() == Code::kAlreadyExists) {
                co_return true;
            }
            // A leader may learn of a new cluster version later than this node.
            if (outcome.status().code() == Code::kUnimplemented &&
                mvcc::is_node_request(context.request)) {
                KVSTORE_CO_TRY_OK(co_await retries.pause(
                    may_be_done ? outcome.status().with_unknown_effect() : outcome.status()));
                continue;
            }
            const Status why = has_writes ? outcome.status() : as_harmless(outcome.status());
            may_be_done = may_be_done || why.effect() == Effect::kUnknown;
            if (!may_be_done) {
                co_return why;
            }
            const Status goes_on = co_await retries.pause(why.with_unknown_effect());
            KVSTORE_CO_TRY_OK(is_outage(why) || why.code() == Code::kLocked ||
                                      why.code() == Code::kMoved
                                  ? goes_on
                                  : why.with_unknown_effect());
        }
    }

    ShardClient& reader_;
    Reads& reads_;
    Writes& writes_;
    CrossShardQueue& queue_;
    ContendedKeys& contended_;
    const KeyspaceHandle keyspace_;
    const CallContext context_;
    std::size_t size_ = 0;     // of the batch
    std::vector<Bytes> keys_;  // that the batch names, or the last attempt has read
    bool is_shared_ = false;   // the last attempt was for several programs, even if one ran
    Markers markers_;          // of this attempt's stages, whose pages are deleted when it ends
    bool has_listed_ = false;
    bool must_repeat_ = false;  // although the last attempt had no error
    unsigned late_fetch_count_ = 0;
    unsigned late_renewal_count_ = 0;
    bool has_advisory_lock_ = false;        // in the last attempt, if it could
    bool are_watched_keys_missing_ = true;  // as far as is known
    std::uint64_t layout_ = 0;              // of the keyspace, when the last attempt began
    TransactionRetry retry_;
};

}  // namespace

async::Task<void> run_across_shards(ShardClient* reader,
                                    Reads* reads,
                                    Writes* writes,
                                    CrossShardQueue* queue,
                                    ContendedKeys* contended) {
    while (!queue->programs.empty()) {
        RunAcross across(*reader, *reads, *writes, *queue, *contended);
        co_await across.run();
    }
}

}  // namespace kvstore::kv
