// Compact, and the Cluster and Maintenance services.
#include <string>
#include <utility>

#include "admin/dispatch.h"
#include "env/on_core.h"
#include "frontend/etcd/internal/methods.h"

namespace kvstore::etcd {
namespace {

constexpr Duration kRefreshTimeout = std::chrono::seconds(2);

// A client that lists the members uses the same kind of connection for them.
std::string url_of(const Call& call, const std::string& address) {
    const security::Rules& rules = call.access().authenticator().rules();
    const bool needs_tls = rules.stage == security::Stage::kRequired && !rules.allows_plain;
    return (needs_tls || call.exchange().head().tls != nullptr ? "https://" : "http://") + address;
}

}  // namespace

Done compact(Call* call, const pb::CompactionRequest* request, pb::CompactionResponse* response) {
    if (request->revision() <= 0) {
        // etcd accepts revision 0 until the first compaction.
        KVSTORE_CO_TRY_OK(call->check(Verb::kWrite, KeyRange()));
        KVSTORE_CO_TRY(const kv::ReplicaStatus status,
                       co_await call->load_status(kv::Consistency::kLinearizable));
        call->put_header(status.revision, *response->mutable_header());
        co_return request->revision() == 0 && status.read_floor == Revision()
            ? Status()
            : Status(Code::kCompacted, "it is compacted");
    }
    const auto limit = [&](kv::CallContext step) {
        return call->shared().keyspace.limit_reads(
            std::move(step), call->keyspace(), revision_of(request->revision()));
    };
    KVSTORE_CO_TRY(const Revision newest, co_await call->retry(limit));
    call->put_header(newest, *response->mutable_header());
    co_return Status();
}

Done list_members(Call* call,
                  const pb::MemberListRequest* request,
                  pb::MemberListResponse* response) {
    if (request->linearizable()) {
        // The API can outlive the system shard's majority, and no member joins or leaves then.
        const Status refreshed =
            co_await call->access().refresh_keyspaces(call->deadline_within(kRefreshTimeout));
        if (!refreshed.ok()) {
            const auto confirmed = co_await call->load_status(kv::Consistency::kLinearizable);
            KVSTORE_CO_TRY_OK(confirmed.status());
        }
    }
    services::EtcdKeyspace& keyspace = call->shared().keyspace;
    const admin::NodeFacts& self = call->shared().admin.node;
    const std::shared_ptr<const cluster::ClusterView> view = keyspace.cluster();
    for (const cluster::NodeRecord& node : view->metadata.nodes) {
        // The record of a single node has neither its name nor its addresses.
        const bool is_self = node.id == keyspace.self();
        const std::string& address = is_self ? self.grpc_address : node.grpc_address;
        if (!cluster::is_member(node.state) || address.empty()) {
            continue;
        }
        pb::Member& member = *response->add_members();
        member.set_id(node.id.value());
        member.set_name(is_self ? self.node_id : node.name);
        member.set_islearner(!keyspace.is_voter(*call->keyspace(), node.id));
        member.add_clienturls(url_of(*call, address));
        member.add_peerurls(url_of(*call, node.peer_address.empty() ? address : node.peer_address));
    }
    call->put_header(Revision(), *response->mutable_header());
    co_return Status();
}

Done report_status(Call* call, const pb::StatusRequest* /*request*/, pb::StatusResponse* response) {
    KVSTORE_CO_TRY(const kv::ReplicaStatus status,
                   co_await call->load_status(kv::Consistency::kEventual));
    const bool lacks_space = co_await call->shared().keyspace.lacks_space(call->keyspace());
    call->put_header(status.revision, *response->mutable_header());
    response->set_version(std::string(kEtcdVersion));
    response->set_storageversion(std::string(kEtcdVersion));
    response->set_dbsize(static_cast<std::int64_t>(status.stored_bytes));
    response->set_dbsizeinuse(response->dbsize());
    response->set_leader(status.leader.value());
    response->set_raftterm(status.term.value());
    response->set_raftindex(status.applied.value());
    response->set_raftappliedindex(status.applied.value());
    services::EtcdKeyspace& keyspace = call->shared().keyspace;
    response->set_islearner(!keyspace.is_voter(*call->keyspace(), keyspace.self()));
    response->mutable_downgradeinfo();
    if (status.leader == NodeId()) {
        response->add_errors("etcdserver: no leader");
    }
    if (lacks_space) {
        response->add_errors("memberID:" + std::to_string(response->header().member_id()) +
                             " alarm:NOSPACE");
    }
    co_return Status();
}

// The alarm ends by itself once there is room.
Done alarm(Call* call, const pb::AlarmRequest* request, pb::AlarmResponse* response) {
    if (request->action() != pb::AlarmRequest::GET &&
        request->action() != pb::AlarmRequest::DEACTIVATE) {
        co_return Status(Code::kUnimplemented,
                         "kvstore raises alarms by itself; `kvstore doctor` shows its findings");
    }
    const bool lacks_space = co_await call->shared().keyspace.lacks_space(call->keyspace());
    call->put_header(*response->mutable_header());
    if (lacks_space && request->action() == pb::AlarmRequest::GET &&
        request->alarm() != pb::CORRUPT) {
        pb::AlarmMember& raised = *response->add_alarms();
        raised.set_memberid(response->header().member_id());
        raised.set_alarm(pb::NOSPACE);
    }
    co_return Status();
}

// The storage engine frees space by itself.
Done defragment(Call* call,
                const pb::DefragmentRequest* /*request*/,
                pb::DefragmentResponse* response) {
    call->put_header(*response->mutable_header());
    co_return Status();
}

Done move_leader(Call* call,
                 const pb::MoveLeaderRequest* request,
                 pb::MoveLeaderResponse* response) {
    const admin::Operation* const operation = admin::find_operation("leadShard");
    KVSTORE_ASSERT(operation != nullptr);
    KVSTORE_CO_TRY_OK(admin::admit(call->access(), *operation, call->context(), "etcd MoveLeader"));
    const std::shared_ptr<const cluster::ClusterView> view = call->shared().keyspace.cluster();
    const cluster::NodeRecord* const target = view->metadata.find_node(NodeId(request->targetid()));
    if (target == nullptr) {
        co_return failed_precondition("bad leader transferee");
    }
    KVSTORE_CO_TRY(const kv::ReplicaStatus status,
                   co_await call->load_status(kv::Consistency::kLinearizable));
    call->put_header(status.revision, *response->mutable_header());
    if (status.leader == target->id) {
        co_return Status();
    }
    boost::json::object fields{
        {"id", call->shard().value()}, {"node", target->name}, {"wait", "5s"}};
    auto running = admin::run(&call->shared().admin, operation, call->context(), std::move(fields));
    const auto moved = co_await env::on_core(&call->env(), env::kHomeCore, std::move(running));
    if (moved.status().code() == Code::kConflict || moved.status().code() == Code::kNotFound) {
        co_return failed_precondition("bad leader transferee");
    }
    KVSTORE_CO_TRY_OK(moved.status());
    const boost::json::value* const done = moved->if_contains("done");
    co_return done != nullptr && *done == true
        ? Status()
        : Status(Code::kDeadlineExceeded, Effect::kUnknown, "the leader has not moved yet");
}

}  // namespace kvstore::etcd
