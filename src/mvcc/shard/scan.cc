#include <algorithm>
#include <limits>

#include "mvcc/internal/clearing.h"
#include "mvcc/internal/entries.h"
#include "mvcc/internal/keys.h"
#include "mvcc/internal/reading.h"
#include "mvcc/internal/walk.h"
#include "mvcc/shard/shard.h"

namespace kvstore::mvcc {
namespace {

using internal::Walk;

// A page with more than a few rows grows in one step.
constexpr std::size_t kFewRows = 2;
constexpr std::size_t kUsualRows = 128;

Result<std::uint64_t> count_records(Walk& walk) {
    for (std::uint64_t count = 0;; ++count) {
        KVSTORE_TRY(const bool any, walk.advance());
        if (!any) {
            return count;
        }
    }
}

Status fill_page(Walk& walk, const ScanRequest& request, ScanPage& page) {
    const std::size_t limit =
        request.limit == 0 ? std::numeric_limits<std::size_t>::max() : request.limit;
    std::size_t bytes = 0;
    for (;;) {
        KVSTORE_TRY(const bool any, walk.advance());
        if (!any) {
            break;
        }
        const Record& record = walk.record();
        bytes += walk.key().size() + (request.keys_only ? 0 : record.value.size());
        const bool is_full = page.rows.size() == limit || bytes > request.bytes_max;
        if (is_full && !page.rows.empty()) {
            page.has_more = true;
            page.next = request.reverse ? page.rows.back().key : Bytes(walk.key());
            break;
        }
        if (page.rows.size() == kFewRows) {
            page.rows.reserve(std::min(limit, kUsualRows));
        }
        page.rows.push_back({.key = Bytes(walk.key()),
                             .value = request.keys_only ? Bytes() : Bytes(record.value),
                             .record = record});
        page.rows.back().record.value = {};
    }
    page.count = page.rows.size();
    return {};
}

}  // namespace

Result<ScanPage> Shard::scan(storage::View* view, const ScanRequest& request) {
    if (request.as_of != Revision()) {
        KVSTORE_TRY(const ShardState state, internal::read_state(*view));
        KVSTORE_TRY_OK(internal::check_in_tables(*view, state, request.as_of));
    }
    return internal::scan_tables(*view, request);
}

Result<ScanPage> internal::scan_tables(storage::View& view, const ScanRequest& request) {
    KVSTORE_TRY(const ShardState state, internal::read_state(view));
    const bool is_past = request.as_of != Revision();
    ScanPage page;
    page.revision = is_past ? request.as_of : state.revision;
    if (is_past) {
        KVSTORE_TRY_OK(internal::check_retained(state, request.as_of));
    }
    if (request.count_only && !is_past && request.from.empty() && request.to.empty() &&
        !request.shows_pages) {
        // All keys are counted without being visited.
        KVSTORE_TRY(const auto expired, internal::count_expired(view, state, request.now_ms));
        page.count = state.key_count - expired;
        return page;
    }
    KVSTORE_TRY(const Revision cleared, internal::read_cleared_below(view, page.revision));
    if (!is_past && cleared != Revision() && state.record_count() == 0) {
        return page;
    }
    std::optional<Revision> filed_after;
    if (is_past) {
        KVSTORE_TRY(filed_after, internal::read_filed_after(view));
    }
    const bool is_indexed = is_past && (!filed_after || request.as_of < *filed_after);
    const auto walk = is_indexed ? internal::walk_past(view, request, cleared)
                                 : internal::walk_current(view, request, cleared);
    if (request.count_only) {
        KVSTORE_TRY(page.count, count_records(*walk));
        return page;
    }
    KVSTORE_TRY_OK(fill_page(*walk, request, page));
    return page;
}

}  // namespace kvstore::mvcc
