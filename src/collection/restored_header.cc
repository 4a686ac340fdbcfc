#include "collection/restored_header.h"

#include "base/assert.h"
#include "collection/internal/header_codec.h"

namespace kvstore::collection {

std::optional<Bytes> restored_header(ByteView header, std::uint64_t id) {
    KVSTORE_ASSERT(id != 0);
    std::optional<Header> restored = decode_header(header);
    if (!restored) {
        return std::nullopt;
    }
    restored->paging.id = restored->paging.id != 0 ? id : 0;
    restored->events = {};
    return encode_header(*restored, Event::kRestore);
}

// Every write replaces the change tag, so equal tags mean equal pages.
bool is_same_state(ByteView one, ByteView other) {
    const std::optional<Bytes> first = restored_header(one, 1);
    return first && first == restored_header(other, 1);
}

}  // namespace kvstore::collection
