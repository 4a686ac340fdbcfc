// Numbers, names and times in arguments, read as Redis reads them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "redis/key_call.h"

namespace kvstore::redis {

inline constexpr std::string_view kNotAnInteger = "ERR value is not an integer or out of range";
inline constexpr std::string_view kSyntaxError = "ERR syntax error";

// Units and starting points of a time that a client gives.
enum class TimeForm : std::uint8_t { kSeconds, kMilliseconds, kAtSeconds, kAtMilliseconds };

// Makes the key of `operation` end then. Times in the past are times too. Returns: false where the
// end, with `now_ms` before a span, leaves the range of 64 bits.
[[nodiscard]] bool set_end(mvcc::Operation& operation,
                           std::int64_t time,
                           TimeForm form,
                           std::uint64_t now_ms);

// "ERR invalid expire time in 'set' command"
[[nodiscard]] std::string invalid_expiry_text(const KeyCall& call);
// "ERR wrong number of arguments for 'set' command"
[[nodiscard]] std::string wrong_arity_text(std::string_view command);

}  // namespace kvstore::redis
