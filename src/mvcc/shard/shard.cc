#include "mvcc/shard/shard.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "mvcc/apply/internal/applier.h"
#include "mvcc/internal/entries.h"
#include "mvcc/internal/inline_decoding.h"
#include "mvcc/internal/keys.h"
#include "mvcc/internal/reading.h"
#include "mvcc/planted_bugs.h"
#include "mvcc/record_reader.h"
#include "storage/history/change_log.h"

namespace kvstore::mvcc {

using storage::Lookup;
using storage::Table;

Shard::Shard(OnlyByOpen /*key*/, storage::Engine& engine, const ShardState& state, Index applied)
    : engine_(engine),
      state_(state),
      applied_(applied),
      stored_hidden_(state.hidden),
      ledger_(std::make_unique<Ledger>(engine, state_.ledger_digest)),
      applier_(std::make_unique<internal::Applier>(engine, state_, *ledger_)) {}

Shard::~Shard() = default;

async::Task<Result<std::unique_ptr<Shard>>> Shard::open(storage::Engine* engine,
                                                        std::uint64_t history_ms) {
    KVSTORE_CO_TRY(const auto stored_state,
                   co_await engine->load(Table::kMeta, Bytes(internal::kStateKey)));
    KVSTORE_CO_TRY(const auto stored_sweep,
                   co_await engine->load(Table::kMeta, Bytes(internal::kSweepKey)));
    KVSTORE_CO_TRY(const auto stored_clock,
                   co_await engine->load(Table::kMeta, Bytes(internal::kClockKey)));
    ShardState state;
    state.history_ms = history_ms;
    if (stored_state) {
        const auto decoded = internal::decode_state(*stored_state);
        if (!decoded.ok()) {
            co_return decoded.status();
        }
        if (decoded->applied > engine->applied_index()) {
            co_return Status(Code::kCorruption,
                             "the shard's state is at index " +
                                 std::to_string(decoded->applied.value()) +
                                 ", but the engine is at index " +
                                 std::to_string(engine->applied_index().value()));
        }
        state = decoded->state;
    }
    if (stored_clock) {
        Decoder decoder(*stored_clock);
        state.clock_ahead_ms = zigzag_decode(decoder.varint());
        if (!decoder.at_end()) {
            co_return Status(Code::kCorruption, "the shard's clock offset is unreadable");
        }
    }
    if (state.level >= kCollectionLevel) {
        KVSTORE_CO_TRY(const auto stored_hidden,
                       co_await engine->load(Table::kMeta, Bytes(internal::kHiddenKey)));
        if (stored_hidden) {
            KVSTORE_CO_TRY(state.hidden, internal::decode_hidden(*stored_hidden));
        }
    }
    auto shard = std::make_unique<Shard>(OnlyByOpen(), *engine, state, engine->applied_index());
    if (stored_sweep) {
        const auto position = internal::parse_log_key(*stored_sweep);
        if (!position || position->revision == Revision()) {
            co_return Status(Code::kCorruption, "the shard's compaction position is unreadable");
        }
        shard->swept_ = Revision(position->revision.value() - 1);
        shard->sweep_from_ = *stored_sweep;
    }
    KVSTORE_CO_TRY(shard->applier_->writer().clearings(),
                   co_await internal::Clearings::load(engine));
    KVSTORE_CO_TRY_OK(co_await shard->applier_->writer().history().load());
    if (state.level > kFirstLevel) {
        KVSTORE_CO_TRY_OK(shard->ledger_->load(*engine));
    }
    if (state.level >= kSplitLevel) {
        KVSTORE_CO_TRY_OK(co_await shard->applier_->writer().split().load(engine));
        KVSTORE_CO_TRY_OK(co_await shard->applier_->writer().indexes().load());
    }
    shard->ledger_->deletions.note_all(state.revision);
    shard->ledger_->deleted_keys.note_all(state.revision);
    co_return shard;
}

bool Shard::refuse_if_superseded(ByteView encoded, ApplySink* sink) const {
    if (!state_.is_superseded || planted_bug(bugs::kSplitParentTakesWrites)) {
        return false;
    }
    Command command;
    // Bytes that are no command fail as they do in an open shard.
    if (!is_bundle(encoded) &&
        (!decode_command(encoded, command).ok() || is_allowed_after_close(command))) {
        return false;
    }
    for (std::size_t left = command_count(encoded); left > 0 && sink != nullptr; --left) {
        sink->on_refused(moved_status());
    }
    return true;
}

Status Shard::apply(Index index, ByteView encoded, ApplySink* sink) {
    KVSTORE_ASSERT(index > applied_);
    if (!failure_.ok()) {
        return failure_;
    }
    stored_ = false;  // at once: `sink` may take a view
    KVSTORE_ASSERT(!is_in_command());
    if (refuse_if_superseded(encoded, sink)) [[unlikely]] {
        return note_applied(index, {});
    }
    if (is_bundle(encoded)) {
        return apply_bundle(index, encoded, sink, SIZE_MAX);
    }
    const Status applied = applier_->apply(encoded, sink, &long_delete_);
    if (long_delete_) [[unlikely]] {
        long_delete_->index = index;
        return {};
    }
    return note_applied(index, applied);
}

Status Shard::begin_bundle(Index index, ByteView encoded, ApplySink* sink) {
    KVSTORE_TRY_OK(failure_);
    KVSTORE_ASSERT(index > applied_ && is_bundle(encoded) && !is_in_command());
    if (refuse_if_superseded(encoded, sink)) {
        return note_applied(index, {});
    }
    return apply_bundle(index, encoded, sink, /*count_max=*/0);
}

void Shard::delete_in_slices(storage::SliceBounds bounds) {
    applier_->delete_in_slices(bounds);
}

async::Task<Status> Shard::apply_slice() {
    KVSTORE_ASSERT(is_in_command());
    KVSTORE_CO_TRY_OK(failure_);
    if (filed_after()) {
        engine_.changes()->end_piece();
        co_await engine_.changes()->wait_for_room();
    }
    if (paused_bundle_) {
        co_return co_await apply_bundle_slice();
    }
    const Index index = long_delete_->index;
    const Result<storage::KeySlice> slice = co_await engine_.prefetch_range(
        long_delete_->next, long_delete_->to, applier_->slice_bounds());
    const Status erased = slice.ok() ? applier_->erase_keys(slice->keys) : slice.status();
    if (!erased.ok()) {
        co_return note_applied(index, erased);
    }
    if (slice->has_more) {
        long_delete_->next = internal::next_to_delete(slice->keys.back(), long_delete_->to);
        co_return Status();
    }
    const LongDelete ended = *std::exchange(long_delete_, std::nullopt);
    applier_->end_long_delete(ended);
    co_return note_applied(index, {});
}

bool Shard::is_being_deleted(ByteView key) const {
    return long_delete_ && state_.revision != long_delete_->before.revision &&
           key >= long_delete_->from && (long_delete_->to.empty() || key < long_delete_->to) &&
           !is_page_key(key);
}

Status Shard::apply(Index index, Version stamp, const Operation& operation, ApplySink* sink) {
    KVSTORE_ASSERT(index > applied_);
    if (!failure_.ok()) {
        return failure_;
    }
    stored_ = false;  // at once: `sink` may take a view
    if (state_.is_superseded) [[unlikely]] {
        Bytes encoded;
        encode_command(stamp, operation, encoded);
        return apply(index, encoded, sink);
    }
    return note_applied(index, applier_->apply(stamp, operation, sink));
}

void Shard::publish_to(PublishedState* published) {
    applier_->writer().publish_to(published);
    if (failure_.ok() && !long_delete_) {
        applier_->writer().publish();
    }
}

std::optional<Revision> Shard::filed_after() const {
    return applier_->writer().history().filed_after();
}

Revision Shard::retained_from() const {
    const std::optional<Revision> filed = filed_after();
    const Revision floor =
        filed && engine_.changes()->floor() > *filed ? engine_.changes()->floor() : Revision();
    return std::max(state_.compacted_revision, floor);
}

std::uint64_t Shard::expired_count() const {
    return applier_->writer().expired_count();
}

Bytes& Shard::timer_floor() {
    return applier_->writer().timer_floor();
}

const std::optional<SplitState>& Shard::split_state() const {
    return applier_->writer().split().state();
}

ShardCache* Shard::cache() const {
    return applier_->writer().cache();
}

void Shard::set_cache(std::shared_ptr<ShardCache> cache) {
    applier_->writer().set_cache(std::move(cache));
}

Status Shard::note_applied(Index index, const Status& applied) {
    if (applier_->writer().stamps().has_failed()) [[unlikely]] {
        return note_applied(index, applier_->writer().stamps().take_failure());
    }
    if (!applied.ok()) {
        return fail(applied.with_context("index " + std::to_string(index.value())));
    }
    applied_ = index;
    stored_ = false;
    return {};
}

void Shard::begin_at(Revision first) {
    KVSTORE_ASSERT(applied_ == Index() && state_.revision == Revision() && first > Revision());
    state_.revision = Revision(first.value() - 1);
    state_.compacted_revision = state_.revision;
    swept_ = state_.revision;
    stored_ = false;
}

void Shard::skip_to(Revision revision) {
    const std::uint64_t history_ms = state_.history_ms;
    applier_->writer().keep_history(0);
    applier_->writer().jump_to(revision);
    applier_->writer().keep_history(history_ms);
    stored_ = false;
}

void Shard::apply_nothing(Index index) {
    KVSTORE_ASSERT(index > applied_);
    applied_ = index;
    stored_ = false;
}

void Shard::apply_new_leader(Index index) {
    apply_nothing(index);
    if (!state_.is_superseded) {
        ledger_->leases.note_new_leader();
    }
}

Status Shard::finish_batch() {
    KVSTORE_TRY_OK(write_sweep());
    applier_->writer().history().store();
    store_state();
    if (planted_bug(bugs::kMvccForgetAppliedIndex) && applied_ > engine_.applied_index().next()) {
        return engine_.commit(Index(applied_.value() - 1));
    }
    return note_commit(engine_.commit(applied_));
}

async::Task<Status> Shard::finish_batch_when_ready() {
    KVSTORE_CO_TRY_OK(write_sweep());
    applier_->writer().history().store();
    store_state();
    Status committed = co_await engine_.commit_when_ready(applied_);
    if (committed.ok() && filed_after()) {
        co_await engine_.changes()->wait_for_room();
    }
    co_return note_commit(std::move(committed));
}

Status Shard::note_commit(Status committed) {
    // A full disk may last for days, and a start has to replay its log all the same.
    is_engine_behind_ = committed.code() == Code::kUnavailable;
    if (committed.ok() || committed.code() == Code::kDiskFull) {
        committed_bytes_ = applier_->writer().written_bytes();
    }
    return committed;
}

bool Shard::is_batch_full() const {
    constexpr std::uint64_t kBatchBytesMax = 16U << 20U;
    const internal::RecordWriter& writer = applier_->writer();
    return writer.written_bytes() - committed_bytes_ >= kBatchBytesMax || is_engine_behind_ ||
           is_history_behind();
}

bool Shard::can_extend_batch() const {
    // The engine counts its rows. This also counts the records that go to the history.
    const internal::RecordWriter& writer = applier_->writer();
    return writer.written_bytes() - committed_bytes_ < storage::Engine::kExtendedBatchBytesMax &&
           !writer.history().is_floor_due() && !has_sweep_unwritten() && engine_.can_extend_batch();
}

bool Shard::is_history_behind() const {
    return applier_->writer().history().is_backed_up();
}

void Shard::store_state() {
    KVSTORE_ASSERT(!is_in_command());
    if (stored_) {
        return;
    }
    const auto raw = internal::encode_state(state_, applied_);
    engine_.put(Table::kMeta, internal::kStateKey, ByteView(raw.data(), raw.size()));
    if (std::exchange(stored_hidden_, state_.hidden) != state_.hidden) {
        engine_.put(Table::kMeta, internal::kHiddenKey, internal::encode_hidden(state_.hidden));
    }
    applier_->writer().split().store(engine_);
    ledger_->store_deferred();
    stored_ = true;
}

Status Shard::fail(Status failure) {
    failure_ = std::move(failure);
    return failure_;
}

Lookup Shard::find(ByteView key, std::uint64_t now_ms, Record* record) {
    reads_.note(key);
    if (is_being_deleted(key)) [[unlikely]] {
        return Lookup::kAbsent;
    }
    if (ledger_->parts.is_written(key)) [[unlikely]] {
        return Lookup::kMustWait;
    }
    ByteView stored;
    const Lookup found = engine_.find(Table::kCurrent, key, &stored);
    if (found != Lookup::kFound) {
        return found;
    }
    const auto decoded = decode_record(stored);
    if (!decoded) {
        return Lookup::kMustWait;
    }
    if (decoded->has_expired(now_ms) || is_flushed(*decoded, cleared_below())) {
        return Lookup::kAbsent;
    }
    *record = *decoded;
    return Lookup::kFound;
}

std::size_t Shard::find_all(std::span<const ByteView> keys,
                            std::span<std::optional<Record>> records) {
    if (long_delete_) {
        return 0;
    }
    std::array<ByteView, storage::kRunKeysMax> stored;
    const std::size_t count = engine_.find_all(keys, stored);
    KVSTORE_ASSERT(count <= stored.size() && count <= records.size());
    reads_.note_all(keys.first(count));
    const Revision cleared = cleared_below();
    const bool has_locks = !ledger_->parts.locks().empty();
    for (std::size_t i = 0; i < count; ++i) {
        if (has_locks && ledger_->parts.is_written(keys[i])) [[unlikely]] {
            return i;
        }
        if (stored[i].data() == nullptr) {
            records[i].reset();
            continue;
        }
        Record& record = records[i] ? *records[i] : records[i].emplace();
        if (!internal::decode_record_inline(stored[i], record)) {
            return i;
        }
        if (record.mod_revision < cleared) {
            records[i].reset();
        }
    }
    return count;
}

async::Task<Result<std::optional<Record>>> Shard::load(Bytes key,
                                                       std::uint64_t now_ms,
                                                       Bytes* stored) {
    if (is_being_deleted(key)) {
        co_return std::optional<Record>();
    }
    // Before the read: the sweep may finish meanwhile, and the read still bring a cleared record.
    const Revision cleared = cleared_below();
    KVSTORE_CO_TRY(auto loaded, co_await engine_.load(Table::kCurrent, key));
    if (!loaded) {
        co_return std::optional<Record>();
    }
    *stored = *std::move(loaded);
    const auto decoded = decode_record(*stored);
    if (!decoded) {
        co_return internal::corruption("unreadable record of key", key);
    }
    if (decoded->has_expired(now_ms) || decoded->mod_revision < cleared) {
        co_return std::optional<Record>();
    }
    co_return decoded;
}

std::unique_ptr<storage::View> Shard::view() {
    store_state();
    return engine_.view();
}

bool ShardState::forgets_closing() noexcept {
    return planted_bug(bugs::kMvccForgetsClosing);
}

}  // namespace kvstore::mvcc
