#include "frontend/etcd/snapshot/snapshot_writer.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include <etcd/import.pb.h>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::etcd {
namespace {

constexpr std::size_t kStepsAtOnce = 1000;
constexpr std::size_t kEndStepsAtOnce = 100;
constexpr std::size_t kKeyBlockBytes = 64U << 10U;
constexpr std::size_t kMapEntryBytes = 48;
// etcd raises it to its own minimum.
constexpr std::int64_t kEndedLeaseSeconds = 1;

bool is_later_row(const SnapshotWriter::Row& one, const SnapshotWriter::Row& other) {
    return std::tie(one.revision, one.rank) > std::tie(other.revision, other.rank);
}

Bytes row_name(std::int64_t revision, std::uint64_t place) {
    Bytes name;
    put_big_endian64(name, static_cast<std::uint64_t>(revision));
    name += '_';
    put_big_endian64(name, place);
    return name;
}

}  // namespace

Bytes SnapshotWriter::Pass::next_name(std::int64_t row_revision) {
    if (std::exchange(revision, row_revision) != row_revision) {
        rows_in_revision = 0;
    }
    return row_name(revision, rows_in_revision++);
}

void SnapshotWriter::add_lease(std::int64_t id, std::int64_t ttl_seconds) {
    KVSTORE_ASSERT(id > 0);
    ttls_.emplace(id, ttl_seconds);
}

std::int64_t SnapshotWriter::lease_for_ttl(std::int64_t ttl_seconds) {
    std::int64_t& lease = leases_by_ttl_[ttl_seconds];
    while (lease == 0) {
        lease = ttls_.emplace(++last_chosen_lease_, ttl_seconds).second ? last_chosen_lease_ : 0;
    }
    return lease;
}

ByteView SnapshotWriter::store(ByteView key) {
    if (key_blocks_.empty() ||
        key_blocks_.back().size() + key.size() > key_blocks_.back().capacity()) {
        key_blocks_.emplace_back().reserve(std::max(kKeyBlockBytes, key.size()));
        key_bytes_ += key_blocks_.back().capacity();
    }
    const ByteView block = key_blocks_.back().append(key);
    return block.substr(block.size() - key.size());
}

void SnapshotWriter::add_record(const mvccpb::KeyValue& record) {
    KVSTORE_ASSERT(record.mod_revision() <= revision_);
    if (record.lease() != 0) {
        add_lease(record.lease(), kEndedLeaseSeconds);
    }
    rows_.push_front({.key = store(record.key()),
                      .revision = record.mod_revision(),
                      .lease = record.lease(),
                      .bytes = static_cast<std::uint32_t>(record.ByteSizeLong()),
                      .rank = static_cast<std::uint32_t>(heap_size_++)});
    std::push_heap(rows_.rbegin(), rows_.rend(), is_later_row);
}

void SnapshotWriter::add_delete(ByteView key) {
    deletes_.push_back(store(key));
}

// Heapsort can pause after any row.
bool SnapshotWriter::plan_some() {
    for (std::size_t step = 0; step < kStepsAtOnce && !output_; ++step) {
        if (heap_size_ > 0) {
            const auto heap_end = rows_.rbegin() + static_cast<std::ptrdiff_t>(heap_size_);
            std::pop_heap(rows_.rbegin(), heap_end, is_later_row);
            const Row& row = rows_[rows_.size() - heap_size_--];
            measuring_.file.add_size(measuring_.next_name(row.revision), row.bytes);
        } else if (!add_to_end(measuring_)) {
            const BoltWriter::Layout layout = measuring_.file.finish();
            file_bytes_ = layout.page_count * BoltWriter::kPageBytes;
            output_ = Pass{.file = BoltWriter(layout)};
        }
    }
    return output_.has_value();
}

Status SnapshotWriter::write_record(mvccpb::KeyValue record) {
    const Row row = rows_.front();
    record.set_lease(row.lease);
    const Bytes encoded = record.SerializeAsString();
    if (record.key() != row.key || record.mod_revision() != row.revision ||
        encoded.size() != row.bytes) {
        return {Code::kInternal,
                "a record of revision " + std::to_string(row.revision) +
                    " differs between two reads; run `kvstore doctor`"};
    }
    rows_.pop_front();
    output_->file.add(output_->next_name(row.revision), encoded);
    return {};
}

bool SnapshotWriter::finish_some() {
    KVSTORE_ASSERT(rows_.empty());
    for (std::size_t step = 0; step < kEndStepsAtOnce; ++step) {
        if (!add_to_end(*output_)) {
            output_->file.finish();
            return true;
        }
    }
    return false;
}

bool SnapshotWriter::add_to_end(Pass& pass) const {
    // etcdutl takes the revision from the last row. No client can see the empty key.
    if (pass.deletes_done < deletes_.size() || pass.revision < revision_) {
        mvccpb::KeyValue deleted;
        if (!deletes_.empty()) {
            deleted.set_key(Bytes(deletes_[pass.deletes_done++]));
        }
        pass.file.add(pass.next_name(revision_) + 't', deleted.SerializeAsString());
        return true;
    }
    if (!std::exchange(pass.are_keys_done, true)) {
        pass.file.end_bucket("key");
    }
    const auto next = ttls_.upper_bound(pass.last_lease);
    if (next == ttls_.end()) {
        pass.file.end_bucket("lease");
        add_other_buckets(pass.file);
        return false;
    }
    v1::Lease lease;
    lease.set_id(next->first);
    lease.set_ttl_seconds(next->second);
    Bytes name;
    put_big_endian64(name, static_cast<std::uint64_t>(lease.id()));
    pass.file.add(name, lease.SerializeAsString());
    pass.last_lease = lease.id();
    return true;
}

// Without a row `storageVersion`, every release from 3.4 on accepts the file. A restore adds the
// members and the Raft position.
void SnapshotWriter::add_other_buckets(BoltWriter& file) const {
    file.add("finishedCompactRev", row_name(revision_, 0));
    file.add("scheduledCompactRev", row_name(revision_, 0));
    file.end_bucket("meta");
    for (const ByteView name :
         {"alarm", "auth", "authRoles", "authUsers", "cluster", "members", "members_removed"}) {
        file.end_bucket(name);
    }
}

std::size_t SnapshotWriter::memory_bytes() const {
    return key_bytes_ + (rows_.size() * sizeof(Row)) + (deletes_.size() * sizeof(ByteView)) +
           ((ttls_.size() + leases_by_ttl_.size()) * kMapEntryBytes);
}

}  // namespace kvstore::etcd
