// Moments as people type and read them. All numbers are milliseconds since 1970.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"

namespace kvstore {

// How far a zone's clocks are ahead of UTC at a moment.
using TimeZone = std::chrono::seconds (*)(std::chrono::sys_seconds moment);

// Takes "now", "10m ago", "10m", "14:05:00" (today), "2026-12-18 14:05:00", RFC 3339, and Unix time
// in seconds or milliseconds. A time of day that names no zone is in `zone`; null refuses it.
// Returns: a moment above 0, and at most half a second after `now_ms`, since clocks differ.
// Errors:  kInvalidArgument, also for a local time that the zone skipped or had twice.
Result<std::uint64_t> parse_past_time(std::string_view text,
                                      std::uint64_t now_ms,
                                      TimeZone zone = nullptr);

// "2026-12-18 14:05:00 UTC" or "2026-12-18 15:05:00.250 +01:00", which parse_past_time() takes.
[[nodiscard]] std::string format_time(std::uint64_t time_ms, TimeZone zone = nullptr);

}  // namespace kvstore
