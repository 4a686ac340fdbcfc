#include "kv/programs/across_shards.h"

#include <algorithm>
#include <map>
#include <utility>

#include "async/all_of.h"
#include "async/fiber.h"
#include "kv/programs/page_prefetcher.h"
#include "kv/programs/past_collection.h"
#include "kv/shard/internal/hold.h"
#include "kv/shard/internal/read_place.h"
#include "kv/shard/requests/keys.h"
#include "mvcc/page_key.h"
#include "replication/replica/expiry_times.h"

namespace kvstore::kv {
namespace {

constexpr std::uint32_t kTriesWithoutHold = 2;
constexpr std::uint64_t kStepsInOneTurn = 1'000'000;

using KeysByShard = std::map<ShardId, std::pair<ShardHandle, std::vector<Bytes>>>;

KeysByShard group_by_shard(const Keyspace& keyspace, const std::vector<Bytes>& keys) {
    KeysByShard groups;
    for (const Bytes& key : keys) {
        const ShardHandle& shard = keyspace.shard_of(key);
        auto& group = groups[shard->id()];
        group.first = shard;
        group.second.push_back(key);
    }
    return groups;
}

mvcc::Command missing_keys_of(const mvcc::Command& command) {
    mvcc::Command check{.conditions = command.conditions};
    std::erase_if(check.conditions, [](const mvcc::KeyCondition& test) {
        return test.condition.kind != mvcc::ConditionKind::kMissingSince;
    });
    return check;
}

async::Task<void> yield_for_a_turn(async::Scheduler* scheduler) {
    co_await async::next_turn(*scheduler);
}

// Each read is of its own moment. Only the commit shows that they fit together.
class FetchingSource final : public mvcc::RecordSource {
public:
    FetchingSource(ShardClient& reader, const CallContext& context, const Keyspace& keyspace)
        : reader_(reader), context_(context), keyspace_(keyspace) {}
    virtual ~FetchingSource() = default;

    // Reads keys that the program is likely to ask for.
    async::Task<Status> fetch(const std::vector<Bytes>* keys) {
        KVSTORE_CO_TRY_OK(keyspace_.check_not_dropped());
        KeysByShard groups = group_by_shard(keyspace_, *keys);
        std::vector<async::Task<Status>> reads;
        for (auto& [id, group] : groups) {
            // Each repeat of a key would count against the limit.
            std::ranges::sort(group.second);
            group.second.erase(std::ranges::unique(group.second).begin(), group.second.end());
            reads.push_back(fetch_from(group.first, &group.second));
        }
        const auto done = co_await all_of(&reader_.core().env().scheduler, std::move(reads));
        for (const Status& status : done) {
            KVSTORE_CO_TRY_OK(status);
        }
        co_return Status();
    }
    void wait_on(async::Fiber& fiber) { fiber_ = &fiber; }

    [[nodiscard]] const Status& failure() const { return failure_; }
    [[nodiscard]] bool has_listed() const { return !listed_.empty(); }
    // `stages` raise the revisions of their shards before `command` is applied.
    void add_conditions(const std::vector<mvcc::Command>& stages, mvcc::Command& command) const {
        for (const auto& [id, listed] : listed_) {
            const auto is_there = [&shard = *listed.first](const mvcc::Command& stage) {
                return shard.contains(stage.operations.front().key);
            };
            const auto count = static_cast<std::uint64_t>(std::ranges::count_if(stages, is_there));
            command.conditions.push_back(
                {.key = listed.first->range_start(),
                 .condition = {.kind = mvcc::ConditionKind::kShardRevision,
                               .revision = Revision(listed.second.value() + count)}});
        }
    }

    storage::Lookup find(ByteView key, mvcc::Record& record) override {
        if (mvcc::is_page_key(key) && !records_.contains(key) && bytes_ < bytes_max()) {
            if (std::optional<OwnedRecord> page = fiber_->await(prefetcher_.take(key))) {
                bytes_ += key.size() + page->value.size();
                records_.emplace(key, std::move(page));
            }
        }
        if (!records_.contains(key)) {
            const std::vector<Bytes> keys{Bytes(key)};
            if (!succeeds(fiber_->await(fetch(&keys)))) {
                return storage::Lookup::kMustWait;
            }
        }
        const std::optional<OwnedRecord>& found = records_.find(key)->second;
        if (!found) {
            return storage::Lookup::kAbsent;
        }
        record = found->record;
        record.value = found->value;
        return storage::Lookup::kFound;
    }

    std::optional<std::vector<mvcc::ListedKey>> list(ByteView from,
                                                     ByteView to,
                                                     std::size_t count_max) override {
        std::vector<mvcc::ListedKey> keys;
        std::size_t bytes = 0;
        for (const ShardHandle& shard : keyspace_.overlapping(from, to)) {
            mvcc::ScanRequest request{.from = Bytes(from), .to = Bytes(to), .keys_only = true};
            for (bool has_more = true; has_more && keys.size() < count_max;) {
                request.limit = std::min(request.limit, count_max - keys.size());
                std::optional<mvcc::ScanPage> page = scan(shard, request);
                if (!page || !succeeds(make_room(bytes))) {
                    return std::nullopt;
                }
                for (mvcc::ScanRow& row : page->rows) {
                    bytes += row.key.size() + 1;
                    keys.push_back({.key = std::move(row.key), .kind = row.record.kind});
                }
                has_more = page->has_more;
                request.from = std::move(page->next);
            }
        }
        return keys;
    }

    std::optional<std::uint64_t> count_keys() override {
        std::uint64_t count = 0;
        for (const ShardHandle& shard : keyspace_.overlapping({}, {})) {
            const std::optional<mvcc::ScanPage> page = scan(shard, {.count_only = true});
            if (!page) {
                return std::nullopt;
            }
            count += page->count;
        }
        return count;
    }

    [[nodiscard]] const mvcc::TableDefinitions* tables() const override {
        return reader_.core().tables_of(keyspace_).get();
    }

    void settle_end(mvcc::Operation& operation) override {
        if (replication::names_end(operation)) {
            replication::settle_end(operation, now_ms, now_ms, /*ahead_ms=*/0);
        }
    }

    bool keep_running(std::uint64_t steps) override {
        steps_ += steps;
        if (steps_ < kStepsInOneTurn) {
            return true;
        }
        steps_ = 0;
        return wait_for(yield_for_a_turn(&reader_.core().env().scheduler));
    }

    bool wait_for(async::Task<void> task) override {
        fiber_->await(std::move(task));
        return succeeds(reader_.core().enter().status());
    }

    [[nodiscard]] bool may_be_missing_since(ByteView /*key*/,
                                            Revision /*revision*/) const override {
        return are_watched_keys_missing;
    }

    [[nodiscard]] std::size_t bytes_max() const {
        return std::min(reader_.core().own_host().thresholds().command_bytes_max,
                        mvcc::Workspace::kBytesMax);
    }

    std::uint64_t now_ms = 0;
    bool are_watched_keys_missing = true;

private:
    bool succeeds(const Status& status) {
        failure_ = failure_.ok() ? status : failure_;
        return failure_.ok();
    }

    async::Task<Status> fetch_from(ShardHandle shard, std::vector<Bytes>* keys) {
        const std::size_t room = bytes_max() - std::min(bytes_, bytes_max());
        GetKeys lookup{.keys = *keys, .values_bytes_max = room};
        KVSTORE_CO_TRY(Records records, co_await reader_.read(context_, shard, std::move(lookup)));
        for (std::size_t i = 0; i < keys->size(); ++i) {
            reader_.cache_reads().note(shard, (*keys)[i]);
            bytes_ += (*keys)[i].size() + (records[i] ? records[i]->value.size() : 0);
            records_.try_emplace(std::move((*keys)[i]), std::move(records[i]));
        }
        co_return Status();
    }

    std::optional<mvcc::ScanPage> scan(const ShardHandle& shard, const mvcc::ScanRequest& request) {
        Result<mvcc::ScanPage> page =
            fiber_->await(reader_.read(context_, shard, ScanRange{request}));
        if (!succeeds(page.status())) {
            return std::nullopt;
        }
        listed_.try_emplace(shard->id(), shard, page->revision);
        return *std::move(page);
    }

    ShardClient& reader_;
    const CallContext& context_;
    const Keyspace& keyspace_;
    PagePrefetcher prefetcher_{reader_, context_, keyspace_};
    async::Fiber* fiber_ = nullptr;
    std::map<Bytes, std::optional<OwnedRecord>, std::less<>> records_;
    std::map<ShardId, std::pair<ShardHandle, Revision>> listed_;
    std::size_t bytes_ = 0;
    std::uint64_t steps_ = 0;
    Status failure_;
};

class RunAcross {
public:
    RunAcross(ShardClient& reader,
              Writes& writes,
              ProgramRunner& runner,
              KeyspaceHandle keyspace,
              const ProgramCall& call)
        : reader_(reader),
          writes_(writes),
          runner_(runner),
          keyspace_(std::move(keyspace)),
          call_(call),
          context_{.session = call.session, .trace = call.program_trace},
          keys_(call.named_keys()),
          tries_(reader.proposer(), context_.deadline) {}

    async::Task<Result<Bytes>> run() {
        for (;;) {
            KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
            Result<Bytes> reply = co_await attempt();
            const Status& why = reply.status();
            if (reply.ok() || why.effect() != Effect::kNone ||
                (why.code() != Code::kLocked && why.code() != Code::kMoved && !is_outage(why))) {
                co_return reply;
            }
            KVSTORE_CO_TRY_OK(co_await tries_.pause(why));
        }
    }

private:
    using Markers = std::map<Bytes, Revision>;  // drop markers, with their mod_revision

    async::Task<Result<Bytes>> attempt() {
        if (call_.is_withdrawn) {
            co_return Bytes();
        }
        std::optional<Hold> hold;
        if (tries_.count() >= kTriesWithoutHold) {
            ask_for_hold(hold.emplace(reader_.proposer(), tries_, context_.deadline));
            static_cast<void>(co_await hold->wait());  // the conditions decide either way
        }
        KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
        layout_ = keyspace_->layout();
        FetchingSource source(reader_, context_, *keyspace_);
        KVSTORE_CO_TRY_OK(co_await source.fetch(&keys_));
        source.now_ms = reader_.core().now_ms();
        source.are_watched_keys_missing = are_watched_keys_missing_;
        mvcc::Workspace workspace(source,
                                  {.now_ms = source.now_ms,
                                   .seed = reader_.core().env().entropy.next(),
                                   .is_across_shards = true,
                                   .bytes_max = source.bytes_max()});
        Bytes reply;
        Callback<void(async::Fiber&)> work = [&](async::Fiber& fiber) {
            source.wait_on(fiber);
            workspace.begin_program();
            runner_.run(call_.program, workspace, reply);
        };
        co_await async::Fiber::run(std::move(work));
        KVSTORE_CO_TRY_OK(source.failure());
        if (workspace.is_cancelled() || call_.is_withdrawn) {
            co_return call_.is_withdrawn ? Bytes() : reply;
        }
        KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
        KVSTORE_CO_TRY_OK(workspace.check_tables());
        keys_ = workspace.read_keys();
        has_listed_ = source.has_listed();

        mvcc::CommitPlan plan = workspace.plan(mvcc::Workspace::Stages::kAllowed);
        source.add_conditions(plan.stages, plan.command);
        Markers markers;
        const Status staged = co_await write_stages(&plan, &markers);
        CallContext committing = context_;
        committing.follows_hold = hold.has_value();
        hold.reset();
        Result<bool> committed = false;
        if (staged.ok()) {
            committed = co_await commit(std::move(committing), &plan.command);
        } else {
            committed = staged;
        }
        // Deleting pages would make the next attempt of a program that lists keys conflict too.
        if (!committed.ok() || (!*committed && !has_listed_)) {
            for (const auto& [marker, revision] : markers) {
                co_await delete_stages(&reader_, &writes_, keyspace_, marker, revision);
            }
        }
        KVSTORE_CO_TRY_OK(committed.status());
        if (!*committed) {
            // No read shows that a watched key was created and deleted, so the shards are asked.
            const mvcc::Command check = missing_keys_of(plan.command);
            KVSTORE_CO_TRY(const bool are_missing, co_await commit(context_, &check));
            are_watched_keys_missing_ = are_watched_keys_missing_ && are_missing;
            co_return Status(Code::kLocked, "the keys keep changing; nothing was done, try again");
        }
        co_return reply;
    }

    async::Task<Status> write_stages(const mvcc::CommitPlan* plan, Markers* markers) {
        for (const mvcc::Command& stage : plan->stages) {
            // Nobody sees a stage, so its outcome does not matter to the client.
            const auto staged = co_await writes_.execute_in_keyspace(&context_, keyspace_, &stage);
            KVSTORE_CO_TRY_OK(staged.ok() ? Status() : as_harmless(staged.status()));
            (*markers)[Bytes(stage.operations.front().key)] = staged->revision;
        }
        co_return Status();
    }

    void ask_for_hold(Hold& hold) const {
        if (has_listed_) {
            for (const ShardHandle& shard : keyspace_->shards()) {
                hold.add_whole(shard->id());
            }
            return;
        }
        for (const auto& [id, group] : group_by_shard(*keyspace_, keys_)) {
            hold.add(id, read_claims(group.second));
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
        Tries retries(reader_.proposer(), context.deadline);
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
    Writes& writes_;
    ProgramRunner& runner_;
    const KeyspaceHandle keyspace_;
    const ProgramCall& call_;
    const CallContext context_;
    std::vector<Bytes> keys_;  // that the last attempt has read
    bool has_listed_ = false;
    bool are_watched_keys_missing_ = true;  // as far as is known
    std::uint64_t layout_ = 0;              // of the keyspace, when the last attempt began
    Tries tries_;
};

}  // namespace

async::Task<Result<Bytes>> run_across_shards(ShardClient* reader,
                                             Writes* writes,
                                             ProgramRunner* runner,
                                             KeyspaceHandle keyspace,
                                             const ProgramCall* call) {
    RunAcross across(*reader, *writes, *runner, std::move(keyspace), *call);
    co_return co_await across.run();
}

}  // namespace kvstore::kv
