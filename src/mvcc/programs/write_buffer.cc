#include "mvcc/programs/write_buffer.h"

#include "base/assert.h"
#include "mvcc/page_key.h"

namespace kvstore::mvcc {
namespace {

// Beyond these, a key's writes merge even if watchers then miss an event.
constexpr std::size_t kUnmergedWritesMax = 10'000;
constexpr std::size_t kUnmergedBytesMax = 2U << 20U;

// The shard must see each header that has pages, so that it writes their drop marker.
bool can_replace(const OwnedState& earlier, const OwnedState& later) {
    const std::uint64_t id = pages_id_of(earlier.record());
    return id == 0 || id == pages_id_of(later.record());
}

}  // namespace

WriteBuffer::Entry& WriteBuffer::add(ByteView key, const Record* base, bool was_read) {
    Entry& entry = entries_.emplace_back();
    entry.key.assign(key);
    entry.was_read = was_read;
    if (base != nullptr) {
        entry.base.assign(*base);
    }
    const bool is_new = index_.emplace(entry.key, &entry).second;
    KVSTORE_ASSERT(is_new);
    recent_ = &entry;
    read_bytes_ += sizeof(Entry) + key.size() + entry.base.value.size();
    return entry;
}

const OwnedState& WriteBuffer::state_of(const Entry& entry) const {
    static const OwnedState kAbsent;
    if (const Write* const last = last_write(entry)) {
        return last->state;
    }
    return has_erased_all() ? kAbsent : entry.base;
}

WriteBuffer::Write& WriteBuffer::write(Entry& entry,
                                       OwnedState state,
                                       Change::Cause cause,
                                       bool wants_merge) {
    Write* last = last_write(entry);
    const bool is_crowded =
        writes_.size() > kUnmergedWritesMax || written_bytes_ > kUnmergedBytesMax;
    if (last != nullptr && (wants_merge || is_crowded) && can_replace(last->state, state)) {
        written_bytes_ -= last->state.value.size();
        if (last->program != program_) {
            Bytes value = std::move(last->state.value);
            last->state.value.clear();
            replaced_.emplace_back(*last).state.value = std::move(value);
        }
    } else {
        last = &writes_.emplace_back();
        last->entry = &entry;
        last->previous = std::exchange(entry.last, last);
        last->number = writes_.size() - 1;
        written_bytes_ += sizeof(Write) + entry.key.size();
    }
    written_bytes_ += state.value.size();
    last->state = std::move(state);
    last->cause = cause;
    last->is_header = false;
    last->program = program_;
    return *last;
}

void WriteBuffer::erase_all() {
    const std::size_t number = writes_.size();
    writes_.emplace_back().number = number;
    live_from_ = writes_.size();
    written_bytes_ += sizeof(Write);
}

void WriteBuffer::begin_program() {
    ++program_;
    savepoint_ = {
        .write_count = writes_.size(), .written_bytes = written_bytes_, .live_from = live_from_};
    replaced_.clear();
}

void WriteBuffer::roll_back() {
    for (; writes_.size() > savepoint_.write_count; writes_.pop_back()) {
        if (Entry* const entry = writes_.back().entry) {
            entry->last = writes_.back().previous;
        }
    }
    for (Write& earlier : replaced_) {
        const std::size_t number = earlier.number;
        writes_[number] = std::move(earlier);
    }
    replaced_.clear();
    written_bytes_ = savepoint_.written_bytes;
    live_from_ = savepoint_.live_from;
}

}  // namespace kvstore::mvcc
