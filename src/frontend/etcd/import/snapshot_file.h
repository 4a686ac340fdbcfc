// The newest records of a snapshot of etcd.
//
// A snapshot is a bbolt file followed by its SHA-256; a copy of `member/snap/db` has no hash. The
// bucket `key` has one row for each change, in the order of revisions. A row's name is its revision
// (8 bytes, big-endian), '_', its place in the revision (8 bytes), and 't' for a delete.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include <etcd/kv.pb.h>

#include "frontend/etcd/import/bolt_reader.h"

namespace kvstore::etcd {

// TTLs in seconds, by id.
using LeaseTtls = std::map<std::int64_t, std::int64_t>;

// It keeps every key in memory, but no value.
//
// Lifetime  `read` outlives it.
// Errors    As BoltFile.
class SnapshotFile {
public:
    // Checks the hash and every row.
    static Result<std::unique_ptr<SnapshotFile>> open(ReadAt* read, std::uint64_t size);
    explicit SnapshotFile(const BoltFile& file) : file_(file) {}

    [[nodiscard]] bool has_hash() const { return has_hash_; }
    [[nodiscard]] std::int64_t revision() const { return revision_; }
    [[nodiscard]] const LeaseTtls& leases() const { return leases_; }
    [[nodiscard]] bool has_users() const { return has_users_; }

    // The next records, about `bytes` of them. None: there are no more.
    Result<std::vector<mvccpb::KeyValue>> take_records(std::size_t bytes);

private:
    Status find_newest_rows();
    Status read_other_buckets();

    BoltFile file_;
    bool has_hash_ = false;
    bool has_users_ = false;
    std::int64_t revision_ = 1;
    LeaseTtls leases_;
    std::unordered_map<Bytes, std::uint64_t> newest_rows_;  // their numbers, by key
    std::optional<BoltCursor> rows_;
    std::uint64_t row_number_ = 0;
};

}  // namespace kvstore::etcd
