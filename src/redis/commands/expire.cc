// Commands that set or report the expiry time of a key.
#include <algorithm>
#include <string>

#include "base/parse.h"
#include "redis/arguments.h"
#include "redis/commands/key_families.h"

namespace kvstore::redis {
namespace {

constexpr std::int64_t kNoKey = -2;
constexpr std::int64_t kNoExpiry = -1;
// Over by any clock. Whether a later date is over, the leader of the shard decides by its own.
constexpr std::uint64_t kLongAgoMs = 1'600'000'000'000;

Result<mvcc::ExpiryCondition> parse_condition(Arguments options) {
    bool nx = false;
    bool xx = false;
    bool gt = false;
    bool lt = false;
    for (const ByteView option : options) {
        if (equals_ignoring_case(option, "nx")) {
            nx = true;
        } else if (equals_ignoring_case(option, "xx")) {
            xx = true;
        } else if (equals_ignoring_case(option, "gt")) {
            gt = true;
        } else if (equals_ignoring_case(option, "lt")) {
            lt = true;
        } else {
            return Status(Code::kInvalidArgument, "Unsupported option " + std::string(option));
        }
    }
    if (nx && (xx || gt || lt)) {
        return Status(Code::kInvalidArgument,
                      "NX and XX, GT or LT options at the same time are not compatible");
    }
    if (gt && lt) {
        return Status(Code::kInvalidArgument,
                      "GT and LT options at the same time are not compatible");
    }
    if (gt) {
        return mvcc::ExpiryCondition::kOnlyIfGreater;  // holds for keys with an expiry only
    }
    if (lt) {
        return xx ? mvcc::ExpiryCondition::kOnlyIfSomeAndLess : mvcc::ExpiryCondition::kOnlyIfLess;
    }
    if (nx) {
        return mvcc::ExpiryCondition::kOnlyIfNone;
    }
    return xx ? mvcc::ExpiryCondition::kOnlyIfSome : mvcc::ExpiryCondition::kAlways;
}

template <TimeForm Form>
Outcome expire(KeyCall& call) {
    const auto condition = parse_condition(call.arguments().subspan(3));
    if (!condition.ok()) {
        return call.fail(error_text(condition.status()));
    }
    const auto time = parse_int64(call[2]);
    if (!time) {
        return call.fail(kNotAnInteger);
    }
    mvcc::Operation operation = operation_on(mvcc::OperationKind::kSetExpiry, call[1]);
    operation.expiry_condition = *condition;
    if (!set_end(operation, *time, Form, call.now_ms())) {
        return call.fail(invalid_expiry_text(call));
    }
    const bool is_over =
        operation.expiry_mode == mvcc::ExpiryMode::kAt && operation.expires_at_ms < kLongAgoMs;
    if (is_over && *condition == mvcc::ExpiryCondition::kAlways) {
        // Gone at once: what counts keys next does not count it.
        return call.write(operation_on(mvcc::OperationKind::kDelete, call[1]), kReplyNumber);
    }
    return call.write(operation, kReplyDone);
}

enum class Show : std::uint8_t { kLeft, kMoment };

// Replies in units of `UnitMs` milliseconds, rounded to the nearest.
template <Show Shown, std::int64_t UnitMs>
Outcome report_expiry(KeyCall& call, const mvcc::Record& record) {
    if (record.expires_at_ms == 0) {
        return call.integer(kNoExpiry);
    }
    auto ms = static_cast<std::int64_t>(record.expires_at_ms);
    if (Shown == Show::kLeft) {
        const auto from_ms = static_cast<std::int64_t>(call.now_ms() - call.read_age_ms());
        ms = std::max<std::int64_t>(ms - from_ms, 0);
    }
    return call.integer(ms < 0 ? ms : (ms + (UnitMs / 2)) / UnitMs);
}

template <Show Shown, std::int64_t UnitMs>
constexpr Handler kShowExpiry = with_record<report_expiry<Shown, UnitMs>, reply_integer<kNoKey>>;

Outcome persist_command(KeyCall& call) {
    return call.write(operation_on(mvcc::OperationKind::kSetExpiry, call[1]), kReplyDone);
}

}  // namespace

CommandRows expire_commands() {
    // clang-format off
    return {
        {"expire", -3, kWrite, kWritesFast, kOneKey, Permission::kKeys, expire<TimeForm::kSeconds>,
         "1.0.0", "Makes a key expire after a number of seconds"},
        {"expireat", -3, kWrite, kWritesFast, kOneKey, Permission::kKeys, expire<TimeForm::kAtSeconds>,
         "1.2.0", "Makes a key expire at a Unix time in seconds"},
        {"expiretime", 2, kRead, kInspects, kOneKey, Permission::kKeyNames, kShowExpiry<Show::kMoment, 1000>,
         "7.0.0", "Returns when a key expires, in Unix seconds"},
        {"persist", 2, kWrite, kWritesFast, kOneKey, Permission::kKeys, persist_command,
         "2.2.0", "Clears a key's TTL"},
        {"pexpire", -3, kWrite, kWritesFast, kOneKey, Permission::kKeys, expire<TimeForm::kMilliseconds>,
         "2.6.0", "Makes a key expire after a number of milliseconds"},
        {"pexpireat", -3, kWrite, kWritesFast, kOneKey, Permission::kKeys, expire<TimeForm::kAtMilliseconds>,
         "2.6.0", "Makes a key expire at a Unix time in milliseconds"},
        {"pexpiretime", 2, kRead, kInspects, kOneKey, Permission::kKeyNames, kShowExpiry<Show::kMoment, 1>,
         "7.0.0", "Returns when a key expires, in Unix milliseconds"},
        {"pttl", 2, kRead, kInspects, kOneKey, Permission::kKeyNames, kShowExpiry<Show::kLeft, 1>,
         "2.6.0", "Returns the milliseconds until a key expires"},
        {"ttl", 2, kRead, kInspects, kOneKey, Permission::kKeyNames, kShowExpiry<Show::kLeft, 1000>,
         "1.0.0", "Returns the seconds until a key expires"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
