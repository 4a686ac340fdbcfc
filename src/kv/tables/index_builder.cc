#include "kv/tables/index_builder.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "kv/tables/table_store.h"
#include "mvcc/internal_operations.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/page_key.h"

namespace kvstore::kv {
namespace {

using Phase = mvcc::IndexState::Phase;
using storage::Table;

// Applying one step holds the core for less than a millisecond.
constexpr std::size_t kStepKeysMax = 256;
constexpr std::size_t kStepBytesMax = 256U << 10U;
constexpr std::size_t kStepKeysMin = 16;
// So many are proposed together, and share one sync of the log.
constexpr std::size_t kStepsAtOnce = 4;
constexpr Duration kStepTimeout = std::chrono::seconds(10);
constexpr Duration kFailurePause = std::chrono::milliseconds(200);

// The first rows of a table from a key on.
struct Step {
    Status read(const storage::View& view, Table table, ByteView prefix, ByteView from) {
        std::size_t bytes = 0;
        const auto rows = view.cursor(table);
        for (rows->seek(from); rows->valid() && rows->key().starts_with(prefix); rows->next()) {
            if (table == Table::kCurrent && mvcc::is_page_key(rows->key())) {
                next = mvcc::kPagesEnd;
                break;
            }
            if (keys.size() == keys_max || bytes >= keys_max * (kStepBytesMax / kStepKeysMax)) {
                next = rows->key();
                break;
            }
            bytes += rows->key().size() + rows->value().size();
            keys.emplace_back(rows->key());
        }
        return rows->status();
    }

    std::size_t keys_max = kStepKeysMax;
    std::vector<Bytes> keys{};
    Bytes next{};  // empty: these are the last
};

const mvcc::IndexState* find_unfinished(const mvcc::Ledger& ledger) {
    // A build may need the memory or disk space of a dropped index.
    const std::vector<mvcc::IndexState>& all = ledger.indexes.all;
    auto found = std::ranges::find(all, Phase::kDropped, &mvcc::IndexState::phase);
    found = found != all.end() ? found : std::ranges::find_if(all, &mvcc::IndexState::needs_build);
    return found != all.end() ? &*found : nullptr;
}

class ShardWork {
public:
    ShardWork(Proposer& proposer, KeyspaceHandle keyspace, ShardHandle shard)
        : proposer_(proposer),
          core_(proposer.core()),
          keyspace_(std::move(keyspace)),
          shard_(std::move(shard)) {}

    async::Task<void> run() {
        while (!core_.is_refusing() && !shard_->is_gone() && shard_->group().ledger() != nullptr &&
               core_.own_host().standing(shard_->id()).is_leader) {
            const MonotonicTime began = core_.env().clock.now();
            const Result<bool> has_worked = co_await take_step();
            if (!has_worked.ok() || !*has_worked) {
                co_await core_.env().clock.sleep(has_worked.ok() ? Duration() : kFailurePause);
                co_return;
            }
            // Most of a step is waiting, so this leaves clients more than half of the time.
            co_await core_.env().clock.sleep(
                std::min<Duration>(core_.env().clock.now() - began, kFailurePause));
        }
    }

private:
    // Returns: false: nothing is due.
    async::Task<Result<bool>> take_step() {
        const mvcc::Ledger& ledger = *shard_->group().ledger();
        const TablesHandle tables = core_.tables_of(*keyspace_);
        std::vector<Pending> proposals;
        if (tables->version > ledger.tables.version) {
            proposals.push_back(propose_tables(proposer_, shard_->id(), *tables, deadline()));
        } else if (const mvcc::IndexState* const unfinished = find_unfinished(ledger)) {
            const mvcc::IndexState index = *unfinished;
            share_work(index.prefix);
            auto proposing =
                index.needs_build() ? build(&index, &proposals) : sweep(&index, &proposals);
            KVSTORE_CO_TRY_OK(co_await std::move(proposing));
        }
        Status first;
        for (const Pending& proposal : proposals) {
            const Result<CommandOutcome> outcome = co_await proposal->done();
            first = first.ok() ? outcome.status() : first;
        }
        KVSTORE_CO_TRY_OK(first);
        co_return !proposals.empty();
    }

    // All shards of a table take their steps at the same time, and may share a core.
    void share_work(ByteView prefix) {
        const std::size_t shard_count =
            std::max<std::size_t>(1, keyspace_->overlapping(prefix, prefix_end(prefix)).size());
        step_count_ = std::max<std::size_t>(1, kStepsAtOnce / shard_count);
        step_keys_ =
            std::clamp(kStepsAtOnce * kStepKeysMax / shard_count, kStepKeysMin, kStepKeysMax);
    }

    [[nodiscard]] async::Deadline deadline() const { return core_.deadline_after(kStepTimeout); }

    async::Task<Result<Step>> read_step(Table table, Bytes prefix, Bytes from) {
        KVSTORE_CO_TRY_OK(shard_->check_not_gone());
        Step step{.keys_max = step_keys_};
        replication::ViewWork read = [&](storage::View* view, const auto& /*facts*/) {
            return step.read(*view, table, prefix, from);
        };
        KVSTORE_CO_TRY_OK(co_await shard_->group().read(std::move(read)));
        co_return step;
    }

    // The view is newer than the index's definition, so it has every key that no write has indexed.
    async::Task<Status> build(const mvcc::IndexState* index, std::vector<Pending>* proposals) {
        KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
        KVSTORE_CO_TRY_OK(proposer_.admission().check_room(*keyspace_));
        const std::uint64_t id = index->definition.id;
        std::vector<Step> steps;
        while (steps.empty() || (steps.size() < step_count_ && !steps.back().next.empty())) {
            const Bytes from = steps.empty() ? index->next : steps.back().next;
            KVSTORE_CO_TRY(Step step, co_await read_step(Table::kCurrent, index->prefix, from));
            steps.push_back(std::move(step));
        }
        ByteView from = index->next;
        for (const Step& step : steps) {
            mvcc::Command command;
            for (const Bytes& key : step.keys) {
                command.operations.push_back(mvcc::build_index(id, key));
            }
            command.operations.push_back(mvcc::advance_index(
                index->advance_id(), std::exchange(from, step.next), step.next));
            proposals->push_back(proposer_.propose_own(shard_->id(), command, deadline()));
        }
        co_return Status();
    }

    // It goes on behind the rows that it has removed, since cursors pass those slowly.
    async::Task<Status> sweep(const mvcc::IndexState* index, std::vector<Pending>* proposals) {
        const Bytes prefix = mvcc::lookup_prefix(index->definition.id);
        swept_until_ = swept_until_.starts_with(prefix) ? swept_until_ : prefix;
        Bytes lookups;
        for (std::size_t left = step_count_; left > 0; --left) {
            KVSTORE_CO_TRY(const Step step,
                           co_await read_step(Table::kLookup, prefix, swept_until_));
            for (const Bytes& key : step.keys) {
                put_length_prefixed(lookups, key);
                swept_until_ = key + '\0';
            }
        }
        mvcc::Command command;
        command.operations.push_back(mvcc::sweep_index(index->definition.id, lookups));
        proposals->push_back(proposer_.propose_own(shard_->id(), command, deadline()));
        co_return Status();
    }

    Proposer& proposer_;
    CoreContext& core_;
    const KeyspaceHandle keyspace_;
    const ShardHandle shard_;
    Bytes swept_until_;
    std::size_t step_count_ = kStepsAtOnce;
    std::size_t step_keys_ = kStepKeysMax;
};

async::Task<void> work_on(Proposer* proposer, KeyspaceHandle keyspace, ShardHandle shard) {
    ShardWork work(*proposer, std::move(keyspace), std::move(shard));
    co_await work.run();
}

}  // namespace

void IndexBuilder::tend(const ShardHandle& shard) {
    CoreContext& core = proposer_.core();
    const KeyspaceHandle keyspace = core.keyspaces().find(shard->keyspace_name());
    if (keyspace == nullptr) {
        return;
    }
    const mvcc::Ledger& ledger = *shard->group().ledger();
    const bool is_due = core.tables_of(*keyspace)->version > ledger.tables.version ||
                        find_unfinished(ledger) != nullptr;
    // During a restore, the name may stand for another keyspace.
    if (is_due && std::ranges::find(keyspace->shards(), shard) != keyspace->shards().end()) {
        jobs_.start(shard->id(), {}, work_on(&proposer_, keyspace, shard));
    }
}

}  // namespace kvstore::kv
