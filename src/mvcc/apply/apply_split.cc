// The operations that announce a split or merge, and that close the shard for it.
// Neither may depend on an unfinished clearing, because each replica sweeps at its own speed.
#include <utility>

#include "base/fields.h"
#include "mvcc/apply/internal/applier.h"
#include "mvcc/planted_bugs.h"

namespace kvstore::mvcc::internal {

// Returns: whether the shard is superseded. The result's text is then its SplitState.
bool Applier::tell_if_superseded() {
    if (state_.is_superseded) {
        told_split_ = encode_fields(*writer_.split().state());
        result_.text = told_split_;
    }
    return state_.is_superseded;
}

Status Applier::announce_split(const Operation& operation) {
    if (tell_if_superseded()) {
        return {};
    }
    if (operation.delta != 0) {
        if (static_cast<std::uint64_t>(operation.delta) == state_.announcement) {
            writer_.split().set(std::nullopt);
        }
    } else if (ledger_.is_loading()) {
        refuse(Code::kConflict);
    } else {
        writer_.split().set(
            SplitState{.announcement = writer_.stamp().raw(), .key = Bytes(operation.key)});
        result_.number = static_cast<std::int64_t>(writer_.stamp().raw());
    }
    return {};
}

Status Applier::close_for_split(const Operation& operation) {
    if (tell_if_superseded()) {
        return {};
    }
    std::optional<SplitState> split = writer_.split().state();
    const auto base = decode_fields<RecordSums>(operation.argument, "the base of a split");
    if (!split || !base.ok() || state_.is_closed() ||
        (split->announcement != static_cast<std::uint64_t>(operation.delta) &&
         !planted_bug(bugs::kSplitClosesWithOldSums))) {
        refuse(Code::kConflict);
        return {};
    }
    if (!ledger_.parts.all().empty() && !planted_bug(bugs::kSplitClosesOverPart)) {
        refuse(Code::kLocked);
        return {};
    }
    split->upper += *base;
    split->closing = Closing{.stamp = writer_.stamp().raw(),
                             .history_ms = state_.history_ms,
                             .level = state_.level,
                             .date_ms = time().wall_ms};
    writer_.split().set(std::move(split));
    tell_if_superseded();
    return {};
}

}  // namespace kvstore::mvcc::internal
