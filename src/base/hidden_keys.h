// Whether errors about damage may name a key.
//
// A server's errors reach logs, and clients without a right to that key. A tool that runs on the
// data directory has neither reader.
#pragma once

#include <atomic>

namespace kvstore {

// For the whole process. Set before its threads start.
[[nodiscard]] inline std::atomic<bool>& hides_damaged_keys() {
    static std::atomic<bool> hides{false};
    return hides;
}

}  // namespace kvstore
