// The places at which SCAN goes on. Clients carry a cursor as a number, and a key does not fit in
// one, so the home core remembers which key a number stands for. Other nodes ask for it.
//
//     bits 17 to 45   random, drawn for each cursor
//     bits  0 to 16   which of the places that are kept
//
// The random part makes a cursor of another node, of an earlier life or of long ago unknown rather
// than somebody else's place. A cursor has at most 14 digits, which Lua's tostring() keeps.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "base/bytes.h"

namespace kvstore::redis {

// Keeps the newest; a cursor that was not used for so long that it went is told to be invalid.
class Cursors {
public:
    static constexpr std::size_t kCountMax = 100'000;

    // `random` is a new number for each call. Never 0.
    std::uint64_t add(Bytes key, std::uint64_t random);
    // Nullopt: it is not known here, or not any more.
    [[nodiscard]] std::optional<Bytes> find(std::uint64_t cursor) const;

private:
    static constexpr std::size_t kBytesMax = 32U << 20U;

    struct Place {
        std::uint64_t cursor;
        Bytes key;
    };

    std::deque<Place> places_;
    std::uint64_t first_ = 0;  // how many went before the first of them
    std::size_t byte_count_ = 0;
};

}  // namespace kvstore::redis
