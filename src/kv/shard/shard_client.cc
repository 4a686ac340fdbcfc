#include "kv/shard/shard_client.h"

#include <chrono>
#include <memory>

#include "base/reason.h"
#include "env/on_core.h"
#include "kv/shard/advisory_lock_table.h"
#include "kv/shard/local_read.h"
#include "kv/shard/read_codec.h"
#include "kv/shard/readable.h"
#include "kv/types/keyspace_record.h"
#include "trace/span.h"

namespace kvstore::kv {
namespace {

constexpr Duration kPeerRequestTimeout = std::chrono::seconds(5);

// Each replica drops history by itself, for example when its disk is full.
bool may_be_on_other_replica(CoreContext& core,
                             const KeyspaceShard& shard,
                             const ReadPolicy& policy) {
    return policy.target != ReadPolicy::Target::kLocalOnly && !core.is_alone() &&
           (!policy.oldest || *policy.oldest >= shard.group().facts().compacted_revision);
}

bool suits_followers(const ReadPolicy& policy) {
    return policy.target == ReadPolicy::Target::kAnyReplica ||
           policy.target == ReadPolicy::Target::kLocalOrLeader;
}

// A replica can move away while a read waits for a lock or for the disk. A peer that gets the
// error asks the next node itself.
bool was_left_by_replica(const ShardCall& call, const KeyspaceShard& shard, const Status& why) {
    return is_outage(why) && !shard.group().has_replica() && !call.is_from_peer &&
           suits_followers(call.policy());
}

replication::AskWhom whom_to_ask(const CallContext& context, const ReadPolicy& policy) {
    return policy.target == ReadPolicy::Target::kAnyReplica && !is_linearizable(context.consistency)
               ? replication::AskWhom::kAnyReplica
               : replication::AskWhom::kLeader;
}

async::Task<Status> forward_call(env::Env* env,
                                 const CallContext* context,
                                 ShardHandle shard,
                                 ShardCall* call,
                                 replication::AskWhom whom) {
    // The follower that still has the history may be behind.
    const bool is_strong =
        is_linearizable(context->consistency) || whom == replication::AskWhom::kEachFollower;
    SessionToken* const session = context->session.get();
    Bytes request = encode_request(
        {.consistency = is_strong ? Consistency::kLinearizable : context->consistency,
         .max_staleness_ms = milliseconds(context->max_staleness),
         .session = session != nullptr && !session->empty() ? session->text() : std::string()},
        *call);
    trace::Span span(context->trace, *env, "remote read");
    span.note("kvstore.shard", shard->id().value());
    const auto response = co_await shard->group().ask(std::move(request), whom, context->deadline);
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    KVSTORE_CO_TRY_OK(response.status());
    Result<std::string> token = std::string();
    Callback<void()> decode = [&] {
        token = decode_response(*response, *call);
    };
    if (call->policy().has_large_response) {
        KVSTORE_CO_TRY_OK(borrow(context->loan, response->size()));
        co_await run_off_core_if_large(env, response->size(), std::move(decode));
    } else {
        decode();
    }
    if (session != nullptr && token.ok()) {
        if (const Result<SessionToken> seen = SessionToken::parse(*token); seen.ok()) {
            session->merge(*seen);
        }
    }
    co_return token.status();
}

// For history that the leader lacks too. Only the first node does this, so that calls do not multiply.
async::Task<Status> read_from_followers(CoreContext* core,
                                        const CallContext* context,
                                        ShardHandle shard,
                                        ShardCall* call,
                                        Status compacted) {
    const ReadPolicy policy = call->policy();
    if (call->is_from_peer || !suits_followers(policy) ||
        !may_be_on_other_replica(*core, *shard, policy)) {
        co_return compacted;
    }
    call->clear_response();
    const Status read = co_await forward_call(
        &core->env(), context, std::move(shard), call, replication::AskWhom::kEachFollower);
    if (read.ok()) {
        co_return read;
    }
    // A watcher would rather load the keys again than wait for a node that is down.
    co_return read.code() == Code::kCompacted ? compacted
                                              : compacted.with_reason(Reason::kReplicaSilent);
}

// After an error the sender tries the next replica. Two empty ones must not forward to each other.
Status check_serves_weak_reads(CoreContext& core, replication::Group& group) {
    KVSTORE_TRY_OK(check_replica(group, Tense::kPast));
    const bool awaits_clocks = core.is_open() ? core.own_host().clock().is_unsure()
                                              : !core.own_host().clock().knows_date();
    if (awaits_clocks && group.facts().expiring_key_count > 0) {
        return {Code::kUnavailable,
                "this node is starting and cannot yet determine which keys have expired"};
    }
    return {};
}

}  // namespace

ShardClient::ShardClient(Proposer& proposer, ShardClient* home)
    : core_(proposer.core()),
      proposer_(proposer),
      home_(home != nullptr ? *home : *this),
      advisory_locks_(std::make_unique<AdvisoryLockTable>(core_.env())) {
    home_.by_core_.push_back(this);
}

ShardClient::~ShardClient() = default;

async::Task<Status> ShardClient::route(const CallContext* context,
                                       ShardHandle shard,
                                       ShardCall* call) {
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    if (shard->is_far()) {
        co_return co_await route_on_core(*context, std::move(shard), call);
    }
    ReadPolicy policy = call->policy();
    Status status;
    for (;;) {
        LocalRead here(*this, *context, shard, *call);
        status = co_await here.wait_until_readable();
        if (status.ok()) {
            status = co_await call->run(&here);
        }
        if (status.ok()) {
            if (const std::optional<Revision> seen = here.seen()) {
                context->note_seen(shard->id(), *seen);
            }
            co_return status;
        }
        KVSTORE_CO_TRY_OK(shard->check_not_gone());
        if (status.code() == Code::kCompacted && may_be_on_other_replica(core_, *shard, policy) &&
            !core_.own_host().standing(shard->id()).is_leader) {
            policy.target = ReadPolicy::Target::kLeader;
        } else if (!here.needs_other_node() && !was_left_by_replica(*call, *shard, status)) {
            break;
        }
        call->clear_response();
        if (policy.target == ReadPolicy::Target::kLocalOnly) {
            co_return Status();
        }
        status = co_await forward_call(
            &core_.env(), context, shard, call, whom_to_ask(*context, policy));
        // The replica here may have been created, and elected, during the search for another.
        if (status.code() != Code::kUnavailable || !check_is_here(*shard).ok() ||
            !is_led_here(core_.own_host(), shard->id())) {
            break;
        }
    }
    if (status.code() == Code::kCompacted) {
        status = co_await read_from_followers(&core_, context, std::move(shard), call, status);
    }
    co_return status;
}

async::Task<Status> ShardClient::route(const CallContext* context, ShardId id, ShardCall* call) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    ShardHandle shard = core_.keyspaces().find_shard(id);
    if (shard == nullptr || shard->is_gone()) {
        co_return replication::closed_status();
    }
    co_return co_await route(context, std::move(shard), call);
}

async::Task<Status> ShardClient::route_on_core(CallContext context,
                                               ShardHandle shard,
                                               ShardCall* call) {
    // Other requests of the connection go on using the session here.
    const std::shared_ptr<SessionToken> session = context.session;
    const SessionToken before = session != nullptr ? *session : SessionToken();
    context.session = session != nullptr ? std::make_shared<SessionToken>(before) : nullptr;
    const env::CoreId core = shard->group().far_core().value_or(core_.env().cores.self());
    auto task = of(core).route_from_core(&context, shard->id(), shard->keyspace_name(), call);
    const Status status = co_await env::on_core(&core_.env(), core, std::move(task));
    if (session != nullptr && *session == before) {
        *session = std::move(*context.session);  // a merge would not take back a forgotten shard
    } else if (session != nullptr) {
        session->merge(*context.session);
    }
    co_return status;
}

// A handle stays on its core, so the shard is looked up again.
async::Task<Status> ShardClient::route_from_core(const CallContext* context,
                                                 ShardId id,
                                                 std::string keyspace,
                                                 ShardCall* call) {
    ShardHandle shard = core_.keyspaces().find_shard(id);
    if (shard == nullptr) {
        co_return dropped_status(keyspace);
    }
    co_return co_await route(context, std::move(shard), call);
}

async::Task<Result<Bytes>> ShardClient::serve(ShardId id, Bytes request) {
    RequestHeader header;
    KVSTORE_CO_TRY(const std::unique_ptr<ShardCall> call, decode_request(request, header));
    const ShardHandle shard = core_.keyspaces().find_shard(id);
    if (shard == nullptr || !check_is_here(*shard).ok()) {
        co_return Status(Code::kUnavailable, "this node does not serve the shard yet");
    }
    if (header.consistency != Consistency::kLinearizable) {
        KVSTORE_CO_TRY_OK(check_serves_weak_reads(core_, shard->group()));
    }
    const CallContext context{.deadline = core_.deadline_after(kPeerRequestTimeout),
                              .consistency = header.consistency,
                              .max_staleness = std::chrono::milliseconds(header.max_staleness_ms),
                              .session = std::make_shared<SessionToken>()};
    if (!header.session.empty()) {
        KVSTORE_CO_TRY(*context.session, SessionToken::parse(header.session));
    }
    KVSTORE_CO_TRY_OK(co_await route(&context, shard, call.get()));
    co_return encode_response(context.session->text(), *call);
}

async::Task<void> run_off_core_if_large(env::Env* env, std::size_t bytes, Callback<void()> work) {
    constexpr std::size_t kOnCoreBytesMax = 128U << 10U;
    if (bytes > kOnCoreBytesMax) {
        co_await env->disk.run_blocking(std::move(work));
    } else {
        work();
    }
}

}  // namespace kvstore::kv
