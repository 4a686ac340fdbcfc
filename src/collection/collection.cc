#include "collection/collection.h"

#include <algorithm>

#include "base/assert.h"
#include "collection/sorted_set.h"

namespace kvstore::collection {

Collection::Collection(Type type, ByteView header, Pages& pages, NodeSizes sizes)
    : space_{.pages = &pages,
             .paging = {},
             .page_max = sizes.page_max,
             .work_left = sizes.erase_work_max},
      is_new_(header.empty()) {
    if (!header.empty() && (!decode_header(header, header_) || header_.type != type)) {
        header_ = {};
        space_.has_failed = true;
    }
    header_.type = type;
    space_.paging = header_.paging;
    const std::size_t large = layout_of(type).has_large_root ? sizes.root_leaf_max : 0;
    make_tree(0, std::max(large, sizes.page_max));
}

Tree& Collection::make_tree(std::size_t number, std::size_t root_leaf_max) {
    made_end_ = std::max(made_end_, number + 1);
    return trees_[number].emplace(space_,
                                  header_.roots[number],
                                  Tree::Options{.number = static_cast<unsigned>(number),
                                                .order = layout_of(header_.type).orders[number],
                                                .root_leaf_max = root_leaf_max});
}

bool Collection::must_be_deleted() const {
    return size() == 0 && !layout_of(header_.type).may_be_empty;
}

void Collection::begin_log() {
    log_ = std::make_unique<ElementLog>();
    if (is_new_) {
        log_->add({.action = ElementChange::Action::kReset});
    }
}

void Collection::abandon_pages() {
    if (is_logging()) {
        log_change({.action = ElementChange::Action::kReset});
    }
    space_.paging = {};
    header_.roots = {};
    hidden_count_ = 0;
    for (std::size_t number = 0; number < made_end_; ++number) {
        trees_[number].emplace(space_, Root{}, Tree::Options{});
    }
}

void Collection::delete_dropped() {
    PageSpace::OnErased unindex = [this](const Entry& entry) {
        // NOLINTNEXTLINE(cppcoreguidelines-pro-type-static-cast-downcast): the type says so
        return header_.type == Type::kSortedSet && static_cast<SortedSet*>(this)->unindex(entry);
    };
    space_.delete_dropped(unindex);
}

// A write deletes twice as much as it adds, so that no load makes dropped pages pile up.
void Collection::settle_dropped() {
    const std::uint64_t old_size = header_.roots[0].size;
    const std::uint64_t indexed =
        header_.type == Type::kSortedSet ? std::max(tree(0).size(), old_size) - old_size : 0;
    if (space_.added_work > 0) {
        space_.work_left = 2 * (space_.added_work + (indexed * kWorkOfIndexEntry));
        delete_dropped();
    }
    if (!space_.dropped.empty() && !has_failed()) {
        space_.store_dropped();
    }
}

[[gnu::always_inline]] inline void Collection::flush_trees() {
    for (std::size_t number = 0; number < made_end_; ++number) {
        if (std::optional<Tree>& one = trees_[number]) {
            one->flush();
            header_.roots[number] = {.node = one->root(), .size = one->size()};
        }
    }
    header_.paging = space_.paging;
}

Bytes Collection::delete_dropped_pages() {
    KVSTORE_ASSERT(has_failed() || space_.paging.dropped != 0);
    delete_dropped();
    if (has_failed()) {
        return {};
    }
    flush_trees();
    ++header_.change_tag;  // see is_same_state()
    header_.events = {};
    return encode_header(header_);
}

Bytes Collection::finish(Event event, bool keeps_events) {
    if (space_.paging.dropped != 0 || !space_.dropped.empty()) [[unlikely]] {
        settle_dropped();
    }
    if (has_failed()) {
        return {};
    }
    flush_trees();
    if (header_.paging.id != 0) {
        header_.change_tag = space_.pages->random();
    }
    if (!keeps_events) {
        header_.events = {};
    }
    return encode_header(header_, event);
}

}  // namespace kvstore::collection
