#include "mvcc/cache/cache_usage.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "mvcc/page_key.h"

namespace kvstore::mvcc {

std::uint64_t CacheUsage::bytes_of_pages(std::uint64_t id) const {
    const auto found = pages_.find(id);
    return found != pages_.end() ? found->second.bytes : 0;
}

std::uint64_t CacheUsage::committed_bytes() const {
    const std::uint64_t replaceable_bytes = stored_bytes_ - staged_bytes_ - dropped_bytes_;
    return stored_bytes_ - std::min(staged_bytes_, replaceable_bytes);
}

void CacheUsage::add(ByteView key, std::uint64_t growth) {
    stored_bytes_ += growth;
    if (!is_page_key(key) || key.size() < kPagePrefix.size() + sizeof(collection::PageAddress)) {
        return;
    }
    const collection::PageAddress address = address_of(key);
    const auto entry = pages_.try_emplace(address.id).first;
    Pages& pages = entry->second;
    staged_bytes_ -= pages.staged_bytes();
    pages.bytes += growth;
    pages.marker_bytes += address.number == 0 ? growth : 0;
    staged_bytes_ += pages.staged_bytes();
    dropped_bytes_ += pages.is_dropped ? growth : 0;
    if (pages.bytes == 0) {
        pages_.erase(entry);
    }
}

Bytes CacheUsage::begin_slice() {
    KVSTORE_ASSERT(next_.has_value());
    KVSTORE_ASSERT(!is_reading_);
    is_reading_ = true;
    return *next_;
}

void CacheUsage::end_slice(const CacheRows* slice) {
    const std::vector<LateChange> changes = std::exchange(late_changes_, {});
    // All records may have been deleted meanwhile.
    if (!std::exchange(is_reading_, false) || slice == nullptr) {
        return;
    }
    next_ = slice->next;
    for (const CacheRows::Row& row : slice->rows) {
        add(row.key, row.bytes);
    }
    for (const LateChange& change : changes) {
        if (change.revision > slice->revision && (!next_ || change.key < *next_)) {
            add(change.key, change.growth);
        }
    }
}

void CacheUsage::on_change(ByteView key,
                           std::uint64_t before,
                           std::uint64_t after,
                           Revision revision) {
    if (!next_ || key < *next_) {
        add(key, after - before);
    } else if (is_reading_) {
        late_changes_.push_back(
            {.key = Bytes(key), .growth = after - before, .revision = revision});
    }
}

// Pages that the scan has not reached count as staged until they are removed.
void CacheUsage::on_dropped(std::uint64_t pages_id) {
    const auto found = pages_.find(pages_id);
    if (found != pages_.end() && !found->second.is_dropped) {
        staged_bytes_ -= found->second.staged_bytes();
        found->second.is_dropped = true;
        dropped_bytes_ += found->second.bytes;
    }
}

void CacheUsage::on_cleared() {
    *this = CacheUsage();
    next_.reset();
}

}  // namespace kvstore::mvcc
