#include "backup/internal/desk.h"

#include <algorithm>
#include <utility>

#include "base/upgrade/feature.h"
#include "kv/shard/history_floor.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::backup {
namespace {

constexpr Duration kLentHistory = std::chrono::minutes(1);

Result<DeskRow> decode_desk(const std::optional<Bytes>& stored) {
    return stored ? decode_fields<DeskRow>(*stored, "the cluster's record of its backups")
                  : DeskRow();
}

async::Task<Status> set_history(kv::Kv* kv, std::string keyspace, Duration history) {
    kv::KeyspaceChange change;
    change.history = history;
    const auto changed =
        co_await kv->catalog().change(kv::CallContext(), std::move(keyspace), change);
    co_return changed.status();
}

}  // namespace

Status DeskRow::check_has_repository() const {
    if (!url.empty()) {
        return {};
    }
    return {Code::kConflict,
            "this cluster has no repository; create one with `kvstore backup init "
            "DIRECTORY-OR-S3-URL`, or read another with --from"};
}

const DeskRow& Desk::seen() {
    const cluster::SystemRows& rows = kv_.view()->rows;
    if (std::exchange(seen_version_, rows.version) != rows.version) {
        Result<DeskRow> row = decode_desk(rows.find(kDeskKey));
        seen_ = row.ok() ? *std::move(row) : DeskRow();
    }
    return seen_;
}

async::Task<Result<DeskRow>> Desk::load() {
    KVSTORE_CO_TRY(const auto stored, co_await kv_.catalog().system().load_row(Bytes(kDeskKey)));
    co_return decode_desk(stored);
}

async::Task<Result<DeskRow>> Desk::load(Work* work) {
    return work->insist([this] { return load(); });
}

std::optional<Bytes> Desk::floors_of(const DeskRow& row) const {
    kv::HistoryFloors floors{.bytes_max = settings_.hold_bytes_max};
    if (!row.is_running(JobKind::kSaveFile)) {
        floors.shards = row.floors;
    }
    return row.needs_history() ? std::optional(encode_fields(floors)) : std::nullopt;
}

async::Task<Status> Desk::edit_once(Edit* change) {
    KVSTORE_CO_TRY_OK(check_feature(features::kBackups, kv_.level()));
    std::vector<cluster::MetadataChange> changes(2);
    changes[0].key = kDeskKey;
    changes[1].key = kv::kHistoryFloorsKey;
    for (cluster::MetadataChange& each : changes) {
        KVSTORE_CO_TRY(each.expected, co_await kv_.catalog().system().load_row(each.key));
    }
    KVSTORE_CO_TRY(DeskRow row, decode_desk(changes[0].expected));
    const Bytes before = encode_fields(row);
    KVSTORE_CO_TRY_OK((*change)(row));
    changes[0].value = encode_fields(row);
    changes[1].value = floors_of(row);
    if (changes[0].value == before) {
        co_return Status();
    }
    const Status written = co_await kv_.catalog().system().write_rows(std::move(changes));
    const bool may_pass = written.code() == Code::kConflict || written.code() == Code::kDiskFull;
    co_return may_pass
        ? Status(Code::kUnavailable, written.effect(), std::string(written.message()))
        : written;
}

async::Task<Status> Desk::edit(Work* work, Edit change) {
    const auto once = [&] {
        return edit_once(&change);
    };
    co_return co_await work->insist(once);
}

async::Task<Result<std::unique_ptr<Repository>>> Desk::reach(Work* work,
                                                             std::string url,
                                                             Opening opening) {
    KVSTORE_CO_TRY(auto store, co_await outside_.open_store(std::move(url), opening));
    co_return std::make_unique<Repository>(*work, std::move(store));
}

async::Task<Result<OpenedRepository>> Desk::open(Work* work, RepositoryPlace place) {
    KVSTORE_CO_TRY(const DeskRow row, co_await load(work));
    const bool is_own = place.url.empty() || place.url == row.url;
    if (is_own) {
        KVSTORE_CO_TRY_OK(row.check_has_repository());
        place.url = row.url;
        place.key = place.key.empty() ? row.key : place.key;
    }
    OpenedRepository opened;
    KVSTORE_CO_TRY(opened.repository, co_await reach(work, place.url, Opening::kExisting));
    Repository& repository = *opened.repository;
    auto unlocking = is_own ? repository.unlock(&outside_, row.box, place)
                            : repository.unlock_stored(&outside_, place);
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
            place.url +
                " holds a different repository from the one that this cluster created there");
    }
    opened.is_followed = is_own && row.schedule.has_value();
    co_return opened;
}

async::Task<Result<OpenedRepository>> Desk::open_file(Work* work, std::string name) {
    KVSTORE_CO_TRY(auto store, co_await outside_.open_file(std::move(name), Opening::kExisting));
    OpenedRepository opened{.repository = std::make_unique<Repository>(*work, std::move(store))};
    KVSTORE_CO_TRY(opened.loaded, co_await opened.repository->load_index(ObjectRef()));
    KVSTORE_CO_TRY_OK(opened.loaded.passed_over);
    co_return opened;
}

ArchiveIndex Desk::first_index() const {
    env::Entropy& entropy = kv_.env().entropy;
    return {.cluster = kv_.options().cluster_id, .seeds = {entropy.next(), entropy.next()}};
}

async::Task<Status> Desk::lend_history(Work* work, kv::KeyspaceInfo keyspace) {
    if (keyspace.options.history != Duration()) {
        co_return co_await set_history(&kv_, keyspace.name, keyspace.options.history);
    }
    Edit note = [id = keyspace.shard](DeskRow& row) {
        std::erase(row.lent, id);
        row.lent.push_back(id);
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await edit(work, std::move(note)));
    co_return co_await set_history(&kv_, keyspace.name, kLentHistory);
}

kv::KeyspaceOptions Desk::chosen_options(const kv::KeyspaceInfo& keyspace) {
    kv::KeyspaceOptions options = keyspace.options;
    if (options.history == kLentHistory && std::ranges::count(seen().lent, keyspace.shard) != 0) {
        options.history = Duration();
    }
    return options;
}

async::Task<Status> Desk::take_history_back(Work* work) {
    const std::vector<ShardId> lent = seen().lent;
    for (const kv::KeyspaceInfo& keyspace : kv_.keyspaces().list()) {
        if (std::ranges::count(lent, keyspace.shard) != 0 &&
            (keyspace.options.history == kLentHistory || keyspace.options.history == Duration()) &&
            !kv::is_aside(keyspace.name)) {
            KVSTORE_CO_TRY_OK(co_await set_history(&kv_, keyspace.name, Duration()));
        }
    }
    Edit forget = [](DeskRow& row) {
        if (!row.needs_history()) {
            row.lent.clear();
        }
        return Status();
    };
    co_return co_await edit(work, std::move(forget));
}

}  // namespace kvstore::backup
