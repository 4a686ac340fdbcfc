// Notices a walk through a tree whose pages are on the disk, so that its leaves are read together.
#pragma once

#include <vector>

#include "base/bytes.h"

namespace kvstore::mvcc {

// A lookup reads one leaf after its parent. A walk reads several.
class LeafReadAhead {
public:
    // The page has been read.
    void on_page(ByteView key, ByteView node);
    // The page is not in memory. Returns: the keys of the pages to load with it, or none.
    [[nodiscard]] std::vector<Bytes> on_miss(ByteView key);

private:
    bool has_missed_ = false;  // until then, no parent is copied
    Bytes parent_key_;         // the last page that has leaves as its children
    Bytes parent_;
    unsigned miss_count_ = 0;  // since that page became the last
};

}  // namespace kvstore::mvcc
