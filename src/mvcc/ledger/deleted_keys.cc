#include "mvcc/ledger/deleted_keys.h"

#include <algorithm>

namespace kvstore::mvcc {

void DeletedKeys::note(ByteView key, Revision revision) {
    if (ring_.empty()) {
        unknown_until_ = revision;
        return;
    }
    auto& [kept, deleted_at] = ring_[count_++ % kCountMax];
    kept.assign(key.substr(0, kKeyBytesMax));
    unknown_until_ = std::max(unknown_until_, std::exchange(deleted_at, revision));
}

bool DeletedKeys::may_have_lost_after(ByteView from, ByteView to, Revision revision) const {
    for (std::size_t age = 1; age <= std::min(count_, kCountMax); ++age) {
        const auto& [key, deleted_at] = ring_[(count_ - age) % kCountMax];
        if (deleted_at <= revision) {
            break;
        }
        if (key >= from.substr(0, kKeyBytesMax) && (to.empty() || key < to)) {
            return true;
        }
    }
    return unknown_until_ > revision;
}

}  // namespace kvstore::mvcc
