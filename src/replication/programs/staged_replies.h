// The large reply of a long program, stored for a retry as pages under a drop marker.
// The ledger then has only a note that names them:
//
//     Ending::kStaged (1 byte), the size of the replies (varint), the key of the drop marker
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/callback.h"
#include "mvcc/command.h"
#include "replication/programs/fiber_reader.h"

namespace kvstore::replication {

// `id` is new and not 0, and `log` is as for mvcc::PageStream. Returns: the note, unless `log` fails.
[[nodiscard]] std::optional<Bytes> stage_replies(ByteView replies,
                                                 ByteView owner,
                                                 std::uint64_t id,
                                                 Callback<bool(const mvcc::Command& stage)> log);

[[nodiscard]] bool names_staged_replies(ByteView note);

// `note` may be any bytes. Nullopt: the pages have expired, or the reader has failed.
[[nodiscard]] std::optional<Bytes> load_staged_replies(ByteView note, FiberReader& reader);

}  // namespace kvstore::replication
