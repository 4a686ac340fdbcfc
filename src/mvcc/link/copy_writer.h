// The operations that write the copy of an ordered link. docs/internals/feeds.md has the protocol.
//
// A chunk is one all-or-nothing command: a kCopyCursor, and then its keys or staged pages. Each
// operation fails with one of these codes:
//
//     kNotFound         the key is not in an ordered copy
//     kConflict         the cursor is not the expected one
//     kInvalidArgument  it is malformed, or does not fit what the copy has
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/status.h"
#include "mvcc/command.h"
#include "mvcc/link/link_stamp.h"

namespace kvstore::mvcc {

// A collection's id in a copy has two parts. The upper bits follow from its id at the source. The
// lower ones are 0, unless the collection was sent whole again after the first copy.
inline constexpr std::uint64_t kResendMask = (1U << 20U) - 1;
// Staged pages are deleted so long after the last one has come. No link may lag for longer.
inline constexpr std::uint64_t kStagedPagesKeptMs = 25ULL * 3'600'000;

// Replaces the cursor of the link with this prefix, if its first varint is `expected`. A missing
// cursor counts as 0.
[[nodiscard]] Operation copy_cursor(ByteView prefix, std::uint64_t expected, ByteView cursor);

// Sets a key and its stamp, whatever it held. A collection is a WholeCollection, in which an empty
// page is deleted. Its pages are one of these:
//
//  * The changed ones, if the key holds a collection whose id has the same upper bits, and the
//    lower bits of the new id are 0. The collection keeps its id.
//  * Any or none, if its pages were staged.
//  * All of them.
[[nodiscard]] Operation copy_key(const LinkMerge& row);

// Stages pages of a large collection, under a drop marker. `pages` is a WholeCollection.
enum class StagedPart : std::uint8_t { kFirst, kLater };
[[nodiscard]] Operation copy_pages(ByteView key, ByteView pages, StagedPart part);

namespace internal {

class RecordStore;

// Errors: kCorruption, kIoError.
Status apply_to_copy(RecordStore& store,
                     const LinkRules& rules,
                     const Operation& operation,
                     OperationResult& result);

}  // namespace internal
}  // namespace kvstore::mvcc
