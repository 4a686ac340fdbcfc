#include "txn/lock_table.h"

#include <algorithm>
#include <set>

#include "base/assert.h"

namespace kvstore::txn {
namespace {

bool is_before_end(ByteView key, ByteView end) {
    return end.empty() || key < end;
}

// Requires: `key` is not before the claim's first.
bool covers(const Claim& claim, ByteView key) {
    return claim.is_range ? is_before_end(key, claim.end) : key == claim.key;
}

}  // namespace

void LockTable::add(Id holder, std::span<const Claim> claims) {
    const auto [place, is_new] = holders_.try_emplace(holder);
    KVSTORE_ASSERT(is_new);
    Held& held = place->second;
    for (const Claim& claim : claims) {
        const KeyLock lock{.holder = holder, .is_write = claim.is_write};
        if (claim.is_range) {
            held.ranges.push_back(
                ranges_.emplace(claim.key, RangeLock{.to = Bytes(claim.end), .lock = lock}));
        } else {
            held.keys.push_back(keys_.emplace(claim.key, lock));
        }
        write_count_ += claim.is_write ? 1U : 0U;
    }
}

void LockTable::remove(Id holder) {
    const auto node = holders_.extract(holder);
    if (node.empty()) {
        return;
    }
    for (const auto& key : node.mapped().keys) {
        write_count_ -= key->second.is_write ? 1U : 0U;
        keys_.erase(key);
    }
    for (const auto& range : node.mapped().ranges) {
        write_count_ -= range->second.lock.is_write ? 1U : 0U;
        ranges_.erase(range);
    }
}

template <typename Stops>
bool LockTable::visit(const Claim& claim, Stops stops) const {
    if (!claim.is_write && !has_writes()) {
        return false;
    }
    const auto meets = [&](const KeyLock& lock) {
        return (claim.is_write || lock.is_write) && stops(lock.holder);
    };
    for (auto at = keys_.lower_bound(claim.key); at != keys_.end() && covers(claim, at->first);
         ++at) {
        if (meets(at->second)) {
            return true;
        }
    }
    return std::ranges::any_of(ranges_, [&](const auto& entry) {
        const RangeLock& range = entry.second;
        const ByteView first = std::max<ByteView>(entry.first, claim.key);
        return covers(claim, first) && is_before_end(first, range.to) && meets(range.lock);
    });
}

bool LockTable::is_in_the_way(const Claim& claim) const {
    return visit(claim, [](Id /*holder*/) { return true; });
}

bool LockTable::is_in_the_way(std::span<const Claim> claims) const {
    return !empty() &&
           std::ranges::any_of(claims, [this](const Claim& claim) { return is_in_the_way(claim); });
}

std::vector<Id> LockTable::find_in_the_way(std::span<const Claim> claims) const {
    std::set<Id> found;
    for (const Claim& claim : claims) {
        visit(claim, [&](Id holder) {
            found.insert(holder);
            return found.size() == holders_.size();
        });
    }
    return {found.begin(), found.end()};
}

}  // namespace kvstore::txn
