#include "frontend/etcd/internal/call.h"

#include <algorithm>
#include <utility>

#include "base/hash.h"
#include "base/parse.h"
#include "proto/request.h"

namespace kvstore::etcd {
namespace {

constexpr Duration kStepTimeout = std::chrono::seconds(7);
// For a client that asks to fail early without a leader.
constexpr Duration kLeaderTimeout = std::chrono::seconds(3);
constexpr Duration kTermRefreshInterval = std::chrono::milliseconds(500);
// Less is held without asking the budget.
constexpr std::size_t kUncountedBytes = 64U << 10U;
// Protobuf cannot encode more than twice as much.
constexpr std::size_t kResponseBytesMax = 1U << 30U;

std::optional<std::string_view> token_of(const http::Request& head) {
    const auto token = head.header("token");
    return token ? token : head.header("authorization");
}

}  // namespace

security::Arrival Call::arrival() const {
    const http::Request& head = exchange_.head();
    const std::optional<std::string_view> token = token_of(head);
    // etcd's clients send a token without a scheme.
    const bool is_bare = token && !token->empty() && !token->contains(' ');
    security::Arrival arrival =
        security::Arrival::of("etcd", head.peer, head.tls.get(), is_bare ? std::nullopt : token);
    if (is_bare) {
        arrival.credentials = {.user = {}, .secret = Bytes(*token)};
    }
    return arrival;
}

bool Call::try_begin(Need need) {
    if (access().is_guarded()) {
        caller_ = access().authenticator().try_log_in(arrival());
        if (caller_ == nullptr) {
            return false;
        }
    }
    if (need < Need::kKeyspace) {
        return true;
    }
    keyspace_ = shared_.keyspace.find();
    const Shared::Seen& seen = shared_.seen;
    return keyspace_ != nullptr && seen.shard == shard() && seen.revision != Revision() &&
           env().clock.now() < seen.refresh_at &&
           seen.leader == keyspace_->group().known_leader() &&
           (!access().is_guarded() ||
            shared_.keyspace.is_admitted(context(), keyspace_->info().name));
}

async::Task<Status> Call::begin(Need need) {
    if (access().is_guarded() && caller_ == nullptr) {
        KVSTORE_CO_TRY(caller_, co_await access().authenticator().log_in(arrival()));
    }
    if (need < Need::kKeyspace) {
        co_return Status();
    }
    keyspace_ = nullptr;
    const auto ensure = [this, need](const kv::CallContext& step) {
        return shared_.keyspace.ensure(
            step, need == Need::kWrite ? access::Verb::kWrite : access::Verb::kRead);
    };
    KVSTORE_CO_TRY(keyspace_, co_await retry(ensure));
    Shared::Seen& seen = shared_.seen;
    if (seen.shard != shard()) {
        seen = {.shard = shard(), .cluster_id = cluster_id()};
    }
    seen.refresh_at = env().clock.now() + kTermRefreshInterval;
    seen.leader = keyspace_->group().known_leader();
    KVSTORE_CO_TRY(const kv::ReplicaStatus status,
                   co_await load_status(kv::Consistency::kEventual));
    // etcd starts at revision 1, and always serves a watch from its newest revision. That has no
    // history in a keyspace that is new, imported or restored.
    if (status.compacted >= status.revision) {
        const auto add = [&](const kv::CallContext& step) {
            return shared_.keyspace.add_revision(step, keyspace_, status.revision);
        };
        const Status added = co_await retry(add);
        if (!added.ok()) {
            co_return status.revision == Revision() ? added : Status();
        }
        const auto started = co_await load_status(kv::Consistency::kLinearizable);
        co_return started.status();
    }
    co_return Status();
}

std::uint64_t Call::cluster_id() const {
    const kv::Position origin = kv::Position::in(*keyspace_, access().options());
    return mix64(mix64(mix64(origin.cluster) ^ origin.keyspace.value()) ^ origin.run) | 1U;
}

Status Call::check_keyspace() const {
    return shared_.keyspace.find() == keyspace_
               ? Status()
               : Status(Code::kConflict, "the etcd keyspace was replaced; list the keys again");
}

Status Call::check_not_replaced() const {
    return keyspace_ != nullptr && keyspace_->is_dropped()
               ? Status(Code::kUnavailable, Effect::kUnknown, "the etcd keyspace was replaced")
               : Status();
}

// ---- steps ----

bool Call::requires_leader() const {
    return exchange_.head().header("hasleader") == "true";
}

kv::CallContext Call::context(kv::Consistency level) const {
    return {.caller = caller_,
            .deadline = deadline_within(requires_leader() ? kLeaderTimeout : kStepTimeout),
            .consistency = level,
            .trace = exchange_.trace};
}

env::RetryPolicy Call::retry_policy(const kv::CallContext& step) {
    return {.pause_first = std::chrono::milliseconds(2),
            .pause_max = std::chrono::milliseconds(100),
            .deadline = step.deadline};
}

bool Call::is_temporary(const Status& why) {
    return why.effect() == Effect::kNone &&
           (why.code() == Code::kUnavailable || why.code() == Code::kNotLeader ||
            why.code() == Code::kLocked);
}

async::Task<Result<kv::ReplicaStatus>> Call::load_status(kv::Consistency level) {
    const auto load = [this](const kv::CallContext& step) {
        return shared_.keyspace.load_status(step, keyspace_);
    };
    KVSTORE_CO_TRY(const kv::ReplicaStatus status, co_await retry(load, level));
    if (Shared::Seen& seen = shared_.seen; seen.shard == shard()) {
        seen.revision = std::max(seen.revision, status.revision);
        seen.term = std::max(seen.term, status.term);
    }
    co_return status;
}

async::Task<Result<std::unique_ptr<kv::Watch>>> Call::open_watch(kv::WatchRequest request) {
    return access().open_watch(
        context(), keyspace_, std::move(request), [this] { exchange_.nudge(); });
}

Status Call::check(Verb verb, const KeyRange& range) const {
    if (!access().is_guarded()) {
        return {};
    }
    return access().authorizer().check_range({.caller = caller_},
                                             keyspace_->info().name,
                                             verb,
                                             is_empty(range) ? range_of(range.from, {}) : range);
}

// ---- messages ----

async::Task<Status> Call::read_only(Message* request) {
    KVSTORE_CO_TRY(const std::optional<Bytes> bytes, co_await exchange_.read());
    if (!bytes) {
        co_return Status(Code::kInvalidArgument, "the call has no request");
    }
    KVSTORE_CO_TRY(const std::size_t size, proto::parse_request(*bytes, *request));
    co_return hold(size);
}

async::Task<Status> Call::send(Message* response) {
    const Bytes bytes = response->SerializeAsString();
    if (bytes.size() <= kUncountedBytes) {
        exchange_.write(bytes);
        co_return Status();
    }
    response->Clear();
    // The call has had its effect, and the response is queued whole also after an error.
    static_cast<void>(co_await exchange_.write_large({}, bytes));
    co_return Status();
}

Status Call::hold(std::size_t bytes) {
    held_bytes_ += bytes;
    if (held_bytes_ < kUncountedBytes) {
        return {};
    }
    // The room is for the encoded copy.
    const Status room = exchange_.head().make_room(held_bytes_);
    if (room.code() == Code::kTooLarge || held_bytes_ > kResponseBytesMax) {
        return {Code::kOutOfRange,
                "the call needs more than " + format_size(held_bytes_) +
                    " of memory, which is above the limit for one client; read the keys in pages, "
                    "or with RangeStream"};
    }
    KVSTORE_TRY_OK(room);
    exchange_.hold(held_bytes_);
    return {};
}

void Call::release(std::size_t bytes) {
    KVSTORE_ASSERT(bytes <= held_bytes_);
    if (std::exchange(held_bytes_, held_bytes_ - bytes) >= kUncountedBytes) {
        exchange_.hold(held_bytes_);
    }
}

void Call::put_header(Revision revision, pb::ResponseHeader& to) const {
    Shared::Seen& seen = shared_.seen;
    const bool is_of_seen = keyspace_ == nullptr || seen.shard == shard();
    if (is_of_seen) {
        seen.revision = std::max(seen.revision, revision);
    }
    to.set_cluster_id(is_of_seen ? seen.cluster_id : cluster_id());
    to.set_member_id(shared_.keyspace.self().value());
    to.set_revision(number_of(revision));
    to.set_raft_term(seen.term.value());
}

void Call::put_header(pb::ResponseHeader& to) const {
    const bool has_shard = keyspace_ != nullptr && !keyspace_->is_dropped();
    put_header(
        std::max(shared_.seen.revision, has_shard ? keyspace_->group().revision() : Revision()),
        to);
}

http::CallEnd Call::end_of(const Status& why) const {
    if (why.ok()) {
        return {};
    }
    const bool is_late = exchange_.deadline().has_passed(env().clock.now());
    const http::Request& head = exchange_.head();
    return etcd::end_of(why,
                        {.has_token = token_of(head).has_value(),
                         .has_certificate = head.tls != nullptr && !head.tls->user.empty(),
                         .is_of_auth_service = head.path.starts_with("/etcdserverpb.Auth/") ||
                                               head.path.contains("/auth/"),
                         .is_past_deadline = is_late,
                         .reports_no_leader = !is_stream_ || (has_outage_ && requires_leader())});
}

}  // namespace kvstore::etcd
