// What two sites say to each other. The owner of a link sends each Request as the body of
// `POST /v1/merge`.
//
//     message   a format byte, and the fields of its struct as one zstd frame
//     response  one message with a Reply. For kPull, an endless series of messages with a Chunk,
//               each behind its length (4 bytes, little-endian)
//
// From level 4 on, requests and responses have the header kLevelHeader. A site sends the fields of
// level 4 only to one that has sent it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/fields.h"
#include "feeds/base/records.h"
#include "mvcc/link/link_stamp.h"
#include "mvcc/record.h"

namespace kvstore::feeds {

inline constexpr std::string_view kMergePath = "/v1/merge";
// Version 0.3.0 refuses an unknown header whose name begins with "Kvstore-".
inline constexpr std::string_view kLevelHeader = "Site-Cluster-Version";
// Of a message, before and after compression.
inline constexpr std::size_t kMessageBytesMax = 60U << 20U;
inline constexpr std::size_t kChunkRowsMax = 65'536;
// Unless the link is ordered, a collection crosses whole.
inline constexpr std::size_t kCollectionBytesMax = 16U << 20U;

struct LinkRow {
    Bytes key{};
    mvcc::LinkStamp stamp{};  // without `via`
    mvcc::ValueKind kind = mvcc::ValueKind::kString;
    std::uint64_t expires_at_ms = 0;  // a date
    Bytes value{};                    // of a collection: the fields of a WholeCollection

    static auto fields(auto& it) {
        return field_list(it.key, it.stamp, it.kind, it.expires_at_ms, it.value);
    }
};

// How far the pages of a large collection have come.
struct StagedPages {
    Bytes key{};
    std::uint64_t id = 0;         // in the copy; 0: nothing is staged
    Revision revision{};          // at which the source reads them
    std::uint64_t next_page = 0;  // 0: all have come

    static auto fields(auto& it) { return field_list(it.key, it.id, it.revision, it.next_page); }
};

// What the copy of an ordered link has received. Each chunk replaces it, in the same transaction.
struct CopyCursor {
    // Of the last chunk. The upper half is random for each sender, and the lower counts from 1.
    std::uint64_t chunk = 0;
    std::uint64_t link_id = 0;
    std::uint64_t generation = 0;  // of the source's feed
    std::string position{};        // in that feed; empty: the link must rejoin
    bool is_consistent = false;    // the copy is complete, and has no part of a transaction
    std::uint64_t source_ms = 0;   // it has what the source had acknowledged at this date
    StagedPages staged{};
    std::string torn_until{};       // a later position; the copy has some of the rows up to it
    std::uint64_t lapse_count = 0;  // how often `is_consistent` has become false
    std::uint64_t upstream = 0;     // the Upstream::id that it is consistent with; 0: none

    static auto fields(auto& it) {
        return field_list(it.chunk,
                          it.link_id,
                          it.generation,
                          it.position,
                          it.is_consistent,
                          it.source_ms,
                          it.staged,
                          it.torn_until,
                          it.lapse_count,
                          it.upstream);
    }
};

struct ChunkOrder {
    std::uint64_t after = 0;  // the chunk that the cursor must name
    CopyCursor cursor{};
    std::uint64_t cost = 0;  // about the bytes that applying it writes
    Bytes staged_pages{};    // a WholeCollection, for `cursor.staged`; empty: none
    bool begins_staging = false;

    static auto fields(auto& it) {
        return field_list(it.after, it.cursor, it.cost, it.staged_pages, it.begins_staging);
    }
};

struct Chunk {
    std::vector<LinkRow> rows{};
    // The rows are all that the sender has from `from` on and before `to`, in the order of keys.
    bool is_copy = false;
    Bytes from{};
    Bytes to{};
    // ---- of a pull ----
    std::string position{};  // behind it; empty: it has not moved
    std::uint64_t epoch = 0;
    bool has_caught_up = false;  // with all that was written before the pull began
    bool is_copying = false;     // more of the copy follows
    Status end{};                // not ok: the stream ends for this reason
    // Of an ordered link. The rows are then as mvcc::copy_key() takes them.
    std::optional<ChunkOrder> order{};

    // Whether the receiver has to write.
    [[nodiscard]] bool has_work() const { return is_copy || !rows.empty() || order.has_value(); }

    static auto released_fields(auto& it) {
        return field_list(it.rows,
                          it.is_copy,
                          it.from,
                          it.to,
                          it.position,
                          it.epoch,
                          it.has_caught_up,
                          it.is_copying,
                          it.end);
    }
    static auto fields(auto& it) { return extended_field_list(released_fields(it), it.order); }
};

// Asks kCompare to include the pages of collections, and expiry dates.
struct CompareDetails {
    // With a page, the range begins or ends within the collection `chunk.from` or `chunk.to`.
    std::uint64_t from_page = 0;
    std::uint64_t to_page = 0;
    std::uint64_t date_sum = 0;
    bool wants_inventory = false;

    static auto fields(auto& it) {
        return field_list(it.from_page, it.to_page, it.date_sum, it.wants_inventory);
    }
};

// Something that a site has besides the keys of a link.
struct InventoryItem {
    enum class Kind : std::uint8_t { kFunctionLibrary, kTable, kIndex, kKeyspace };

    Kind kind = Kind::kFunctionLibrary;
    std::string name{};      // empty: keyspaces that the caller may not know
    std::uint64_t hash = 0;  // of its definition

    static auto fields(auto& it) { return field_list(it.kind, it.name, it.hash); }
};

struct Request {
    enum class Kind : std::uint8_t {
        kCheck,        // whether the link could be created; searches keys from `chunk.from` on
        kSync,         // exchanges `token` for `next_token`, and stores `position`
        kBeginRejoin,  // as kSync; it also creates the link, and notes what it has exchanged
        kStartCopy,    // as kSync; the next pull begins with a copy
        kMerge,        // `chunk`
        kPull,
        kCompare,  // the keys from `chunk.from` to `chunk.to`, whose sum is `sum` at the owner
        kLeave,
        kPause,       // the owner has paused the link
        kReadCursor,  // of level 4
    };

    Kind kind = Kind::kSync;
    std::string site{};
    std::uint64_t site_id = 0;
    std::string link{};
    std::uint64_t link_id = 0;
    LinkDefinition definition{};  // as the receiver of the request sees it
    std::uint64_t rejoin_count = 0;
    std::uint64_t token = 0;
    std::uint64_t next_token = 0;
    bool is_reset = false;  // an operator has asked for a rejoin, so any token is accepted
    bool replaces = false;  // a range that becomes a copy may hold keys
    std::uint64_t epoch = 0;
    std::string position{};
    Chunk chunk{};
    std::uint64_t sum = 0;
    // ---- of level 4 ----
    bool is_ordered = false;             // of kStartCopy
    std::optional<CopyCursor> cursor{};  // of the kPull of an ordered link
    std::optional<CompareDetails> details{};
    Level level{};  // from the header, and not a field

    static auto fields(auto& it) {
        const auto released = [&it](auto& stream) {
            Chunk::released_fields(it.chunk)(stream);
            field_list(it.kind,
                       it.site,
                       it.site_id,
                       it.link,
                       it.link_id,
                       it.definition,
                       it.rejoin_count,
                       it.token,
                       it.next_token,
                       it.is_reset,
                       it.replaces,
                       it.epoch,
                       it.position,
                       it.sum)(stream);
        };
        return extended_field_list(released, it.chunk.order, it.is_ordered, it.cursor, it.details);
    }
};

using KeyHashes = std::vector<std::pair<Bytes, std::uint64_t>>;

// What a comparison knows of a collection besides its hash. A string has the defaults.
struct KeyShape {
    mvcc::ValueKind kind = mvcc::ValueKind::kString;
    std::uint64_t length = 0;
    bool has_dropped_pages = false;

    static auto fields(auto& it) { return field_list(it.kind, it.length, it.has_dropped_pages); }
};

struct Reply {
    enum class Verdict : std::uint8_t { kOk, kFeedLost, kOwnerRestored, kRemoteRestored };

    std::string site{};
    std::uint64_t site_id = 0;
    Verdict verdict = Verdict::kOk;
    std::vector<LinkRow> answers{};  // tombstones against which merged rows have lost
    // ---- of kCompare ----
    bool is_equal = false;
    KeyHashes hashes{};           // otherwise, of its first keys in the range
    std::optional<Bytes> next{};  // where they, or the keys of kCheck, end; nullopt: with the range
    // ---- of level 4 ----
    CopyCursor cursor{};                 // of kReadCursor
    std::vector<std::uint64_t> dates{};  // when the keys of `hashes` expire
    std::vector<InventoryItem> inventory{};
    std::vector<KeyShape> shapes{};  // of the keys of `hashes`
    Level level{};                   // from the header, and not a field

    static auto fields(auto& it) {
        return extended_field_list(
            field_list(
                it.answers, it.site, it.site_id, it.verdict, it.is_equal, it.hashes, it.next),
            it.cursor,
            it.dates,
            it.inventory,
            it.shapes);
    }
};

// As LinkRecord::peer_level, from the other site's kLevelHeader.
[[nodiscard]] Level peer_level_of(Level own, std::optional<std::string_view> header);

// Moves `first` into the chunk that follows it, if they can be written together.
// Returns: whether it has.
bool join_chunks(Chunk& first, Chunk& next);

[[nodiscard]] Bytes pack_message(ByteView fields);
// Errors: kInvalidArgument. kUnimplemented: a newer format. kTooLarge.
Result<Bytes> unpack_message(ByteView message);

// The memory that decoding a message may take.
[[nodiscard]] std::size_t decoded_bytes_of(ByteView message);

// Errors: as unpack_message(). What they return is well formed, but not yet authorized.
Result<Request> decode_request(ByteView message);
Result<Reply> decode_reply(ByteView message);
Result<Chunk> decode_chunk(ByteView message);

}  // namespace kvstore::feeds
