#include "frontend/etcd/internal/row_selector.h"

#include <algorithm>
#include <compare>
#include <utility>

namespace kvstore::etcd {
namespace {

using Request = pb::RangeRequest;
using mvcc::ScanRow;

std::size_t memory_of(const ScanRow& row) {
    return sizeof(row) + sizeof(mvccpb::KeyValue) + row.key.size() + row.value.size();
}

bool is_within(Revision revision, std::int64_t min, std::int64_t max) {
    return (min == 0 || number_of(revision) >= min) && (max == 0 || number_of(revision) <= max);
}

std::strong_ordering compare_rows(const ScanRow& one,
                                  const ScanRow& other,
                                  Request::SortTarget target) {
    switch (target) {
        case Request::VERSION: return one.record.version_count <=> other.record.version_count;
        case Request::CREATE: return one.record.create_revision <=> other.record.create_revision;
        case Request::MOD: return one.record.mod_revision <=> other.record.mod_revision;
        case Request::VALUE: return one.value <=> other.value;
        default: return one.key <=> other.key;
    }
}

// Equal rows are in the order of their keys.
void sort_rows(std::vector<ScanRow>& rows, Request::SortTarget target, bool is_descending) {
    const auto comes_first = [=](const ScanRow& one, const ScanRow& other) {
        const std::strong_ordering order = compare_rows(one, other, target);
        return std::is_eq(order) ? one.key < other.key : std::is_lt(order) != is_descending;
    };
    if (!std::ranges::is_sorted(rows, comes_first)) {
        std::ranges::sort(rows, comes_first);
    }
}

}  // namespace

bool has_filters(const Request& request) {
    return request.min_mod_revision() != 0 || request.max_mod_revision() != 0 ||
           request.min_create_revision() != 0 || request.max_create_revision() != 0;
}

// With a target and no order, etcd too applies the limit first, and sorts what is left.
bool has_default_order(const Request& request) {
    return request.sort_order() == Request::NONE ||
           (request.sort_target() == Request::KEY && request.sort_order() == Request::ASCEND);
}

bool needs_no_values(const Request& request) {
    return request.count_only() || (request.keys_only() && request.sort_target() != Request::VALUE);
}

RowSelector::RowSelector(const Request& request)
    : request_(request),
      target_(has_default_order(request) && !has_filters(request) ? Request::KEY
                                                                  : request.sort_target()),
      is_descending_(request.sort_order() == Request::DESCEND),
      wanted_(request.limit() > 0 ? static_cast<std::size_t>(request.limit()) + 1 : SIZE_MAX) {}

void RowSelector::offer(ScanRow row) {
    const mvcc::Record& record = row.record;
    if (request_.count_only() ||
        !is_within(record.mod_revision, request_.min_mod_revision(), request_.max_mod_revision()) ||
        !is_within(record.create_revision,
                   request_.min_create_revision(),
                   request_.max_create_revision())) {
        return;
    }
    if (mvcc::is_collection(record.kind)) {
        row.value.clear();
    }
    memory_bytes_ += memory_of(row);
    rows_.push_back(std::move(row));
    if (rows_.size() / 2 > wanted_) {
        keep_best();
    }
}

void RowSelector::keep_best() {
    sort_rows(rows_, target_, is_descending_);
    for (; rows_.size() > wanted_; rows_.pop_back()) {
        memory_bytes_ -= memory_of(rows_.back());
    }
}

void RowSelector::move_into(pb::RangeResponse& response) {
    keep_best();
    sort_rows(rows_, request_.sort_target(), is_descending_);
    if (rows_.size() == wanted_) {
        response.set_more(true);
        rows_.pop_back();
    }
    response.mutable_kvs()->Reserve(static_cast<int>(rows_.size()));
    for (ScanRow& row : std::exchange(rows_, {})) {
        if (needs_no_values(request_)) {
            row.record.lease = 0;  // as in etcd 3.7
        }
        put_record(std::move(row.key),
                   request_.keys_only() ? Bytes() : std::move(row.value),
                   row.record,
                   *response.add_kvs());
    }
}

}  // namespace kvstore::etcd
