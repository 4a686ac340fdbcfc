// What a command carries beside its operations, from level 2 on: its step in a transaction over
// shards, and the id of its request. docs/internals/transactions.md has the protocol.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/coding.h"
#include "base/id.h"
#include "base/level.h"
#include "txn/id.h"
#include "txn/request_id.h"

namespace kvstore::mvcc {

// A shard that cannot take a prepare or commit now refuses it with kLocked. One whose conditions are
// not as expected answers without operations.
enum class Step : std::uint8_t {
    kNone = 0,
    // Locks, runs the operations, and keeps the records that they make. The answer has the shard's
    // revision, and the kept records have the next one.
    kPrepare = 1,
    // Runs the operations and decides. Behind their results comes one more, whose text is the
    // whole mark; of a repeated request it is the note.
    kCommit = 2,
    // Both unlock. conditions_held tells whether the part was still prepared. kSettle takes the kept
    // records in first, and its answer has their revision.
    kSettle = 3,
    kAbort = 4,
    // Answers as kCommit did, or makes sure that it never will: refused with kConflict. With
    // kCompacted the shard has forgotten, so every part is settled or was never committed.
    kRefuse = 5,
    // Forgets the decisions in `settled`, and whatever else is old.
    kForget = 6,
};

inline constexpr Level kAllOrNothingLevel{3};
inline constexpr Level kNodeRequestLevel{4};

// The 16 bits after the time in a request id that a node makes for its own retries. In a client's id
// they are odd, or begin with the UUID version.
inline constexpr std::uint16_t kNodeRequestMark = 2;

// `time_ms` may be 0. Below kNodeRequestLevel, a shard stores the id with those of clients.
[[nodiscard]] constexpr txn::RequestId make_node_request(Level level,
                                                         std::uint64_t time_ms,
                                                         std::uint64_t random) {
    return {.high = (time_ms << 16U) | (level >= kNodeRequestLevel ? kNodeRequestMark : 0U),
            .low = random | 1U};
}
[[nodiscard]] constexpr bool is_node_request(txn::RequestId id) {
    return static_cast<std::uint16_t>(id.high) == kNodeRequestMark;
}

// Views its bytes.
struct Control {
    Step step = Step::kNone;
    bool expects_held = true;     // of the conditions, and so which list is run
    std::uint32_t seniority = 0;  // of its txn::Rank
    txn::Id id{};
    std::uint64_t open_from = 0;  // the coordinator has ended all lower numbers
    // A prepare without one is a read lock: it only reads, and its leader ends it after `timeout_ms`.
    ShardId deciding{};
    std::uint32_t timeout_ms = 0;
    ByteView mark{};     // kCommit: of the other parts. kSettle: of all
    ByteView settled{};  // ids of this shard's decisions whose parts have all settled

    txn::RequestId request{};
    std::uint64_t fingerprint = 0;  // tells a repeat from another request under the same id
    ByteView note{};                // remembered with the request

    // For kNone and kCommit. The first operation that fails stops the command, and no record
    // changes. Its result is then the last one; it has the operation's index as its number, and no
    // value. A commit that is stopped decides nothing. A prepare needs no flag, since its
    // coordinator sees all results.
    bool is_all_or_nothing = false;
    // For kNone: the command is what programs have written, and `note` has their replies. A repeat
    // is told only the note, as the text of one result. If the conditions do not hold, the request
    // is not remembered, since the programs run again.
    bool is_of_programs = false;
    // `fingerprint` numbers the requests of one sender, which sends one at a time. They share the id,
    // and only the last is remembered.
    bool is_numbered = false;

    // For kNone with a request id: a repeat is told the note too, as for kCommit. The first attempt
    // may have been a transaction over shards that have merged since.
    bool wants_note = false;

    // Whether it is a batch with a client's request id, whose `id` is its sender and its number.
    [[nodiscard]] bool has_sender() const { return is_of_programs && id.coordinator != 0; }
    [[nodiscard]] bool has_flags() const {
        return is_all_or_nothing || is_of_programs || is_numbered || wants_note;
    }
};

// The request that a node retries, with its id, fingerprint and flags. Nullopt: there is none.
[[nodiscard]] std::optional<Control> node_request_of(const Control& control);

void encode_control(const Control& control, Bytes& to);
// Reads to the end of `from`. Returns: false when it is malformed.
[[nodiscard]] bool decode_control(Decoder& from, Control& control);

}  // namespace kvstore::mvcc
