#include "replication/programs/leader_source.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "async/sync.h"
#include "base/hash.h"
#include "mvcc/cache/shard_cache.h"
#include "mvcc/claims.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/page_key.h"
#include "replication/planted_bugs.h"
#include "replication/replica/expiry_times.h"
#include "replication/replica/lock_queue.h"

namespace kvstore::replication {
namespace {

using storage::Lookup;

async::Task<void> let_others_run(async::Scheduler* scheduler) {
    co_await async::next_turn(*scheduler);
}

async::Task<void> sleep_briefly(env::Clock* clock) {
    co_await clock->sleep(std::chrono::milliseconds(1));
}

}  // namespace

LeaderSource::LeaderSource(const GroupShared& shared,
                           LocalGroup& group,
                           const ShardClock& clock,
                           const ProgramSite& site,
                           mvcc::PendingTable* pending)
    : env_(shared.env),
      group_(group),
      site_(site),
      pending_(planted_bug(bugs::kProgramIgnoresPending) ? nullptr : pending),
      setting_{.now_ms = clock.now_ms(),
               .ahead_ms = clock.ahead_ms(),
               .seed = env_.entropy.next(),
               .bytes_max = shared.command_bytes_max,
               .level = shared.level} {}

void LeaderSource::wait_on(async::Fiber& fiber, Callback<Status()> check) {
    fiber_ = &fiber;
    check_ = std::move(check);
}

void LeaderSource::begin_program() {
    obstacle_ = Obstacle::kNone;
    steps_end_ = steps_ + kStepsMax;
}

Lookup LeaderSource::stop(Obstacle obstacle) {
    obstacle_ = obstacle_ == Obstacle::kNone ? obstacle : obstacle_;
    return Lookup::kMustWait;
}

// To be called after each wait.
bool LeaderSource::succeeds(const Status& status) {
    failure_ = status.ok() ? check_() : status;
    if (!failure_.ok()) {
        stop(Obstacle::kFailed);
    }
    return failure_.ok();
}

Lookup LeaderSource::find(ByteView key, mvcc::Record& record) {
    if (!mvcc::is_page_key(key) && (key < site_.from || (!site_.to.empty() && key >= site_.to))) {
        return stop(Obstacle::kOtherShard);
    }
    mvcc::Shard& shard = group_.shard();
    if (mvcc::ShardCache* const cache = shard.cache();
        cache != nullptr && !mvcc::is_page_key(key)) {
        const std::uint64_t hash = hash64(key);
        cache->note_reads({&hash, 1}, setting_.now_ms, shard.state().key_count);
    }
    if (mvcc::is_page_key(key)) {
        hint_all(
            {&key, 1});  // fetches all of the page at once, while the pending table is searched
    }
    const bool is_locked = shard.ledger().parts.is_written(key);
    if (pending_ != nullptr && !is_locked) {
        using Answer = mvcc::PendingTable::Answer;
        const Answer answer = pending_->find(key, record);
        has_read_pending_ = has_read_pending_ || answer != Answer::kUnchanged;
        switch (answer) {
            case Answer::kFound: return Lookup::kFound;
            case Answer::kAbsent: return Lookup::kAbsent;
            case Answer::kUnknown: return stop(Obstacle::kUnapplied);
            case Answer::kUnchanged: break;
        }
    }
    const Lookup found = shard.find(key, /*now_ms=*/0, &record);
    if (found != Lookup::kMustWait) {
        return found;
    }
    if (fiber_ != nullptr) {
        return wait_and_find(key, record);
    }
    if (!is_locked) {
        keys_on_disk_.emplace_back(key);
    }
    return stop(is_locked ? Obstacle::kLocked : Obstacle::kOnDisk);
}

bool LeaderSource::wait_while(Callback<bool()> is_locked) {
    const MonotonicTime end = env_.clock.now() + LockQueue::kTimeout;
    while (is_locked()) {
        fiber_->await(sleep_briefly(&env_.clock));
        if (!succeeds(env_.clock.now() < end ? Status() : mvcc::locked_status())) {
            return false;
        }
    }
    return true;
}

Lookup LeaderSource::wait_and_find(ByteView key, mvcc::Record& record) {
    if (!wait_while([this, key] { return group_.shard().ledger().parts.is_written(key); })) {
        return Lookup::kMustWait;
    }
    const Result<LoadedRecord> loaded =
        fiber_->await(group_.load(Bytes(key), /*now_ms=*/0, &loaded_));
    if (!succeeds(loaded.status())) {
        return Lookup::kMustWait;
    }
    record = loaded->record.value_or(mvcc::Record());
    return loaded->record ? Lookup::kFound : Lookup::kAbsent;
}

std::optional<mvcc::ScanPage> LeaderSource::scan(const mvcc::ScanRequest& request) {
    if (!is_whole_keyspace() || fiber_ == nullptr) {
        stop(is_whole_keyspace() ? Obstacle::kSlow : Obstacle::kOtherShard);
        return std::nullopt;
    }
    mvcc::ScanPage page;
    ViewWork work = [&page, &request](storage::View* view,
                                      const ReplicaFacts& /*facts*/) -> Status {
        KVSTORE_TRY(page, mvcc::Shard::scan(view, request));
        return {};
    };
    if (!succeeds(fiber_->await(group_.read(std::move(work))))) {
        return std::nullopt;
    }
    listed_revision_ = listed_revision_.value_or(page.revision);
    return page;
}

std::optional<std::vector<mvcc::ListedKey>> LeaderSource::list(ByteView from,
                                                               ByteView to,
                                                               std::size_t count_max) {
    constexpr std::size_t kPageKeysMax = 10'000;
    mvcc::ScanRequest request{
        .from = Bytes(from), .to = Bytes(to), .keys_only = true, .now_ms = setting_.now_ms};
    std::vector<mvcc::ListedKey> keys;
    std::size_t bytes = 0;
    for (bool has_more = true; has_more && keys.size() < count_max;) {
        request.limit = std::min(kPageKeysMax, count_max - keys.size());
        std::optional<mvcc::ScanPage> page = scan(request);
        if (!page) {
            return std::nullopt;
        }
        for (mvcc::ScanRow& row : page->rows) {
            bytes += row.key.size();
            keys.push_back({.key = std::move(row.key), .kind = row.record.kind});
        }
        has_more = page->has_more;
        request.from = std::move(page->next);
        if (!succeeds(make_room(bytes + keys.size())) || (has_more && !keep_running(kStepsMax))) {
            return std::nullopt;
        }
    }
    return keys;
}

std::optional<std::uint64_t> LeaderSource::count_keys() {
    const std::optional<mvcc::ScanPage> page =
        scan({.count_only = true, .now_ms = setting_.now_ms});
    return page ? std::optional(page->count) : std::nullopt;
}

bool LeaderSource::is_cache_full() const {
    const mvcc::ShardCache* const cache = group_.shard().cache();
    return cache != nullptr && cache->is_full;
}

void LeaderSource::settle_end(mvcc::Operation& operation) {
    if (names_end(operation)) {
        const auto ahead = static_cast<std::uint64_t>(setting_.ahead_ms);
        replication::settle_end(
            operation, setting_.now_ms, setting_.now_ms - ahead, setting_.ahead_ms);
    }
}

bool LeaderSource::keep_running(std::uint64_t steps) {
    steps_ += steps;
    if (steps_ < steps_end_) {
        return true;
    }
    if (fiber_ == nullptr) {
        stop(Obstacle::kSlow);
        return false;
    }
    fiber_->await(let_others_run(&env_.scheduler));
    steps_end_ = steps_ + (kStepsMax / 2);
    return succeeds({});
}

bool LeaderSource::wait_for(async::Task<void> task) {
    if (fiber_ != nullptr) {
        fiber_->await(std::move(task));
        return succeeds({});
    }
    task_.emplace(std::move(task));
    stop(Obstacle::kTask);
    return false;
}

}  // namespace kvstore::replication
