// Finds the records that given changes have written, and rebuilds those that are patches.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "storage/history/patch.h"
#include "storage/history/piece.h"

namespace kvstore::storage::history {

// It is shown the entries that it needs from the newest to the oldest, since a patch names the
// change before it. So each span is read once, however many records are wanted.
//
// Lifetime  Within the keys and records that it is given.
class RecordFinder {
public:
    // `*record` gets the first `bytes_max` bytes of what the last change of `key` at `revision` wrote.
    void add(ByteView key, Revision revision, Bytes* record, std::size_t bytes_max = SIZE_MAX);

    // Whether it now looks for a change of these revisions. Both are inclusive.
    [[nodiscard]] bool needs(Revision first, Revision last) const;
    // Whether take() may need the entry.
    [[nodiscard]] bool may_need(const Entry& entry) const {
        return entry.kind != 0 && entry.kind != kHeadingKind && keys_.contains(entry.key);
    }
    // Requires: the entries are in their order, and stand before those of the last call.
    void take(std::span<const Entry> entries);

    [[nodiscard]] bool has_found_all() const { return found_count_ == searches_.size(); }

private:
    struct Search {
        Bytes* record = nullptr;
        std::size_t bytes_max = 0;
        std::vector<Bytes> patches;  // the newest first
    };

    void step(const Entry& entry, ByteView key, Search& search);
    void finish(ByteView base, Search& search);

    std::deque<Search> searches_;
    std::size_t found_count_ = 0;
    std::unordered_set<ByteView> keys_;
    // By the change that each needs next.
    std::multimap<std::pair<Revision, ByteView>, Search*> waiting_;
    std::vector<Search*> arrived_;
    Patch patch_;
};

}  // namespace kvstore::storage::history
