// DUMP and RESTORE of collections.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "rdb/payload_reader.h"
#include "redis/key_call.h"

namespace kvstore::redis {

inline constexpr std::string_view kBusyKey = "BUSYKEY Target key name already exists.";

// `record` is that of the command's key.
Outcome dump_collection(KeyCall& call, const mvcc::Record& record);

struct RestoredKey {
    bool replaces = false;
    std::optional<mvcc::Operation> expiry{};  // a kSetExpiry
};

// Writes the command's key. A payload that turns out to be bad fails the whole program, which
// discards the pages that it has added.
// Requires: the call is in a program, and the reader has a list, set, sorted set, hash or stream.
Outcome restore_collection(KeyCall& call, rdb::PayloadReader& reader, const RestoredKey& restored);

// The reply for a payload that cannot be restored.
[[nodiscard]] std::string restore_error_text(const Status& why);

}  // namespace kvstore::redis
