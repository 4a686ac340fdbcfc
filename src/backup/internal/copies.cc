#include "backup/internal/copies.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>

namespace kvstore::backup {
namespace {

// An archiver names each index in the row before it writes the next, so a term leaves one at most.
bool can_be_own(const std::set<Serial>& indexes, const BackupCatalogRow& row) {
    std::set<std::uint64_t> terms;
    return std::all_of(indexes.upper_bound(row.index.serial), indexes.end(), [&](Serial each) {
        return each.term <= row.term && terms.insert(each.term).second;
    });
}

}  // namespace

Status other_writer_status() {
    return {Code::kConflict,
            "the repository is ahead of this cluster: a copy of its data directories has written "
            "there, or this is that copy. Run `kvstore backup stop` on the copy, and `kvstore "
            "backup init` with the same URL and key on the cluster that should keep using it"};
}

async::Task<Status> check_is_only_writer(BackupCatalog* backup_catalog,
                                         Repository* repository,
                                         ObjectRef known) {
    std::set<Serial> later;
    for (std::string after = known.name();;) {
        KVSTORE_CO_TRY(const auto names,
                       co_await repository->list_page(folder_of(ObjectKind::kIndex), after));
        if (names.empty() || names.back() <= after) {
            break;
        }
        for (const std::string& name : names) {
            later.insert(ObjectRef::parse(name).value_or(known).serial);
        }
        after = names.back();
    }
    if (can_be_own(later, backup_catalog->seen())) {
        co_return Status();
    }
    KVSTORE_CO_TRY(const BackupCatalogRow row, co_await backup_catalog->load(&repository->steps()));
    co_return can_be_own(later, row) ? Status() : other_writer_status();
}

Duration longest_wait_for_original(const Settings& settings) {
    constexpr Duration kIntervalMax = std::chrono::seconds(10);
    constexpr Duration kSlack = std::chrono::seconds(3);
    return 2 * std::min(settings.interval, kIntervalMax) + kSlack;
}

async::Task<Status> wait_for_original(BackupCatalog* backup_catalog, StepRunner* steps) {
    KVSTORE_CO_TRY(const BackupCatalogRow row, co_await backup_catalog->load(steps));
    const Duration uptime = steps->env().clock.now() - backup_catalog->began();
    const Duration since_round =
        from_unix_ms(backup_catalog->kv().now_ms()) - from_unix_ms(row.archived_ms);
    if (!row.schedule || since_round < uptime) {
        co_return Status();
    }
    // The time before the start counts only half, so of two that wait, the first to start wins.
    const Duration waited = uptime + (since_round - uptime) / 2;
    const Duration wanted = longest_wait_for_original(backup_catalog->settings());
    co_return co_await steps->sleep(std::max(wanted - waited, Duration()));
}

}  // namespace kvstore::backup
