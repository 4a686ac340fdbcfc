// The large rows that one command has read from the disk, so that it does not read them again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "base/bytes.h"

namespace kvstore::mvcc::internal {

// Invariants  it is told of every change of a key, so no row that it finds is out of date
class ColdRows {
public:
    // A command that reads more has its repeated reads counted (apply/cost_estimate.h).
    static constexpr std::uint64_t kBytesMax = 32U << 20U;

    // The view lasts until clear().
    [[nodiscard]] std::optional<ByteView> find(ByteView key) const {
        const auto found = rows_.find(key);
        return found != rows_.end() && found->second.is_current
                   ? std::optional<ByteView>(found->second.bytes)
                   : std::nullopt;
    }
    void keep(ByteView key, ByteView row) {
        // A small row costs no more to read again than another key would.
        constexpr std::size_t kRowBytesMin = 4096;
        // The heads of the rows may come on top.
        if (row.size() >= kRowBytesMin && bytes_ + row.size() <= kBytesMax + (kBytesMax / 16)) {
            bytes_ +=
                rows_.try_emplace(Bytes(key), Row{.bytes = Bytes(row)}).second ? row.size() : 0;
        }
    }
    void note_change(ByteView key) {
        if (bytes_ == 0) [[likely]] {
            return;
        }
        if (const auto found = rows_.find(key); found != rows_.end()) {
            found->second.is_current = false;
        }
    }
    void clear() {
        if (bytes_ != 0) [[unlikely]] {
            rows_.clear();
            bytes_ = 0;
        }
    }

private:
    struct Row {
        Bytes bytes;
        bool is_current = true;
    };

    std::map<Bytes, Row, std::less<>> rows_;
    std::uint64_t bytes_ = 0;
};

}  // namespace kvstore::mvcc::internal
