// Operations on leases. `operation.lease` names one.
#include "mvcc/apply/internal/applier.h"
#include "mvcc/planted_bugs.h"

namespace kvstore::mvcc::internal {
namespace {

// Below that level the field is ignored, as older programs ignore it.
bool asks_to_outlast(const Operation& operation, const ShardState& state) {
    return operation.wants_previous && state.level >= kOutlastingLeaseLevel;
}

}  // namespace

Code Applier::check_lease(const Operation& operation) const {
    if (operation.kind != OperationKind::kPut || !is_lease(operation.lease)) {
        return Code::kOk;
    }
    const Leases& leases = ledger_.leases;
    const Lease* const known = leases.find(operation.lease);
    const bool is_alive = operation.delta == kLeaseWasChecked
                              ? known == nullptr || !known->has_ended(writer_.now_ms())
                              : leases.find_alive(operation.lease, writer_.now_ms()) != nullptr;
    if (!is_alive) {
        return Code::kNoLease;
    }
    return leases.has_room_for_keys() ? Code::kOk : Code::kMemoryFull;
}

Status Applier::check_leases(const std::vector<Operation>& operations) const {
    for (const Operation& operation : operations) {
        const Code code = operation.delta != kLeaseFailsAlone ? check_lease(operation) : Code::kOk;
        if (code == Code::kNoLease) {
            return no_lease_status();
        }
        if (code != Code::kOk) {
            return {code, "the shard has no room for more keys with a lease"};
        }
    }
    return {};
}

Status Applier::grant_lease(const Operation& operation) {
    const auto ttl_ms = static_cast<std::uint64_t>(operation.delta);
    if (!is_lease(operation.lease) || operation.delta <= 0) {
        refuse(Code::kInvalidArgument);
    } else if (ledger_.leases.find(operation.lease) != nullptr && !ledger_.is_loading()) {
        refuse(Code::kAlreadyExists);
    } else if (ledger_.leases.all().size() >= Leases::kCountMax) {
        refuse(Code::kOverloaded);
    } else {
        ledger_.leases.set(operation.lease,
                           {.ttl_ms = ttl_ms,
                            .due_ms = writer_.now_ms() + ttl_ms,
                            .outlasts_outages = asks_to_outlast(operation, state_)});
    }
    return {};
}

// Also looks.
Status Applier::keep_lease(const Operation& operation) {
    const Lease* const lease = ledger_.leases.find_alive(operation.lease, writer_.now_ms());
    if (lease == nullptr) {
        refuse(Code::kNoLease);
        return {};
    }
    if (operation.kind == OperationKind::kKeepLease) {
        const bool is_lost = planted_bug(bugs::kLeaseEndsRenewedOne);
        const std::uint64_t due_ms = is_lost ? lease->due_ms : writer_.now_ms() + lease->ttl_ms;
        const bool outlasts = lease->outlasts_outages || asks_to_outlast(operation, state_);
        ledger_.leases.set(
            operation.lease,
            {.ttl_ms = lease->ttl_ms, .due_ms = due_ms, .outlasts_outages = outlasts});
    }
    result_.number = static_cast<std::int64_t>(lease->due_ms - writer_.now_ms());
    return {};
}

Status Applier::revoke_lease(const Operation& operation) {
    const Lease* const lease = ledger_.leases.find(operation.lease);
    if (lease == nullptr || lease->has_ended(writer_.now_ms())) {
        refuse(Code::kNoLease);
    } else {
        ledger_.leases.set(operation.lease, {.ttl_ms = lease->ttl_ms, .is_revoked = true});
    }
    return {};
}

Status Applier::postpone_lease(const Operation& operation) {
    const Lease* const lease = ledger_.leases.find(operation.lease);
    if (lease == nullptr || !lease->is_guest() || lease->is_revoked || operation.delta < 0 ||
        lease->due_ms != operation.expires_at_ms) {
        refuse(Code::kConflict);
        return {};
    }
    const auto span_ms = static_cast<std::uint64_t>(operation.delta);
    ledger_.leases.set(operation.lease, {.due_ms = writer_.now_ms() + span_ms});
    return {};
}

Status Applier::erase_leased(const Operation& operation) {
    const Lease* const lease = ledger_.leases.find(operation.lease);
    const bool is_left_for_later = cost_limit_ && erased_leased_bytes_ > *cost_limit_ / 2;
    if (is_left_for_later || lease == nullptr || !lease->has_ended(writer_.now_ms()) ||
        !lease->keys.contains(operation.key) || is_locked(operation.key)) {
        refuse(Code::kConflict);
        return {};
    }
    KVSTORE_TRY_OK(writer_.look_up(operation.key, found_));
    if (!found_.exists || found_.record.lease != operation.lease) {
        return corruption("a lease lists a key that is not attached to it:", operation.key);
    }
    erased_leased_bytes_ += found_.record.value.size();
    writer_.erase(operation.key, found_, Change::Kind::kExpire);
    result_.changed = true;
    return {};
}

Status Applier::drop_lease(const Operation& operation) {
    const Lease* const lease = ledger_.leases.find(operation.lease);
    if (lease != nullptr && lease->has_ended(writer_.now_ms()) && lease->keys.empty()) {
        ledger_.leases.drop(operation.lease);
    } else {
        refuse(Code::kConflict);
    }
    return {};
}

}  // namespace kvstore::mvcc::internal
