#include "kv/txn/internal/divided_read.h"

#include <algorithm>
#include <map>

#include "kv/planted_bugs.h"
#include "kv/shard/internal/read_lock.h"
#include "kv/shard/internal/read_place.h"
#include "kv/txn/internal/key_lists.h"
#include "mvcc/claims.h"

namespace kvstore::kv {
namespace {

constexpr std::uint32_t kReadsWithoutLock = 3;

std::vector<ShardLook> divide_keys(const Keyspace& keyspace, const std::vector<Bytes>& keys) {
    std::vector<ShardLook> looks;
    std::map<ShardId, std::size_t> found;
    for (std::size_t i = 0; i < keys.size(); ++i) {
        const ShardHandle& shard = keyspace.shard_of(keys[i]);
        const auto [place, is_new] = found.try_emplace(shard->id(), looks.size());
        if (is_new) {
            looks.push_back({.shard = shard});
        }
        looks[place->second].keys.push_back(keys[i]);
        looks[place->second].places.push_back(i);
    }
    return looks;
}

// Fills `looks`. Returns: false, and leaves them, if the second look has found a change.
async::Task<Result<bool>> try_looks(ShardClient* client,
                                    const CallContext* context,
                                    std::vector<ShardLook>* looks,
                                    std::size_t values_bytes_max,
                                    bool looks_twice) {
    KeyLists lists(*client);
    for (const ShardLook& look : *looks) {
        KeyList& list = lists.add(look.shard);
        list.keys.assign(look.keys.begin(), look.keys.end());
        list.values_bytes_max = values_bytes_max;
        list.may_have_changed = looks_twice;
    }
    co_await lists.read(context);
    std::size_t bytes = 0;
    for (const KeyList& list : lists.all()) {
        KVSTORE_CO_TRY_OK(list.status);
        bytes += list.value_bytes();
    }
    if (bytes > values_bytes_max) {
        co_return too_many_values(values_bytes_max);
    }
    co_await lists.recheck(context->deadline);
    for (const KeyList& list : lists.all()) {
        KVSTORE_CO_TRY_OK(list.status);
    }
    if (std::ranges::any_of(lists.all(), &KeyList::may_have_changed)) {
        co_return false;
    }
    for (std::size_t i = 0; i < looks->size(); ++i) {
        ShardLook& look = (*looks)[i];
        KeyList& list = lists.all()[i];
        context->note_seen(look.shard->id(), list.revision);
        look.revision = is_linearizable(context->consistency) ? list.revision : Revision();
        for (std::size_t at = 0; at < look.keys.size(); ++at) {
            look.records.push_back(list.take(at));
        }
    }
    co_return true;
}

}  // namespace

async::Task<Result<std::vector<ShardLook>>> look_at_keys(ShardClient* reader,
                                                         const CallContext* context,
                                                         KeyspaceHandle keyspace,
                                                         const std::vector<Bytes>* keys,
                                                         std::size_t values_bytes_max) {
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    std::vector<ShardLook> looks = divide_keys(*keyspace, *keys);
    const bool looks_twice = looks.size() > 1 && reader->core().check_level().ok() &&
                             is_linearizable(context->consistency) &&
                             !planted_bug(bugs::kTxnSkipsSecondLook);
    CallContext looking = *context;
    for (TransactionRetry retry(reader->proposer(), context->deadline);;) {
        std::optional<ReadLock> read_lock;
        if (retry.count() >= kReadsWithoutLock) {
            read_lock.emplace(reader->proposer(), retry, context->deadline);
            for (const ShardLook& look : looks) {
                read_lock->add(look.shard->id(), read_claims(look.keys));
            }
            static_cast<void>(co_await read_lock->wait());  // the second look decides either way
        }
        KVSTORE_CO_TRY(const bool stand,
                       co_await try_looks(reader, &looking, &looks, values_bytes_max, looks_twice));
        if (stand) {
            co_return looks;
        }
        read_lock.reset();
        looking.loan = nullptr;  // the next records take the place of these
        KVSTORE_CO_TRY_OK(co_await retry.pause(mvcc::locked_status()));
    }
}

Records take_records(std::vector<ShardLook>& looks, std::size_t count) {
    Records records(count);
    std::size_t next = 0;
    for (ShardLook& look : looks) {
        for (std::size_t i = 0; i < look.places.size(); ++i) {
            const bool is_mixed = planted_bug(bugs::kKvReadManyMixesShards);
            records[is_mixed ? next++ : look.places[i]] = std::move(look.records[i]);
        }
    }
    return records;
}

}  // namespace kvstore::kv
