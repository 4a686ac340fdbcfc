// The id of a lease, and the shard that owns it. kv/lease/leases.h has the operations.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "base/fields.h"
#include "kv/types/keyspace.h"

namespace kvstore::kv {

// Even and not 0: mvcc::is_lease(). Only ids that etcd clients choose reach 2^63.
using LeaseId = std::uint64_t;

inline constexpr std::uint64_t kLeaseMsMin = 100;
inline constexpr std::uint64_t kLeaseMsMax = 10ULL * 365 * 24 * 3'600'000;
// Of one page of keys or leases.
inline constexpr std::size_t kLeasePageMax = 1'000;

// Whether time in which a lease's shard has no leader can end the lease. A lease keeps kOutlast
// once a grant or renewal has asked for it.
enum class Outages : std::uint8_t { kCount, kOutlast };

// Sixteen hexadecimal digits.
[[nodiscard]] std::string lease_text(LeaseId lease);
// Errors: kInvalidArgument: no hexadecimal number. kNoLease: no lease has such a number.
Result<LeaseId> parse_lease(std::string_view text);

struct LeaseInfo {
    LeaseId lease = 0;
    std::uint64_t ttl_ms = 0;
    std::uint64_t left_ms = 0;

    static auto fields(auto& it) { return field_list(it.lease, it.ttl_ms, it.left_ms); }
};

// The owner shard: that of the key that is the id, big-endian.
// Requires: the keyspace is not dropped.
[[nodiscard]] inline const ShardHandle& home_of(const Keyspace& keyspace, LeaseId lease) {
    Bytes key;
    put_big_endian64(key, lease);
    return keyspace.shard_of(key);
}

[[nodiscard]] inline bool names_lease(const mvcc::Operation& operation) {
    return operation.kind == mvcc::OperationKind::kPut && mvcc::is_lease(operation.lease);
}

}  // namespace kvstore::kv
