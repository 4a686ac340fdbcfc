#include "backup/internal/object_checker.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "backup/internal/copies.h"
#include "base/log.h"

namespace kvstore::backup {

async::Task<Status> ObjectChecker::check_before_round() {
    KVSTORE_ASSERT(archive_.is_locked());
    if (archive_.is_file()) {
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(
        co_await check_is_only_writer(&backup_catalog_, &archive_.repository(), archive_.newest()));
    const Result<Bytes> marker = co_await archive_.repository().load_raw(std::string(kMarkerName));
    if (marker.status().code() == Code::kNotFound) {
        check_at_ = clock_.now();
    }
    if (const std::uint64_t count = backup_catalog_.seen().damage_count;
        count > index_.healed_count) {
        index_.healed_count = count;
        index_.sound_full_backup = FullBackupId(index_.last_id + 1);
        check_at_ = clock_.now();
        copier_.forget_lists();
    }
    co_return Status();
}

// A listing may be old, so only a load says that an object is missing.
async::Task<Status> ObjectChecker::find_objects(std::map<std::string, ObjectRef> wanted) {
    while (!wanted.empty()) {
        const auto [name, object] = *wanted.begin();
        const std::string just_before = name.substr(0, name.size() - 1);
        KVSTORE_CO_TRY(
            const auto names,
            co_await archive_.repository().list_page(folder_of(object.kind), just_before));
        for (const std::string& listed : names) {
            wanted.erase(listed);
        }
        if (wanted.erase(name) != 0) {
            const Result<Bytes> content = co_await archive_.repository().load(object);
            KVSTORE_CO_TRY_OK(content.status());
        }
    }
    co_return Status();
}

async::Task<Status> ObjectChecker::find_needed_objects() {
    ArchiveIndex present = *archive_.committed();
    std::erase_if(present.full_backups, [this](const FullBackup& full_backup) {
        return !full_backup.is_open || full_backup.id < index_.sound_full_backup;
    });
    std::vector<ObjectRef> lists{copier_.rules()};
    for (const ChangeStream& stream : index_.streams) {
        lists.push_back(stream.leases);
    }
    KVSTORE_CO_TRY_OK(co_await archive_.repository().check_all(std::move(lists)));
    std::map<std::string, ObjectRef> wanted;
    for (const SegmentRef& ref : present.all_segments()) {
        if (std::ranges::none_of(present.full_backups, [&](const FullBackup& full_backup) {
                return full_backup.reaches(ref.number);
            })) {
            continue;
        }
        KVSTORE_CO_TRY(const IndexSegment segment,
                       co_await archive_.repository().load_segment(&present, ref));
        for (const DataObject& data_object : segment.data_objects) {
            if (present.needs(ref.number, data_object)) {
                wanted.emplace(data_object.object.name(), data_object.object);
            }
        }
    }
    co_return co_await find_objects(std::move(wanted));
}

async::Task<Status> ObjectChecker::check_objects() {
    constexpr Duration kBetweenChecks = std::chrono::hours(1);
    KVSTORE_ASSERT(!archive_.is_file());
    check_at_ = clock_.now() + kBetweenChecks;
    KVSTORE_CO_TRY_OK(co_await archive_.repository().put_fixtures(index_.cluster));
    // The keys are in memory, but the next archiver will need the external one.
    const RepositoryLocation location{.key = backup_catalog_.seen().key};
    const auto keys =
        co_await open_key_box(&backup_catalog_.provider(), archive_.repository().box(), location);
    archive_.set_trouble("the external key", keys.status());
    check_at_ = keys.ok() ? check_at_ : clock_.now() + std::chrono::minutes(1);
    const Status found = co_await find_needed_objects();
    co_return co_await note_damage(found);
}

async::Task<Status> ObjectChecker::note_damage(Status found) {
    if (found.code() != Code::kCorruption) {
        co_return found;
    }
    // A newer archiver may have removed the object.
    bool is_noted = false;
    BackupCatalog::Edit note = [&](BackupCatalogRow& row) {
        is_noted = row.term == archive_.term();
        if (is_noted) {
            row.damage = found.message();
            row.damage_count = std::max(row.damage_count, index_.healed_count + 1);
        }
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await backup_catalog_.edit(&steps_, std::move(note)));
    if (is_noted) {
        log_error("the backup is corrupt; starting new full backups",
                  {{"reason", found.to_string()}});
    }
    queue_.request_point();
    co_return Status();
}

}  // namespace kvstore::backup
