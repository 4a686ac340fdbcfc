// One table in memory: entries in an arena, refs to them in key order and, where point
// reads go, in a hash.
//
// A new value is a new entry whose ref takes the old one's place in hash and tree; the old entry is
// freed when the epoch in which it was unlinked is over. Only overwrite() and patch() change an
// entry in place.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/status.h"
#include "storage/engine.h"
#include "storage/hint_ring.h"
#include "storage/memory/arena.h"
#include "storage/memory/entry.h"
#include "storage/memory/epoch.h"
#include "storage/memory/hash_index.h"
#include "storage/memory/ordered_index.h"
#include "storage/memory/overwrite_counters.h"
#include "storage/splice.h"

namespace kvstore::storage::memory {

// Lifetime    Shared by the engine and by snapshots that still read it; ends before the
//             EpochDomain, and after the last reader inside it has left.
// Runs on     One core, but for the functions "from any core".
// Invariants  tree and hash hold the same refs
//             found_ and guesses_ name no retired entry
class MemoryTable {
public:
    // A place in the table. Any write to the table ends it.
    class Cursor {
    public:
        explicit Cursor(const MemoryTable* table) : table_(table) {}

        // To the first entry at or after `key`.
        void seek(ByteView key) { arrive(table_->tree_.lower_bound(key), Way::kForward); }
        // To the last entry before `key`.
        void seek_before(ByteView key) { arrive(table_->tree_.before(key), Way::kBackward); }
        void seek_to_last() { arrive(table_->tree_.last(), Way::kBackward); }

        // Requires: valid().
        void next();
        void previous();

        [[nodiscard]] bool valid() const { return place_.leaf != nullptr; }
        [[nodiscard]] ByteView key() const;
        [[nodiscard]] ByteView value() const;
        [[nodiscard]] const Entry& entry() const { return entry_; }

    private:
        enum class Way : std::uint8_t { kForward, kBackward };
        void arrive(OrderedIndex::Place place, Way way);

        const MemoryTable* table_;
        OrderedIndex::Place place_;
        Entry entry_;
    };

    enum class Access : std::uint8_t { kOrdered, kHashedAndOrdered };

    // Both last until the next reclaim().
    struct Written {
        Entry entry;
        std::optional<Entry> replaced;
    };

    MemoryTable(EpochDomain* epochs, Access access, std::uint64_t hash_seed);
    MemoryTable(const MemoryTable&) = delete;
    MemoryTable& operator=(const MemoryTable&) = delete;
    ~MemoryTable();

    // `*value` stays until it is overwritten, or until the reclaim() after its entry has gone.
    bool find(ByteView key, ByteView* value) const;
    // The same; notes the use, and goes on with hints.
    bool find(ByteView key, ByteView* value) { return look_up(key) && use_found(value); }
    // A faster find() of the next key of hint_all(). After false, find() has the answer.
    [[gnu::always_inline]] bool find_hinted(ByteView key, ByteView* value) {
        if (next_guess_ >= kRunKeysMax || guesses_[next_guess_] == kNullRef) {
            return false;
        }
        const Ref guess = guesses_[next_guess_];
        const Entry entry = read_entry(arena_.address(guess));
        if (!are_equal(entry.key, key)) {
            return false;
        }
        ++next_guess_;
        found_ = guess;
        found_entry_ = entry;
        return use_found(value);
    }
    // Goes on with hints too.
    [[nodiscard]] std::optional<Entry> find_entry(ByteView key) {
        return look_up(key) ? std::optional(found_entry_) : std::nullopt;
    }
    // As Engine::find_all() and hint_all(). Both require a hashed table.
    void find_all(std::span<const ByteView> keys, std::span<ByteView> values);
    void hint_all(std::span<const ByteView> keys);
    // Copies the value out. Requires: the core's EpochDomain::Reader is inside; a hashed table.
    // Returns: kMustWait if overwrites got in the way several times.
    Lookup find_from_any_core(ByteView key, Bytes* value) const;
    // As hint(), with the reader's own ring, and its step for each find. Both require the same.
    void hint_from_any_core(ByteView key, HintRing& hinted) const;
    void advance_hints_from_any_core(HintRing& hinted) const;
    // Fetches what finding or putting `key` will touch. Each hint, find and put takes the oldest
    // hint one step further, so that a batch's hints overlap.
    void hint(ByteView key);

    // Returns: whether the key is new.
    bool put(ByteView key, ByteView head, ByteView tail) {
        return !write(key, head, tail).replaced.has_value();
    }
    Written write(ByteView key, ByteView head, ByteView tail);
    // Whether the entry that was found last is that of `key`.
    [[nodiscard, gnu::always_inline]] bool has_found(ByteView key) const {
        return found_ != kNullRef && are_equal(found_entry_.key, key);
    }
    // The same, and whether it suits a value of `size`.
    [[nodiscard, gnu::always_inline]] bool can_overwrite(ByteView key, std::size_t size) const {
        static_assert(Arena::kSlotSizeMax <= kTwoByteSizeMax);
        if (!has_found(key)) {
            return false;
        }
        const std::size_t old_size = found_entry_.value.size();
        if (size == old_size) {
            return true;
        }
        return arena_.suits(found_, entry_bytes(key.size(), size)) &&
               (old_size > kOneByteSizeMax) == (size > kOneByteSizeMax);
    }
    // Requires of these two: can_overwrite() has just allowed it.
    [[nodiscard]] const Entry& found_entry() const { return found_entry_; }
    [[gnu::always_inline]] void overwrite(ByteView head, ByteView tail) {
        const Ref ref = found_;
        KVSTORE_ASSERT(ref != kNullRef);
        found_entry_ = found_entry_.with_value_size(head.size() + tail.size());
        overwrites_.begin_write(ref);
        overwrite_value(found_entry_.key, head, tail);
        overwrites_.end_write(ref);
    }
    // As those of Engine. patch() changes the entry that was found last.
    [[nodiscard]] bool can_patch(ByteView key, std::size_t size) const;
    void patch(ByteView head, Splices splices);
    // As put(), faster, for keys in rising order into a table that has none after them. Point reads
    // see them after end_append(). They do not count as used.
    void append(ByteView key, ByteView value);
    [[nodiscard]] bool is_after_all(ByteView key) const { return tree_.is_after_all(key); }
    void end_append();
    struct Row {
        ByteView key;
        ByteView value;
    };
    // As write() for each, and faster. Requires: it is hashed; the keys rise and are not there.
    void add_all(std::span<const Row> rows);
    // Returns: whether the key was there.
    bool erase(ByteView key) { return take(key).has_value(); }
    // The same. The entry lasts until the next reclaim().
    std::optional<Entry> take(ByteView key);
    void erase_range(ByteView from, ByteView to);

    // Frees what no reader can see any more.
    void reclaim(std::uint64_t safe_epoch);
    [[nodiscard]] bool has_retired() const { return !retired_.empty(); }
    [[nodiscard]] std::size_t retired_bytes() const { return retired_bytes_; }

    // Moves entries out of sparse pages, beginning at `from`, at most `count_max` of them looked
    // at. Returns: where to go on; nullopt when the whole table was walked.
    std::optional<Bytes> move_entries(ByteView from, std::size_t count_max);
    Arena& arena() { return arena_; }

    // Lets go of one block of memory. Nothing but this and the destructor may follow.
    // Returns: whether there is more.
    bool dismantle_step() { return arena_.dismantle_step(); }

    [[nodiscard]] std::uint64_t key_count() const { return tree_.key_count(); }
    [[nodiscard]] std::uint64_t memory_bytes() const;
    // The part of that which the rows need now.
    [[nodiscard]] std::uint64_t used_bytes() const;
    [[nodiscard]] double fill() const { return arena_.fill(); }
    [[nodiscard]] Access access() const {
        return hash_.has_value() ? Access::kHashedAndOrdered : Access::kOrdered;
    }

    // Looks at `count_max` entries from `from` on.
    // Returns: where to go on; nullopt at the end.
    // Errors:  kCorruption: entries out of order, or the hash does not lead to one of them.
    [[nodiscard]] Result<std::optional<Bytes>> verify_some(ByteView from,
                                                           std::size_t count_max) const;
    // Aborts where tree, hash and arena disagree.
    void check() const;

private:
    struct Retired {
        std::uint64_t epoch;
        Ref ref;
        std::uint32_t bytes;
    };

    struct Appended {
        std::uint64_t hash;
        Ref ref;
    };

    // Sets found_ and found_entry_. Returns: whether the key is there.
    bool look_up(ByteView key);
    bool use_found(ByteView* value) const {
        found_entry_.note_use();
        *value = found_entry_.value;
        return true;
    }
    [[nodiscard]] Ref find_ref(ByteView key) const;
    Written write_hashed(ByteView key, ByteView head, ByteView tail);
    Arena::Blob new_entry(ByteView key, ByteView head, ByteView tail, std::uint8_t marks);
    Entry retire(Ref ref);

    EpochDomain* epochs_;
    Arena arena_;
    OrderedIndex tree_;
    std::optional<HashIndex> hash_;
    // In the order of their epochs.
    std::deque<Retired> retired_;
    std::size_t retired_bytes_ = 0;
    // In tree and arena, not yet in the hash.
    std::deque<Appended> appended_;
    HintRing hinted_;
    Ref found_ = kNullRef;  // by the last look_up()
    Entry found_entry_;
    std::array<Ref, kRunKeysMax> guesses_{};  // of the last hint_all(); they end at the array's end
    std::size_t next_guess_ = kRunKeysMax;
    OverwriteCounters overwrites_;
};

}  // namespace kvstore::storage::memory
