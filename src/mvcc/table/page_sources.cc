#include "mvcc/table/page_sources.h"

#include <algorithm>
#include <utility>

#include "collection/table.h"
#include "mvcc/table/definitions.h"

namespace kvstore::mvcc {

PageRange pages_of_collection(ByteView owner, std::uint64_t id) {
    PageRange range;
    make_page_key(owner, {.id = id, .number = 1}, range.from);
    make_page_key(owner, {.id = id, .number = UINT64_MAX}, range.to);
    return range;
}

std::optional<ByteView> StoredPages::read(collection::PageAddress page, unsigned slot) {
    make_page_key(owner_, page, key_);
    ByteView stored;
    const Result<bool> found = view_.find(storage::Table::kCurrent, key_, &stored);
    failure = failure.ok() ? found.status() : failure;
    const auto record = found.ok() && *found ? decode_record(stored) : std::nullopt;
    if (!record || record->kind != ValueKind::kPage) {
        return std::nullopt;
    }
    read_bytes += stored.size();
    return copies_.keep(slot, record->value);
}

std::optional<ByteView> LoadedPages::read(collection::PageAddress page, unsigned /*slot*/) {
    const auto found = nodes_.find(page.number);
    return found != nodes_.end() ? std::optional<ByteView>(found->second) : std::nullopt;
}

void LoadedPages::keep(ByteView page_key, ByteView node) {
    if (nodes_.try_emplace(address_of(page_key).number, node).second) {
        bytes_ += node.size();
    }
}

std::optional<Bytes> pack_hash(ByteView header, collection::Pages& pages) {
    collection::Table old(header, pages);
    collection::Table packed({}, pages, {.root_leaf_max = SIZE_MAX});
    std::size_t bytes = 0;
    old.visit([&](collection::Element field) {
        bytes += field.name.size() + field.value.size() + 2;
        packed.put(field.name, field.value);
        return bytes <= kTableHashBytesMax && !old.has_deadlines();
    });
    Bytes whole = packed.finish(collection::Event::kNone, /*keeps_events=*/false);
    const bool fits = std::max(bytes, whole.size()) <= kTableHashBytesMax;
    return fits && !old.has_deadlines() && !old.has_failed() && !whole.empty()
               ? std::optional(std::move(whole))
               : std::nullopt;
}

}  // namespace kvstore::mvcc
