// Txn, and Put and DeleteRange as its simplest cases.
//
// A shard decides a transaction whose compares it has as conditions. Any other is decided here, at
// one revision. Its writes then go on the condition that what was compared is unchanged.
#include <algorithm>
#include <deque>
#include <utility>

#include "frontend/etcd/internal/compare.h"
#include "frontend/etcd/internal/methods.h"
#include "frontend/etcd/internal/request_checks.h"
#include "frontend/etcd/internal/txn_path.h"
#include "txn/range_sum.h"

namespace kvstore::etcd {
namespace {

// Of the previous records and the reads of one command.
constexpr std::size_t kOutcomeBytesMax = 256U << 20U;

bool keeps_part(const pb::PutRequest& put) {
    return put.ignore_value() || put.ignore_lease();
}

bool is_write(const pb::RequestOp& operation) {
    return operation.has_request_put() || operation.has_request_delete_range();
}

template <typename Predicate>
bool all_operations(const pb::TxnRequest& txn, const Predicate& predicate) {
    return std::ranges::all_of(txn.success(), predicate) &&
           std::ranges::all_of(txn.failure(), predicate);
}

// Both branches count, or a refusal would tell the result of a compare.
Status check_permissions(const Call& call, const pb::TxnRequest& request) {
    KVSTORE_TRY_OK(for_each_txn(request, [&call](const pb::TxnRequest& txn) -> Status {
        for (const pb::Compare& compare : txn.compare()) {
            KVSTORE_TRY_OK(call.check(Verb::kRead, range_of(compare.key(), compare.range_end())));
        }
        return {};
    }));
    return for_each_operation(request, [&call](const pb::RequestOp& operation) -> Status {
        const pb::PutRequest& put = operation.request_put();
        const pb::DeleteRangeRequest& erase = operation.request_delete_range();
        const pb::RangeRequest& read = operation.request_range();
        if (!is_write(operation)) {
            return operation.has_request_txn()
                       ? Status()
                       : call.check(Verb::kRead, range_of(read.key(), read.range_end()));
        }
        const KeyRange range = operation.has_request_put()
                                   ? range_of(put.key(), {})
                                   : range_of(erase.key(), erase.range_end());
        KVSTORE_TRY_OK(call.check(Verb::kWrite, range));
        return put.prev_kv() || keeps_part(put) || erase.prev_kv() ? call.check(Verb::kRead, range)
                                                                   : Status();
    });
}

async::Task<Result<kv::CommandOutcome>> execute(Call* call, const mvcc::Command* command) {
    KVSTORE_CO_TRY_OK(call->shared().keyspace.check_no_import());
    env::ReadLoan loan(call->exchange().head().account);
    const auto attempt = [&](kv::CallContext step) {
        step.loan = &loan;
        step.previous_bytes_max = kOutcomeBytesMax;
        return call->access().execute(std::move(step), call->keyspace(), command);
    };
    KVSTORE_CO_TRY(kv::CommandOutcome outcome, co_await call->retry(attempt));
    call->shared().writes.add(outcome.changed ? 1 : 0);
    co_return outcome;
}

// An error after a write must not look as if nothing was done.
Done answer_outcome(Call* call,
                    TxnPath* path,
                    kv::CommandOutcome outcome,
                    pb::TxnResponse* response) {
    const bool has_changed = outcome.changed;
    call->put_header(outcome.revision, *response->mutable_header());
    const Status answered = co_await path->answer(std::move(outcome));
    co_return has_changed ? answered.with_unknown_effect() : answered;
}

// ---- decided by the shard ----

// Nullopt: the shard cannot decide it, or it does not write.
std::optional<std::vector<mvcc::KeyCondition>> find_conditions(const pb::TxnRequest& request) {
    const auto is_plain = [](const pb::RequestOp& operation) {
        return !operation.has_request_txn() && !keeps_part(operation.request_put()) &&
               operation.request_put().lease() >= 0 && operation.request_range().revision() == 0;
    };
    if (!all_operations(request, is_plain) || all_operations(request, std::not_fn(is_write))) {
        return std::nullopt;
    }
    std::vector<mvcc::KeyCondition> conditions;
    for (const pb::Compare& compare : request.compare()) {
        const std::optional<mvcc::Condition> condition = condition_of(compare);
        if (!condition) {
            return std::nullopt;
        }
        conditions.push_back({.key = compare.key(), .condition = *condition});
    }
    return conditions;
}

Done decide_in_shard(Call* call,
                     const pb::TxnRequest* request,
                     std::vector<mvcc::KeyCondition> conditions,
                     pb::TxnResponse* response) {
    TxnPath success(*call);
    TxnPath failure(*call);
    pb::TxnResponse failed;
    for (const pb::RequestOp& operation : request->success()) {
        success.add(operation, *response->add_responses());
    }
    for (const pb::RequestOp& operation : request->failure()) {
        failure.add(operation, *failed.add_responses());
    }
    mvcc::Command command{.conditions = std::move(conditions)};
    KVSTORE_CO_TRY(command.operations, success.plan({}));
    KVSTORE_CO_TRY(command.else_operations, failure.plan({}));
    KVSTORE_CO_TRY(kv::CommandOutcome outcome, co_await execute(call, &command));
    if (!outcome.conditions_held) {
        response->mutable_responses()->Swap(failed.mutable_responses());
    }
    response->set_succeeded(outcome.conditions_held);
    TxnPath* const path = outcome.conditions_held ? &success : &failure;
    co_return co_await answer_outcome(call, path, std::move(outcome), response);
}

// ---- decided here ----

// One attempt at a transaction.
//
// Lifetime  The call and the request outlive it.
class Decision {
public:
    Decision(Call& call, kv::Consistency level)
        : call_(call), snapshot_(call, level), path_(call) {}

    // Returns: false: what it compared has changed, and nothing was done.
    async::Task<Result<bool>> run(const pb::TxnRequest* request, pb::TxnResponse* response) {
        KVSTORE_CO_TRY_OK(co_await read_single_keys(request));
        KVSTORE_CO_TRY_OK(co_await choose_path(request, response));
        KVSTORE_CO_TRY_OK(co_await path_.check_past_reads(snapshot_.revision()));
        if (!path_.writes()) {
            KVSTORE_CO_TRY_OK(co_await path_.answer_reads(snapshot_.revision()));
            call_.put_header(snapshot_.revision(), *response->mutable_header());
            co_return true;
        }
        KVSTORE_CO_TRY_OK(too_large_);
        KVSTORE_CO_TRY(command_.operations, path_.plan(known_));
        KVSTORE_CO_TRY(kv::CommandOutcome outcome, co_await execute(&call_, &command_));
        if (!outcome.conditions_held) {
            call_.release(known_bytes_);
            co_return false;
        }
        KVSTORE_CO_TRY_OK(co_await answer_outcome(&call_, &path_, std::move(outcome), response));
        co_return true;
    }

private:
    // Reads all at once, which also fixes the revision.
    Done read_single_keys(const pb::TxnRequest* request) {
        static_cast<void>(for_each_txn(*request, [this](const pb::TxnRequest& txn) {
            for (const pb::Compare& compare : txn.compare()) {
                if (compare.range_end().empty()) {
                    known_.try_emplace(compare.key());
                }
            }
            return Status();
        }));
        static_cast<void>(for_each_operation(*request, [this](const pb::RequestOp& operation) {
            if (keeps_part(operation.request_put())) {
                known_.try_emplace(operation.request_put().key());
            }
            return Status();
        }));
        std::vector<Bytes> keys;
        for (const auto& [key, record] : known_) {
            keys.push_back(key);
        }
        KVSTORE_CO_TRY(kv::Records records, co_await snapshot_.read_keys(std::move(keys)));
        auto next = records.begin();
        for (auto& [key, record] : known_) {
            record = std::move(*next++);
            known_bytes_ += record ? record->value.size() : 0;
        }
        co_return call_.hold(known_bytes_);
    }

    // NOLINTNEXTLINE(misc-no-recursion): bounded by proto::kDepthMax
    Done choose_path(const pb::TxnRequest* txn, pb::TxnResponse* response) {
        bool succeeded = true;
        for (int i = 0; i < txn->compare_size() && succeeded; ++i) {
            KVSTORE_CO_TRY(succeeded, co_await evaluate(&txn->compare(i)));
        }
        response->set_succeeded(succeeded);
        response->mutable_header();  // that of a nested one stays empty
        for (const pb::RequestOp& operation : succeeded ? txn->success() : txn->failure()) {
            pb::ResponseOp& answer = *response->add_responses();
            if (operation.has_request_txn()) {
                KVSTORE_CO_TRY_OK(
                    co_await choose_path(&operation.request_txn(), answer.mutable_response_txn()));
                continue;
            }
            if (keeps_part(operation.request_put())) {
                rely_on(operation.request_put().key());
            }
            path_.add(operation, answer);
        }
        co_return Status();
    }

    const std::optional<kv::OwnedRecord>& rely_on(const Bytes& key) {
        const std::optional<kv::OwnedRecord>& record = known_.at(key);
        command_.conditions.push_back(
            {.key = key,
             .condition = {.kind = mvcc::ConditionKind::kModRevision,
                           .revision = record ? record->record.mod_revision : Revision()}});
        return record;
    }

    async::Task<Result<bool>> evaluate(const pb::Compare* compare) {
        if (compare->range_end().empty()) {
            const std::optional<kv::OwnedRecord>& record = rely_on(compare->key());
            co_return record ? holds(*compare, &record->record, record->value)
                             : holds(*compare, /*record=*/nullptr, {});
        }
        const KeyRange& range =
            ranges_.emplace_back(range_of(compare->key(), compare->range_end()));
        mvcc::ScanRequest next{.from = range.from,
                               .to = range.to,
                               .keys_only = compare->target() != pb::Compare::VALUE};
        txn::RangeSum sum;
        std::size_t count = 0;
        bool all_hold = true;
        for (bool has_more = !is_empty(range); has_more;) {
            KVSTORE_CO_TRY(mvcc::ScanPage page, co_await snapshot_.scan(next));
            for (const mvcc::ScanRow& row : page.rows) {
                sum.add(row.key, row.record.mod_revision);
                all_hold = all_hold && holds(*compare, &row.record, row.value);
            }
            count += page.rows.size();
            has_more = page.has_more;
            next.from = std::move(page.next);
        }
        if (count > txn::RangeSum::kRowsMax) {
            too_large_ = {Code::kInvalidArgument,
                          "a transaction that writes can compare a range of at most 10,000 keys; "
                          "compare a narrower range"};
        }
        if (!is_empty(range)) {
            command_.conditions.push_back({.key = range.from,
                                           .condition = {.kind = mvcc::ConditionKind::kRange,
                                                         .revision = Revision(sum.value()),
                                                         .value = range.to}});
        }
        co_return count > 0 ? all_hold : holds(*compare, /*record=*/nullptr, {});
    }

    Call& call_;
    Snapshot snapshot_;
    TxnPath path_;
    KnownRecords known_;
    std::size_t known_bytes_ = 0;
    std::deque<KeyRange> ranges_;  // which the conditions view
    mvcc::Command command_;
    Status too_large_;
};

Done decide_here(Call* call, const pb::TxnRequest* request, pb::TxnResponse* response) {
    const auto is_serializable = [](const pb::RequestOp& operation) {
        return operation.request_range().serializable();
    };
    const bool may_be_stale = request->success_size() + request->failure_size() > 0 &&
                              all_operations(*request, is_serializable);
    env::RetryPolicy policy = Call::retry_policy(call->context());
    policy.pause_max = std::chrono::milliseconds(20);
    for (env::Retry pauses(call->env(), policy);;) {
        Decision decision(
            *call, may_be_stale ? kv::Consistency::kEventual : kv::Consistency::kLinearizable);
        KVSTORE_CO_TRY(const bool is_done, co_await decision.run(request, response));
        if (is_done) {
            co_return Status();
        }
        response->Clear();
        const bool tries_again = co_await pauses.wait_if(/*is_temporary=*/true);
        if (!tries_again) {
            co_return Status(Code::kOverloaded, "the compared keys changed in every attempt");
        }
    }
}

// Runs one operation as a transaction.
async::Task<Result<pb::TxnResponse>> transact_one(Call* call, pb::RequestOp operation) {
    pb::TxnRequest request;
    pb::TxnResponse response;
    *request.add_success() = std::move(operation);
    KVSTORE_CO_TRY_OK(co_await transact(call, &request, &response));
    co_return response;
}

}  // namespace

Done transact(Call* call, const pb::TxnRequest* request, pb::TxnResponse* response) {
    KVSTORE_CO_TRY_OK(check_request(*request, call->access().limits().batch_items_max));
    KVSTORE_CO_TRY_OK(call->access().is_guarded() ? check_permissions(*call, *request) : Status());
    if (!all_operations(*request, std::not_fn(is_write))) {
        call->note_write();
    }
    if (auto conditions = find_conditions(*request)) {
        co_return co_await decide_in_shard(call, request, *std::move(conditions), response);
    }
    co_return co_await decide_here(call, request, response);
}

Done put(Call* call, pb::PutRequest* request, pb::PutResponse* response) {
    if (keeps_part(*request)) {
        pb::RequestOp operation;
        operation.mutable_request_put()->Swap(request);
        KVSTORE_CO_TRY(pb::TxnResponse done, co_await transact_one(call, std::move(operation)));
        response->Swap(done.mutable_responses(0)->mutable_response_put());
        *response->mutable_header() = done.header();
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(check_request(*request));
    mvcc::Command command;
    KVSTORE_CO_TRY(command.operations.emplace_back(), operation_of(*request));
    KVSTORE_CO_TRY(kv::CommandOutcome outcome, co_await execute(call, &command));
    call->put_header(outcome.revision, *response->mutable_header());
    co_return answer_put(*call, *request, outcome.operations.at(0), *response)
        .with_unknown_effect();
}

Done delete_range(Call* call, pb::DeleteRangeRequest* request, pb::DeleteRangeResponse* response) {
    pb::RequestOp operation;
    operation.mutable_request_delete_range()->Swap(request);
    KVSTORE_CO_TRY(pb::TxnResponse done, co_await transact_one(call, std::move(operation)));
    response->Swap(done.mutable_responses(0)->mutable_response_delete_range());
    *response->mutable_header() = done.header();
    co_return Status();
}

}  // namespace kvstore::etcd
