// Finds rows of journals by their keys.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "storage/memory/entry.h"

namespace kvstore::storage::tiered {

// Open addressing, at most half full. Nothing is ever taken out.
//
// Lifetime  Ends no later than its rows.
class RowIndex {
public:
    [[nodiscard]] bool empty() const { return count_ == 0; }
    [[nodiscard]] std::uint64_t memory_bytes() const { return slots_.size() * sizeof(Slot); }

    void hint(std::uint64_t hash) const {
        if (!empty()) {
            __builtin_prefetch(&slots_[hash & (slots_.size() - 1)]);
        }
    }
    // Null when there is none.
    [[nodiscard]] const char* find(std::uint64_t hash, ByteView key) const {
        return empty() ? nullptr : slots_[place_of(hash, key)].row;
    }
    // Replaces the row of the same key.
    void put(std::uint64_t hash, const char* row) {
        if (2 * count_ >= slots_.size()) {
            grow();
        }
        Slot& slot = slots_[place_of(hash, memory::read_entry(row).key)];
        count_ += slot.row == nullptr ? 1 : 0;
        slot = {.hash = hash, .row = row};
    }

private:
    struct Slot {
        std::uint64_t hash = 0;
        const char* row = nullptr;
    };

    [[nodiscard]] std::size_t place_of(std::uint64_t hash, ByteView key) const {
        for (std::size_t at = hash;; ++at) {
            at &= slots_.size() - 1;
            const Slot& slot = slots_[at];
            if (slot.row == nullptr ||
                (slot.hash == hash && memory::read_entry(slot.row).key == key)) {
                return at;
            }
        }
    }

    void grow() {
        constexpr std::size_t kSlotsMin = 16;
        std::vector<Slot> larger(std::max(2 * slots_.size(), kSlotsMin));
        for (const Slot& slot : slots_) {
            if (slot.row != nullptr) {
                std::size_t at = slot.hash & (larger.size() - 1);
                while (larger[at].row != nullptr) {
                    at = (at + 1) & (larger.size() - 1);
                }
                larger[at] = slot;
            }
        }
        slots_ = std::move(larger);
    }

    std::vector<Slot> slots_;  // a power of two
    std::size_t count_ = 0;
};

}  // namespace kvstore::storage::tiered
