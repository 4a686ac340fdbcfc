#include "mvcc/split/split_tracker.h"

#include <utility>

#include "base/assert.h"
#include "base/fields.h"
#include "mvcc/planted_bugs.h"

namespace kvstore::mvcc {

async::Task<Status> SplitTracker::load(storage::Engine* engine) {
    KVSTORE_CO_TRY(const auto stored,
                   co_await engine->load(storage::Table::kMeta, Bytes(kSplitKey)));
    if (stored) {
        KVSTORE_CO_TRY(SplitState state, decode_split_state(*stored));
        set(std::move(state));
        has_changed_ = false;
    }
    co_return Status();
}

void SplitTracker::set(std::optional<SplitState> state) {
    KVSTORE_ASSERT(!shard_.is_superseded);
    has_changed_ = has_changed_ || state_.has_value() || state.has_value();
    state_ = std::move(state);
    counted_ = RecordSums::of(shard_);
    shard_.announcement = state_ ? state_->announcement : 0;
    shard_.is_superseded = state_ && state_->closing;
}

void SplitTracker::count_change(ByteView row_key) {
    KVSTORE_ASSERT(state_.has_value());
    const RecordSums before = std::exchange(counted_, RecordSums::of(shard_));
    if (state_->is_upper(row_key) && !planted_bug(bugs::kSplitSumsSkipWrites)) {
        state_->upper += counted_;
        state_->upper -= before;
        has_changed_ = true;
    }
}

void SplitTracker::write_row(storage::Engine& engine) {
    has_changed_ = false;
    if (state_) {
        engine.put(storage::Table::kMeta, kSplitKey, encode_fields(*state_));
    } else {
        engine.erase(storage::Table::kMeta, kSplitKey);
    }
}

}  // namespace kvstore::mvcc
