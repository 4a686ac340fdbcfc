// Writes a snapshot of etcd (import/snapshot_file.h), without its hash, as a stream.
//
// The file has its records in the order of revisions, and a store gives them in the order of keys.
// So the writer first takes all records, and keeps only their keys and sizes. It sorts those, and
// then asks for each record again. The file is marked as compacted at its revision.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include <etcd/kv.pb.h>

#include "base/bytes.h"
#include "base/status.h"
#include "frontend/etcd/snapshot/bolt_writer.h"

namespace kvstore::etcd {

// Its functions are called in the order of their declarations. Each does a bounded amount of work.
class SnapshotWriter {
public:
    struct Row {
        ByteView key;  // valid for as long as the writer
        std::int64_t revision = 0;
        std::int64_t lease = 0;
        std::uint32_t bytes = 0;  // of the encoded record
        std::uint32_t rank = 0;   // in the order of keys
    };

    explicit SnapshotWriter(std::int64_t revision) : revision_(revision) {}
    SnapshotWriter(const SnapshotWriter&) = delete;
    SnapshotWriter& operator=(const SnapshotWriter&) = delete;

    // ---- content ----

    // Requires: `id` is positive.
    void add_lease(std::int64_t id, std::int64_t ttl_seconds);
    // Returns a lease for keys that have a TTL of their own. Those with equal TTLs share one.
    std::int64_t lease_for_ttl(std::int64_t ttl_seconds);
    // A lease that was not added has ended, and gets the shortest TTL. etcd would otherwise keep
    // the key forever. Requires: keys ascend, and no revision is later than the snapshot's.
    void add_record(const mvccpb::KeyValue& record);
    // A key that the snapshot's own revision has deleted. etcd serves watches from that revision.
    void add_delete(ByteView key);

    // ---- layout ----

    // Returns: true once the layout is complete.
    bool plan_some();
    [[nodiscard]] std::uint64_t file_bytes() const { return file_bytes_; }

    // ---- output ----

    // The records that are not written yet, in their order.
    [[nodiscard]] const std::deque<Row>& missing() const { return rows_; }
    // Writes the first of them, with the lease that it had in add_record().
    // Errors: kInternal: it is not the record that was added.
    Status write_record(mvccpb::KeyValue record);
    // Returns: true once the file is complete. Requires: no record is missing.
    bool finish_some();
    [[nodiscard]] Bytes take_output() { return output_->file.take_output(); }

    // Without the output.
    [[nodiscard]] std::size_t memory_bytes() const;

private:
    // How far the measuring, or the output, has come.
    struct Pass {
        // Of the next row in the bucket `key`.
        Bytes next_name(std::int64_t row_revision);

        BoltWriter file;
        std::int64_t revision = 0;
        std::uint64_t rows_in_revision = 0;
        std::size_t deletes_done = 0;
        bool are_keys_done = false;
        std::int64_t last_lease = 0;
    };

    ByteView store(ByteView key);
    // Adds the next part of what follows the records. Returns: false: nothing is left.
    bool add_to_end(Pass& pass) const;
    void add_other_buckets(BoltWriter& file) const;

    std::int64_t revision_;
    std::map<std::int64_t, std::int64_t> ttls_;           // by lease
    std::map<std::int64_t, std::int64_t> leases_by_ttl_;  // of lease_for_ttl()
    std::int64_t last_chosen_lease_ = std::int64_t{1} << 62U;
    std::deque<Bytes> key_blocks_;
    std::size_t key_bytes_ = 0;
    // The last `heap_size_` are a heap that is not sorted yet, with its top at the end.
    std::deque<Row> rows_;
    std::size_t heap_size_ = 0;
    std::deque<ByteView> deletes_;
    Pass measuring_;
    std::optional<Pass> output_;
    std::uint64_t file_bytes_ = 0;
};

}  // namespace kvstore::etcd
