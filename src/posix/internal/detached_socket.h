// A connected socket that no core watches.
#pragma once

#include <atomic>
#include <cstddef>
#include <utility>

#include <unistd.h>

#include "env/network.h"

namespace kvstore::posix {

// It stays in `connection_count`, since it still takes a descriptor.
class DetachedSocket final : public env::DetachedConnection {
public:
    DetachedSocket(int descriptor, env::Address peer, std::atomic<std::size_t>& connection_count)
        : descriptor_(descriptor), peer_(std::move(peer)), connection_count_(connection_count) {
        ++connection_count_;
    }
    DetachedSocket(const DetachedSocket&) = delete;
    DetachedSocket& operator=(const DetachedSocket&) = delete;
    ~DetachedSocket() override {
        if (descriptor_ >= 0) {
            ::close(descriptor_);
        }
        --connection_count_;
    }

    [[nodiscard]] const env::Address& peer() const { return peer_; }
    [[nodiscard]] int release() { return std::exchange(descriptor_, -1); }

private:
    int descriptor_;
    env::Address peer_;
    std::atomic<std::size_t>& connection_count_;
};

}  // namespace kvstore::posix
