// Which transaction has claimed which keys.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "txn/id.h"

namespace kvstore::txn {

// Views its bounds.
struct Claim {
    ByteView key{};  // of a range: the first
    ByteView end{};  // of a range: exclusive; empty: to the last key
    bool is_range = false;
    bool is_write = false;
};

// Runs on   One core.
// Never     Refuses a claim: the caller asks first.
class LockTable {
public:
    // Copies the claims. Requires: `holder` has none yet.
    void add(Id holder, std::span<const Claim> claims);
    void remove(Id holder);

    [[nodiscard]] bool empty() const { return holders_.empty(); }
    [[nodiscard]] bool has_writes() const { return write_count_ != 0; }

    [[nodiscard]] bool is_in_the_way(const Claim& claim) const;
    [[nodiscard]] bool is_in_the_way(std::span<const Claim> claims) const;
    // Each holder once, in rising order.
    [[nodiscard]] std::vector<Id> find_in_the_way(std::span<const Claim> claims) const;

private:
    struct KeyLock {
        Id holder;
        bool is_write = false;
    };
    struct RangeLock {
        Bytes to;
        KeyLock lock;
    };
    using Keys = std::multimap<Bytes, KeyLock, std::less<>>;
    using Ranges = std::multimap<Bytes, RangeLock, std::less<>>;  // by their first keys
    struct Held {
        std::vector<Keys::iterator> keys;
        std::vector<Ranges::iterator> ranges;
    };

    // Shows conflicting holders until `stops` returns true. Returns: whether it did.
    template <typename Stops>
    bool visit(const Claim& claim, Stops stops) const;

    Keys keys_;
    Ranges ranges_;
    std::map<Id, Held> holders_;
    std::size_t write_count_ = 0;
};

}  // namespace kvstore::txn
