// The rules for well-formed HTTP/2 requests (RFC 9113, 8.1 to 8.3), with one exception: a gRPC call
// may have any text as its :authority. etcd's clients put a URL or a list of endpoints there.
// libnghttp2 can only apply all of these rules or none, so its own check is switched off.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>
#include <utility>

namespace kvstore::http::internal {

using StreamId = std::int32_t;
using Field = std::pair<std::string_view, std::string_view>;

[[nodiscard]] inline bool is_call_type(std::string_view content_type) {
    return content_type == "application/grpc" || content_type.starts_with("application/grpc+") ||
           content_type.starts_with("application/grpc;");
}

// Checks the requests of one connection. A result of false or kMalformed means that the stream must
// be reset.
class H2RequestCheck {
public:
    enum class Block : std::uint8_t { kHead, kTrailers };
    // Header blocks never interleave.
    void begin_block(StreamId id, Block block);
    enum class Verdict : std::uint8_t { kUse, kSkip, kMalformed };
    [[nodiscard]] Verdict check_field(Field field);
    // Whether a block of Block::kHead is complete.
    [[nodiscard]] bool check_head() const;

    // These compare the body with its Content-Length.
    [[nodiscard]] bool check_data(StreamId id, std::size_t size) {
        return bytes_left_.empty() || count_data(id, size);
    }
    [[nodiscard]] bool check_end(StreamId id) const {
        return bytes_left_.empty() || is_body_complete(id);
    }
    void forget(StreamId id) {
        if (!bytes_left_.empty()) {
            bytes_left_.erase(id);
        }
    }

private:
    // What the block has contained so far.
    struct Seen {
        bool method = false;
        bool scheme = false;
        bool path = false;
        bool authority = false;
        bool host = false;
        bool regular_field = false;
        bool connect = false;
        bool invalid_authority = false;
        bool call_type = false;  // only noted after an invalid authority
    };

    [[nodiscard]] Verdict check_pseudo_field(Field field);
    [[nodiscard]] bool check_regular_field(Field field);
    [[nodiscard]] bool count_data(StreamId id, std::size_t size);
    [[nodiscard]] bool is_body_complete(StreamId id) const;

    StreamId id_ = 0;  // of the block
    Block block_ = Block::kHead;
    Seen seen_;
    // Of the streams that have a Content-Length. Negative: the body is longer.
    std::map<StreamId, std::int64_t> bytes_left_;
};

}  // namespace kvstore::http::internal
