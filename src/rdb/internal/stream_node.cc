#include "rdb/internal/stream_node.h"

#include <optional>

#include "base/assert.h"

namespace kvstore::rdb {
namespace {

// Returns: nullopt unless the next element is a number that the remaining ones can account for.
std::optional<std::size_t> take_count(Packed& elements) {
    const std::optional<std::int64_t> count = elements.next_integer();
    if (!count || *count < 0 || static_cast<std::size_t>(*count) > elements.remaining()) {
        return std::nullopt;
    }
    return static_cast<std::size_t>(*count);
}

}  // namespace

bool StreamNode::open(StreamId base, ByteView listpack) {
    clear();
    base_ = base;
    Packed elements = Packed::open(Packing::kListpack, listpack).value_or(Packed());
    const std::optional<std::size_t> live_count = take_count(elements);
    const std::optional<std::size_t> deleted_count = take_count(elements);
    const std::optional<std::size_t> name_count = take_count(elements);
    if (!name_count) {
        return false;
    }
    shared_names_ = elements;
    shared_name_count_ = *name_count;
    elements.skip(*name_count);
    if (elements.next_integer() != 0) {
        return false;
    }

    const Packed first_entry = elements;
    std::size_t live = 0;
    std::size_t deleted = 0;
    while (elements.remaining() > 0) {
        Head head;
        if (!take_head(elements, head)) {
            return false;
        }
        elements.skip(head.field_elements);
        const std::size_t total =
            kEntryHeadElements + (head.has_shared_names ? 0 : 1) + head.field_elements;
        if (elements.next_integer() != static_cast<std::int64_t>(total)) {
            return false;
        }
        ++(head.is_deleted ? deleted : live);
    }
    if (live_count != live || deleted_count != deleted) {
        return false;
    }
    elements_ = first_entry;
    return true;
}

bool StreamNode::next(Item& item) {
    if (fields_left_ > 0) {
        Packed& names = head_.has_shared_names ? names_left_ : elements_;
        item = Element{.name = names.next_text(name_digits_),
                       .value = elements_.next_text(value_digits_)};
        if (--fields_left_ == 0) {
            elements_.skip(1);
        }
        return true;
    }
    while (elements_.remaining() > 0) {
        const bool is_valid = take_head(elements_, head_);
        KVSTORE_ASSERT(is_valid);
        if (!head_.is_deleted) {
            fields_left_ = head_.entry.field_count;
            names_left_ = shared_names_;
            item = head_.entry;
            return true;
        }
        elements_.skip(head_.field_elements + 1);
    }
    return false;
}

bool StreamNode::take_head(Packed& elements, Head& head) const {
    const std::optional<std::int64_t> flags = elements.next_integer();
    const std::optional<std::int64_t> ms = elements.next_integer();
    const std::optional<std::int64_t> sequence = elements.next_integer();
    if (!flags || !ms || !sequence || *flags < 0 || *flags > (kEntryDeleted | kSharedNames)) {
        return false;
    }
    head.is_deleted = (*flags & kEntryDeleted) != 0;
    head.has_shared_names = (*flags & kSharedNames) != 0;
    // The differences wrap around.
    head.entry.id = {.ms = base_.ms + static_cast<std::uint64_t>(*ms),
                     .sequence = base_.sequence + static_cast<std::uint64_t>(*sequence)};
    head.entry.field_count =
        head.has_shared_names ? shared_name_count_ : take_count(elements).value_or(0);
    head.field_elements = head.entry.field_count * (head.has_shared_names ? 1 : 2);
    return head.entry.field_count > 0 && head.field_elements < elements.remaining();
}

}  // namespace kvstore::rdb
