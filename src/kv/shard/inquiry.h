// A question about a shard's ledger or history, and its answer. Any replica can answer, so both also
// travel as bytes inside a remote read (remote_read.h), from level 2 on. Every field is always
// there, in the order of the structs: numbers as varints, bytes and lists behind their length.
// The previous records of changes follow as one more list, if there are any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "async/task.h"
#include "base/fields.h"
#include "env/env.h"
#include "kv/types/lease.h"
#include "mvcc/change.h"
#include "txn/id.h"

namespace kvstore::kv {

struct Inquiry {
    enum class Kind : std::uint8_t {
        // Whether `keys` are as at `revision`, `ranges` have their sums, and none is locked for
        // writing, and `ending` have not run out. Without any it only tells how the shard stands.
        kUnchanged = 1,
        kDecision = 2,    // whether `transaction` is committed here, and its mark
        kLease = 3,       // whether this is the home of `lease` and it is alive, and its facts
        kLeasedKeys = 4,  // a page from `from` on, and whether the lease has not ended here
        kLeases = 5,      // a page of those behind `lease`
        kChanges = 6,     // a page of those behind `revision`; waits a moment for the first
        kUntouched = 7,   // as kUnchanged, and no key of `ranges` was deleted behind `revision`
        // Tells the revision at the date `time_ms`, and as changes the marks of `span_ms` around it.
        // They begin behind the finding's `compacted`.
        kMoment = 8,
        // Those of `keys` with a record behind `revision` that has ended, and those of `ending` that
        // a client has deleted since. Version 0.2.0 ignores `ending`, and does not set `holds`.
        kCameAndWent = 9,
        kKeepHere = 10,  // for some minutes, this replica does not compact `revision` for its age
        kKeep = 11,      // the same, and it tells its leader
        kRetained = 12,  // of level 3: only tells how the shard stands, also after its close
        // ---- of level 3, for the etcd API ----
        kChangesWithPrevious = 13,  // as kChanges
        kStatus = 14,               // its mark is a ReplicaStatus
    };
    struct Range {
        Bytes from;
        Bytes to;
        std::uint64_t sum = 0;  // txn::RangeSum

        static auto fields(auto& it) { return field_list(it.from, it.to, it.sum); }
    };

    // Whether a shard that was closed for a split or merge answers it.
    [[nodiscard]] bool is_about_past() const {
        return kind == Kind::kDecision || kind == Kind::kChanges || kind >= Kind::kMoment;
    }
    [[nodiscard]] bool is_for_changes() const {
        return kind == Kind::kChanges || kind == Kind::kChangesWithPrevious;
    }

    Kind kind = Kind::kUnchanged;
    Revision revision{};
    txn::Id transaction{};
    LeaseId lease = 0;
    Bytes from{};
    std::vector<Bytes> keys{};
    std::vector<Range> ranges{};
    std::vector<Bytes> ending{};
    // These travel with kMoment alone.
    std::uint64_t time_ms = 0;
    std::uint64_t span_ms = 0;
};

struct Finding {
    // The replica, when it began to answer.
    Revision revision;
    Revision compacted;
    bool has_write_locks = false;

    bool holds = false;
    Bytes mark;
    std::vector<LeaseFacts> leases;
    std::vector<Bytes> keys;
    std::vector<mvcc::Change> changes;  // of whole revisions; ends of keys are dates

    static auto fields(auto& it) {
        return field_list(it.revision,
                          it.compacted,
                          it.has_write_locks,
                          it.holds,
                          it.mark,
                          it.leases,
                          it.keys,
                          it.changes);
    }
};

struct ReplicaStatus {
    Revision revision;
    Revision compacted;   // as mvcc::ShardState::compacted_revision
    Revision retained;    // as mvcc::Shard::retained_from(); the leader may have more
    Revision read_floor;  // as mvcc::Ledger::read_floor
    Term term;
    NodeId leader;  // 0: not known
    Index applied;
    std::uint64_t stored_bytes = 0;

    static auto fields(auto& it) {
        return field_list(it.revision,
                          it.compacted,
                          it.retained,
                          it.read_floor,
                          it.term,
                          it.leader,
                          it.applied,
                          it.stored_bytes);
    }
};

// Asks for the revisions that a shard has, whether it is open or closed.
[[nodiscard]] inline Inquiry retention_inquiry(const KeyspaceShard& shard) {
    // Older nodes do not know kRetained, and have no keyspace that splits.
    return {.kind = shard.first_unknown_id() != ShardId() ? Inquiry::Kind::kRetained
                                                          : Inquiry::Kind::kUnchanged};
}

// Requires: the replica is on this core, and as fresh as the asker wants.
// Errors:   kCompacted; those of a read.
async::Task<Result<Finding>> answer_inquiry(env::Env* env,
                                            ShardHandle shard,
                                            const Inquiry* inquiry);

// Answers Inquiry::Kind::kStatus. Requires: as answer_inquiry().
Result<Finding> answer_status_inquiry(replication::Host& host, ShardId shard);

// ---- the keys of ended leases ----
//
// Every replica holds the records of a command in memory, copies them to the history, and applies
// the command again at a start. So their size is bounded, and not only their number.

// As the revision of an Inquiry for leased keys, it asks for no more than one command may delete.
// Version 0.2.0 does not read that field there, and returns a full page.
inline constexpr Revision kPageToDelete{1};

// Returns:  how many of the first keys fit into one command; at least one, if there are any.
// Requires: the replica is on this core.
// Errors:   those of a read; of check_is_here().
async::Task<Result<std::size_t>> count_deletable(ShardHandle shard, const std::vector<Bytes>* keys);

// ---- as bytes ----

[[nodiscard]] Bytes encode_inquiry(const Inquiry& inquiry);
[[nodiscard]] Bytes encode_finding(const Finding& finding);
// Errors: kCorruption, for these two.
Result<Inquiry> decode_inquiry(ByteView bytes);
Result<Finding> decode_finding(ByteView bytes);

}  // namespace kvstore::kv
