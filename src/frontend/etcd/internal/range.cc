#include "frontend/etcd/internal/range.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"
#include "frontend/etcd/internal/methods.h"
#include "frontend/etcd/internal/request_checks.h"
#include "frontend/etcd/internal/row_selector.h"

namespace kvstore::etcd {
namespace {

constexpr std::size_t kPageRows = 2000;
constexpr std::size_t kPageBytes = 1U << 20U;
constexpr Duration kCountTimeout = std::chrono::minutes(10);

kv::Consistency level_of(const pb::RangeRequest& request) {
    return request.serializable() ? kv::Consistency::kEventual : kv::Consistency::kLinearizable;
}

mvcc::ScanRequest first_page_of(const KeyRange& range) {
    return {.from = range.from, .to = range.to, .limit = kPageRows, .bytes_max = kPageBytes};
}

mvcc::ScanRow row_of(ByteView key, kv::OwnedRecord record) {
    return {.key = Bytes(key), .value = std::move(record.value), .record = record.record};
}

// The snapshot that a request reads, and for a read of the past the shard's newest revision.
struct Reading {
    Snapshot snapshot;
    std::optional<Revision> newest;

    [[nodiscard]] Revision header_revision() const { return newest.value_or(snapshot.revision()); }
};

async::Task<Result<Reading>> begin_reading(Call* call, const pb::RangeRequest* request) {
    KVSTORE_CO_TRY_OK(check_request(*request));
    KVSTORE_CO_TRY_OK(call->check(needs_no_values(*request) ? Verb::kList : Verb::kRead,
                                  range_of(request->key(), request->range_end())));
    if (request->revision() <= 0) {
        co_return Reading{.snapshot = Snapshot(*call, level_of(*request)), .newest = std::nullopt};
    }
    const Revision revision = revision_of(request->revision());
    KVSTORE_CO_TRY(const kv::ReplicaStatus status, co_await call->load_status(level_of(*request)));
    KVSTORE_CO_TRY_OK(check_readable(revision, status));
    co_return Reading{.snapshot = Snapshot(*call, revision), .newest = status.revision};
}

// Offers the rows of a range to a selector, for as long as it needs more.
class RangeScan {
public:
    RangeScan(Call& call,
              Snapshot& snapshot,
              const pb::RangeRequest& request,
              const Overlay* overlay)
        : call_(call),
          snapshot_(snapshot),
          request_(request),
          overlay_(overlay),
          selector_(request) {}

    async::Task<Status> run(const KeyRange* range, pb::RangeResponse* response) {
        mvcc::ScanRequest next = first_page_of(*range);
        const bool may_stop = selector_.follows_scan() && overlay_ == nullptr;
        next.reverse = selector_.is_reverse();
        next.keys_only = needs_no_values(request_);
        const bool is_of_past = snapshot_.has_revision();
        bool has_more = true;
        while (has_more && (!may_stop || selector_.missing() > 0)) {
            next.limit = may_stop && !has_filters(request_)
                             ? std::min(selector_.missing(), kPageRows)
                             : kPageRows;
            KVSTORE_CO_TRY(mvcc::ScanPage page, co_await snapshot_.scan(next));
            KVSTORE_CO_TRY_OK(offer(std::move(page.rows)));
            has_more = page.has_more;
            (next.reverse ? next.to : next.from) = std::move(page.next);
        }
        KVSTORE_CO_TRY_OK(offer_written(*range));
        selector_.move_into(*response);
        if (has_more && response->more() && !next.reverse && !has_filters(request_) &&
            request_.sort_target() == pb::RangeRequest::KEY) {
            const KeyRange rest{.from = response->kvs().rbegin()->key() + '\0', .to = range->to};
            count_ = static_cast<std::uint64_t>(response->kvs_size());
            KVSTORE_CO_TRY(const std::uint64_t left, co_await count_rest(range, &rest, is_of_past));
            call_.shared().counts.add(call_.shard(), snapshot_.revision(), rest, left);
            count_ += left;
        } else if (has_more) {
            const KeyRange unread{.from = next.from, .to = next.to};
            KVSTORE_CO_TRY(const std::uint64_t left, co_await snapshot_.count(unread));
            count_ += left;
        }
        response->set_count(static_cast<std::int64_t>(count_));
        co_return Status();
    }

private:
    // The keys behind a page of `range` with count_ rows. A page of the present lacks the keys whose
    // TTL has just ended, and every count has them.
    async::Task<Result<std::uint64_t>> count_rest(const KeyRange* range,
                                                  const KeyRange* rest,
                                                  bool is_of_past) {
        const auto known = call_.shared().counts.find(call_.shard(), snapshot_.revision(), *range);
        if (known && known->from == range->from && is_of_past) {
            co_return known->count - count_;
        }
        // The entry may come from a user with wider permissions.
        const KeyRange skipped{.from = known ? known->from : Bytes(), .to = rest->from};
        if (known && call_.check(Verb::kList, skipped).ok()) {
            KVSTORE_CO_TRY(const std::uint64_t skipped_count, co_await snapshot_.count(skipped));
            co_return known->count - skipped_count;
        }
        co_return co_await snapshot_.count(*rest);
    }

    Status offer(std::vector<mvcc::ScanRow> rows) {
        for (mvcc::ScanRow& row : rows) {
            if (overlay_ == nullptr ||
                (!overlay_->deleted.contains(row.key) && !overlay_->written.contains(row.key))) {
                ++count_;
                selector_.offer(std::move(row));
            }
        }
        return count_memory();
    }

    Status offer_written(const KeyRange& range) {
        if (overlay_ == nullptr) {
            return {};
        }
        for (auto at = overlay_->written.lower_bound(range.from);
             at != overlay_->written.end() && (range.to.empty() || at->first < range.to);
             ++at) {
            ++count_;
            selector_.offer(row_of(at->first, at->second));
        }
        return count_memory();
    }

    Status count_memory() {
        const std::size_t now = selector_.memory_bytes();
        return now > held_bytes_ ? call_.hold(now - std::exchange(held_bytes_, now)) : Status();
    }

    Call& call_;
    Snapshot& snapshot_;
    const pb::RangeRequest& request_;
    const Overlay* overlay_;
    RowSelector selector_;
    std::uint64_t count_ = 0;
    std::size_t held_bytes_ = 0;
};

Status check_may_stream(const pb::RangeRequest& request) {
    if (!has_default_order(request)) {
        return {Code::kUnimplemented, "RangeStream does not support custom sort orders"};
    }
    return has_filters(request)
               ? Status(Code::kUnimplemented, "RangeStream does not support revision filters")
               : Status();
}

}  // namespace

void Overlay::erase(const KeyRange& range) {
    if (!is_empty(range)) {
        written.erase(written.lower_bound(range.from),
                      range.to.empty() ? written.end() : written.lower_bound(range.to));
        deleted.add(range);
    }
}

bool Overlay::touches(const KeyRange& range) const {
    const auto first = written.lower_bound(range.from);
    return deleted.overlaps(range) ||
           (first != written.end() && (range.to.empty() || first->first < range.to));
}

Status check_readable(Revision revision, const kv::ReplicaStatus& status) {
    if (revision > status.revision) {
        return {Code::kFutureRevision, "the revision does not exist yet"};
    }
    return revision < std::max(status.read_floor, status.compacted)
               ? Status(Code::kCompacted, "the revision is compacted")
               : Status();
}

Status answer_with_record(Call& call,
                          const pb::RangeRequest& request,
                          std::optional<kv::OwnedRecord> record,
                          pb::RangeResponse& response) {
    if (!record) {
        return {};
    }
    RowSelector selector(request);
    selector.offer(row_of(request.key(), *std::move(record)));
    KVSTORE_TRY_OK(call.hold(selector.memory_bytes()));
    selector.move_into(response);
    response.set_count(1);
    return {};
}

// ---- snapshots ----

// A replica waits until it has the revision of a read, so the later ones need no barrier.
void Snapshot::pin(Revision revision) {
    revision_ = revision;
    level_ = kv::Consistency::kEventual;
}

async::Task<Result<kv::Records>> Snapshot::read_keys(std::vector<Bytes> keys, Verb verb) {
    KVSTORE_ASSERT(revision_ == Revision());
    if (keys.empty()) {
        KVSTORE_CO_TRY(const kv::ReplicaStatus status, co_await call_.load_status(level_));
        pin(status.revision);
        co_return kv::Records();
    }
    // A new session learns the revision at which the keys were read.
    const auto session = std::make_shared<kv::SessionToken>();
    env::ReadLoan loan(call_.exchange().head().account);
    const auto read = [&](kv::CallContext step) {
        step.session = session;
        step.loan = &loan;
        return call_.access().get_many(std::move(step), call_.keyspace(), keys, SIZE_MAX, verb);
    };
    KVSTORE_CO_TRY(kv::Records records, co_await call_.retry(read, level_));
    pin(session->seen(call_.shard()));
    co_return records;
}

async::Task<Result<mvcc::ScanPage>> Snapshot::scan(mvcc::ScanRequest request) {
    if (revision_ != Revision()) {
        // It lets other clients in between pages, and ends the read if its own has gone.
        KVSTORE_CO_TRY_OK(co_await call_.exchange().wait_for_room());
        co_await async::next_turn(call_.env().scheduler);
    }
    request.as_of = revision_;
    const auto read = [&](kv::CallContext step) {
        // The tables have keys and values together, so a count of gigabytes outlasts a step.
        if (request.count_only) {
            step.deadline = call_.deadline_within(kCountTimeout);
        }
        return call_.access().scan(std::move(step), call_.keyspace(), request);
    };
    KVSTORE_CO_TRY(mvcc::ScanPage page, co_await call_.retry(read, level_));
    pin(page.revision);
    co_return page;
}

async::Task<Result<std::uint64_t>> Snapshot::count(KeyRange range) {
    if (!has_revision()) {
        const Result<kv::Records> pinned = co_await read_keys(std::vector<Bytes>());
        KVSTORE_CO_TRY_OK(pinned.status());
    }
    mvcc::ScanRequest all = first_page_of(range);
    all.count_only = true;
    KVSTORE_CO_TRY(const mvcc::ScanPage page, co_await scan(std::move(all)));
    co_return page.count;
}

async::Task<Status> Snapshot::select(const pb::RangeRequest* request,
                                     const Overlay* overlay,
                                     pb::RangeResponse* response) {
    const KeyRange range = range_of(request->key(), request->range_end());
    if (revision_ == Revision() && (is_empty(range) || is_one_key(range))) {
        std::vector<Bytes> keys(is_empty(range) ? 0 : 1, range.from);
        const Verb verb = needs_no_values(*request) ? Verb::kList : Verb::kRead;
        KVSTORE_CO_TRY(kv::Records records, co_await read_keys(std::move(keys), verb));
        co_return records.empty()
            ? Status()
            : answer_with_record(call_, *request, std::move(records.front()), *response);
    }
    if (is_empty(range)) {
        co_return Status();
    }
    overlay = overlay != nullptr && overlay->touches(range) ? overlay : nullptr;
    if (request->count_only() && overlay == nullptr) {
        KVSTORE_CO_TRY(const std::uint64_t counted, co_await count(range));
        response->set_count(static_cast<std::int64_t>(counted));
        co_return Status();
    }
    RangeScan rows(call_, *this, *request, overlay);
    co_return co_await rows.run(&range, response);
}

// ---- methods ----

Done range(Call* call, const pb::RangeRequest* request, pb::RangeResponse* response) {
    KVSTORE_CO_TRY(Reading reading, co_await begin_reading(call, request));
    KVSTORE_CO_TRY_OK(co_await reading.snapshot.select(request, /*overlay=*/nullptr, response));
    call->put_header(reading.header_revision(), *response->mutable_header());
    co_return Status();
}

Done stream_range(Call* call) {
    pb::RangeRequest request;
    KVSTORE_CO_TRY_OK(co_await call->read_only(&request));
    KVSTORE_CO_TRY_OK(check_request(request));
    KVSTORE_CO_TRY_OK(check_may_stream(request));
    KVSTORE_CO_TRY(Reading reading, co_await begin_reading(call, &request));
    KeyRange rest = range_of(request.key(), request.range_end());
    std::size_t left = request.limit() > 0 ? static_cast<std::size_t>(request.limit()) : SIZE_MAX;
    pb::RangeStreamResponse message;
    if (request.count_only() || is_empty(rest)) {
        KVSTORE_CO_TRY_OK(co_await reading.snapshot.select(
            &request, /*overlay=*/nullptr, message.mutable_range_response()));
        left = 0;
    }
    for (std::uint64_t count = 0; left > 0;) {
        mvcc::ScanRequest next = first_page_of(rest);
        next.keys_only = needs_no_values(request);
        next.limit = std::min(left, kPageRows);
        KVSTORE_CO_TRY(mvcc::ScanPage page, co_await reading.snapshot.scan(std::move(next)));
        pb::RangeResponse& part = *message.mutable_range_response();
        // As in etcd, a sort target without an order applies to each message.
        RowSelector rows(request);
        for (mvcc::ScanRow& row : page.rows) {
            rows.offer(std::move(row));
        }
        rows.move_into(part);
        count += page.rows.size();
        left = page.has_more ? left - page.rows.size() : 0;
        rest.from = std::move(page.next);
        if (left > 0) {
            KVSTORE_CO_TRY_OK(co_await call->send(&message));
            message.Clear();
        } else if (page.has_more) {
            KVSTORE_CO_TRY(const std::uint64_t unread, co_await reading.snapshot.count(rest));
            part.set_more(true);
            part.set_count(static_cast<std::int64_t>(count + unread));
        } else {
            part.set_count(static_cast<std::int64_t>(count));
        }
    }
    call->put_header(reading.header_revision(),
                     *message.mutable_range_response()->mutable_header());
    co_return co_await call->send(&message);
}

Done hash_keys(Call* call, const pb::HashKVRequest* request, pb::HashKVResponse* response) {
    mvcc::ScanRequest next = first_page_of(range_of({"\0", 1}, {"\0", 1}));
    KVSTORE_CO_TRY_OK(call->check(Verb::kRead, {.from = next.from, .to = next.to}));
    KVSTORE_CO_TRY(const kv::ReplicaStatus status,
                   co_await call->load_status(kv::Consistency::kEventual));
    const Revision at =
        request->revision() > 0 ? revision_of(request->revision()) : status.revision;
    KVSTORE_CO_TRY_OK(check_readable(at, status));
    Snapshot snapshot(*call, at);
    std::uint32_t hash = 0;
    for (bool has_more = true; has_more;) {
        KVSTORE_CO_TRY(mvcc::ScanPage page, co_await snapshot.scan(next));
        for (mvcc::ScanRow& row : page.rows) {
            mvccpb::KeyValue record;
            put_record(std::move(row.key), std::move(row.value), row.record, record);
            hash = crc32c(record.SerializeAsString(), hash);
        }
        has_more = page.has_more;
        next.from = std::move(page.next);
    }
    call->put_header(status.revision, *response->mutable_header());
    response->set_hash(hash);
    response->set_hash_revision(number_of(at));
    response->set_compact_revision(status.read_floor != Revision() ? number_of(status.read_floor)
                                                                   : -1);
    co_return Status();
}

}  // namespace kvstore::etcd
