#include "feeds/read/page_changes.h"

#include <map>
#include <span>

#include "mvcc/page_key.h"

namespace kvstore::feeds {

bool add_page_changes(const kv::WatchBatch& batch, std::size_t first, Delivery& delivery) {
    using enum mvcc::Change::Kind;
    std::map<ByteView, Event*> paged;
    for (Event& event : std::span(delivery.events).subspan(first)) {
        if (event.has_value() && mvcc::pages_id_of(event.record) != 0) {
            event.pages.emplace();
            paged[event.key] = &event;
        }
    }
    bool has_staged = false;
    for (const kv::WatchEvent& change : batch.events) {
        const auto found = change.kind == kPagePut || change.kind == kPageDelete
                               ? paged.find(change.key)
                               : paged.end();
        if (found == paged.end() || mvcc::pages_id_of(found->second->record) != change.page.id) {
            continue;
        }
        std::optional<std::vector<PageChange>>& pages = found->second->pages;
        if (change.page.number == 0 && change.kind == kPageDelete) {
            pages.reset();  // a staged write ends with the delete of its drop marker
            has_staged = true;
        } else if (change.page.number != 0 && pages) {
            const ByteView node = change.kind == kPagePut ? change.record.value : ByteView();
            pages->push_back({.number = change.page.number, .node = node});
            delivery.bytes += sizeof(PageChange) + node.size();
        }
    }
    return has_staged;
}

}  // namespace kvstore::feeds
