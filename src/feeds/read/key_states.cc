#include "feeds/read/key_states.h"

#include <algorithm>

#include "collection/header.h"
#include "env/retry.h"
#include "feeds/base/shared.h"
#include "kv/shard/key_requests.h"
#include "kv/shard/replica_requests.h"
#include "kv/types/lineage.h"
#include "mvcc/page_key.h"

namespace kvstore::feeds {
namespace {

async::Task<Result<mvcc::ScanPage>> scan(kv::Kv* kv,
                                         kv::ShardHandle shard,
                                         mvcc::ScanRequest request) {
    const kv::Inside inside = kv->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    // A shard that was never written is at revision 0, which a scan takes for "now".
    if (request.as_of == Revision() || (!request.to.empty() && request.from >= request.to)) {
        co_return mvcc::ScanPage();
    }
    const kv::CallContext context{.deadline = kv->deadline_after(kCallTimeout)};
    kv::ScanRange page_read{std::move(request)};
    Result<mvcc::ScanPage> page =
        co_await kv->shard_client().read(context, std::move(shard), std::move(page_read));
    KVSTORE_CO_TRY_OK(without_move(page.status()));
    co_return page;
}

// The first key whose hidden rows a scan that stopped at `next` may not have read.
Bytes first_unread(ByteView next) {
    const std::optional<mvcc::PageName> page = mvcc::parse_page_key(next);
    if (!page) {
        return Bytes(next);
    }
    return page->address.id == 0 ? page->owner : page->owner + '\0';
}

Status add_hidden_rows(const mvcc::ScanPage& hidden, std::vector<KeyState>& keys) {
    for (const mvcc::ScanRow& row : hidden.rows) {
        std::optional<mvcc::PageName> page = mvcc::parse_page_key(row.key);
        if (!page || page->address.id != 0) {
            continue;
        }
        if (keys.empty() || keys.back().key != page->owner) {
            keys.push_back({.key = std::move(page->owner)});
        }
        KeyState& state = keys.back();
        if (page->address.number == mvcc::kCursorPage.number) {
            state.cursor_revision = row.record.mod_revision;
            continue;
        }
        if (page->address.number == mvcc::kConflictPage.number) {
            KVSTORE_TRY(state.conflict, decode_fields<mvcc::LinkConflict>(row.value, "a conflict"));
            state.conflict_row = row.record;
            continue;
        }
        state.stored = mvcc::decode_stamp(row.value, row.record.mod_revision);
        state.stored_at = row.record.version;
        if (!state.stored) {
            return {Code::kCorruption, "a link stamp is unreadable"};
        }
    }
    return {};
}

// Both are in the order of their keys. Drops the hidden rows from `end` on.
std::vector<KeyState> join_rows(std::vector<KeyState> hidden,
                                std::vector<mvcc::ScanRow> rows,
                                ByteView end) {
    std::vector<KeyState> keys;
    keys.reserve(std::max(hidden.size(), rows.size()));
    auto next = hidden.begin();
    for (mvcc::ScanRow& row : rows) {
        while (next != hidden.end() && next->key <= row.key) {
            keys.push_back(std::move(*next++));
        }
        if (keys.empty() || keys.back().key != row.key) {
            keys.push_back({.key = std::move(row.key)});
        }
        keys.back().value = std::move(row.value);
        keys.back().record = row.record;
    }
    while (next != hidden.end() && (end.empty() || next->key < end)) {
        keys.push_back(std::move(*next++));
    }
    return keys;
}

}  // namespace

Status without_move(const Status& status) {
    return status.code() == Code::kMoved
               ? Status(Code::kUnavailable, "a shard was split or merged; try again")
               : status;
}

Result<kv::ShardHandle> find_shard(kv::Kv& kv, ShardId id) {
    kv::ShardHandle shard = kv.keyspaces().find_shard(id);
    if (shard != nullptr && !shard->is_gone()) {
        return shard;
    }
    const auto& cluster = kv.view()->metadata.cluster;
    return cluster && id >= cluster->next_shard_id ? without_move(mvcc::moved_status())
                                                   : kv::parent_removed_status();
}

async::Task<Result<KeyPage>> read_keys(kv::Kv* kv,
                                       kv::ShardHandle shard,
                                       Revision revision,
                                       KeyQuery query) {
    Bytes end(shard->end_of(query.to));
    mvcc::ScanRequest request{.limit = std::max<std::size_t>(query.limit, 4),
                              .bytes_max = std::max<std::size_t>(query.bytes_max, 256U << 10U),
                              .as_of = revision};
    std::vector<KeyState> hidden;
    if (query.has_stamps) {
        mvcc::PageRange pages = mvcc::pages_of(query.from, end);
        request.from = std::move(pages.from);
        request.to = std::move(pages.to);
        request.shows_pages = true;
        KVSTORE_CO_TRY(const mvcc::ScanPage page, co_await scan(kv, shard, request));
        KVSTORE_CO_TRY_OK(add_hidden_rows(page, hidden));
        end = page.has_more ? first_unread(page.next) : end;
    }
    mvcc::ScanPage records;
    if (query.records != KeyQuery::Records::kNone) {
        request = {.from = query.from,
                   .to = end,
                   .keys_only = query.records == KeyQuery::Records::kWithoutValues,
                   .limit = query.limit,
                   .bytes_max = query.bytes_max,
                   .as_of = revision};
        KVSTORE_CO_TRY(records, co_await scan(kv, shard, request));
        end = records.has_more ? records.next : end;
    }
    KeyPage page{.shard = shard->id(),
                 .revision = revision,
                 .keys = join_rows(std::move(hidden), std::move(records.rows), end)};
    if (end != query.to) {
        page.next = std::move(end);
    }
    co_return page;
}

async::Task<Result<KeyPage>> read_newest_keys(kv::Kv* kv,
                                              kv::KeyspaceHandle keyspace,
                                              KeyQuery query) {
    const kv::Inside inside = kv->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    const async::Deadline deadline = kv->deadline_after(kCallTimeout);
    env::Retry retry(kv->env(), {.deadline = deadline});
    for (;;) {
        KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
        const kv::ShardHandle shard = keyspace->shard_of(query.from);
        const auto now = co_await kv->shard_client().read(
            kv::internal_call(deadline), shard, kv::GetRevisions());
        if (now.ok()) {
            co_return co_await read_keys(kv, shard, now->revision, std::move(query));
        }
        const bool tries_again = co_await retry.wait_if(now.status().code() == Code::kMoved);
        if (!tries_again) {
            co_return without_move(now.status());
        }
    }
}

async::Task<Result<std::optional<mvcc::WholeCollection>>> read_collection(
    kv::Kv* kv, ShardId shard, Revision revision, const KeyState* key, std::size_t bytes_max) {
    KVSTORE_CO_TRY(const kv::ShardHandle holder, find_shard(*kv, shard));
    mvcc::WholeCollection whole{.header = key->value};
    const std::uint64_t id = collection::id_of(key->value);
    mvcc::ScanRequest request{.bytes_max = 1U << 20U, .as_of = revision, .shows_pages = true};
    mvcc::make_page_key(key->key, {.id = id, .number = 1}, request.from);
    mvcc::make_page_key(key->key, {.id = id, .number = UINT64_MAX}, request.to);
    std::size_t bytes = whole.header.size();
    for (bool has_more = id != 0; has_more && bytes <= bytes_max;) {
        KVSTORE_CO_TRY(mvcc::ScanPage page, co_await scan(kv, holder, request));
        for (mvcc::ScanRow& row : page.rows) {
            bytes += row.value.size() + (2 * kVarintBytesMax);
            whole.pages.emplace_back(mvcc::address_of(row.key).number, std::move(row.value));
        }
        has_more = page.has_more;
        request.from = std::move(page.next);
    }
    co_return bytes <= bytes_max ? std::optional(std::move(whole)) : std::nullopt;
}

async::Task<Result<mvcc::ScanPage>> read_hidden_rows(kv::Kv* kv,
                                                     ShardId shard,
                                                     mvcc::ScanRequest request) {
    KVSTORE_CO_TRY(kv::ShardHandle holder, find_shard(*kv, shard));
    request.shows_pages = true;
    co_return co_await scan(kv, std::move(holder), std::move(request));
}

}  // namespace kvstore::feeds
