#include "http/internal/websocket.h"

#include <algorithm>
#include <array>
#include <utility>

#include <boost/beast/core/detail/sha1.hpp>

#include "base/assert.h"
#include "base/parse.h"
#include "base/text/ascii.h"

namespace kvstore::http::internal {
namespace {

using Step = FrameReader::Step;

// The first byte of a frame.
constexpr unsigned kLastBit = 0x80;
constexpr unsigned kReservedBits = 0x70;
constexpr unsigned kOpcodeBits = 0x0f;
// The second. A larger size stands in the next 2 or 8 bytes.
constexpr unsigned kMaskBit = 0x80;
constexpr std::size_t kShortSizeMax = 125;
constexpr unsigned kSizeIn2 = 126;
constexpr unsigned kSizeIn8 = 127;
constexpr std::size_t kMaskSize = 4;
constexpr std::size_t kCloseCodeSize = 2;

bool lists_word(const Request& request, std::string_view name, std::string_view word) {
    for (std::string_view list = request.header(name).value_or(""); !list.empty();) {
        if (is_media_type(take_until(list, ','), word)) {
            return true;
        }
    }
    return false;
}

// RFC 6455, 4.2.2.
std::string accept_value_of(std::string_view key) {
    namespace sha1 = boost::beast::detail;
    const std::string text = std::string(key) + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    sha1::sha1_context context{};
    sha1::init(context);
    sha1::update(context, text.data(), text.size());
    std::array<char, sha1::sha1_context::digest_size> digest{};
    sha1::finish(context, digest.data());
    return base64_encode({digest.data(), digest.size()});
}

std::uint64_t network_number(ByteView bytes) {
    std::uint64_t number = 0;
    for (const char byte : bytes) {
        number = number << 8U | static_cast<unsigned char>(byte);
    }
    return number;
}

template <unsigned Size>
void append_network_number(Bytes& to, std::uint64_t number) {
    for (unsigned left = Size; left > 0; --left) {
        to += static_cast<char>(number >> (8 * (left - 1)));
    }
}

Step breach(std::string_view why) {
    return {.kind = Step::Kind::kClose, .code = CloseCode::kProtocolError, .text = Bytes(why)};
}

// RFC 6455, 7.4, and the codes that were registered since.
bool may_be_sent(std::uint64_t close_code) {
    return (close_code >= 1000 && close_code <= 1003) ||
           (close_code >= 1007 && close_code <= 1014) || (close_code >= 3000 && close_code <= 4999);
}

Bytes unmask(ByteView masked, ByteView mask) {
    Bytes payload(masked);
    for (std::size_t i = 0; i < payload.size(); ++i) {
        payload[i] = static_cast<char>(payload[i] ^ mask[i % kMaskSize]);
    }
    return payload;
}

// Requires: `frame` is whole, and has a short size.
Step take_control_frame(Opcode opcode, ByteView frame) {
    Bytes payload = unmask(frame.substr(2 + kMaskSize), frame.substr(2, kMaskSize));
    if (opcode == Opcode::kPong) {
        return {.kind = Step::Kind::kSkipped, .used = frame.size()};
    }
    if (opcode == Opcode::kPing) {
        return {.kind = Step::Kind::kPing, .used = frame.size(), .text = std::move(payload)};
    }
    if (payload.empty()) {
        return {.kind = Step::Kind::kClose, .used = frame.size()};
    }
    const std::uint64_t code = network_number(ByteView(payload).substr(0, kCloseCodeSize));
    if (!may_be_sent(code)) {
        return breach("a close frame has a code that may not be sent");
    }
    return {.kind = Step::Kind::kClose, .used = frame.size(), .code = static_cast<CloseCode>(code)};
}

}  // namespace

bool names_websocket(const Request& request) {
    return request.method == Method::kGet && lists_word(request, "Upgrade", "websocket");
}

Handshake shake_hands(const Request& request) {
    constexpr std::size_t kKeySize = 16;
    if (!lists_word(request, "Connection", "upgrade")) {
        return {.status = 400,
                .why = "a WebSocket needs 'Connection: Upgrade'; a proxy must pass it on"};
    }
    if (request.header("Sec-WebSocket-Version") != "13") {
        return {.status = 426,
                .why = "Sec-WebSocket-Version must be 13",
                .headers = {{"Upgrade", "websocket"}, {"Sec-WebSocket-Version", "13"}}};
    }
    const std::string_view key = request.header("Sec-WebSocket-Key").value_or("");
    if (base64_decode(key).value_or("").size() != kKeySize) {
        return {.status = 400, .why = "Sec-WebSocket-Key must be 16 bytes in base64"};
    }
    return {.headers = {{"Upgrade", "websocket"},
                        {"Connection", "Upgrade"},
                        {"Sec-WebSocket-Accept", accept_value_of(key)}}};
}

void append_frame(Bytes& to, Opcode opcode, Fragment fragment, ByteView payload) {
    to += static_cast<char>(static_cast<unsigned>(opcode) |
                            (fragment == Fragment::kLast ? kLastBit : 0));
    if (payload.size() <= kShortSizeMax) {
        to += static_cast<char>(payload.size());
    } else if (payload.size() <= 0xffff) {
        to += static_cast<char>(kSizeIn2);
        append_network_number<2>(to, payload.size());
    } else {
        to += static_cast<char>(kSizeIn8);
        append_network_number<8>(to, payload.size());
    }
    to += payload;
}

void append_close(Bytes& to, CloseCode code, std::string_view why) {
    KVSTORE_ASSERT(kCloseCodeSize + why.size() <= kShortSizeMax);
    Bytes payload;
    append_network_number<kCloseCodeSize>(payload, static_cast<std::uint16_t>(code));
    payload += why;
    append_frame(to, Opcode::kClose, Fragment::kLast, payload);
}

Step FrameReader::take_payload(ByteView input) {
    const std::size_t size = std::min(payload_left_, input.size());
    payload_left_ -= size;
    if (messages_ == Messages::kSkip) {
        return {.kind = Step::Kind::kSkipped, .used = size};
    }
    Bytes piece = unmask(input.substr(0, size), {mask_.data(), mask_.size()});
    std::ranges::rotate(mask_, mask_.begin() + (size % kMaskSize));
    const bool is_last = payload_left_ == 0 && !is_in_message_;
    return {.kind = is_last ? Step::Kind::kLastPiece : Step::Kind::kPiece,
            .used = size,
            .text = std::move(piece)};
}

Step FrameReader::take(ByteView input) {
    if (payload_left_ > 0 && !input.empty()) {
        return take_payload(input);
    }
    if (input.size() < 2) {
        return {};
    }
    const unsigned first = static_cast<unsigned char>(input[0]);
    const unsigned second = static_cast<unsigned char>(input[1]);
    const auto opcode = static_cast<Opcode>(first & kOpcodeBits);
    const bool is_last = (first & kLastBit) != 0;
    const bool is_control = opcode >= Opcode::kClose && opcode <= Opcode::kPong;
    const unsigned short_size = second & ~kMaskBit;
    if ((first & kReservedBits) != 0 || (!is_control && opcode > Opcode::kBinary)) {
        return breach("a frame has a reserved bit or opcode");
    }
    if ((second & kMaskBit) == 0) {
        return breach("a client must mask its frames");
    }
    if (is_control) {
        if (!is_last || short_size > kShortSizeMax) {
            return breach("a control frame must be unfragmented and have at most 125 bytes");
        }
        const std::size_t size = 2 + kMaskSize + short_size;
        return input.size() < size ? Step() : take_control_frame(opcode, input.substr(0, size));
    }
    if ((opcode == Opcode::kContinuation) != is_in_message_) {
        return breach("the fragments of a message are out of order");
    }
    const std::size_t size_bytes = short_size == kSizeIn8 ? 8 : (short_size == kSizeIn2 ? 2 : 0);
    const std::size_t head_size = 2 + size_bytes + kMaskSize;
    if (input.size() < head_size) {
        return {};
    }
    const std::uint64_t size =
        size_bytes > 0 ? network_number(input.substr(2, size_bytes)) : short_size;
    const bool skips = messages_ == Messages::kSkip;
    if (size > (skips ? kSkippedBytesMax : kDeliveredBytesMax) - message_bytes_) {
        return {.kind = Step::Kind::kClose,
                .code = CloseCode::kTooLarge,
                .text = skips ? "messages are ignored here, and may have at most 64 KiB"
                              : "a message may have at most 1 MiB"};
    }
    input.copy(mask_.data(), kMaskSize, head_size - kMaskSize);
    payload_left_ = size;
    message_bytes_ = is_last ? 0 : message_bytes_ + size;
    is_in_message_ = !is_last;
    Step step = take_payload(input.substr(head_size));
    step.used += head_size;
    return step;
}

}  // namespace kvstore::http::internal
