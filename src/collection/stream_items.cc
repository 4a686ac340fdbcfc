#include "collection/stream_items.h"

#include "base/text/ascii.h"

namespace kvstore::collection {

std::optional<StreamId> StreamId::next() const {
    if (*this == kStreamIdMax) {
        return std::nullopt;
    }
    return StreamId{.ms = sequence == kStreamIdMax.sequence ? ms + 1 : ms,
                    .sequence = sequence + 1};
}

std::optional<StreamId> StreamId::previous() const {
    if (*this == StreamId()) {
        return std::nullopt;
    }
    return StreamId{.ms = sequence == 0 ? ms - 1 : ms, .sequence = sequence - 1};
}

std::string to_string(StreamId id) {
    return std::to_string(id.ms) + '-' + std::to_string(id.sequence);
}

std::optional<StreamId> parse_stream_id(std::string_view text, std::uint64_t default_sequence) {
    const std::size_t dash = text.find('-');
    // Redis accepts leading zeros in an id.
    const std::optional<std::uint64_t> ms = parse_whole<std::uint64_t>(text.substr(0, dash));
    const std::optional<std::uint64_t> sequence =
        dash == std::string_view::npos ? default_sequence
                                       : parse_whole<std::uint64_t>(text.substr(dash + 1));
    if (!ms || !sequence) {
        return std::nullopt;
    }
    return StreamId{.ms = *ms, .sequence = *sequence};
}

}  // namespace kvstore::collection
