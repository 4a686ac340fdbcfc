#include "redis/strings/string_call.h"

#include <utility>

#include "base/assert.h"
#include "redis/program_run.h"

namespace kvstore::redis {

std::optional<ByteView> StringCall::take(kv::Lookup found, const mvcc::Record& record) {
    constexpr std::size_t kBytesPerStep = 8;
    must_wait_ = found == kv::Lookup::kMustWait;
    if (found != kv::Lookup::kFound) {
        return std::nullopt;
    }
    if (record.kind != mvcc::ValueKind::kString) {
        fail(kWrongType);
    } else if (ProgramRun* const program = call_.program();
               program != nullptr && work_ == Work::kWholeValues) {
        // The workspace counts a value once, however often a program works on it.
        must_wait_ = !program->workspace().keep_running(record.value.size() / kBytesPerStep);
    }
    return has_failed() ? std::nullopt : std::optional(record.value);
}

std::optional<ByteView> StringCall::read(ByteView key) {
    if (has_failed()) {
        return std::nullopt;
    }
    mvcc::Record record;
    const kv::Lookup found = call_.find(read_count_++, key, &record);
    return take(found, record);
}

std::optional<ByteView> StringCall::open(ByteView key) {
    if (has_failed()) {
        return std::nullopt;
    }
    ProgramRun& program = *call_.program();
    const Status within =
        call_.access().check_limits(operation_on(mvcc::OperationKind::kDelete, key));
    if (!within.ok()) {
        program.refuse(within);
    }
    mvcc::Record record;
    const kv::Lookup found = program.find(key, security::Verb::kWrite, &record);
    return take(found, record);
}

std::optional<ByteView> StringCall::open_and_read(ByteView key) {
    must_wait_ = must_wait_ || !call_.program()->permits(security::Verb::kRead, key);
    return open(key);
}

void StringCall::check_size(std::uint64_t bytes) {
    if (bytes > call_.access().limits().value_bytes_max) {
        fail(kAboveValueLimit);
    }
}

void StringCall::fail(std::string_view error) {
    if (!has_failed()) {
        error_ = error;
    }
}

void StringCall::store(ByteView key, Bytes value, mvcc::Change::Cause cause) {
    KVSTORE_ASSERT(!has_failed());
    call_.program()->workspace().update_string(key, std::move(value), cause);
}

void StringCall::overwrite(ByteView key,
                           std::span<const mvcc::StringPart> parts,
                           mvcc::Change::Cause cause) {
    KVSTORE_ASSERT(!has_failed());
    call_.program()->workspace().overwrite_string(key, parts, cause);
}

}  // namespace kvstore::redis
