#include "simulation/internal/transactions/lease_clients.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace kvstore::simulation::internal::transactions {
namespace {

constexpr std::uint32_t kHoldersMax = 2;

async::Task<Result<kv::LeaseId>> grant_here(Desk desk, std::uint64_t ttl_ms) {
    co_return co_await desk.kv->leases().grant(desk.context, desk.keyspace, ttl_ms);
}

// The next three return whether the lease was alive.

async::Task<Result<bool>> keep_here(Desk desk, kv::LeaseId lease) {
    const std::vector<kv::LeaseId> leases{lease};
    KVSTORE_CO_TRY(const std::vector<std::uint64_t> spans,
                   co_await desk.kv->leases().keep(desk.context, desk.keyspace, leases));
    if (spans.size() != 1) {
        co_return oddity("the number of results differs from the number of leases");
    }
    co_return spans.front() != 0;
}

Result<bool> was_alive(const Status& status) {
    if (status.ok() || status.code() == Code::kNoLease) {
        return status.ok();
    }
    return status;
}

async::Task<Result<bool>> revoke_here(Desk desk, kv::LeaseId lease) {
    const Status revoked = co_await desk.kv->leases().revoke(desk.context, desk.keyspace, lease);
    co_return was_alive(revoked);
}

async::Task<Result<bool>> look_here(Desk desk, kv::LeaseId lease) {
    const auto facts = co_await desk.kv->leases().describe(desk.context, desk.keyspace, lease);
    co_return was_alive(facts.status());
}

async::Task<Result<Values>> list_keys_here(Desk desk, kv::LeaseId lease) {
    Values values;
    for (Bytes from;;) {
        KVSTORE_CO_TRY(
            const std::vector<Bytes> page,
            co_await desk.kv->leases().list_keys(desk.context, desk.keyspace, lease, from));
        if (page.empty()) {
            co_return values;
        }
        for (const Bytes& key : page) {
            values.emplace(key, Bytes());
        }
        from = page.back() + '\0';
    }
}

// A call that finds the lease ended has done nothing, and has seen that.
void note_lease_call(const Reply<bool>& done,
                     std::vector<history::Call>& calls,
                     history::LeaseLife& life) {
    calls.push_back(done.call);
    if (done.result.ok()) {
        life.sightings.push_back({done.call, *done.result});
        calls.back().outcome = *done.result ? history::Outcome::kOk : history::Outcome::kFailed;
    }
}

void note_leased_keys(const Reply<Values>& read, history::LeaseLife& life) {
    for (history::LeasedKey& key : life.keys) {
        key.sightings.push_back({read.call, read.result.ok() && read.result->contains(key.key)});
    }
}

}  // namespace

async::Task<void> LeaseClients::begin_one() {
    if (holder_count_ < kHoldersMax) {
        ++holder_count_;
        caller_.spawn(hold());
    }
    co_return;
}

async::Task<void> LeaseClients::hold() {
    const std::uint64_t ttl_ms = caller_.random().between(kv::kLeaseMsMin, 2'500);
    const Terms terms{.name = "a grant"};
    const auto granted = co_await caller_.call(terms, grant_here, ttl_ms);
    if (granted.result.ok()) {
        held_.push_back({.id = *granted.result,
                         .number = held_.size(),
                         .life = {.name = kv::lease_text(*granted.result),
                                  .ttl = std::chrono::milliseconds(ttl_ms),
                                  .grant = granted.call}});
        co_await live(&held_.back());
    }
    --holder_count_;
}

async::Task<void> LeaseClients::live(Held* held) {
    Random& random = caller_.random();
    const Duration ttl = held->life.ttl;
    co_await tie_keys(held);
    for (std::uint64_t left = random.below(4); left > 0 && !caller_.is_stopping(); --left) {
        // Sometimes at the very end, or too late.
        co_await caller_.sleep(caller_.some(ttl / 3, ttl * 21 / 20));
        const Terms terms{.name = "a keep"};
        const auto kept = co_await caller_.call(terms, keep_here, held->id);
        note_lease_call(kept, held->life.keeps, held->life);
        co_await (random.chance(1, 3) ? tie_keys(held) : look(held));
    }
    if (caller_.is_stopping()) {
        co_return;
    }
    if (random.chance(1, 3)) {
        if (random.chance(1, 2)) {
            caller_.spawn(tie_keys(held));
        }
        const Terms terms{.name = "a revocation"};
        const auto revoked = co_await caller_.call(terms, revoke_here, held->id);
        note_lease_call(revoked, held->life.revokes, held->life);
        co_await look(held);
        co_await tie_keys(held);
        co_await look(held);
        co_return;
    }
    co_await caller_.sleep(ttl * 9 / 10);
    co_await look(held);
    co_await caller_.sleep(ttl / 10 + kLateMax);
    co_await look(held);
}

async::Task<void> LeaseClients::tie_keys(Held* held) {
    std::vector<history::LeasedKey>& keys = held->life.keys;
    const std::size_t first = keys.size();
    const auto owned = std::make_shared<OwnedCommand>();
    for (std::uint64_t left = caller_.random().between(1, 3); left > 0; --left) {
        const Bytes key = key_of(caller_.any_shard(), Family::kLeased, held->number, keys.size());
        owned->add(mvcc::OperationKind::kPut, key, "1").lease = held->id;
        keys.push_back({.key = key, .put = {}});
    }
    const auto done = co_await execute(&caller_, owned);
    for (std::size_t i = 0; i < owned->command.operations.size(); ++i) {
        keys[first + i].put = done.call;
    }
    if (done.result.status().code() == Code::kNoLease) {
        history::Call told = done.call;
        told.outcome = history::Outcome::kOk;
        held->life.sightings.push_back({told, false});
    }
}

async::Task<void> LeaseClients::look(Held* held) {
    const Terms terms{.name = "a read of a lease", .may_be_hasty = false};
    const std::uint64_t way = caller_.random().below(6);
    if (way == 0) {
        const auto done = co_await caller_.call(terms, look_here, held->id);
        held->life.sightings.push_back({done.call, done.result.ok() && *done.result});
        co_return;
    }
    std::vector<Bytes> keys(held->life.keys.size());
    std::ranges::transform(held->life.keys, keys.begin(), &history::LeasedKey::key);
    auto reading = way == 1 ? caller_.call(terms, list_keys_here, held->id)
                            : caller_.call(terms, get_keys, std::move(keys));
    const auto read = co_await std::move(reading);
    note_leased_keys(read, held->life);
}

history::CheckReport LeaseClients::judge(const Reply<Values>& end,
                                         const history::LeaseOptions& options) const {
    std::vector<history::LeaseLife> lives;
    for (const Held& held : held_) {
        note_leased_keys(end, lives.emplace_back(held.life));
    }
    return history::check_leases(lives, options);
}

}  // namespace kvstore::simulation::internal::transactions
