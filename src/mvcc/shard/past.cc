#include "mvcc/shard/past.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <map>
#include <utility>

#include "mvcc/internal/clearing.h"
#include "mvcc/internal/entries.h"
#include "mvcc/internal/reading.h"
#include "mvcc/page_key.h"
#include "storage/history/change_log.h"

namespace kvstore::mvcc {
namespace {

constexpr std::size_t kCountedRowsMax = 65'536;  // at a time
// Of the table, in one part of a page.
constexpr std::size_t kPartKeysMax = 65'536;
constexpr std::size_t kPartKeysGrowth = 8;
constexpr std::size_t kPartBytesMin = 512U << 10U;
constexpr std::size_t kPartBytesMax = 16U << 20U;

// Of the files, for the keys that `page` covers.
storage::history::PastQuery query_beside(const ScanPage& page, const ScanRequest& request) {
    storage::history::PastQuery query{
        .at = request.as_of, .from = request.from, .to = request.to, .is_reverse = request.reverse};
    if (page.has_more) {
        (request.reverse ? query.from : query.to) = page.next;
    }
    query.count_max = request.limit == 0 ? std::numeric_limits<std::size_t>::max() : request.limit;
    query.bytes_max = request.bytes_max;
    query.head_bytes_max = sizeof(RecordHead);
    query.has_heads_only = request.keys_only;
    return query;
}

Result<std::vector<ScanRow>> decode_rows(std::vector<storage::PastRow> past, bool keys_only) {
    std::vector<ScanRow> rows;
    rows.reserve(past.size());
    for (storage::PastRow& row : past) {
        std::optional<Record> record = decode_record(row.record);
        if (!record) {
            return internal::corruption("unreadable record in the history of key", row.key);
        }
        const ByteView value = std::exchange(record->value, {});
        rows.push_back({.key = std::move(row.key),
                        .value = keys_only ? Bytes() : Bytes(value),
                        .record = *record});
    }
    return rows;
}

// Ends the page at the request's bounds.
void cut_page(const ScanRequest& request, ScanPage& page) {
    std::size_t bytes = 0;
    for (std::size_t count = 0; count < page.rows.size(); ++count) {
        bytes += page.rows[count].key.size() + page.rows[count].value.size();
        if (count > 0 && (count == request.limit || bytes > request.bytes_max)) {
            page.has_more = true;
            page.next = page.rows[request.reverse ? count - 1 : count].key;
            page.rows.resize(count);
        }
    }
    page.count = page.rows.size();
}

ScanPage joined(ScanPage first, ScanPage second, const ScanRequest& request) {
    second.rows.insert(second.rows.begin(),
                       std::move_iterator(first.rows.begin()),
                       std::move_iterator(first.rows.end()));
    cut_page(request, second);
    return second;
}

// A record that was replaced between the two reads is in both.
void merge_rows(std::vector<ScanRow> replaced, const ScanRequest& request, ScanPage& page) {
    std::vector<ScanRow> all;
    const auto comes_first = [&request](const ScanRow& one, const ScanRow& other) {
        return request.reverse ? one.key > other.key : one.key < other.key;
    };
    std::set_union(std::move_iterator(page.rows.begin()),
                   std::move_iterator(page.rows.end()),
                   std::move_iterator(replaced.begin()),
                   std::move_iterator(replaced.end()),
                   std::back_inserter(all),
                   comes_first);
    page.rows = std::move(all);
    cut_page(request, page);
}

std::pair<Change::Kind, Change::Cause> meaning_of(std::uint8_t filed_kind) {
    static_assert(static_cast<std::uint8_t>(Change::Kind::kTooMany) ==
                  storage::history::kTooManyKind);
    static_assert(static_cast<std::uint8_t>(Change::Kind::kMark) == storage::history::kHeadingKind);
    const auto cause = static_cast<Change::Cause>(filed_kind);
    if (!names_operation(cause) && cause != Change::Cause::kDeletedPages) {
        return {static_cast<Change::Kind>(filed_kind), Change::Cause::kNone};
    }
    return {is_of_delete(cause) ? Change::Kind::kDelete : Change::Kind::kPut, cause};
}

// Narrows the range to about `count` keys of kCurrent, or fewer if they would fill two pages.
Status narrow(storage::View& view, std::size_t count, ScanRequest& part) {
    const auto rows = view.cursor(storage::Table::kCurrent);
    if (!part.reverse) {
        rows->seek(part.from);
    } else if (part.to.empty()) {
        rows->seek_to_last();
    } else {
        rows->seek_before(part.to);
    }
    const auto is_within = [&] {
        // A range that ends at the empty key would have no end.
        return rows->valid() &&
               (part.reverse ? rows->key() > part.from : part.to.empty() || rows->key() < part.to);
    };
    const std::size_t bytes_max =
        2 * (part.count_only || part.keys_only
                 ? kPartBytesMax
                 : std::clamp(part.bytes_max, kPartBytesMin, kPartBytesMax));
    for (std::size_t bytes = 0; count > 0 && bytes < bytes_max && is_within(); --count) {
        bytes += rows->value().size();
        part.reverse ? rows->previous() : rows->next();
    }
    if (is_within()) {
        (part.reverse ? part.from : part.to) = rows->key();
    }
    return rows->status();
}

// For changes of the tables. Drops the revisions beyond about `bytes_max` of previous records.
Status add_previous(storage::View* view, std::size_t bytes_max, std::vector<Change>& changes) {
    std::map<ByteView, const Change*> latest;
    std::size_t bytes = 0;
    for (std::size_t i = 0; i < changes.size(); ++i) {
        Change& change = changes[i];
        if (bytes > bytes_max && change.revision != changes[i - 1].revision) {
            changes.resize(i);
            break;
        }
        if (const Change* const before = std::exchange(latest[change.key], &change)) {
            change.previous = before->kind == Change::Kind::kPut ? before->stored_record : Bytes();
        } else if (change.revision > Revision(1)) {
            // This change has ended the record, so the tables have it, also once files are in use.
            const ScanRequest earlier{.from = change.key,
                                      .to = change.key + '\0',
                                      .as_of = Revision(change.revision.value() - 1)};
            KVSTORE_TRY(const ScanPage page, internal::scan_tables(*view, earlier));
            for (const ScanRow& row : page.rows) {
                Record record = row.record;
                record.value = row.value;
                change.previous = Bytes(RecordHead(record).bytes()) + row.value;
            }
        }
        bytes += change.previous.size();
    }
    return {};
}

bool is_head_of_string(ByteView head) {
    const std::optional<Record> record = decode_record(head);
    return record && record->kind == ValueKind::kString;
}

std::optional<Revision> within_wishes(std::optional<Revision> revision, Shard& shard) {
    storage::ChangeLog* const log = shard.engine().changes();
    const std::optional<Revision> wish = log != nullptr ? log->oldest_wish() : std::nullopt;
    return wish ? std::min(revision, wish) : revision;
}

}  // namespace

async::Task<Result<ScanPage>> Past::scan(ScanRequest request) {
    if (request.count_only) {
        co_return co_await count(std::move(request));
    }
    co_return co_await read_around_pages(&request);
}

// The files would return the old pages of collections like any records.
async::Task<Result<ScanPage>> Past::read_around_pages(const ScanRequest* request) {
    const bool begins_below = request->from < kPagePrefix;
    const bool ends_above = request->to.empty() || request->to > kPagesEnd;
    if (request->shows_pages || !shard_.allows(kCollectionLevel) || request->from >= kPagesEnd ||
        (!request->to.empty() && request->to <= kPagePrefix)) {
        co_return co_await read_page(request);
    }
    std::vector<ScanRequest> sides;
    if (begins_below) {
        sides.emplace_back(*request).to = kPagePrefix;
    }
    if (ends_above || !begins_below) {
        // An empty range still checks the revision.
        ScanRequest& above = sides.emplace_back(*request);
        above.from = kPagesEnd;
        above.to = ends_above ? request->to : above.from;
    }
    if (request->reverse) {
        std::ranges::reverse(sides);
    }
    ScanPage page;
    for (std::size_t i = 0; i < sides.size() && !page.has_more; ++i) {
        KVSTORE_CO_TRY(ScanPage more, co_await read_page(&sides[i]));
        page = joined(std::move(page), std::move(more), *request);
    }
    co_return page;
}

// In parts of the range: where most records are newer than the revision, one walk over the table
// would go to its end for every page.
async::Task<Result<ScanPage>> Past::read_page(const ScanRequest* request) {
    ScanPage page;
    ScanRequest rest = *request;
    std::size_t keys = std::clamp<std::size_t>(request->limit, 1, kPartKeysMax / 2) * 2;
    for (bool is_narrowed = true; is_narrowed && !page.has_more;) {
        KVSTORE_CO_TRY_OK(views_.check());
        ScanRequest part = rest;
        KVSTORE_CO_TRY(ScanPage more, co_await read_part(&part, keys));
        is_narrowed = part.from != rest.from || part.to != rest.to;
        page = joined(std::move(page), std::move(more), *request);
        (rest.reverse ? rest.to : rest.from) = rest.reverse ? part.from : part.to;
        keys = std::min(kPartKeysGrowth * keys, kPartKeysMax);
    }
    co_return page;
}

async::Task<Result<ScanPage>> Past::read_part(ScanRequest* part, std::size_t keys) {
    ScanPage page;
    std::optional<Revision> filed_after;
    ViewRunner::Work scan_tables = [&](storage::View* view) -> Status {
        KVSTORE_TRY(filed_after, internal::read_filed_after(*view));
        KVSTORE_TRY_OK(narrow(*view, keys, *part));
        KVSTORE_TRY(page, internal::scan_tables(*view, *part));
        return {};
    };
    KVSTORE_CO_TRY_OK(co_await views_.run(std::move(scan_tables)));
    storage::history::PastQuery query = query_beside(page, *part);
    if (!filed_after || (query.is_of_one_key() && !page.rows.empty())) {
        co_return page;
    }
    Callback<Status()> go_on = [this] {
        return views_.check();
    };
    auto search = shard_.engine().changes()->find_past(
        std::move(query), std::max(part->as_of, *filed_after), std::move(go_on));
    KVSTORE_CO_TRY(std::vector<storage::PastRow> past, co_await std::move(search));
    KVSTORE_CO_TRY(std::vector<ScanRow> replaced, decode_rows(std::move(past), part->keys_only));
    merge_rows(std::move(replaced), *part, page);
    co_return page;
}

async::Task<Result<ScanPage>> Past::count(ScanRequest request) {
    request.reverse = false;
    ScanPage counted;
    counted.revision = request.as_of;
    for (bool is_narrowed = true; is_narrowed;) {
        KVSTORE_CO_TRY_OK(views_.check());
        ScanRequest part = request;
        KVSTORE_CO_TRY(const std::uint64_t count, co_await count_part(&part));
        counted.count += count;
        is_narrowed = part.to != request.to;
        request.from = std::move(part.to);
    }
    co_return counted;
}

// A record of the revision is either still in the view, or was replaced by the view's revision.
// That does not hold while the tables have the history, or records of a clearing.
async::Task<Result<std::uint64_t>> Past::count_part(ScanRequest* part) {
    std::optional<std::uint64_t> unchanged;
    Revision newest;
    ViewRunner::Work count_in_table = [&](storage::View* view) -> Status {
        KVSTORE_TRY(const ShardState state, internal::read_state(*view));
        KVSTORE_TRY(const auto filed_after, internal::read_filed_after(*view));
        KVSTORE_TRY(const Revision cleared, internal::read_cleared_below(*view, state.revision));
        KVSTORE_TRY_OK(narrow(*view, kPartKeysMax, *part));
        newest = state.revision;
        if (filed_after && part->as_of >= *filed_after && cleared == Revision()) {
            KVSTORE_TRY(const ScanPage page, internal::scan_tables(*view, *part));
            unchanged = page.count;
        }
        return {};
    };
    KVSTORE_CO_TRY_OK(co_await views_.run(std::move(count_in_table)));
    if (!unchanged) {
        co_return co_await count_rows(*part);
    }
    KVSTORE_CO_TRY(const std::uint64_t replaced, co_await count_replaced(part, newest));
    co_return *unchanged + replaced;
}

async::Task<Result<std::uint64_t>> Past::count_replaced(const ScanRequest* part, Revision newest) {
    storage::history::PastQuery query = query_beside(ScanPage(), *part);
    query.count_max = kCountedRowsMax;
    query.bytes_max = ScanRequest().bytes_max;
    query.has_heads_only = true;
    query.ended_max = newest;
    std::uint64_t count = 0;
    for (bool has_more = newest > part->as_of; has_more;) {
        Callback<Status()> go_on = [this] {
            return views_.check();
        };
        auto search = shard_.engine().changes()->find_past(query, part->as_of, std::move(go_on));
        KVSTORE_CO_TRY(const std::vector<storage::PastRow> rows, co_await std::move(search));
        std::size_t bytes = 0;
        for (const storage::PastRow& row : rows) {
            count += part->shows_pages || !is_page_key(row.key) ? 1U : 0U;
            bytes += row.key.size();
        }
        has_more = rows.size() > query.count_max || bytes > query.bytes_max;
        query.from = has_more ? rows.back().key + '\0' : Bytes();
    }
    co_return count;
}

async::Task<Result<std::uint64_t>> Past::count_rows(ScanRequest request) {
    request.count_only = false;
    request.keys_only = true;
    request.limit = kCountedRowsMax;
    request.bytes_max = ScanRequest().bytes_max;
    std::uint64_t count = 0;
    for (bool has_more = true; has_more;) {
        KVSTORE_CO_TRY(ScanPage page, co_await read_around_pages(&request));
        count += page.count;
        has_more = page.has_more;
        request.from = std::move(page.next);
    }
    co_return count;
}

async::Task<Result<std::vector<Change>>> Past::changes(Revision from,
                                                       std::size_t bytes_max,
                                                       Previous previous,
                                                       const WantedStrings* strings) {
    const bool wants_previous = previous == Previous::kInclude;
    std::vector<Change> changes;
    // The files show a part of a long delete already, and a view waits for its end.
    while (shard_.is_in_command()) {
        ViewRunner::Work nothing = [](storage::View* /*view*/) {
            return Status();
        };
        KVSTORE_CO_TRY_OK(co_await views_.run(std::move(nothing)));
    }
    const std::optional<Revision> filed_after = shard_.filed_after();
    KVSTORE_CO_TRY_OK(internal::check_changes_retained(shard_.retained_from(), from));
    if (!filed_after || from <= *filed_after) {
        ViewRunner::Work read = [&](storage::View* view) -> Status {
            KVSTORE_TRY(changes, Shard::changes(view, from, bytes_max));
            return wants_previous ? add_previous(view, bytes_max, changes) : Status();
        };
        KVSTORE_CO_TRY_OK(co_await views_.run(std::move(read)));
        co_return changes;
    }
    storage::HeadTest needs_only_head = [strings](ByteView key, ByteView head) {
        return strings != nullptr && !strings->has(key) && is_head_of_string(head);
    };
    auto reading = shard_.engine().changes()->read_changes(
        from,
        bytes_max,
        kPagePrefix,
        wants_previous ? storage::Previous::kInclude : storage::Previous::kOmit,
        &needs_only_head);
    KVSTORE_CO_TRY(auto logged, co_await std::move(reading));
    for (storage::LoggedChange& change : logged) {
        const bool goes_on = !changes.empty() && changes.back().revision == change.revision;
        const auto [kind, cause] = meaning_of(change.kind);
        changes.push_back({.kind = kind,
                           .cause = cause,
                           .lacks_value = change.is_only_head,
                           .revision = change.revision,
                           .number = goes_on ? changes.back().number + 1 : 0,
                           .key = std::move(change.key),
                           .stored_record = std::move(change.record),
                           .previous = std::move(change.previous)});
    }
    co_return changes;
}

async::Task<Result<std::optional<Revision>>> Past::revision_before(std::uint64_t before_ms) {
    std::optional<Revision> found;
    if (const std::optional<Revision> filed_after = shard_.filed_after()) {
        KVSTORE_CO_TRY(found, co_await shard_.engine().changes()->revision_before(before_ms));
        // History that was given up has no time any more, and goes with the last stamp.
        if (shard_.state().last_stamp.milliseconds() < before_ms) {
            found = shard_.state().revision;
        }
        found = within_wishes(found, shard_);
        if (found || shard_.state().compacted_revision >= *filed_after) {
            co_return found > shard_.state().compacted_revision ? found : std::nullopt;
        }
    }
    ViewRunner::Work find = [&](storage::View* view) -> Status {
        KVSTORE_TRY(found, Shard::revision_before(view, before_ms));
        return {};
    };
    KVSTORE_CO_TRY_OK(co_await views_.run(std::move(find)));
    co_return within_wishes(found, shard_);
}

}  // namespace kvstore::mvcc
