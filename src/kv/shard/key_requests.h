// Requests for the records of one shard. Expiry times of current records are dates.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "kv/shard/shard_call.h"
#include "kv/types/outcome.h"
#include "mvcc/shard/shard.h"

namespace kvstore::kv {

[[nodiscard]] inline ReadPolicy record_policy(Revision as_of = {}) {
    return {.target = ReadPolicy::Target::kAnyReplica, .as_of = as_of, .oldest = as_of};
}

struct GetKey {
    using Response = std::optional<OwnedRecord>;
    [[nodiscard]] ReadPolicy policy() const { return record_policy(as_of); }
    async::Task<Status> run(LocalRead* here, Response* response) const;

    Bytes key{};
    Revision as_of{};  // 0: now
};

// Reads all keys at one moment. Errors: kTooLarge; those of the context's loan.
struct GetKeys {
    using Response = Records;
    [[nodiscard]] static ReadPolicy policy() { return record_policy(); }
    async::Task<Status> run(LocalRead* here, Response* response) const;

    std::vector<Bytes> keys{};
    std::size_t values_bytes_max = SIZE_MAX;
};

struct ScanRange {
    using Response = mvcc::ScanPage;
    [[nodiscard]] ReadPolicy policy() const { return record_policy(range.as_of); }
    async::Task<Status> run(LocalRead* here, Response* response) const;

    mvcc::ScanRequest range{};
};

struct CountKeys {
    using Response = std::uint64_t;
    [[nodiscard]] static ReadPolicy policy() { return record_policy(); }
    static async::Task<Status> run(LocalRead* here, Response* response);
};

}  // namespace kvstore::kv
