#include "collection/list.h"

#include <optional>

#include "base/assert.h"

namespace kvstore::collection {

ByteView List::at(std::uint64_t rank) {
    KVSTORE_ASSERT(has_failed() || rank < size());
    return tree(0).seek_rank(rank).value_or(Entry{}).value;
}

void List::visit(Range range, Direction direction, Callback<bool(ByteView element)> visitor) {
    tree(0).visit(
        range, direction, [&visitor](const Entry& entry) { return visitor(entry.value); });
}

void List::insert(std::uint64_t rank, ByteView element) {
    KVSTORE_ASSERT(has_failed() || rank <= size());
    if (is_logging()) [[unlikely]] {
        log_change({.action = ElementChange::Action::kInsert, .rank = rank, .value = element});
    }
    if (rank == size()) {
        tree(0).append({}, element);
    } else if (const std::optional<Entry> next = tree(0).seek_rank(rank)) {
        tree(0).insert(next->begin, {}, element);
    }
}

void List::replace(std::uint64_t rank, ByteView element) {
    KVSTORE_ASSERT(has_failed() || rank < size());
    if (is_logging()) [[unlikely]] {
        log_change({.action = ElementChange::Action::kReplace, .rank = rank, .value = element});
    }
    if (const std::optional<Entry> old = tree(0).seek_rank(rank)) {
        tree(0).replace(*old, {}, element);
    }
}

void List::erase(Range range) {
    if (is_logging() && range.count > 0) [[unlikely]] {
        log_change({.action = ElementChange::Action::kRemoveRange,
                    .rank = range.first,
                    .count = range.count});
    }
    tree(0).erase(range);
}

}  // namespace kvstore::collection
