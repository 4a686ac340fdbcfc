#include "kv/shard/transaction_requests.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "kv/shard/local_read.h"
#include "mvcc/ledger/ledger.h"

namespace kvstore::kv {
namespace {

// Nullopt: the key is absent at `now_ms`.
async::Task<Result<std::optional<Revision>>> load_revision(ShardHandle shard,
                                                           const Bytes* key,
                                                           std::uint64_t now_ms) {
    mvcc::Record record;
    const storage::Lookup found = shard->group().find(*key, now_ms, &record);
    if (found != storage::Lookup::kMustWait) {
        co_return found == storage::Lookup::kFound ? std::optional(record.mod_revision)
                                                   : std::nullopt;
    }
    Bytes stored;
    auto loading = co_await shard->group().load(*key, now_ms, &stored);
    KVSTORE_CO_TRY_OK(check_is_here(*shard));
    KVSTORE_CO_TRY(const replication::LoadedRecord loaded, std::move(loading));
    co_return loaded.record ? std::optional(loaded.record->mod_revision) : std::nullopt;
}

async::Task<Result<bool>> is_key_unchanged(ShardHandle shard, const Bytes* key, Revision since) {
    KVSTORE_CO_TRY(const auto revision, co_await load_revision(shard, key, /*now_ms=*/0));
    co_return revision ? *revision <= since
                       : !shard->group().ledger()->deletions.may_have_gone_after(*key, since);
}

// A part also locks the keys with a lifetime that it only reads. Until the first of them runs out,
// such a lock changes nothing for another reader.
bool may_be_written(const mvcc::Parts& parts,
                    const std::vector<txn::Claim>& reads,
                    std::uint64_t now_ms) {
    txn::LockTable read;
    for (const txn::Id id : parts.locks().find_in_the_way(reads)) {
        const mvcc::PreparedPart& part = *parts.find(id);
        if (part.head.lapses_ms <= now_ms) {
            return true;
        }
        if (read.empty()) {
            read.add(txn::Id(), reads);
        }
        for (const mvcc::KeptWrite& write : part.writes) {
            if (read.is_in_the_way(txn::Claim{.key = write.key, .is_write = true})) {
                return true;
            }
        }
    }
    return false;
}

// Rows that are unchanged after the locks were looked at were so then too.
async::Task<Result<bool>> is_unchanged(ShardHandle shard, const CheckUnchanged* request) {
    for (const Bytes& key : request->expiring) {
        KVSTORE_CO_TRY(const auto alive,
                       co_await load_revision(shard, &key, shard->group().now_ms()));
        if (!alive) {
            co_return false;
        }
    }
    std::vector<txn::Claim> claims = read_claims(request->keys);
    for (const CheckUnchanged::Range& range : request->ranges) {
        claims.push_back({.key = range.from, .end = range.to, .is_range = true});
        shard->group().ledger()->deleted_keys.expect_questions();
    }
    if (may_be_written(shard->group().ledger()->parts, claims, shard->group().now_ms())) {
        co_return false;
    }
    if (shard->group().revision() == request->since) {
        co_return true;
    }
    for (const Bytes& key : request->keys) {
        KVSTORE_CO_TRY(const bool is_same, co_await is_key_unchanged(shard, &key, request->since));
        if (!is_same) {
            co_return false;
        }
    }
    bool has_same_sums = true;
    for (std::size_t i = 0; i < request->ranges.size() && has_same_sums; ++i) {
        replication::ViewWork check =
            [&has_same_sums, &range = request->ranges[i], now = shard->group().now_ms()](
                storage::View* view, const replication::ReplicaFacts& facts) -> Status {
            const mvcc::ScanRequest request{.from = range.from, .to = range.to, .now_ms = now};
            KVSTORE_TRY(const std::uint64_t sum,
                        mvcc::sum_range(view, request, facts.cleared_below));
            has_same_sums = sum == range.sum;
            return {};
        };
        KVSTORE_CO_TRY_OK(co_await shard->group().read(std::move(check)));
        KVSTORE_CO_TRY_OK(check_is_here(*shard));
    }
    const auto has_lost_key = [&](const CheckUnchanged::Range& range) {
        return shard->group().ledger()->deleted_keys.may_have_lost_after(
            range.from, range.to, request->since);
    };
    co_return has_same_sums &&
        (!request->checks_deletes || std::ranges::none_of(request->ranges, has_lost_key));
}

}  // namespace

async::Task<Status> CheckUnchanged::run(LocalRead* here, Response* response) const {
    KVSTORE_CO_TRY_OK(co_await GetRevisions::run(here, response));
    KVSTORE_CO_TRY(response->is_unchanged, co_await is_unchanged(here->shard(), this));
    co_return Status();
}

async::Task<Status> GetDecision::run(LocalRead* here, Response* response) const {
    const mvcc::CommitDecision* const decision =
        here->replica().ledger()->decisions.find(transaction);
    if (decision != nullptr && decision->is_committed()) {
        *response = {.is_committed = true, .participants = decision->mark};
    }
    co_return Status();
}

}  // namespace kvstore::kv
