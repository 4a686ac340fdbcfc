#include "mvcc/ledger/leases.h"

#include <vector>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::mvcc {
namespace {

constexpr std::uint64_t kLeaseRevokedFlag = 1;
constexpr std::uint64_t kLeaseOutlastsFlag = 2;

// Once in its lease, and once as a row.
std::size_t memory_of_tied(ByteView key) {
    constexpr std::size_t kOverhead = 128;
    return kOverhead + (2 * key.size());
}

}  // namespace

Bytes lease_name(std::uint64_t id, ByteView key) {
    Bytes name;
    put_big_endian64(name, id);
    return name.append(key);
}

Bytes encode_terms(const LeaseTerms& terms) {
    Bytes value;
    put_varint(value, terms.ttl_ms);
    put_varint(value, terms.due_ms);
    put_varint(value,
               (terms.is_revoked ? kLeaseRevokedFlag : 0) |
                   (terms.outlasts_outages ? kLeaseOutlastsFlag : 0));
    return value;
}

const Lease* Leases::find(std::uint64_t id) const {
    const auto found = places_.find(id);
    return found != places_.end() ? &found->second->second : nullptr;
}

Lease& Leases::find_or_add(std::uint64_t id) {
    const auto [place, is_new] = places_.try_emplace(id);
    if (is_new) {
        place->second = leases_.try_emplace(id).first;
    }
    return place->second->second;
}

const Lease* Leases::find_alive(std::uint64_t id, std::uint64_t now_ms) const {
    const Lease* const lease = find(id);
    return lease != nullptr && !lease->is_guest() && !lease->has_ended(now_ms) ? lease : nullptr;
}

void Leases::set(std::uint64_t id, LeaseTerms terms) {
    LeaseTerms& stored = find_or_add(id);
    schedule_of(stored).erase({stored.due_ms, id});
    outlasting_count_ -= stored.outlasts_outages ? 1 : 0;
    outlasting_count_ += terms.outlasts_outages ? 1 : 0;
    stored = terms;
    schedule_of(terms).emplace(terms.due_ms, id);
    rows_.put(RowKind::kLease, lease_name(id), encode_terms(terms));
}

void Leases::drop(std::uint64_t id) {
    const auto place = places_.extract(id);
    KVSTORE_ASSERT(!place.empty());
    const auto node = leases_.extract(place.mapped());
    KVSTORE_ASSERT(node.mapped().keys.empty());
    schedule_of(node.mapped()).erase({node.mapped().due_ms, id});
    outlasting_count_ -= node.mapped().outlasts_outages ? 1 : 0;
    rows_.erase(RowKind::kLease, lease_name(id));
}

void Leases::note_new_leader() {
    if (outlasting_count_ > 0 && !std::exchange(is_restart_due_, true)) {
        rows_.put(RowKind::kLeaseRestart, {}, {});
    }
}

// Leases with much time left are spared, so that frequent elections cannot keep a long one alive
// forever. The limit on the count keeps this short enough not to cause the next election.
void Leases::restart(std::uint64_t before_ms, std::uint64_t now_ms) {
    constexpr std::uint64_t kSoonMs = 300'000;
    constexpr std::size_t kNotYetDueMax = 100'000;
    KVSTORE_ASSERT(is_restart_due_);
    is_restart_due_ = false;
    rows_.erase(RowKind::kLeaseRestart, {});
    std::vector<std::uint64_t> ids;
    std::size_t not_yet_due = 0;
    for (auto at = ends_.lower_bound({before_ms + 1, 0});
         at != ends_.end() && at->first < now_ms + kSoonMs && not_yet_due < kNotYetDueMax;
         ++at) {
        not_yet_due += at->first > now_ms ? 1U : 0U;
        ids.push_back(at->second);
    }
    for (const std::uint64_t id : ids) {
        LeaseTerms terms = static_cast<const LeaseTerms&>(*find(id));
        if (terms.outlasts_outages) {
            terms.due_ms = now_ms + terms.ttl_ms;
            set(id, terms);
        }
    }
}

void Leases::tie(std::uint64_t id, ByteView key, std::uint64_t now_ms) {
    if (find(id) == nullptr) {
        set(id, {.due_ms = now_ms});
    }
    find_or_add(id).keys.emplace(key);
    key_memory_ += memory_of_tied(key);
    rows_.put(RowKind::kLeasedKey, lease_name(id, key), {});
}

void Leases::untie(std::uint64_t id, ByteView key) {
    const auto place = places_.find(id);
    Lease* const lease = place != places_.end() ? &place->second->second : nullptr;
    if (lease == nullptr || lease->keys.erase(Bytes(key)) == 0) {
        return;
    }
    key_memory_ -= memory_of_tied(key);
    rows_.erase(RowKind::kLeasedKey, lease_name(id, key));
    if (lease->is_guest() && lease->keys.empty()) {
        drop(id);
    }
}

void Leases::untie_all() {
    for (auto at = leases_.begin(); at != leases_.end() && key_memory_ > 0;) {
        const std::uint64_t id = at->first;
        const std::vector<Bytes> keys(at->second.keys.begin(), at->second.keys.end());
        ++at;
        for (const Bytes& key : keys) {
            untie(id, key);
        }
    }
}

bool Leases::load(ByteView name, ByteView value) {
    Decoder named(name);
    const std::uint64_t id = named.big_endian64();
    Decoder from(value);
    Lease& lease = find_or_add(id);
    lease.ttl_ms = from.varint();
    lease.due_ms = from.varint();
    const std::uint64_t flags = from.varint();
    lease.is_revoked = (flags & kLeaseRevokedFlag) != 0;
    lease.outlasts_outages = (flags & kLeaseOutlastsFlag) != 0;
    outlasting_count_ += lease.outlasts_outages ? 1 : 0;
    schedule_of(lease).emplace(lease.due_ms, id);
    return named.at_end() && from.at_end();
}

bool Leases::load_key(ByteView name) {
    Decoder named(name);
    const auto found = leases_.find(named.big_endian64());
    if (!named.ok() || found == leases_.end()) {
        return false;
    }
    found->second.keys.emplace(named.rest());
    key_memory_ += memory_of_tied(named.rest());
    return true;
}

}  // namespace kvstore::mvcc
