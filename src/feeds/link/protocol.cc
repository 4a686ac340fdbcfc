#include "feeds/link/protocol.h"

#include <algorithm>

#include <zstd.h>

#include "collection/collection.h"
#include "collection/header.h"
#include "feeds/read/key_states.h"
#include "mvcc/page_key.h"

namespace kvstore::feeds {
namespace {

constexpr char kMessageFormat = 1;
constexpr int kCompressionLevel = 1;

Status malformed_message() {
    return {Code::kInvalidArgument, "the body is not a message of a link between kvstore sites"};
}

collection::Type structure_of(mvcc::ValueKind kind) {
    switch (kind) {
        case mvcc::ValueKind::kList: return collection::Type::kList;
        case mvcc::ValueKind::kSortedSet: return collection::Type::kSortedSet;
        case mvcc::ValueKind::kStream: return collection::Type::kStream;
        default: return collection::Type::kTable;
    }
}

bool is_whole_collection(const LinkRow& row) {
    const auto whole = decode_fields<mvcc::WholeCollection>(row.value, "a collection");
    if (!whole.ok() || whole->header.empty()) {
        return false;
    }
    WholePages pages(*whole);
    return collection::has_type(whole->header, structure_of(row.kind)) &&
           collection::verify(whole->header, pages) == whole->pages.size() &&
           !collection::must_be_deleted(whole->header);
}

bool is_well_formed(const LinkRow& row) {
    // Stamps must be able to rise, and dates to be moved.
    constexpr std::uint64_t kTimeMax = 1ULL << 62U;
    const mvcc::LinkStamp& stamp = row.stamp;
    return row.key.size() <= mvcc::kCollectionKeyBytesMax && !mvcc::is_page_key(row.key) &&
           stamp.id.time < kTimeMax && stamp.passed_time == 0 && row.expires_at_ms <= INT64_MAX &&
           check_name("site", stamp.id.site).ok() && stamp.seen.site.size() <= kNameBytesMax &&
           row.value.size() <= mvcc::kValueBytesMax && row.kind <= mvcc::ValueKind::kStream &&
           (row.kind == mvcc::ValueKind::kString || is_whole_collection(row));
}

bool is_well_formed(const std::vector<LinkRow>& rows) {
    return std::ranges::all_of(rows, [](const LinkRow& row) { return is_well_formed(row); });
}

bool is_well_formed(const Chunk& chunk) {
    const auto is_misplaced = [](const LinkRow& first, const LinkRow& second) {
        return first.key >= second.key;
    };
    const auto is_inside = [&chunk](const LinkRow& row) {
        return row.key >= chunk.from && (chunk.to.empty() || row.key < chunk.to);
    };
    return is_well_formed(chunk.rows) && chunk.end.code() <= Code::kReadOnly &&
           (!chunk.is_copy ||
            (std::ranges::adjacent_find(chunk.rows, is_misplaced) == chunk.rows.end() &&
             std::ranges::all_of(chunk.rows, is_inside)));
}

bool is_well_formed(const Request& request) {
    const LinkDefinition& definition = request.definition;
    return request.kind <= Request::Kind::kPause && check_name("site", request.site).ok() &&
           check_name("link", request.link).ok() && definition.direction <= Direction::kPush &&
           definition.prefix.size() <= kPrefixBytesMax && definition.keep_deletes > Duration() &&
           definition.clock_skew_max >= Duration() && is_well_formed(request.chunk);
}

bool is_well_formed(const Reply& reply) {
    return reply.verdict <= Reply::Verdict::kRemoteRestored &&
           check_name("site", reply.site).ok() && is_well_formed(reply.answers);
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
