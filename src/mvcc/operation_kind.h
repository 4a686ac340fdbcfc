// The kinds of operations, and one table of their traits. Locks, permissions, limits, routing and
// the history all read the table.
//
// Adding a kind: an enumerator, a row in kOperationTraits with the newest level, and a handler in
// Applier::kind_of().
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "base/level.h"
#include "mvcc/change.h"

namespace kvstore::mvcc {

enum class OperationKind : std::uint8_t {
    // Reads at this place of the command. With expiry_mode kAt it also notes that the shard's time
    // is `delta` ms ahead of the wall clock; members that do not know of that just read.
    kGet = 1,
    kPut = 2,             // value
    kDelete = 3,          //
    kDeleteRange = 4,     // key (from, inclusive) to `argument` (exclusive; empty: to the end)
    kIncrement = 5,       // by `delta`; an absent key counts as 0
    kIncrementFloat = 6,  // by the decimal number in `argument` (long double, as Redis prints it)
    kAppend = 7,          // `argument` behind the value; an absent key counts as empty
    kSetRange = 8,        // `argument` over the value at `delta`, padded with NUL
    kSetExpiry = 9,       // expiry_mode and expires_at_ms on a present key
    kMove = 10,           // the record of `key` to the key `argument`, with value and expiry
    kExpire = 11,     // deletes `key` if its mod_revision is condition.revision and it has expired
    kCompact = 12,    // forgets history at and below revision `delta`
    kConfigure = 13,  // keep history for `delta` ms from now on (0: none); see kClosingHistoryMs
    kCopy = 14,       // as kMove, but the record of `key` stays, and the copy has no lease
    // From now on the shard takes what level `delta` brings. Proposed only once every node that can
    // have a replica understands that level. A lower one changes nothing.
    kRaiseLevel = 15,
    // ---- of level 2, on the lease that `lease` names (ledger/leases.h) ----
    kGrantLease = 16,   // for `delta` ms
    kKeepLease = 17,    // begins its time again; the result's number is the time left
    kLookAtLease = 18,  // the same, without beginning again
    kRevokeLease = 19,
    kPostponeLease = 20,  // a guest that is due at `expires_at_ms` is due in `delta` ms
    kDeleteLeased = 21,   // deletes `key` if it is tied to the lease, and that has ended
    kDropLease = 22,      // forgets one that has ended and has no keys
    // ---- of level 2, for backups (apply_load.cc) ----
    kTellDigest = 23,  // the result's number
    // An empty shard jumps to revision `delta`, and nothing in it runs out until kEndLoad. The
    // result's number is the stamp at which that began, also for a repeat.
    // From level 3 on, a shard that is loading jumps again, if `delta` is higher.
    kBeginLoad = 24,
    // Stores the whole record in `argument`, which is older than the beginning. From level 3 on, it
    // may have the revision that kEndLoad will take.
    kLoad = 25,
    kEndLoad = 26,  // takes a revision, and keeps history for `delta` ms
    kReopen = 27,   // takes back a closing, and keeps history for `delta` ms
    // ---- of level 3, for programs (docs/internals/programs.md) ----
    kRun = 28,  // asks the leader to run the batch in `argument`; never logged
    // Stores or deletes what a program has computed; `delta` is an Edit (edit.h). With
    // ExpiryMode::kClear, expires_at_ms and lease are stored as they are.
    kEdit = 29,
    // ---- of level 3, for the index whose id is `delta` (table/index_writer.h) ----
    kBuildIndex = 37,    // adds the entries of `key`
    kAdvanceIndex = 38,  // the keys from `key` on and before `argument` are built
    kSweepIndex = 39,    // removes the entries in `argument`

    // ---- of level 3, for links (docs/internals/feeds.md) and tables ----
    kSetOption = 30,  // stores `argument` as the shard's option `key`
    kLinkMerge = 36,  // a write from another site (link/link_stamp.h)
    // ---- of level 3, for caches (docs/internals/cache.md) ----
    kEvict = 31,  // deletes `key` if its mod_revision is condition.revision and it is not locked
    // ---- of level 3, for splits and merges (docs/internals/split.md) ----
    // A superseded shard answers both with its SplitState as the result's text.
    //
    // Announces a split at `key`, or without a key a merge. The result's number names the
    // announcement, which replaces any other. With `delta`, it withdraws that one instead.
    kAnnounceSplit = 32,
    // Supersedes the shard, if announcement `delta` stands and no part is prepared. `argument` is
    // Measurement::base.
    kClose = 33,
    // ---- of level 3, for the etcd API (docs/internals/etcd.md) ----
    kLimitReads = 34,  // raises Ledger::read_floor to revision `delta`; it frees nothing
    // ---- of level 4, for Redis' WATCH (ledger/missing_keys.h) ----
    // The result's number is the revision for ConditionKind::kMissingSince. If the key exists, it is 0.
    kWatchMissing = 35,
    // ---- of level 4, for the copy of an ordered link (link/copy_writer.h) ----
    kCopyCursor = 40,
    kCopyKey = 41,
    kCopyPages = 42,
};

// What an operation works on.
enum class Target : std::uint8_t {
    kShard,
    kLease,
    kKey,      // `key`
    kTwoKeys,  // `key`, and the destination `argument`, which is always written
    kRange,    // from `key` to `argument`
};

// What a caller needs on `key`, or on the range.
enum class Permission : std::uint8_t {
    kRead,
    kWrite,
    kReadWrite,  // it writes, and shows or moves the old value
    kOperate,    // no client sends it, and it claims no lock
};

// What an operation can make larger. Each includes the ones before it.
enum class Growth : std::uint8_t {
    kNothing,
    kHistory,  // it deletes
    kRows,     // it adds rows to a table, but the memory limit lets it pass
    kData,     // the memory limit refuses it
    kValue,    // the value can outgrow the argument, so it needs Operation::value_bytes_max
};

struct OperationTraits {
    OperationKind kind{};
    Target target = Target::kShard;
    Permission permission = Permission::kOperate;
    Growth growth = Growth::kNothing;
    Change::Cause event = Change::Cause::kNone;  // of the put that it makes
    Level level = kNewestLevel;                  // from which a shard accepts it

    [[nodiscard]] constexpr bool reads() const {
        return permission == Permission::kRead || permission == Permission::kReadWrite;
    }
    [[nodiscard]] constexpr bool writes() const {
        return permission == Permission::kWrite || permission == Permission::kReadWrite;
    }
};

// kRaiseLevel is of the first level, since it is applied there.
inline constexpr auto kOperationTraits = [] {
    using enum OperationKind;
    using enum Target;
    using enum Permission;
    using enum Growth;
    using Cause = Change::Cause;
    // clang-format off
    return std::to_array<OperationTraits>({
        {kGet,            kKey,     kRead,      kNothing, Cause::kNone,           Level(1)},
        {kPut,            kKey,     kWrite,     kData,    Cause::kNone,           Level(1)},
        {kDelete,         kKey,     kWrite,     kHistory, Cause::kNone,           Level(1)},
        {kDeleteRange,    kRange,   kWrite,     kHistory, Cause::kNone,           Level(1)},
        {kIncrement,      kKey,     kReadWrite, kData,    Cause::kIncrement,      Level(1)},
        {kIncrementFloat, kKey,     kReadWrite, kData,    Cause::kIncrementFloat, Level(1)},
        {kAppend,         kKey,     kWrite,     kValue,   Cause::kAppend,         Level(1)},
        {kSetRange,       kKey,     kWrite,     kValue,   Cause::kSetRange,       Level(1)},
        {kSetExpiry,      kKey,     kWrite,     kRows,    Cause::kSetExpiry,      Level(1)},
        {kMove,           kTwoKeys, kReadWrite, kRows,    Cause::kMovedTo,        Level(1)},
        {kExpire,         kKey,     kOperate,   kHistory, Cause::kNone,           Level(1)},
        {kCompact,        kShard,   kOperate,   kNothing, Cause::kNone,           Level(1)},
        {kConfigure,      kShard,   kOperate,   kNothing, Cause::kNone,           Level(1)},
        {kCopy,           kTwoKeys, kRead,      kData,    Cause::kCopiedTo,       Level(1)},
        {kRaiseLevel,     kShard,   kOperate,   kNothing, Cause::kNone,           Level(1)},
        {kGrantLease,     kLease,   kOperate,   kRows,    Cause::kNone,           Level(2)},
        {kKeepLease,      kLease,   kOperate,   kNothing, Cause::kNone,           Level(2)},
        {kLookAtLease,    kLease,   kOperate,   kNothing, Cause::kNone,           Level(2)},
        {kRevokeLease,    kLease,   kOperate,   kNothing, Cause::kNone,           Level(2)},
        {kPostponeLease,  kLease,   kOperate,   kNothing, Cause::kNone,           Level(2)},
        {kDeleteLeased,   kKey,     kOperate,   kHistory, Cause::kNone,           Level(2)},
        {kDropLease,      kLease,   kOperate,   kNothing, Cause::kNone,           Level(2)},
        {kTellDigest,     kShard,   kOperate,   kNothing, Cause::kNone,           Level(2)},
        {kBeginLoad,      kShard,   kOperate,   kNothing, Cause::kNone,           Level(2)},
        {kLoad,           kKey,     kOperate,   kRows,    Cause::kNone,           Level(2)},
        {kEndLoad,        kShard,   kOperate,   kNothing, Cause::kNone,           Level(2)},
        {kReopen,         kShard,   kOperate,   kNothing, Cause::kNone,           Level(2)},
        {kRun,            kShard,   kOperate,   kNothing, Cause::kNone,           Level(3)},
        {kEdit,           kKey,     kReadWrite, kRows,    Cause::kNone,           Level(3)},
        {kSetOption,      kShard,   kOperate,   kNothing, Cause::kNone,           Level(3)},
        {kEvict,          kKey,     kOperate,   kHistory, Cause::kNone,           Level(3)},
        {kAnnounceSplit,  kShard,   kOperate,   kNothing, Cause::kNone,           Level(3)},
        {kClose,          kShard,   kOperate,   kNothing, Cause::kNone,           Level(3)},
        {kLimitReads,     kShard,   kOperate,   kNothing, Cause::kNone,           Level(3)},
        {kWatchMissing,   kKey,     kRead,      kNothing, Cause::kNone,           Level(4)},
        {kLinkMerge,      kKey,     kWrite,     kData,    Cause::kNone,           Level(3)},
        {kBuildIndex,     kKey,     kOperate,   kRows,    Cause::kNone,           Level(3)},
        {kAdvanceIndex,   kShard,   kOperate,   kNothing, Cause::kNone,           Level(3)},
        {kSweepIndex,     kShard,   kOperate,   kNothing, Cause::kNone,           Level(3)},
        {kCopyCursor,     kKey,     kWrite,     kRows,    Cause::kNone,           Level(4)},
        {kCopyKey,        kKey,     kWrite,     kData,    Cause::kNone,           Level(4)},
        {kCopyPages,      kKey,     kWrite,     kData,    Cause::kNone,           Level(4)},
    });
    // clang-format on
}();

// A row for every byte, so that a lookup needs no check. No client may send an unknown kind.
inline constexpr auto kTraitsByNumber = [] {
    std::array<OperationTraits, UINT8_MAX + 1> all{};
    for (const OperationTraits& row : kOperationTraits) {
        all[static_cast<std::size_t>(row.kind)] = row;
    }
    return all;
}();

[[nodiscard]] constexpr const OperationTraits& traits_of(OperationKind kind) noexcept {
    return kTraitsByNumber[static_cast<std::size_t>(kind)];
}

}  // namespace kvstore::mvcc
