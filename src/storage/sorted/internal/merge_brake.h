// Keeps a merge that ran out of disk space from filling the disk again.
//
// RocksDB repeats such a merge each second, and the log would find no room meanwhile.
#pragma once

#include <atomic>
#include <cstdint>

namespace kvstore::storage::sorted {

// Runs on  Any thread.
class MergeBrake {
public:
    // Failures that the brake itself causes only count down.
    void note_shortage(std::uint64_t input_bytes) {
        int left = tries_left_.load();
        if (left == 0) {
            wanted_bytes_ = input_bytes;
        }
        tries_left_.compare_exchange_strong(left, left == 0 ? kRefusedTries : left - 1);
    }
    void release() { tries_left_ = 0; }
    // The free space that a merge must find before it begins a file.
    [[nodiscard]] std::uint64_t wanted_bytes() const {
        return tries_left_ != 0 ? wanted_bytes_.load() : 0;
    }

private:
    // About ten minutes. Then one try is let through, since the output may be smaller than the input.
    static constexpr int kRefusedTries = 600;

    std::atomic<int> tries_left_{0};
    std::atomic<std::uint64_t> wanted_bytes_{0};
};

}  // namespace kvstore::storage::sorted
