#include "collection/collection.h"

#include <algorithm>

namespace kvstore::collection {

Collection::Collection(Type type, ByteView header, Pages& pages, NodeSizes sizes)
    : space_{.pages = &pages, .paging = {}, .page_max = sizes.page_max}, is_new_(header.empty()) {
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

Bytes Collection::finish(Event event, bool keeps_events) {
    if (has_failed()) {
        return {};
    }
    header_.paging = space_.paging;
    for (std::size_t number = 0; number < made_end_; ++number) {
        if (std::optional<Tree>& one = trees_[number]) {
            one->flush();
            header_.roots[number] = {.node = one->root(), .size = one->size()};
        }
    }
    if (header_.paging.id != 0) {
        header_.change_tag = space_.pages->random();
    }
    if (!keeps_events) {
        header_.events = {};
    }
    return encode_header(header_, event);
}

std::optional<Bytes> copy_pages(ByteView header, Pages& from, Pages& to) {
    const std::optional<Header> source = decode_header(header);
    if (!source) {
        return std::nullopt;
    }
    Header copy = *source;
    copy.events = {};
    if (source->paging.id != 0) {
        copy.paging.id = draw_id(to);
        copy.change_tag = to.random();
    }
    Bytes page;  // Pages::add() takes no view that read() returned.
    PageWalk::Visitor copy_page = [&](const Child& child, ByteView node) {
        to.add({.id = copy.paging.id, .number = child.page}, page.assign(node));
        return true;
    };
    PageWalk walk(source->paging, from);
    for (const Root& root : source->roots) {
        if (!walk.visit_below(root.node, copy_page)) {
            return std::nullopt;
        }
    }
    return encode_header(copy);
}

}  // namespace kvstore::collection
