// Measuring and building a reply agree, a part of a reply is incomplete, and a command is a reply.
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/assert.h"
#include "redis_protocol/reader.h"

namespace kvstore::redis_protocol {
namespace {

void fuzz(ByteView input) {
    Reply reply;
    const Result<std::size_t> size = parse_reply(input, &reply);
    const Result<std::size_t> measured = parse_reply(input, /*reply=*/nullptr);
    KVSTORE_ASSERT(size.ok() == measured.ok());
    KVSTORE_ASSERT(!size.ok() || (*size == *measured && *size <= input.size()));
    if (size.ok() && *size > 0) {
        KVSTORE_ASSERT(*parse_reply(input.substr(0, *size / 2), /*reply=*/nullptr) == 0);
        KVSTORE_ASSERT(*parse_reply(input.substr(0, *size - 1), /*reply=*/nullptr) == 0);
    }
    std::vector<ByteView> words;
    if (const Result<std::size_t> command = parse_command(input, words);
        command.ok() && *command > 0) {
        KVSTORE_ASSERT(*command == *size && words.size() == reply.items.size());
        KVSTORE_ASSERT(words.back() == reply.items.back().text);
    }
}

}  // namespace
}  // namespace kvstore::redis_protocol

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    kvstore::redis_protocol::fuzz({reinterpret_cast<const char*>(data), size});
    return 0;
}
