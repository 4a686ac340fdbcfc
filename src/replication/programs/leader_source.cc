#include "replication/programs/leader_source.h"

#include <algorithm>
#include <utility>

#include "base/hash.h"
#include "mvcc/cache/shard_cache.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/page_key.h"
#include "replication/planted_bugs.h"
#include "replication/replica/expiry_times.h"

namespace kvstore::replication {

using storage::Lookup;

LeaderSource::LeaderSource(const GroupShared& shared,
                           LocalGroup& group,
                           const ShardClock& clock,
                           const ProgramSite& site,
                           mvcc::PendingTable* pending,
                           const ProgramLocks& locks)
    : group_(group),
      site_(site),
      pending_(planted_bug(bugs::kProgramIgnoresPending) ? nullptr : pending),
      setting_{.now_ms = clock.now_ms(),
               .ahead_ms = clock.ahead_ms(),
               .seed = shared.env.entropy.next(),
               .bytes_max = shared.command_bytes_max,
               .level = shared.level},
      locks_(locks) {}

void LeaderSource::begin_program(const mvcc::Workspace& workspace) {
    obstacle_ = Obstacle::kNone;
    steps_end_ = steps_ + kStepsMax;
    if (long_ != nullptr) {
        long_->use(workspace);
    }
}

// A workspace reads each key before it writes it, unless it has erased all.
bool LeaderSource::meets_program_locks(const mvcc::Workspace& workspace) const {
    if (locks_.empty() || long_ != nullptr) {
        return false;
    }
    bool meets = workspace.has_erased_all();
    if (has_read_locked_key_) {
        workspace.visit_writes([&](ByteView key, const std::optional<mvcc::Record>& /*state*/) {
            meets = meets || locks_.is_locked(key);
        });
    }
    return meets;
}

Lookup LeaderSource::stop(Obstacle obstacle) {
    obstacle_ = obstacle_ == Obstacle::kNone ? obstacle : obstacle_;
    return Lookup::kMustWait;
}

bool LeaderSource::follow(bool goes_on) {
    if (!goes_on) {
        stop(Obstacle::kFailed);
    }
    return goes_on;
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
    if (long_ != nullptr) {
        const Lookup found = long_->find(key, record);
        return found != Lookup::kMustWait ? found : stop(Obstacle::kFailed);
    }
    if (!locks_.empty()) [[unlikely]] {
        has_read_locked_key_ = has_read_locked_key_ || locks_.is_locked(key);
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
    if (!is_locked) {
        keys_on_disk_.emplace_back(key);
    }
    return stop(is_locked ? Obstacle::kLocked : Obstacle::kOnDisk);
}

std::optional<mvcc::ScanPage> LeaderSource::scan(const mvcc::ScanRequest& request) {
    if (!is_whole_keyspace() || long_ == nullptr) {
        stop(is_whole_keyspace() ? Obstacle::kLong : Obstacle::kOtherShard);
        return std::nullopt;
    }
    std::optional<mvcc::ScanPage> page = long_->scan(request);
    follow(page.has_value());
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
        if (!follow(long_->note(make_room(bytes + keys.size()))) ||
            (has_more && !keep_running(kStepsMax))) {
            return std::nullopt;
        }
    }
    keys.resize(std::min(keys.size(), count_max));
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
    if (long_ != nullptr) {
        return follow(long_->keep_running(steps));
    }
    if (steps_ >= steps_end_) {
        stop(Obstacle::kLong);
    }
    return steps_ < steps_end_;
}

Status LeaderSource::make_room(std::size_t reply_bytes) {
    if (long_ != nullptr) {
        long_->note_held_bytes(reply_bytes);
    }
    return RecordSource::make_room(reply_bytes);
}

mvcc::PageStream* LeaderSource::open_stream(ByteView owner) {
    mvcc::PageStream* const stream = long_ != nullptr ? long_->open_stream(owner) : nullptr;
    if (stream == nullptr) {
        stop(long_ != nullptr ? Obstacle::kFailed : Obstacle::kLong);
    }
    return stream;
}

bool LeaderSource::wait_for(async::Task<void> task) {
    if (long_ != nullptr) {
        return follow(long_->wait_for(std::move(task)));
    }
    task_.emplace(std::move(task));
    stop(Obstacle::kTask);
    return false;
}

}  // namespace kvstore::replication
