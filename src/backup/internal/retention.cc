#include "backup/internal/retention.h"

#include <algorithm>

namespace kvstore::backup {

void Retention::expire() {
    KVSTORE_ASSERT(archive_.is_locked());
    const BackupCatalogRow& row = backup_catalog_.seen();
    if (!row.is_running(JobKind::kRestore) && !row.is_running(JobKind::kVerify) &&
        index_.expire(kv_.now_ms())) {
        wants_sweep_ = true;
    }
}

async::Task<void> Retention::sweep_if_due() {
    // One unremoved object is tried in each interval.
    if (!unremoved_.first.empty() && clock_.now() >= retry_removal_at_) {
        const Status removed =
            co_await archive_.repository().store().remove(unremoved_.first.front().first);
        retry_removal_at_ = clock_.now() + backup_catalog_.settings().interval;
        wants_sweep_ = wants_sweep_ || removed.ok();
    }
    if (!archive_.is_file() && std::exchange(wants_sweep_, false)) {
        const Status swept = co_await sweep();
        archive_.set_trouble("removing old objects", swept);
    }
}

async::Task<Status> Retention::sweep() {
    // Twice, since a reader falls back on the index before the newest.
    KVSTORE_CO_TRY_OK(co_await archive_.lock_and_commit());
    const std::shared_ptr<const ArchiveIndex> index = archive_.committed();
    Serials swept{.until = archive_.newest().serial};
    std::set<Serial> kept{copier_.rules().serial};
    KVSTORE_CO_TRY_OK(co_await archive_.lock_and_commit());
    KVSTORE_ASSERT(swept.until < archive_.newest().serial);

    std::uint64_t bytes = 0;
    Status damage;
    for (const ChangeStream& stream : index->streams) {
        kept.insert(stream.leases.serial);
    }
    for (const SegmentRef& ref : index->all_segments()) {
        const Result<IndexSegment> segment =
            co_await archive_.repository().load_segment(index.get(), ref);
        if (segment.status().code() == Code::kCorruption) {
            // It may be put back, and names only objects that are older than itself.
            damage = segment.status();
            swept.from = std::max(swept.from, ref.object.serial);
            kept.insert(ref.object.serial);
            continue;
        }
        KVSTORE_CO_TRY_OK(segment.status());
        std::vector<ObjectRef> objects = index->objects_of(*segment);
        objects.push_back(ref.object);
        for (const ObjectRef& object : objects) {
            bytes += kept.insert(object.serial).second ? object.size : 0;
        }
    }
    index_.bytes += bytes - index->bytes;
    Unremoved left;
    using enum ObjectKind;
    for (const ObjectKind kind : {kIndex, kIndexSegment, kFullBackup, kChanges, kList}) {
        KVSTORE_CO_TRY_OK(co_await remove_others(kind, &kept, swept, &left));
    }
    if (damage.ok()) {
        kept.clear();
        const Serials old_keys{.until = {.term = archive_.repository().box().generation}};
        KVSTORE_CO_TRY_OK(co_await remove_others(kKeys, &kept, old_keys, &left));
    }
    archive_.set_retention_trouble(left.first.empty() ? Status()
                                                      : left.first.front().second.with_context(
                                                            "expired objects cannot be removed"));
    unremoved_ = std::move(left);
    co_return damage;
}

async::Task<Status> Retention::remove_others(ObjectKind kind,
                                             const std::set<Serial>* kept,
                                             Serials swept,
                                             Unremoved* left) {
    constexpr std::size_t kUnremovedShownMax = 20;
    for (std::string after;;) {
        KVSTORE_CO_TRY(const std::vector<std::string> names,
                       co_await archive_.repository().list_page(folder_of(kind), after));
        if (names.empty() || names.back() <= after) {
            co_return Status();
        }
        after = names.back();
        for (const std::string& name : names) {
            const std::optional<ObjectRef> object = ObjectRef::parse(name);
            if (!object || object->serial < swept.from || object->serial >= swept.until ||
                kept->contains(object->serial)) {
                continue;
            }
            const Status removed =
                co_await steps_.retry(&ObjectStore::remove, &archive_.repository().store(), name);
            KVSTORE_CO_TRY_OK(steps_.check());
            if (!removed.ok() && kind != ObjectKind::kIndex &&
                ++left->count <= kUnremovedShownMax) {
                left->first.emplace_back(name, removed);
            }
        }
    }
}

}  // namespace kvstore::backup
