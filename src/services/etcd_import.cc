#include "services/etcd_import.h"

#include <deque>
#include <utility>

#include "access/kv_handle.h"
#include "base/clean_text.h"
#include "kv/types/keyspace_record.h"
#include "mvcc/internal_operations.h"

namespace kvstore::services {
namespace {

using mvcc::OperationKind;

constexpr std::size_t kShownKeyBytes = 100;

// While it loads, a shard is one revision behind its source. kEndLoad takes the last one.
mvcc::Operation follow_to(Revision source) {
    return mvcc::begin_load(Revision(source.value() - 1));
}

Status check_outcome(const mvcc::Command& command, const kv::CommandOutcome& outcome) {
    for (std::size_t i = 0; i < outcome.operations.size(); ++i) {
        if (const Code code = outcome.operations[i].code; code != Code::kOk) {
            return {Code::kConflict,
                    std::string("the import refused a ") +
                        (command.operations[i].lease != 0 ? "lease" : "record") + " (" +
                        std::string(code_name(code)) + "); start it again"};
        }
    }
    return {};
}

Status out_of_step() {
    return {Code::kConflict, "the import is at another revision than its client; start it again"};
}

}  // namespace

Status EtcdImport::authorize(std::string_view action) {
    KVSTORE_TRY_OK(access_.authorizer().check_range(context_, target_, Verb::kWrite, {}));
    KVSTORE_TRY(const auto handle, access_.authorize_kv(context_, Verb::kBackup, action));
    kv_ = handle.kv;
    return {};
}

async::Task<Result<kv::KeyspaceHandle>> EtcdImport::find_empty_target() {
    KVSTORE_CO_TRY(kv::KeyspaceHandle target,
                   co_await kv_->keyspaces().find_newest(context_, target_));
    KVSTORE_CO_TRY(const std::uint64_t count, co_await kv_->reads().count_keys(context_, target));
    if (count != 0) {
        co_return Status(Code::kConflict,
                         "keyspace '" + target_ + "' has " + std::to_string(count) +
                             " keys, and an import needs it empty; stop its clients, and delete "
                             "the keys or run `kvstore keyspace drop " +
                             target_ + "`");
    }
    co_return target;
}

async::Task<Result<kv::KeyspaceHandle>> EtcdImport::find_staged(ShardId import) {
    auto staged = co_await kv_->keyspaces().find_newest(context_, staged_name());
    if (staged.ok() ? (*staged)->info().shard != import
                    : staged.status().code() == Code::kNotFound) {
        co_return Status(Code::kConflict, "this import was cancelled, or another has replaced it");
    }
    co_return staged;
}

// A switch that was interrupted is finished later, with whichever keyspace has the staged name.
async::Task<Status> EtcdImport::check_no_switch() {
    KVSTORE_CO_TRY_OK(co_await kv_->keyspaces().refresh(context_.deadline));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle target,
                   co_await kv_->keyspaces().find_newest(context_, target_));
    co_return kv_->view()->rows.find(kv::shelf_key(target->info().shard))
        ? Status(Code::kUnavailable,
                 "an earlier import is still replacing keyspace '" + target_ +
                     "'; try again, or run `kvstore keyspace drop " + target_ + "`")
        : Status();
}

async::Task<Result<ShardId>> EtcdImport::begin() {
    KVSTORE_CO_TRY_OK(authorize("import-etcd begin"));
    KVSTORE_CO_TRY_OK(co_await check_no_switch());
    KVSTORE_CO_TRY(const kv::KeyspaceHandle target, co_await find_empty_target());
    const kv::KeyspaceOptions options = target->info().options;
    const Status dropped = co_await kv_->catalog().drop(context_, staged_name());
    KVSTORE_CO_TRY_OK(dropped.code() == Code::kNotFound ? Status() : dropped);
    // No switch can begin after the drop.
    KVSTORE_CO_TRY_OK(co_await check_no_switch());
    KVSTORE_CO_TRY(
        const kv::KeyspaceHandle staged,
        co_await kv_->catalog().create_aside(staged_name(), options, std::vector<Bytes>()));
    co_return staged->info().shard;
}

async::Task<Status> EtcdImport::load(const Batch* batch) {
    KVSTORE_CO_TRY_OK(authorize("import-etcd load"));
    if (batch->from < Revision(1) || batch->to < std::max(batch->from, Revision(2))) {
        co_return out_of_step();
    }
    KVSTORE_CO_TRY(const kv::KeyspaceHandle staged, co_await find_staged(batch->import));
    KVSTORE_CO_TRY_OK(kv_->admission().check_room(*staged));
    // The first copy begins at 0. A late duplicate of a batch must not undo later ones.
    const Revision before(batch->from.value() - 1);
    const bool is_first_copy = batch->from == batch->to;
    mvcc::Command command{.operations = {follow_to(batch->to)}};
    std::deque<Bytes> records;
    for (const Row& row : batch->rows) {
        if (const Status fits = access_.check_limits(
                {.kind = OperationKind::kPut, .key = row.key, .argument = row.record.value});
            !fits.ok()) {
            co_return fits.with_context("key '" + clean_text(row.key.substr(0, kShownKeyBytes)) +
                                        "'");
        }
        if (!is_first_copy) {
            command.operations.push_back({.kind = OperationKind::kDelete, .key = row.key});
        }
        if (row.record.version_count != 0) {
            records.emplace_back(mvcc::RecordHead(row.record).bytes()).append(row.record.value);
            command.operations.push_back(
                {.kind = OperationKind::kLoad, .key = row.key, .argument = records.back()});
        }
    }
    for (const kv::LeaseInfo& lease : batch->leases) {
        command.operations.push_back(
            mvcc::outlasting_outages(mvcc::grant_lease(lease.lease, lease.ttl_ms)));
    }
    for (const Revision expected : {before, Revision()}) {
        command.conditions = {
            {.condition = {.kind = mvcc::ConditionKind::kShardRevision, .revision = expected}}};
        const kv::Pending pending =
            kv_->shard_client().proposer().propose_own(batch->import, command, context_.deadline);
        KVSTORE_CO_TRY(const kv::CommandOutcome outcome, co_await pending->done());
        if (outcome.conditions_held || (!is_first_copy && outcome.revision.next() == batch->to)) {
            co_return check_outcome(command, outcome);
        }
        if (!is_first_copy) {
            break;
        }
    }
    co_return out_of_step();
}

async::Task<Status> EtcdImport::finish(ShardId import, Revision revision) {
    KVSTORE_CO_TRY_OK(authorize("import-etcd finish"));
    KVSTORE_CO_TRY(kv::KeyspaceHandle target,
                   co_await kv_->keyspaces().find_newest(context_, target_));
    if (target->info().shard == import) {
        co_return Status();
    }
    KVSTORE_CO_TRY(target, co_await find_empty_target());
    KVSTORE_CO_TRY(const kv::KeyspaceHandle staged, co_await find_staged(import));
    const Duration history = target->info().options.history;
    const mvcc::Command end{.operations = {mvcc::end_load(kv::milliseconds(history))}};
    const kv::Pending pending =
        kv_->shard_client().proposer().propose_own(import, end, context_.deadline);
    KVSTORE_CO_TRY(const kv::CommandOutcome outcome, co_await pending->done());
    if (outcome.revision != revision) {
        co_return out_of_step();
    }
    const Bytes record_key = kv::keyspace_key(staged_name());
    kv::Publication publication{
        .staged = staged_name(),
        .name = target_,
        .history = history,
        .whole_at = revision,
        .replaces = target->info().shard,
        .permit = {record_key, kv_->view()->rows.find(record_key).value_or("")}};
    const Status published = co_await kv_->restores().publish(std::move(publication));
    co_return published.code() == Code::kConflict
        ? Status(Code::kUnavailable, std::string(published.message()))
        : published;
}

async::Task<Status> EtcdImport::cancel(ShardId import) {
    KVSTORE_CO_TRY_OK(authorize("import-etcd cancel"));
    const auto staged = co_await find_staged(import);
    if (!staged.ok()) {
        co_return staged.status().code() == Code::kConflict ? Status() : staged.status();
    }
    co_return co_await kv_->catalog().drop(context_, staged_name());
}

}  // namespace kvstore::services
