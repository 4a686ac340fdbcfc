// The jobs that change a repository: a named backup, its removal, and a rewrite of every object.
#include <algorithm>
#include <utility>

#include "backup/internal/archiver.h"

namespace kvstore::backup {

async::Task<Status> Archiver::wait_until(StepRunner* steps,
                                         BackupJob* job,
                                         Callback<bool()> is_reached) {
    constexpr Duration kStuckMax = std::chrono::minutes(5);
    std::uint64_t written = written_bytes_;
    for (MonotonicTime well_at = clock_.now(); committed_ == nullptr || !is_reached();) {
        KVSTORE_CO_TRY_OK(steps_.check());
        KVSTORE_CO_TRY_OK(co_await steps->sleep(kNap));
        job->trouble = trouble();
        job->bytes_done += written_bytes_ - std::exchange(written, written_bytes_);
        well_at = job->trouble.ok() ? clock_.now() : std::max(well_at, advanced_at_);
        if (clock_.now() - well_at > kStuckMax) {
            co_return job->trouble;
        }
    }
    co_return steps_.check();
}

bool Archiver::has_fresh_bases() {
    return std::ranges::all_of(keyspaces(), [this](const kv::KeyspaceInfo& keyspace) {
        const Trail* const trail = index_.find_open_trail(keyspace.shard);
        return trail != nullptr && std::ranges::any_of(index_.bases, [&](const Base& base) {
                   return base.trail == trail->id && base.is_open && base.is_proved &&
                          is_fresh(base);
               });
    });
}

async::Task<Status> Archiver::create(StepRunner* steps, BackupJob* job) {
    const auto is_known = [&] {
        return desk_.seen().running() != nullptr && desk_.seen().running()->job.id == job->id;
    };
    KVSTORE_CO_TRY_OK(co_await wait_until(steps, job, is_known));
    const std::string name = job->order.name;
    if (const Label* const label = index_.find_label(name)) {
        if (label->job != job->id) {
            co_return Status(
                Code::kAlreadyExists,
                "a backup named '" + name +
                    "' exists; choose another name, or remove it with `kvstore backup delete`");
        }
        job->time_ms = label->cut.time_ms;
        co_return co_await with(&rounds_, commit());
    }
    if (std::exchange(index_.job, job->id) != job->id) {
        index_.job_base = BaseId(index_.last_id + 1);
    }
    if (plan_.file.empty()) {
        KVSTORE_CO_TRY_OK(co_await with(&chores_, take_census()));
    }
    // The cut must have begun while the bases were there.
    std::optional<MonotonicTime> since;
    const auto has_cut = [&] {
        wants_round_ = wants_round_ || since.has_value();
        if (!has_fresh_bases() ||
            (plan_.file.empty() && desk_.seen().damage_count > index_.healed_count)) {
            since.reset();
        } else if (!since) {
            since = clock_.now();
            wants_cut_ = true;
        }
        return since && whole_cut_began_ >= *since;
    };
    wants_cut_ = true;
    KVSTORE_CO_TRY_OK(co_await wait_until(steps, job, has_cut));
    if (keyspaces().empty()) {
        co_return Status(Code::kNotFound, "no keyspace '" + plan_.keyspace + "'");
    }
    index_.labels.push_back({.name = name, .cut = whole_cut_, .job = job->id});
    job->time_ms = whole_cut_.time_ms;
    job->key_count = 0;
    for (const Base& base : index_.bases) {
        if (base.is_open && base.is_proved && base.id >= index_.job_base) {
            job->key_count += base.key_count;
            if (job->order.is_incremental) {
                job->notes.push_back("keyspace '" + index_.find(base.trail)->name +
                                     "' needed a new full backup, because no intact one has a "
                                     "complete change stream after it");
            }
        }
    }
    if (const Status left = trouble(); !left.ok()) {
        job->notes.push_back("there is a problem with " + std::string(left.message()));
    }
    co_return co_await with(&rounds_, commit());
}

async::Task<Status> Archiver::sweep_for(BackupJob* job) {
    KVSTORE_CO_TRY_OK(co_await with(&chores_, sweep()));
    for (const auto& [name, refusal] : unremoved_.first) {
        job->notes.push_back("object " + name + " stays: " + std::string(refusal.message()));
    }
    if (repository_->store().keeps_versions()) {
        job->notes.emplace_back(
            "old versions of the removed objects stay in the bucket, which has versioning, until "
            "you or a lifecycle rule delete them");
    }
    co_return co_await with(&rounds_, commit());
}

async::Task<Status> Archiver::remove_label(StepRunner* steps, BackupJob* job) {
    const auto at_once = [] {
        return true;
    };
    KVSTORE_CO_TRY_OK(co_await wait_until(steps, job, at_once));
    const auto is_it = [job](const Label& label) {
        return label.name == job->order.name;
    };
    if (std::erase_if(index_.labels, is_it) == 0 && index_.job != job->id) {
        co_return Status(Code::kNotFound,
                         "no backup is named '" + job->order.name + "'; see `kvstore backup list`");
    }
    index_.job = job->id;
    index_.job_base = BaseId();
    co_await rounds_.acquire();
    index_.expire(kv_.now_ms());
    rounds_.release();
    co_return co_await sweep_for(job);
}

// ---- a rewrite ----

async::Task<Status> Archiver::rewrite(StepRunner* steps, BackupJob* job) {
    const auto has_erasures = [this] {
        return desk_.seen().erasures.empty();
    };
    KVSTORE_CO_TRY_OK(co_await wait_until(steps, job, has_erasures));
    if (std::exchange(index_.job, job->id) != job->id) {
        index_.job_base = BaseId();
        index_.job_chapter = ChapterNumber();
        job->bytes_total = index_.bytes;
    }
    // With both turns, no object is on its way that was read before the job.
    KVSTORE_CO_TRY_OK(co_await with(&chores_, with(&rounds_, rewrite_lists())));
    const std::vector<ChapterRef> chapters = index_.chapters;
    for (const ChapterRef& chapter : chapters) {
        if (chapter.number >= index_.job_chapter) {
            KVSTORE_CO_TRY_OK(co_await with(&chores_, rewrite_chapter(steps, job, chapter.number)));
        }
    }
    KVSTORE_CO_TRY_OK(co_await sweep_for(job));
    if (unremoved_.count != 0) {
        co_return Status(Code::kConflict,
                         "everything is rewritten, but the store still has old objects; run it "
                         "again when their locks have expired");
    }
    co_return Status();
}

async::Task<Status> Archiver::rewrite_list(ObjectRef* list, Rewritten* done) {
    if (list->is_set() && !done->contains(list->serial)) {
        KVSTORE_CO_TRY(Bytes content, co_await repository_->load(*list));
        KVSTORE_CO_TRY((*done)[list->serial], co_await put(ObjectKind::kList, std::move(content)));
    }
    *list = (*done)[list->serial];
    co_return Status();
}

// Those that later chapters would name. Both turns keep the trails in their places.
async::Task<Status> Archiver::rewrite_lists() {
    KVSTORE_CO_TRY_OK(co_await seal_chapter());
    Rewritten done;
    for (Trail& trail : index_.trails) {
        KVSTORE_CO_TRY_OK(co_await rewrite_list(&trail.leases, &done));
    }
    co_return Status();
}

async::Task<Status> Archiver::rewrite_piece(Piece* piece) {
    if (piece->shard >= index_.find(piece->trail)->shards.size()) {
        co_return Status(Code::kCorruption, "the index of the backup is inconsistent");
    }
    const ErasedKeys erased(
        index_.seeds, index_.erasures, *index_.find(piece->trail), piece->shard);
    // A rotation ends the term.
    const bool may_have_old_key =
        repository_->keys().size() > 1 && piece->object.serial.term < term_;
    if (erased.empty() && !may_have_old_key) {
        co_return Status();
    }
    KVSTORE_CO_TRY(const Bytes rows, co_await repository_->load(piece->object));
    Result<Bytes> kept = Bytes();
    Callback<void()> blank_out = [&] {
        kept = erased.blank_out(rows);
    };
    co_await kv_.env().disk.run_blocking(std::move(blank_out));
    KVSTORE_CO_TRY_OK(kept.status());
    if (may_have_old_key || *kept != rows) {
        KVSTORE_CO_TRY(piece->object, co_await put(piece->object.kind, *std::move(kept)));
    }
    co_return Status();
}

async::Task<Status> Archiver::rewrite_chapter(StepRunner* steps,
                                              BackupJob* job,
                                              ChapterNumber number) {
    // It may expire at any suspension.
    const auto find = [&] {
        return std::ranges::find(index_.chapters, number, &ChapterRef::number);
    };
    if (find() == index_.chapters.end()) {
        co_return Status();
    }
    KVSTORE_CO_TRY(Chapter chapter, co_await repository_->load_fields<Chapter>(find()->object));
    for (Piece& piece : chapter.pieces) {
        KVSTORE_CO_TRY_OK(steps->check());
        if (index_.needs(number, piece)) {
            job->bytes_done += piece.object.size;
            KVSTORE_CO_TRY_OK(co_await rewrite_piece(&piece));
        }
    }
    Rewritten done;
    for (Standing& standing : chapter.standings) {
        KVSTORE_CO_TRY_OK(co_await rewrite_list(&standing.leases_before, &done));
        KVSTORE_CO_TRY_OK(co_await rewrite_list(&standing.leases_after, &done));
    }
    for (auto& [since, rules] : chapter.rules) {
        KVSTORE_CO_TRY_OK(co_await rewrite_list(&rules, &done));
    }
    KVSTORE_CO_TRY(ObjectRef object, co_await put(ObjectKind::kChapter, encode_fields(chapter)));
    if (find() != index_.chapters.end()) {
        find()->object = std::move(object);
    }
    index_.job_chapter = number.next();
    co_return co_await with(&rounds_, commit());
}

}  // namespace kvstore::backup
