#include "frontend/etcd/internal/request_checks.h"

#include <set>
#include <utility>

#include "frontend/etcd/internal/errors.h"

namespace kvstore::etcd {
namespace {

using Branch = google::protobuf::RepeatedPtrField<pb::RequestOp>;

Status check_has_key(ByteView key) {
    return key.empty() ? invalid("key is not provided") : Status();
}

Status check_operation(const pb::RequestOp& operation) {
    switch (operation.request_case()) {
        case pb::RequestOp::kRequestRange: return check_request(operation.request_range());
        case pb::RequestOp::kRequestPut: return check_request(operation.request_put());
        case pb::RequestOp::kRequestDeleteRange:
            return check_has_key(operation.request_delete_range().key());
        case pb::RequestOp::kRequestTxn: return {};
        case pb::RequestOp::REQUEST_NOT_SET: break;
    }
    return invalid("key not found");
}

Status check_compare(const pb::Compare& compare) {
    if (!pb::Compare::CompareResult_IsValid(compare.result()) ||
        !pb::Compare::CompareTarget_IsValid(compare.target())) {
        return {Code::kInvalidArgument, "a compare has an unknown result or target"};
    }
    return check_has_key(compare.key());
}

// What a branch may write, whichever way its nested transactions go.
struct Writes {
    Status add_put(ByteView key) {
        return deleted.contains(key) || !put.insert(key).second
                   ? invalid("duplicate key given in txn request")
                   : Status();
    }

    std::set<ByteView> put;
    KeyRanges deleted;
};

// etcd misses two kinds of overlap: with a delete up to the last key, and with a delete in a later
// nested transaction. Programs may rely on that, so those pass here too, and run in their order.
// NOLINTNEXTLINE(misc-no-recursion): bounded by proto::kDepthMax
Result<Writes> find_writes(const Branch& branch) {
    Writes writes;
    for (const pb::RequestOp& operation : branch) {
        const pb::DeleteRangeRequest& erase = operation.request_delete_range();
        if (KeyRange range = operation.has_request_delete_range()
                                 ? range_of(erase.key(), erase.range_end())
                                 : KeyRange();
            !range.to.empty()) {
            writes.deleted.add(std::move(range));
        }
    }
    for (const pb::RequestOp& operation : branch) {
        if (!operation.has_request_txn()) {
            continue;
        }
        KVSTORE_TRY(Writes either, find_writes(operation.request_txn().success()));
        KVSTORE_TRY(Writes other, find_writes(operation.request_txn().failure()));
        either.put.merge(other.put);
        for (const ByteView key : either.put) {
            KVSTORE_TRY_OK(writes.add_put(key));
        }
        writes.deleted.add_all(either.deleted);
        writes.deleted.add_all(other.deleted);
    }
    for (const pb::RequestOp& operation : branch) {
        KVSTORE_TRY_OK(operation.has_request_put() ? writes.add_put(operation.request_put().key())
                                                   : Status());
    }
    return writes;
}

}  // namespace

Status check_request(const pb::RangeRequest& request) {
    KVSTORE_TRY_OK(check_has_key(request.key()));
    const bool is_known = pb::RangeRequest::SortOrder_IsValid(request.sort_order()) &&
                          pb::RangeRequest::SortTarget_IsValid(request.sort_target());
    return is_known ? Status() : invalid("invalid sort option");
}

Status check_request(const pb::PutRequest& request) {
    KVSTORE_TRY_OK(check_has_key(request.key()));
    if (request.ignore_value() && !request.value().empty()) {
        return invalid("value is provided");
    }
    return request.ignore_lease() && request.lease() != 0 ? invalid("lease is provided") : Status();
}

Status check_request(const pb::TxnRequest& request, std::size_t count_max) {
    std::size_t compares = 0;
    std::size_t operations = 0;
    KVSTORE_TRY_OK(for_each_txn(request, [&](const pb::TxnRequest& txn) -> Status {
        compares += static_cast<std::size_t>(txn.compare_size());
        operations += static_cast<std::size_t>(txn.success_size() + txn.failure_size());
        if (std::max(compares, operations) > count_max) {
            return invalid("too many operations in txn request");
        }
        for (const pb::Compare& compare : txn.compare()) {
            KVSTORE_TRY_OK(check_compare(compare));
        }
        return {};
    }));
    KVSTORE_TRY_OK(for_each_operation(request, check_operation));
    for (const Branch* const branch : {&request.success(), &request.failure()}) {
        const bool may_overlap =
            branch->size() > 1 || (!branch->empty() && branch->at(0).has_request_txn());
        KVSTORE_TRY_OK(may_overlap ? find_writes(*branch).status() : Status());
    }
    return {};
}

}  // namespace kvstore::etcd
