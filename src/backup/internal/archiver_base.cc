// Bases: written an object at a time, so that another archiver can go on, and then read back.
#include <algorithm>
#include <utility>

#include "backup/internal/archiver.h"
#include "backup/internal/verify.h"
#include "base/log.h"
#include "kv/shard/backup_requests.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::backup {
namespace {

constexpr Duration kAfterSilentShard = std::chrono::seconds(1);
// Beside many writes, a base rests so many times as long as it has worked.
constexpr int kRestsBesideWrites = 19;
constexpr Duration kRestMax = std::chrono::seconds(1);

}  // namespace

async::Task<Status> Archiver::chore_loop() {
    for (;;) {
        const std::uint64_t before = written_bytes_;
        KVSTORE_CO_TRY_OK(co_await with(&chores_, do_chores()));
        KVSTORE_CO_TRY_OK(co_await work_.pause(written_bytes_ == before ? kNap : Duration()));
    }
}

async::Task<Status> Archiver::do_chores() {
    if (!plan_.follows) {
        co_return Status();
    }
    for (const kv::KeyspaceInfo& keyspace : keyspaces()) {
        if (without_history_.erase(keyspace.shard) != 0 &&
            keyspace.options.replication == kv::Replication::kStrong) {
            const Status lent = co_await desk_.lend_history(&work_, keyspace);
            troubles_["keyspace '" + keyspace.name + "'"] = lent;
            wants_cut_ = wants_cut_ || lent.ok();
        }
    }
    if (plan_.file.empty() && clock_.now() >= census_at_) {
        KVSTORE_CO_TRY_OK(co_await take_census());
    }
    open_bases();
    std::vector<BaseId> unproved;
    for (const Base& base : index_.bases) {
        if (base.is_open && !base.is_proved) {
            unproved.push_back(base.id);
        }
    }
    for (const BaseId id : unproved) {
        KVSTORE_CO_TRY_OK(co_await write_base_object(id));
        KVSTORE_CO_TRY_OK(co_await prove(id));
    }
    if (unproved.empty()) {
        retry_at_.clear();
        troubles_.erase("a full backup");
    }
    co_await retry_removal();
    if (plan_.file.empty() && std::exchange(wants_sweep_, false)) {
        const Status swept = co_await sweep();
        troubles_["removing old objects"] = swept;
    }
    co_return Status();
}

// Whether it is sound, and a running `create` can do with it.
bool Archiver::is_fresh(const Base& base) const {
    if (base.id < index_.sound_base) {
        return false;
    }
    const JobRecord* const running = desk_.seen().running();
    if (running == nullptr || running->job.id != index_.job || base.id >= index_.job_base) {
        return true;
    }
    return running->job.order.is_incremental && !index_.find(base.trail)->is_quorum();
}

void Archiver::open_bases() {
    // A base from before the job has begun here would not count for it.
    if (const DeskRow& row = desk_.seen();
        row.is_running(plan_.file.empty() ? JobKind::kCreate : JobKind::kSaveFile) &&
        row.running()->job.id != index_.job) {
        return;
    }
    const std::uint64_t now_ms = kv_.now_ms();
    const auto is_old = [&](const Base& base) {
        const auto [early, late] = std::minmax(base.began_ms, now_ms);
        return !is_fresh(base) ||
               (plan_.schedule && late - early >= kv::milliseconds(plan_.schedule->every));
    };
    for (const Trail& trail : index_.trails) {
        const auto newest =
            std::ranges::find(index_.bases.rbegin(), index_.bases.rend(), trail.id, &Base::trail);
        // Until then the trail may turn out to be broken, and the base be in vain.
        const bool is_checked = trail.is_quorum() || same_past_.contains(trail.shards[0].id);
        if (!trail.is_open || !is_checked ||
            (newest != index_.bases.rend() && !(newest->is_proved && is_old(*newest)))) {
            continue;
        }
        Base base{.id = BaseId(++index_.last_id),
                  .trail = trail.id,
                  .began_ms = now_ms,
                  .first_chapter = index_.open.number};
        for (const Trail::Shard& shard : trail.shards) {
            base.shards.push_back(
                shard.is_closed()
                    ? Base::Shard{.began = shard.lineage.last, .ended = Revision(UINT64_MAX)}
                    : Base::Shard{.began = shard.archived, .ended = shard.archived});
        }
        index_.bases.push_back(std::move(base));
    }
}

async::Task<Status> Archiver::read_page(Base* base, Bytes* rows) {
    const Trail* const trail = index_.find(base->trail);
    if (trail == nullptr) {
        co_return Status(Code::kNotFound, "the keyspace is gone");
    }
    if (trail->is_quorum()) {
        co_return co_await read_quorum_page(base, rows);
    }
    const kv::ExportRecords request{
        .from = base->next_key,
        .bytes = std::min<std::uint64_t>(kPageBytes, desk_.settings().object_bytes)};
    const ShardId shard = trail->shards[base->shards_done].id;
    if (base->shards[base->shards_done].is_skipped()) {
        ++base->shards_done;
        co_return Status();
    }
    KVSTORE_CO_TRY(
        const auto page,
        co_await kv_.shard_client().read(kv::internal_call(work_.deadline()), shard, request));
    *rows += page.rows;
    Revision& ended = base->shards[base->shards_done].ended;
    ended = std::max(ended, page.point.revision);
    base->next_key = page.next.value_or(Bytes());
    base->shards_done += page.next ? 0U : 1U;
    co_return Status();
}

async::Task<Status> Archiver::read_quorum_page(Base* base, Bytes* rows) {
    const Trail& trail = *index_.find(base->trail);
    const kv::KeyspaceHandle keyspace = kv_.keyspaces().find(trail.name);
    if (keyspace == nullptr || keyspace->info().shard != trail.keyspace) {
        co_return kv::dropped_status(trail.name);
    }
    const kv::CallContext context{.deadline = work_.deadline()};
    const mvcc::ScanRequest request{.bytes_max = kPageBytes, .cursor = base->cursor};
    KVSTORE_CO_TRY(mvcc::ScanPage page, co_await kv_.reads().scan(context, keyspace, request));
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    for (const mvcc::ScanRow& row : page.rows) {
        mvcc::Record record;
        record.value = row.value;
        record.expires_at_ms = row.record.expires_at_ms;
        mvcc::pack_record(*rows, row.key, record);
        base->digest += mvcc::digest_of(row.key, record);
    }
    base->cursor = page.cursor;
    base->shards_done += page.has_more ? 0U : 1U;
    co_return Status();
}

async::Task<Status> Archiver::rest(Duration spent, Duration at_least) {
    const Duration beside_writes =
        is_busy_ ? std::min(kRestsBesideWrites * spent, kRestMax) : Duration();
    return work_.pause(std::max(beside_writes, at_least));
}

async::Task<Status> Archiver::write_base_object(BaseId id) {
    const MonotonicTime began = clock_.now();
    if (index_.find(id) == nullptr || index_.find(id)->is_whole() || began < retry_at_[id]) {
        co_return Status();
    }
    // The index shows progress only together with its object.
    Base base = *index_.find(id);
    Piece piece{.trail = base.trail, .shard = base.shards_done, .base = id};
    Bytes rows;
    Status read;
    while (read.ok() && base.shards_done == piece.shard &&
           rows.size() < desk_.settings().object_bytes) {
        read = co_await read_page(&base, &rows);
        KVSTORE_CO_TRY_OK(work_.check());
        co_await async::next_turn(kv_.env().scheduler);
    }
    troubles_["a full backup"] = read;
    advanced_at_ = read.ok() ? clock_.now() : advanced_at_;
    retry_at_[id] = clock_.now() + (read.ok() ? Duration() : kAfterSilentShard);
    const Duration allowed =
        Duration(std::chrono::seconds(1)) * static_cast<std::int64_t>(rows.size()) /
        static_cast<std::int64_t>(std::clamp<std::uint64_t>(desk_.settings().rate, 1, INT64_MAX));
    if (!rows.empty()) {
        KVSTORE_CO_TRY(piece.object, co_await put(ObjectKind::kBase, std::move(rows)));
    }
    if (Base* const known = index_.find(id); known != nullptr && known->is_open) {
        *known = base;
        // An erasure removes closed shards at once. Another base then reads their children.
        known->is_open = read.code() != Code::kNotFound ||
                         !index_.find(base.trail)->shards[piece.shard].is_closed();
        if (piece.object.is_set()) {
            index_.open.pieces.push_back(std::move(piece));
        }
        if (base.is_whole()) {
            whole_since_[id] = clock_.now();
            wants_cut_ = true;
        }
    }
    const Duration spent = clock_.now() - began;
    co_return co_await rest(spent, allowed - spent);
}

// Until then the base before it goes on, and cannot expire.
async::Task<Status> Archiver::prove(BaseId id) {
    const std::shared_ptr<const ArchiveIndex> stored = committed_;
    const auto base = std::ranges::find(stored->bases, id, &Base::id);
    if (base == stored->bases.end() || base->first_cut == CutNumber()) {
        co_return Status();
    }
    BackupJob progress;
    Verifier verifier(*repository_, *stored, desk_.settings(), progress);
    verifier.rest = [this](Duration spent) {
        advanced_at_ = clock_.now();
        return rest(spent, Duration());
    };
    const Result<std::uint64_t> proved = co_await verifier.prove_base(&*base);
    KVSTORE_CO_TRY_OK(proved.status().code() == Code::kCorruption ? Status() : proved.status());
    troubles_["the verification of a full backup"] = proved.status();
    Base* const known = index_.find(id);
    if (known == nullptr) {
        co_return Status();
    }
    if (!proved.ok()) {
        log_error("verification of a new full backup failed",
                  {{"reason", proved.status().to_string()}});
        known->first_cut = known->last_cut = CutNumber();
        lose_trail(base->trail, std::string(proved.status().message()));
        co_return Status();
    }
    known->is_proved = true;
    known->key_count = *proved;
    for (Base& older : index_.bases) {
        older.is_open = older.is_open && (older.trail != base->trail || older.id >= id);
    }
    co_return Status();
}

}  // namespace kvstore::backup
