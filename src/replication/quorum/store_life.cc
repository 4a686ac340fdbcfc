// How a slice's store is opened, replayed, recreated and closed.
#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/log.h"
#include "replication/fenced_replicas.h"
#include "replication/quorum/slice_id.h"
#include "replication/quorum/store.h"
#include "replication/shard_folder.h"

namespace kvstore::replication::slices {
namespace {

constexpr std::string_view kUnsyncedName = "unsynced";
constexpr std::string_view kLostLogName = "lost-log";

// It has no bytes, so it fits on a full disk.
async::Task<Status> make_empty_file(env::Disk* disk, std::string path, ShardId slice) {
    const env::OpenOptions options{.create = true};
    const auto made = co_await disk->open(std::move(path), options);
    KVSTORE_CO_TRY_OK(made.status());
    co_return co_await disk->sync_directory(shard_folder(slice));
}

}  // namespace

std::string Store::path_of(std::string_view name) const {
    return shard_folder(id_) + "/" + std::string(name);
}

std::string Store::aside_path() const {
    return "shard-damaged-" + std::to_string(id_.value());
}

void Store::fail(const Status& why) {
    if (why.ok() || (!health_.ok() && !is_unmade_)) {
        return;
    }
    health_ = why.with_context(shard_folder(id_));
    is_unmade_ = false;
    was_lost_ = true;
    log_error("this node's replica of a quorum keyspace has failed and is offline",
              {{"reason", health_.to_string()}});
    tell_pending();
}

async::Task<Status> Store::open_engine(ShardDescription description) {
    const std::string folder = shard_engine_folder(id_);
    KVSTORE_CO_TRY(engine_, co_await shared_.owner.open_engine(std::move(description), folder));
    state_.emplace(State::Parts{.engine = *engine_,
                                .instruments = shared_.instruments,
                                .id = id_,
                                .self = shared_.self(),
                                .hints_max = shared_.settings.quorum.hints_max});
    applied_ = engine_->applied_index();
    taken_cold_read_count_ = 0;
    co_return Status();
}

async::Task<void> Store::open(ShardDescription description) {
    const Status opened = co_await open_engine(std::move(description));
    const Result<bool> has_state = opened.ok() && state_ ? state_->load() : opened;
    const Result<bool> was_made = co_await has_made_engine(&shared_.env.disk, id_);
    if (!has_state.ok() || !was_made.ok()) {
        fail(has_state.ok() ? was_made.status() : has_state.status());
    } else if (*has_state) {
        health_ = Status();
        is_unmade_ = false;
    } else if (*was_made) {
        fail({Code::kCorruption, "the engine has lost its files"});
    }
}

// ---- the replay ----

void Store::replay(const storage::LogEntry& entry) {
    was_lost_ = true;
    if (state() == nullptr || entry.term != state()->facts().term) {
        replayed_ = Index();
        return;
    }
    replayed_ = entry.index;
    if (entry.index == applied_.next()) {
        fail(apply_next(entry.data).status());
    }
}

void Store::replay_gap(Index last) {
    was_lost_ = was_lost_ || last != Index();
    gap_ = last;
    replayed_ = Index();
}

async::Task<void> Store::catch_up() {
    if (state() == nullptr || applied_ == engine_->applied_index()) {
        co_return;
    }
    state()->save();
    const Status committed = co_await engine_->commit_when_ready(applied_);
    fail(storage::lacks_room(committed) ? Status() : committed);
}

async::Task<Status> Store::note_lost_log() {
    replay_gap(Index());
    if (is_unmade_) {
        co_return Status();
    }
    co_return co_await make_empty_file(&shared_.env.disk, path_of(kLostLogName), id_);
}

async::Task<Status> Store::mark_unsynced() {
    if (shared_.groups.durability != storage::Durability::kInterval) {
        co_return Status();
    }
    co_return co_await make_empty_file(&shared_.env.disk, path_of(kUnsyncedName), id_);
}

async::Task<Status> Store::settle_doubts() {
    env::Disk& disk = shared_.env.disk;
    KVSTORE_CO_TRY(const bool has_lost_log, co_await disk.exists(path_of(kLostLogName)));
    KVSTORE_CO_TRY(const bool was_unsynced, co_await disk.exists(path_of(kUnsyncedName)));
    if (has_lost_log || was_unsynced) {
        state()->doubt(has_lost_log ? Holding::kFilling : Holding::kDoubted);
        KVSTORE_CO_TRY_OK(co_await commit());
    }
    const bool stays_unsynced = shared_.groups.durability == storage::Durability::kInterval;
    if (has_lost_log || (was_unsynced && !stays_unsynced)) {
        KVSTORE_CO_TRY_OK(co_await engine_->persist());
        KVSTORE_CO_TRY_OK(co_await disk.remove(path_of(kLostLogName)));
        KVSTORE_CO_TRY_OK(co_await disk.remove(path_of(kUnsyncedName)));
        KVSTORE_CO_TRY_OK(co_await disk.sync_directory(shard_folder(id_)));
    }
    co_return co_await mark_unsynced();
}

async::Task<void> Store::begin() {
    co_await catch_up();
    if (is_unmade_ && was_lost_) {
        // It may have been dropped just before a crash, so this is no error yet.
        is_unmade_ = false;
        health_ = {Code::kCorruption,
                   shard_folder(id_) + " is missing or empty, though the log has entries of it"};
    }
    if (health_.ok() && std::max(gap_, replayed_) > applied_) {
        fail({Code::kCorruption, "the log does not continue the engine's files; some are missing"});
    }
    if (!health_.ok()) {
        co_return;
    }
    Status begun = co_await settle_doubts();
    // The engine may be ahead of a log that was not synced.
    if (storage::Wal* const wal = shared_.groups.wal;
        begun.ok() && wal != nullptr && replayed_ != applied_) {
        begun = wal->append_start(*this, group(), state()->facts().term, applied_);
    }
    durable_ = applied_;
    forgetful_until_ = shared_.in(kRequestTimeout).at;
    takes_entries_ = true;
    fail(begun);
}

// ---- a new slice ----

bool Store::should_make(const quorum::Ring& ring) const {
    if (is_unmade_ || !is_damage(health_)) {
        return is_unmade_;
    }
    // The only copy of a partition stays where it is, for people.
    return std::ranges::none_of(ring.partitions, [&](const quorum::Partition& partition) {
        return partition.replicas.contains(shared_.self()) &&
               partition.replicas.count(
                   [&ring](NodeId node) { return ring.find_member(node) != nullptr; }) == 1;
    });
}

async::Task<void> Store::make(RingHandle ring, std::string keyspace) {
    const Status made = co_await recreate(std::move(ring), std::move(keyspace));
    if (made.ok()) {
        health_ = Status();
        is_unmade_ = false;
        takes_entries_ = !is_stopping_;
    } else {
        log_warning("this node's replica of a quorum keyspace could not be created; retrying",
                    {{"slice", id_.value()}, {"reason", made.to_string()}});
    }
}

async::Task<Status> Store::recreate(RingHandle ring, std::string keyspace) {
    env::Disk& disk = shared_.env.disk;
    KVSTORE_CO_TRY_OK(shared_.groups.log_health());
    const quorum::Member* const self = ring->find_member(shared_.self());
    was_lost_ = was_lost_ || shared_.owner.has_lost_log() || (self != nullptr && self->has_slices);
    static_cast<void>(co_await close_engine());
    KVSTORE_CO_TRY(const bool has_folder, co_await disk.exists(shard_folder(id_)));
    if (has_folder && !is_unmade_) {
        KVSTORE_CO_TRY_OK(co_await disk.remove(aside_path()));
        KVSTORE_CO_TRY_OK(co_await disk.rename(shard_folder(id_), aside_path()));
        KVSTORE_CO_TRY_OK(co_await disk.sync_directory(""));
    }
    is_unmade_ = true;
    KVSTORE_CO_TRY(const bool has_aside, co_await disk.exists(aside_path()));
    was_lost_ = was_lost_ || has_aside;
    if (has_folder || was_lost_) {
        KVSTORE_CO_TRY_OK(co_await shared_.owner.remove_dropped(id_));
    }
    const ShardDescription description{
        .id = id_,
        .engine = ring->evicts ? EngineKind::kLsm : EngineKind::kMemory,
        .keyspace = std::move(keyspace)};
    KVSTORE_CO_TRY_OK(co_await create_shard_folder(&disk, description));
    KVSTORE_CO_TRY_OK(co_await open_engine(description));
    // A node that never had the slice has promised nothing, so it is as good as one that was away.
    const bool is_founder = !was_lost_ && ring->floor.gc_watermark_ms == 0;
    KVSTORE_ASSERT(state_.has_value());
    State& made = *state_;
    made.begin(ring, is_founder ? Holding::kFull : Holding::kFilling, shared_.env.entropy.next());
    applied_ = durable_ = Index(1);
    followed_ = Epoch();
    forgetful_until_ = shared_.in(was_lost_ ? kRequestTimeout : Duration()).at;
    KVSTORE_CO_TRY_OK(co_await commit());
    KVSTORE_CO_TRY_OK(co_await engine_->persist());
    KVSTORE_CO_TRY_OK(co_await mark_engine_made(&disk, id_));
    KVSTORE_CO_TRY_OK(co_await mark_unsynced());
    storage::Wal* const wal = shared_.groups.wal;
    co_return wal != nullptr ? wal->append_start(*this, group(), made.facts().term, applied_)
                             : Status();
}

async::Task<void> Store::remove_set_aside() {
    if (std::exchange(was_lost_, false)) {
        static_cast<void>(co_await shared_.env.disk.remove(aside_path()));
    }
}

async::Task<void> Store::give_up_log() {
    const std::string why(health_.message());
    const Status marked = co_await mark_shard_folder_damaged(&shared_.env.disk, id_, why);
    if (marked.ok() && shared_.groups.wal != nullptr) {
        static_cast<void>(shared_.groups.wal->drop(group()));
    }
}

// ---- the end ----

void Store::refuse() {
    is_stopping_ = true;
    cancel_compaction();
    tell_pending();
}

// Requires: health() is not ok, so that no new user comes.
async::Task<Status> Store::close_engine() {
    cancel_compaction();
    co_await users_->close();
    users_ = std::make_unique<async::Gate>(shared_.env.scheduler);
    state_.reset();
    const std::unique_ptr<storage::Engine> engine = std::move(engine_);
    if (engine == nullptr) {
        co_return Status();
    }
    co_return co_await engine->close();
}

async::Task<Status> Store::close() {
    refuse();
    Status saved;
    // Only a slice that has begun has taken the files in its folder into account.
    if (health_.ok() && durable_ != Index() &&
        shared_.groups.durability != storage::Durability::kAlways) {
        saved = co_await care(Care::kPersist);
        if (saved.ok()) {
            static_cast<void>(co_await shared_.env.disk.remove(path_of(kUnsyncedName)));
        }
    }
    const bool was_sound = health_.ok();
    health_ = {Code::kUnavailable, "the server is stopping"};
    const Status closed = co_await close_engine();
    if (!saved.ok() && shared_.groups.wal == nullptr) {
        co_return saved;
    }
    co_return was_sound ? closed : Status();
}

}  // namespace kvstore::replication::slices
