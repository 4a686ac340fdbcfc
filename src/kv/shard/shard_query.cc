#include "kv/shard/shard_query.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "kv/shard/local_read.h"
#include "kv/shard/read_codec.h"
#include "kv/types/keyspace_record.h"
#include "mvcc/ledger/ledger.h"

namespace kvstore::kv {

struct QueryJob {
    QueryJob(QueryRequest asked, CallContext its_context, async::Scheduler& scheduler)
        : request(std::move(asked)), context(std::move(its_context)), wakes(scheduler) {}

    QueryRequest request;
    CallContext context;
    async::Event wakes;
    MonotonicTime wanted_until{};
    std::optional<Result<QueryResponse>> result{};
};

namespace {

// A query with more slices is long, and needs one of the core's slots.
constexpr std::size_t kShortSlicesMax = 8;
constexpr Duration kSlotPause = std::chrono::milliseconds(2);
constexpr std::size_t kRestartsMax = 4;

constexpr Duration kJobWait = std::chrono::milliseconds(500);
constexpr Duration kJobLifetime = std::chrono::seconds(3);  // after the last request
constexpr Duration kJobPause = std::chrono::milliseconds(50);
constexpr std::size_t kJobsMax = 1024;

Status check_is_wanted(CoreContext& core, const CallContext& context, const QueryJob* job) {
    if (core.is_refusing()) {
        return core.enter().status();
    }
    if ((job != nullptr && core.env().clock.now() >= job->wanted_until) ||
        (context.loan != nullptr && context.loan->has_ended())) {
        return {Code::kUnavailable, "the client of the query has gone"};
    }
    return core.check_deadline(context.deadline);
}

// One query on a replica of this core.
class LocalQuery {
public:
    LocalQuery(LocalRead& here, const QueryRequest& request, const QueryJob* job)
        : here_(here),
          core_(here.core()),
          context_(here.context()),
          shard_(here.shard()),
          request_(request),
          job_(job) {}
    LocalQuery(const LocalQuery&) = delete;
    LocalQuery& operator=(const LocalQuery&) = delete;
    ~LocalQuery() { here_.client().queries().long_count -= has_slot_ ? 1 : 0; }

    async::Task<Status> run(QueryResponse* response) {
        for (std::size_t restarts = 0; restarts <= kRestartsMax;) {
            response->tables_version = here_.replica().ledger()->tables.version;
            if (request_.kind == QueryRequest::Kind::kIndexes) {
                response->indexes = index_progress();
                co_return Status();
            }
            KVSTORE_CO_TRY(const Step step, co_await scan(&response->outcome));
            if (step == Step::kDone) {
                co_return Status();
            }
            restarts += step == Step::kRestart ? 1 : 0;
            while (step == Step::kWaitForSlot && !try_take_slot()) {
                co_await core_.env().clock.sleep(kSlotPause);
                KVSTORE_CO_TRY_OK(check_is_wanted(core_, context_, job_));
            }
            KVSTORE_CO_TRY_OK(co_await here_.wait_until_readable());
        }
        co_return Status(Code::kUnavailable,
                         "the keys keep being flushed or replaced during the query; try again");
    }

private:
    enum class Step : std::uint8_t { kDone, kRestart, kWaitForSlot };

    [[nodiscard]] std::vector<IndexProgress> index_progress() const {
        std::vector<IndexProgress> all;
        for (const mvcc::IndexState& state : here_.replica().ledger()->indexes.all) {
            all.push_back(
                {.id = state.definition.id,
                 .is_ready = state.phase == mvcc::IndexState::Phase::kReady && !state.needs_build(),
                 .built_count = state.built_count});
        }
        return all;
    }

    bool try_take_slot() {
        std::size_t& count = here_.client().queries().long_count;
        if (!has_slot_ && count < core_.options().query.concurrency) {
            has_slot_ = true;
            ++count;
        }
        return has_slot_;
    }

    async::Task<Status> read_slice(mvcc::QueryScan* scan) {
        return here_.replica().read(
            [scan](storage::View* view, const replication::ReplicaFacts& facts) {
                return scan->read_slice(*view, facts.revision, facts.cleared_below);
            });
    }

    async::Task<Result<Step>> scan(mvcc::QueryOutcome* outcome) {
        const mvcc::QueryTask& task = request_.task;
        const auto recorder = here_.replica().ledger()->recorders.add(
            {.from = task.from, .to = task.to, .index_ids = task.index_ids});
        const mvcc::ReadTime time{.now_ms = here_.now_ms(), .ahead_ms = here_.replica().ahead_ms()};
        // The first slice fixes the moment, so only that one has to mind locks.
        std::unique_ptr<mvcc::QueryScan> scan;
        Callback<async::Task<Status>()> begin = [&] {
            scan = mvcc::QueryScan::create(task, time);
            return read_slice(scan.get());
        };
        Status read = co_await here_.read_range(task.from, task.to, std::move(begin));
        for (std::size_t slices = 1;; ++slices) {
            KVSTORE_CO_TRY_OK(shard_->check_not_gone());
            if (recorder->has_lost_changes || !check_is_here(*shard_).ok()) {
                co_return Step::kRestart;
            }
            KVSTORE_CO_TRY_OK(read);
            recorder->moment = scan->moment();
            KVSTORE_CO_TRY_OK(scan->add_replaced(recorder->take()));
            KVSTORE_CO_TRY_OK(borrow_up_to(scan->bytes()));
            if (scan->is_done()) {
                break;
            }
            if (slices >= kShortSlicesMax && !try_take_slot()) {
                co_return Step::kWaitForSlot;
            }
            co_await async::next_turn(core_.env().scheduler);
            KVSTORE_CO_TRY_OK(check_is_wanted(core_, context_, job_));
            KVSTORE_CO_TRY_OK(shard_->check_not_gone());
            read = co_await read_slice(scan.get());
        }
        here_.note_seen(scan->moment());
        Callback<void()> take = [&] {
            *outcome = scan->take_outcome();
        };
        co_await run_off_core_if_large(&core_.env(), scan->bytes(), std::move(take));
        co_return Step::kDone;
    }

    Status borrow_up_to(std::size_t bytes) {
        const std::size_t before = std::exchange(borrowed_, std::max(borrowed_, bytes));
        return borrow(context_.loan, borrowed_ - before);
    }

    LocalRead& here_;
    CoreContext& core_;
    const CallContext& context_;
    const ShardHandle shard_;
    const QueryRequest& request_;
    const QueryJob* const job_;
    bool has_slot_ = false;
    std::size_t borrowed_ = 0;
};

struct RunQueryJob {
    using Response = std::optional<QueryResponse>;
    static constexpr bool kIsLocalOnly = true;

    async::Task<Status> run(LocalRead* here, Response* response) const {
        LocalQuery query(*here, job->request, job);
        co_return co_await query.run(&response->emplace());
    }

    const QueryJob* job = nullptr;
};

async::Task<void> run_job(ShardClient* client, ShardHandle shard, std::shared_ptr<QueryJob> job) {
    CoreContext& core = client->core();
    const RunQueryJob request{job.get()};
    auto found = co_await client->read(job->context, std::move(shard), request);
    if (!found.ok()) {
        job->result = found.status();
    } else if (std::optional<QueryResponse>& response = *found) {
        job->result = *std::move(response);
    } else {
        job->result = Status(Code::kUnavailable, "this node does not serve the shard now");
    }
    job->wakes.set();
    while (job->result && !core.is_refusing() && core.env().clock.now() < job->wanted_until) {
        co_await core.env().clock.sleep(kJobPause);
    }
    auto& jobs = client->queries().jobs;
    if (const auto own = jobs.find(job->request.job); own != jobs.end() && own->second == job) {
        jobs.erase(own);
    }
}

Result<std::shared_ptr<QueryJob>> find_or_start_job(ShardClient& client,
                                                    const CallContext& context,
                                                    const ShardHandle& shard,
                                                    const QueryRequest& request) {
    CoreContext& core = client.core();
    auto& jobs = client.queries().jobs;
    if (const auto known = jobs.find(request.job); known != jobs.end()) {
        return known->second;
    }
    KVSTORE_TRY_OK(query::check_query(request.task.query));
    if (jobs.size() >= kJobsMax) {
        return Status(Code::kOverloaded, "too many queries are running; try again");
    }
    const auto job = std::make_shared<QueryJob>(request, context, core.env().scheduler);
    const std::uint64_t timeout_ms = std::min<std::uint64_t>(job->request.timeout_ms, UINT32_MAX);
    job->context.deadline = core.deadline_after(std::chrono::milliseconds(timeout_ms));
    job->wanted_until = core.env().clock.now() + kJobLifetime;
    jobs.emplace(job->request.job, job);
    if (!core.gate().spawn(run_job(&client, shard, job))) {
        jobs.erase(job->request.job);
        return stopping_status();
    }
    return job;
}

}  // namespace

async::Task<Status> QueryRequest::run(LocalRead* here, Response* response) const {
    LocalQuery query(*here, *this, /*job=*/nullptr);
    co_return co_await query.run(response);
}

async::Task<Result<QueryResponse>> query_shard(ShardClient* client,
                                               const CallContext* context,
                                               ShardHandle shard,
                                               QueryRequest request) {
    CoreContext& core = client->core();
    request.job = core.env().entropy.next();
    if (request.kind == QueryRequest::Kind::kRun && core.level() >= mvcc::kCompleteIndexLevel) {
        request.kind = QueryRequest::Kind::kRunWithOmissions;
    }
    for (;;) {
        KVSTORE_CO_TRY_OK(check_is_wanted(core, *context, /*job=*/nullptr));
        request.timeout_ms = milliseconds(context->deadline.at - core.env().clock.now()) + 1;
        Result<QueryResponse> response = co_await client->read(*context, shard, request);
        if (!response.ok() || !response->is_pending) {
            co_return response;
        }
    }
}

async::Task<Status> PollQuery::run(LocalRead* here, Response* response) const {
    env::Env& env = here->core().env();
    KVSTORE_CO_TRY(const auto job,
                   find_or_start_job(here->client(), here->context(), here->shard(), query));
    job->wanted_until = env.clock.now() + kJobLifetime;
    if (!job->result) {
        job->wakes.reset();
        const env::TimerId timer =
            env.clock.start_timer(env.clock.now() + kJobWait, [&job] { job->wakes.set(); });
        co_await job->wakes;
        env.clock.cancel_timer(timer);
    }
    std::optional<Result<QueryResponse>> result = std::exchange(job->result, std::nullopt);
    if (!result) {
        *response = encode_query_response(query, {.is_pending = true});
        co_return Status();
    }
    here->client().queries().jobs.erase(job->request.job);
    KVSTORE_CO_TRY_OK(result->status());
    here->context().session->merge(*job->context.session);
    Callback<void()> encode = [&] {
        *response = encode_query_response(query, *std::exchange(*result, QueryResponse()));
    };
    co_await run_off_core_if_large(&env, (*result)->outcome.partial.bytes(), std::move(encode));
    co_return Status();
}

}  // namespace kvstore::kv
