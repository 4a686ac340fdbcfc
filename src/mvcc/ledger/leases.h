// The leases of a shard, and the keys that are tied to them.
//
// A lease lives in one shard, its home. In another shard that has keys of it, it is a guest: that
// shard's leader asks the home when the lease could have run out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <unordered_map>
#include <utility>

#include "base/bytes.h"
#include "base/level.h"
#include "mvcc/ledger/rows.h"

namespace kvstore::mvcc {

inline constexpr Level kOutlastingLeaseLevel{4};

struct LeaseTerms {
    std::uint64_t ttl_ms = 0;  // 0: a guest
    // By the shard's time: when it ends; of a guest, when its home is to be asked.
    std::uint64_t due_ms = 0;
    bool is_revoked = false;  // of a guest: its home has ended it, in whatever way
    // A new leader restarts its time, as in etcd. From level 4 on, and never of a guest.
    bool outlasts_outages = false;

    [[nodiscard]] bool is_guest() const { return ttl_ms == 0; }
    [[nodiscard]] bool has_ended(std::uint64_t now_ms) const {
        return is_revoked || (!is_guest() && due_ms <= now_ms);
    }
};

// The name of a row of RowKind::kLease; with a key, of RowKind::kLeasedKey.
[[nodiscard]] Bytes lease_name(std::uint64_t id, ByteView key = {});
// The value of a row of RowKind::kLease.
[[nodiscard]] Bytes encode_terms(const LeaseTerms& terms);

struct Lease : LeaseTerms {
    std::set<Bytes, std::less<>> keys{};
};

// Invariants  a record has a lease exactly if that lease lists its key
//             a guest has keys
class Leases {
public:
    static constexpr std::size_t kCountMax = 2'000'000;
    static constexpr std::size_t kKeyMemoryMax = 1U << 30U;

    // (due_ms, id)
    using Schedule = std::set<std::pair<std::uint64_t, std::uint64_t>>;

    explicit Leases(LedgerRows& rows) : rows_(rows) {}
    Leases(const Leases&) = delete;
    Leases& operator=(const Leases&) = delete;

    [[nodiscard]] const std::map<std::uint64_t, Lease>& all() const { return leases_; }
    [[nodiscard]] const Lease* find(std::uint64_t id) const;
    // Null unless this is its home and it has not ended.
    [[nodiscard]] const Lease* find_alive(std::uint64_t id, std::uint64_t now_ms) const;
    [[nodiscard]] bool has_room_for_keys() const { return key_memory_ < kKeyMemoryMax; }
    // Those that end when they are due. Revoked ones are due at 0.
    [[nodiscard]] const Schedule& ends() const { return ends_; }
    // The other guests.
    [[nodiscard]] const Schedule& questions() const { return questions_; }

    // Makes it where it is missing.
    void set(std::uint64_t id, LeaseTerms terms);
    // Requires: it is there, without keys.
    void drop(std::uint64_t id);

    // A lease that is not known becomes a guest, due at once.
    void tie(std::uint64_t id, ByteView key, std::uint64_t now_ms);
    void untie(std::uint64_t id, ByteView key);
    void untie_all();

    // Notes that leases with `outlasts_outages` are to be restarted, if there are any. The time is
    // not known before the new leader's first command.
    void note_new_leader();
    [[nodiscard]] bool is_restart_due() const { return is_restart_due_; }
    // Restarts those that were alive at `before_ms`, and are due by now or within five minutes.
    // Requires: is_restart_due().
    void restart(std::uint64_t before_ms, std::uint64_t now_ms);

    void load_restart() { is_restart_due_ = true; }
    // Both return false for a row that is malformed.
    bool load(ByteView name, ByteView value);
    bool load_key(ByteView name);

private:
    Schedule& schedule_of(const LeaseTerms& terms) {
        return terms.is_guest() && !terms.is_revoked ? questions_ : ends_;
    }

    Lease& find_or_add(std::uint64_t id);

    LedgerRows& rows_;
    std::map<std::uint64_t, Lease> leases_;
    // Of all of them. Ids are random, so each step of a search in the tree misses the cache.
    std::unordered_map<std::uint64_t, std::map<std::uint64_t, Lease>::iterator> places_;
    Schedule ends_;
    Schedule questions_;
    std::size_t key_memory_ = 0;
    std::size_t outlasting_count_ = 0;  // of leases with `outlasts_outages`
    bool is_restart_due_ = false;
};

}  // namespace kvstore::mvcc
