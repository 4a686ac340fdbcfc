#include "frames.h"

#include <utility>

namespace kvstore::detail {

constexpr std::size_t kPrefixBytes = 5;

std::string frame(std::string_view head, std::string_view tail) {
    const std::size_t length = head.size() + tail.size();
    std::string framed(1, '\0');
    framed.reserve(kPrefixBytes + length);
    for (const unsigned shift : {24U, 16U, 8U, 0U}) {
        framed += static_cast<char>(length >> shift);
    }
    framed.append(head).append(tail);
    return framed;
}

bool FrameReader::feed(std::string_view bytes, std::vector<std::string>& messages) {
    while (!bytes.empty()) {
        if (prefix_bytes_ < kPrefixBytes) {
            length_ = length_ << 8U | static_cast<unsigned char>(bytes.front());
            bytes.remove_prefix(1);
            if (length_ > (++prefix_bytes_ == 1 ? 0 : kMessageBytesMax)) {
                return false;
            }
        } else {
            const std::string_view part = bytes.substr(0, length_ - message_.size());
            message_.append(part);
            bytes.remove_prefix(part.size());
        }
        if (prefix_bytes_ == kPrefixBytes && message_.size() == length_) {
            messages.push_back(std::exchange(message_, {}));
            prefix_bytes_ = length_ = 0;
        }
    }
    return true;
}

}  // namespace kvstore::detail
