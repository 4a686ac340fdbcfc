// Tells whether an absent key may have been present since a revision. A reader that looks twice
// and finds a key absent both times needs that.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/id.h"

namespace kvstore::mvcc {

// No part of the logged state: a replica that knows less says "may have" more often.
class Deletions {
public:
    void note(std::uint64_t key_hash, Revision revision) {
        last_ = revision;
        if (!by_hash_.empty()) {
            by_hash_[key_hash % kPlaces] = revision;
        }
    }
    void note_all(Revision revision) {
        last_ = revision;
        by_hash_.clear();
    }

    [[nodiscard]] bool may_have_gone_after(ByteView key, Revision revision) const {
        if (by_hash_.empty()) {
            by_hash_.assign(kPlaces, last_);
        }
        return by_hash_[hash64(key) % kPlaces] > revision;
    }

private:
    static constexpr std::size_t kPlaces = 4096;

    Revision last_;
    mutable std::vector<Revision> by_hash_;  // made for the first question
};

}  // namespace kvstore::mvcc
