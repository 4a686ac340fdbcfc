// Whatever a client sends as a cursor of the past is refused, or reads the same after it was printed.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "services/point_in_time.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace services = kvstore::services;
    namespace kv = kvstore::kv;
    // A fuzzer does not guess a checksum, so '!' stands for a position.
    const kv::Position position{.keyspace = kvstore::ShardId(2),
                                .places = {{.shard = kvstore::ShardId(2), .revision = {}}}};
    std::string text;
    for (const std::uint8_t byte : std::span(data, size)) {
        text += byte == '!' ? position.text() : std::string(1, static_cast<char>(byte));
    }
    if (const auto cursor = services::PastCursor::parse(text); cursor.ok()) {
        const auto again = services::PastCursor::parse(cursor->text());
        KVSTORE_ASSERT(again.ok() && again->text() == cursor->text());
    }
    return 0;
}
