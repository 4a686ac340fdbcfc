// Decides which rows are in memory: evicts above the budget, and reads all back where they fit.
//
//                  over budget            the files have all that was listed
//         kWhole ---------------> kLeaving ---------------> kPartial
//            ^                                               |    ^
//            |          the last row is read       much room |    | too little
//            +-------------------- kFilling <----------------+----+
//
// An engine opens in kFilling.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "async/sync.h"
#include "env/env.h"
#include "storage/memory/table_set.h"
#include "storage/sorted/sorted_files.h"
#include "storage/tiered/internal/changes.h"
#include "storage/tiered/internal/shared_memory.h"

namespace kvstore::storage::tiered {

enum class Stage : std::uint8_t {
    kWhole,    // every row is in memory, and changes are listed
    kLeaving,  // the same, but changes are copied, as in the next two
    kPartial,  // memory holds kMeta, and the changed and the used rows of kCurrent
    kFilling,  // memory holds at least the changed rows of every table
};

// Lifetime    Owned by its engine, like its parts. close() before destruction.
// Runs on     The engine's core.
// Invariants  a key of kCurrent that memory lacks is as in the files, unless Changes calls it
//             absent or its table cleared
class Residence {
public:
    struct Parts {
        memory::TableSet& tables;
        Changes& changes;
        MemoryShare& share;
    };

    Residence(env::Env& env, Parts parts);

    // Until then it stays whole. With `is_loaded`, the tables hold what the files hold.
    void attach(sorted::SortedFiles* files, bool is_loaded);
    // Reads kMeta, and about `bytes_max` of the rest. The remainder follows after `delay`.
    // Errors: kCorruption, kIoError: of kMeta, or of any table where `bytes_max` is no limit.
    async::Task<Status> open(std::uint64_t bytes_max, Duration delay);
    async::Task<void> close() { return gate_.close(); }

    [[nodiscard]] Stage stage() const { return stage_; }
    // Rows that were read from the files may be brought while this has not changed.
    [[nodiscard]] std::uint64_t epoch() const { return epoch_; }
    // After a flush.
    void begin_epoch() { ++epoch_; }
    void note_clear();
    void hold(bool is_held) { is_held_ = is_held; }
    [[nodiscard]] bool is_held() const { return is_held_; }

    // Puts a row of the files into kCurrent. Requires: memory lacks it, and it is not absent.
    ByteView bring(ByteView key, ByteView value);
    // The same for several, whose keys rise.
    void bring_all(std::span<const memory::MemoryTable::Row> rows);
    // How often eviction has come round to the first key.
    [[nodiscard]] std::uint64_t hand_rounds() const { return hand_rounds_; }
    void note_put() { ++added_count_; }
    // Reports the engine's sizes, and acts on the budget. It may evict any row that is not changed.
    void adjust();
    // The same in a later turn.
    void adjust_later();
    // Now and then.
    void tend();
    // A read has blocked the core. While filling, about as much time goes into that.
    void note_blocking_read();

    enum class Pieces : std::uint8_t { kLeftOut, kShown };  // of history, and the ledger
    // Requires: the tables are not whole.
    [[nodiscard]] std::unique_ptr<View> view(sorted::Use use, Pieces pieces);

    // Of sources that read whole tables.
    [[nodiscard]] std::uint64_t* side_bytes() { return &side_bytes_; }
    [[nodiscard]] std::uint64_t side_size() const { return side_bytes_; }

private:
    // Rows that follow each other, each as a key and a value behind their lengths.
    struct FillStep {
        std::size_t table = 0;
        Bytes from;
        std::uint64_t epoch = 0;
        Bytes rows;
        bool has_more = false;
        Bytes next;

        Status read(const View& view, std::size_t bytes_max);
    };

    void enter(Stage stage);
    void report();
    [[nodiscard]] std::uint64_t excess(std::uint64_t percent) const;
    std::uint64_t evict(std::uint64_t bytes, std::size_t looks_max);
    async::Task<void> trim();
    async::Task<void> adjust_soon();
    async::Task<void> collect();
    [[nodiscard]] bool is_fragmented() const;
    async::Task<void> defragment();

    void stop_filling();
    [[nodiscard]] FillStep next_step() const;
    async::Task<Status> fill_step(std::size_t bytes_max);
    void take(const FillStep& step);
    void give_up_filling(const Status& why);
    async::Task<void> fill_in_background(Duration delay = {});

    env::Env& env_;
    memory::TableSet& tables_;
    Changes& changes_;
    MemoryShare& share_;
    sorted::SortedFiles* files_ = nullptr;

    Stage stage_ = Stage::kWhole;
    std::uint64_t epoch_ = 0;
    bool is_held_ = false;
    std::uint64_t side_bytes_ = 0;

    Bytes hand_;  // the key of kCurrent at which eviction goes on
    std::uint64_t hand_rounds_ = 0;
    std::size_t added_count_ = 0;  // rows since the last eviction

    std::size_t fill_table_ = 0;
    Bytes fill_from_;
    std::uint64_t filled_bytes_ = 0;
    std::uint64_t blocking_count_ = 0;
    // In calls of tend(). It doubles with each fill that finds too little room.
    std::uint64_t fill_pause_ = 1;
    std::uint64_t fill_wait_ = 0;
    bool has_met_damage_ = false;

    bool is_filling_ = false;
    bool is_trimming_ = false;
    bool is_adjust_due_ = false;
    bool is_collecting_ = false;
    bool is_defragmenting_ = false;
    async::Gate gate_;
};

}  // namespace kvstore::storage::tiered
