// The state behind a ReadBatch (docs/internals/read-batches.md).
//
// read_batch.cc routes, confirms and reads from memory. internal/batch_fetch.cc handles the reads
// that memory cannot answer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "async/task.h"
#include "kv/data/read_batch.h"
#include "kv/data/reads.h"
#include "kv/txn/internal/key_lists.h"
#include "replication/reads/read_confirmer.h"
#include "trace/span.h"

namespace kvstore::kv {

// Lifetime    Owned by a ReadBatch, or by the pool in Reads. One that is released while it waits
//             owns itself until the wait ends.
// Runs on     One core.
// Invariants  while it waits, it borrows nothing and holds the core's gate
//             within the fetched range, either all keys of a shard were fetched or none
class BatchReader final : private replication::ConfirmWaiter {
public:
    explicit BatchReader(Reads& reads);
    BatchReader(const BatchReader&) = delete;
    BatchReader& operator=(const BatchReader&) = delete;
    virtual ~BatchReader();

private:
    friend class ReadBatch;

    static constexpr std::uint32_t kNoList = UINT32_MAX;
    static constexpr std::size_t kFetchKeysMax = 512;
    // Of the values that one read of several keys copies from memory. A larger one is fetched,
    // which counts its memory.
    static constexpr std::size_t kCopiedBytesMax = 1U << 20U;

    // Consecutive reads of one key each, or one read of several keys.
    struct Segment {
        std::size_t end = 0;
        bool is_together = false;
        ReadValues values = ReadValues::kInclude;
    };

    enum class Freshness : std::uint8_t {
        kUnknown,  // the replica here must not be read
        kCurrent,  // while Group::can_read_now()
        kAtIndex,  // while it has applied Part::index
    };

    // What the batch knows about one of its shards.
    struct Part {
        KeyspaceShard* shard = nullptr;  // valid while is_routed()
        Freshness freshness = Freshness::kUnknown;
        bool uses_session = false;
        bool is_noted = false;  // the session has `revision_min`
        bool needs_fetch = false;
        bool has_undecided_lock = false;  // a fetch has failed with Reason::kLockUndecided
        std::uint32_t list = kNoList;
        Index index{};
        Revision revision_min{};  // that the session or an earlier read has seen
        Revision before_round{};
        Status error{};  // of all its remaining reads

        // Set by the lookup with this number.
        std::uint64_t lookup = 0;
        Revision before_lookup{};
        std::uint64_t now_ms = 0;  // 0: not asked yet
        std::uint64_t expired_ms = 0;
    };

    // The moment at which all records of a lookup must have been current.
    enum class Moment : std::uint8_t { kAny, kBeforeLookup, kBeforeRound };

    // A record whose value is in copies_.
    struct Copy {
        std::size_t record = 0;
        std::size_t offset = 0;
    };
    // Where the record of a fetched key is.
    struct Slot {
        std::uint32_t list = kNoList;
        std::uint32_t at = 0;
    };

    // ---- lifetime ----
    void add(std::span<const ByteView> keys, bool is_together, ReadValues values);
    void keep();
    void begin_wait();
    void end_wait();
    void return_to_pool();
    void drop_kept();
    void drop_copies();

    // ---- routing and confirming ----
    [[nodiscard]] const Keyspace& keyspace() const { return **keyspace_; }
    [[nodiscard]] bool is_routed() const {
        return !parts_.empty() && keyspace().layout() == layout_ && !keyspace().is_dropped();
    }
    [[nodiscard]] std::size_t part_index(std::size_t key) const {
        return key_parts_.empty() ? 0 : key_parts_[key];
    }
    [[nodiscard]] Part& part_of(std::size_t key) { return parts_[part_index(key)]; }
    // Whether these keys of one read are in several shards, and must be of one moment.
    [[nodiscard]] bool is_atomic_across_shards(std::size_t begin, std::size_t end) const;
    void start();
    void route_to_shards();
    void begin_round();
    void join_round(Part& part);
    void confirm(Part& part);
    void on_confirmed(std::uint32_t tag, Index index) override;
    void on_unconfirmed(std::uint32_t tag, const Status& why) override;

    // ---- reading from memory ----
    [[nodiscard]] bool needs_exact_revision() const {
        return options_.notes_exact_revision || !options_.may_forward;
    }
    ReadResults peek(ReadWaiter* waiter);
    // No results: it has changed its state or begun to wait.
    ReadResults try_next();
    ReadResults try_together(std::size_t count);
    ReadResults results(std::size_t count);
    [[nodiscard]] ReadResults failure(const Status& why) const;
    // Fills records_. Returns: for how many of the next `count` keys.
    std::size_t look_up(std::size_t count, Moment moment);
    std::size_t look_up_mixed(std::size_t count, Moment moment);
    std::size_t read_replica(Part& part, std::size_t begin, std::size_t count, Moment moment);
    [[nodiscard]] static bool is_readable(const Part& part);
    std::size_t copy_records(const Part& part, std::size_t begin, std::size_t count);
    std::size_t count_unchanged(const Part& part,
                                std::size_t begin,
                                std::size_t count,
                                Revision since);
    bool apply_expiry(Part& part, std::size_t at, Moment moment);
    void note_revision(Part& part, Revision revision);

    // ---- fetching ----
    // Null: the key was not fetched. The list may have failed.
    [[nodiscard]] KeyList* list_of(std::size_t key) {
        const std::uint32_t list = key < fetch_end_ ? slots_[key - fetch_begin_].list : kNoList;
        return list != kNoList ? &lists_.all()[list] : nullptr;
    }
    ReadResults on_miss(std::size_t key);
    // `part` is null for a list of several shards.
    ReadResults on_failed_list(Part* part, const Status& why);
    ReadResults on_undecided_lock(Part& part, const Status& why);
    void on_conflict();
    [[nodiscard]] bool may_be_outdated(const KeyList& list) const;
    void catch_up();
    void drop_fetched();
    void choose_fetch_range();
    void find_other_misses();
    // Returns: whether the fetch will begin a round.
    bool start_fetch();
    void add_to_lists(std::size_t begin, std::size_t end, bool is_atomic);
    const CallContext* fetch_context();
    async::Task<void> fetch(bool looks_twice);
    async::Task<void> fetch_from_ring(const CallContext* context, KeyList* list);
    async::Task<void> fetch_with_locks();
    // Waits for the shards or the keyspace that replace the old ones.
    async::Task<void> follow(Part* part, Status why);

    Reads& reads_;
    CoreContext& core_;
    std::size_t pooled_bytes_ = 0;  // as counted by the pool

    // They point to the caller's objects, or to `kept_`.
    const CallContext* context_ = nullptr;
    const KeyspaceHandle* keyspace_ = nullptr;
    ReadOptions options_;
    std::vector<ByteView> keys_;
    struct Kept {
        CallContext context;
        KeyspaceHandle keyspace;
        std::shared_ptr<env::ClientAccount> account;
    };
    std::optional<Kept> kept_;
    Bytes kept_keys_;

    std::vector<Segment> segments_;
    std::size_t next_key_ = 0;
    std::size_t next_segment_ = 0;
    bool has_read_of_several_ = false;
    bool copies_local_records_ = false;  // since a lookup that would end the views of earlier ones
    bool has_conflict_ = false;          // the last lookup ended at a key that has changed
    bool is_released_ = false;
    std::uint32_t conflict_count_ = 0;  // of the next read
    Status error_;                      // of all remaining reads
    Status read_error_;

    std::uint64_t layout_ = 0;
    std::vector<Part> parts_;
    std::vector<std::uint32_t> key_parts_;    // empty: the keyspace has one shard
    std::vector<std::uint32_t> shard_parts_;  // by shard; valid if that part names the shard
    std::optional<MonotonicTime> round_began_;
    std::size_t wait_count_ = 0;
    ReadWaiter* waiter_ = nullptr;
    std::vector<trace::Span> spans_;  // by part; empty unless the call is traced

    std::uint64_t lookup_count_ = 0;
    std::uint64_t first_lookup_ = 0;  // follows start() without a wait, if there is one
    std::vector<std::optional<mvcc::Record>> records_;  // from next_key_ on
    Bytes copies_;
    std::vector<Copy> copied_;

    KeyLists lists_;
    std::size_t fetch_begin_ = 0;
    std::size_t fetch_end_ = 0;  // 0: nothing is fetched
    std::size_t fetch_keys_max_ = kFetchKeysMax;
    // The limit of fetch_with_locks(), and the conflicts since its last call.
    std::size_t locked_keys_max_ = kFetchKeysMax;
    std::uint32_t batch_conflict_count_ = 0;
    // Of the failed fetches of parts with such a lock.
    std::uint32_t undecided_lock_count_ = 0;
    Status undecided_lock_error_;
    bool is_fetch_shared_ = false;  // by several reads
    std::vector<Slot> slots_;       // from fetch_begin_ on
    std::size_t followed_key_ = 0;
    CallContext fetch_context_;
    std::optional<env::ReadLoan> loan_;
};

}  // namespace kvstore::kv
