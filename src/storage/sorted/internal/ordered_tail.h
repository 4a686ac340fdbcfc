// Lets an ordered load reach the last level without a merge.
//
// RocksDB puts an ingested file into the lowest level where its range of keys is free. A file that
// begins with the state record spans all older records, so merging it rewrites them. The records at
// the end of a flush that no stored record lies among are its *ordered tail*. They get files of
// their own, in the same ingestion.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>

#include <rocksdb/sst_partitioner.h>

#include "base/bytes.h"
#include "storage/engine.h"

namespace kvstore::storage::sorted {

class Database;

// Makes merges end a file behind the last ordered tail, and between tables. A file that also had a
// later key would take the range that the next tails need.
//
// Runs on   Any thread.
class TailPartitioner final : public rocksdb::SstPartitionerFactory {
public:
    // The tail's last key, with its prefix. Empty: there is no tail, and files end by size alone.
    void set_end(Bytes key);

    [[nodiscard]] const char* Name() const override { return "TailPartitioner"; }
    [[nodiscard]] std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
        const rocksdb::SstPartitioner::Context& context) const override;

private:
    mutable std::mutex mutex_;
    Bytes end_;
};

// Finds the ordered tail of a flush's records, and tells the database's partitioner. Blocks, and
// moves `records`.
// Returns: its first key. Nullopt: it is too small for a file, or could not be determined.
[[nodiscard]] std::optional<Bytes> begin_ordered_tail(Database& database,
                                                      std::uint8_t prefix,
                                                      Cursor& records);

}  // namespace kvstore::storage::sorted
