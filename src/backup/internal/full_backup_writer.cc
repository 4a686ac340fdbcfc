#include "backup/internal/full_backup_writer.h"

#include <algorithm>
#include <utility>

#include "backup/internal/verify.h"
#include "base/log.h"
#include "kv/shard/backup_requests.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::backup {
namespace {

constexpr Duration kAfterSilentShard = std::chrono::seconds(1);
// Under heavy writes, a full backup pauses this many times as long as it has worked.
constexpr int kRestsBesideWrites = 19;
constexpr Duration kRestMax = std::chrono::seconds(1);

}  // namespace

async::Task<Status> FullBackupWriter::advance() {
    open_full_backups();
    std::vector<FullBackupId> unverified;
    for (const FullBackup& full_backup : index_.full_backups) {
        if (full_backup.is_open && !full_backup.is_verified) {
            unverified.push_back(full_backup.id);
        }
    }
    for (const FullBackupId id : unverified) {
        KVSTORE_CO_TRY_OK(co_await write_object(id));
        KVSTORE_CO_TRY_OK(co_await verify(id));
    }
    if (unverified.empty()) {
        retry_at_.clear();
        archive_.set_trouble("a full backup", Status());
    }
    co_return Status();
}

bool FullBackupWriter::has_fresh_full_backups() const {
    return std::ranges::all_of(archive_.keyspaces(), [this](const kv::KeyspaceInfo& keyspace) {
        const ChangeStream* const stream = index_.find_open_stream(keyspace.shard);
        return stream != nullptr &&
               std::ranges::any_of(index_.full_backups, [&](const FullBackup& full_backup) {
                   return full_backup.stream == stream->id && full_backup.is_open &&
                          full_backup.is_verified && is_fresh(full_backup);
               });
    });
}

// Whether it is sound, and a running `create` can do with it.
bool FullBackupWriter::is_fresh(const FullBackup& full_backup) const {
    if (full_backup.id < index_.sound_full_backup) {
        return false;
    }
    const JobRecord* const running = backup_catalog_.seen().running();
    if (running == nullptr || running->job.id != index_.job ||
        full_backup.id >= index_.job_full_backup) {
        return true;
    }
    return running->job.request.is_incremental && !index_.find(full_backup.stream)->is_quorum();
}

void FullBackupWriter::open_full_backups() {
    // A full backup from before the job has begun here would not count for it.
    if (const BackupCatalogRow& row = backup_catalog_.seen();
        row.is_running(archive_.is_file() ? JobKind::kSaveFile : JobKind::kCreate) &&
        row.running()->job.id != index_.job) {
        return;
    }
    const std::uint64_t now_ms = kv_.now_ms();
    const auto is_old = [&](const FullBackup& full_backup) {
        const auto [early, late] = std::minmax(full_backup.began_ms, now_ms);
        return !is_fresh(full_backup) ||
               (archive_.plan().schedule &&
                late - early >= kv::milliseconds(archive_.plan().schedule->every));
    };
    for (const ChangeStream& stream : index_.streams) {
        const auto newest = std::ranges::find(index_.full_backups.rbegin(),
                                              index_.full_backups.rend(),
                                              stream.id,
                                              &FullBackup::stream);
        // Until then the change stream may turn out to be broken, which wastes the full backup.
        const bool is_checked = stream.is_quorum() || copier_.has_same_past(stream.shards[0].id);
        if (!stream.is_open || !is_checked ||
            (newest != index_.full_backups.rend() && !(newest->is_verified && is_old(*newest)))) {
            continue;
        }
        FullBackup full_backup{.id = FullBackupId(++index_.last_id),
                               .stream = stream.id,
                               .began_ms = now_ms,
                               .first_segment = index_.open.number};
        for (const ChangeStream::Shard& shard : stream.shards) {
            full_backup.shards.push_back(
                shard.is_closed()
                    ? FullBackup::Shard{.began = shard.lineage.last, .ended = Revision(UINT64_MAX)}
                    : FullBackup::Shard{.began = shard.archived, .ended = shard.archived});
        }
        index_.full_backups.push_back(std::move(full_backup));
    }
}

async::Task<Status> FullBackupWriter::read_page(FullBackup* full_backup, Bytes* rows) {
    const ChangeStream* const stream = index_.find(full_backup->stream);
    if (stream == nullptr) {
        co_return Status(Code::kNotFound, "the keyspace was dropped, or its history has a gap");
    }
    if (stream->is_quorum()) {
        co_return co_await read_quorum_page(full_backup, rows);
    }
    const kv::ExportRecords request{
        .from = full_backup->next_key,
        .bytes = std::min<std::uint64_t>(kPageBytes, backup_catalog_.settings().object_bytes)};
    const ShardId shard = stream->shards[full_backup->shards_done].id;
    if (full_backup->shards[full_backup->shards_done].is_skipped()) {
        ++full_backup->shards_done;
        co_return Status();
    }
    KVSTORE_CO_TRY(
        const auto page,
        co_await kv_.shard_client().read(kv::internal_call(steps_.deadline()), shard, request));
    *rows += page.rows;
    Revision& ended = full_backup->shards[full_backup->shards_done].ended;
    ended = std::max(ended, page.point.revision);
    full_backup->next_key = page.next.value_or(Bytes());
    full_backup->shards_done += page.next ? 0U : 1U;
    co_return Status();
}

async::Task<Status> FullBackupWriter::read_quorum_page(FullBackup* full_backup, Bytes* rows) {
    const ChangeStream& stream = *index_.find(full_backup->stream);
    const kv::KeyspaceHandle keyspace = kv_.keyspaces().find(stream.name);
    if (keyspace == nullptr || keyspace->info().shard != stream.keyspace) {
        co_return kv::dropped_status(stream.name);
    }
    const kv::CallContext context{.deadline = steps_.deadline()};
    const mvcc::ScanRequest request{.bytes_max = kPageBytes, .cursor = full_backup->cursor};
    KVSTORE_CO_TRY(mvcc::ScanPage page, co_await kv_.reads().scan(context, keyspace, request));
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    for (const mvcc::ScanRow& row : page.rows) {
        mvcc::Record record;
        record.value = row.value;
        record.expires_at_ms = row.record.expires_at_ms;
        mvcc::pack_record(*rows, row.key, record);
        full_backup->digest += mvcc::digest_of(row.key, record);
    }
    full_backup->cursor = page.cursor;
    full_backup->shards_done += page.has_more ? 0U : 1U;
    co_return Status();
}

async::Task<Status> FullBackupWriter::rest(Duration spent, Duration at_least) {
    const Duration beside_writes =
        queue_.is_busy() ? std::min(kRestsBesideWrites * spent, kRestMax) : Duration();
    return steps_.sleep(std::max(beside_writes, at_least));
}

async::Task<Status> FullBackupWriter::write_object(FullBackupId id) {
    const MonotonicTime began = clock_.now();
    if (index_.find(id) == nullptr || index_.find(id)->is_whole() || began < retry_at_[id]) {
        co_return Status();
    }
    // The index shows progress only together with its object.
    FullBackup full_backup = *index_.find(id);
    DataObject data_object{
        .stream = full_backup.stream, .shard = full_backup.shards_done, .full_backup = id};
    Bytes rows;
    Status read;
    while (read.ok() && full_backup.shards_done == data_object.shard &&
           rows.size() < backup_catalog_.settings().object_bytes) {
        read = co_await read_page(&full_backup, &rows);
        KVSTORE_CO_TRY_OK(steps_.check());
        co_await async::next_turn(kv_.env().scheduler);
    }
    KVSTORE_ASSERT(full_backup.shards_done <= data_object.shard + 1);
    archive_.set_trouble("a full backup", read);
    advanced_at_ = read.ok() ? clock_.now() : advanced_at_;
    retry_at_[id] = clock_.now() + (read.ok() ? Duration() : kAfterSilentShard);
    const Duration allowed = Duration(std::chrono::seconds(1)) *
                             static_cast<std::int64_t>(rows.size()) /
                             static_cast<std::int64_t>(std::clamp<std::uint64_t>(
                                 backup_catalog_.settings().rate, 1, INT64_MAX));
    if (!rows.empty()) {
        KVSTORE_CO_TRY(data_object.object,
                       co_await archive_.put(ObjectKind::kFullBackup, std::move(rows)));
    }
    if (FullBackup* const known = index_.find(id); known != nullptr && known->is_open) {
        *known = full_backup;
        // An erasure removes closed shards at once. Another full backup then reads their children.
        known->is_open = read.code() != Code::kNotFound ||
                         !index_.find(full_backup.stream)->shards[data_object.shard].is_closed();
        if (data_object.object.is_set()) {
            index_.open.data_objects.push_back(std::move(data_object));
        }
        if (full_backup.is_whole()) {
            copier_.note_whole(id);
            queue_.request_point();
        }
    }
    const Duration spent = clock_.now() - began;
    co_return co_await rest(spent, allowed - spent);
}

// Until then the previous full backup stays open, and cannot expire.
async::Task<Status> FullBackupWriter::verify(FullBackupId id) {
    const std::shared_ptr<const ArchiveIndex> stored = archive_.committed();
    const auto full_backup = std::ranges::find(stored->full_backups, id, &FullBackup::id);
    if (full_backup == stored->full_backups.end() ||
        full_backup->first_point == RestorePointNumber()) {
        co_return Status();
    }
    BackupJob progress;
    Verifier verifier(archive_.repository(), *stored, backup_catalog_.settings(), progress);
    verifier.rest = [this](Duration spent) {
        advanced_at_ = clock_.now();
        return rest(spent, Duration());
    };
    const Result<std::uint64_t> verified = co_await verifier.verify_full_backup(&*full_backup);
    KVSTORE_CO_TRY_OK(verified.status().code() == Code::kCorruption ? Status() : verified.status());
    archive_.set_trouble("the verification of a full backup", verified.status());
    FullBackup* const known = index_.find(id);
    if (known == nullptr) {
        co_return Status();
    }
    if (!verified.ok()) {
        log_error("verification of a new full backup failed",
                  {{"reason", verified.status().to_string()}});
        known->first_point = known->last_point = RestorePointNumber();
        copier_.lose_stream(full_backup->stream, std::string(verified.status().message()));
        co_return Status();
    }
    known->is_verified = true;
    known->key_count = *verified;
    for (FullBackup& older : index_.full_backups) {
        older.is_open = older.is_open && (older.stream != full_backup->stream || older.id >= id);
    }
    co_return Status();
}

}  // namespace kvstore::backup
