// What other sites and readers send: messages of links, and positions of feeds.
#include <cstddef>
#include <cstdint>

#include "base/crc32c.h"
#include "base/parse.h"
#include "feeds/deliver/webhook_retries.h"
#include "feeds/link/protocol.h"

namespace {

namespace feeds = kvstore::feeds;

void check_messages(kvstore::ByteView message) {
    static_cast<void>(feeds::decode_reply(message));
    static_cast<void>(feeds::decode_chunk(message));
    if (const auto request = feeds::decode_request(message); request.ok()) {
        KVSTORE_ASSERT(
            feeds::decode_request(feeds::pack_message(kvstore::encode_fields(*request))).ok());
    }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    check_messages(input);
    const kvstore::Duration pause =
        feeds::read_retry_after({{"Retry-After", std::string(input)}}, kvstore::WallTime());
    KVSTORE_ASSERT(pause >= kvstore::Duration() && pause <= feeds::kRetryAfterMax);
    // A fuzzer guesses neither a compressed frame nor a checksum.
    check_messages(feeds::pack_message(input));
    kvstore::Bytes sealed(input);
    kvstore::put_fixed(sealed, kvstore::crc32c(sealed));
    if (const auto position = feeds::FeedPosition::parse(kvstore::base64_encode(sealed));
        position.ok()) {
        const auto again = feeds::FeedPosition::parse(position->text());
        KVSTORE_ASSERT(again.ok() && again->needed() == position->needed());
    }
    return 0;
}
