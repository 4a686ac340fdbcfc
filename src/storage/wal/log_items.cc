#include "storage/wal/log_items.h"

#include <cstdint>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::storage {
namespace {

enum class ItemKind : std::uint8_t { kEntry, kState, kStart, kReleased, kDrop };

// An entry's data follow it.
struct Item {
    GroupId group;
    Term term{};
    Index index{};
    NodeId vote{};
    std::uint32_t data_size = 0;
    std::uint8_t entry_kind = 0;
    ItemKind kind = ItemKind::kEntry;
};

Status show_item(const Item& item, ByteView data, WalVisitor& visitor) {
    switch (item.kind) {
        case ItemKind::kEntry:
            return visitor.on_entry({.group = item.group,
                                     .term = item.term,
                                     .index = item.index,
                                     .kind = item.entry_kind,
                                     .data = data});
        case ItemKind::kState:
            return visitor.on_state(
                {.group = item.group, .term = item.term, .vote = item.vote, .commit = item.index});
        case ItemKind::kStart: return visitor.on_start(item.group, item.term, item.index);
        case ItemKind::kReleased: return visitor.on_released(item.group, item.index);
        case ItemKind::kDrop: break;
    }
    return visitor.on_drop(item.group);
}

}  // namespace

Status LogItems::on_entry(const LogEntry& entry) {
    KVSTORE_ASSERT(entry.data.size() <= UINT32_MAX);
    put_fixed(bytes_,
              Item{.group = entry.group,
                   .term = entry.term,
                   .index = entry.index,
                   .data_size = static_cast<std::uint32_t>(entry.data.size()),
                   .entry_kind = entry.kind,
                   .kind = ItemKind::kEntry});
    bytes_.append(entry.data);
    return {};
}

Status LogItems::on_state(const LogState& state) {
    put_fixed(bytes_,
              Item{.group = state.group,
                   .term = state.term,
                   .index = state.commit,
                   .vote = state.vote,
                   .kind = ItemKind::kState});
    return {};
}

Status LogItems::on_start(GroupId group, Term term, Index index) {
    put_fixed(bytes_, Item{.group = group, .term = term, .index = index, .kind = ItemKind::kStart});
    return {};
}

Status LogItems::on_released(GroupId group, Index last) {
    put_fixed(bytes_, Item{.group = group, .index = last, .kind = ItemKind::kReleased});
    return {};
}

Status LogItems::on_drop(GroupId group) {
    put_fixed(bytes_, Item{.group = group, .kind = ItemKind::kDrop});
    return {};
}

Status LogItems::show(WalVisitor& visitor) const {
    for (Decoder items(bytes_); !items.at_end();) {
        const auto item = items.fixed<Item>();
        const ByteView data = items.bytes(item.data_size);
        KVSTORE_ASSERT(items.ok());
        KVSTORE_TRY_OK(show_item(item, data, visitor));
    }
    return {};
}

}  // namespace kvstore::storage
