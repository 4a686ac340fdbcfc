// How far a cluster has come from open to secured. It is one row of the system shard.
//
//     varint  layout, 1
//     varint  stage
//     varint  the end of a try, in milliseconds since 1970; 0: it is no try
#pragma once

#include <cstdint>
#include <string_view>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::security {

inline constexpr std::string_view kStageKey = "security/stage";

enum class Stage : std::uint8_t {
    kOpen,      // there is no row: any client may do anything
    kEnabled,   // users and certificates exist; a client without a name may still do anything
    kRequired,  // every client logs in, and clients and nodes use TLS
};

struct StageRecord {
    Stage stage = Stage::kOpen;
    std::uint64_t try_expires_at_ms = 0;

    // A try has ended at `now_ms`, if this record was still the newest then.
    [[nodiscard]] Stage at(std::uint64_t now_ms) const {
        return try_expires_at_ms != 0 && now_ms >= try_expires_at_ms ? Stage::kEnabled : stage;
    }

    friend bool operator==(const StageRecord&, const StageRecord&) = default;
};

// "open", "enabled", "required".
[[nodiscard]] std::string_view stage_name(Stage stage);

[[nodiscard]] Bytes encode_stage(const StageRecord& record);
// Errors: kCorruption.
Result<StageRecord> decode_stage(ByteView stored);

}  // namespace kvstore::security
