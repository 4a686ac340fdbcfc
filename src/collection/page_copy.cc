#include "collection/page_copy.h"

#include <utility>

#include "base/assert.h"
#include "collection/collection.h"
#include "collection/internal/header_codec.h"
#include "collection/internal/node.h"
#include "collection/internal/page_space.h"
#include "collection/internal/sort_key.h"

namespace kvstore::collection {
namespace {

// Returns: false if a page is missing or malformed.
bool visit_all_pages(const Header& header,
                     Pages& pages,
                     Callback<void(std::uint64_t number, ByteView node)> visitor) {
    Bytes page;  // Pages::add() takes no view that read() returned.
    const auto show = [&](std::uint64_t number, ByteView bytes, bool /*is_indexed*/) {
        visitor(number, page.assign(bytes));
        return true;
    };
    PageWalk::Visitor show_node = [&show](const Child& child, ByteView node) {
        return show(child.page, node, /*is_indexed=*/false);
    };
    PageWalk walk(header.paging, pages);
    for (const Root& root : header.roots) {
        if (!walk.visit_below(root.node, show_node)) {
            return false;
        }
    }
    return walk.visit_dropped(show);
}

}  // namespace

std::uint64_t place_of(ByteView name, std::uint64_t seed) {
    return hash_of_name(name, seed);
}

std::optional<Bytes> copy_pages(ByteView header, Pages& from, Pages& to) {
    std::optional<Header> source = decode_header(header);
    if (!source) {
        return std::nullopt;
    }
    // Only dropped leaves can tell which entries of an index are stale. Other copies need none.
    if (source->type != Type::kSortedSet || source->roots[1].size <= source->roots[0].size) {
        source->paging.dropped = 0;
    }
    Header copy = *source;
    copy.events = {};
    copy.paging.bytes = 0;
    if (source->paging.id != 0) {
        copy.paging.id = draw_id(to);
        copy.change_tag = to.random();
    }
    const auto add = [&](std::uint64_t number, ByteView node) {
        to.add({.id = copy.paging.id, .number = number}, node);
        copy.paging.bytes += node.size();
    };
    return visit_all_pages(*source, from, add) ? std::optional(encode_header(copy)) : std::nullopt;
}

bool is_parent_of_leaves(ByteView node) {
    return !node.empty() && height_of(node) == 1;
}

std::vector<std::uint64_t> children_of(ByteView node) {
    std::vector<std::uint64_t> pages;
    if (!node.empty() && height_of(node) > 0) {
        for (auto child = child_at(node, kFirstEntry); child;
             child = child_at(node, child->entry.end)) {
            pages.push_back(child->page);
        }
    }
    return pages;
}

std::optional<Bytes> move_pages(ByteView header,
                                Pages& pages,
                                std::uint64_t id,
                                Callback<void(std::uint64_t number, ByteView node)> visitor) {
    std::optional<Header> moved = decode_header(header);
    if (!moved || !visit_all_pages(*moved, pages, std::move(visitor))) {
        return std::nullopt;
    }
    KVSTORE_ASSERT(id != 0 && moved->paging.id != 0);
    moved->paging.id = id;
    return encode_header(*moved);
}

}  // namespace kvstore::collection
