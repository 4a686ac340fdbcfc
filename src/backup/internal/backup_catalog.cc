#include "backup/internal/backup_catalog.h"

#include <algorithm>
#include <utility>

#include "base/upgrade/feature.h"
#include "kv/shard/retention.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::backup {
namespace {

constexpr Duration kLentHistory = std::chrono::minutes(1);

Result<BackupCatalogRow> decode_backup_catalog(const std::optional<Bytes>& stored) {
    return stored ? decode_fields<BackupCatalogRow>(*stored, "the cluster's record of its backups")
                  : BackupCatalogRow();
}

async::Task<Status> set_history(kv::Kv* kv, std::string keyspace, Duration history) {
    kv::KeyspaceChange change;
    change.history = history;
    const auto changed =
        co_await kv->catalog().change(kv::CallContext(), std::move(keyspace), change);
    co_return changed.status();
}

}  // namespace

Status BackupCatalogRow::check_has_repository() const {
    if (!url.empty()) {
        return {};
    }
    return {Code::kConflict,
            "this cluster has no repository; create one with `kvstore backup init "
            "DIRECTORY-OR-S3-URL`, or read another with --from"};
}

const BackupCatalogRow& BackupCatalog::seen() {
    const metadata::SystemRows& rows = kv_.view()->rows;
    if (std::exchange(seen_version_, rows.version) != rows.version) {
        Result<BackupCatalogRow> row = decode_backup_catalog(rows.find(kBackupCatalogKey));
        seen_ = row.ok() ? *std::move(row) : BackupCatalogRow();
    }
    return seen_;
}

async::Task<Result<BackupCatalogRow>> BackupCatalog::load() {
    KVSTORE_CO_TRY(const auto stored, co_await kv_.metadata().load_row(Bytes(kBackupCatalogKey)));
    co_return decode_backup_catalog(stored);
}

async::Task<Result<BackupCatalogRow>> BackupCatalog::load(StepRunner* steps) {
    return steps->retry([this] { return load(); });
}

std::optional<Bytes> BackupCatalog::floors_of(const BackupCatalogRow& row) const {
    kv::HistoryFloors floors{.bytes_max = settings_.hold_bytes_max};
    if (!row.is_running(JobKind::kSaveFile)) {
        floors.shards = row.floors;
    }
    return row.needs_history() ? std::optional(encode_fields(floors)) : std::nullopt;
}

async::Task<Status> BackupCatalog::edit_once(Edit* change) {
    KVSTORE_CO_TRY_OK(check_feature(features::kBackups, kv_.level()));
    metadata::Edit of_rows = [this, change](metadata::Transaction& transaction) -> Status {
        KVSTORE_TRY(BackupCatalogRow row,
                    decode_backup_catalog(transaction.find(kBackupCatalogKey)));
        const Bytes before = encode_fields(row);
        KVSTORE_TRY_OK((*change)(row));
        if (Bytes after = encode_fields(row); after != before) {
            transaction.set(kBackupCatalogKey, std::move(after));
            transaction.set(kv::kHistoryFloorsKey, floors_of(row));
        }
        return {};
    };
    metadata::UpdateOptions options{
        .timeout = std::chrono::seconds(5),
        .only_keys = {Bytes(kBackupCatalogKey), Bytes(kv::kHistoryFloorsKey)},
        .on_contention = Status(Code::kUnavailable, "the records were changed concurrently")};
    const Status written = co_await kv_.metadata().update(std::move(of_rows), std::move(options));
    co_return written.code() == Code::kDiskFull
        ? Status(Code::kUnavailable, written.effect(), std::string(written.message()))
        : written;
}

async::Task<Status> BackupCatalog::edit(StepRunner* steps, Edit change) {
    co_return co_await steps->retry(&BackupCatalog::edit_once, this, &change);
}

async::Task<Result<std::unique_ptr<Repository>>> BackupCatalog::reach(StepRunner* steps,
                                                                      std::string url,
                                                                      Opening opening) {
    KVSTORE_CO_TRY(auto store, co_await provider_.open_store(std::move(url), opening));
    co_return std::make_unique<Repository>(*steps, std::move(store));
}

async::Task<Result<OpenedRepository>> BackupCatalog::open(StepRunner* steps,
                                                          RepositoryLocation location) {
    KVSTORE_CO_TRY(const BackupCatalogRow row, co_await load(steps));
    const bool is_own = location.url.empty() || location.url == row.url;
    if (is_own) {
        KVSTORE_CO_TRY_OK(row.check_has_repository());
        location.url = row.url;
        location.key = location.key.empty() ? row.key : location.key;
    }
    OpenedRepository opened;
    KVSTORE_CO_TRY(opened.repository, co_await reach(steps, location.url, Opening::kExisting));
    Repository& repository = *opened.repository;
    auto unlocking = is_own ? repository.unlock(&provider_, row.box, location)
                            : repository.unlock_stored(&provider_, location);
    KVSTORE_CO_TRY_OK(co_await std::move(unlocking));
    const ObjectRef newest = is_own ? row.index : ObjectRef();
    KVSTORE_CO_TRY(opened.loaded, co_await repository.load_index(newest));
    if (opened.loaded.index.seeds == row.seeds) {
        opened.new_erasures = row.erasures;
        opened.loaded.index.lacks_erasures |= opened.loaded.index.erasure_count < row.erasure_count;
        opened.damage = is_own ? row.damage_text() : "";
    } else if (is_own) {
        co_return Status(
            Code::kCorruption,
            location.url +
                " holds a different repository from the one that this cluster created there");
    }
    opened.is_followed = is_own && row.schedule.has_value();
    co_return opened;
}

async::Task<Result<OpenedRepository>> BackupCatalog::open_file(StepRunner* steps,
                                                               std::string name) {
    KVSTORE_CO_TRY(auto store, co_await provider_.open_file(std::move(name), Opening::kExisting));
    OpenedRepository opened{.repository = std::make_unique<Repository>(*steps, std::move(store))};
    KVSTORE_CO_TRY(opened.loaded, co_await opened.repository->load_index(ObjectRef()));
    KVSTORE_CO_TRY_OK(opened.loaded.passed_over);
    co_return opened;
}

ArchiveIndex BackupCatalog::first_index() const {
    env::Entropy& entropy = kv_.env().entropy;
    return {.cluster = kv_.options().cluster_id, .seeds = {entropy.next(), entropy.next()}};
}

async::Task<Status> BackupCatalog::lend_history(StepRunner* steps, kv::KeyspaceInfo keyspace) {
    if (keyspace.options.history != Duration()) {
        co_return co_await set_history(&kv_, keyspace.name, keyspace.options.history);
    }
    Edit note = [id = keyspace.shard](BackupCatalogRow& row) {
        std::erase(row.lent, id);
        row.lent.push_back(id);
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await edit(steps, std::move(note)));
    co_return co_await set_history(&kv_, keyspace.name, kLentHistory);
}

kv::KeyspaceOptions BackupCatalog::chosen_options(const kv::KeyspaceInfo& keyspace) {
    kv::KeyspaceOptions options = keyspace.options;
    if (options.history == kLentHistory && std::ranges::count(seen().lent, keyspace.shard) != 0) {
        options.history = Duration();
    }
    return options;
}

async::Task<Status> BackupCatalog::take_history_back(StepRunner* steps) {
    const std::vector<ShardId> lent = seen().lent;
    for (const kv::KeyspaceInfo& keyspace : kv_.keyspaces().list()) {
        if (std::ranges::count(lent, keyspace.shard) != 0 &&
            (keyspace.options.history == kLentHistory || keyspace.options.history == Duration()) &&
            !kv::is_aside(keyspace.name)) {
            KVSTORE_CO_TRY_OK(co_await set_history(&kv_, keyspace.name, Duration()));
        }
    }
    Edit forget = [](BackupCatalogRow& row) {
        if (!row.needs_history()) {
            row.lent.clear();
        }
        return Status();
    };
    co_return co_await edit(steps, std::move(forget));
}

}  // namespace kvstore::backup
