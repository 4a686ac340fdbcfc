#include "redis/arguments.h"

#include <algorithm>

namespace kvstore::redis {
namespace {

constexpr std::int64_t kMillisecondsPerSecond = 1000;

}  // namespace

bool set_end(mvcc::Operation& operation, std::int64_t time, TimeForm form, std::uint64_t now_ms) {
    const bool is_seconds = form == TimeForm::kSeconds || form == TimeForm::kAtSeconds;
    const bool is_relative = form == TimeForm::kSeconds || form == TimeForm::kMilliseconds;
    if (is_seconds && __builtin_mul_overflow(time, kMillisecondsPerSecond, &time)) {
        return false;
    }
    std::int64_t date = 0;
    if (is_relative && __builtin_add_overflow(time, static_cast<std::int64_t>(now_ms), &date)) {
        return false;
    }
    // A span that is over is a date long ago.
    const bool is_span = is_relative && time > 0;
    operation.expiry_mode = is_span ? mvcc::ExpiryMode::kAfter : mvcc::ExpiryMode::kAt;
    operation.expires_at_ms =
        is_relative && !is_span ? 1 : static_cast<std::uint64_t>(std::max<std::int64_t>(time, 1));
    return true;
}

std::string invalid_expiry_text(const KeyCall& call) {
    return "ERR invalid expire time in '" + std::string(call.name()) + "' command";
}

std::string wrong_arity_text(std::string_view command) {
    return "ERR wrong number of arguments for '" + std::string(command) + "' command";
}

}  // namespace kvstore::redis
