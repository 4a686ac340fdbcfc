#include "services/browser.h"

#include <algorithm>
#include <functional>
#include <span>

#include "async/sync.h"
#include "base/parse.h"
#include "kv/types/summary.h"
#include "query/formula/like.h"

namespace kvstore::services {
namespace {

// Other requests of the core run between two scans.
constexpr std::size_t kScanRowsMax = 2'000;
constexpr std::size_t kScanBytesMax = 1U << 20U;

// ByteView::find() takes quadratic time for some inputs.
bool has_part(ByteView text, ByteView part) {
    return query::find_text(text, part, 0) != ByteView::npos;
}

// Returns: empty if the key is in no folder.
ByteView folder_of(ByteView key, const BrowseQuery& query) {
    const std::size_t at = key.find(query.delimiter, query.prefix.size());
    return at == ByteView::npos ? ByteView() : key.substr(0, at + query.delimiter.size());
}

BrowsedKey with_size(mvcc::ScanRow row) {
    const auto size = browsed_size(row.record.kind, row.value);
    return {.key = std::move(row.key), .record = row.record, .size = size};
}

// `largest` is ordered by falling size.
void keep_largest(std::vector<BrowsedKey>& largest, BrowsedKey key) {
    const auto place =
        std::ranges::upper_bound(largest, key.size, std::greater(), &BrowsedKey::size);
    if (std::cmp_less(place - largest.begin(), PrefixSummary::kLargestMax)) {
        largest.insert(place, std::move(key));
        largest.resize(std::min(largest.size(), PrefixSummary::kLargestMax));
    }
}

}  // namespace

std::optional<std::uint64_t> browsed_size(mvcc::ValueKind kind, ByteView value) {
    return mvcc::is_collection(kind) ? kv::collection_length(value) : value.size();
}

async::Task<Status> Browser::open(Bytes prefix,
                                  Verb verb,
                                  std::uint64_t time_ms,
                                  std::string cursor) {
    verb_ = verb;
    context_.is_monitored = false;
    const Bytes end = prefix_end(prefix);
    const security::KeyPermissions* const permissions =
        access_.is_guarded()
            ? access_.authorizer().find_permissions(context_, keyspace_->info().name)
            : nullptr;
    if (permissions != nullptr && is_ordered()) {
        ranges_ = permissions->of(verb).inside(prefix, end);
    }
    // Without any permission there, the scan reports the refusal.
    if (ranges_.empty()) {
        ranges_.push_back({.from = prefix, .to = end});
    }
    if (time_ms != 0 && cursor.empty()) {
        PointInTime past(access_, context_, keyspace_);
        KVSTORE_CO_TRY(moment_, co_await past.find_read_point(prefix, end, time_ms));
    } else if (time_ms != 0) {
        KVSTORE_CO_TRY(PastCursor parsed, PastCursor::parse(cursor));
        moment_ = std::move(parsed.moment);
        skip_to(parsed.next);
    } else if (!cursor.empty()) {
        const std::optional<Bytes> place = base64_decode(cursor);
        const auto number = place && !is_ordered() ? parse_uint64(*place) : std::nullopt;
        if (!place || (!is_ordered() && !number)) {
            co_return Status(Code::kInvalidArgument,
                             "the cursor must be taken from an earlier response");
        }
        ring_cursor_ = number.value_or(0);
        skip_to(is_ordered() ? ByteView(*place) : ByteView());
    }
    co_return Status();
}

std::optional<std::string> Browser::cursor() const {
    if (ranges_.empty()) {
        return std::nullopt;
    }
    if (moment_) {
        return PastCursor{.moment = *moment_, .next = ranges_.front().from}.text();
    }
    return base64url_encode(is_ordered() ? ranges_.front().from : std::to_string(ring_cursor_));
}

void Browser::skip_to(ByteView key) {
    std::erase_if(ranges_, [key](const security::KeyRange& range) {
        return !range.to.empty() && range.to <= key;
    });
    if (!ranges_.empty() && ranges_.front().from < key) {
        ranges_.front().from = key;
    }
}

async::Task<Result<std::vector<mvcc::ScanRow>>> Browser::read_rows(std::size_t limit) {
    const mvcc::ScanRequest request{.from = ranges_.front().from,
                                    .to = ranges_.front().to,
                                    .keys_only = verb_ == Verb::kList,
                                    .limit = limit,
                                    .bytes_max = kScanBytesMax,
                                    .cursor = ring_cursor_};
    PointInTime past(access_, context_, keyspace_);
    auto reading =
        moment_ ? past.scan(&*moment_, request) : access_.scan(context_, keyspace_, request);
    KVSTORE_CO_TRY(mvcc::ScanPage page, co_await std::move(reading));
    ring_cursor_ = page.cursor;
    if (!page.has_more) {
        ranges_.erase(ranges_.begin());
    } else if (is_ordered()) {
        skip_to(page.next);
    }
    // A page of a quorum keyspace is filtered by the prefix, so it has examined more than it shows.
    examined_count_ += is_ordered() || !page.has_more ? page.rows.size() : kScanRowsMax;
    for (const mvcc::ScanRow& row : page.rows) {
        examined_bytes_ += row.key.size() + row.value.size();
    }
    co_return std::move(page.rows);
}

// A folder costs one short scan, however many keys it has. The scans grow while they find no folder.
async::Task<Status> Browser::list_folder(const BrowseQuery* query, BrowsePage* page) {
    constexpr std::size_t kFirstRows = 4;
    std::size_t rows_wanted = kFirstRows;
    for (std::size_t count = 0; count < query->limit && !ranges_.empty() && has_budget();) {
        KVSTORE_CO_TRY(std::vector<mvcc::ScanRow> rows,
                       co_await read_rows(std::min(rows_wanted, query->limit - count)));
        const std::size_t count_before = count;
        for (mvcc::ScanRow& row : rows) {
            const ByteView folder = folder_of(row.key, *query);
            if (folder.empty()) {
                page->keys.push_back({.key = std::move(row.key), .record = row.record});
            } else if (page->folders.empty() || page->folders.back() != folder) {
                page->folders.emplace_back(folder);
            }
            count = page->keys.size() + page->folders.size();
        }
        if (!page->folders.empty()) {
            const Bytes end = prefix_end(page->folders.back());
            end.empty() ? ranges_.clear() : skip_to(end);
        }
        rows_wanted = std::clamp(2 * (count - count_before), kFirstRows, kScanRowsMax);
    }
    co_return Status();
}

async::Task<Status> Browser::search(const BrowseQuery* query, BrowsePage* page) {
    const bool has_filter = !query->key_part.empty() || !query->value_part.empty();
    while (page->keys.size() < query->limit && !ranges_.empty() && has_budget()) {
        // A quorum keyspace cannot continue inside a page.
        const std::size_t room = query->limit - page->keys.size();
        const std::vector<security::KeyRange> ranges_before = ranges_;
        KVSTORE_CO_TRY(std::vector<mvcc::ScanRow> rows,
                       co_await read_rows(has_filter && is_ordered() ? kScanRowsMax : room));
        for (mvcc::ScanRow& row : rows) {
            if (page->keys.size() >= query->limit && is_ordered()) {
                ranges_ = ranges_before;
                skip_to(row.key);
                break;
            }
            if (!has_part(ByteView(row.key).substr(query->prefix.size()), query->key_part) ||
                !has_part(kv::shown_value(row.record.kind, row.value), query->value_part)) {
                continue;
            }
            page->keys.push_back(verb_ == Verb::kRead
                                     ? with_size(std::move(row))
                                     : BrowsedKey{.key = std::move(row.key), .record = row.record});
        }
        co_await async::next_turn(access_.env().scheduler);
    }
    co_return Status();
}

// Scans without values do not return sizes. A lookup in memory does, and copies no value.
async::Task<void> Browser::add_sizes(std::vector<BrowsedKey>* keys) {
    kv::CallContext stale = context_;
    stale.consistency = kv::Consistency::kEventual;
    std::vector<Bytes> missed_keys;
    std::vector<BrowsedKey*> missed;
    for (BrowsedKey& each : *keys) {
        if (access_.is_guarded() &&
            !access_.authorizer().may_read_unaudited(context_, Verb::kRead, *keyspace_, each.key)) {
            continue;
        }
        mvcc::Record record;
        if (is_ordered() &&
            access_.find(stale, *keyspace_, each.key, &record) == kv::Lookup::kFound) {
            each.size = browsed_size(record.kind, record.value);
        } else {
            missed_keys.push_back(each.key);
            missed.push_back(&each);
        }
    }
    // If the values are too large to be read together, the first few are read one by one.
    std::size_t step = missed.size();
    std::size_t read_bytes = 0;
    for (std::size_t first = 0; first < missed.size() && read_bytes < kExaminedBytesMax;) {
        const auto group = std::span(missed_keys).subspan(first, step);
        const auto records = co_await access_.get_many(stale,
                                                       keyspace_,
                                                       std::vector(group.begin(), group.end()),
                                                       kExaminedBytesMax,
                                                       Verb::kRead,
                                                       access::CacheUse::kIgnore);
        if (!records.ok() && (step == 1 || records.status().code() != Code::kTooLarge)) {
            break;
        }
        for (std::size_t at = 0; records.ok() && at < step; ++at) {
            if (const std::optional<kv::OwnedRecord>& found = (*records)[at]) {
                missed[first + at]->size = browsed_size(found->record.kind, found->value);
                read_bytes += found->value.size();
            }
        }
        first += records.ok() ? step : 0;
        step = 1;
    }
}

async::Task<Result<BrowsePage>> Browser::list(BrowseQuery query,
                                              std::uint64_t time_ms,
                                              std::string cursor) {
    const bool has_folders = !query.delimiter.empty();
    KVSTORE_ASSERT(!has_folders || (query.key_part.empty() && query.value_part.empty()));
    KVSTORE_CO_TRY_OK(has_folders ? keyspace_->require(kv::Capability::kKeyOrder, "a delimiter")
                                  : Status());
    const Verb verb = query.value_part.empty() ? Verb::kList : Verb::kRead;
    KVSTORE_CO_TRY_OK(co_await open(query.prefix, verb, time_ms, std::move(cursor)));
    BrowsePage page;
    auto listing = has_folders ? list_folder(&query, &page) : search(&query, &page);
    KVSTORE_CO_TRY_OK(co_await std::move(listing));
    page.examined_count = examined_count_;
    if (verb == Verb::kList && !moment_) {
        co_await add_sizes(&page.keys);
    }
    co_return page;
}

async::Task<Result<PrefixSummary>> Browser::summarize(Bytes prefix, std::string cursor) {
    KVSTORE_CO_TRY_OK(
        co_await open(std::move(prefix), Verb::kRead, /*time_ms=*/0, std::move(cursor)));
    PrefixSummary summary;
    while (!ranges_.empty() && has_budget()) {
        KVSTORE_CO_TRY(std::vector<mvcc::ScanRow> rows, co_await read_rows(kScanRowsMax));
        summary.key_count += rows.size();
        for (mvcc::ScanRow& row : rows) {
            summary.bytes += row.key.size() + kv::shown_value(row.record.kind, row.value).size();
            auto& largest = mvcc::is_collection(row.record.kind) ? summary.largest_collections
                                                                 : summary.largest_strings;
            keep_largest(largest, with_size(std::move(row)));
        }
        co_await async::next_turn(access_.env().scheduler);
    }
    co_return summary;
}

}  // namespace kvstore::services
