#include "mvcc/programs/leaf_read_ahead.h"

#include <algorithm>
#include <cstdint>
#include <optional>

#include "collection/page_copy.h"
#include "mvcc/page_key.h"

namespace kvstore::mvcc {

void LeafReadAhead::on_page(ByteView key, ByteView node) {
    if (has_missed_ && collection::is_parent_of_leaves(node) && key != parent_key_) {
        parent_key_ = key;
        parent_ = node;
        miss_count_ = 0;
    }
}

std::vector<Bytes> LeafReadAhead::on_miss(ByteView key) {
    has_missed_ = true;
    const std::optional<PageName> page = parse_page_key(key);
    if (!page || parent_key_.empty() || address_of(parent_key_).id != page->address.id) {
        return {};
    }
    const std::vector<std::uint64_t> leaves = collection::children_of(parent_);
    if (std::ranges::find(leaves, page->address.number) == leaves.end() || ++miss_count_ != 2) {
        return {};
    }
    std::vector<Bytes> keys;
    for (const std::uint64_t number : leaves) {
        make_page_key(page->owner, {.id = page->address.id, .number = number}, keys.emplace_back());
    }
    return keys;
}

}  // namespace kvstore::mvcc
