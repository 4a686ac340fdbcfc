#include "mvcc/shard/internal/verify_collections.h"

#include <string>

#include "collection/collection.h"
#include "mvcc/internal/entries.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/field_timers.h"
#include "mvcc/record_reader.h"
#include "mvcc/table/page_sources.h"

namespace kvstore::mvcc::internal {
namespace {

Status count_mismatch(const char* what, std::uint64_t found, std::uint64_t expected) {
    return {Code::kCorruption,
            std::string(what) + ": " + std::to_string(found) + " found, " +
                std::to_string(expected) + " expected"};
}

}  // namespace

Status verify_collections(storage::View& view, const ShardState& state, Revision cleared_below) {
    HiddenCounts hidden;
    std::uint64_t reachable = 0;
    std::uint64_t unmarked = 0;
    std::uint64_t marked_id = 0;  // a marker comes right before its pages
    const auto cursor = view.cursor(storage::Table::kCurrent);
    for (cursor->seek({}); cursor->valid(); cursor->next()) {
        const Record record = decode_record(cursor->value()).value_or(Record());
        if (record.kind == ValueKind::kString || is_flushed(record, cleared_below)) {
            continue;
        }
        if (is_collection(record.kind)) {
            StoredPages pages(view, cursor->key());
            const std::optional<std::uint64_t> count = collection::verify(record.value, pages);
            KVSTORE_TRY_OK(pages.failure);
            if (!count || collection::must_be_deleted(record.value)) {
                return corruption("damaged or empty collection at key", cursor->key());
            }
            reachable += *count;
            hidden.expiring_count += timer_of(record) != 0 ? 1U : 0U;
            continue;
        }
        const std::optional<PageName> page = parse_page_key(cursor->key());
        if (!page || (page->address.number == 0) != (record.expires_at_ms != 0)) {
            return corruption("malformed page", cursor->key());
        }
        ++hidden.count;
        if (page->address.number == 0) {
            ++hidden.expiring_count;
            marked_id = page->address.id;
        }
        // The id 0 has the stamps of linked keys.
        unmarked += page->address.id != marked_id && page->address.id != 0 ? 1U : 0U;
    }
    KVSTORE_TRY_OK(cursor->status());
    if (unmarked != reachable) {
        return count_mismatch("pages without a drop marker", unmarked, reachable);
    }
    return hidden == state.hidden ? Status()
                                  : count_mismatch("pages", hidden.count, state.hidden.count);
}

}  // namespace kvstore::mvcc::internal
