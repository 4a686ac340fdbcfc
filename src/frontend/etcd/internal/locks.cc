// The Lock and Election services. A client waits in a queue of keys `name/<lease in hex>`, and the
// oldest key wins. etcd's client libraries use the same keys, so both kinds of client exclude each other.
#include <array>
#include <charconv>
#include <memory>
#include <optional>
#include <utility>

#include "frontend/etcd/internal/methods.h"

namespace kvstore::etcd {
namespace {

using v3electionpb::LeaderKey;

// Of the lease that a call without one gets.
constexpr std::int64_t kDefaultTtlSeconds = 60;
constexpr Duration kKeyspaceCheckInterval = std::chrono::seconds(5);

pb::RangeRequest first_in_queue(const Bytes& name, pb::RangeRequest::SortOrder order) {
    pb::RangeRequest request;
    request.set_key(name + '/');
    request.set_range_end(prefix_end(request.key()));
    request.set_sort_target(pb::RangeRequest::CREATE);
    request.set_sort_order(order);
    request.set_limit(1);
    return request;
}

// With a revision of 0, the key must be absent.
pb::TxnRequest if_created_at(const Bytes& key, std::int64_t revision) {
    pb::TxnRequest request;
    pb::Compare& compare = *request.add_compare();
    compare.set_key(key);
    compare.set_target(pb::Compare::CREATE);
    compare.set_create_revision(revision);
    return request;
}

void set_put(const LeaderKey& place, const Bytes& value, pb::RequestOp& to) {
    to.mutable_request_put()->set_key(place.key());
    to.mutable_request_put()->set_value(value);
    to.mutable_request_put()->set_lease(place.lease());
}

// Returns: ok after a pause, if a call that waits is to outlast the failure `why`; otherwise an error.
Done pause_in_outage(Call* call, Status why) {
    constexpr Duration kPause = std::chrono::milliseconds(100);
    if (!kv::is_outage(why) || call->requires_leader() ||
        call->exchange().deadline().has_passed(call->env().clock.now())) {
        co_return why;
    }
    KVSTORE_CO_TRY_OK(call->check_keyspace());
    co_return co_await call->exchange().pause(kPause);
}

// The changes of a range, for a call that waits.
class Changes {
public:
    explicit Changes(Call& call) : call_(call) {}

    // Requires: the shard has `after`.
    Done open(KeyRange range, std::int64_t after) {
        kv::WatchRequest request{.from = std::move(range.from),
                                 .to = std::move(range.to),
                                 .after = revision_of(after),
                                 .known = revision_of(after)};
        KVSTORE_CO_TRY(watch_, co_await call_.open_watch(std::move(request)));
        co_return Status();
    }

    // Returns: those of the next revision; none: they are compacted, or there is no leader.
    // Errors:  the client has gone.
    async::Task<Result<std::span<const kv::WatchEvent>>> next() {
        for (;;) {
            KVSTORE_CO_TRY_OK(call_.check_keyspace());
            const Result<bool> taken = watch_->take(batch_);
            if (!taken.ok()) {
                if (taken.status().code() != Code::kCompacted) {
                    KVSTORE_CO_TRY_OK(co_await pause_in_outage(&call_, taken.status()));
                }
                co_return std::span<const kv::WatchEvent>();
            }
            if (*taken) {
                co_return std::span<const kv::WatchEvent>(batch_.events);
            }
            KVSTORE_CO_TRY_OK(co_await call_.exchange().pause(kKeyspaceCheckInterval));
            co_await async::next_turn(call_.env().scheduler);
        }
    }

private:
    Call& call_;
    std::unique_ptr<kv::Watch> watch_;
    kv::WatchBatch batch_;
};

// Adds the caller's key to the queue, unless it is there. Sets the key and its revision in `place`.
// A value replaces that of a key that is there. Returns: whether the key is new.
async::Task<Result<bool>> enter_queue(Call* call,
                                      std::optional<Bytes> value,
                                      LeaderKey* place,
                                      pb::ResponseHeader* header) {
    if (place->lease() == 0) {
        pb::LeaseGrantRequest request;
        pb::LeaseGrantResponse granted;
        request.set_ttl(kDefaultTtlSeconds);
        KVSTORE_CO_TRY_OK(co_await grant_lease(call, &request, &granted));
        place->set_lease(granted.id());
    }
    std::array<char, 20> digits{};
    place->set_key(
        place->name() + '/' +
        Bytes(digits.begin(), std::to_chars(digits.begin(), digits.end(), place->lease(), 16).ptr));
    pb::TxnRequest request = if_created_at(place->key(), 0);
    set_put(*place, value.value_or(""), *request.add_success());
    request.add_failure()->mutable_request_range()->set_key(place->key());
    pb::TxnResponse response;
    KVSTORE_CO_TRY_OK(co_await transact(call, &request, &response));
    *header = response.header();
    if (response.succeeded()) {
        place->set_rev(header->revision());
        co_return true;
    }
    const mvccpb::KeyValue& own = response.responses(0).response_range().kvs(0);
    place->set_rev(own.create_revision());
    if (!value || own.value() == *value) {
        co_return false;
    }
    v3electionpb::ProclaimRequest change;
    v3electionpb::ProclaimResponse changed;
    *change.mutable_leader() = *place;
    change.set_value(*value);
    KVSTORE_CO_TRY_OK(co_await proclaim(call, &change, &changed));
    co_return false;
}

// Each client watches only the key before its own, so a release wakes one.
// Sets `is_waiter` once it has seen that another client is before it.
Done wait_for_turn(Call* call,
                   const LeaderKey* place,
                   pb::ResponseHeader* header,
                   bool* is_waiter) {
    pb::TxnRequest request = if_created_at(place->key(), place->rev());
    pb::RangeRequest& before = *request.add_success()->mutable_request_range();
    before = first_in_queue(place->name(), pb::RangeRequest::DESCEND);
    before.set_max_create_revision(std::max<std::int64_t>(place->rev() - 1, 1));
    before.set_keys_only(true);
    for (;;) {
        pb::TxnResponse response;
        const Status read = co_await transact(call, &request, &response);
        if (!read.ok()) {
            KVSTORE_CO_TRY_OK(co_await pause_in_outage(call, read));
            continue;
        }
        if (!response.succeeded()) {
            co_return Status(Code::kInternal, "mutex: session is expired");
        }
        *header = response.header();
        const pb::RangeResponse& found = response.responses(0).response_range();
        if (found.kvs().empty() || found.kvs(0).key() == place->key()) {
            co_return Status();
        }
        *is_waiter = true;
        Changes changes(*call);
        KVSTORE_CO_TRY_OK(
            co_await changes.open(range_of(found.kvs(0).key(), ByteView()), header->revision()));
        const auto changed = co_await changes.next();
        KVSTORE_CO_TRY_OK(changed.status());
    }
}

Done leave_queue(Call* call, const LeaderKey* place, pb::ResponseHeader* header) {
    pb::TxnRequest request = if_created_at(place->key(), place->rev());
    request.add_success()->mutable_request_delete_range()->set_key(place->key());
    pb::TxnResponse response;
    KVSTORE_CO_TRY_OK(co_await transact(call, &request, &response));
    *header = response.header();
    co_return Status();
}

// Requires: `place` has the name and the lease.
Done acquire(Call* call, std::optional<Bytes> value, LeaderKey* place, pb::ResponseHeader* header) {
    KVSTORE_CO_TRY_OK(
        call->check(Verb::kRead, range_of(place->name() + '/', prefix_end(place->name() + '/'))));
    // A key that was there before may hold the lock, and a repeated call must not release it.
    KVSTORE_CO_TRY(bool is_waiter, co_await enter_queue(call, std::move(value), place, header));
    const Status waited = co_await wait_for_turn(call, place, header, &is_waiter);
    if (waited.ok() || !is_waiter) {
        co_return waited;
    }
    call->ignore_client_deadline();
    const Status left = co_await leave_queue(call, place, header);
    co_return left.ok() ? waited : waited.with_unknown_effect();
}

Status check_has_leader(bool has_leader) {
    return has_leader ? Status() : Status(Code::kInternal, "\"leader\" field must be provided");
}

// Sends each new value of the leader. Returns: when the leader may be another.
Done observe_leader(Call* call, Changes* changes, v3electionpb::LeaderResponse* response) {
    for (;;) {
        KVSTORE_CO_TRY_OK(co_await call->exchange().wait_for_room());
        KVSTORE_CO_TRY(const auto events, co_await changes->next());
        for (const kv::WatchEvent& event : events) {
            const bool is_of_leader = !response->has_kv() || event.key == response->kv().key();
            if (event.kind == mvcc::Change::Kind::kPut && is_of_leader) {
                response->Clear();
                put_record(Bytes(event.key),
                           Bytes(event.record.value),
                           event.record,
                           *response->mutable_kv());
                call->put_header(event.record.mod_revision, *response->mutable_header());
                call->exchange().write(response->SerializeAsString());
            } else if (is_of_leader || event.kind == mvcc::Change::Kind::kClear) {
                co_return Status();
            }
        }
        if (events.empty()) {
            co_return Status();
        }
    }
}

// Leaves `kv` unset if there is no leader.
Done read_leader(Call* call, const Bytes* name, v3electionpb::LeaderResponse* response) {
    const pb::RangeRequest request = first_in_queue(*name, pb::RangeRequest::ASCEND);
    pb::RangeResponse found;
    KVSTORE_CO_TRY_OK(co_await range(call, &request, &found));
    *response->mutable_header() = found.header();
    if (!found.kvs().empty()) {
        response->mutable_kv()->Swap(found.mutable_kvs(0));
    }
    co_return Status();
}

}  // namespace

Done lock(Call* call, const v3lockpb::LockRequest* request, v3lockpb::LockResponse* response) {
    LeaderKey place;
    place.set_name(request->name());
    place.set_lease(request->lease());
    KVSTORE_CO_TRY_OK(co_await acquire(call, std::nullopt, &place, response->mutable_header()));
    response->set_key(place.key());
    co_return Status();
}

Done unlock(Call* call,
            const v3lockpb::UnlockRequest* request,
            v3lockpb::UnlockResponse* response) {
    pb::DeleteRangeRequest erase;
    pb::DeleteRangeResponse erased;
    erase.set_key(request->key());
    KVSTORE_CO_TRY_OK(co_await delete_range(call, &erase, &erased));
    *response->mutable_header() = erased.header();
    co_return Status();
}

Done campaign(Call* call,
              const v3electionpb::CampaignRequest* request,
              v3electionpb::CampaignResponse* response) {
    response->mutable_leader()->set_name(request->name());
    response->mutable_leader()->set_lease(request->lease());
    return acquire(call, request->value(), response->mutable_leader(), response->mutable_header());
}

Done proclaim(Call* call,
              const v3electionpb::ProclaimRequest* request,
              v3electionpb::ProclaimResponse* response) {
    KVSTORE_CO_TRY_OK(check_has_leader(request->has_leader()));
    pb::TxnRequest change = if_created_at(request->leader().key(), request->leader().rev());
    set_put(request->leader(), request->value(), *change.add_success());
    pb::TxnResponse changed;
    KVSTORE_CO_TRY_OK(co_await transact(call, &change, &changed));
    *response->mutable_header() = changed.header();
    co_return changed.succeeded() ? Status() : Status(Code::kInternal, "election: not leader");
}

Done find_leader(Call* call,
                 const v3electionpb::LeaderRequest* request,
                 v3electionpb::LeaderResponse* response) {
    KVSTORE_CO_TRY_OK(co_await read_leader(call, &request->name(), response));
    co_return response->has_kv() ? Status() : Status(Code::kInternal, "election: no leader");
}

Done observe(Call* call) {
    v3electionpb::LeaderRequest request;
    KVSTORE_CO_TRY_OK(co_await call->read_only(&request));
    const Bytes prefix = request.name() + '/';
    for (std::int64_t sent = 0;;) {
        v3electionpb::LeaderResponse response;
        const Status read = co_await read_leader(call, &request.name(), &response);
        if (!read.ok()) {
            KVSTORE_CO_TRY_OK(co_await pause_in_outage(call, read));
            continue;
        }
        if (response.has_kv() && response.kv().mod_revision() != sent) {
            call->exchange().write(response.SerializeAsString());
        }
        Changes changes(*call);
        KVSTORE_CO_TRY_OK(co_await changes.open(range_of(prefix, prefix_end(prefix)),
                                                response.header().revision()));
        KVSTORE_CO_TRY_OK(co_await observe_leader(call, &changes, &response));
        sent = response.kv().mod_revision();
    }
}

Done resign(Call* call,
            const v3electionpb::ResignRequest* request,
            v3electionpb::ResignResponse* response) {
    KVSTORE_CO_TRY_OK(check_has_leader(request->has_leader()));
    co_return co_await leave_queue(call, &request->leader(), response->mutable_header());
}

}  // namespace kvstore::etcd
