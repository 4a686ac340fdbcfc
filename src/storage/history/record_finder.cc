#include "storage/history/record_finder.h"

#include <optional>

namespace kvstore::storage::history {

void RecordFinder::add(ByteView key, Revision revision, Bytes* record, std::size_t bytes_max) {
    Search& search = searches_.emplace_back();
    search.record = record;
    search.bytes_max = bytes_max;
    keys_.insert(key);
    waiting_.emplace(std::pair(revision, key), &search);
}

bool RecordFinder::needs(Revision first, Revision last) const {
    const auto next = waiting_.lower_bound({first, ByteView()});
    return next != waiting_.end() && next->first.first <= last;
}

void RecordFinder::take(std::span<const Entry> entries) {
    for (std::size_t left = entries.size(); left > 0; --left) {
        const Entry& entry = entries[left - 1];
        const auto [begin, end] = waiting_.equal_range({entry.revision, entry.key});
        if (begin == end) {
            continue;
        }
        // All leave first: a base may be an earlier change of the same revision.
        const ByteView key = begin->first.second;
        arrived_.clear();
        for (auto at = begin; at != end; ++at) {
            arrived_.push_back(at->second);
        }
        waiting_.erase(begin, end);
        for (Search* const search : arrived_) {
            step(entry, key, *search);
        }
    }
}

// A search that meets an unreadable patch is never finished.
void RecordFinder::step(const Entry& entry, ByteView key, Search& search) {
    if (!entry.is_patch) {
        finish(entry.head, search);
        return;
    }
    search.patches.emplace_back(entry.head);
    if (entry.holds_replaced) {
        finish(entry.replaced, search);
    } else if (decode_patch(entry.head, patch_) && patch_.base_age < entry.revision.value()) {
        waiting_.emplace(std::pair(Revision(entry.revision.value() - patch_.base_age), key),
                         &search);
    }
}

void RecordFinder::finish(ByteView base, Search& search) {
    if (search.patches.empty()) {
        *search.record = base.substr(0, search.bytes_max);
        ++found_count_;
    } else if (std::optional<Bytes> whole = apply_patches(base, search.patches)) {
        *search.record = whole->size() > search.bytes_max ? whole->substr(0, search.bytes_max)
                                                          : *std::move(whole);
        ++found_count_;
    }
    search.patches = {};
}

}  // namespace kvstore::storage::history
