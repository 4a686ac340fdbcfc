#include "kv/shard/advisory_lock_table.h"

#include <algorithm>
#include <utility>

#include "kv/shard/local_read.h"

namespace kvstore::kv {
namespace {

bool have_common_key(const std::vector<std::uint64_t>& sorted,
                     const std::vector<std::uint64_t>& other) {
    return std::ranges::any_of(
        other, [&sorted](std::uint64_t hash) { return std::ranges::binary_search(sorted, hash); });
}

}  // namespace

async::Task<Status> TakeAdvisoryLock::run(LocalRead* here, Response* response) const {
    AdvisoryLockTable& advisory_locks = here->client().advisory_locks();
    if (key_hashes.empty()) {
        advisory_locks.end(id);
    } else {
        response->has_waited = co_await advisory_locks.take(id, key_hashes);
    }
    co_return Status();
}

async::Task<bool> AdvisoryLockTable::take(std::uint64_t id, std::vector<std::uint64_t> key_hashes) {
    end(id);  // the request may be a repeat
    if (locks_.size() >= kLocksMax) {
        co_return true;
    }
    std::ranges::sort(key_hashes);
    async::OneShot<bool> begun(env_.scheduler);
    locks_.push_back({.id = id,
                      .key_hashes = std::move(key_hashes),
                      .waiter = &begun,
                      .deadline = env_.clock.now() + kWaitMax});
    grant_due_locks();
    const bool must_wait = !begun.is_set();
    co_await begun;
    co_return must_wait;
}

void AdvisoryLockTable::end(std::uint64_t id) {
    if (const auto lock = std::ranges::find(locks_, id, &AdvisoryLock::id); lock != locks_.end()) {
        if (lock->waiter != nullptr) {
            lock->waiter->set(/*value=*/true);
        }
        locks_.erase(lock);
    }
    grant_due_locks();
}

void AdvisoryLockTable::grant_due_locks() {
    const MonotonicTime now = env_.clock.now();
    std::erase_if(locks_, [now](const AdvisoryLock& lock) {
        return lock.waiter == nullptr && lock.deadline <= now;
    });
    bool has_waiter = false;
    for (auto lock = locks_.begin(); lock != locks_.end(); ++lock) {
        const auto is_in_the_way = [&lock](const AdvisoryLock& earlier) {
            return have_common_key(earlier.key_hashes, lock->key_hashes);
        };
        if (lock->waiter != nullptr &&
            (lock->deadline <= now || std::none_of(locks_.begin(), lock, is_in_the_way))) {
            std::exchange(lock->waiter, nullptr)->set(/*value=*/true);
            lock->deadline = now + kLockDurationMax;
        }
        has_waiter = has_waiter || lock->waiter != nullptr;
    }
    if (has_waiter) {
        timer_.start(std::ranges::min_element(locks_, {}, &AdvisoryLock::deadline)->deadline,
                     [this] { grant_due_locks(); });
    } else {
        timer_.cancel();
    }
}

}  // namespace kvstore::kv
