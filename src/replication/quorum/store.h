// The durable side of a slice: its folder, its engine and its entries in the node's log.
//
// An entry is applied once it is durable, so no read shows a row that a crash can take back. Two
// empty files in the folder say that the log may lack entries: `unsynced` while the node runs with
// durability `interval`, and `lost-log` once the log was given up.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "replication/quorum/shared.h"
#include "replication/quorum/state.h"
#include "replication/quorum/usage.h"
#include "storage/wal/wal.h"

namespace kvstore::replication::slices {

// Lifetime  Owned by its Slice, and outlives the log unless the log has dropped it. close() first.
// Runs on   The core of the slice.
class Store final : private storage::WalClient {
public:
    using Told = Callback<void(Verdict)>;
    using ViewWork = Callback<Status(storage::View& view)>;

    Store(Shared& shared, ShardId id);

    // ---- its life (store_life.cc); a failure ends in health() ----

    async::Task<void> open(ShardDescription description);
    void replay(const storage::LogEntry& entry);
    // The log lacks the entries up to `last`. 0: nothing that it has shown counts.
    void replay_gap(Index last);
    async::Task<void> catch_up();
    // Errors: kDiskFull, kIoError: the log must stay.
    async::Task<Status> note_lost_log();
    // Ends the replay.
    async::Task<void> begin();
    // Whether it does not exist yet, or is damaged and other nodes can fill it.
    [[nodiscard]] bool should_make(const quorum::Ring& ring) const;
    // Begins an empty slice. Damaged files are set aside until remove_set_aside().
    async::Task<void> make(RingHandle ring, std::string keyspace);
    async::Task<void> remove_set_aside();
    // Tells every entry that waits kUnknown, and takes no more.
    void refuse();
    async::Task<Status> close();

    // Ends all service. With kCorruption the slice is recreated.
    void fail(const Status& why);
    // Why state() is null.
    [[nodiscard]] const Status& health() const { return health_; }
    [[nodiscard]] bool is_unmade() const { return is_unmade_; }
    // Until then, a request may still count a write that this replica has forgotten.
    [[nodiscard]] MonotonicTime forgetful_until() const { return forgetful_until_; }

    // ---- writes ----

    // Returns: kDone: `told`, which may be empty, is called later. Else it was refused.
    Verdict propose(Bytes entry, Told told);
    // Suspends: until all are applied or refused.
    async::Task<std::vector<Verdict>> propose_all(std::vector<Bytes> entries);
    // Returns: whether each was done.
    async::Task<bool> apply_all(std::vector<Bytes> entries);
    async::Task<bool> apply(const Entry& entry) { return apply_all({encode_entry(entry)}); }
    // Proposes the ring, unless it has one as new.
    void follow(const quorum::Ring& ring);

    // ---- reads ----

    // Null while it does not serve. Good until the next suspension.
    [[nodiscard]] State* state() { return health_.ok() && state_ ? &*state_ : nullptr; }
    [[nodiscard]] Holding holding(Token token) {
        return state() != nullptr ? state()->held(token).holding : Holding::kNone;
    }
    // Requires: state().
    storage::Lookup find(ByteView place, ByteView* stored) {
        return engine_->find(storage::Table::kCurrent, place, stored);
    }
    // Returns: empty: there is no such row.
    async::Task<Result<Bytes>> load(storage::Table table, Bytes key);
    // Runs `work` over the state of this moment, on any thread.
    async::Task<Status> read(ViewWork work);

    // ---- upkeep ----

    enum class Care : std::uint8_t { kPersist, kCompact };
    async::Task<Status> care(Care what);
    void cancel_compaction();
    // Lets the log go as far as the engine is durable. About once a second.
    void tend();
    // Frees the log of a slice that does not serve. It counts as damaged from then on.
    async::Task<void> give_up_log();
    // Of the kind `memory`; else 0.
    [[nodiscard]] std::uint64_t memory_bytes() const;
    [[nodiscard]] Usage usage();
    // Rows that were read from the disk since the last call.
    std::uint64_t take_cold_read_count();

private:
    struct Pending {
        Bytes entry;
        Told told;
    };

    void on_durable(Index last) override;
    void on_log_failed(const Status& why) override;
    async::Task<void> apply_durable();
    async::Task<Status> prefetch(std::size_t count);
    Result<Verdict> apply_next(ByteView bytes);
    async::Task<Status> commit();
    void tell_pending();
    async::Task<Status> open_engine(ShardDescription description);
    async::Task<Status> close_engine();
    async::Task<Status> recreate(RingHandle ring, std::string keyspace);
    async::Task<Status> settle_doubts();
    async::Task<Status> mark_unsynced();
    [[nodiscard]] std::string path_of(std::string_view name) const;
    [[nodiscard]] std::string aside_path() const;
    [[nodiscard]] GroupId group() const { return GroupId(id_.value()); }

    Shared& shared_;
    ShardId id_;
    Status health_;
    std::unique_ptr<storage::Engine> engine_;
    std::optional<State> state_;
    std::unique_ptr<async::Gate> users_;  // of the engine
    std::deque<Pending> pending_;         // the entries behind applied_
    std::size_t pending_bytes_ = 0;
    std::uint64_t taken_cold_read_count_ = 0;  // of this engine
    Index applied_;
    Index durable_;
    Index replayed_;  // the last entry that the log has shown
    Index gap_;
    Epoch followed_;
    MonotonicTime forgetful_until_;
    bool is_unmade_ = true;
    bool was_lost_ = false;  // an earlier slice in this place has answered requests
    bool takes_entries_ = false;
    bool is_stopping_ = false;
    bool is_applying_ = false;
    bool is_out_of_room_ = false;
};

}  // namespace kvstore::replication::slices
