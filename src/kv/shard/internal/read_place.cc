#include "kv/shard/internal/read_place.h"

#include "base/reason.h"
#include "kv/planted_bugs.h"
#include "kv/shard/readable.h"
#include "kv/types/keyspace_record.h"
#include "mvcc/programs/field_timers.h"
#include "trace/span.h"

namespace kvstore::kv {
namespace {

// Whether other nodes are to be asked. A replica that no record lists is about to go: its group
// tells it nothing any more. One that believes to lead finds out by a barrier; of the others it
// would ask the leader, which is itself.
bool is_elsewhere(CoreContext& core, const KeyspaceShard& shard) {
    if (shard.is_gone()) {
        return false;
    }
    if (!shard.group().has_replica()) {
        return true;
    }
    return is_unlisted(core, shard.id()) && !is_led_here(core.own_host(), shard.id());
}

// A follower whose log takes no entries would wait in vain for those that the read must see.
bool is_for_leader(CoreContext& core, const CallContext& context, const KeyspaceShard& shard) {
    // Keeps the look at the log, which visits every shard, away from ordinary reads.
    constexpr Duration kLagMin = std::chrono::milliseconds(250);
    return is_linearizable(context.consistency) && !shard.is_gone() && !core.is_alone() &&
           shard.group().staleness() > kLagMin && !core.own_host().log_health().ok() &&
           !is_led_here(core.own_host(), shard.id());
}

// Whether a causal read would silently lose what its session has seen before a restore.
bool has_seen_replaced(const CallContext& context, const KeyspaceShard& shard) {
    const Restoration& restored = shard.restoration();
    if (restored.replaced_count == 0 || context.consistency != Consistency::kCausal ||
        context.session == nullptr || context.session->seen(shard.id()) != Revision()) {
        return false;
    }
    for (std::uint64_t i = 0; i < restored.replaced_count; ++i) {
        if (context.session->seen(restored.replaced.plus(i)) != Revision()) {
            return true;
        }
    }
    return restored.replaced_children != nullptr &&
           context.session->has_seen_any(*restored.replaced_children);
}

}  // namespace

Status unconfirmed(const Status& why, const replication::Group& group) {
    if (!is_outage(why) || !group.health().ok()) {
        return why;
    }
    return Status(why.code(),
                  std::string(why.message()) +
                      "; a majority of the replicas must be reachable. To read possibly stale "
                      "data, use ?consistency=eventual (Redis: CLIENT CONSISTENCY eventual) "
                      "outside a transaction or script")
        .with_reason(Reason::kNoLeader);
}

bool is_unlisted(CoreContext& core, ShardId shard) {
    const cluster::ShardRecord* const record =
        core.is_alone() ? nullptr : core.view()->map->find(shard);
    return record != nullptr && !lists(record->voters, core.self()) &&
           !lists(record->learners, core.self());
}

bool must_read_elsewhere(CoreContext& core,
                         const CallContext& context,
                         const KeyspaceShard& shard) {
    return is_elsewhere(core, shard) || is_for_leader(core, context, shard);
}

bool is_beyond_session(const CallContext& context, const KeyspaceShard& shard) {
    if (context.session == nullptr) {
        return false;
    }
    // The session may have used a child of this shard, of whose close this node knows nothing yet.
    return context.session->has_forgotten(shard.id()) ||
           (shard.first_unknown_id() != ShardId() &&
            context.session->may_have_seen_from(shard.first_unknown_id()) &&
            !planted_bug(bugs::kSplitIgnoresSession));
}

bool suits_level(const CallContext& context,
                 const KeyspaceShard& shard,
                 const replication::Group& group) {
    if (group.can_read_now()) {
        return true;
    }
    if (is_beyond_session(context, shard)) {
        return false;
    }
    switch (context.consistency) {
        case Consistency::kAll:
        case Consistency::kLinearizable: return false;
        case Consistency::kBounded:
            return group.staleness() <= context.max_staleness ||
                   planted_bug(bugs::kKvBoundedReadsAreEventual);
        case Consistency::kCausal:
        case Consistency::kEventual: return true;
    }
    return false;
}

Revision seen_by(const CallContext& context, const KeyspaceShard& shard) {
    if (has_seen_replaced(context, shard)) {
        return Revision(UINT64_MAX);
    }
    const bool is_session = context.session != nullptr && !planted_bug(bugs::kKvIgnoresSession);
    return std::max(shard.restoration().whole_at,
                    is_session ? context.session->seen(shard.id()) : Revision());
}

Status check_is_here(const KeyspaceShard& shard) {
    KVSTORE_TRY_OK(shard.check_not_gone());
    if (!shard.group().has_replica()) {
        return {Code::kUnavailable, "the shard has just moved off this node; retry the read"};
    }
    return {};
}

async::Task<Status> begin_read(
    env::Env* env, const CallContext* context, ShardHandle shard, Revision as_of, Tense tense) {
    tense = as_of != Revision() ? Tense::kPast : tense;
    if (context->deadline.has_passed(env->clock.now())) {
        co_return Status(Code::kDeadlineExceeded, "the deadline has passed");
    }
    KVSTORE_CO_TRY_OK(check_is_here(*shard));
    const bool is_ahead = as_of > shard->group().revision() && !shard->group().can_read_now();
    if (is_ahead || !suits_level(*context, *shard, shard->group())) {
        trace::Span span(context->trace, *env, "read barrier");
        span.note("kvstore.shard", shard->id().value());
        const Status barrier = co_await shard->group().read_barrier(context->deadline);
        KVSTORE_CO_TRY_OK(shard->check_not_gone());
        const bool is_final = barrier.code() == Code::kMoved;
        if (!barrier.ok() && !is_final) {
            KVSTORE_CO_TRY_OK(unconfirmed(barrier, shard->group()));
        }
        KVSTORE_CO_TRY_OK(check_is_here(*shard));
        if (is_final && as_of > shard->group().revision()) {
            co_return barrier;
        }
    }
    if (seen_by(*context, *shard) > shard->group().revision()) {
        const Revision wanted = seen_by(*context, *shard);
        const Status applied = co_await shard->group().wait_applied(wanted, context->deadline);
        KVSTORE_CO_TRY_OK(shard->check_not_gone());
        KVSTORE_CO_TRY_OK(applied);
        KVSTORE_CO_TRY_OK(check_is_here(*shard));
    }
    co_return check_replica(shard->group(), tense);
}

async::Task<Result<Place>> find_place(
    CoreContext* core, const CallContext* context, ShardHandle shard, Revision as_of, Tense tense) {
    if (has_seen_replaced(*context, *shard)) {
        co_return Status(Code::kFutureRevision,
                         "a restore has replaced the data that this session read in keyspace '" +
                             shard->keyspace_name() + "'; begin a new session");
    }
    if (!must_read_elsewhere(*core, *context, *shard)) {
        const Status ready = co_await begin_read(&core->env(), context, shard, as_of, tense);
        if (ready.ok()) {
            co_return Place::kHere;
        }
        if (!is_elsewhere(*core, *shard) && (shard->is_gone() || !is_empty(shard->group()) ||
                                             is_led_here(core->own_host(), shard->id()))) {
            co_return ready;
        }
    }
    co_return Place::kElsewhere;
}

ReadBeginning beginning_of(const env::Env& env, const replication::Group& group) {
    return {.time_ms = group.now_ms(), .at = env.clock.boot_now()};
}

std::uint64_t hiding_time(const env::Env& env, replication::Group& group, ReadBeginning began) {
    if (planted_bug(bugs::kKvShowsExpired)) {
        return 0;
    }
    const std::uint64_t now = group.now_ms();
    if (planted_bug(bugs::kKvExpiresByLaterClock)) {
        return now;
    }
    const auto waited = static_cast<std::uint64_t>(
        std::chrono::ceil<std::chrono::milliseconds>(env.clock.boot_now() - began.at).count());
    return std::max(
        {began.time_ms, now - std::min(now, waited), group.facts().last_stamp.milliseconds()});
}

bool ExpiryDoubt::covers_fields(const mvcc::Record& record) const {
    const std::uint64_t deadline_ms = empty() ? 0 : mvcc::field_deadline_of(record);
    return deadline_ms != 0 && deadline_ms <= until_ms - static_cast<std::uint64_t>(ahead_ms);
}

ExpiryDoubt expiry_doubt(CoreContext& core,
                         const CallContext& context,
                         const KeyspaceShard& shard,
                         std::uint64_t hiding_ms) {
    if (!is_linearizable(context.consistency)) {
        return {};
    }
    replication::Group& group = shard.group();
    const bool is_leader = group.can_read_now() || core.own_host().standing(shard.id()).is_leader;
    return {.after_ms = group.facts().last_stamp.milliseconds(),
            .until_ms = is_leader ? hiding_ms : group.now_ms() + kClockMarginMs,
            .ahead_ms = group.ahead_ms(),
            .is_on_leader = is_leader};
}

std::vector<txn::Claim> read_claims(const std::vector<Bytes>& keys) {
    std::vector<txn::Claim> claims;
    claims.reserve(keys.size());
    for (const Bytes& key : keys) {
        claims.push_back({.key = key});
    }
    return claims;
}

}  // namespace kvstore::kv
