#include "mvcc/apply/cost_estimate.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/assert.h"
#include "mvcc/cost/cold_rows.h"
#include "mvcc/cost/cost_share.h"
#include "mvcc/internal/walk.h"
#include "mvcc/page_key.h"

namespace kvstore::mvcc::internal {
namespace {

// A new value is in memory several times. One that it replaces is copied only into the history, and
// any other stored value only takes time to read.
constexpr std::uint64_t kReplacedValueDivisor = 2;
constexpr std::uint64_t kReadValueDivisor = 8;
// A returned value is in the outcome, in the message to the client's node, and in the reply. Replies
// have limits of their own, so beyond these they count no further.
constexpr std::uint64_t kReturnedValueFactor = 2;
constexpr std::uint64_t kReplyCostMax = 128U << 20U;
constexpr std::uint64_t kNumberBytes = 32;
// Copies do not stay in memory, so even a small node allows this much.
constexpr std::uint64_t kAllowedCopyBytes = 1U << 30U;

bool is_unconditional(const Operation& operation) {
    return operation.condition.kind == ConditionKind::kNone && !operation.wants_previous;
}

// The largest size of the value after an operation on one key.
std::uint64_t size_after(const Operation& operation, std::uint64_t size) {
    const std::uint64_t argument = operation.argument.size();
    const std::uint64_t size_max =
        operation.value_bytes_max != 0 ? operation.value_bytes_max : kValueBytesMax;
    switch (operation.kind) {
        case OperationKind::kPut: return std::max(size, argument);
        case OperationKind::kAppend: return std::max(size, std::min(size + argument, size_max));
        case OperationKind::kSetRange: {
            const std::uint64_t end = static_cast<std::uint64_t>(operation.delta) + argument;
            return argument > 0 && end <= size_max ? std::max(size, end) : size;
        }
        case OperationKind::kIncrement: return std::max(size, kNumberBytes);
        case OperationKind::kIncrementFloat: {
            // The sum is written without an exponent.
            const bool has_exponent = operation.argument.find_first_of("eEpP") != ByteView::npos;
            return std::max(size, has_exponent ? kFloatTextMax : kNumberBytes + argument);
        }
        default: return size;
    }
}

}  // namespace

Status CostEstimate::add(const Operation& operation) {
    // The server sizes its own commands, and cannot divide them after a refusal.
    if (!is_for_clients(operation) || is_of_link(operation)) {
        return {};
    }
    if (operation.kind == OperationKind::kDeleteRange) {
        return add_range(operation);
    }
    const bool is_replaced =
        traits_of(operation.kind).writes() && operation.kind != OperationKind::kCopy;
    KVSTORE_TRY(Value value, load(operation.key, is_replaced));
    if (traits_of(operation.kind).target == Target::kTwoKeys) {
        return add_move(operation, value);
    }
    if (operation.kind == OperationKind::kGet || operation.wants_previous) {
        returned_bytes_ += value.size;
    }
    if (!traits_of(operation.kind).writes()) {
        return {};
    }
    copied_bytes_ += operation.wants_previous ? value.size : 0;
    const bool is_delete = operation.kind == OperationKind::kDelete;
    if ((is_delete || operation.kind == OperationKind::kPut) && is_unconditional(operation) &&
        !is_lease(operation.lease)) {
        value.size = value.index_bytes = 0;
    } else if (is_delete) {
        return {};
    }
    value.size = size_after(operation, value.size);
    Record written;
    written.value = operation.argument;
    value.index_bytes = std::max(value.index_bytes, measure(operation.key, written).index_bytes);
    write(operation.key, value);
    return {};
}

Status CostEstimate::add_move(const Operation& operation, Value source) {
    KVSTORE_TRY(Value target, load(operation.argument, /*is_replaced=*/true));
    copied_bytes_ += source.size + (operation.wants_previous ? target.size : 0);
    if (operation.key == operation.argument) {
        return {};
    }
    target.size = std::max(target.size, source.size);
    if (source.index_bytes == 0 && !indexes_.all.empty()) {
        // The value may enter a table.
        Found stored;
        KVSTORE_TRY_OK(records_.look_up(operation.key, stored));
        source.index_bytes = measure(operation.argument, stored.record).index_bytes;
        copied_bytes_ += stored.record.value.size();
    }
    target.index_bytes = std::max(target.index_bytes, source.index_bytes);
    write(operation.argument, target);
    if (operation.kind == OperationKind::kMove && is_unconditional(operation) &&
        operation.argument.size() <= kCollectionKeyBytesMax) {
        KVSTORE_ASSERT(source.counted <= bytes_);
        bytes_ -= source.counted;
        values_[operation.key] = Value();
    }
    return {};
}

Status CostEstimate::add_range(const Operation& operation) {
    if (operation.key.empty() && operation.argument.empty()) {
        return {};  // a delete of all keys reads none of them
    }
    const ScanRequest range{.from = Bytes(operation.key), .to = Bytes(operation.argument)};
    const auto view = engine_.view();
    const auto walk = walk_current(*view, range, records_.clearings().cleared_below());
    while (bytes_ <= bytes_max_) {
        KVSTORE_TRY(const bool has_row, walk->advance());
        if (!has_row) {
            break;
        }
        bytes_ += bytes_of(walk->key(), measure(walk->key(), walk->record()));
    }
    return {};
}

std::optional<Status> CostEstimate::find_refusal() const {
    const std::uint64_t copied_max = std::max(bytes_max_, kAllowedCopyBytes);
    // However large the reply is, it leaves a quarter of the limit to the rest.
    const std::uint64_t bytes =
        bytes_ +
        std::min({kReturnedValueFactor * returned_bytes_, kReplyCostMax, bytes_max_ / 4 * 3});
    // A replica that has these values on its disk cannot keep them all, and reads them each time.
    const std::uint64_t copied =
        copied_bytes_ + (stored_bytes_ > ColdRows::kBytesMax ? reread_bytes_ : 0);
    if (bytes <= bytes_max_ && copied <= copied_max) {
        return std::nullopt;
    }
    const std::string excess = bytes > bytes_max_
                                   ? "reads and writes more than " + std::to_string(bytes_max_)
                                   : "copies more than " + std::to_string(copied_max);
    return Status(Code::kTooLarge,
                  "the request " + excess +
                      " bytes in one shard (limits.command_bytes_max); nothing was done, divide "
                      "it into several");
}

Result<CostEstimate::Value> CostEstimate::load(ByteView key, bool is_replaced) {
    const auto [known, is_new] = values_.try_emplace(key);
    Value& value = known->second;
    if (is_new) {
        Found found;
        KVSTORE_TRY_OK(records_.look_up(key, found));
        value = measure(key, found.record);
        stored_bytes_ += value.size;
        const Value read{.size = value.size / kReadValueDivisor, .index_bytes = value.index_bytes};
        bytes_ += found.exists ? bytes_of(key, read) : 0;
        if (records_.keeps_history()) {
            value.history_bytes = (value.size / kReplacedValueDivisor) - read.size;
        }
    } else if (value.counted == 0) {
        reread_bytes_ += value.size;  // what the command has written is in memory
    }
    bytes_ += is_replaced ? std::exchange(value.history_bytes, 0) : 0;
    return value;
}

void CostEstimate::write(ByteView key, Value value) {
    Value& known = values_[key];
    copied_bytes_ += value.size - std::min(value.size, known.size);
    value.counted = std::max(known.counted, bytes_of(key, value));
    bytes_ += value.counted - known.counted;
    known = value;
}

CostEstimate::Value CostEstimate::measure(ByteView key, const Record& record) const {
    return {.size = record.value.size(),
            .index_bytes = indexes_.cache_bytes_of(key, record, records_.indexes().reader())};
}

std::uint64_t CostEstimate::bytes_of(ByteView key, Value value) {
    return kRowCostBytes + key.size() + value.size + value.index_bytes;
}

}  // namespace kvstore::mvcc::internal
