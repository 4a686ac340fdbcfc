#include "replication/quorum/store.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/assert.h"
#include "replication/planted_bugs.h"
#include "replication/quorum/slice_id.h"

namespace kvstore::replication::slices {
namespace {

// Of entries that are not applied yet.
constexpr std::size_t kPendingBytesMax = 32U << 20U;
constexpr std::size_t kPrefetchBytesMax = 32U << 20U;
constexpr std::uint8_t kSliceEntryKind = 1;

}  // namespace

Store::Store(Shared& shared, ShardId id)
    : shared_(shared),
      id_(id),
      health_(Code::kUnavailable, "the quorum keyspace is being created on this node"),
      users_(std::make_unique<async::Gate>(shared.env.scheduler)) {}

// ---- writes ----

Verdict Store::propose(Bytes entry, Told told) {
    storage::Wal* const wal = shared_.groups.wal;
    if (is_out_of_room_) {
        return Verdict::kDiskFull;
    }
    if (!takes_entries_ || state() == nullptr || pending_bytes_ > kPendingBytesMax ||
        (wal != nullptr && wal->is_backed_up())) {
        return Verdict::kNotReady;
    }
    const storage::LogEntry logged{.group = group(),
                                   .term = state()->facts().term,
                                   .index = applied_.plus(pending_.size() + 1),
                                   .kind = kSliceEntryKind,
                                   .data = entry};
    if (const Status taken = wal != nullptr ? wal->append(*this, logged) : Status(); !taken.ok()) {
        return taken.code() == Code::kDiskFull ? Verdict::kDiskFull : Verdict::kNotReady;
    }
    pending_bytes_ += entry.size() + sizeof(Pending);
    pending_.push_back({.entry = std::move(entry), .told = std::move(told)});
    if (wal == nullptr) {
        on_durable(logged.index);
    }
    return Verdict::kDone;
}

async::Task<std::vector<Verdict>> Store::propose_all(std::vector<Bytes> entries) {
    std::vector<Verdict> verdicts(entries.size());
    async::Gate open(shared_.env.scheduler);
    for (std::size_t i = 0; i < entries.size() && open.try_enter(); ++i) {
        verdicts[i] = propose(std::move(entries[i]), [&open, to = &verdicts[i]](Verdict verdict) {
            *to = verdict;
            open.leave();
        });
        if (verdicts[i] != Verdict::kDone) {
            open.leave();
        }
    }
    co_await open.close();
    co_return verdicts;
}

async::Task<bool> Store::apply_all(std::vector<Bytes> entries) {
    const std::vector<Verdict> verdicts = co_await propose_all(std::move(entries));
    co_return std::ranges::all_of(verdicts, [](Verdict each) { return each == Verdict::kDone; });
}

void Store::follow(const quorum::Ring& ring) {
    if (state() == nullptr || ring.epoch <= std::max(followed_, state()->ring()->epoch)) {
        return;
    }
    const Bytes encoded = quorum::encode_ring(ring);
    if (propose(encode_entry({.kind = Entry::Kind::kRing, .row = encoded}), {}) == Verdict::kDone) {
        followed_ = ring.epoch;
    }
}

void Store::on_durable(Index last) {
    durable_ = last;
    if (takes_entries_ && !std::exchange(is_applying_, true)) {
        users_->spawn(apply_durable());
    }
}

void Store::on_log_failed(const Status& /*why*/) {
    tell_pending();
}

void Store::tell_pending() {
    takes_entries_ = false;
    pending_bytes_ = 0;
    for (Pending& pending : std::exchange(pending_, {})) {
        if (pending.told) {
            pending.told(Verdict::kUnknown);
        }
    }
}

async::Task<void> Store::apply_durable() {
    co_await async::yield(shared_.env.scheduler);
    Status done;
    while (done.ok() && takes_entries_ && applied_ < durable_) {
        const std::size_t count = std::min(durable_.value() - applied_.value(), kPageRows);
        KVSTORE_ASSERT(count <= pending_.size());
        done = co_await prefetch(count);
        for (std::size_t i = 0; i < count && done.ok() && takes_entries_; ++i) {
            Pending next = std::move(pending_.front());
            pending_.pop_front();
            pending_bytes_ -= next.entry.size() + sizeof(Pending);
            const Result<Verdict> verdict = apply_next(next.entry);
            if (!verdict.ok()) {
                done = verdict.status();
                fail(done);
            }
            if (next.told) {
                next.told(verdict.ok() ? *verdict : Verdict::kUnknown);
            }
        }
        if (done.ok() && health_.ok()) {
            done = co_await commit();
        }
    }
    fail(done);
    is_applying_ = false;
}

async::Task<Status> Store::prefetch(std::size_t count) {
    std::vector<Bytes> places;
    const bool is_resident = engine_->is_resident();
    KVSTORE_ASSERT(state_.has_value());
    const auto range = TokenRange::of_piece(number_of(id_), state_->ring()->slice_bits());
    for (std::size_t i = 0; i < count; ++i) {
        const ByteView place = decode_entry(pending_[i].entry).value_or(Entry()).place;
        if (!place.empty() && range.contains(quorum::token_in(place))) {
            // The hash tree is larger than the CPU's cache, and each write changes a random leaf.
            const Token token = quorum::token_in(place);
            __builtin_prefetch(state_->tree().leaves({.first = token, .last = token}).data());
        }
        if (is_resident) {
            engine_->hint(storage::Table::kCurrent, place);
        } else if (!place.empty()) {
            places.emplace_back(place);
        }
    }
    if (places.empty()) {
        co_return Status();
    }
    const Status fetched =
        co_await engine_->prefetch_to_write(std::move(places), kPrefetchBytesMax);
    co_return fetched.code() == Code::kTooLarge ? Status() : fetched;
}

Result<Verdict> Store::apply_next(ByteView bytes) {
    std::optional<Entry> entry = decode_entry(bytes);
    if (!entry || !state_) {
        return unreadable("an entry");
    }
    if (planted_bug(bugs::kQuorumHintOutsideBatch) && !takes_entries_ && entry->has_row()) {
        entry->nodes = {};
    }
    applied_ = applied_.next();
    return state_->apply(*entry);
}

// Asks again instead of waiting inside the engine, so that a stop need not wait for room.
async::Task<Status> Store::commit() {
    KVSTORE_ASSERT(state_.has_value());
    state_->save();
    Status committed = engine_->commit(applied_);
    while (storage::lacks_room(committed) && takes_entries_) {
        is_out_of_room_ = committed.code() == Code::kDiskFull;
        co_await shared_.env.clock.sleep(std::chrono::milliseconds(is_out_of_room_ ? 100 : 2));
        committed = engine_->commit(applied_);
    }
    is_out_of_room_ = false;
    co_return storage::lacks_room(committed) ? Status() : committed;
}

// ---- reads ----

async::Task<Result<Bytes>> Store::load(storage::Table table, Bytes key) {
    KVSTORE_CO_TRY_OK(health_);
    const async::GateGuard guard(*users_);
    auto loaded = co_await engine_->load(table, std::move(key));
    if (loaded.status().code() == Code::kCorruption) {
        fail(loaded.status());
    }
    KVSTORE_CO_TRY(std::optional<Bytes> stored, std::move(loaded));
    co_return std::move(stored).value_or(Bytes());
}

async::Task<Status> Store::read(ViewWork work) {
    KVSTORE_CO_TRY_OK(health_);
    const async::GateGuard guard(*users_);
    Status done;
    if (engine_->view_blocks()) {
        const std::unique_ptr<storage::View> view = engine_->view();
        Callback<void()> blocking = [&done, &work, &view] {
            done = work(*view);
        };
        co_await shared_.env.disk.run_blocking(std::move(blocking));
    } else {
        done = work(*engine_->view());
        co_await async::next_turn(shared_.env.scheduler);
    }
    if (done.code() == Code::kCorruption) {
        fail(done);
    }
    co_return done.ok() ? health_ : done;
}

// ---- upkeep ----

async::Task<Status> Store::care(Care what) {
    if (!health_.ok()) {
        co_return is_unmade_ ? Status() : health_;
    }
    const async::GateGuard guard(*users_);
    async::Task<Status> work = what == Care::kPersist ? engine_->persist() : engine_->compact();
    const Status done = co_await std::move(work);
    if (done.code() == Code::kCorruption) {
        fail(done);
    }
    tend();
    co_return done;
}

void Store::cancel_compaction() {
    if (engine_ != nullptr) {
        engine_->cancel_compaction();
    }
}

void Store::tend() {
    if (!health_.ok()) {
        return;
    }
    engine_->tend();
    if (shared_.groups.wal != nullptr) {
        shared_.groups.wal->release(group(), engine_->durable_index());
    }
}

std::uint64_t Store::memory_bytes() const {
    const bool counts = health_.ok() && state_ && !state_->ring()->evicts;
    return counts ? engine_->statistics().memory_bytes : 0;
}

std::uint64_t Store::take_cold_read_count() {
    if (state() == nullptr) {
        return 0;
    }
    const std::uint64_t count = engine_->statistics().load_count;
    return count - std::exchange(taken_cold_read_count_, count);
}

Usage Store::usage() {
    const State* const now = state();
    if (now == nullptr) {
        return {.health = health_};
    }
    const storage::EngineStatistics engine = engine_->statistics();
    Usage usage{.keys = now->facts().rows - std::min(now->facts().rows, now->counts().deleted),
                .expiring_keys = now->counts().expiring,
                .memory_bytes = engine.memory_bytes,
                .disk_bytes = engine.disk_bytes};
    const quorum::Ring& ring = *now->ring();
    for (const TokenRange range :
         ring.ranges_in(TokenRange::of_piece(number_of(id_), ring.slice_bits()))) {
        if (!ring.partition_of(range.first).readers().contains(shared_.self())) {
            continue;
        }
        const Holding held = now->held(range.first).holding;
        usage.partitions += held != Holding::kFilling ? 1U : 0U;
        if (held != Holding::kFull && usage.health.ok()) {
            usage.health = {Code::kUnavailable, "partitions wait to be filled from other nodes"};
        }
    }
    return usage;
}

}  // namespace kvstore::replication::slices
