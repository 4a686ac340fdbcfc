// Any bytes are refused, or are a ring that has replicas for every token and reads the same again.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "quorum/ring.h"

namespace kvstore::quorum {
namespace {

void check_input(ByteView input) {
    const Result<RingHandle> read = decode_ring(input);
    if (!read.ok()) {
        KVSTORE_ASSERT(read.status().code() == Code::kCorruption);
        return;
    }
    const Ring& ring = **read;
    const Result<RingHandle> again = decode_ring(encode_ring(ring));
    KVSTORE_ASSERT(again.ok());
    KVSTORE_ASSERT(**again == ring);
    for (const TokenRange range : ring.ranges_in(TokenRange::of_piece(0, 0))) {
        KVSTORE_ASSERT(!ring.partition_of(range.last).readers().nodes.empty());
        KVSTORE_ASSERT(ring.epoch_of(range) <= ring.epoch);
    }
}

}  // namespace
}  // namespace kvstore::quorum

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    kvstore::quorum::check_input({reinterpret_cast<const char*>(data), size});
    return 0;
}
