#include "kv/shard/lease_requests.h"

#include <cstdint>
#include <utility>

#include "kv/shard/local_read.h"
#include "mvcc/claims.h"
#include "mvcc/ledger/ledger.h"

namespace kvstore::kv {
namespace {

constexpr std::size_t kLeasedKeysPageBytes = 2U << 20U;

// A lease has ended only when the log says that its time is up. By the clock alone, a keep that was
// proposed in time could still bring it back.
std::optional<LeaseInfo> find_live_lease(replication::LocalReplica& replica, LeaseId id) {
    const mvcc::Lease* const lease =
        replica.ledger()->leases.find_alive(id, replica.facts().last_stamp.milliseconds());
    if (lease == nullptr) {
        return std::nullopt;
    }
    const std::uint64_t now_ms = replica.now_ms();
    std::uint64_t left_ms = lease->due_ms > now_ms ? lease->due_ms - now_ms : 1;
    // Clients take less than a second for the end, and the next command is going to restart it.
    if (lease->outlasts_outages && replica.ledger()->leases.is_restart_due() && left_ms < 1000) {
        left_ms = lease->ttl_ms;
    }
    return LeaseInfo{.lease = id, .ttl_ms = lease->ttl_ms, .left_ms = left_ms};
}

void add_leased_keys(const mvcc::Lease& lease, ByteView from, std::vector<Bytes>& keys) {
    std::size_t bytes = 0;
    for (auto key = lease.keys.lower_bound(from);
         key != lease.keys.end() && keys.size() < kLeasePageMax && bytes < kLeasedKeysPageBytes;
         ++key) {
        bytes += keys.emplace_back(*key).size();
    }
}

// Such a part may be committed and acknowledged already, while the lease does not list its key yet.
bool is_tied_by_part(const mvcc::Parts& parts, LeaseId lease) {
    for (const auto& [id, part] : parts.all()) {
        for (const mvcc::KeptWrite& write : part.writes) {
            const std::optional<mvcc::Record> record = mvcc::decode_record(write.stored);
            if (record && record->lease == lease) {
                return true;
            }
        }
    }
    return false;
}

}  // namespace

async::Task<Status> GetLease::run(LocalRead* here, Response* response) const {
    *response = find_live_lease(here->replica(), lease);
    co_return Status();
}

async::Task<Status> ListLeases::run(LocalRead* here, Response* response) const {
    const auto& all = here->replica().ledger()->leases.all();
    for (auto at = all.upper_bound(after); at != all.end() && response->size() < kLeasePageMax;
         ++at) {
        if (const auto lease = find_live_lease(here->replica(), at->first)) {
            response->push_back(*lease);
        }
    }
    co_return Status();
}

async::Task<Status> ListLeasedKeys::run(LocalRead* here, Response* response) const {
    const mvcc::Ledger& ledger = *here->replica().ledger();
    if (is_tied_by_part(ledger.parts, lease)) {
        co_return mvcc::locked_status();
    }
    response->revision = here->replica().revision();
    if (const mvcc::Lease* const found = ledger.leases.find(lease)) {
        add_leased_keys(*found, from, response->keys);
    }
    if (is_for_delete) {
        KVSTORE_CO_TRY(const std::size_t count,
                       co_await count_deletable(here->shard(), &response->keys));
        response->keys.resize(count);
    }
    co_return Status();
}

async::Task<Result<std::size_t>> count_deletable(ShardHandle shard,
                                                 const std::vector<Bytes>* keys) {
    constexpr std::size_t kRecordBytesMax = 4U << 20U;
    if (keys->size() <= 1) {
        co_return keys->size();
    }
    std::size_t count = 0;
    replication::ViewWork measure =
        [keys, &count](storage::View* view, const replication::ReplicaFacts& /*facts*/) -> Status {
        for (std::size_t bytes = 0; count < keys->size(); ++count) {
            ByteView stored;
            KVSTORE_TRY(const bool found,
                        view->find(storage::Table::kCurrent, (*keys)[count], &stored));
            bytes += found ? stored.size() : 0;
            if (bytes > kRecordBytesMax && count > 0) {
                break;
            }
        }
        return {};
    };
    KVSTORE_CO_TRY_OK(co_await shard->group().read(std::move(measure)));
    KVSTORE_CO_TRY_OK(check_is_here(*shard));
    co_return count;
}

}  // namespace kvstore::kv
