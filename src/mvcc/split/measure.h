// One pass over a shard's rows, which finds the key in their middle and the base of a split.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "mvcc/split/split_state.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

// Longer samples are cut: a split key is stored in several records, which every node receives.
inline constexpr std::size_t kSampleBytesMax = 1024;

// A key that divides the samples most evenly, shortened as far as it divides them in the same way.
// It keeps the keys of one Redis hash tag together where it can.
// Returns: nullopt if one side would get less than `share_min` of the samples.
[[nodiscard]] std::optional<Bytes> choose_split_key(std::vector<Bytes> samples, double share_min);

struct Measurement {
    std::optional<Bytes> middle;     // by bytes; nullopt: one key holds nearly everything
    std::uint64_t announcement = 0;  // 0: there was none
    RecordSums base;                 // for the kClose of that announcement
};

// Takes the rows of one storage::SnapshotSource, in their order.
class Measurer {
public:
    // Errors: kCorruption.
    Status add(const storage::SnapshotSource::Row& row);
    [[nodiscard]] Measurement finish() &&;

private:
    void sample(ByteView key, std::uint64_t bytes);

    std::optional<SplitState> split_;
    Revision cleared_below_;  // older rows are deleted, and wait for the sweep
    RecordSums upper_;
    std::vector<Bytes> samples_;  // one key for each step_bytes_
    std::uint64_t step_bytes_ = 1;
    std::uint64_t unsampled_bytes_ = 0;
};

}  // namespace kvstore::mvcc
