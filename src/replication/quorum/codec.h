// What slices write to the log and say to each other, as bytes. docs/internals/quorum.md has the
// layouts. No number of an enum here may change its meaning.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/coding.h"
#include "quorum/report.h"

namespace kvstore::replication::slices {

using quorum::Epoch;
using quorum::Holding;
using quorum::RingHandle;
using quorum::Row;
using quorum::Token;
using quorum::TokenRange;

// A replica's answer. It has done nothing, but for kDone, kUncounted and kUnknown.
enum class Verdict : std::uint8_t {
    kDone,
    kHead,       // its row without the value, which the asker has or does not want
    kWanted,     // it lacks the row that was offered
    kUncounted,  // it has taken the write, and counts only at level `one`
    kOlderRing,  // the request is of an older ring than the replica has
    kNewerRing,
    kNotReady,  // it is busy, or lacks the partition
    kDiskFull,
    kUnknown,     // the write may be in its log
    kMemoryFull,  // sent as kDiskFull with an absent row as the body, which 0.2.0 understands
};

// One change of a slice. A write travels to the replicas in this form too.
struct Entry {
    enum class Kind : std::uint8_t {
        kWrite,    // epoch, place, row; number: the time that its writer saw; nodes: those away
        kCopy,     // place, row: from a hint or a stand-in
        kPulled,   // epoch, place, row: from a replica at the same mark
        kStandIn,  // place, row; number: the time of its stamp
        kTrim,     // place: applies the floor, and gives up the row of a partition that is emptied
        kForget,   // place, nodes (0: a stand-in's row); number: the row's digest, or 0 for any
        kRing,     // row: the ring
        kHolding,  // epoch, place: a partition; row: one byte, its new Holding; number: its new life
        kConfirmed,  // epoch: Ring::comparing
        kSwept,      // number: the flush whose rows are gone
        kCeiling,    // number: a time above all stamps that were given here
        kHintsGone,  // nodes; number: how many hints were counted and do not exist
    };

    Kind kind = Kind::kWrite;
    Epoch epoch{};
    std::uint64_t number = 0;
    ByteView nodes{};  // varints
    ByteView place{};
    ByteView row{};  // stands last, so it may be appended later

    [[nodiscard]] bool has_row() const { return kind <= Kind::kStandIn; }
};
void put_entry(Bytes& to, const Entry& entry);
[[nodiscard]] Bytes encode_entry(const Entry& entry);
[[nodiscard]] std::optional<Entry> decode_entry(ByteView bytes);

struct Look {
    Epoch epoch{};
    std::uint64_t unless = 0;  // the head digest of the row that the asker has
    bool wants_value = false;
    ByteView place{};
};
void put_look(Bytes& to, const Look& look);
[[nodiscard]] std::optional<Look> decode_look(ByteView bytes);

// Messages carry the requests of clients. They may be lost.
struct Message {
    enum class Kind : std::uint8_t { kLook, kWrite, kAnswer, kRing };

    ShardId slice{};
    Kind kind = Kind::kLook;
    Verdict verdict = Verdict::kDone;
    std::uint64_t request = 0;
    ByteView body{};  // a Look, an Entry, a row, a ring
};
void put_message(Bytes& to, const Message& message);
[[nodiscard]] std::optional<Message> take_message(Decoder& from);

struct Item {
    Bytes place{};
    Bytes row{};
};

// Calls carry everything else. A question and its reply have one form.
struct Parcel {
    enum class Kind : std::uint8_t {
        kSums,    // ranges of partitions -> numbers: epoch, holding and sum of each
        kLeaves,  // epoch, the range of a partition -> holding, numbers
        kRows,    // epoch, ranges, places from and to, sorted digests -> holding, other rows, from
        kOffer,   // places, digests -> a verdict for each
        kCopies,  // items -> a verdict for each
        kScan,    // epoch, range, keys from and to; rows, bytes, values, date -> items, range
        kAdd,     // place and head seen; level, time seen, deltas -> an item with each outcome
        kReport,  // numbers: a Survey -> numbers
    };

    ShardId slice{};
    Kind kind = Kind::kSums;
    Verdict verdict = Verdict::kDone;
    Holding holding = Holding::kNone;
    Epoch newest{};  // of the sender's ring
    Epoch epoch{};
    Bytes from{};
    Bytes to{};
    std::vector<TokenRange> ranges{};
    std::vector<std::uint64_t> numbers{};
    std::vector<Item> items{};
};
[[nodiscard]] Bytes encode_parcel(const Parcel& parcel);
// Errors: kInvalidArgument.
Result<Parcel> decode_parcel(ByteView bytes);

[[nodiscard]] std::vector<std::uint64_t> encode_report(const quorum::Report& report);
[[nodiscard]] std::optional<quorum::Report> decode_report(std::span<const std::uint64_t> numbers);

}  // namespace kvstore::replication::slices
