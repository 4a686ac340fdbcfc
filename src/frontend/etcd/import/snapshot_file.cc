#include "frontend/etcd/import/snapshot_file.h"

#include <algorithm>
#include <string>
#include <utility>

#include <etcd/import.pb.h>

#include "base/coding.h"
#include "crypto/digest.h"

namespace kvstore::etcd {
namespace {

constexpr std::uint64_t kSectorBytes = 512;
constexpr std::size_t kRowNameBytes = 17;

Status check_hash(ReadAt& read, std::uint64_t size) {
    constexpr std::uint64_t kPieceBytes = 1U << 20U;
    crypto::Sha256 hash;
    for (std::uint64_t offset = 0; offset < size; offset += kPieceBytes) {
        KVSTORE_TRY(const Bytes piece, read(offset, std::min(kPieceBytes, size - offset)));
        hash.add(piece);
    }
    KVSTORE_TRY(const Bytes stored, read(size, crypto::kDigestSize));
    return hash.finish() == stored ? Status()
                                   : Status(Code::kCorruption, "it does not match its SHA-256");
}

// 0: it is no revision.
std::int64_t revision_in(ByteView name) {
    return name.size() >= kRowNameBytes
               ? std::max<std::int64_t>(static_cast<std::int64_t>(load_big_endian64(&name.front())),
                                        0)
               : 0;
}

bool is_delete(ByteView name) {
    return name.size() > kRowNameBytes;
}

// A row without content only sets the revision, and gives a record without a key. Such rows come
// from SnapshotWriter and from `etcdutl snapshot restore --bump-revision`.
Result<mvccpb::KeyValue> parse_row(const BoltCursor& row) {
    const std::int64_t revision = revision_in(row.key());
    mvccpb::KeyValue record;
    if (revision != 0 && row.key().size() <= kRowNameBytes + 1 && row.value().empty()) {
        return record;
    }
    if (revision == 0 || row.key().size() > kRowNameBytes + 1 ||
        !record.ParseFromArray(row.value().data(), static_cast<int>(row.value().size())) ||
        record.key().empty() || (!is_delete(row.key()) && record.mod_revision() != revision)) {
        return Status(Code::kCorruption,
                      "the row of revision " + std::to_string(revision) + " is damaged");
    }
    record.DiscardUnknownFields();
    return record;
}

template <typename Visit>
Status for_each_row(const BoltFile& file, ByteView bucket, Visit visit) {
    KVSTORE_TRY(BoltCursor rows, file.bucket(bucket));
    for (;;) {
        KVSTORE_TRY(const bool has_more, rows.next());
        if (!has_more) {
            return {};
        }
        KVSTORE_TRY_OK(visit(rows));
    }
}

}  // namespace

Result<std::unique_ptr<SnapshotFile>> SnapshotFile::open(ReadAt* read, std::uint64_t size) {
    const bool has_hash = size % kSectorBytes == crypto::kDigestSize;
    KVSTORE_TRY(const BoltFile file, BoltFile::open(read, size));
    if (!has_hash && size % kSectorBytes != 0) {
        return Status(Code::kCorruption, "it is truncated, or has extra bytes at its end");
    }
    KVSTORE_TRY_OK(has_hash ? check_hash(*read, size - crypto::kDigestSize) : Status());
    auto snapshot = std::make_unique<SnapshotFile>(file);
    snapshot->has_hash_ = has_hash;
    KVSTORE_TRY_OK(snapshot->find_newest_rows());
    KVSTORE_TRY_OK(snapshot->read_other_buckets());
    KVSTORE_TRY(snapshot->rows_, snapshot->file_.bucket("key"));
    return snapshot;
}

Status SnapshotFile::find_newest_rows() {
    std::uint64_t number = 0;
    Bytes last_name;
    return for_each_row(file_, "key", [&](const BoltCursor& row) -> Status {
        KVSTORE_TRY(const mvccpb::KeyValue record, parse_row(row));
        if (std::exchange(last_name, row.key()) >= row.key()) {
            return {Code::kCorruption,
                    "the row of revision " + std::to_string(revision_in(row.key())) +
                        " is out of order"};
        }
        revision_ = std::max(revision_, revision_in(row.key()));
        if (is_delete(row.key()) || record.key().empty()) {
            newest_rows_.erase(record.key());
        } else {
            newest_rows_[record.key()] = number;
        }
        ++number;
        return {};
    });
}

Status SnapshotFile::read_other_buckets() {
    bool has_meta = false;
    // A compaction may have removed the last rows, if they were deletes.
    KVSTORE_TRY_OK(for_each_row(file_, "meta", [&](const BoltCursor& row) {
        has_meta = true;
        if (row.key() == "finishedCompactRev" || row.key() == "scheduledCompactRev") {
            revision_ = std::max(revision_, revision_in(row.value()));
        }
        return Status();
    }));
    if (!has_meta) {
        return {Code::kCorruption, "it is a bbolt database, but not one of etcd"};
    }
    KVSTORE_TRY_OK(for_each_row(file_, "authUsers", [this](const BoltCursor& /*row*/) {
        has_users_ = true;
        return Status();
    }));
    return for_each_row(file_, "lease", [this](const BoltCursor& row) -> Status {
        v1::Lease lease;
        if (!lease.ParseFromArray(row.value().data(), static_cast<int>(row.value().size()))) {
            return {Code::kCorruption, "the row of a lease is damaged"};
        }
        leases_[lease.id()] = lease.ttl_seconds();
        return {};
    });
}

Result<std::vector<mvccpb::KeyValue>> SnapshotFile::take_records(std::size_t bytes) {
    std::vector<mvccpb::KeyValue> records;
    for (std::size_t taken = 0; taken < bytes; ++row_number_) {
        KVSTORE_TRY(const bool has_more, rows_->next());
        if (!has_more) {
            break;
        }
        KVSTORE_TRY(mvccpb::KeyValue record, parse_row(*rows_));
        if (const auto newest = newest_rows_.find(record.key());
            newest != newest_rows_.end() && newest->second == row_number_) {
            taken += sizeof(record) + rows_->value().size();
            records.push_back(std::move(record));
        }
    }
    return records;
}

}  // namespace kvstore::etcd
