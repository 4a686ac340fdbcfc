#include "storage/sorted/internal/ordered_tail.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/parse.h"
#include "storage/sorted/internal/database.h"
#include "storage/sorted/internal/rocks_status.h"

namespace kvstore::storage::sorted {
namespace {

class EndAtTail final : public rocksdb::SstPartitioner {
public:
    explicit EndAtTail(Bytes end) : end_(std::move(end)) {}

    [[nodiscard]] const char* Name() const override { return "EndAtTail"; }

    rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& rows) override {
        const ByteView previous = to_view(*rows.prev_user_key);
        const ByteView next = to_view(*rows.current_user_key);
        if (end_.empty() || previous.empty()) {
            return rocksdb::kNotRequired;
        }
        const bool ends = previous.front() != next.front() || (previous <= end_ && end_ < next);
        return ends ? rocksdb::kRequired : rocksdb::kNotRequired;
    }

    bool CanDoTrivialMove(const rocksdb::Slice& /*first*/,
                          const rocksdb::Slice& /*last*/) override {
        return true;
    }

private:
    Bytes end_;
};

// No merge joins the files of tails, and each stays open. So the least size of a tail grows with the
// number of files: from 2 MiB up to 128 files to 32 MiB at 2,048, where a full file has 64 MiB.
std::uint64_t tail_bytes_min(const Database& database) {
    constexpr std::uint64_t kStepsPerFile = 4096;
    constexpr std::uint64_t kStepsMin = 128;
    const rocksdb::Options& options = database.options();
    std::string count;
    database.raw().GetProperty(
        rocksdb::DB::Properties::kNumFilesAtLevelPrefix + std::to_string(options.num_levels - 1),
        &count);
    const std::uint64_t steps =
        std::clamp(parse_uint64(count).value_or(0), kStepsMin, kStepsPerFile / 2);
    return options.target_file_size_base * steps / kStepsPerFile;
}

// Returns: the least key that is above all stored rows up to `last`. Both have the prefix.
//          Nullopt: a read failed, or met many deletes.
std::optional<Bytes> find_free_start(const Database& database, ByteView last) {
    constexpr std::uint64_t kSkippedRowsMax = 1024;
    const rocksdb::Slice prefix = to_slice(last.substr(0, 1));
    rocksdb::ReadOptions options = Database::read_options();
    options.fill_cache = false;
    options.iterate_lower_bound = &prefix;
    options.max_skippable_internal_keys = kSkippedRowsMax;
    const std::unique_ptr<rocksdb::Iterator> stored(database.raw().NewIterator(options));
    stored->SeekForPrev(to_slice(last));
    if (!stored->status().ok()) {
        return std::nullopt;
    }
    return stored->Valid() ? stored->key().ToString() + '\0' : prefix.ToString();
}

// Requires: `records` is at its last row, which has the key `last` in the database.
std::optional<Bytes> find_tail(const Database& database, Cursor& records, ByteView last) {
    // Only a merge trains a dictionary.
    if (database.compression() == Compression::kZstdDictionary) {
        return std::nullopt;
    }
    const std::optional<Bytes> start = find_free_start(database, last);
    if (!start) {
        return std::nullopt;
    }
    const ByteView first = ByteView(*start).substr(1);
    const std::uint64_t bytes_min = tail_bytes_min(database);
    for (std::uint64_t bytes = 0; records.valid() && records.key() >= first; records.previous()) {
        bytes += records.is_erased() ? 0 : records.key().size() + records.value().size();
        if (bytes >= bytes_min) {
            records.seek(first);
            return Bytes(records.key());
        }
    }
    return std::nullopt;
}

}  // namespace

void TailPartitioner::set_end(Bytes key) {
    const std::lock_guard lock(mutex_);
    end_ = std::move(key);
}

std::unique_ptr<rocksdb::SstPartitioner> TailPartitioner::CreatePartitioner(
    const rocksdb::SstPartitioner::Context& /*context*/) const {
    const std::lock_guard lock(mutex_);
    return std::make_unique<EndAtTail>(end_);
}

std::optional<Bytes> begin_ordered_tail(Database& database, std::uint8_t prefix, Cursor& records) {
    records.seek_to_last();
    if (!records.valid()) {
        return std::nullopt;
    }
    Bytes last = static_cast<char>(prefix) + Bytes(records.key());
    std::optional<Bytes> first = find_tail(database, records, last);
    database.partitioner().set_end(first ? std::move(last) : Bytes());
    return first;
}

}  // namespace kvstore::storage::sorted
