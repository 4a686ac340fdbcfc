#include "mvcc/programs/write_buffer.h"

#include <span>
#include <utility>

#include "base/assert.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/field_timers.h"

namespace kvstore::mvcc {
namespace {

// Beyond these, a key's writes merge even if watchers then miss an event.
constexpr std::size_t kUnmergedWritesMax = 10'000;
constexpr std::size_t kUnmergedBytesMax = 2U << 20U;

// A replica may have to copy a patched value for each revision, so this part of it counts as written.
constexpr std::size_t kPatchedValueDivisor = 32;

// A base of this size gets a buffer of its own, so that a patch needs no second copy.
constexpr std::size_t kLargeBaseBytesMin = 4U << 10U;

// The shard must see each header that has pages, so that it writes their drop marker.
bool can_replace(const std::optional<Record>& earlier, const Record* head, ByteView value) {
    const std::uint64_t id = earlier ? pages_id_of(*earlier) : 0;
    if (id == 0 || head == nullptr) {
        return id == 0;
    }
    Record later = *head;
    later.value = value;
    return id == pages_id_of(later);
}

// A short value lies inside its string, so it has moved with it.
void view_own_value(WriteBuffer::Write& write) {
    if (write.record) {
        write.record->value = write.value;
    }
}

}  // namespace

std::uint64_t WriteBuffer::Entry::first_renewed_ms(std::uint64_t date_ms) const {
    const std::uint64_t first_ms = base && last != nullptr ? field_deadline_of(*base) : 0;
    if (first_ms == 0) {
        return 0;
    }
    // A hash that is deleted and written again, or replaced, reports no renewal of its own.
    const bool has_other_first = last->record && field_deadline_of(*last->record) != first_ms;
    return first_ms > date_ms && has_other_first ? first_ms : renewed_deadline_ms;
}

WriteBuffer::Entry& WriteBuffer::add(const HashedKey& key) {
    HashedKey own = key;
    own.bytes = memory_.copy(key.bytes);
    Entry& entry = entries_.emplace_back();
    entry.key = own.bytes;
    const bool is_new = index_.try_emplace(own, &entry).second;
    KVSTORE_ASSERT(is_new);
    read_bytes_ += sizeof(Entry) + own.bytes.size();
    return entry;
}

void WriteBuffer::set_base(Entry& entry, const Record* base) {
    KVSTORE_ASSERT(!entry.was_read);
    entry.was_read = true;
    if (base == nullptr) {
        return;
    }
    // The condition on a record that is not applied yet is a hash of its value.
    const bool is_large = base->value.size() >= kLargeBaseBytesMin &&
                          base->kind == ValueKind::kString && base->mod_revision != Revision();
    entry.base.emplace(*base).value =
        is_large ? ByteView(large_bases_[&entry] = base->value) : memory_.copy(base->value);
    read_bytes_ += base->value.size();
}

Bytes* WriteBuffer::find_patchable(const Entry& entry, Write* previous) {
    if (previous != nullptr) {
        return previous->patch != nullptr ? &previous->value : nullptr;
    }
    const auto found = large_bases_.find(&entry);
    return found != large_bases_.end() ? &found->second : nullptr;
}

bool WriteBuffer::is_crowded() const {
    return write_count_ > kUnmergedWritesMax || written_bytes_ > kUnmergedBytesMax;
}

std::optional<Bytes> WriteBuffer::take_replaceable_string(Entry& entry) {
    Write* const last = last_write(entry);
    if (last == nullptr || !is_crowded() || last->program != program_ || last->patch != nullptr ||
        !last->record || last->record->kind != ValueKind::kString) {
        return std::nullopt;
    }
    written_bytes_ -= last->value.size();
    last->record->value = {};
    return std::exchange(last->value, {});
}

WriteBuffer::Write& WriteBuffer::add_write(Entry& entry) {
    Write& write = writes_.emplace_back();
    write.entry = &entry;
    write.previous = std::exchange(entry.last, &write);
    write.begins_revision = write_count_ == revision_from_ && write_count_ > 0;
    write.number = write_count_++;
    written_bytes_ += sizeof(Write) + entry.key.size();
    return write;
}

bool WriteBuffer::patch(Entry& entry,
                        const Record& head,
                        storage::Splices splices,
                        Change::Cause cause) {
    if (is_crowded()) {
        return false;
    }
    const Record* const old = record_of(entry);
    KVSTORE_ASSERT(old != nullptr && old->kind == ValueKind::kString);
    KVSTORE_ASSERT(storage::keeps_offsets(splices, old->value.size()));
    std::pmr::polymorphic_allocator<> allocator(&memory_);
    const std::size_t count = splices.size();
    const std::span kept(allocator.allocate_object<storage::Splice>(2 * count), 2 * count);
    for (std::size_t i = 0; i < count; ++i) {
        const storage::Splice& splice = splices[i];
        const ByteView removed = old->value.substr(splice.offset, splice.size);
        kept[i] = {
            .offset = splice.offset, .size = splice.size, .bytes = memory_.copy(splice.bytes)};
        kept[count + i] = {
            .offset = splice.offset, .size = splice.bytes.size(), .bytes = memory_.copy(removed)};
        written_bytes_ += sizeof(splice) + splice.bytes.size();
        read_bytes_ += sizeof(splice) + splice.size;
    }
    Write* const last = last_write(entry);
    Bytes* const taken = find_patchable(entry, last);
    const Patch* const patch =
        allocator.new_object<Patch>(Patch{.splices = kept.first(count),
                                          .undo = kept.last(count),
                                          .old_size = old->value.size(),
                                          .has_taken_value = taken != nullptr});
    const bool is_first_of_revision = last == nullptr || !is_in_last_revision(*last);
    written_bytes_ += is_first_of_revision ? patch->old_size / kPatchedValueDivisor : 0;
    read_bytes_ += patch->has_taken_value ? 0 : patch->old_size;

    Write& write = add_write(entry);
    if (taken != nullptr) {
        write.value = std::exchange(*taken, {});
        (last != nullptr ? last->record : entry.base)->value = {};
        entry.is_watched = entry.is_watched || last == nullptr;
    } else {
        write.value = old->value;
    }
    storage::apply_splices(patch->splices, write.value);
    write.record = head;
    view_own_value(write);
    write.patch = patch;
    write.cause = cause;
    write.program = program_;
    return true;
}

WriteBuffer::Write& WriteBuffer::write(
    Entry& entry, const Record* head, Bytes&& value, Change::Cause cause, bool wants_merge) {
    Write* last = last_write(entry);
    has_written_collection_ =
        has_written_collection_ || (head != nullptr && head->kind != ValueKind::kString);
    if (last != nullptr && (wants_merge || is_crowded()) && is_in_last_revision(*last) &&
        last->patch == nullptr && can_replace(last->record, head, value)) {
        written_bytes_ -= last->value.size();
        // It is moved out, since assigning a short value would keep the memory of a long one.
        Bytes earlier = std::exchange(last->value, {});
        if (last->program != program_) {
            replaced_.emplace_back(*last).value = std::move(earlier);
        }
    } else {
        last = &add_write(entry);
    }
    written_bytes_ += value.size();
    last->record = head != nullptr ? std::optional(*head) : std::nullopt;
    last->value = std::move(value);
    view_own_value(*last);
    last->cause = cause;
    last->is_header = false;
    last->program = program_;
    return *last;
}

void WriteBuffer::erase_all() {
    writes_.emplace_back().number = write_count_++;
    live_from_ = write_count_;
    written_bytes_ += sizeof(Write);
}

void WriteBuffer::begin_program() {
    if (has_ended_revision()) {
        revision_from_ = write_count_;
    }
    has_written_collection_ = false;
    ++program_;
    savepoint_ = {
        .write_count = write_count_, .written_bytes = written_bytes_, .live_from = live_from_};
    replaced_.clear();
}

std::vector<const WriteBuffer::Entry*> WriteBuffer::entries_of_program() const {
    std::vector<const Entry*> written;
    written.reserve(replaced_.size() + write_count_ - savepoint_.write_count);
    for (const Write& write : replaced_) {
        written.push_back(write.entry);
    }
    for (std::size_t i = savepoint_.write_count; i < write_count_; ++i) {
        written.push_back(writes_[i].entry);
    }
    return written;
}

void WriteBuffer::roll_back() {
    for (; write_count_ > savepoint_.write_count; --write_count_) {
        Write& write = writes_.back();
        if (write.entry != nullptr) {
            write.entry->last = write.previous;
        }
        if (const Patch* const patch = write.patch; patch != nullptr && patch->has_taken_value) {
            storage::apply_splices(patch->undo, write.value);
            Write* const previous = write.previous;
            Bytes& value = *find_patchable(*write.entry, previous) = std::move(write.value);
            (previous != nullptr ? previous->record : write.entry->base)->value = value;
        }
        writes_.pop_back();
    }
    for (Write& earlier : replaced_) {
        const std::size_t number = earlier.number;
        view_own_value(writes_[number] = std::move(earlier));
    }
    replaced_.clear();
    written_bytes_ = savepoint_.written_bytes;
    live_from_ = savepoint_.live_from;
}

}  // namespace kvstore::mvcc
