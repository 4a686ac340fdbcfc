// Tells whether an absent key may have been present since a revision. A reader that looks twice
// and finds a key absent both times needs that.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/id.h"

namespace kvstore::mvcc {

// No part of the logged state: a replica that knows less says "may have" more often.
class Deletions {
public:
    void note(std::uint64_t key_hash, Revision revision) {
        if (by_hash_.empty()) {
            last_ = std::max(
                last_,
                std::exchange(early_[early_count_++ % early_.size()], {key_hash, revision}).second);
        } else {
            note_recent(key_hash, revision);
        }
    }
    void note_all(Revision revision) {
        last_ = revision;
        early_ = {};
        by_hash_.clear();
        recent_.clear();
        in_order_.clear();
    }

    [[nodiscard]] bool may_have_gone_after(ByteView key, Revision revision) const {
        if (by_hash_.empty()) {
            by_hash_.assign(kPlaces, last_);
        }
        const std::uint64_t hash = hash64(key);
        const auto found = recent_.find(hash);
        const auto is_it = [&](const auto& each) {
            return each.first == hash && each.second > revision;
        };
        return by_hash_[hash % kPlaces] > revision || std::ranges::any_of(early_, is_it) ||
               (found != recent_.end() && found->second > revision);
    }

private:
    static constexpr std::size_t kPlaces = 4096;

    void note_recent(std::uint64_t key_hash, Revision revision) {
        recent_[key_hash] = revision;
        in_order_.emplace_back(key_hash, revision);
        if (in_order_.size() > kPlaces) {
            const auto [hash, gone] = in_order_.front();
            in_order_.pop_front();
            by_hash_[hash % kPlaces] = gone;
            if (const auto found = recent_.find(hash);
                found != recent_.end() && found->second == gone) {
                recent_.erase(found);
            }
        }
    }

    // Before the first question, only the last few are known; of the others, the newest revision.
    std::array<std::pair<std::uint64_t, Revision>, 64> early_{};
    std::size_t early_count_ = 0;
    Revision last_;
    // The newest are known one by one. Older ones share their places with other keys.
    std::unordered_map<std::uint64_t, Revision> recent_;
    std::deque<std::pair<std::uint64_t, Revision>> in_order_;
    mutable std::vector<Revision> by_hash_;  // made for the first question
};

}  // namespace kvstore::mvcc
