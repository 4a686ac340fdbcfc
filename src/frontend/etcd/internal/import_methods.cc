// The server's side of `kvstore import-etcd`.
#include <algorithm>

#include "base/clean_text.h"
#include "base/coding.h"
#include "env/on_core.h"
#include "frontend/etcd/internal/methods.h"
#include "services/etcd_import.h"

namespace kvstore::etcd {
namespace {

using services::EtcdImport;

constexpr std::size_t kShownKeyBytes = 100;

// Runs `step(import)` on the main core. Its client is kvstore's own, and gets our own messages.
template <typename Step>
std::invoke_result_t<Step, EtcdImport&> at_home(Call* call, Step step) {
    EtcdImport import(call->shared().admin.access, call->context(), call->keyspace()->info().name);
    co_return co_await env::on_core(&call->env(), env::kHomeCore, step(import));
}

// etcd's text for this error would not name the limit.
Status explained(const Status& why) {
    return why.code() == Code::kTooLarge
               ? Status(Code::kInvalidArgument, std::string(why.message()))
               : why;
}

Result<EtcdImport::Batch> batch_of(const v1::LoadRequest& request) {
    const Status malformed(Code::kInvalidArgument,
                           "the batch has an invalid revision, key, record or lease");
    if (request.from_revision() < 0 || request.to_revision() < 0) {
        return malformed;
    }
    EtcdImport::Batch batch{.import = ShardId(request.id()),
                            .from = revision_of(request.from_revision()),
                            .to = revision_of(request.to_revision())};
    for (const mvccpb::KeyValue& each : request.records()) {
        if (each.create_revision() <= 0 || each.mod_revision() < each.create_revision() ||
            each.version() <= 0) {
            return malformed;
        }
        if (each.lease() < 0) {
            return Status(Code::kInvalidArgument,
                          "key '" + clean_text(ByteView(each.key()).substr(0, kShownKeyBytes)) +
                              "' has the lease " + std::to_string(each.lease()) +
                              ", and kvstore needs positive lease IDs; give the key another lease "
                              "in etcd first");
        }
        EtcdImport::Row& row = batch.rows.emplace_back();
        row.key = each.key();
        row.record.value = each.value();
        row.record.create_revision = revision_of(each.create_revision());
        row.record.mod_revision = revision_of(each.mod_revision());
        row.record.version_count = static_cast<std::uint64_t>(each.version());
        row.record.lease = lease_of(each.lease());
    }
    for (Decoder keys(request.deleted_keys()); !keys.at_end();) {
        batch.rows.emplace_back().key = keys.length_prefixed();
        if (!keys.ok() || batch.rows.size() > mvcc::kCommandOperationsMax / 2) {
            return keys.ok()
                       ? Status(Code::kTooLarge, "one revision changes more than 500,000 keys")
                       : malformed;
        }
    }
    for (const v1::Lease& lease : request.leases()) {
        if (lease.id() <= 0 || lease.ttl_seconds() <= 0) {
            return malformed;
        }
        const auto seconds =
            std::min(static_cast<std::uint64_t>(lease.ttl_seconds()), kv::kLeaseMsMax / 1000);
        batch.leases.push_back({.lease = lease_of(lease.id()), .ttl_ms = seconds * 1000});
    }
    return batch;
}

}  // namespace

Done begin_import(Call* call, const v1::BeginRequest* /*request*/, v1::BeginResponse* response) {
    const auto step = [](EtcdImport& import) {
        return import.begin();
    };
    KVSTORE_CO_TRY(const ShardId id, co_await at_home(call, step));
    response->set_id(id.value());
    response->set_keyspace(call->keyspace()->info().name);
    co_return Status();
}

Done load_import(Call* call, const v1::LoadRequest* request, v1::LoadResponse* /*response*/) {
    const Result<EtcdImport::Batch> batch = batch_of(*request);
    KVSTORE_CO_TRY_OK(explained(batch.status()));
    const auto step = [&batch](EtcdImport& import) {
        return import.load(&*batch);
    };
    const Status loaded = co_await at_home(call, step);
    co_return explained(loaded);
}

Done finish_import(Call* call, const v1::FinishRequest* request, v1::FinishResponse* /*response*/) {
    return at_home(call, [request](EtcdImport& import) {
        return import.finish(ShardId(request->id()),
                             revision_of(std::max<std::int64_t>(request->revision(), 0)));
    });
}

Done cancel_import(Call* call, const v1::CancelRequest* request, v1::CancelResponse* /*response*/) {
    return at_home(call,
                   [request](EtcdImport& import) { return import.cancel(ShardId(request->id())); });
}

}  // namespace kvstore::etcd
