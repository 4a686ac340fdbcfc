// Reads and builds a whole stream item by item, for export, import, DUMP and RESTORE.
#pragma once

#include <cstddef>
#include <optional>

#include "base/bytes.h"
#include "base/callback.h"
#include "base/status.h"
#include "collection/stream.h"
#include "collection/stream_items.h"

namespace kvstore::collection {

// Visits the items from `cursor` on, in the order of StreamItem, until `visitor` returns false.
// An empty cursor is the start. Each stream has at least one item. An item that exists during a
// whole scan is visited once, whatever else changes between the calls.
//
// Returns: the cursor that continues the scan; empty: it has ended. Nullopt: `cursor` is malformed.
[[nodiscard]] std::optional<Bytes> scan_items(Stream& stream,
                                              ByteView cursor,
                                              Callback<bool(StreamItem item)> visitor);

// Adds an item, or replaces the one with its id or name. It takes any item. Entries in ascending
// order need no search, and leave full pages. A pending entry creates its consumer if needed.
// The caller limits the size of an entry with check_element_size().
//
// Returns: false if it has replaced an entry, a group, a consumer or a pending entry.
// Errors:  kInvalidArgument, kTooLarge: the item does not suit the stream, which is unchanged.
[[nodiscard]] Result<bool> restore_item(Stream& stream, const StreamItem& item);

// About the bytes that an item needs in memory.
[[nodiscard]] std::size_t size_of(const StreamItem& item);

// Errors: kTooLarge: it cannot be the name of a group or a consumer.
[[nodiscard]] Status check_stream_name(ByteView name);

}  // namespace kvstore::collection
