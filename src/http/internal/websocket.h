// The server's side of WebSocket (RFC 6455) as bytes: the handshake and the frames. No extension is
// agreed. A service may choose a subprotocol with a header of its response.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/bytes.h"
#include "http/message.h"

namespace kvstore::http::internal {

// Whether the request is a GET whose header Upgrade names WebSocket.
[[nodiscard]] bool names_websocket(const Request& request);

struct Handshake {
    unsigned status = 101;  // or that of a refusal
    std::string_view why{};
    Headers headers{};  // of the answer, in both cases
};
// Requires: names_websocket().
[[nodiscard]] Handshake shake_hands(const Request& request);

enum class Opcode : std::uint8_t {
    kContinuation = 0,
    kText = 1,
    kBinary = 2,
    kClose = 8,
    kPing = 9,
    kPong = 10,
};
enum class Fragment : std::uint8_t { kLast, kMoreFollow };

// Any other number may come from a client.
enum class CloseCode : std::uint16_t {
    kNormal = 1000,
    kGoingAway = 1001,
    kProtocolError = 1002,
    kTooLarge = 1009,
};

void append_frame(Bytes& to, Opcode opcode, Fragment fragment, ByteView payload);
// Requires: `why` has at most 123 bytes.
void append_close(Bytes& to, CloseCode code, std::string_view why);

// Reads a client's frames. It keeps none of their bytes.
class FrameReader {
public:
    enum class Messages : std::uint8_t { kSkip, kDeliver };
    static constexpr std::size_t kSkippedBytesMax = 64U << 10U;  // of one message
    static constexpr std::size_t kDeliveredBytesMax = 1U << 20U;

    explicit FrameReader(Messages messages) : messages_(messages) {}

    struct Step {
        enum class Kind : std::uint8_t {
            kNeedsMore,  // show the input again, with more behind it
            kSkipped,
            kPiece,      // `text` is a piece of a message
            kLastPiece,  // the same, and the message is complete
            kPing,       // `text` is its payload
            kClose,      // answer with `code` and `text`, and take no more
        };
        Kind kind = Kind::kNeedsMore;
        std::size_t used = 0;
        CloseCode code = CloseCode::kNormal;
        Bytes text{};
    };
    // Takes a control frame, or a part of another. It needs at most 131 bytes at once.
    [[nodiscard]] Step take(ByteView input);

private:
    [[nodiscard]] Step take_payload(ByteView input);

    const Messages messages_;
    std::array<char, 4> mask_{};     // rotated so that it starts at the next byte of the payload
    std::size_t payload_left_ = 0;   // of the frame under way
    std::size_t message_bytes_ = 0;  // of the message under way
    bool is_in_message_ = false;
};

}  // namespace kvstore::http::internal
