// The header of a collection that is written again as it once was.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"

namespace kvstore::collection {

// Its only event is kRestore. If `header` has an id, the result has `id` instead, and needs a copy
// of every page under that id. It keeps the change tag.
// Requires: `id` is not 0. Returns: nullopt: `header` is malformed.
[[nodiscard]] std::optional<Bytes> restored_header(ByteView header, std::uint64_t id);

// The header without its count of bytes. Nullopt: it is malformed, or has dropped pages.
[[nodiscard]] std::optional<Bytes> header_of_level_3(ByteView header);

// Whether `later` is `earlier` after one or more steps that have only deleted dropped pages.
[[nodiscard]] bool has_only_deleted_pages(ByteView earlier, ByteView later);

// Whether both headers stand for the same state, whatever their ids and events.
[[nodiscard]] bool is_same_state(ByteView one, ByteView other);

}  // namespace kvstore::collection
