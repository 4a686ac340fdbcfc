// Commands on strings that hold a HyperLogLog.
#include <optional>
#include <string_view>
#include <utility>

#include "frontend/resp/commands/family.h"
#include "frontend/resp/strings/hyperloglog.h"
#include "frontend/resp/strings/string_call.h"

namespace kvstore::resp {
namespace {

constexpr std::string_view kCorruptHyperLogLog = "INVALIDOBJ Corrupted HLL object detected";

// Fails the command if the value is another string.
std::optional<ByteView> expect_hyperloglog(StringCall& keys, std::optional<ByteView> value) {
    if (value && !is_hyperloglog(*value)) {
        keys.fail("WRONGTYPE Key is not a valid HyperLogLog string value.");
        return std::nullopt;
    }
    return value;
}

void merge_hyperloglog(StringCall& keys, std::optional<ByteView> value, HyperLogLog& into) {
    if (expect_hyperloglog(keys, value) && !into.merge(*value)) {
        keys.fail(kCorruptHyperLogLog);
    }
}

void store_hyperloglog(ByteView key, StringCall& keys, Bytes value) {
    keys.check_size(value.size());
    if (!keys.has_failed()) {
        keys.store(key, std::move(value), mvcc::Change::Cause::kHyperLogLogAdd);
    }
}

Outcome pfadd_command(Call& call) {
    StringCall keys(call);
    const std::optional<ByteView> old = expect_hyperloglog(keys, keys.open(call[1]));
    if (keys.has_failed()) {
        return keys.failure();
    }
    Bytes value = old ? Bytes(*old) : HyperLogLog().encode();
    const std::optional<bool> has_changed = add_to_hyperloglog(value, call.arguments().subspan(2));
    if (!has_changed) {
        return call.fail(kCorruptHyperLogLog);
    }
    if (old && !*has_changed) {
        return call.integer(0);
    }
    store_hyperloglog(call[1], keys, std::move(value));
    return keys.has_failed() ? keys.failure() : call.integer(1);
}

// Redis stores the count in the value. Here that would make every read a logged write.
Outcome pfcount_command(Call& call) {
    StringCall keys(call);
    if (call.size() == 2) {
        const std::optional<ByteView> value = expect_hyperloglog(keys, keys.read(call[1]));
        const std::optional<std::int64_t> count = value ? count_hyperloglog(*value) : 0;
        if (!count) {
            keys.fail(kCorruptHyperLogLog);
        }
        return keys.has_failed() ? keys.failure() : call.integer(*count);
    }
    if (call.must_load_together()) {
        return Outcome::kMustWait;
    }
    HyperLogLog all;
    for (const ByteView key : call.arguments().subspan(1)) {
        merge_hyperloglog(keys, keys.read(key), all);
    }
    return keys.has_failed() ? keys.failure() : call.integer(all.estimate());
}

Outcome pfmerge_command(Call& call) {
    StringCall keys(call);
    HyperLogLog all;
    merge_hyperloglog(keys, keys.open_and_read(call[1]), all);
    for (const ByteView key : call.arguments().subspan(2)) {
        merge_hyperloglog(keys, keys.read(key), all);
    }
    store_hyperloglog(call[1], keys, all.encode());
    return keys.has_failed() ? keys.failure() : call.ok();
}

}  // namespace

CommandRows hyperloglog_commands() {
    // clang-format off
    return {
        {"pfadd", -2, kWrite, kGrowsFast | kFlagProgram, kOneKey, Permission::kKeys, as_program<pfadd_command>,
         "2.8.9", "Adds elements to a HyperLogLog, and tells whether that has changed it"},
        {"pfcount", -2, kRead, kFlagReadonly, kManyKeys, Permission::kKeys, pfcount_command,
         "2.8.9", "Estimates the number of distinct elements in one or more HyperLogLogs"},
        {"pfmerge", -2, kWrite, kGrows | kFlagProgram, kManyKeys, Permission::kKeys, as_program<pfmerge_command>,
         "2.8.9", "Adds the elements of other HyperLogLogs to the first"},
    };
    // clang-format on
}

}  // namespace kvstore::resp
