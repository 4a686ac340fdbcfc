#include "replication/replica/size_quota.h"

#include <algorithm>

#include "mvcc/cache/cache_rows.h"
#include "mvcc/edit.h"

namespace kvstore::replication {
namespace {

// With more room, it does not pay to look up the record that a write replaces.
constexpr std::uint64_t kAmpleRoomBytes = 1U << 20U;
constexpr std::uint64_t kIntegerBytesMax = 20;
constexpr std::uint64_t kFloatBytesMax = 5U << 10U;

// The most that an operation leaves in a value.
struct NewValue {
    ByteView key;
    std::uint64_t bytes = 0;
    bool extends_old = false;  // the bytes come on top of the old value
};

std::optional<NewValue> edited_value(const mvcc::Operation& operation) {
    const mvcc::Edit edit = mvcc::Edit::unpack(operation.delta);
    if (edit.is_erase) {
        return std::nullopt;
    }
    const bool has_splices = (operation.delta & mvcc::kEditHasSplices) != 0;
    return NewValue{.key = operation.key,
                    .bytes = operation.argument.size() + (has_splices ? 0 : edit.front + edit.back),
                    .extends_old = has_splices};
}

std::uint64_t value_bytes_max(mvcc::Shard& shard, ByteView key) {
    mvcc::Record record;
    const storage::Lookup found = shard.find(key, /*now_ms=*/0, &record);
    return found == storage::Lookup::kMustWait ? mvcc::kValueBytesMax : record.value.size();
}

// Writes under way may have added `charged` bytes to any record.
std::optional<NewValue> new_value_of(mvcc::Shard& shard,
                                     const mvcc::Operation& operation,
                                     std::uint64_t charged) {
    using enum mvcc::OperationKind;
    const ByteView key = operation.key;
    const std::uint64_t size = operation.argument.size();
    switch (operation.kind) {
        case kEdit: return edited_value(operation);
        case kIncrement: return NewValue{.key = key, .bytes = kIntegerBytesMax};
        case kIncrementFloat: return NewValue{.key = key, .bytes = kFloatBytesMax};
        case kAppend: return NewValue{.key = key, .bytes = size, .extends_old = true};
        case kSetRange: {
            const auto offset = static_cast<std::uint64_t>(operation.delta);
            return NewValue{.key = key,
                            .bytes = std::min<std::uint64_t>(offset, mvcc::kValueBytesMax) + size};
        }
        case kCopy:
            return NewValue{.key = operation.argument,
                            .bytes = value_bytes_max(shard, key) + charged};
        default: break;
    }
    return mvcc::adds_data(operation) ? std::optional(NewValue{.key = key, .bytes = size})
                                      : std::nullopt;
}

}  // namespace

void SizeQuota::set_room(std::optional<std::uint64_t> room) {
    room_ = room;
    if (!room) {
        end_round();
    } else if (*room < round_room_ && !is_spent()) {
        // The limit may have been lowered, or a transaction may have committed.
        round_room_ = std::min(round_room_, charged_ + *room);
    }
}

std::uint64_t SizeQuota::bytes_left() const {
    return is_in_round() ? round_room_ - std::min(round_room_, charged_) : room_.value_or(0);
}

void SizeQuota::add(Cost& cost, mvcc::Shard& shard, const mvcc::Operation& operation) const {
    ++cost.operation_count;
    const std::uint64_t before = cost.bytes.value_or(0);
    const std::optional<NewValue> value = new_value_of(shard, operation, charged_ + before);
    if (!value) {
        return;
    }
    std::uint64_t growth = mvcc::cache_bytes_of(value->key, {}) + value->bytes;
    if (mvcc::Record old; before + growth + kAmpleRoomBytes > bytes_left() &&
                          shard.find(value->key, /*now_ms=*/0, &old) == storage::Lookup::kFound) {
        const std::uint64_t replaced = value->extends_old ? 0 : old.value.size();
        growth = value->bytes - std::min(value->bytes, replaced);
    }
    // Beyond the room, the amount does not matter. The bound keeps the sum of copies finite.
    cost.bytes = std::min(before + growth, bytes_left() + 1);
}

SizeQuota::Cost SizeQuota::cost_of_run(mvcc::Shard& shard,
                                       std::span<const mvcc::Operation> run) const {
    Cost cost;
    while (cost.operation_count < run.size() && cost.bytes.value_or(0) <= bytes_left()) {
        add(cost, shard, run[cost.operation_count]);
    }
    return cost;
}

SizeQuota::Cost SizeQuota::cost_of(mvcc::Shard& shard, const mvcc::Command& command) const {
    const Cost cost = cost_of_run(shard, command.operations);
    const Cost otherwise = cost_of_run(shard, command.else_operations);
    return cost.bytes < otherwise.bytes ? otherwise : cost;
}

void SizeQuota::charge(const Cost& cost, Index index) {
    if (cost.bytes) {
        round_room_ = is_in_round() ? round_room_ : bytes_left();
        charged_ += *cost.bytes;
        last_ = index;
    }
}

bool SizeQuota::on_applied(Index index) {
    const bool ends_round = is_in_round() && index >= last_;
    if (ends_round) {
        end_round();
    }
    return ends_round;
}

void SizeQuota::end_round() {
    ended_round_count_ += is_in_round() ? 1U : 0U;
    round_room_ = charged_ = 0;
    last_ = Index();
}

}  // namespace kvstore::replication
