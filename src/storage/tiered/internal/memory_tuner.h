// Predicts the misses of one engine, and with `tuning: auto` finds its part of the node's memory.
//
// Each engine adds to shared counters how many bytes it could use at each gain, which is the misses
// that a byte would prevent. The bytes with the highest gains get the memory. Every engine reads its
// own part from these sums, so no core directs another.
#pragma once

#include <cstdint>
#include <optional>

#include "base/time.h"
#include "storage/tiered/internal/reuse_model.h"
#include "storage/tiered/internal/shared_memory.h"

namespace kvstore::storage::tiered {

// Lifetime  Within `memory` and `share`.
// Runs on   The core of its engine.
class MemoryTuner {
public:
    struct Rows {
        std::uint64_t kept_count = 0;  // in memory
        std::uint64_t kept_bytes = 0;
        std::uint64_t count = 0;  // of the shard, roughly
    };

    MemoryTuner(SharedMemory& memory, MemoryShare& share) : memory_(memory), share_(share) {}
    MemoryTuner(const MemoryTuner&) = delete;
    MemoryTuner& operator=(const MemoryTuner&) = delete;
    ~MemoryTuner() { publish({}); }

    // It is told of uses only while the engine lacks rows.
    [[nodiscard]] ReuseModel& model() { return model_; }
    // Of rows that the files had.
    void note_misses(std::uint64_t count) { misses_ += static_cast<double>(count); }

    // About once a second. Nullopt: all rows are in memory.
    void tend(MonotonicTime now, std::optional<Rows> rows);

private:
    using Figures = TuningFigures<std::uint64_t>;

    void add_demand(double row_bytes, Figures& to) const;
    // Replaces its part of the shared sums.
    void publish(const Figures& figures);
    [[nodiscard]] std::uint64_t find_allotment() const;
    void move(MonotonicTime now);

    SharedMemory& memory_;
    MemoryShare& share_;
    ReuseModel model_;
    // Both fade as the model's reads do.
    double misses_ = 0;
    double seconds_ = 0;
    std::optional<MonotonicTime> tended_at_;
    Figures published_;

    std::uint64_t granted_ = 0;  // beyond the share's guarantee
    // Before the last step up, unless that has been judged.
    std::optional<std::uint64_t> granted_before_;
    double miss_rate_before_ = 0;  // of the node
    MonotonicTime next_move_at_;
};

}  // namespace kvstore::storage::tiered
