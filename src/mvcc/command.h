// What a shard is told to do: the one command format that goes through the log.
//
// A command is a list of operations that take effect together, at one revision. A compare-then-else
// command has conditions and a second list. An operation that cannot be done (its own condition
// fails, an increment of text) fails alone: it changes nothing and the others go on, unless the
// command has Control::is_all_or_nothing.
//
// Everything that decides the outcome is in the command (also the time: its stamp), so every
// replica and every replay comes to the same state.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/hlc.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "mvcc/control.h"
#include "mvcc/operation_kind.h"
#include "mvcc/record.h"

namespace kvstore::mvcc {

// The `delta` of a kPut with a lease. With 0, a lease that is not alive in this shard refuses the
// whole command.
inline constexpr std::int64_t kLeaseWasChecked = 1;  // its home is another shard, which was asked
inline constexpr std::int64_t kLeaseFailsAlone = 2;
// The `delta` of a kPut without a lease or `wants_previous` that leaves a hash in a table a hash.
// Never encoded: kv::Writes::execute() replaces it (kv/data/hash_puts.h).
inline constexpr std::int64_t kPutKeepsHash = 3;

[[nodiscard]] inline Status no_lease_status() {
    return {
        Code::kNoLease,
        "the lease has expired, was revoked, or never existed in this keyspace; nothing was done"};
}

enum class ConditionKind : std::uint8_t {
    kNone = 0,
    kAbsent = 1,
    kPresent = 2,
    kModRevision = 3,     // the record's mod_revision is `revision` (0: absent)
    kValue = 4,           // the value is `value`
    kVersionCount = 5,    // the record's version_count is `revision`
    kCreateRevision = 6,  // the record's create_revision is `revision` (0: absent)
    // As the last four, with other comparisons (etcd's Compare).
    kModRevisionLess = 7,
    kModRevisionGreater = 8,
    kValueNot = 9,
    // Of level 2, for a command: the keys up to `value` (exclusive; empty: to the last) have the
    // txn::RangeSum `revision`. With 0 it holds, and only claims them.
    kRange = 10,
    // ---- of level 3 ----
    // The stored record has the fingerprint `revision` (edit.h), even if it has expired
    // meanwhile. 0: absent.
    kFingerprint = 11,
    kShardRevision = 12,  // for a command: the shard is at `revision`. It claims all keys
    kAbsentOrValueNot = 13,
    // Of level 4, for a command: a kWatchMissing found the key missing at `revision` or earlier, and
    // it was not created since.
    kMissingSince = 14,
    // Of level 4, for a command: the date of its stamp is before `revision`, in milliseconds.
    kBeforeDate = 15,
};

inline constexpr Level kWatchMissingLevel{4};
inline constexpr Level kBeforeDateLevel{4};

struct Condition {
    ConditionKind kind = ConditionKind::kNone;
    Revision revision{};
    ByteView value{};
};

enum class ExpiryMode : std::uint8_t {
    kClear = 0,  // no expiry afterwards
    kKeep = 1,   // as it was
    kAt = 2,     // expires_at_ms; a time not after the command's stamp deletes
    // expires_at_ms is a span, which begins when the command is proposed. Never encoded: the leader
    // makes it kAt (replication/replica/expiry_times.h).
    kAfter = 3,
};

// Redis' EXPIRE NX, XX, GT, LT: when a new expiry is taken.
enum class ExpiryCondition : std::uint8_t {
    kAlways = 0,
    kOnlyIfNone = 1,
    kOnlyIfSome = 2,
    kOnlyIfGreater = 3,  // no expiry counts as infinite
    kOnlyIfLess = 4,
    kOnlyIfSomeAndLess = 5,
};

struct Operation {
    OperationKind kind = OperationKind::kGet;
    ExpiryMode expiry_mode = ExpiryMode::kClear;
    ExpiryCondition expiry_condition = ExpiryCondition::kAlways;
    // The result carries the record as it was before (its value too).
    bool wants_previous = false;
    // kGet: the caller reveals no more of the record than a listing of keys would, so it needs only
    // that permission. Never encoded, and never taken from a client.
    bool only_lists = false;
    ByteView key{};
    ByteView argument{};
    Condition condition{};  // on `key`; for kMove and kCopy on the destination
    std::int64_t delta = 0;
    std::uint64_t expires_at_ms = 0;
    std::uint64_t lease = 0;
    // kAppend, kSetRange: the value grows to at most so many bytes; 0: to kValueBytesMax. In the
    // command, since a member's own setting must not decide what is applied.
    std::uint32_t value_bytes_max = 0;
};

struct KeyCondition {
    ByteView key{};
    Condition condition{};
};

// Views only: whoever builds a command keeps its bytes.
struct Command {
    // Given by the proposer; raised by the shard where it is not above the last applied one.
    Version stamp{};
    std::vector<KeyCondition> conditions{};
    std::vector<Operation> operations{};
    std::vector<Operation> else_operations{};  // done instead when a condition does not hold
    std::optional<Control> control{};
};

// In the `delta` of a kEdit (edit.h): its argument is a list of splices (storage/splice.h).
inline constexpr std::int64_t kEditHasSplices = std::int64_t{1} << 62U;
// In the `delta` of a kEdit: it begins a new revision (programs/revision_break.h).
inline constexpr std::int64_t kRevisionBreak = std::int64_t{1} << 61U;

// The level from which a shard accepts an operation or a command. Anything that is added to a
// command (a kind, a field, a value of an enum) belongs to the newest level.
[[nodiscard]] constexpr Level level_of(const Operation& operation) noexcept {
    if (operation.kind == OperationKind::kEdit &&
        (operation.delta & (kEditHasSplices | kRevisionBreak)) != 0) {
        return Level(4);
    }
    if (operation.condition.kind > ConditionKind::kRange) {
        return Level(3);
    }
    const Level level = traits_of(operation.kind).level;
    return is_lease(operation.lease) && level == kFirstLevel ? Level(2) : level;
}
[[nodiscard]] Level level_of(const Command& command) noexcept;

// Whether it only puts a key and a value, which most writes do.
[[nodiscard]] constexpr bool is_plain_put(const Operation& operation) noexcept {
    const Condition& test = operation.condition;
    const std::uint64_t rest = static_cast<std::uint64_t>(test.kind) | test.revision.value() |
                               test.value.size() | static_cast<std::uint64_t>(operation.delta) |
                               operation.expires_at_ms | operation.lease |
                               operation.value_bytes_max;
    return operation.kind == OperationKind::kPut && operation.expiry_mode == ExpiryMode::kClear &&
           operation.expiry_condition == ExpiryCondition::kAlways && !operation.wants_previous &&
           rest == 0;
}

// Whether a client may send it. Only such operations claim locks.
[[nodiscard]] constexpr bool is_for_clients(const Operation& operation) noexcept {
    const bool notes_clock =
        operation.kind == OperationKind::kGet && operation.expiry_mode == ExpiryMode::kAt;
    return traits_of(operation.kind).permission != Permission::kOperate && !notes_clock;
}

// Whether it is a write from another site. It claims locks, but no client may send it.
[[nodiscard]] constexpr bool is_of_link(const Operation& operation) noexcept {
    return operation.kind == OperationKind::kLinkMerge ||
           (operation.kind >= OperationKind::kCopyCursor &&
            operation.kind <= OperationKind::kCopyPages);
}

// Whether it deletes a key that programs can see, although it claims no lock.
[[nodiscard]] constexpr bool deletes_unclaimed(const Operation& operation) noexcept {
    return operation.kind == OperationKind::kDeleteLeased ||
           operation.kind == OperationKind::kEvict;
}

// Whether it asks a leader to run programs.
[[nodiscard]] inline bool is_batch(const Command& command) noexcept {
    return command.operations.size() == 1 && command.operations[0].kind == OperationKind::kRun;
}

// Whether a memory limit refuses it.
[[nodiscard]] constexpr bool adds_data(const Operation& operation) noexcept {
    return traits_of(operation.kind).growth >= Growth::kData;
}
[[nodiscard]] bool adds_data(const Command& command) noexcept;

// Limits of one command; a proposer checks them before it proposes, the decoder again. More than
// kShortCommandOperationsMax, or a command of more than kShortCommandBytesMax, is of level 2.
inline constexpr std::size_t kCommandOperationsMax = 1U << 20U;
inline constexpr std::size_t kShortCommandOperationsMax = 100'000;
// The longest entry of the first release's log, less its head and checksum.
inline constexpr std::size_t kShortCommandBytesMax = (30U << 20U) - 46;
// Both are hard: the settings are at most these.
inline constexpr std::size_t kKeyBytesMax = 64U << 10U;
// With its key and headers below what one log record and one snapshot row hold.
inline constexpr std::size_t kValueBytesMax = 24U << 20U;

// The most that an operation takes in an encoded command.
[[nodiscard]] constexpr std::size_t encoded_bytes_max(const Operation& operation) noexcept {
    constexpr std::size_t kFieldBytesMax = 4 + (8 * kVarintBytesMax);
    return kFieldBytesMax + operation.key.size() + operation.argument.size() +
           operation.condition.value.size();
}

// Appends the command's bytes.
void encode_command(const Command& command, Bytes& to);
// The same for one operation without command conditions, without building a Command: the hot path.
void encode_command(Version stamp, const Operation& operation, Bytes& to);

// Views into `encoded`. `command` is reused: its vectors keep their capacity.
// Errors: kCorruption.
Status decode_command(ByteView encoded, Command& command);

// The level that a command needs, also one that this program cannot read. Other bytes: any.
[[nodiscard]] Level encoded_level(ByteView encoded) noexcept;
// Of a command that is no bundle. Other bytes: any.
[[nodiscard]] Version encoded_stamp(ByteView encoded) noexcept;

// Whether it is a prepare. False for bytes that are no command.
[[nodiscard]] bool is_prepare(ByteView encoded);
// Whether it is the only command that a closed shard takes.
[[nodiscard]] bool is_reopening(const Command& command);
[[nodiscard]] bool is_reopening(ByteView encoded);

// A key that applying it reads first, most likely; empty where that takes more than a look. For
// fetching ahead.
[[nodiscard]] ByteView first_key(ByteView encoded) noexcept;

// The keys of kCurrent that applying it reads.
void collect_keys(const Command& command, std::vector<Bytes>& keys);

struct OperationResult {
    // kOk; kConflict (its condition, or the expiry condition, did not hold); kNotFound (kSetExpiry,
    // kMove, kCopy of an absent key); kInvalidArgument (not an integer, not a float); kOutOfRange
    // (overflow, NaN or infinity); kTooLarge; kWrongType; kCompacted and kFutureRevision
    // (kCompact).
    Code code = Code::kOk;
    bool changed = false;
    // The record before the operation existed (and had not expired).
    bool had_previous = false;
    // kGet: the record (had_previous). Others: the record before, when wanted or when a condition
    // failed. Views last until the callback returns.
    std::optional<Record> previous;
    // kIncrement: the sum. kDelete, kDeleteRange: how many. kAppend, kSetRange: the new length.
    // The operation that stops an all-or-nothing command: its index.
    std::int64_t number = 0;
    // kIncrementFloat: the new value. kRun: the replies. Others: empty.
    ByteView text;
};

struct CommandResult {
    bool conditions_held = true;
    // The shard's revision after the command: the command's own where it changed anything.
    Revision revision;
    Version stamp;
    bool changed = false;
    bool is_repeat = false;  // the outcome is that of an earlier command with the same request id
};

// Told the outcome of one command while it is applied, in order: each operation, then the command.
// Between the calls the shard stands as the operations so far have left it.
class ApplySink {
public:
    virtual void on_operation(std::size_t at, const OperationResult& result) = 0;
    virtual void on_command(const CommandResult& result) = 0;
    // Both calls in one, for a command that only puts a key and a value.
    virtual void on_put(const CommandResult& result, bool had_previous) {
        OperationResult put;
        put.changed = true;
        put.had_previous = had_previous;
        on_operation(0, put);
        on_command(result);
    }
    // Instead of on_command(): no replica takes the command, and it has done nothing. It may need a
    // higher level or a lease, or meet a lock.
    virtual void on_refused(const Status& /*why*/) {}

protected:
    ~ApplySink() = default;
};

}  // namespace kvstore::mvcc
