#include "frontend/etcd/internal/compare.h"

#include <compare>

#include "kv/types/summary.h"

namespace kvstore::etcd {
namespace {

using Compare = pb::Compare;

// 0 if the compare has the operand of another target.
std::int64_t operand_of(const Compare& compare) {
    switch (compare.target()) {
        case Compare::VERSION: return compare.version();
        case Compare::CREATE: return compare.create_revision();
        case Compare::MOD: return compare.mod_revision();
        default: return compare.lease();
    }
}

std::int64_t target_of(const Compare& compare, const mvcc::Record& record) {
    switch (compare.target()) {
        case Compare::VERSION: return static_cast<std::int64_t>(record.version_count);
        case Compare::CREATE: return number_of(record.create_revision);
        case Compare::MOD: return number_of(record.mod_revision);
        default: return etcd_id_of(record.lease);
    }
}

}  // namespace

std::optional<mvcc::Condition> condition_of(const Compare& compare) {
    using enum mvcc::ConditionKind;
    const Compare::CompareResult result = compare.result();
    if (!compare.range_end().empty() || compare.target() == Compare::LEASE) {
        return std::nullopt;
    }
    if (compare.target() == Compare::VALUE) {
        const mvcc::Condition condition{.kind = result == Compare::EQUAL ? kValue : kValueNot,
                                        .value = compare.value()};
        return result == Compare::EQUAL || result == Compare::NOT_EQUAL ? std::optional(condition)
                                                                        : std::nullopt;
    }
    const std::int64_t operand = operand_of(compare);
    const bool is_of_mod = compare.target() == Compare::MOD;
    mvcc::ConditionKind kind = kNone;
    if (operand == 0 && (result == Compare::GREATER || result == Compare::NOT_EQUAL)) {
        kind = kPresent;
    } else if (result == Compare::EQUAL && !is_of_mod) {
        kind = compare.target() == Compare::CREATE ? kCreateRevision : kVersionCount;
    } else if (result == Compare::EQUAL) {
        kind = kModRevision;
    } else if (is_of_mod && result != Compare::NOT_EQUAL) {
        kind = result == Compare::LESS ? kModRevisionLess : kModRevisionGreater;
    }
    if (kind == kNone || operand < 0) {
        return std::nullopt;
    }
    return mvcc::Condition{.kind = kind, .revision = revision_of(operand)};
}

bool holds(const Compare& compare, const mvcc::Record* record, ByteView value) {
    const bool is_of_value = compare.target() == Compare::VALUE;
    if (record == nullptr && is_of_value) {
        return false;
    }
    const std::strong_ordering order =
        is_of_value ? kv::shown_value(record->kind, value) <=> ByteView(compare.value())
                    : (record != nullptr ? target_of(compare, *record) : 0) <=> operand_of(compare);
    switch (compare.result()) {
        case Compare::GREATER: return std::is_gt(order);
        case Compare::LESS: return std::is_lt(order);
        case Compare::NOT_EQUAL: return std::is_neq(order);
        default: return std::is_eq(order);
    }
}

}  // namespace kvstore::etcd
