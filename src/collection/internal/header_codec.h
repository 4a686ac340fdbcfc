// The bytes of a header. docs/internals/collections.md has the layout.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "collection/header.h"
#include "collection/internal/layout.h"
#include "collection/internal/tree.h"

namespace kvstore::collection {

// In the first byte of a header.
inline constexpr std::uint8_t kHasIdFlag = 0x80;
// It has fields, or elements in a tree other than the first.
inline constexpr std::uint8_t kHasMoreFlag = 0x40;
// These two need an id, and are of level 4. They stand for Paging::has_bytes and Paging::dropped.
inline constexpr std::uint8_t kHasBytesFlag = 0x20;
inline constexpr std::uint8_t kHasDroppedFlag = 0x10;

[[nodiscard]] inline bool has_more_flag(ByteView header) noexcept {
    return !header.empty() && (static_cast<std::uint8_t>(header.front()) & kHasMoreFlag) != 0;
}

inline constexpr std::size_t kEventRunsMax = 8;
// Of lengths and page numbers in a header. It is so far from overflow that adding needs no check.
inline constexpr std::uint64_t kNumberMax = std::uint64_t{1} << 62U;

// Only the last run can change, so the others stay encoded.
struct EventRuns {
    [[nodiscard]] bool has_room_for(Event event) const noexcept {
        return event == Event::kNone || size < kEventRunsMax || last.event == event;
    }

    ByteView earlier;
    EventRun last;  // kNone: there are no runs
    std::size_t size = 0;
};

struct Header {
    Type type = Type::kTable;
    Paging paging{};
    std::uint64_t change_tag = 0;  // stored only with an id
    std::array<Root, kTreesMax> roots{};
    ByteView fields{};  // the type's own
    EventRuns events{};
};

// Takes any bytes, in constant time. Of a root it checks only the height and the size.
[[nodiscard]] std::optional<Header> decode_header(ByteView bytes) noexcept;
// The same without a copy. Requires: `header` has its default value. After false, it is unspecified.
[[nodiscard]] bool decode_header(ByteView bytes, Header& header) noexcept;
// `event` follows the header's events, which must have room for it.
[[nodiscard]] Bytes encode_header(const Header& header, Event event = Event::kNone);

}  // namespace kvstore::collection
