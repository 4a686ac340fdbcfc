// The keys of a command that computes with the bytes of strings.
//
// After a failure every key looks absent, and the handler returns failure() before it writes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "mvcc/change.h"
#include "mvcc/string_part.h"
#include "redis/key_call.h"

namespace kvstore::redis {

inline constexpr std::string_view kAboveValueLimit =
    "ERR string exceeds maximum allowed size (proto-max-bulk-len); --limits-value-bytes-max of the "
    "server allows more";

// Lifetime  One run of a handler.
class StringCall {
public:
    // Whether the command's time grows with the size of its values.
    enum class Work : std::uint8_t { kWholeValues, kFewBytes };

    explicit StringCall(KeyCall& call, Work work = Work::kWholeValues) : call_(call), work_(work) {}

    // Nullopt: absent. The view lasts until the next call.
    // Requires: a kRead command reads its keys in their order.
    [[nodiscard]] std::optional<ByteView> read(ByteView key);
    // The same for a key that the command may write. Requires: the call is in a program.
    [[nodiscard]] std::optional<ByteView> open(ByteView key);
    // As open(), and it also needs the permission to read.
    [[nodiscard]] std::optional<ByteView> open_and_read(ByteView key);

    // Fails the command unless a value may grow to this size.
    void check_size(std::uint64_t bytes);
    // The first error counts. `error` outlives this object.
    void fail(std::string_view error);
    [[nodiscard]] bool has_failed() const { return must_wait_ || !error_.empty(); }
    Outcome failure() { return must_wait_ ? Outcome::kMustWait : call_.fail(error_); }

    // Keeps the key's TTL. Requires: the key was opened, and nothing has failed.
    void store(ByteView key, Bytes value, mvcc::Change::Cause cause);
    // The same for parts of the value, with zeros in the gaps after its end.
    void overwrite(ByteView key,
                   std::span<const mvcc::StringPart> parts,
                   mvcc::Change::Cause cause);

private:
    std::optional<ByteView> take(kv::Lookup found, const mvcc::Record& record);

    KeyCall& call_;
    Work work_;
    std::size_t read_count_ = 0;
    bool must_wait_ = false;
    std::string_view error_;
};

// The handler of a write with kFlagProgram, which calls `Function` on the shard's leader.
template <Handler Function>
Outcome as_program(KeyCall& call) {
    return call.program() != nullptr ? Function(call) : call.run_as_program();
}

}  // namespace kvstore::redis
