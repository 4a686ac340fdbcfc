#include "backup/internal/archiver.h"

#include <algorithm>
#include <utility>

namespace kvstore::backup {

async::Task<void> Archiver::run() {
    env::Worker& worker = steps_.worker();
    if (archive_.plan().follows) {
        worker.spawn(guard(queue_.run()));
    }
    co_await guard(open());
    if (!worker.is_stopping()) {
        worker.spawn(guard(round_loop()));
        worker.spawn(guard(maintenance_loop()));
    }
    co_await worker.gate().close();
}

async::Task<void> Archiver::guard(async::Task<Status> loop) {
    const Status ended = co_await std::move(loop);
    archive_.stop_if_failed(ended);
}

async::Task<Status> Archiver::open() {
    KVSTORE_CO_TRY(const Archive::Opened opened, co_await archive_.open());
    KVSTORE_CO_TRY_OK(co_await checker_.note_damage(opened.damage));
    // The writer of that index may have given the same revisions and shard ids to other data.
    for (const ChangeStream& stream : index_.streams) {
        if (opened.is_adopted && stream.is_open) {
            copier_.lose_stream(stream.id, "`backup init` took over the repository");
        }
    }
    co_return co_await archive_.begin_writing();
}

async::Task<Status> Archiver::round_loop() {
    for (;;) {
        if (queue_.try_begin_round()) {
            KVSTORE_CO_TRY_OK(co_await with_lock(&archive_.lock(), round()));
        } else if (!archive_.is_file() && !backup_catalog_.seen().erasures.empty()) {
            KVSTORE_CO_TRY_OK(co_await archive_.lock_and_commit());
        }
        KVSTORE_CO_TRY_OK(co_await steps_.sleep(kPollInterval));
    }
}

async::Task<Status> Archiver::round() {
    KVSTORE_CO_TRY_OK(co_await checker_.check_before_round());
    KVSTORE_CO_TRY_OK(co_await copier_.copy_round());
    retention_.expire();
    co_return co_await archive_.commit();
}

async::Task<Status> Archiver::maintenance_loop() {
    for (;;) {
        const std::uint64_t before = archive_.written_bytes();
        KVSTORE_CO_TRY_OK(co_await with_lock(&maintenance_lock_, maintain()));
        const bool is_idle = archive_.written_bytes() == before;
        KVSTORE_CO_TRY_OK(co_await steps_.sleep(is_idle ? kPollInterval : Duration()));
    }
}

async::Task<Status> Archiver::maintain() {
    if (!archive_.plan().follows) {
        co_return Status();
    }
    co_await queue_.lend_history();
    if (checker_.is_due()) {
        KVSTORE_CO_TRY_OK(co_await checker_.check_objects());
    }
    KVSTORE_CO_TRY_OK(co_await writer_.advance());
    co_await retention_.sweep_if_due();
    co_return Status();
}

// ---- jobs ----

async::Task<Status> Archiver::wait_until(StepRunner* steps,
                                         BackupJob* job,
                                         Callback<bool()> is_reached) {
    constexpr Duration kStuckMax = std::chrono::minutes(5);
    std::uint64_t written = archive_.written_bytes();
    for (MonotonicTime well_at = clock_.now(); archive_.committed() == nullptr || !is_reached();) {
        KVSTORE_CO_TRY_OK(steps_.check());
        KVSTORE_CO_TRY_OK(co_await steps->sleep(kPollInterval));
        job->trouble = archive_.trouble();
        job->bytes_done +=
            archive_.written_bytes() - std::exchange(written, archive_.written_bytes());
        well_at = job->trouble.ok() ? clock_.now() : std::max(well_at, writer_.advanced_at());
        if (clock_.now() - well_at > kStuckMax) {
            co_return job->trouble;
        }
    }
    co_return steps_.check();
}

async::Task<Status> Archiver::create(StepRunner* steps, BackupJob* job) {
    const auto is_known = [&] {
        return backup_catalog_.seen().running() != nullptr &&
               backup_catalog_.seen().running()->job.id == job->id;
    };
    KVSTORE_CO_TRY_OK(co_await wait_until(steps, job, is_known));
    const std::string name = job->request.name;
    if (const Label* const label = index_.find_label(name)) {
        if (label->job != job->id) {
            co_return Status(
                Code::kAlreadyExists,
                "a backup named '" + name +
                    "' exists; choose another name, or remove it with `kvstore backup delete`");
        }
        job->time_ms = label->restore_point.time_ms;
        co_return co_await archive_.lock_and_commit();
    }
    if (std::exchange(index_.job, job->id) != job->id) {
        index_.job_full_backup = FullBackupId(index_.last_id + 1);
    }
    if (!archive_.is_file()) {
        KVSTORE_CO_TRY_OK(co_await with_lock(&maintenance_lock_, checker_.check_objects()));
    }
    // The restore point must have begun while the full backups were there.
    std::optional<MonotonicTime> since;
    const auto has_point = [&] {
        if (since) {
            queue_.request_round();
        }
        if (!writer_.has_fresh_full_backups() ||
            (!archive_.is_file() && backup_catalog_.seen().damage_count > index_.healed_count)) {
            since.reset();
        } else if (!since) {
            since = clock_.now();
            queue_.request_point();
        }
        return since && copier_.complete_point_began() >= *since;
    };
    queue_.request_point();
    KVSTORE_CO_TRY_OK(co_await wait_until(steps, job, has_point));
    if (archive_.keyspaces().empty()) {
        co_return Status(Code::kNotFound, "no keyspace '" + archive_.plan().keyspace + "'");
    }
    index_.labels.push_back(
        {.name = name, .restore_point = archive_.complete_point(), .job = job->id});
    job->time_ms = archive_.complete_point().time_ms;
    job->key_count = 0;
    for (const FullBackup& full_backup : index_.full_backups) {
        if (full_backup.is_open && full_backup.is_verified &&
            full_backup.id >= index_.job_full_backup) {
            job->key_count += full_backup.key_count;
            if (job->request.is_incremental) {
                job->notes.push_back("keyspace '" + index_.find(full_backup.stream)->name +
                                     "' needed a new full backup, because no intact one has a "
                                     "complete change stream after it");
            }
        }
    }
    if (const Status left = archive_.trouble(); !left.ok()) {
        job->notes.push_back("there is a problem with " + std::string(left.message()));
    }
    co_return co_await archive_.lock_and_commit();
}

async::Task<Status> Archiver::sweep_for(BackupJob* job) {
    KVSTORE_CO_TRY_OK(co_await with_lock(&maintenance_lock_, retention_.sweep()));
    for (const auto& [name, refusal] : retention_.unremoved().first) {
        job->notes.push_back("object " + name + " stays: " + std::string(refusal.message()));
    }
    if (archive_.repository().store().keeps_versions()) {
        job->notes.emplace_back(
            "old versions of the removed objects stay in the bucket, which has versioning, until "
            "you or a lifecycle rule delete them");
    }
    co_return co_await archive_.lock_and_commit();
}

async::Task<Status> Archiver::remove_label(StepRunner* steps, BackupJob* job) {
    const auto at_once = [] {
        return true;
    };
    KVSTORE_CO_TRY_OK(co_await wait_until(steps, job, at_once));
    const auto is_it = [job](const Label& label) {
        return label.name == job->request.name;
    };
    if (std::erase_if(index_.labels, is_it) == 0 && index_.job != job->id) {
        co_return Status(
            Code::kNotFound,
            "no backup is named '" + job->request.name + "'; see `kvstore backup list`");
    }
    index_.job = job->id;
    index_.job_full_backup = FullBackupId();
    co_await archive_.lock().acquire();
    index_.expire(kv_.now_ms());
    archive_.lock().release();
    co_return co_await sweep_for(job);
}

// ---- a rewrite ----

async::Task<Status> Archiver::rewrite(StepRunner* steps, BackupJob* job) {
    const auto has_erasures = [this] {
        return backup_catalog_.seen().erasures.empty();
    };
    KVSTORE_CO_TRY_OK(co_await wait_until(steps, job, has_erasures));
    if (std::exchange(index_.job, job->id) != job->id) {
        index_.job_full_backup = FullBackupId();
        index_.job_segment = SegmentNumber();
        job->bytes_total = index_.bytes;
    }
    // With both locks, no object is on its way that was read before the job.
    KVSTORE_CO_TRY_OK(
        co_await with_lock(&maintenance_lock_, with_lock(&archive_.lock(), rewrite_lists())));
    const std::vector<SegmentRef> segments = index_.segments;
    for (const SegmentRef& segment : segments) {
        if (segment.number >= index_.job_segment) {
            KVSTORE_CO_TRY_OK(co_await with_lock(&maintenance_lock_,
                                                 rewrite_segment(steps, job, segment.number)));
        }
    }
    KVSTORE_CO_TRY_OK(co_await sweep_for(job));
    if (retention_.unremoved().count != 0) {
        co_return Status(Code::kConflict,
                         "everything is rewritten, but the store still has old objects; run it "
                         "again when their locks have expired");
    }
    co_return Status();
}

async::Task<Status> Archiver::rewrite_list(ObjectRef* list, Rewritten* done) {
    if (list->is_set() && !done->contains(list->serial)) {
        KVSTORE_CO_TRY(Bytes content, co_await archive_.repository().load(*list));
        KVSTORE_CO_TRY((*done)[list->serial],
                       co_await archive_.put(ObjectKind::kList, std::move(content)));
    }
    *list = (*done)[list->serial];
    co_return Status();
}

// Those that later index segments would name. Both locks keep the change streams in their places.
async::Task<Status> Archiver::rewrite_lists() {
    KVSTORE_CO_TRY_OK(co_await archive_.seal_segment());
    Rewritten done;
    for (ChangeStream& stream : index_.streams) {
        KVSTORE_CO_TRY_OK(co_await rewrite_list(&stream.leases, &done));
    }
    co_return Status();
}

async::Task<Status> Archiver::rewrite_data_object(DataObject* data_object) {
    if (data_object->shard >= index_.find(data_object->stream)->shards.size()) {
        co_return Status(Code::kCorruption, "the index of the backup is inconsistent");
    }
    const ErasedKeys erased(
        index_.seeds, index_.erasures, *index_.find(data_object->stream), data_object->shard);
    // A rotation ends the term.
    const bool may_have_old_key = archive_.repository().keys().size() > 1 &&
                                  data_object->object.serial.term < archive_.term();
    if (erased.empty() && !may_have_old_key) {
        co_return Status();
    }
    KVSTORE_CO_TRY(const Bytes rows, co_await archive_.repository().load(data_object->object));
    Result<Bytes> kept = Bytes();
    Callback<void()> blank_out = [&] {
        kept = erased.blank_out(rows);
    };
    co_await kv_.env().disk.run_blocking(std::move(blank_out));
    KVSTORE_CO_TRY_OK(kept.status());
    if (may_have_old_key || *kept != rows) {
        KVSTORE_CO_TRY(data_object->object,
                       co_await archive_.put(data_object->object.kind, *std::move(kept)));
    }
    co_return Status();
}

async::Task<Status> Archiver::rewrite_segment(StepRunner* steps,
                                              BackupJob* job,
                                              SegmentNumber number) {
    // It may expire at any suspension.
    const auto find = [&] {
        return std::ranges::find(index_.segments, number, &SegmentRef::number);
    };
    if (find() == index_.segments.end()) {
        co_return Status();
    }
    KVSTORE_CO_TRY(IndexSegment segment,
                   co_await archive_.repository().load_fields<IndexSegment>(find()->object));
    for (DataObject& data_object : segment.data_objects) {
        KVSTORE_CO_TRY_OK(steps->check());
        if (index_.needs(number, data_object)) {
            job->bytes_done += data_object.object.size;
            KVSTORE_CO_TRY_OK(co_await rewrite_data_object(&data_object));
        }
    }
    Rewritten done;
    for (Standing& standing : segment.standings) {
        KVSTORE_CO_TRY_OK(co_await rewrite_list(&standing.leases_before, &done));
        KVSTORE_CO_TRY_OK(co_await rewrite_list(&standing.leases_after, &done));
    }
    for (auto& [since, rules] : segment.rules) {
        KVSTORE_CO_TRY_OK(co_await rewrite_list(&rules, &done));
    }
    KVSTORE_CO_TRY(ObjectRef object,
                   co_await archive_.put(ObjectKind::kIndexSegment, encode_fields(segment)));
    if (find() != index_.segments.end()) {
        find()->object = std::move(object);
    }
    index_.job_segment = number.next();
    co_return co_await archive_.lock_and_commit();
}

}  // namespace kvstore::backup
