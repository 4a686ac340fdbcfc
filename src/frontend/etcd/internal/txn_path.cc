#include "frontend/etcd/internal/txn_path.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "kv/types/summary.h"
#include "mvcc/previous.h"

namespace kvstore::etcd {
namespace {

using mvcc::OperationKind;

Status check_has_value(const kv::OperationOutcome& outcome) {
    return outcome.lacks_value
               ? Status(Code::kOutOfRange,
                        "the values of the transaction do not fit in one response; read fewer keys")
               : Status();
}

Status move_previous(Call& call,
                     const Bytes& key,
                     kv::OperationOutcome& outcome,
                     mvccpb::KeyValue& to) {
    KVSTORE_TRY_OK(check_has_value(outcome));
    KVSTORE_TRY_OK(call.hold(outcome.previous->value.size()));
    put_record(key, std::move(outcome.previous->value), outcome.previous->record, to);
    return {};
}

Result<mvcc::Operation> plan_put(const pb::PutRequest& request, const KnownRecords& known) {
    KVSTORE_TRY(mvcc::Operation put, operation_of(request));
    if (!request.ignore_value() && !request.ignore_lease()) {
        return put;
    }
    const std::optional<kv::OwnedRecord>& record = known.at(request.key());
    if (!record) {
        return invalid("key not found");
    }
    if (request.ignore_value()) {
        KVSTORE_TRY_OK(kv::check_is_string(record->record.kind));
        put.argument = record->value;
    }
    if (request.ignore_lease()) {
        put.lease = lease_of(etcd_id_of(record->record.lease));
    }
    return put;
}

mvcc::Operation plan_delete(const pb::DeleteRangeRequest& request, const KeyRange& range) {
    if (!is_one_key(range)) {
        return {.kind = OperationKind::kDeleteRange, .key = range.from, .argument = range.to};
    }
    mvcc::Operation erase{
        .kind = OperationKind::kDelete, .wants_previous = request.prev_kv(), .key = range.from};
    mvcc::accept_any_previous(erase);
    return erase;
}

bool reads_past(const pb::RequestOp& request) {
    return request.request_range().revision() > 0;
}

}  // namespace

Result<mvcc::Operation> operation_of(const pb::PutRequest& request) {
    if (request.lease() < 0) {
        return mvcc::no_lease_status();
    }
    mvcc::Operation put{.kind = OperationKind::kPut,
                        .wants_previous = request.prev_kv(),
                        .key = request.key(),
                        .argument = request.value(),
                        .lease = lease_of(request.lease())};
    mvcc::accept_any_previous(put);
    return put;
}

Status answer_put(Call& call,
                  const pb::PutRequest& request,
                  kv::OperationOutcome& outcome,
                  pb::PutResponse& response) {
    if (outcome.code != Code::kOk) {
        return {Code::kInternal, "the put failed: " + std::string(code_name(outcome.code))};
    }
    return request.prev_kv() && outcome.previous
               ? move_previous(call, request.key(), outcome, *response.mutable_prev_kv())
               : Status();
}

void TxnPath::add(const pb::RequestOp& request, pb::ResponseOp& response) {
    Step& step = steps_.emplace_back(Step{.request = &request, .response = &response, .range = {}});
    if (request.has_request_put()) {
        writes_ = true;
    } else if (request.has_request_range()) {
        step.range = range_of(request.request_range().key(), request.request_range().range_end());
    } else {
        step.range = range_of(request.request_delete_range().key(),
                              request.request_delete_range().range_end());
        writes_ = writes_ || !is_empty(step.range);
    }
    has_history_reads_ = has_history_reads_ || reads_history(step);
}

bool TxnPath::reads_history(const Step& step) {
    const pb::RequestOp& request = *step.request;
    return !is_one_key(step.range) && ((request.has_request_range() && !reads_past(request)) ||
                                       request.request_delete_range().prev_kv());
}

Result<std::vector<mvcc::Operation>> TxnPath::plan(const KnownRecords& known) {
    KeyRanges read_later;
    for (Step& step : std::views::reverse(steps_)) {
        if (reads_history(step)) {
            read_later.add(step.range);
        }
        step.is_read_later = step.request->has_request_put() &&
                             read_later.contains(step.request->request_put().key());
    }
    std::vector<mvcc::Operation> operations;
    for (Step& step : steps_) {
        const pb::RequestOp& request = *step.request;
        const std::size_t place = operations.size();
        if (request.has_request_put()) {
            KVSTORE_TRY(operations.emplace_back(), plan_put(request.request_put(), known));
        } else if (request.has_request_delete_range() && !is_empty(step.range)) {
            operations.push_back(plan_delete(request.request_delete_range(), step.range));
        } else if (request.has_request_range() && is_one_key(step.range) && !reads_past(request)) {
            operations.push_back({.kind = OperationKind::kGet, .key = step.range.from});
        }
        if (step.is_read_later) {
            operations.push_back({.kind = OperationKind::kGet, .key = request.request_put().key()});
        }
        step.operation = operations.size() > place ? std::optional(place) : std::nullopt;
    }
    return operations;
}

async::Task<Status> TxnPath::check_past_reads(Revision newest) {
    const auto revision_in = [](const Step& step) {
        return step.request->request_range().revision();
    };
    if (std::ranges::count(steps_, 0, revision_in) == std::ssize(steps_)) {
        co_return Status();
    }
    KVSTORE_CO_TRY(kv::ReplicaStatus status,
                   co_await call_.load_status(kv::Consistency::kEventual));
    status.revision = newest;
    for (const Step& step : steps_) {
        const std::int64_t revision = revision_in(step);
        // Only here does etcd refuse a negative revision. Its first floor is -1.
        if (revision < (status.read_floor == Revision() ? -1 : 0)) {
            co_return Status(Code::kCompacted, "the revision is negative");
        }
        KVSTORE_CO_TRY_OK(revision > 0 ? check_readable(revision_of(revision), status) : Status());
    }
    co_return Status();
}

async::Task<Status> TxnPath::answer_range(const Step* step,
                                          kv::OperationOutcome* outcome,
                                          Snapshot* before) {
    const pb::RangeRequest& request = step->request->request_range();
    pb::RangeResponse* const response = step->response->mutable_response_range();
    if (outcome != nullptr) {
        KVSTORE_CO_TRY_OK(check_has_value(*outcome));
        co_return answer_with_record(call_, request, std::move(outcome->previous), *response);
    }
    if (reads_past(*step->request)) {
        Snapshot past(call_, revision_of(request.revision()));
        co_return co_await past.select(&request, /*overlay=*/nullptr, response);
    }
    co_return co_await before->select(&request, &overlay_, response);
}

async::Task<Status> TxnPath::answer_delete(const Step* step,
                                           kv::OperationOutcome* outcome,
                                           Snapshot* before) {
    const pb::DeleteRangeRequest& request = step->request->request_delete_range();
    pb::DeleteRangeResponse& response = *step->response->mutable_response_delete_range();
    response.set_deleted(outcome != nullptr ? outcome->number : 0);
    if (response.deleted() > 0 && reads_history(*step)) {
        pb::RangeRequest deleted;
        deleted.set_key(request.key());
        deleted.set_range_end(request.range_end());
        pb::RangeResponse found;
        KVSTORE_CO_TRY_OK(co_await before->select(&deleted, &overlay_, &found));
        response.mutable_prev_kvs()->Swap(found.mutable_kvs());
    } else if (response.deleted() > 0 && request.prev_kv() && outcome->previous) {
        KVSTORE_CO_TRY_OK(move_previous(call_, request.key(), *outcome, *response.add_prev_kvs()));
    }
    if (has_history_reads_) {
        overlay_.erase(step->range);
    }
    co_return Status();
}

async::Task<Status> TxnPath::answer(kv::CommandOutcome outcome) {
    Snapshot before(call_, Revision(outcome.revision.value() - (outcome.changed ? 1 : 0)));
    // Each response has the revision that the operations so far have led to.
    std::int64_t revision = number_of(before.revision());
    for (const Step& step : steps_) {
        kv::OperationOutcome* const result =
            step.operation ? &outcome.operations.at(*step.operation) : nullptr;
        revision = result != nullptr && result->changed ? number_of(outcome.revision) : revision;
        if (step.request->has_request_range()) {
            KVSTORE_CO_TRY_OK(co_await answer_range(&step, result, &before));
            step.response->mutable_response_range()->mutable_header()->set_revision(revision);
        } else if (step.request->has_request_delete_range()) {
            KVSTORE_CO_TRY_OK(co_await answer_delete(&step, result, &before));
            step.response->mutable_response_delete_range()->mutable_header()->set_revision(
                revision);
        } else {
            pb::PutResponse& response = *step.response->mutable_response_put();
            KVSTORE_CO_TRY_OK(answer_put(call_, step.request->request_put(), *result, response));
            response.mutable_header()->set_revision(revision);
        }
        if (step.is_read_later) {
            kv::OperationOutcome& written = outcome.operations.at(*step.operation + 1);
            KVSTORE_CO_TRY_OK(check_has_value(written));
            overlay_.written.insert_or_assign(step.request->request_put().key(),
                                              std::move(written.previous).value());
        }
    }
    co_return Status();
}

async::Task<Status> TxnPath::answer_reads(Revision revision) {
    KVSTORE_ASSERT(!writes_);
    // Without a plan no step has an operation, so each is read from a snapshot.
    return answer({.revision = revision});
}

}  // namespace kvstore::etcd
