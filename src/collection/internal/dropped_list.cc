#include "collection/internal/dropped_list.h"

#include "base/assert.h"
#include "base/coding.h"
#include "collection/internal/node.h"

namespace kvstore::collection {
namespace {

// No node has this height.
constexpr std::uint8_t kDroppedListMark = 0xff;
constexpr unsigned kIndexedFlag = 0x80;

}  // namespace

Bytes encode_dropped_list(const DroppedList& list) {
    KVSTORE_ASSERT(!list.trees.empty());
    Bytes bytes;
    put_fixed(bytes, kDroppedListMark);
    put_varint(bytes, list.next);
    for (const DroppedTree& tree : list.trees) {
        put_fixed(bytes,
                  static_cast<std::uint8_t>(tree.height | (tree.is_indexed ? kIndexedFlag : 0U)));
        put_varint(bytes, tree.page);
    }
    return bytes;
}

std::optional<DroppedList> decode_dropped_list(ByteView bytes, std::uint64_t page) {
    Decoder from(bytes);
    const auto mark = from.fixed<std::uint8_t>();
    DroppedList list{.next = from.varint(), .trees = {}};
    // Numbers fall along the chain, so it has no cycle.
    if (mark != kDroppedListMark || list.next >= page) {
        return std::nullopt;
    }
    do {
        const unsigned head = from.fixed<std::uint8_t>();
        const DroppedTree tree{.page = from.varint(),
                               .height = head & ~kIndexedFlag,
                               .is_indexed = (head & kIndexedFlag) != 0};
        if (!from.ok() || tree.page == 0 || tree.height >= kHeightMax) {
            return std::nullopt;
        }
        list.trees.push_back(tree);
    } while (!from.at_end());
    return list;
}

}  // namespace kvstore::collection
