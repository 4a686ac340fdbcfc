// A client's frames mean the same however they are cut, and the reader never waits for many bytes.
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "http/internal/websocket.h"

namespace kvstore::http::internal {
namespace {

// Returns: what a server would answer that echoes the messages that it gets.
Bytes answers_to(ByteView input, std::size_t piece, FrameReader::Messages messages) {
    constexpr std::size_t kControlFrameMax = 131;
    using enum FrameReader::Step::Kind;
    FrameReader reader(messages);
    Bytes message;
    Bytes answers;
    for (std::size_t come = 0;;) {
        const FrameReader::Step step = reader.take(input.substr(0, come));
        KVSTORE_ASSERT(step.used <= come);
        input.remove_prefix(step.used);
        come -= step.used;
        if (step.kind == kClose) {
            append_close(answers, step.code, step.text);
            return answers;
        }
        if (step.kind == kPiece || step.kind == kLastPiece) {
            message += step.text;
            KVSTORE_ASSERT(message.size() <= FrameReader::kDeliveredBytesMax);
        }
        if (step.kind == kLastPiece) {
            append_frame(answers, Opcode::kText, Fragment::kLast, message);
            message.clear();
        }
        if (step.kind == kPing) {
            append_frame(answers, Opcode::kPong, Fragment::kLast, step.text);
        }
        KVSTORE_ASSERT((step.kind == kNeedsMore) == (step.used == 0));
        if (step.kind == kNeedsMore) {
            KVSTORE_ASSERT(come < kControlFrameMax);
            if (come == input.size()) {
                return answers;
            }
            come = std::min(come + piece, input.size());
        }
    }
}

}  // namespace
}  // namespace kvstore::http::internal

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace internal = kvstore::http::internal;
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    using enum internal::FrameReader::Messages;
    for (const auto messages : {kSkip, kDeliver}) {
        KVSTORE_ASSERT(internal::answers_to(input, 1, messages) ==
                       internal::answers_to(input, size, messages));
    }

    kvstore::http::Request request;
    request.headers = {{"Upgrade", "websocket"},
                       {"Connection", "upgrade," + kvstore::Bytes(input)},
                       {"Sec-WebSocket-Version", "13"},
                       {"Sec-WebSocket-Key", kvstore::Bytes(input)}};
    const internal::Handshake handshake = internal::shake_hands(request);
    KVSTORE_ASSERT((handshake.status == 101) == handshake.why.empty());
    return 0;
}
