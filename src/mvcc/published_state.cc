#include "mvcc/published_state.h"

#include "mvcc/planted_bugs.h"
#include "mvcc/record_reader.h"

namespace kvstore::mvcc {

storage::Lookup PublishedState::find(storage::PointReader& rows,
                                     ByteView key,
                                     Bytes* stored,
                                     Record* record) const {
    const std::uint64_t word = word_.load(std::memory_order_acquire);
    const Revision cleared_below(cleared_below_.load(std::memory_order_acquire));
    if (has_locks_.load(std::memory_order_acquire)) [[unlikely]] {
        const LockFilter::Place place(key);
        if ((locks_[place.word()].load(std::memory_order_acquire) & place.bit()) != 0) {
            return storage::Lookup::kMustWait;
        }
    }
    const storage::Lookup found = rows.find(key, stored);
    // The reader's loads acquire, so one that saw a row of a command sees its odd word here.
    const bool is_whole = word % 2 == 0 && word_.load(std::memory_order_acquire) == word;
    if (!is_whole && !planted_bug(bugs::kCoreIgnoresOddWord)) {
        return storage::Lookup::kMustWait;
    }
    if (found != storage::Lookup::kFound) {
        return found;
    }
    const std::optional<Record> decoded = decode_record(*stored);
    if (!decoded) {
        return storage::Lookup::kMustWait;
    }
    if (is_flushed(*decoded, cleared_below)) {
        return storage::Lookup::kAbsent;
    }
    *record = *decoded;
    return storage::Lookup::kFound;
}

void PublishedState::set_locks(const LockFilter* locks) {
    for (std::size_t i = 0; locks != nullptr && i < locks_.size(); ++i) {
        store_if_changed(locks_[i], locks->words[i]);
    }
    store_if_changed(has_locks_, locks != nullptr);
}

void PublishedState::hide_rows() {
    word_.fetch_or(1);
}

// The bound falls again when the sweep is done. The higher one then hides no row.
void PublishedState::show_rows(Revision cleared_below) {
    if (word_.load(std::memory_order_relaxed) % 2 != 0) {
        cleared_below_.store(cleared_below.value(), std::memory_order_release);
        word_.fetch_add(1);
    }
}

}  // namespace kvstore::mvcc
