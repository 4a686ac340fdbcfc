// Encryption at rest of this node, as /v1/encryption sees it.
#pragma once

#include <cstdint>

#include "async/task.h"
#include "base/status.h"

namespace kvstore::admin {

struct EncryptionStatus {
    std::uint32_t epoch = 0;
    bool is_rotating = false;
    std::uint64_t rewrapped_count = 0;  // files, by the last rotation since the start
    Status trouble{};                   // of the last attempt to end the rotation
};

// Runs on   The main core.
class KeyRotation {
public:
    [[nodiscard]] virtual EncryptionStatus status() const = 0;
    // Begins a new epoch. The old one is destroyed in the background, once no file needs it.
    // Errors: kConflict: a rotation is under way. kUnavailable: the key service is down or refuses.
    //         kDiskFull, kIoError.
    virtual async::Task<Status> rotate() = 0;

protected:
    ~KeyRotation() = default;
};

}  // namespace kvstore::admin
