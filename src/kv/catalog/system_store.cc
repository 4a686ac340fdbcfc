#include "kv/catalog/system_store.h"

#include "base/log.h"
#include "kv/shard/key_requests.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::kv {
namespace {

// Adds the page to `rows`, and moves `request` past it. Returns: whether there are more.
bool take_page(mvcc::ScanPage page, metadata::SystemRows& rows, mvcc::ScanRequest& request) {
    for (mvcc::ScanRow& row : page.rows) {
        rows.rows.emplace_back(std::move(row.key), std::move(row.value));
    }
    request.from = std::move(page.next);
    return page.has_more;
}

}  // namespace

Result<metadata::SystemRows> read_system_rows(replication::Group& system) {
    metadata::SystemRows rows;
    const auto read = [&rows](storage::View* view,
                              const replication::ReplicaFacts& facts) -> Status {
        rows.version = MapVersion(facts.revision.value());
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
    : Store(reader.core().env()),
      core_(reader.core()),
      reader_(reader),
      reads_(reads),
      writes_(writes) {
    KeyspaceInfo info{.name = "system",
                      .options = {.engine = replication::EngineKind::kMemory},
                      .shard = kSystemShard};
    system_ = std::make_shared<Keyspace>(std::move(info), &core_.host().route(kSystemShard));
    core_.keyspaces().add_shards(*system_);
}

async::Task<Result<metadata::SystemRows>> SystemStore::read(async::Deadline deadline) {
    const CallContext context{.deadline = deadline};
    metadata::SystemRows rows;
    for (mvcc::ScanRequest request;;) {
        auto scanned = co_await reads_.scan(context, system_, request);
        miss_count_ += is_outage(scanned.status()) ? 1U : 0U;
        KVSTORE_CO_TRY(mvcc::ScanPage page, std::move(scanned));
        const MapVersion version(page.revision.value());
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

async::Task<Status> SystemStore::write(std::vector<metadata::Change> changes,
                                       async::Deadline deadline,
                                       metadata::Durability durability) {
    using enum mvcc::ConditionKind;
    mvcc::Command command;
    for (const metadata::Change& change : changes) {
        const mvcc::Condition unchanged{
            .kind = change.expected ? kValue : kAbsent,
            .value = change.expected ? ByteView(*change.expected) : ByteView()};
        command.conditions.push_back({.key = change.key, .condition = unchanged});
        if (change.unwritten_since) {
            const Revision next(change.unwritten_since->value() + 1);
            command.conditions.push_back(
                {.key = change.key, .condition = {.kind = kModRevisionLess, .revision = next}});
        }
        if (!change.is_write()) {
            continue;
        }
        command.operations.push_back(
            {.kind = change.value ? mvcc::OperationKind::kPut : mvcc::OperationKind::kDelete,
             .key = change.key,
             .argument = change.value ? ByteView(*change.value) : ByteView()});
    }
    CallContext context{.deadline = deadline};
    auto executed = co_await writes_.execute(std::move(context), system_, &command);
    miss_count_ += is_outage(executed.status()) ? 1U : 0U;
    KVSTORE_CO_TRY(const CommandOutcome outcome, std::move(executed));
    if (!outcome.conditions_held) {
        co_return metadata::conflict_status();
    }
    if (durability == metadata::Durability::kFlushed && system_->group().has_replica()) {
        const Status persisted = co_await core_.host().persist_shard(kSystemShard);
        if (!persisted.ok()) {
            // The log has it, where there is one.
            log_warning("persisting the catalog failed", {{"reason", persisted.to_string()}});
        }
    }
    co_return Status();
}

std::optional<metadata::SystemRows> SystemStore::read_local(MapVersion known) {
    replication::Group& group = system_->group();
    // An empty replica knows less than the list of members, at whatever revision it begins.
    if (!group.health().ok() || MapVersion(group.revision().value()) <= known ||
        group.facts().key_count == 0) {
        return std::nullopt;
    }
    Result<metadata::SystemRows> read = read_system_rows(group);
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

Result<std::shared_ptr<const metadata::SystemRows>> SystemStore::adopt(metadata::SystemRows rows) {
    KVSTORE_TRY_OK(core_.directory().update(std::move(rows)));
    return std::shared_ptr<const metadata::SystemRows>(core_.view(), &core_.view()->rows);
}

async::Task<Result<metadata::SystemRows>> SystemStore::read_some(std::vector<Bytes> keys) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    std::ranges::sort(keys);
    const CallContext context{.deadline = deadline_after(metadata::kRowTimeout)};
    GetKeys lookup{.keys = keys};
    KVSTORE_CO_TRY(Records records,
                   co_await reader_.read(context, system_->shards().front(), std::move(lookup)));
    metadata::SystemRows found;
    for (std::size_t i = 0; i < records.size(); ++i) {
        if (std::optional<OwnedRecord>& record = records[i]) {
            found.rows.emplace_back(std::move(keys[i]), std::move(record->value));
        }
    }
    co_return found;
}

}  // namespace kvstore::kv
