#include "feeds/link/pending_rows.h"

#include <algorithm>
#include <utility>

#include "collection/header.h"
#include "mvcc/page_key.h"

namespace kvstore::feeds {
namespace {

// Beside the key and the value.
constexpr std::size_t kPageRowBytes = 80;
constexpr std::size_t kKeyAndStampRowBytes = 256;

}  // namespace

LinkRow row_of(const Event& event) {
    LinkRow row{.key = Bytes(event.key), .stamp = event.stamp.value_or(mvcc::LinkStamp())};
    mvcc::LinkStamp& stamp = row.stamp;
    stamp.via.clear();
    stamp.id.time = std::max(stamp.id.time, std::exchange(stamp.passed_time, 0));
    if (!stamp.is_deleted) {
        row.kind = event.record.kind;
        row.expires_at_ms = event.record.expires_at_ms;
    }
    return row;
}

std::size_t PendingRow::cost() const {
    return kKeyAndStampRowBytes + (2 * row.key.size()) + row.value.size() + pages_cost;
}

bool PendingRow::needs_all_pages() const {
    return whole_at != Revision() && mvcc::is_collection(row.kind) &&
           collection::id_of(row.value) != 0;
}

void PendingRow::set_page(std::uint64_t number, ByteView node) {
    const auto [page, is_new] = pages.try_emplace(number);
    pages_cost += node.size() + (is_new ? kPageRowBytes + row.key.size() : 0);
    pages_cost -= page->second.size();
    page->second = node;
}

void PendingRows::add(const Event& event, Revision revision) {
    LinkRow row = row_of(event);
    const std::uint64_t id = row.stamp.is_deleted ? 0 : mvcc::pages_id_of(event.record);
    const auto found = newest_.find(event.key);
    PendingRow* pending = found != newest_.end() ? found->second : nullptr;
    if (pending == nullptr || (!mvcc::is_collection(pending->row.kind) && pending->source_id == 0 &&
                               !mvcc::is_collection(row.kind))) {
        pending = &rows_.emplace_back();
        pending->row.key = std::move(row.key);
        newest_[pending->row.key] = pending;
    } else {
        cost_ -= pending->cost();
    }
    pending->row.stamp = std::move(row.stamp);
    pending->row.kind = row.kind;
    pending->row.expires_at_ms = row.expires_at_ms;
    pending->row.value = pending->row.stamp.is_deleted ? ByteView() : event.record.value;
    // The pages outlast a delete: a source that is a copy logs an expiry before it renews a key.
    if (id != 0) {
        const bool is_other = std::exchange(pending->source_id, id) != id;
        bool is_whole = !event.pages || (!is_other && pending->whole_at != Revision());
        if (is_other) {
            pending->pages.clear();
            pending->pages_cost = 0;
        }
        if (event.pages && !is_whole) {
            for (const PageChange& page : *event.pages) {
                pending->set_page(page.number, page.node);
            }
            is_whole = pending->cost() > kCollectionCostMax;
        }
        if (is_whole) {
            pending->pages.clear();
            pending->pages_cost = 0;
        }
        pending->shard = event.shard;
        pending->whole_at = is_whole ? revision : Revision();
    }
    cost_ += pending->cost();
}

void PendingRows::clear() {
    newest_.clear();
    rows_.clear();
    cost_ = 0;
}

}  // namespace kvstore::feeds
