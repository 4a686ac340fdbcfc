// What a caller needs to write the pages of a collection in their order, or under another id.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/callback.h"
#include "collection/pages.h"

namespace kvstore::collection {

// A hash or set with pages and this seed is ordered by the result, which is below kPlaceEnd.
[[nodiscard]] std::uint64_t place_of(ByteView name, std::uint64_t seed);
inline constexpr std::uint64_t kPlaceEnd = std::uint64_t{1} << 63U;

// These take any bytes. A leaf has no children, and those behind a malformed entry are left out.
[[nodiscard]] bool is_parent_of_leaves(ByteView node);
[[nodiscard]] std::vector<std::uint64_t> children_of(ByteView node);

// Shows all pages of `header`, also the dropped ones. `node` is not a view of `pages`.
// Returns: the same header with `id`, under which the caller stores them. Nullopt: it is damaged.
// Requires: `id` is not 0, and `header` has one.
[[nodiscard]] std::optional<Bytes> move_pages(
    ByteView header,
    Pages& pages,
    std::uint64_t id,
    Callback<void(std::uint64_t number, ByteView node)> visitor);

}  // namespace kvstore::collection
