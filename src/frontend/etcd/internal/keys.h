// etcd's ranges, leases and records in kvstore's terms.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include <etcd/rpc.pb.h>

#include "base/bytes.h"
#include "kv/types/lease.h"
#include "mvcc/record.h"
#include "security/permissions.h"

namespace kvstore::etcd {

namespace pb = etcdserverpb;
using security::KeyRange;

// No end: one key. An end of one zero byte: up to the last key.
[[nodiscard]] KeyRange range_of(ByteView key, ByteView end);
[[nodiscard]] inline bool is_empty(const KeyRange& range) {
    return !range.to.empty() && range.to <= range.from;
}
[[nodiscard]] inline bool is_one_key(const KeyRange& range) {
    return range.to.size() == range.from.size() + 1 && range.to.back() == '\0' &&
           range.to.starts_with(range.from);
}

// The prefix that has exactly the keys of such a range. Nullopt: there is none.
[[nodiscard]] std::optional<Bytes> prefix_of(ByteView key, ByteView end);

// Requires: `revision` is not negative.
[[nodiscard]] inline Revision revision_of(std::int64_t revision) {
    return Revision(static_cast<std::uint64_t>(revision));
}
[[nodiscard]] inline std::int64_t number_of(Revision revision) {
    return static_cast<std::int64_t>(revision.value());
}

// Our ids are even, and etcd's clients may choose odd ones. Requires: `id` is not negative.
[[nodiscard]] inline kv::LeaseId lease_of(std::int64_t id) {
    return static_cast<std::uint64_t>(id) << 1U;
}
[[nodiscard]] inline std::int64_t etcd_id_of(std::uint64_t lease) {
    return mvcc::is_lease(lease) ? static_cast<std::int64_t>(lease >> 1U) : 0;
}

// A Redis collection shows an empty value.
void put_record(Bytes key, Bytes value, const mvcc::Record& record, mvccpb::KeyValue& to);

// A set of keys that grows by ranges.
//
// Invariants  its ranges do not overlap
class KeyRanges {
public:
    // An empty range adds nothing.
    void add(KeyRange range);
    void add_all(const KeyRanges& other);
    [[nodiscard]] bool contains(ByteView key) const;
    [[nodiscard]] bool overlaps(const KeyRange& range) const;
    [[nodiscard]] bool empty() const { return ends_.empty(); }

private:
    std::map<Bytes, Bytes, std::less<>> ends_;  // by first key
};

}  // namespace kvstore::etcd
