// The checks of a request that need no data. They refuse what etcd refuses, with its errors.
#pragma once

#include <cstddef>

#include "base/status.h"
#include "frontend/etcd/internal/keys.h"

namespace kvstore::etcd {

Status check_request(const pb::RangeRequest& request);
Status check_request(const pb::PutRequest& request);
// `count_max` limits all compares together, and all operations, those of nested transactions included.
Status check_request(const pb::TxnRequest& request, std::size_t count_max);

// Calls `visit` for a transaction and for all that are nested in it, until one returns an error.
template <typename Visit>
// NOLINTNEXTLINE(misc-no-recursion): bounded by proto::kDepthMax
Status for_each_txn(const pb::TxnRequest& txn, const Visit& visit) {
    KVSTORE_TRY_OK(visit(txn));
    for (const auto* const branch : {&txn.success(), &txn.failure()}) {
        for (const pb::RequestOp& operation : *branch) {
            KVSTORE_TRY_OK(operation.has_request_txn()
                               ? for_each_txn(operation.request_txn(), visit)
                               : Status());
        }
    }
    return {};
}

// The same for each operation of both branches, also one that is a transaction.
template <typename Visit>
Status for_each_operation(const pb::TxnRequest& root, const Visit& visit) {
    return for_each_txn(root, [&visit](const pb::TxnRequest& txn) -> Status {
        for (const auto* const branch : {&txn.success(), &txn.failure()}) {
            for (const pb::RequestOp& operation : *branch) {
                KVSTORE_TRY_OK(visit(operation));
            }
        }
        return {};
    });
}

}  // namespace kvstore::etcd
