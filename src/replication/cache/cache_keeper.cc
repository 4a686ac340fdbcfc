#include "replication/cache/cache_keeper.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "base/hash.h"
#include "base/log.h"
#include "mvcc/cache/victim_picker.h"
#include "replication/read_view.h"
#include "replication/replica/awaited_proposal.h"

namespace kvstore::replication {
namespace {

// Of one log entry. Every replica holds its records in memory, and copies them to the history.
constexpr std::size_t kEvictedKeysMax = 2048;
constexpr std::uint64_t kEvictedRecordBytesMax = 4U << 20U;
// Eviction goes a little below the limit, so that one entry serves many writes.
constexpr std::uint64_t kCacheSlackBytesMax = 1U << 20U;

constexpr Duration kLockedVictimsPause = std::chrono::milliseconds(1);
constexpr Duration kCacheRetryPause = std::chrono::milliseconds(20);
constexpr Duration kCacheFailurePause = std::chrono::seconds(5);

}  // namespace

// A leader's walk over the keys.
struct CacheKeeper::Search {
    struct Victim {
        mvcc::CacheRows::Row row;
        std::uint64_t last_read_ms = 0;  // when it was picked
    };

    mvcc::VictimPicker picker;
    Bytes next{};  // empty: a pass begins
    MonotonicTime pass_began{};
    std::deque<Victim> victims{};
    bool lacks_candidates = false;
};

CacheKeeper::CacheKeeper(env::Env& env,
                         LocalGroup& group,
                         LockQueue& writes,
                         Callback<bool()> is_leader)
    : env_(env), group_(group), writes_(writes), is_leader_(std::move(is_leader)), worker_(env) {}

CacheKeeper::~CacheKeeper() = default;

void CacheKeeper::tick(mvcc::CacheOptions options) {
    if (!options.is_on() && cache_ == nullptr) {
        return;
    }
    // A replica that installs a snapshot gets a new shard, which has no cache yet.
    if (mvcc::Shard& shard = group_.shard(); !options.is_on() || shard.cache() == nullptr) {
        cache_ = options.is_on() ? std::make_shared<mvcc::ShardCache>() : nullptr;
        shard.set_cache(cache_);
        if (cache_ != nullptr) {
            cache_->on_usage_change = [this] {
                on_usage_change();
            };
        }
    }
    if (cache_ != nullptr && std::exchange(cache_->options, options) != options) {
        ceiling_bytes_ = UINT64_MAX;
    }
    if (!is_leader_() || options.policy == mvcc::CachePolicy::kNoEviction) {
        search_ = nullptr;
    } else if (search_ == nullptr || search_->picker.policy() != options.policy) {
        const mvcc::VictimPicker picker(options.policy, group_.now_ms(), env_.entropy.next());
        search_ = std::make_shared<Search>(Search{.picker = picker});
    }
    on_usage_change();
}

void CacheKeeper::on_usage_change() {
    update_room();
    if (!is_working_ && has_work()) {
        is_working_ = true;
        worker_.spawn(work());
    }
}

void CacheKeeper::update_room() {
    CacheRoom room = CacheRoom::kFree;
    const std::uint64_t limit = cache_ != nullptr ? cache_->options.bytes_max : 0;
    const bool has_quota = limit != 0 && cache_->usage.is_complete() &&
                           cache_->options.policy == mvcc::CachePolicy::kNoEviction;
    writes_.quota().set_room(
        has_quota ? std::optional(limit - std::min(limit, cache_->usage.live_bytes()))
                  : std::nullopt);
    if (limit == 0 || !cache_->usage.is_complete() || !is_leader_()) {
        ceiling_bytes_ = UINT64_MAX;
    } else {
        const std::uint64_t stored = cache_->usage.committed_bytes();
        const std::uint64_t margin = limit / 10;
        ceiling_bytes_ = std::max(limit + margin, std::min(ceiling_bytes_, stored + margin));
        const bool is_above = cache_->usage.live_bytes() > limit;
        if (!is_above && search_ != nullptr) {
            search_->lacks_candidates = false;
        }
        const bool cannot_evict = cache_->options.policy == mvcc::CachePolicy::kNoEviction ||
                                  (search_ != nullptr && search_->lacks_candidates);
        if (cannot_evict && is_above) {
            room = CacheRoom::kNone;
        } else if (stored > ceiling_bytes_) {
            room = CacheRoom::kComing;
        }
    }
    if (cache_ != nullptr) {
        cache_->is_full = room == CacheRoom::kNone;
    }
    writes_.set_cache_room(room);
}

std::uint64_t CacheKeeper::excess_bytes() const {
    const std::uint64_t limit = cache_ != nullptr ? cache_->options.bytes_max : 0;
    if (limit == 0 || cache_->usage.live_bytes() <= limit) {
        return 0;
    }
    return cache_->usage.live_bytes() - limit + std::min(limit / 100, kCacheSlackBytesMax);
}

bool CacheKeeper::has_work() {
    if (cache_ == nullptr || worker_.is_stopping()) {
        return false;
    }
    const bool is_due =
        !cache_->usage.is_complete() || (search_ != nullptr && excess_bytes() > 0 && is_leader_());
    return is_due && env_.clock.now() >= paused_until_;
}

async::Task<void> CacheKeeper::work() {
    for (;;) {
        co_await async::next_turn(env_.scheduler);
        if (!has_work() || group_.shard().cache() != cache_.get()) {
            break;
        }
        async::Task<Status> step =
            cache_->usage.is_complete() ? search_and_evict(cache_, search_) : count_slice(cache_);
        const Status done = co_await std::move(step);
        if (done.code() == Code::kCorruption || done.code() == Code::kIoError) {
            log_warning("counting or evicting the keys of a cache failed",
                        {{"reason", done.to_string()}});
            paused_until_ = env_.clock.now() + kCacheFailurePause;
        } else if (!done.ok()) {
            paused_until_ = env_.clock.now() + kCacheRetryPause;
        }
        update_room();
    }
    is_working_ = false;
}

async::Task<Result<mvcc::CacheRows>> CacheKeeper::read_rows(mvcc::CacheRowKind kind, Bytes from) {
    auto read = [kind, &from](storage::View* view) {
        return mvcc::read_cache_rows(*view, kind, from);
    };
    co_return co_await read_view<mvcc::CacheRows>(&env_, &group_, read);
}

async::Task<Status> CacheKeeper::count_slice(CachePtr cache) {
    Bytes from = cache->usage.begin_slice();
    const auto slice = co_await read_rows(mvcc::CacheRowKind::kAllRecords, std::move(from));
    cache->usage.end_slice(slice.ok() ? &*slice : nullptr);
    co_return slice.status();
}

// Searches while that is productive and more victims are needed, and then evicts them.
async::Task<Status> CacheKeeper::search_and_evict(CachePtr cache, SearchPtr search) {
    const std::uint64_t key_count = std::max<std::uint64_t>(group_.shard().state().key_count, 1);
    const std::uint64_t average_bytes = (cache->usage.live_bytes() / key_count) + 1;
    const std::size_t wanted = std::min(kEvictedKeysMax, (excess_bytes() / average_bytes) + 1);
    const std::size_t before = search->victims.size();
    if (before < wanted) {
        search->pass_began = search->next.empty() ? env_.clock.now() : search->pass_began;
        const auto kind = mvcc::is_volatile(search->picker.policy())
                              ? mvcc::CacheRowKind::kExpiringKeys
                              : mvcc::CacheRowKind::kKeys;
        KVSTORE_CO_TRY(mvcc::CacheRows slice, co_await read_rows(kind, search->next));
        if (cache != cache_ || search != search_) {
            co_return Status();
        }
        pick_victims(std::move(slice), *search);
        if (search->victims.size() > before && search->victims.size() < wanted &&
            !search->next.empty()) {
            co_return Status();
        }
    }
    co_return co_await evict(std::move(search));
}

void CacheKeeper::pick_victims(mvcc::CacheRows slice, Search& search) {
    const std::uint64_t now_ms = group_.now_ms();
    for (mvcc::CacheRows::Row& row : slice.rows) {
        if (mvcc::is_lease(row.record.lease)) {
            continue;
        }
        search.lacks_candidates = false;
        const mvcc::ReadTable::Reads reads = cache_->reads.find(hash64(row.key), now_ms);
        if (search.picker.should_evict(row.record, reads, now_ms)) {
            search.victims.push_back({.row = std::move(row), .last_read_ms = reads.last_ms});
        }
    }
    search.next = slice.next.value_or(Bytes());
    if (!slice.next && !search.picker.end_pass()) {
        search.lacks_candidates = true;
        // Passes in vain take at most a fifth of the time.
        const MonotonicTime now = env_.clock.now();
        paused_until_ = now + std::max(kCacheRetryPause, 4 * (now - search.pass_began));
    }
}

// Victims that are not needed now stay for the next time.
async::Task<Status> CacheKeeper::evict(SearchPtr search) {
    const std::uint64_t now_ms = group_.now_ms();
    const std::uint64_t excess = excess_bytes();
    std::vector<mvcc::CacheRows::Row> rows;
    std::uint64_t record_bytes = 0;
    std::uint64_t freed = 0;
    for (auto& victims = search->victims;
         !victims.empty() && freed < excess && rows.size() < kEvictedKeysMax &&
         record_bytes < kEvictedRecordBytesMax;
         victims.pop_front()) {
        auto& [row, last_read_ms] = victims.front();
        if (cache_->reads.find(hash64(row.key), now_ms).last_ms <= last_read_ms) {
            record_bytes += row.bytes;
            freed += row.bytes + cache_->usage.bytes_of_pages(row.pages_id);
            rows.push_back(std::move(row));
        }
    }
    if (rows.empty()) {
        co_return Status();
    }
    mvcc::Command command;
    for (const mvcc::CacheRows::Row& row : rows) {
        command.operations.push_back({.kind = mvcc::OperationKind::kEvict,
                                      .key = row.key,
                                      .condition = {.kind = mvcc::ConditionKind::kModRevision,
                                                    .revision = row.record.mod_revision}});
    }
    const Revision before = group_.revision();
    AwaitedProposal awaited(env_.scheduler);
    KVSTORE_CO_TRY_OK(group_.propose(command, &awaited));
    KVSTORE_CO_TRY_OK(co_await awaited.done());
    // A shard far above its limit gives half of what it frees to new writes.
    ceiling_bytes_ -= std::min(ceiling_bytes_, freed / 2);
    if (group_.revision() == before) {
        co_await worker_.sleep(kLockedVictimsPause);
    }
    co_return Status();
}

}  // namespace kvstore::replication
