#include "mvcc/split/split_state.h"

#include <algorithm>

#include "base/fields.h"
#include "mvcc/internal/entries.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/field_timers.h"

namespace kvstore::mvcc {

RecordSums RecordSums::of(const ShardState& state) {
    return {.digest = state.digest,
            .key_count = state.key_count,
            .expiring_key_count = state.expiring_key_count,
            .hidden = state.hidden};
}

Result<RecordSums> RecordSums::of_row(ByteView key, ByteView stored) {
    const std::optional<Record> record = decode_record(stored);
    if (!record) {
        return internal::corruption("unreadable record of key", key);
    }
    const ByteView head = stored.substr(0, stored.size() - record->value.size());
    const std::uint64_t expiring = record->expires_at_ms != 0 ? 1 : 0;
    RecordSums sums{.digest = internal::entry_hash(hash64(key), head, record->value)};
    if (record->kind == ValueKind::kPage) {
        sums.hidden = {.count = 1, .expiring_count = expiring};
    } else {
        sums.key_count = 1;
        sums.expiring_key_count = expiring;
        sums.hidden.expiring_count = timer_of(*record) != 0 ? 1 : 0;
    }
    return sums;
}

void RecordSums::store_in(ShardState& state) const {
    state.digest = digest;
    state.key_count = key_count;
    state.expiring_key_count = expiring_key_count;
    state.hidden = hidden;
}

RecordSums& RecordSums::operator+=(const RecordSums& other) {
    digest += other.digest;
    key_count += other.key_count;
    expiring_key_count += other.expiring_key_count;
    hidden.count += other.hidden.count;
    hidden.expiring_count += other.hidden.expiring_count;
    return *this;
}

RecordSums& RecordSums::operator-=(const RecordSums& other) {
    digest -= other.digest;
    key_count -= other.key_count;
    expiring_key_count -= other.expiring_key_count;
    hidden.count -= other.hidden.count;
    hidden.expiring_count -= other.hidden.expiring_count;
    return *this;
}

bool SplitState::is_upper(ByteView row_key) const {
    return !key.empty() && (is_page_key(row_key) ? owner_of(row_key) >= key : row_key >= key);
}

Result<SplitState> decode_split_state(ByteView stored) {
    return decode_fields<SplitState>(stored, "the state of the shard's split");
}

bool is_allowed_after_close(const Command& command) {
    if (command.control) {
        return command.control->step >= Step::kSettle;
    }
    const auto is_allowed = [](const Operation& operation) {
        using enum OperationKind;
        constexpr std::array kAllowed{
            kCompact, kConfigure, kRaiseLevel, kReopen, kAnnounceSplit, kClose};
        return std::ranges::find(kAllowed, operation.kind) != kAllowed.end();
    };
    return command.conditions.empty() && std::ranges::all_of(command.operations, is_allowed);
}

}  // namespace kvstore::mvcc
