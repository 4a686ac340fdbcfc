// Commands on strings that hold a HyperLogLog.
#include <optional>
#include <string_view>
#include <utility>

#include "redis/commands/key_families.h"
#include "redis/executor.h"
#include "redis/strings/hyperloglog.h"
#include "redis/strings/string_call.h"

namespace kvstore::redis {
namespace {

constexpr std::string_view kCorruptHyperLogLog = "INVALIDOBJ Corrupted HLL object detected";
constexpr std::string_view kNotAHyperLogLog =
    "WRONGTYPE Key is not a valid HyperLogLog string value.";

// Fails the command if the value is another string.
std::optional<ByteView> expect_hyperloglog(StringCall& keys, std::optional<ByteView> value) {
    if (value && !is_hyperloglog(*value)) {
        keys.fail(kNotAHyperLogLog);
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

Outcome pfadd_command(KeyCall& call) {
    // Only a sparse value is read whole, and that is short.
    StringCall keys(call, StringCall::Work::kFewBytes);
    const std::optional<ByteView> old = expect_hyperloglog(keys, keys.open(call[1]));
    if (keys.has_failed()) {
        return keys.failure();
    }
    const ByteView value = old.value_or(kEmptyHyperLogLog);
    std::optional<HyperLogLogEdit> edit = edit_hyperloglog(value, call.arguments().subspan(2));
    if (!edit) {
        return call.fail(kCorruptHyperLogLog);
    }
    if (old && edit->bytes.empty()) {
        return call.integer(0);
    }
    if (edit->offset) {
        const mvcc::StringPart part{.offset = *edit->offset, .bytes = edit->bytes};
        keys.overwrite(call[1], {&part, 1}, mvcc::Change::Cause::kHyperLogLogAdd);
    } else {
        store_hyperloglog(call[1], keys, std::move(*edit).applied_to(value));
    }
    return keys.has_failed() ? keys.failure() : call.integer(1);
}

Outcome count_one_key(KeyCall& call, const mvcc::Record& record) {
    if (!is_hyperloglog(record.value)) {
        return call.fail(kNotAHyperLogLog);
    }
    const kv::Keyspace& keyspace = *call.keyspace();
    // A quorum keyspace has no revisions.
    const bool is_cached = !keyspace.is_quorum() && call[1].size() <= CountCache::kKeyBytesMax;
    std::optional<std::int64_t> uncached;
    std::optional<std::int64_t>& count =
        is_cached ? call.executor().counts().place_of(keyspace.info().shard, call[1], record)
                  : uncached;
    if (!count) {
        count = count_hyperloglog(record.value);
    }
    return count ? call.integer(*count) : call.fail(kCorruptHyperLogLog);
}

// Redis stores the count in the value. Here that would make every read a logged write.
Outcome pfcount_command(KeyCall& call) {
    // A transaction can write several values of a key in one revision, so it uses no cache.
    if (call.size() == 2 && !call.is_in_transaction()) {
        mvcc::Record record;
        switch (call.find(0, call[1], &record)) {
            case kv::Lookup::kMustWait: return Outcome::kMustWait;
            case kv::Lookup::kAbsent: return call.integer(0);
            case kv::Lookup::kFound: break;
        }
        return record.kind == mvcc::ValueKind::kString ? count_one_key(call, record)
                                                       : call.fail(kWrongType);
    }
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

Outcome pfmerge_command(KeyCall& call) {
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

}  // namespace kvstore::redis
