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

std::optional<Bytes> header_of_level_3(ByteView header) {
    std::optional<Header> older = decode_header(header);
    if (!older || older->paging.dropped != 0) {
        return std::nullopt;
    }
    older->paging.has_bytes = false;
    return encode_header(*older);
}

// Every write draws a new change tag. Deleting dropped pages only adds one to it.
bool has_only_deleted_pages(ByteView earlier, ByteView later) {
    constexpr std::uint64_t kStepsMax = 1U << 20U;
    const std::optional<Header> from = decode_header(earlier);
    const std::optional<Header> to = decode_header(later);
    return from && to && from->paging.dropped != 0 && from->paging.seed == to->paging.seed &&
           from->roots[0].node == to->roots[0].node && from->fields == to->fields &&
           to->change_tag - from->change_tag - 1 < kStepsMax;
}

// Equal change tags mean equal pages.
bool is_same_state(ByteView one, ByteView other) {
    if (has_only_deleted_pages(one, other) || has_only_deleted_pages(other, one)) {
        return true;
    }
    const std::optional<Bytes> first = restored_header(one, 1);
    return first && first == restored_header(other, 1);
}

}  // namespace kvstore::collection
