#include "services/point_in_time.h"

#include <algorithm>

#include "access/kv_handle.h"
#include "base/parse.h"

namespace kvstore::services {
namespace {

Status with_advice(const Status& why) {
    if (why.code() != Code::kCompacted) {
        return why;
    }
    return {why.code(),
            std::string(why.message()) + "; `kvstore backup restore --to-time` goes further back"};
}

bool is_on_page(const Bytes& key, const mvcc::ScanRequest& request, const mvcc::ScanPage& page) {
    return key >= request.from && (request.to.empty() || key < request.to) &&
           (!page.has_more || (request.reverse ? key >= page.next : key < page.next));
}

void lay_over(kv::EarlyWrites writes, const mvcc::ScanRequest& request, mvcc::ScanPage& page) {
    std::erase_if(page.rows, [&](const mvcc::ScanRow& row) { return writes.contains(row.key); });
    for (auto& [key, written] : writes) {
        if (written) {
            page.rows.push_back({.key = key,
                                 .value = request.keys_only ? Bytes() : std::move(written->value),
                                 .record = written->record});
        }
    }
    std::ranges::sort(page.rows, {}, &mvcc::ScanRow::key);
    if (request.reverse) {
        std::ranges::reverse(page.rows);
    }
    if (request.limit != 0 && page.rows.size() > request.limit) {
        page.has_more = true;
        page.next = page.rows[request.reverse ? request.limit - 1 : request.limit].key;
        page.rows.resize(request.limit);
    }
}

}  // namespace

Result<PastCursor> PastCursor::parse(std::string_view text) {
    const std::size_t first = text.find('~');
    const std::size_t last = text.rfind('~');
    std::optional<Bytes> key = base64_decode(text.substr(last + 1));
    if (first == std::string_view::npos || !key) {
        return Status(Code::kInvalidArgument, "the cursor must be taken from an earlier response");
    }
    PastCursor cursor{.moment = {}, .next = *std::move(key)};
    KVSTORE_TRY(cursor.moment, kv::ReadPoint::parse(text.substr(0, first)));
    if (first != last) {
        KVSTORE_TRY(cursor.until, kv::ReadPoint::parse(text.substr(first + 1, last - first - 1)));
    }
    return cursor;
}

std::string PastCursor::text() const {
    return moment.text() + (until ? "~" + until->text() : "") + "~" + base64url_encode(next);
}

async::Task<Result<kv::ReadPoint>> PointInTime::find_read_point(Bytes from,
                                                                Bytes to,
                                                                std::uint64_t time_ms) {
    // A moment shows no key, and each read of it is authorized.
    KVSTORE_CO_TRY(const auto handle, access_.authorize_kv(context_, *keyspace_, Verb::kList));
    auto found = co_await handle.kv->past().find_read_point(
        context_, keyspace_, std::move(from), std::move(to), time_ms);
    co_return found.ok() ? std::move(found) : with_advice(found.status());
}

async::Task<Result<mvcc::ScanPage>> PointInTime::read_page(const kv::ReadPoint* moment,
                                                           mvcc::ScanRequest request) {
    kv::Position plain = moment->position;
    bool has_early = false;
    for (kv::Position::Place& place : plain.places) {
        has_early = !std::exchange(place.early, {}).empty() || has_early;
    }
    kv::CallContext context = context_;
    context.at = &plain;
    KVSTORE_CO_TRY(mvcc::ScanPage page, co_await access_.scan(context, keyspace_, request));
    if (has_early) {
        kv::Past& past = access_.unchecked_kv().kv->past();  // each key is checked below
        KVSTORE_CO_TRY(
            kv::EarlyWrites writes,
            co_await past.read_early_writes(keyspace_, &moment->position, context.deadline));
        const Verb verb = request.keys_only ? Verb::kList : Verb::kRead;
        std::erase_if(writes, [&](const auto& write) {
            return !is_on_page(write.first, request, page) ||
                   !access_.authorizer().may(context_, verb, keyspace_->info().name, write.first);
        });
        lay_over(std::move(writes), request, page);
    }
    std::erase_if(page.rows, [moment](const mvcc::ScanRow& row) {
        return row.record.has_expired(moment->time_ms);
    });
    co_return page;
}

async::Task<Result<mvcc::ScanPage>> PointInTime::scan(const kv::ReadPoint* moment,
                                                      mvcc::ScanRequest request) {
    KVSTORE_CO_TRY_OK(keyspace_->require(kv::Capability::kHistory, "a read by time"));
    // A shard would count the keys that had expired. Rows that are only counted take no loan.
    const bool only_counts = std::exchange(request.count_only, false);
    PointInTime reader = *this;
    if (only_counts) {
        request.keys_only = true;
        request.limit = 0;
        reader.context_.loan = nullptr;
    }
    for (std::uint64_t count = 0;;) {
        Result<mvcc::ScanPage> page = co_await reader.read_page(moment, request);
        KVSTORE_CO_TRY_OK(with_advice(page.status()));
        count += page->rows.size();
        page->count = count;
        if (only_counts) {
            page->rows.clear();
        }
        if (!page->has_more || !page->rows.empty()) {
            co_return page;
        }
        (request.reverse ? request.to : request.from) = std::move(page->next);
    }
}

async::Task<Result<std::optional<kv::OwnedRecord>>> PointInTime::get(Bytes key,
                                                                     std::uint64_t time_ms,
                                                                     access::CacheUse use) {
    const mvcc::ScanRequest only{.from = key, .to = key + '\0'};
    KVSTORE_CO_TRY(const kv::ReadPoint moment,
                   co_await find_read_point(only.from, only.to, time_ms));
    KVSTORE_CO_TRY(mvcc::ScanPage page, co_await scan(&moment, only));
    std::optional<kv::OwnedRecord> found;
    for (mvcc::ScanRow& row : page.rows) {
        found = kv::OwnedRecord{.value = std::move(row.value),
                                .record = row.record,
                                .shard = moment.position.places.front().shard};
    }
    if (found && use == access::CacheUse::kCount) {
        access_.note_cache_read(*keyspace_, key);
    }
    co_return found;
}

}  // namespace kvstore::services
