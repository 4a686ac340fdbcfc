// The large reply of a long program, stored for a retry as pages under a drop marker.
// The ledger then has only a note that names them:
//
//     Ending::kStaged (1 byte), the size of the replies (varint), the key of the drop marker
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/callback.h"
#include "mvcc/command.h"
#include "replication/programs/fiber_reader.h"

namespace kvstore::replication {

// Smaller replies stay in their entry. That takes a third of the CPU time, and eight copies in memory.
inline constexpr std::size_t kUnstagedRepliesBytesMax = 8U << 20U;

// `id` is new and not 0, and `log` is as for mvcc::PageStream. Returns: the note, unless `log` fails.
[[nodiscard]] std::optional<Bytes> stage_replies(ByteView replies,
                                                 ByteView owner,
                                                 std::uint64_t id,
                                                 Callback<bool(const mvcc::Command& stage)> log);

[[nodiscard]] bool names_staged_replies(ByteView note);

// The command that lets the shard delete the pages. It views the note.
// Requires: stage_replies() has returned the note.
[[nodiscard]] mvcc::Command release_staged_replies(ByteView note);

// `note` may be any bytes. Nullopt: the pages have expired, or the reader has failed.
[[nodiscard]] std::optional<Bytes> load_staged_replies(ByteView note, FiberReader& reader);

}  // namespace kvstore::replication
