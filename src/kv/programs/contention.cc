#include "kv/programs/contention.h"

#include <utility>

#include "base/hash.h"
#include "kv/shard/advisory_lock_table.h"

namespace kvstore::kv {
namespace {

constexpr Duration kAdvisoryLockTimeout =
    AdvisoryLockTable::kWaitMax + std::chrono::milliseconds(200);
constexpr Duration kAdvisoryLockPause = std::chrono::seconds(10);

async::Task<void> release_lock(ShardClient* client, ShardId shard, std::uint64_t id) {
    const CallContext context = internal_call(client->core().deadline_after(kAdvisoryLockTimeout));
    const TakeAdvisoryLock request{.id = id};
    static_cast<void>(co_await client->read(context, shard, request));
}

}  // namespace

std::uint64_t hash_of_key(const Keyspace& keyspace, ByteView key) {
    return hash64(key, keyspace.info().shard.value());
}

void ContendedKeys::note(std::span<const std::uint64_t> hashes,
                         Precaution needed,
                         MonotonicTime now) {
    for (const std::uint64_t hash : hashes) {
        Entry& entry = entries_[hash % entries_.size()];
        if (entry.hash != hash) {
            entry = Entry();
            entry.hash = hash;
        }
        entry.advisory_lock_until = now + kAdvisoryLockMemory;
        if (needed == Precaution::kReadLock) {
            entry.read_lock_until = now + kReadLockMemory;
        }
    }
}

Precaution ContendedKeys::needed_for(std::uint64_t hash, MonotonicTime now) const {
    const Entry& entry = entries_[hash % entries_.size()];
    if (entry.hash != hash || entry.advisory_lock_until <= now) {
        return Precaution::kNone;
    }
    return entry.read_lock_until > now ? Precaution::kReadLock : Precaution::kAdvisoryLock;
}

AdvisoryLock::~AdvisoryLock() {
    if (shard_ != ShardId()) {
        client_.core().gate().spawn(release_lock(&client_, shard_, id_));
    }
}

async::Task<void> AdvisoryLock::take(const Keyspace* keyspace,
                                     std::vector<std::uint64_t> hashes,
                                     ContendedKeys* contended) {
    CoreContext& core = client_.core();
    const env::Clock& clock = core.env().clock;
    if (hashes.empty() || core.level() < kAdvisoryLockLevel ||
        clock.now() < contended->advisory_locks_paused_until) {
        co_return;
    }
    shard_ = keyspace->shards().front()->id();
    id_ = core.env().entropy.next();
    const CallContext context = internal_call(core.deadline_after(kAdvisoryLockTimeout));
    const TakeAdvisoryLock request{.id = id_, .key_hashes = std::move(hashes)};
    const auto taken = co_await client_.read(context, shard_, request);
    if (taken.ok() && taken->has_waited) {
        contended->note(request.key_hashes, Precaution::kAdvisoryLock, clock.now());
    } else if (taken.status().code() == Code::kDeadlineExceeded) {
        contended->advisory_locks_paused_until = clock.now() + kAdvisoryLockPause;
    }
}

}  // namespace kvstore::kv
