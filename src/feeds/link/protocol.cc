#include "feeds/link/protocol.h"

#include <algorithm>
#include <iterator>

#include <zstd.h>

#include "base/parse.h"
#include "collection/collection.h"
#include "collection/header.h"
#include "collection/restored_header.h"
#include "feeds/read/element_states.h"
#include "feeds/read/key_states.h"
#include "mvcc/page_key.h"

namespace kvstore::feeds {
namespace {

constexpr char kMessageFormat = 1;
constexpr int kCompressionLevel = 1;

Status malformed_message() {
    return {Code::kInvalidArgument, "the body is not a message of a link between kvstore sites"};
}

// The copy of an ordered link checks the pages itself, since it has those that were not sent.
bool has_collection(const LinkRow& row, bool is_ordered) {
    const auto whole = decode_fields<mvcc::WholeCollection>(row.value, "a collection");
    if (!whole.ok() || whole->header.empty()) {
        return false;
    }
    WholePages pages(*whole);
    return collection::has_type(whole->header, type_of_kind(row.kind)) &&
           (is_ordered && collection::id_of(whole->header) != 0
                ? collection::restored_header(whole->header, /*id=*/1).has_value()
                : collection::verify(whole->header, pages) == whole->pages.size()) &&
           !collection::must_be_deleted(whole->header);
}

// A rank above its id would beat later writes.
bool has_valid_rank(const mvcc::LinkStamp& stamp) {
    const auto is_valid = [&stamp](const mvcc::WriteId& write) {
        return write.time <= stamp.id.time && check_name("site", write.site).ok();
    };
    return !stamp.rank || (is_valid(stamp.rank->value) &&
                           (stamp.rank->ttl == mvcc::WriteId() || is_valid(stamp.rank->ttl)));
}

bool is_well_formed(const LinkRow& row, bool is_ordered) {
    // Stamps must be able to rise, and dates to be moved.
    constexpr std::uint64_t kTimeMax = 1ULL << 62U;
    const mvcc::LinkStamp& stamp = row.stamp;
    return row.key.size() <= mvcc::kCollectionKeyBytesMax && !mvcc::is_page_key(row.key) &&
           stamp.id.time < kTimeMax && stamp.passed_time == 0 && row.expires_at_ms <= INT64_MAX &&
           check_name("site", stamp.id.site).ok() && stamp.seen.site.size() <= kNameBytesMax &&
           has_valid_rank(stamp) && row.value.size() <= mvcc::kValueBytesMax &&
           row.kind <= mvcc::ValueKind::kStream &&
           (row.kind == mvcc::ValueKind::kString || has_collection(row, is_ordered));
}

bool is_well_formed(const std::vector<LinkRow>& rows, bool is_ordered) {
    return std::ranges::all_of(
        rows, [is_ordered](const LinkRow& row) { return is_well_formed(row, is_ordered); });
}

bool is_well_formed(const ChunkOrder& order) {
    constexpr std::size_t kPositionBytesMax = 1U << 20U;
    const Bytes& key = order.cursor.staged.key;
    return order.cursor.chunk != 0 &&
           order.cursor.position.size() + order.cursor.torn_until.size() <= 2 * kPositionBytesMax &&
           key.size() <= mvcc::kCollectionKeyBytesMax && !mvcc::is_page_key(key) &&
           order.staged_pages.size() <= mvcc::kValueBytesMax;
}

bool is_well_formed(const Chunk& chunk) {
    const auto is_misplaced = [](const LinkRow& first, const LinkRow& second) {
        return first.key >= second.key;
    };
    const auto is_inside = [&chunk](const LinkRow& row) {
        return row.key >= chunk.from && (chunk.to.empty() || row.key < chunk.to);
    };
    return is_well_formed(chunk.rows, chunk.order.has_value()) &&
           (!chunk.order || is_well_formed(*chunk.order)) && chunk.end.code() <= Code::kReadOnly &&
           (!chunk.is_copy ||
            (std::ranges::adjacent_find(chunk.rows, is_misplaced) == chunk.rows.end() &&
             std::ranges::all_of(chunk.rows, is_inside)));
}

bool is_well_formed(const Request& request) {
    const LinkDefinition& definition = request.definition;
    return request.kind <= Request::Kind::kReadCursor && check_name("site", request.site).ok() &&
           check_name("link", request.link).ok() && definition.direction <= Direction::kPush &&
           definition.prefix.size() <= kPrefixBytesMax && definition.keep_deletes > Duration() &&
           definition.clock_skew_max >= Duration() && is_well_formed(request.chunk);
}

bool is_well_formed(const Reply& reply) {
    const auto is_known = [](const InventoryItem& item) {
        return item.kind <= InventoryItem::Kind::kKeyspace;
    };
    return reply.verdict <= Reply::Verdict::kRemoteRestored &&
           (reply.dates.empty() || reply.dates.size() == reply.hashes.size()) &&
           (reply.shapes.empty() || reply.shapes.size() == reply.hashes.size()) &&
           std::ranges::all_of(reply.inventory, is_known) && check_name("site", reply.site).ok() &&
           is_well_formed(reply.answers, /*is_ordered=*/false);
}

template <typename Message>
Result<Message> decode(ByteView message) {
    KVSTORE_TRY(const Bytes fields, unpack_message(message));
    // A row takes a few bytes here, and hundreds once it is decoded. Every message begins with them.
    if (Decoder(fields).varint() > kChunkRowsMax) {
        return Status(Code::kTooLarge, "a message of a link has too many rows");
    }
    Result<Message> decoded = decode_fields<Message>(fields, "a message");
    if (!decoded.ok() || !is_well_formed(*decoded)) {
        return malformed_message();
    }
    return decoded;
}

}  // namespace

Level peer_level_of(Level own, std::optional<std::string_view> header) {
    const std::uint64_t other = parse_uint64(header.value_or("")).value_or(0);
    return own >= mvcc::kOrderedLinkLevel && other >= mvcc::kOrderedLinkLevel.value() &&
                   other <= UINT32_MAX
               ? Level(static_cast<std::uint32_t>(other))
               : Level();
}

bool join_chunks(Chunk& first, Chunk& next) {
    constexpr std::uint64_t kJoinedCostMax = 4U << 20U;
    if (!next.end.ok() || first.is_copy || next.is_copy ||
        first.rows.size() + next.rows.size() > kChunkRowsMax) {
        return false;
    }
    if (first.order && next.order) {
        if (!first.order->staged_pages.empty() || !next.order->staged_pages.empty() ||
            first.order->cost + next.order->cost > kJoinedCostMax) {
            return false;
        }
        next.order->after = first.order->after;
        next.order->cost += first.order->cost;
    } else if (first.order || next.order || next.position.empty()) {
        return false;
    }
    if (next.position.empty()) {
        next.position = std::move(first.position);
        next.is_copying = first.is_copying;
    }
    std::ranges::move(next.rows, std::back_inserter(first.rows));
    next.rows = std::move(first.rows);
    next.has_caught_up = next.has_caught_up || first.has_caught_up;
    return true;
}

Bytes pack_message(ByteView fields) {
    Bytes message(1 + ZSTD_compressBound(fields.size()), kMessageFormat);
    const std::size_t size = ZSTD_compress(
        &message[1], message.size() - 1, fields.data(), fields.size(), kCompressionLevel);
    KVSTORE_ASSERT(ZSTD_isError(size) == 0);
    message.resize(1 + size);
    return message;
}

Result<Bytes> unpack_message(ByteView message) {
    if (message.size() < 2) {
        return malformed_message();
    }
    const ByteView frame = message.substr(1);
    const auto size = ZSTD_getFrameContentSize(frame.data(), frame.size());
    if (size == ZSTD_CONTENTSIZE_ERROR || size == ZSTD_CONTENTSIZE_UNKNOWN) {
        return malformed_message();
    }
    if (message.front() != kMessageFormat) {
        return Status(Code::kUnimplemented,
                      "the other site uses a newer link protocol; upgrade this one");
    }
    if (size > kMessageBytesMax) {
        return Status(Code::kTooLarge, "a message of a link has at most 60 MiB");
    }
    Bytes fields(size, '\0');
    if (ZSTD_decompress(fields.data(), fields.size(), frame.data(), frame.size()) != size) {
        return malformed_message();
    }
    return fields;
}

std::size_t decoded_bytes_of(ByteView message) {
    const ByteView frame = message.substr(std::min<std::size_t>(message.size(), 1));
    const auto size = ZSTD_getFrameContentSize(frame.data(), frame.size());
    return size <= kMessageBytesMax ? 2 * size : 0;
}

Result<Request> decode_request(ByteView message) {
    return decode<Request>(message);
}

Result<Reply> decode_reply(ByteView message) {
    return decode<Reply>(message);
}

Result<Chunk> decode_chunk(ByteView message) {
    return decode<Chunk>(message);
}

}  // namespace kvstore::feeds
