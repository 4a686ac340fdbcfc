// The rows of kMeta that say what the files of changes hold. They are written into every state
// that the engine makes durable or sends, so they always fit its records.
//
//     "history"               -> the catalogue
//     "history/" + n (BE64)   -> a piece that was not durable in its file: the file's number
//                                (varint), then the piece. They follow `first_piece` without a gap.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "storage/history/change_file.h"

namespace kvstore::storage::history {

inline constexpr ByteView kCatalogKey = "history";
inline constexpr ByteView kPiecePrefix = "history/";
inline constexpr std::uint8_t kCatalogFormat = 2;

struct Catalog {
    Revision floor;  // see ChangeLog::floor()
    std::uint64_t next_file = 1;
    std::uint64_t first_piece = 0;
    // From format 2 on: the floor and the last change were made by these times.
    std::uint64_t floor_ms = 0;
    std::uint64_t last_ms = 0;
    std::vector<FileFacts> files;  // rising

    friend bool operator==(const Catalog&, const Catalog&) = default;
};

[[nodiscard]] Bytes encode_catalog(const Catalog& catalog);
// Errors: kCorruption.
Result<Catalog> decode_catalog(ByteView stored);

[[nodiscard]] inline bool is_piece_key(ByteView key) {
    return key.starts_with(kPiecePrefix);
}
void make_piece_key(std::uint64_t number, Bytes& to);

}  // namespace kvstore::storage::history
