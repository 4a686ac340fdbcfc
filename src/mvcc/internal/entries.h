// The values of the tables beside kCurrent.
//
//     kLog     1 byte kind (Change::Kind), key (length-prefixed), stored record
//     kIndex   1 byte kind (IndexEntry::Kind), then
//              put, delete: number in the log (varint)
//              base: the stored record itself
//     kMeta    "shard": ShardState; "sweep": where the next slice of a compaction begins (a log
//              key); "clock": ShardState::clock_ahead_ms (varint, zigzag), which has a row of its
//              own since released programs read that of the state whole
//
// A base stands for a record that is older than the retained log: it is written when such a record
// is first changed, so that reads as of a revision before the change still find it. A record that
// was not changed since needs no base: kCurrent has it.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/status.h"
#include "mvcc/change.h"
#include "mvcc/record.h"
#include "mvcc/shard_state.h"

namespace kvstore::mvcc::internal {

// What stands before the stored record in a log entry.
void make_log_head(Change::Kind kind, ByteView key, Bytes& to);

struct LogEntry {
    Change::Kind kind = Change::Kind::kPut;
    ByteView key;
    ByteView stored;
    Record record;
};
[[nodiscard]] std::optional<LogEntry> decode_log_entry(ByteView value) noexcept;

struct IndexEntry {
    enum class Kind : std::uint8_t { kPut = 1, kDelete = 2, kBase = 3 };
    Kind kind = Kind::kPut;
    std::uint32_t number = 0;  // in the log; not of a base
    ByteView stored;           // of a base
};
inline constexpr ByteView kBaseHead{"\x03", 1};

void make_index_value(IndexEntry::Kind kind, std::uint32_t number, Bytes& to);
[[nodiscard]] std::optional<IndexEntry> decode_index_entry(ByteView value) noexcept;

// The state and the index up to which it has been applied. The first byte is the shard's level, so
// that a program which does not know what the level brings refuses the state.
inline constexpr std::size_t kStateBytes = 1 + (8 * sizeof(std::uint64_t));
[[nodiscard]] std::array<char, kStateBytes> encode_state(const ShardState& state, Index applied);

struct StoredState {
    ShardState state;
    Index applied;
};
// Errors: kCorruption; kUnimplemented: of a level that this program does not understand.
Result<StoredState> decode_state(ByteView value);

// Two varints.
[[nodiscard]] Bytes encode_hidden(HiddenCounts counts);
// Errors: kCorruption.
Result<HiddenCounts> decode_hidden(ByteView value);

// Of a shard whose level this program does not understand: kUnimplemented, with what helps.
[[nodiscard]] Status above_newest(Level level);

// The hash of one entry of kCurrent; ShardState::digest is the sum of them all.
[[nodiscard]] inline std::uint64_t entry_hash(std::uint64_t key_hash,
                                              ByteView head,
                                              ByteView value) noexcept {
    return hash64(value, hash64(head, key_hash));
}

// `what`, and the key in a form that is safe to print.
[[nodiscard]] Status corruption(ByteView what, ByteView key);

}  // namespace kvstore::mvcc::internal
