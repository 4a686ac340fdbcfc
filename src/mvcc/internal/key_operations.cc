#include "mvcc/internal/key_operations.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <limits>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/parse.h"
#include "mvcc/failed_condition.h"
#include "mvcc/internal/condition.h"
#include "mvcc/page_key.h"
#include "mvcc/planted_bugs.h"
#include "mvcc/previous.h"
#include "mvcc/put_cause.h"
#include "mvcc/record_condition.h"

namespace kvstore::mvcc::internal {
namespace {

std::size_t value_bytes_max_of(const Operation& operation) {
    return operation.value_bytes_max != 0 ? operation.value_bytes_max : kValueBytesMax;
}

// Buffers beyond this are given back after the command that needed them.
constexpr std::size_t kKeptRoomMax = 256U << 10U;

// Whether it computes with, compares or returns the old value.
bool needs_string(const Operation& operation) {
    return (operation.wants_previous && !accepts_any_previous(operation)) ||
           compares_value(operation.condition) ||
           (operation.kind >= OperationKind::kIncrement &&
            operation.kind <= OperationKind::kSetRange);
}

}  // namespace

bool KeyOperations::can_evaluate(const Operation& operation) {
    return is_for_clients(operation) && operation.kind != OperationKind::kDeleteRange &&
           operation.kind != OperationKind::kEdit && !is_of_link(operation);
}

Status KeyOperations::evaluate(const Operation& operation) {
    KVSTORE_ASSERT(can_evaluate(operation));
    release_room();
    result_ = OperationResult();
    if (traits_of(operation.kind).target == Target::kTwoKeys) {
        return move(operation);
    }
    KVSTORE_TRY(const bool admitted, admit(operation, operation.key));
    if (!admitted) {
        return {};
    }
    switch (operation.kind) {
        case OperationKind::kPut: return put(operation);
        case OperationKind::kDelete: return erase(operation);
        case OperationKind::kIncrement: return increment(operation);
        case OperationKind::kIncrementFloat: return increment_float(operation);
        case OperationKind::kAppend: return append(operation);
        case OperationKind::kSetRange: return set_range(operation);
        case OperationKind::kSetExpiry: return set_expiry(operation);
        default: return get(operation);
    }
}

Status KeyOperations::overwrite(ByteView key,
                                std::span<const StringPart> parts,
                                Change::Cause cause) {
    KVSTORE_TRY_OK(store_.look_up(key, found_));
    KVSTORE_ASSERT(found_.record.kind == ValueKind::kString);
    KVSTORE_ASSERT(!parts.empty());
    const std::size_t size = found_.present ? found_.record.value.size() : 0;
    std::vector<storage::Splice> splices;
    Bytes end;  // of the new value: all parts that reach beyond the old one
    for (const StringPart& part : parts) {
        if (!end.empty()) {
            end.resize(part.offset - splices.back().offset);
            splices.back().bytes = end.append(part.bytes);
            continue;
        }
        Bytes padded;
        splices.push_back(storage::overwrite_at(size, part.offset, part.bytes, padded));
        if (part.offset + part.bytes.size() > size) {
            end = padded.empty() ? Bytes(part.bytes) : std::move(padded);
            splices.back().bytes = end;
        }
    }
    Record record = head_of({.expiry_mode = ExpiryMode::kKeep}, ValueKind::kString);
    if (found_.present) {
        put_spliced(key, record, splices, cause);
    } else {
        record.value = end;
        store_.put(key, found_, record, cause);
    }
    return {};
}

Result<bool> KeyOperations::admit(const Operation& operation, ByteView key) {
    KVSTORE_TRY_OK(store_.look_up(key, found_));
    result_.had_previous = found_.present;
    if (found_.record.kind != ValueKind::kString && found_.present && needs_string(operation))
        [[unlikely]] {
        refuse(Code::kWrongType);
        return false;
    }
    if (!holds(operation.condition, found_) && !planted_bug(bugs::kMvccSkipsConditions)) {
        refuse(Code::kConflict);
        if (found_.present) {
            result_.previous = found_.record;
            result_.previous->value =
                omits_value_on_failure(operation) ? ByteView() : found_.record.value;
        }
        return false;
    }
    if (operation.wants_previous && found_.present && operation.kind != OperationKind::kGet) {
        keep_previous();
    }
    return true;
}

// The record's bytes in the engine last only until the operation writes.
void KeyOperations::keep_previous() {
    result_.previous = found_.record;
    result_.previous->value = previous_.assign(found_.record.value);
}

void KeyOperations::release_room() {
    for (Bytes* room : {&previous_, &value_}) {
        if (room->capacity() > kKeptRoomMax) {
            Bytes().swap(*room);
        }
    }
}

Status KeyOperations::get(const Operation& /*operation*/) {
    if (found_.present) {
        result_.previous = found_.record;
    }
    return {};
}

Status KeyOperations::put(const Operation& operation) {
    write(operation, operation.argument);
    return {};
}

Status KeyOperations::increment(const Operation& operation) {
    std::int64_t number = 0;
    if (found_.present) {
        const auto parsed = parse_int64(found_.record.value);
        if (!parsed) {
            refuse(Code::kInvalidArgument);
            return {};
        }
        number = *parsed;
    }
    if (__builtin_add_overflow(number, operation.delta, &number)) {
        refuse(Code::kOutOfRange);
        return {};
    }
    std::array<char, std::numeric_limits<std::int64_t>::digits10 + 3> text{};
    const char* end = std::to_chars(text.data(), text.data() + text.size(), number).ptr;
    write(operation, {text.data(), static_cast<std::size_t>(end - text.data())});
    result_.number = number;
    return {};
}

Status KeyOperations::increment_float(const Operation& operation) {
    const auto before = found_.present ? parse_float(found_.record.value) : 0.0L;
    const auto by = parse_float(operation.argument);
    if (!before || !by) {
        refuse(Code::kInvalidArgument);
        return {};
    }
    const long double sum = *before + *by;
    if (!std::isfinite(sum)) {
        refuse(Code::kOutOfRange);
        return {};
    }
    if (float_text_ == nullptr) {
        float_text_ = std::make_unique<FloatText>();
    }
    result_.text = format_float(sum, *float_text_);
    write(operation, result_.text);
    return {};
}

bool KeyOperations::expires_at_once(const Operation& operation) const {
    return operation.expiry_mode == ExpiryMode::kAt && operation.expires_at_ms <= store_.now_ms();
}

Status KeyOperations::append(const Operation& operation) {
    const ByteView before = found_.present ? found_.record.value : ByteView();
    if (before.size() + operation.argument.size() > value_bytes_max_of(operation)) {
        refuse(Code::kTooLarge);
        return {};
    }
    const auto size = static_cast<std::int64_t>(before.size() + operation.argument.size());
    if (found_.present) {
        const storage::Splice added{.offset = before.size(), .bytes = operation.argument};
        write_spliced(operation, {&added, 1});
    } else {
        write(operation, operation.argument);
    }
    result_.number = size;
    return {};
}

Status KeyOperations::set_range(const Operation& operation) {
    const ByteView before = found_.present ? found_.record.value : ByteView();
    if (operation.delta < 0) {
        refuse(Code::kOutOfRange);
        return {};
    }
    if (operation.argument.empty()) {
        result_.number = static_cast<std::int64_t>(before.size());
        return {};
    }
    const auto offset = static_cast<std::uint64_t>(operation.delta);
    const std::size_t bytes_max = value_bytes_max_of(operation);
    if (operation.argument.size() > bytes_max || offset > bytes_max - operation.argument.size()) {
        refuse(Code::kTooLarge);
        return {};
    }
    const std::size_t size = std::max(before.size(), offset + operation.argument.size());
    Bytes padded;
    const storage::Splice range =
        storage::overwrite_at(before.size(), offset, operation.argument, padded);
    if (found_.present) {
        write_spliced(operation, {&range, 1});
    } else {
        write(operation, range.bytes);
    }
    result_.number = static_cast<std::int64_t>(size);
    return {};
}

Status KeyOperations::erase(const Operation& operation) {
    if (found_.present) {
        store_.erase(operation.key, found_, Change::Kind::kDelete, Change::Cause::kNone);
        result_.changed = true;
        result_.number = 1;
    }
    return {};
}

bool KeyOperations::takes_expiry(const Operation& operation) const {
    const std::uint64_t now = found_.record.expires_at_ms;
    const std::uint64_t then = operation.expires_at_ms;
    switch (operation.expiry_condition) {
        case ExpiryCondition::kAlways: return true;
        case ExpiryCondition::kOnlyIfNone: return now == 0;
        case ExpiryCondition::kOnlyIfSome: return now != 0;
        case ExpiryCondition::kOnlyIfGreater: return now != 0 && then > now;
        case ExpiryCondition::kOnlyIfLess: return now == 0 || then < now;
        case ExpiryCondition::kOnlyIfSomeAndLess: return now != 0 && then < now;
    }
    return false;
}

Status KeyOperations::set_expiry(const Operation& operation) {
    if (!found_.present) {
        refuse(Code::kNotFound);
        return {};
    }
    const bool has_none_to_clear =
        operation.expiry_mode == ExpiryMode::kClear && found_.record.expires_at_ms == 0;
    const bool is_refused = operation.expiry_mode == ExpiryMode::kAt && !takes_expiry(operation);
    if (has_none_to_clear || is_refused) {
        refuse(Code::kConflict);
        result_.previous = found_.record;
        return {};
    }
    if (operation.expiry_mode == ExpiryMode::kKeep) {
        return {};
    }
    Operation with_lease = operation;
    with_lease.lease = operation.lease != 0 ? operation.lease : found_.record.lease;
    write_spliced(with_lease, {});
    return {};
}

// Also copies, which differ in what becomes of the source.
Status KeyOperations::move(const Operation& operation) {
    const ByteView from = operation.key;
    const ByteView to = operation.argument;
    Found source;
    KVSTORE_TRY_OK(store_.look_up(from, source));
    if (!source.present) {
        refuse(Code::kNotFound);
        return {};
    }
    // Its bytes last only until the destination is looked up; its head goes with the copy, since
    // the digest needs it.
    value_.assign(source.stored);
    const std::size_t head_size = source.stored.size() - source.record.value.size();
    source.stored = value_;
    source.record.value = source.stored.substr(head_size);

    KVSTORE_TRY(const bool admitted, admit(operation, to));
    if (!admitted || from == to) {
        return {};
    }
    // The destination first: its bytes are still those that were looked up.
    Record record;
    record.value = source.record.value;
    record.kind = source.record.kind;
    record.expires_at_ms = source.record.expires_at_ms;
    if (is_collection(record.kind) && to.size() > kCollectionKeyBytesMax) {
        refuse(Code::kTooLarge);
        return {};
    }
    if (pages_id_of(record) != 0 && !store_.copy_pages(from, to, record)) {
        refuse(Code::kWrongType);
        return {};
    }
    const bool is_move = operation.kind == OperationKind::kMove;
    // Or a client that may only read a key would get a share in its lease.
    record.lease = is_move || !is_lease(source.record.lease) ? source.record.lease : 0;
    store_.put(to, found_, record, traits_of(operation.kind).event);
    if (is_move) {
        store_.erase(from, source, Change::Kind::kDelete, Change::Cause::kMovedFrom);
    }
    result_.changed = true;
    return {};
}

Record KeyOperations::head_of(const Operation& operation, ValueKind kind) const {
    const bool keeps = operation.expiry_mode == ExpiryMode::kKeep && found_.present;
    Record record;
    record.kind = kind;
    record.lease = operation.lease != 0 || !keeps ? operation.lease : found_.record.lease;
    if (operation.expiry_mode == ExpiryMode::kAt) {
        record.expires_at_ms = operation.expires_at_ms;
    } else if (keeps) {
        record.expires_at_ms = found_.record.expires_at_ms;
    }
    return record;
}

void KeyOperations::write(const Operation& operation, ByteView value) {
    if (expires_at_once(operation)) {
        if (found_.present) {
            store_.erase(operation.key, found_, Change::Kind::kDelete, Change::Cause::kNone);
            result_.changed = true;
        }
        return;
    }
    Record record = head_of(operation, ValueKind::kString);
    record.value = value;
    store_.put(operation.key, found_, record, event_of(operation));
    result_.changed = true;
}

void KeyOperations::write_spliced(const Operation& operation, storage::Splices splices) {
    if (expires_at_once(operation)) {
        write(operation, {});
        return;
    }
    put_spliced(
        operation.key, head_of(operation, found_.record.kind), splices, event_of(operation));
    result_.changed = true;
}

void KeyOperations::put_spliced(ByteView key,
                                Record record,
                                storage::Splices splices,
                                Change::Cause cause) {
    if (store_.put_spliced(key, found_, record, splices, cause)) {
        return;
    }
    // A store looks at the old value of a collection, and of a key that gets a new expiry.
    const bool is_string =
        record.kind == ValueKind::kString && found_.record.kind == ValueKind::kString;
    const bool may_edit =
        found_.present && (splices.empty() || (is_string && cause != Change::Cause::kSetExpiry));
    if (Bytes* const buffer = may_edit ? store_.find_buffer(key) : nullptr) {
        storage::apply_splices(splices, *buffer);
        record.value = *buffer;
    } else {
        storage::copy_spliced(found_.record.value, splices, value_);
        record.value = value_;
    }
    store_.put(key, found_, record, cause);
}

}  // namespace kvstore::mvcc::internal
