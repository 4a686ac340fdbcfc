// While the target follows a source, its expiry times are moved far into the future. Otherwise a
// key could expire on the target before its renewal arrives. The source sends its own deletions.
//
// Shifted times are a range of their own, so removing the shift twice changes nothing. The order of
// times is kept, because replicated commands compare them (GT, LT).
#pragma once

#include <algorithm>
#include <cstdint>

namespace kvstore::cli::redis {

// About 1,100 years. Twice as much is the limit for the expiry time of a hash field.
inline constexpr std::int64_t kShiftMs = std::int64_t{1} << 45U;

enum class Times : std::uint8_t { kReal, kShifted };

[[nodiscard]] constexpr bool is_shifted(std::int64_t time_ms) {
    return time_ms >= kShiftMs && time_ms < 2 * kShiftMs;
}

// All times from the year 3084 on count as equal, because the shift merges some of them.
[[nodiscard]] constexpr std::int64_t comparable_time(std::int64_t time_ms) {
    return std::clamp<std::int64_t>(time_ms, 1, kShiftMs - 1);
}

[[nodiscard]] constexpr std::int64_t target_key_time(std::int64_t time_ms, Times times) {
    if (times == Times::kReal || time_ms >= 2 * kShiftMs) {
        return std::max<std::int64_t>(time_ms, 1);
    }
    return comparable_time(time_ms) + kShiftMs;
}

[[nodiscard]] constexpr std::int64_t target_field_time(std::int64_t time_ms, Times times) {
    return std::min(target_key_time(time_ms, times), (2 * kShiftMs) - 1);
}

}  // namespace kvstore::cli::redis
