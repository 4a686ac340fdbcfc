#include "kv/tables/queries.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "async/all_of.h"
#include "query/reading/shard_rounds.h"

namespace kvstore::kv {
namespace {

using End = mvcc::QueryOutcome::End;
using ShardQuestion = query::ShardRounds::Question;
using AskedShards = std::vector<async::Task<Result<QueryResponse>>>;

async::Task<Result<QueryResponse>> query_part(ShardClient* reader,
                                              const CallContext* context,
                                              ShardHandle shard,
                                              QueryRequest request) {
    request.task.from = Bytes(shard->first_of(request.task.from));
    request.task.to = Bytes(shard->end_of(request.task.to));
    return query_shard(reader, context, std::move(shard), std::move(request));
}

async::Task<Result<std::vector<QueryResponse>>> responses_of(ShardClient* reader,
                                                             AskedShards asked) {
    auto answers = co_await all_of(&reader->core().env().scheduler, std::move(asked));
    std::vector<QueryResponse> responses;
    for (Result<QueryResponse>& answer : answers) {
        KVSTORE_CO_TRY(responses.emplace_back(), std::move(answer));
    }
    co_return responses;
}

// One attempt, on the shards that the keyspace has.
class Gathering {
public:
    Gathering(ShardClient& reader,
              const CallContext& context,
              const mvcc::QueryTask& task,
              AtRowLimit at_limit)
        : reader_(reader),
          context_(context),
          task_(task),
          at_limit_(at_limit),
          merger_(task.query, task.page) {}

    async::Task<Result<QueryResult>> run(KeyspaceHandle keyspace) {
        KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
        query::ShardRounds rounds = find_shards(*keyspace);
        while (!rounds.round().empty()) {
            KVSTORE_CO_TRY_OK(co_await read_round(&rounds));
            if (result_.end != End::kComplete && at_limit_ == AtRowLimit::kStop) {
                result_.page.counts = merger_.counts();
                co_return std::move(result_);
            }
        }
        result_.extra_count += rounds.discarded_count();
        Result<query::Page> page = query::Page();
        Callback<void()> take = [&] {
            page = merger_.take_page();
        };
        co_await run_off_core_if_large(&reader_.core().env(), merger_.bytes(), std::move(take));
        KVSTORE_CO_TRY(result_.page, std::move(page));
        co_return std::move(result_);
    }

private:
    [[nodiscard]] query::ShardRounds find_shards(const Keyspace& keyspace) {
        const std::vector<query::Range> keys =
            query::key_ranges(task_.query, task_.page.after, {.from = task_.from, .to = task_.to});
        if (!keys.empty()) {
            shards_ = keyspace.overlapping(keys.front().from, keys.back().to);
        }
        std::vector<query::Range> ranges;
        ranges.reserve(shards_.size());
        for (const ShardHandle& shard : shards_) {
            ranges.push_back({.from = shard->range_start(), .to = Bytes(shard->end_of(task_.to))});
        }
        charges_.resize(shards_.size());
        const query::PlanKind plan =
            at_limit_ == AtRowLimit::kStop ? task_.plan_kind : query::PlanKind::kMayScan;
        return {task_.query, task_.page, ranges, keys, plan, merger_};
    }

    [[nodiscard]] AskedShards ask(const CallContext& context, const query::ShardRounds& rounds) {
        AskedShards asked;
        asked.reserve(rounds.round().size());
        for (const ShardQuestion& question : rounds.round()) {
            const std::uint64_t keys_max =
                at_limit_ == AtRowLimit::kSample
                    ? task_.rows_max / rounds.count()
                    : task_.rows_max - (charged_count_ - charges_[question.shard].value_or(0));
            QueryRequest request{.task = task_};
            mvcc::QueryTask& task = request.task;
            task.rows_max = std::min(keys_max, question.keys_max);
            task.requires_index =
                task.requires_index || question.kind == ShardQuestion::Kind::kTrial;
            task.page.rows_max = question.rows_max;
            task.page.bytes_max = question.bytes_max;
            asked.push_back(
                query_part(&reader_, &context, shards_[question.shard], std::move(request)));
        }
        return asked;
    }

    async::Task<Status> read_round(query::ShardRounds* rounds) {
        // What the shards have found is freed by the merge, or is borrowed again below.
        env::ReadLoan loan(context_.loan != nullptr ? context_.loan->account() : nullptr);
        CallContext context = context_;
        context.loan = &loan;
        AskedShards asked = ask(context, *rounds);
        KVSTORE_CO_TRY(auto responses, co_await responses_of(&reader_, std::move(asked)));
        std::size_t bytes = rounds->bytes();
        for (const QueryResponse& response : responses) {
            bytes += response.outcome.partial.bytes();
        }
        const std::vector<ShardQuestion> round = rounds->round();
        std::vector<bool> is_used;
        Status merged;
        Callback<void()> merge = [&] {
            merged = add_all(*rounds, responses, is_used);
        };
        co_await run_off_core_if_large(&reader_.core().env(), bytes, std::move(merge));
        KVSTORE_CO_TRY_OK(merged);
        for (std::size_t i = 0; i < round.size(); ++i) {
            result_.extra_count += responses[i].outcome.extra_count;
            if (is_used[i]) {
                note(round[i], responses[i]);
            }
        }
        if (at_limit_ == AtRowLimit::kStop && charged_count_ > task_.rows_max) {
            result_.end = End::kTooManyRows;
        }
        const std::size_t held = merger_.bytes() + rounds->bytes();
        const std::size_t before = std::exchange(borrowed_, std::max(borrowed_, held));
        co_return borrow(context_.loan, borrowed_ - before);
    }

    static Status add_all(query::ShardRounds& rounds,
                          std::vector<QueryResponse>& responses,
                          std::vector<bool>& is_used) {
        for (std::size_t i = 0; i < responses.size(); ++i) {
            mvcc::QueryOutcome& outcome = responses[i].outcome;
            KVSTORE_TRY(
                const bool uses,
                rounds.add(
                    rounds.round()[i], std::move(outcome.partial), outcome.end == End::kComplete));
            is_used.push_back(uses);
        }
        return rounds.next_round();
    }

    void note(const ShardQuestion& question, QueryResponse& response) {
        mvcc::QueryOutcome& outcome = response.outcome;
        result_.end = std::max(result_.end, outcome.end);
        result_.tables_version = std::max(result_.tables_version, response.tables_version);
        result_.index_id = outcome.index_id != 0 ? outcome.index_id : result_.index_id;
        // A trial is free, since a query without the index might not ask that shard.
        const std::uint64_t charge =
            question.kind == ShardQuestion::Kind::kTrial ? 0 : outcome.charged_count;
        const std::optional<std::uint64_t> earlier =
            std::exchange(charges_[question.shard], charge);
        charged_count_ = charged_count_ - earlier.value_or(0) + charge;
        if (earlier) {
            return;
        }
        result_.scanned_count += outcome.index_id == 0 ? 1 : 0;
        if (result_.shard_count++ > 0 && task_.split_bytes != 0) {
            result_.split_keys.push_back(shards_[question.shard]->range_start());
        }
        std::ranges::move(outcome.split_keys, std::back_inserter(result_.split_keys));
    }

    ShardClient& reader_;
    const CallContext& context_;
    const mvcc::QueryTask& task_;
    const AtRowLimit at_limit_;
    std::vector<ShardHandle> shards_;
    std::vector<std::optional<std::uint64_t>> charges_;  // of each shard's last answer
    std::uint64_t charged_count_ = 0;                    // their sum
    query::Collector merger_;
    QueryResult result_;
    std::size_t borrowed_ = 0;
};

async::Task<Result<QueryResult>> run_query_once(ShardClient* reader,
                                                const mvcc::QueryTask* task,
                                                AtRowLimit at_limit,
                                                const CallContext* context,
                                                KeyspaceHandle keyspace) {
    Gathering gathering(*reader, *context, *task, at_limit);
    co_return co_await gathering.run(std::move(keyspace));
}

async::Task<Result<std::vector<IndexSummary>>> summarize_once(ShardClient* reader,
                                                              const mvcc::TableDefinition* table,
                                                              const CallContext* context,
                                                              KeyspaceHandle keyspace) {
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    const std::vector<ShardHandle> shards =
        keyspace->overlapping(table->prefix, prefix_end(table->prefix));
    AskedShards asked;
    for (const ShardHandle& shard : shards) {
        asked.push_back(query_part(reader, context, shard, {.kind = QueryRequest::Kind::kIndexes}));
    }
    KVSTORE_CO_TRY(const auto responses, co_await responses_of(reader, std::move(asked)));
    std::vector<IndexSummary> summaries;
    for (const mvcc::IndexDefinition& index : table->indexes) {
        IndexSummary& summary = summaries.emplace_back(IndexSummary{.shard_count = shards.size()});
        for (const QueryResponse& response : responses) {
            const auto own = std::ranges::find(response.indexes, index.id, &IndexProgress::id);
            if (own != response.indexes.end()) {
                summary.ready_count += own->is_ready ? 1 : 0;
                summary.built_count += own->is_ready ? 0 : own->built_count;
            }
        }
    }
    co_return summaries;
}

}  // namespace

async::Task<Result<QueryResult>> run_query(ShardClient* reader,
                                           CallContext context,
                                           KeyspaceHandle keyspace,
                                           const mvcc::QueryTask* task,
                                           AtRowLimit at_limit) {
    return reader->core().call(std::move(context),
                               std::move(keyspace),
                               std::bind_front(run_query_once, reader, task, at_limit));
}

async::Task<Result<std::vector<IndexSummary>>> summarize_indexes(
    ShardClient* reader,
    CallContext context,
    KeyspaceHandle keyspace,
    const mvcc::TableDefinition* table) {
    return reader->core().call(
        std::move(context), std::move(keyspace), std::bind_front(summarize_once, reader, table));
}

}  // namespace kvstore::kv
