// gRPC's framing: a byte that says "not compressed", four bytes of length, and the message.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace kvstore::detail {

inline constexpr std::size_t kMessageBytesMax = 32U << 20U;

// Frames the message that consists of `head` and `tail`.
std::string frame(std::string_view head, std::string_view tail = {});

class FrameReader {
public:
    // Appends each message that `bytes` complete.
    // Returns: false for a compressed or oversized message. The reader is useless then.
    [[nodiscard]] bool feed(std::string_view bytes, std::vector<std::string>& messages);
    [[nodiscard]] bool is_between_messages() const { return prefix_bytes_ == 0; }

private:
    std::size_t prefix_bytes_ = 0;
    std::size_t length_ = 0;
    std::string message_;
};

}  // namespace kvstore::detail
