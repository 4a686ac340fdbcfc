#include "backup/internal/archive.h"

#include <algorithm>

#include "backup/internal/copies.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::backup {
namespace {

// A copy of this cluster is not to draw the same term.
constexpr std::uint64_t kTermStepMax = 1U << 20U;

Status deposed_status() {
    return {Code::kLocked, "another node has taken over archiving"};
}

}  // namespace

async::Task<Status> with_lock(async::Semaphore* lock, async::Task<Status> task) {
    co_await lock->acquire();
    Status done = co_await std::move(task);
    lock->release();
    co_return done;
}

Archive::Archive(BackupCatalog& backup_catalog, ArchivePlan plan)
    : backup_catalog_(backup_catalog),
      plan_(std::move(plan)),
      steps_(kv_.env(), is_file() ? Duration() : Duration::max()) {}

std::vector<kv::KeyspaceInfo> Archive::keyspaces() const {
    std::vector<kv::KeyspaceInfo> all = kv_.keyspaces().list();
    std::erase_if(all, [this](const kv::KeyspaceInfo& info) {
        return plan_.keyspace.empty() ? kv::is_aside(info.name) : info.name != plan_.keyspace;
    });
    return all;
}

void Archive::stop_if_failed(const Status& outcome) {
    if (!outcome.ok() && !is_stopped()) {
        failure_ = outcome;
        steps_.worker().request_stop();
    }
}

Status Archive::trouble() const {
    Status first = failure_.ok() ? steps_.trouble() : failure_;
    for (const auto& [what, why] : troubles_) {
        first = first.ok() && !why.ok() ? why.with_context(what) : first;
    }
    return first;
}

void Archive::clear_troubles(std::string_view subject_prefix) {
    std::erase_if(troubles_,
                  [&](const auto& entry) { return entry.first.starts_with(subject_prefix); });
}

async::Task<Result<Archive::Opened>> Archive::open_repository() {
    KVSTORE_ASSERT(term_ == 0);
    KVSTORE_CO_TRY_OK(co_await wait_for_original(&backup_catalog_, &steps_));
    const auto reach_own = [this] {
        return backup_catalog_.reach(&steps_, backup_catalog_.seen().url, Opening::kExisting);
    };
    KVSTORE_CO_TRY(const auto locked, co_await steps_.retry(reach_own));
    KVSTORE_CO_TRY_OK(co_await check_is_only_writer(
        &backup_catalog_, locked.get(), backup_catalog_.seen().index));
    std::uint64_t term = 0;
    bool is_adopted = false;
    BackupCatalog::Edit claim = [&](BackupCatalogRow& row) {
        term = row.term += 1 + (kv_.env().entropy.next() % kTermStepMax);
        newest_ = row.index;
        is_adopted = row.floors.empty();
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await backup_catalog_.edit(&steps_, std::move(claim)));
    term_ = term;
    KVSTORE_CO_TRY(OpenedRepository opened,
                   co_await steps_.retry(
                       &BackupCatalog::open, &backup_catalog_, &steps_, RepositoryLocation()));
    if (opened.loaded.ref.serial > newest_.serial) {
        co_return opened.loaded.ref.serial.term > term_ ? deposed_status() : other_writer_status();
    }
    repository_ = std::move(opened.repository);
    index_ = std::move(opened.loaded.index);
    newest_ = opened.loaded.ref;
    if (index_.cluster != kv_.options().cluster_id) {
        co_return Status(Code::kConflict,
                         "the repository belongs to the cluster from before the recovery; it can "
                         "still be restored. Give `kvstore backup init` an empty directory");
    }
    co_return Opened{.damage = opened.loaded.passed_over, .is_adopted = is_adopted};
}

async::Task<Result<Archive::Opened>> Archive::open_file() {
    KVSTORE_CO_TRY(auto store,
                   co_await backup_catalog_.provider().open_file(plan_.file, Opening::kNew));
    repository_ = std::make_unique<Repository>(steps_, std::move(store));
    index_ = backup_catalog_.first_index();
    co_return Opened();
}

async::Task<Status> Archive::begin_writing() {
    repository_->begin_term(term_);
    index_.keep_ms = plan_.schedule ? kv::milliseconds(plan_.schedule->keep) : index_.keep_ms;
    KVSTORE_CO_TRY_OK(co_await repository_->put_fixtures(index_.cluster));
    KVSTORE_CO_TRY_OK(steps_.check());
    aged_at_ = clock_.now();
    committed_ = std::make_shared<const ArchiveIndex>(index_);
    co_return Status();
}

// A refusal that waiting does not repair ends the archiver, whichever loop meets it.
async::Task<Result<ObjectRef>> Archive::put(ObjectKind kind, Bytes content) {
    repository_->set_level(kv_.level());
    Result<ObjectRef> stored = co_await repository_->put(kind, std::move(content));
    stop_if_failed(stored.status());
    if (stored.ok() && kind != ObjectKind::kIndex) {
        index_.bytes += stored->size;
        written_bytes_ += stored->size;
    }
    co_return stored;
}

async::Task<Status> Archive::seal_segment() {
    KVSTORE_ASSERT(is_locked());
    const IndexSegment full = std::exchange(index_.open, {.number = index_.open.number.next()});
    KVSTORE_CO_TRY(ObjectRef object, co_await put(ObjectKind::kIndexSegment, encode_fields(full)));
    index_.segments.push_back(ref_of(full, std::move(object)));
    co_return Status();
}

async::Task<Status> Archive::commit() {
    constexpr std::size_t kSegmentRefBytes = 48;
    KVSTORE_ASSERT(is_locked() && committed_ != nullptr);
    const std::vector<Erasure> erasures =
        is_file() ? std::vector<Erasure>() : backup_catalog_.seen().erasures;
    for (const Erasure& erasure : erasures) {
        if (std::ranges::count(index_.erasures, erasure) == 0) {
            index_.erasures.push_back(erasure);
            ++index_.erasure_count;
        }
    }
    // Index segments grow with their number, so an index grows with the square root of the archive.
    if (encode_fields(index_.open).size() >= std::max(backup_catalog_.settings().segment_bytes,
                                                      kSegmentRefBytes * index_.segments.size())) {
        KVSTORE_CO_TRY_OK(co_await seal_segment());
    }
    const std::uint64_t passed_ms = kv::milliseconds(clock_.now() - aged_at_);
    aged_at_ += std::chrono::milliseconds(passed_ms);
    index_.age_ms += passed_ms;
    auto index = std::make_shared<const ArchiveIndex>(index_);
    KVSTORE_CO_TRY(const ObjectRef ref, co_await put(ObjectKind::kIndex, index->encode()));
    if (!is_file()) {
        KVSTORE_CO_TRY_OK(co_await publish(ref, erasures));
    }
    committed_ = std::move(index);
    const ObjectRef outdated = std::exchange(former_, std::exchange(newest_, ref));
    if (outdated.is_set()) {
        static_cast<void>(
            co_await repository_->store().remove(outdated.name()));  // or a sweep does
    }
    co_return Status();
}

std::vector<std::pair<ShardId, Revision>> Archive::history_floors() const {
    std::vector<std::pair<ShardId, Revision>> floors;
    for (const ChangeStream& stream : index_.streams) {
        for (std::size_t i = 0; stream.is_open && i < stream.shards.size(); ++i) {
            const ChangeStream::Shard& shard = stream.shards[i];
            const auto is_to_read_it = [&](const FullBackup& full_backup) {
                return full_backup.stream == stream.id && full_backup.is_open &&
                       i >= full_backup.shards_done && i < full_backup.shards.size() &&
                       !full_backup.shards[i].is_skipped();
            };
            if (!shard.is_finished() || std::ranges::any_of(index_.full_backups, is_to_read_it)) {
                // The next archiver reads the last archived revision once more.
                floors.emplace_back(shard.id,
                                    std::max<std::uint64_t>(shard.archived.value(), 1) - 1);
            } else if (kv_.view()->map->find(shard.id) != nullptr) {
                floors.emplace_back(shard.id, UINT64_MAX);  // which lets it be removed
            }
        }
        // Parents that were closed before the change stream began are of no use to it.
        for (const cluster::ShardRecord& parent : kv_.view()->map->closed_shards(stream.name)) {
            if (stream.is_open &&
                parent.id < std::ranges::max(stream.shards, {}, &ChangeStream::Shard::id).id &&
                std::ranges::count(stream.shards, parent.id, &ChangeStream::Shard::id) == 0) {
                floors.emplace_back(parent.id, UINT64_MAX);
            }
        }
    }
    return floors;
}

async::Task<Status> Archive::publish(ObjectRef ref, std::vector<Erasure> erasures) {
    const std::vector<std::pair<ShardId, Revision>> floors = history_floors();
    bool is_deposed = false;
    BackupCatalog::Edit name_it = [&](BackupCatalogRow& row) {
        is_deposed = row.term != term_;
        if (!is_deposed) {
            row.index = ref;
            row.floors = floors;
            row.gap_count = index_.gap_count;
            row.erasure_count = index_.erasure_count;
            row.archived_ms =
                complete_point_.time_ms != 0 ? complete_point_.time_ms : row.archived_ms;
            row.trouble = trouble().ok() && retention_trouble().ok() ? "" : row.trouble;
            std::erase_if(row.erasures, [&](const Erasure& each) {
                return std::ranges::count(erasures, each) != 0;
            });
        }
        return Status();
    };
    const Status edited = co_await backup_catalog_.edit(&steps_, std::move(name_it));
    const Status named = edited.ok() && is_deposed ? deposed_status() : edited;
    // A second index that the row does not name would look like another writer's.
    stop_if_failed(named);
    co_return named.ok() ? failure_ : named;
}

}  // namespace kvstore::backup
