// The keys that a leader's long programs have locked. They are not replicated, since the conditions
// of a program's entry decide whether it counts.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "txn/lock_table.h"

namespace kvstore::replication {

// What one program has locked.
struct HeldKeys {
    [[nodiscard]] bool covers(const txn::Claim& claim) const {
        if (has_all || !claim.is_range) {
            return has_all || keys.contains(claim.key);
        }
        const auto first = keys.lower_bound(claim.key);
        return first != keys.end() && (claim.end.empty() || first->first < claim.end);
    }

    std::uint64_t number = 0;  // an older program has a lower one
    // With the mod_revision that the program has read; 0: the key was absent.
    std::map<Bytes, Revision, std::less<>> keys{};
    bool has_all = false;
};

// Runs on  The core of its group.
// Never    Refuses a lock: the caller asks first.
class ProgramLocks {
public:
    // `held` may grow, and lasts until remove().
    void add(const HeldKeys* held) { all_.push_back(held); }
    void remove(const HeldKeys* held) { std::erase(all_, held); }

    [[nodiscard]] bool empty() const { return all_.empty(); }
    // Returns: the oldest that is in the way, other than `own`; null: none.
    [[nodiscard]] const HeldKeys* find_holder(const txn::Claim& claim,
                                              const HeldKeys* own = nullptr) const {
        const HeldKeys* oldest = nullptr;
        for (const HeldKeys* const held : all_) {
            if (held != own && held->covers(claim) &&
                (oldest == nullptr || held->number < oldest->number)) {
                oldest = held;
            }
        }
        return oldest;
    }
    [[nodiscard]] bool is_locked(ByteView key) const {
        return find_holder({.key = key}) != nullptr;
    }

private:
    std::vector<const HeldKeys*> all_;
};

}  // namespace kvstore::replication
