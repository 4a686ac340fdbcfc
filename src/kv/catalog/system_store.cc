#include "kv/catalog/system_store.h"

#include "base/log.h"
#include "kv/shard/key_requests.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::kv {
namespace {

constexpr Duration kRowTimeout = std::chrono::seconds(2);

// Adds the page to `rows`, and moves `request` past it. Returns: whether there are more.
bool take_page(mvcc::ScanPage page, cluster::SystemRows& rows, mvcc::ScanRequest& request) {
    for (mvcc::ScanRow& row : page.rows) {
        rows.rows.emplace_back(std::move(row.key), std::move(row.value));
    }
    request.from = std::move(page.next);
    return page.has_more;
}

}  // namespace

Result<cluster::SystemRows> read_system_rows(replication::Group& system) {
    cluster::SystemRows rows;
    const auto read = [&rows](storage::View* view,
                              const replication::ReplicaFacts& facts) -> Status {
        rows.version = cluster::MapVersion(facts.revision.value());
        mvcc::ScanRequest request;
        request.limit = 0;
        for (bool has_more = true; has_more;) {
            KVSTORE_TRY(mvcc::ScanPage page, mvcc::Shard::scan(view, request));
            has_more = take_page(std::move(page), rows, request);
        }
        return {};
    };
    KVSTORE_TRY_OK(system.read_at_once(read));
    return rows;
}

SystemStore::SystemStore(ShardClient& reader, Reads& reads, Writes& writes)
    : core_(reader.core()), reader_(reader), reads_(reads), writes_(writes) {
    KeyspaceInfo info{.name = "system",
                      .options = {.engine = replication::EngineKind::kMemory},
                      .shard = kSystemShard};
    system_ = std::make_shared<Keyspace>(std::move(info), &core_.host().route(kSystemShard));
    core_.keyspaces().add_shards(*system_);
}

async::Task<Result<cluster::SystemRows>> SystemStore::read(async::Deadline deadline) {
    const CallContext context{.deadline = deadline};
    cluster::SystemRows rows;
    for (mvcc::ScanRequest request;;) {
        KVSTORE_CO_TRY(mvcc::ScanPage page, co_await reads_.scan(context, system_, request));
        const cluster::MapVersion version(page.revision.value());
        if (request.from.empty() || version == rows.version) {
            rows.version = version;
            if (!take_page(std::move(page), rows, request)) {
                co_return rows;
            }
        } else if (deadline.has_passed(core_.env().clock.now())) {
            co_return Status(Code::kDeadlineExceeded, "the system shard changes too often to read");
        } else {
            // Changes are rare: after a write between two pages, it starts again.
            rows.rows.clear();
            request.from.clear();
        }
    }
}

async::Task<Status> SystemStore::log_rows(std::vector<cluster::MetadataChange> changes,
                                          async::Deadline deadline) {
    using enum mvcc::ConditionKind;
    mvcc::Command command;
    for (const cluster::MetadataChange& change : changes) {
        const mvcc::Condition unchanged{
            .kind = change.expected ? kValue : kAbsent,
            .value = change.expected ? ByteView(*change.expected) : ByteView()};
        command.conditions.push_back({.key = change.key, .condition = unchanged});
        command.operations.push_back(
            {.kind = change.value ? mvcc::OperationKind::kPut : mvcc::OperationKind::kDelete,
             .key = change.key,
             .argument = change.value ? ByteView(*change.value) : ByteView()});
    }
    CallContext context{.deadline = deadline};
    auto executed = co_await writes_.execute(std::move(context), system_, &command);
    KVSTORE_CO_TRY(const CommandOutcome outcome, std::move(executed));
    if (!outcome.conditions_held) {
        co_return Status(Code::kConflict, "the records were changed concurrently");
    }
    co_return Status();
}

async::Task<Status> SystemStore::write(std::vector<cluster::MetadataChange> changes,
                                       async::Deadline deadline) {
    KVSTORE_CO_TRY_OK(co_await log_rows(std::move(changes), deadline));
    if (system_->group().has_replica()) {
        const Status persisted = co_await core_.host().persist_shard(kSystemShard);
        if (!persisted.ok()) {
            // The log has it, where there is one.
            log_warning("persisting the catalog failed", {{"reason", persisted.to_string()}});
        }
    }
    co_return Status();
}

std::optional<cluster::SystemRows> SystemStore::read_local(cluster::MapVersion known) {
    replication::Group& group = system_->group();
    // An empty replica knows less than the list of members, at whatever revision it begins.
    if (!group.health().ok() || cluster::MapVersion(group.revision().value()) <= known ||
        group.facts().key_count == 0) {
        return std::nullopt;
    }
    Result<cluster::SystemRows> read = read_system_rows(group);
    if (read.ok()) {
        return *std::move(read);
    }
    if (read.status().code() != Code::kUnavailable) {
        log_warning("the system shard cannot be read", {{"reason", read.status().to_string()}});
    }
    return std::nullopt;
}

bool SystemStore::is_leader() const {
    return core_.host().standing(kSystemShard).is_leader;
}

async::Task<Status> SystemStore::refresh(async::Deadline until) {
    until.at = std::min(until.at, deadline().at);
    auto newest = co_await read(until);
    miss_count_ += is_outage(newest.status()) ? 1U : 0U;
    KVSTORE_CO_TRY(cluster::SystemRows rows, std::move(newest));
    co_return core_.directory().update(std::move(rows));
}

async::Task<Status> SystemStore::write_records(std::vector<cluster::MetadataChange> changes) {
    const Status written = co_await write(std::move(changes), deadline());
    miss_count_ += is_outage(written) ? 1U : 0U;
    co_return written;
}

async::Task<Result<std::vector<std::optional<Bytes>>>> SystemStore::load_rows(
    std::vector<Bytes> keys) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    const CallContext context{.deadline = core_.deadline_after(kRowTimeout)};
    GetKeys lookup{.keys = keys};
    KVSTORE_CO_TRY(Records records,
                   co_await reader_.read(context, system_->shards().front(), std::move(lookup)));
    std::vector<std::optional<Bytes>> values;
    for (std::optional<OwnedRecord>& record : records) {
        values.push_back(record ? std::optional(std::move(record->value)) : std::nullopt);
    }
    co_return values;
}

async::Task<Result<std::optional<Bytes>>> SystemStore::load_row(Bytes key) {
    std::vector<Bytes> keys{std::move(key)};
    KVSTORE_CO_TRY(auto values, co_await load_rows(std::move(keys)));
    co_return std::move(values.front());
}

async::Task<Status> SystemStore::write_own_row(Bytes key, Bytes value) {
    std::vector<cluster::MetadataChange> changes(1);
    KVSTORE_CO_TRY(changes[0].expected, co_await load_row(key));
    if (changes[0].expected == value) {
        co_return Status();
    }
    changes[0].key = std::move(key);
    changes[0].value = std::move(value);
    co_return co_await write(std::move(changes), core_.deadline_after(kRowTimeout));
}

async::Task<Status> SystemStore::write_rows(std::vector<cluster::MetadataChange> changes) {
    const async::Deadline until = core_.deadline_after(std::chrono::seconds(5));
    KVSTORE_CO_TRY_OK(co_await write(std::move(changes), until));
    static_cast<void>(co_await refresh(until));
    co_return Status();
}

}  // namespace kvstore::kv
