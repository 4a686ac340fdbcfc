// The state of a workspace: each key as it was read, and the writes in their order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "base/bytes.h"
#include "base/coding.h"
#include "base/hash.h"
#include "mvcc/change.h"
#include "mvcc/programs/workspace.h"

namespace kvstore::mvcc {

struct KeyHash {
    using is_transparent = void;
    using is_avalanching = void;  // NOLINT(readability-identifier-naming): named by Boost
    std::size_t operator()(ByteView key) const { return hash64(key); }
};

// Entries and writes never move, so views of them last until their key is written again.
class WriteBuffer {
public:
    struct Entry;
    struct Write {
        Entry* entry = nullptr;  // null: deletes all keys
        Write* previous = nullptr;
        OwnedState state;
        Change::Cause cause = Change::Cause::kNone;
        bool is_header = false;     // of a command on a collection
        std::size_t number = 0;     // among all writes
        std::uint64_t program = 0;  // that changed it last
    };
    struct Entry {
        Bytes key;
        OwnedState base;
        bool was_read = false;  // the base is known
        bool is_watched = false;
        Write* last = nullptr;
    };

    // Null: neither read nor written.
    [[nodiscard]] Entry* find(ByteView key) const {
        // A command uses its key several times in a row.
        if (recent_ != nullptr && are_equal(recent_->key, key)) {
            return recent_;
        }
        const auto found = index_.find(key);
        return found != index_.end() ? recent_ = found->second : nullptr;
    }
    // Requires: the key has none. `base` is null for an absent or unread key.
    Entry& add(ByteView key, const Record* base, bool was_read);
    // Null: it was not written, and the base counts.
    [[nodiscard]] Write* last_write(const Entry& entry) const {
        return entry.last != nullptr && entry.last->number >= live_from_ ? entry.last : nullptr;
    }
    [[nodiscard]] const OwnedState& state_of(const Entry& entry) const;

    // With `wants_merge`, it replaces the key's last write where that loses nothing but an event.
    Write& write(Entry& entry, OwnedState state, Change::Cause cause, bool wants_merge);
    void erase_all();
    [[nodiscard]] bool has_erased_all() const { return live_from_ > 0; }

    void begin_program();
    void roll_back();

    [[nodiscard]] std::deque<Entry>& entries() { return entries_; }
    [[nodiscard]] const std::deque<Entry>& entries() const { return entries_; }
    [[nodiscard]] const std::deque<Write>& writes() const { return writes_; }
    [[nodiscard]] std::size_t read_bytes() const { return read_bytes_; }
    [[nodiscard]] std::size_t written_bytes() const { return written_bytes_; }

private:
    struct Savepoint {
        std::size_t write_count = 0;
        std::size_t written_bytes = 0;
        std::size_t live_from = 0;
    };

    std::deque<Entry> entries_;
    boost::unordered_flat_map<ByteView, Entry*, KeyHash> index_;
    mutable Entry* recent_ = nullptr;
    std::deque<Write> writes_;
    std::size_t live_from_ = 0;  // the first write behind the last erase_all()
    std::size_t read_bytes_ = 0;
    std::size_t written_bytes_ = 0;

    std::uint64_t program_ = 0;
    Savepoint savepoint_;
    std::vector<Write> replaced_;  // writes of earlier programs, as they were at the savepoint
};

}  // namespace kvstore::mvcc
