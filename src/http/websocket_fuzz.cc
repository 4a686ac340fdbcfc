// A client's frames mean the same however they are cut, and the reader never waits for many bytes.
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "http/internal/websocket.h"

namespace kvstore::http::internal {
namespace {

// Returns: what the server would answer.
Bytes answers_to(ByteView input, std::size_t piece) {
    constexpr std::size_t kControlFrameMax = 131;
    using enum FrameReader::Step::Kind;
    FrameReader reader;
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
    KVSTORE_ASSERT(internal::answers_to(input, 1) == internal::answers_to(input, size));

    kvstore::http::Request request;
    request.headers = {{"Upgrade", "websocket"},
                       {"Connection", "upgrade," + kvstore::Bytes(input)},
                       {"Sec-WebSocket-Version", "13"},
                       {"Sec-WebSocket-Key", kvstore::Bytes(input)}};
    const internal::Handshake handshake = internal::shake_hands(request);
    KVSTORE_ASSERT((handshake.status == 101) == handshake.why.empty());
    return 0;
}
