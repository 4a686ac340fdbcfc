// Any bytes are a malformed program, or one that is the same after it is encoded again. The items
// of a reply never reach beyond it.
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/assert.h"
#include "redis/program_codec.h"

namespace kvstore::redis {
namespace {

// Nullopt: it is malformed.
std::optional<Bytes> encode_again(ByteView program) {
    ProgramReader reader(program);
    Bytes again;
    put_program_head(again, reader.head());
    while (const std::optional<Arguments> arguments = reader.next()) {
        KVSTORE_ASSERT(!arguments->empty());
        put_program_command(again, *arguments);
    }
    return reader.is_done() ? std::optional(again) : std::nullopt;
}

void check_reply(ByteView reply) {
    Bytes again;
    Decoder items(reply);
    while (const auto item = take_item(items)) {
        put_item(again, item->first, item->second);
    }
    KVSTORE_ASSERT(reply.starts_with(again));
}

}  // namespace
}  // namespace kvstore::redis

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    if (const auto again = kvstore::redis::encode_again(input)) {
        KVSTORE_ASSERT(kvstore::redis::encode_again(*again) == again);
    }
    kvstore::redis::check_reply(input);
    return 0;
}
