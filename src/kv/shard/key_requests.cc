#include "kv/shard/key_requests.h"

#include <algorithm>
#include <span>
#include <utility>

#include "kv/shard/local_read.h"
#include "replication/host/shown_end.h"

namespace kvstore::kv {
namespace {

// Another node may have routed the keys by an outdated map.
Status check_key_range(const LocalRead& here, std::span<const Bytes> keys) {
    const auto is_inside = [&here](const Bytes& key) {
        return here.shard()->contains(key);
    };
    if (here.is_for_peer() && !std::ranges::all_of(keys, is_inside)) {
        return {Code::kUnavailable, "the shard's key range has changed; retry"};
    }
    return {};
}

// The part of a loan that one request has taken. A pass over its keys frees the copies of the last.
struct Borrowed {
    Status raise_to(std::size_t wanted) {
        const std::size_t before = std::exchange(bytes, std::max(bytes, wanted));
        return borrow(loan, bytes - before);
    }

    env::ReadLoan* loan = nullptr;
    std::size_t bytes = 0;
};

// Copies the records that `find` returns. Stops at the first key that needs a wait.
template <typename Find>
Status copy_records(const GetKeys& request, Borrowed& borrowed, Find find, Records& to) {
    to.clear();
    to.reserve(request.keys.size());
    std::size_t bytes = 0;
    for (const Bytes& key : request.keys) {
        mvcc::Record record;
        KVSTORE_TRY(const storage::Lookup lookup, find(key, &record));
        if (lookup == storage::Lookup::kMustWait) {
            break;
        }
        std::optional<OwnedRecord>& copy = to.emplace_back();
        if (lookup == storage::Lookup::kFound) {
            bytes += record.value.size();
            if (bytes > request.values_bytes_max) {
                return too_many_values(request.values_bytes_max);
            }
            KVSTORE_TRY_OK(borrowed.raise_to(bytes));
            copy = OwnedRecord::copy_of(record);
        }
    }
    return {};
}

Status borrow_for_page(env::ReadLoan* loan, const mvcc::ScanPage& page) {
    std::size_t bytes = 0;
    for (const mvcc::ScanRow& row : page.rows) {
        bytes += row.key.size() + row.value.size();
    }
    return borrow(loan, bytes);
}

}  // namespace

async::Task<Status> GetKey::run(LocalRead* here, Response* response) const {
    KVSTORE_CO_TRY_OK(check_key_range(*here, std::span(&key, 1)));
    if (as_of != Revision()) {
        mvcc::ScanRequest only{.from = key, .to = key + '\0', .as_of = as_of};
        KVSTORE_CO_TRY(
            mvcc::ScanPage page,
            co_await here->replica().scan_past(std::move(only), here->context().deadline));
        for (mvcc::ScanRow& row : page.rows) {
            *response = OwnedRecord{.value = std::move(row.value), .record = row.record};
        }
        here->note_seen(as_of);
        co_return Status();
    }
    const LocalRead::ExpiryCheck expiry = here->expiry_check();
    replication::LoadedRecord found{.record = {}, .revision = here->replica().revision()};
    Bytes stored;
    storage::Lookup lookup = here->replica().find(key, /*now_ms=*/0, &found.record.emplace());
    if (lookup == storage::Lookup::kMustWait && !here->must_check_locks()) {
        KVSTORE_CO_TRY(found, co_await here->replica().load(key, /*now_ms=*/0, &stored));
        KVSTORE_CO_TRY_OK(here->shard()->check_not_gone());
        lookup = found.record ? storage::Lookup::kFound : storage::Lookup::kAbsent;
    }
    lookup = lookup == storage::Lookup::kFound ? expiry.of(*found.record) : lookup;
    if (lookup == storage::Lookup::kMustWait) {
        const GetKeys as_list{.keys = {key}};
        Records records;
        KVSTORE_CO_TRY_OK(co_await as_list.run(here, &records));
        *response = std::move(records.front());
        co_return Status();
    }
    here->note_seen(found.revision);
    if (lookup == storage::Lookup::kFound) {
        replication::show_end(*found.record, here->shard()->group());
        *response = OwnedRecord::copy_of(*found.record);
    }
    co_return Status();
}

async::Task<Status> GetKeys::run(LocalRead* here, Response* response) const {
    KVSTORE_CO_TRY_OK(check_key_range(*here, keys));
    Borrowed borrowed{.loan = here->context().loan};
    const bool is_in_memory = co_await here->replica().bring(&keys);
    KVSTORE_CO_TRY_OK(here->shard()->check_not_gone());
    if (is_in_memory) {
        const auto find = [here, expiry = here->expiry_check()](
                              ByteView key, mvcc::Record* record) -> Result<storage::Lookup> {
            const storage::Lookup lookup = here->replica().find(key, /*now_ms=*/0, record);
            return lookup == storage::Lookup::kFound ? expiry.of(*record) : lookup;
        };
        KVSTORE_CO_TRY_OK(copy_records(*this, borrowed, find, *response));
        here->note_seen(here->replica().revision());
    }
    if (!is_in_memory || response->size() < keys.size()) {
        LocalRead::ViewReader read = [&](storage::View* view, const mvcc::RecordReader& records) {
            const auto find = [&](ByteView key, mvcc::Record* record) {
                return records.find(*view, key, *record);
            };
            return copy_records(*this, borrowed, find, *response);
        };
        KVSTORE_CO_TRY_OK(co_await here->read_view(&keys, std::move(read)));
    }
    for (std::optional<OwnedRecord>& found : *response) {
        if (found) {
            replication::show_end(found->record, here->shard()->group());
        }
    }
    co_return Status();
}

async::Task<Status> ScanRange::run(LocalRead* here, Response* response) const {
    const CallContext& context = here->context();
    mvcc::ScanRequest request = range;
    request.now_ms = range.now_ms != 0 ? range.now_ms : here->now_ms();
    request.limit = here->core().limits().page_rows(range.limit);
    if (range.as_of != Revision()) {
        KVSTORE_CO_TRY(*response, co_await here->replica().scan_past(request, context.deadline));
        KVSTORE_CO_TRY_OK(here->shard()->check_not_gone());
        KVSTORE_CO_TRY_OK(borrow_for_page(context.loan, *response));
    } else {
        LocalRead::RowsRead read = [&] {
            return here->replica().read([&](storage::View* view, const auto& /*facts*/) -> Status {
                KVSTORE_TRY(*response, mvcc::Shard::scan(view, request));
                return borrow_for_page(context.loan, *response);
            });
        };
        KVSTORE_CO_TRY_OK(co_await here->read_range(range.from, range.to, std::move(read)));
    }
    here->note_seen(response->revision);
    for (mvcc::ScanRow& row : response->rows) {
        replication::show_end(row.record, here->shard()->group());
    }
    co_return Status();
}

async::Task<Status> CountKeys::run(LocalRead* here, Response* response) {
    const replication::ReplicaFacts facts = here->replica().facts();
    *response = facts.key_count;
    if (facts.is_in_command) {
        replication::ViewWork count = [response](storage::View* /*view*/, const auto& after) {
            *response = after.key_count;
            return Status();
        };
        co_return co_await here->replica().read(std::move(count));
    }
    co_return Status();
}

}  // namespace kvstore::kv
