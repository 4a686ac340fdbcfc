#include "collection/testing/memory_pages.h"

#include <algorithm>

namespace kvstore::collection::testing {

std::optional<ByteView> MemoryPages::read(PageAddress page, unsigned slot) {
    View& view = views_[slot];
    expire(view);
    const auto found = nodes.find({page.id, page.number});
    if (calls.reads++ == failing_read || found == nodes.end()) {
        return std::nullopt;
    }
    view.key = found->first;
    view.bytes = std::vector<char>(found->second.begin(), found->second.end());
    return ByteView(view.bytes.data(), view.bytes.size());
}

void MemoryPages::write(PageAddress page, ByteView node) {
    const Key key(page.id, page.number);
    ++calls.writes;
    calls.misuses += nodes.contains(key) ? 0U : 1U;
    begin_change(key, node);
    nodes[key] = node;
}

void MemoryPages::add(PageAddress page, ByteView node) {
    const Key key(page.id, page.number);
    ++calls.writes;
    calls.misuses += nodes.contains(key) || erased_.contains(key) ? 1U : 0U;
    begin_change(key, node);
    nodes[key] = node;
}

void MemoryPages::erase(PageAddress page) {
    const Key key(page.id, page.number);
    ++calls.erases;
    calls.misuses += nodes.erase(key) == 1 ? 0U : 1U;
    begin_change(key, {});
    erased_.insert(key);
}

std::uint64_t MemoryPages::random() {
    ++calls.randoms;
    return random_.next();
}

void MemoryPages::expire(View& view) {
    if (!view.bytes.empty()) {
        std::ranges::fill(view.bytes, '\xff');
        view.expired = std::exchange(view.bytes, {});
    }
}

void MemoryPages::begin_change(Key key, ByteView node) {
    KVSTORE_ASSERT(key.first != 0);
    KVSTORE_ASSERT(key.second != 0);
    for (auto& [slot, view] : views_) {
        calls.misuses += !node.empty() && node.data() == view.bytes.data() ? 1U : 0U;
        if (view.key == key) {
            expire(view);
        }
    }
}

}  // namespace kvstore::collection::testing
