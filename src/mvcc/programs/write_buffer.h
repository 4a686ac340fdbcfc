// The state of a workspace: each key as it was read, and the writes in their order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory_resource>
#include <optional>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "base/bytes.h"
#include "base/coding.h"
#include "mvcc/change.h"
#include "mvcc/programs/block_memory.h"
#include "mvcc/programs/hashed_key.h"
#include "mvcc/record.h"
#include "storage/splice.h"

namespace kvstore::mvcc {

// Entries and writes never move. A key and its base last as long as the buffer, unless a patch
// takes the base's value. A written value lasts until its key is written again.
class WriteBuffer {
public:
    struct Entry;
    // How a write has changed the value before it. The views last as long as the buffer.
    struct Patch {
        storage::Splices splices;
        storage::Splices undo;  // lead back from the new value
        std::size_t old_size = 0;
        // It has changed the value of the patch before it, or a large base, in place. That record
        // has no value then.
        bool has_taken_value = false;
    };
    struct Write {
        Entry* entry = nullptr;  // null: deletes all keys
        Write* previous = nullptr;
        std::optional<Record> record;  // views `value`; nullopt: the key is deleted
        Bytes value;
        const Patch* patch = nullptr;  // null: it has written a whole value
        Change::Cause cause = Change::Cause::kNone;
        bool is_header = false;  // of a command on a collection
        bool begins_revision = false;
        std::size_t number = 0;     // among all writes
        std::uint64_t program = 0;  // that changed it last
    };
    struct Entry {
        // The earliest deadline of a field that the writes may have renewed; 0: none. `date_ms` is
        // the time of their program.
        [[nodiscard]] std::uint64_t first_renewed_ms(std::uint64_t date_ms) const;

        ByteView key;
        std::optional<Record> base;
        bool was_read = false;    // the base is known
        bool is_watched = false;  // only the base's revision can confirm it
        Write* last = nullptr;
        std::uint64_t renewed_deadline_ms = 0;  // see Workspace::note_renewal(); 0: none
    };

    explicit WriteBuffer(std::size_t expected_keys) { index_.reserve(expected_keys); }

    // Null: neither read nor written.
    [[nodiscard]] Entry* find(const HashedKey& key) const {
        const auto found = index_.find(key);
        return found != index_.end() ? found->second : nullptr;
    }
    // Requires: the key has none.
    Entry& add(const HashedKey& key);
    // `base` is null for an absent key. Requires: it was not read before.
    void set_base(Entry& entry, const Record* base);
    // Null: it was not written, and the base counts.
    [[nodiscard]] Write* last_write(const Entry& entry) const {
        return entry.last != nullptr && entry.last->number >= live_from_ ? entry.last : nullptr;
    }
    // Null: the key is absent.
    [[nodiscard]] const Record* record_of(const Entry& entry) const {
        const Write* const last = last_write(entry);
        const std::optional<Record>& record = last != nullptr ? last->record : entry.base;
        return record && (last != nullptr || !has_erased_all()) ? &*record : nullptr;
    }
    // Whether the view of the key's value lasts until the program ends, also if that writes the key.
    // Requires: the value is not a string.
    [[nodiscard]] bool has_lasting_value(const Entry& entry) const {
        // An earlier program's value is kept for roll_back(). A short one would move with its string.
        return entry.last == nullptr ||
               (entry.last->program != program_ && entry.last->value.size() > sizeof(Bytes));
    }

    // `head` gives all of the record but its value, and is null for a delete.
    // With `wants_merge`, it replaces the key's last write where that loses nothing but an event.
    Write& write(
        Entry& entry, const Record* head, Bytes&& value, Change::Cause cause, bool wants_merge);
    // As write(), for the key's string with splices. At most the first of several copies the string.
    // Returns: false, with nothing done, if writes have to be merged by now.
    // Requires: the key has a string. The splices do not view it, and keep all offsets.
    bool patch(Entry& entry, const Record& head, storage::Splices splices, Change::Cause cause);
    void erase_all();
    // Moves out the string that this program has written, if the key's next write replaces it.
    // Requires: a write() that wants to merge follows then, or roll_back().
    [[nodiscard]] std::optional<Bytes> take_replaceable_string(Entry& entry);
    [[nodiscard]] bool has_erased_all() const { return live_from_ > 0; }

    // Whether a later write may replace it.
    [[nodiscard]] bool is_in_last_revision(const Write& write) const {
        return write.number >= revision_from_;
    }

    // A program that has written only strings ends a revision (revision_break.h).
    [[nodiscard]] bool has_ended_revision() const {
        return !has_written_collection_ && write_count_ > savepoint_.write_count;
    }
    void begin_program();
    void roll_back();
    // The keys that were written since begin_program(). Null stands for a delete of all keys.
    [[nodiscard]] std::vector<const Entry*> entries_of_program() const;

    [[nodiscard]] const std::pmr::deque<Entry>& entries() const { return entries_; }
    [[nodiscard]] const std::pmr::deque<Write>& writes() const { return writes_; }
    [[nodiscard]] std::size_t read_bytes() const { return read_bytes_; }
    [[nodiscard]] std::size_t written_bytes() const { return written_bytes_; }

private:
    [[nodiscard]] bool is_crowded() const;
    Write& add_write(Entry& entry);
    // The value of `previous`, or of the base if that is null, which a patch may change in place.
    // Null: it must be copied.
    [[nodiscard]] Bytes* find_patchable(const Entry& entry, Write* previous);

    struct Savepoint {
        std::size_t write_count = 0;
        std::size_t written_bytes = 0;
        std::size_t live_from = 0;
    };

    BlockMemory memory_;
    std::pmr::deque<Entry> entries_{&memory_};
    std::pmr::deque<Write> writes_{&memory_};
    boost::unordered_flat_map<HashedKey, Entry*, HashedKey::Hash> index_;
    boost::unordered_flat_map<const Entry*, Bytes> large_bases_;  // the values of applied strings
    std::size_t write_count_ = 0;    // the size of writes_, which is slow to compute
    std::size_t live_from_ = 0;      // the first write behind the last erase_all()
    std::size_t revision_from_ = 0;  // the first write of the last revision
    std::size_t read_bytes_ = 0;
    std::size_t written_bytes_ = 0;

    std::uint64_t program_ = 0;
    bool has_written_collection_ = false;  // this program
    Savepoint savepoint_;
    std::vector<Write> replaced_;  // writes of earlier programs, as they were at the savepoint
};

}  // namespace kvstore::mvcc
