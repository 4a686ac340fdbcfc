#include "storage/memory/table.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.h"

namespace kvstore::storage::memory {
namespace {

// A cursor fetches the entries so far ahead of it.
constexpr unsigned kPrefetchDistance = 8;

// So many appended entries wait for their bucket to come.
constexpr std::size_t kAppendedMax = 16;

// A writer that has lost its CPU in the middle of an overwrite is not waited for.
constexpr int kSharedReadTriesMax = 64;
// Nor is a large value copied again and again.
constexpr std::size_t kDiscardedBytesMax = 256U << 10U;

}  // namespace

// ---- cursor ----

void MemoryTable::Cursor::arrive(OrderedIndex::Place place, Way way) {
    place_ = place;
    if (!valid()) {
        return;
    }
    const Leaf& leaf = *place.leaf;
    for (unsigned i = 1; i <= kPrefetchDistance; ++i) {
        if (way == Way::kForward ? place.at + i < leaf.count : place.at >= i) {
            table_->arena_.prefetch(leaf.refs[way == Way::kForward ? place.at + i : place.at - i]);
        }
    }
    entry_ = read_entry(table_->arena_.address(place.ref()));
}

void MemoryTable::Cursor::next() {
    KVSTORE_ASSERT(valid());
    const Leaf* leaf = place_.leaf;
    place_ = table_->tree_.next(place_);
    if (place_.leaf != leaf) {
        arrive(place_, Way::kForward);
        return;
    }
    if (place_.at + kPrefetchDistance < leaf->count) {
        table_->arena_.prefetch(leaf->refs[place_.at + kPrefetchDistance]);
    }
    entry_ = read_entry(table_->arena_.address(place_.ref()));
}

void MemoryTable::Cursor::previous() {
    KVSTORE_ASSERT(valid());
    const Leaf* leaf = place_.leaf;
    place_ = table_->tree_.previous(place_);
    if (place_.leaf != leaf) {
        arrive(place_, Way::kBackward);
        return;
    }
    if (place_.at >= kPrefetchDistance) {
        table_->arena_.prefetch(leaf->refs[place_.at - kPrefetchDistance]);
    }
    entry_ = read_entry(table_->arena_.address(place_.ref()));
}

ByteView MemoryTable::Cursor::key() const {
    KVSTORE_ASSERT(valid());
    return entry_.key;
}

ByteView MemoryTable::Cursor::value() const {
    KVSTORE_ASSERT(valid());
    return entry_.value;
}

// ---- table ----

MemoryTable::MemoryTable(EpochDomain* epochs, Access access, std::uint64_t hash_seed)
    : epochs_(epochs), tree_(&arena_) {
    if (access == Access::kHashedAndOrdered) {
        hash_.emplace(&arena_, hash_seed);
    }
}

MemoryTable::~MemoryTable() = default;

Ref MemoryTable::find_ref(ByteView key) const {
    if (!hash_.has_value()) {
        return tree_.find(key);
    }
    const HashIndex::Place place = hash_->find(hash_->hash(key), key);
    return place.bucket != nullptr ? HashIndex::ref_at(place) : kNullRef;
}

bool MemoryTable::look_up(ByteView key) {
    next_guess_ += next_guess_ < kRunKeysMax ? 1 : 0;  // find_hinted() has tried it
    if (!hinted_.empty()) {
        hash_->prefetch_entries(hinted_.take());
    }
    found_ = find_ref(key);
    if (found_ != kNullRef) {
        found_entry_ = read_entry(arena_.address(found_));
    }
    return found_ != kNullRef;
}

void MemoryTable::hint_all(std::span<const ByteView> keys) {
    KVSTORE_ASSERT(hash_.has_value());
    std::array<HashIndex::Guess, kRunKeysMax> guesses;  // NOLINT(*-member-init): written below
    hash_->guess_all(keys, guesses.data());
    next_guess_ = kRunKeysMax - keys.size();
    for (std::size_t i = 0; i < keys.size(); ++i) {
        guesses_[next_guess_ + i] = guesses[i].ref;
    }
}

void MemoryTable::find_all(std::span<const ByteView> keys, std::span<ByteView> values) {
    KVSTORE_ASSERT(hash_.has_value() && values.size() >= keys.size());
    std::array<HashIndex::Guess, kRunKeysMax> guesses;  // NOLINT(*-member-init): written below
    hash_->guess_all(keys, guesses.data());
    for (std::size_t i = 0; i < keys.size(); ++i) {
        const HashIndex::Guess guess = guesses[i];
        Entry entry = guess.ref != kNullRef ? read_entry(arena_.address(guess.ref)) : Entry();
        if (guess.ref == kNullRef || !are_equal(entry.key, keys[i])) {
            const HashIndex::Place place = hash_->find(guess.hash, keys[i]);
            if (place.bucket == nullptr) {
                values[i] = {};
                continue;
            }
            entry = read_entry(arena_.address(HashIndex::ref_at(place)));
        }
        entry.note_use();
        values[i] = entry.value;
    }
}

bool MemoryTable::find(ByteView key, ByteView* value) const {
    const Ref ref = find_ref(key);
    if (ref != kNullRef) {
        *value = read_entry(arena_.address(ref)).value;
    }
    return ref != kNullRef;
}

Lookup MemoryTable::find_from_any_core(ByteView key, Bytes* value) const {
    KVSTORE_ASSERT(hash_.has_value());
    const Ref ref = hash_->find_from_any_core(hash_->hash(key), key);
    if (ref == kNullRef) {
        return Lookup::kAbsent;
    }
    std::size_t discarded = 0;
    for (int tries = 0; tries < kSharedReadTriesMax && discarded < kDiscardedBytesMax; ++tries) {
        const std::uint32_t began = overwrites_.begin_read(ref);
        const Entry entry = read_entry(arena_.address(ref));
        // Before the copy too: a torn size could reach beyond the entry's page.
        if (overwrites_.is_intact(ref, began)) {
            entry.note_use();
            copy_shared(entry.value, value);
            if (overwrites_.is_intact(ref, began)) {
                return Lookup::kFound;
            }
            discarded += entry.value.size();
        }
    }
    return Lookup::kMustWait;
}

void MemoryTable::hint_from_any_core(ByteView key, HintRing& hinted) const {
    const std::uint64_t hash = hash_->hash(key);
    __builtin_prefetch(hash_->bucket_from_any_core(hash));
    hinted.push(hash);
    if (hinted.full()) {
        advance_hints_from_any_core(hinted);
    }
}

void MemoryTable::advance_hints_from_any_core(HintRing& hinted) const {
    if (!hinted.empty()) {
        hash_->prefetch_entries_from_any_core(hinted.take());
    }
}

void MemoryTable::hint(ByteView key) {
    if (!hash_.has_value()) {
        return;
    }
    const std::uint64_t hash = hash_->hash(key);
    hash_->prefetch(hash);
    hinted_.push(hash);
    if (hinted_.full()) {
        hash_->prefetch_entries(hinted_.take());
    }
}

Arena::Blob MemoryTable::new_entry(ByteView key, ByteView head, ByteView tail, std::uint8_t marks) {
    const Arena::Blob blob = arena_.allocate(entry_bytes(key.size(), head.size() + tail.size()));
    write_entry(blob.data, key, head, tail, marks);
    return blob;
}

MemoryTable::Written MemoryTable::write(ByteView key, ByteView head, ByteView tail) {
    if (hash_.has_value()) {
        return write_hashed(key, head, tail);
    }
    const Arena::Blob blob = new_entry(key, head, tail, kUsedMark);
    // The caller's key may lie in the entry that is replaced; ours stays.
    const Entry entry = read_entry(blob.data);
    const Ref old = tree_.insert_or_replace(entry.key, blob.ref);
    return {entry, old != kNullRef ? std::optional(retire(old)) : std::nullopt};
}

// Waits for memory once rather than four times: the bucket comes while the tree is descended, leaf
// and old entry come while the new entry is written.
MemoryTable::Written MemoryTable::write_hashed(ByteView key, ByteView head, ByteView tail) {
    if (!hinted_.empty()) {
        hash_->prefetch_entries(hinted_.take());
    }
    const std::uint64_t hash = hash_->hash(key);
    hash_->prefetch(hash);
    OrderedIndex::Approach approach;
    tree_.approach(key, approach);
    // Most writes have just looked their key up.
    if (found_ == kNullRef || !are_equal(found_entry_.key, key)) {
        hash_->prefetch_entries(hash);
    }
    const Arena::Blob entry = new_entry(key, head, tail, kUsedMark);
    const HashIndex::Place place = hash_->find(hash, key);
    if (place.bucket == nullptr) {
        hash_->insert(hash, entry.ref);
        tree_.insert(approach, key, entry.ref);
        return {read_entry(entry.data), std::nullopt};
    }
    const Ref old = HashIndex::ref_at(place);
    HashIndex::replace(place, entry.ref);
    OrderedIndex::replace(approach, old, entry.ref);
    return {read_entry(entry.data), retire(old)};
}

bool MemoryTable::can_patch(ByteView key, std::size_t size) const {
    const std::size_t old_size = found_entry_.value.size();
    return has_found(key) &&
           (size == old_size || (size > old_size && varint_bytes(size) == varint_bytes(old_size) &&
                                 arena_.can_grow(found_, entry_bytes(key.size(), size))));
}

void MemoryTable::patch(ByteView head, Splices splices) {
    const Entry old = found_entry_;
    const std::size_t size = size_after(old.value.size(), splices);
    KVSTORE_ASSERT(can_patch(old.key, size));
    KVSTORE_ASSERT(head.size() <= old.value.size());
    KVSTORE_ASSERT(keeps_offsets(splices, old.value.size() - head.size()));
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast,*-data-usage): the arena is writable
    char* const marks = const_cast<char*>(old.key.data()) - 1;
    overwrites_.begin_write(found_);
    if (size != old.value.size()) {
        arena_.grow(found_, entry_bytes(old.key.size(), size));
        found_entry_ = old.with_value_size(size);
        std::array<char, kVarintBytesMax> varint{};
        const ByteView stored(varint.data(), store_varint(varint.data(), size));
        // Byte by byte, since a reader must always find the varint's end where it is.
        char* at = marks - stored.size();
        for (const char byte : stored) {
            std::atomic_ref(*at++).store(byte, std::memory_order_relaxed);
        }
    }
    char* const body = store_shared(marks + 1 + old.key.size(), head);
    for (const Splice& splice : splices) {
        KVSTORE_ASSERT(head.size() + splice.offset + splice.bytes.size() <= size);
        store_shared(body + splice.offset, splice.bytes);
    }
    overwrites_.end_write(found_);
}

void MemoryTable::append(ByteView key, ByteView value) {
    const Arena::Blob entry = new_entry(key, value, {}, /*marks=*/0);
    OrderedIndex::Approach approach;
    tree_.approach(key, approach);
    tree_.insert(approach, key, entry.ref);
    if (!hash_.has_value()) {
        return;
    }
    const std::uint64_t hash = hash_->hash(key);
    hash_->prefetch(hash);
    appended_.push_back({.hash = hash, .ref = entry.ref});
    if (appended_.size() > kAppendedMax) {
        hash_->insert(appended_.front().hash, appended_.front().ref);
        appended_.pop_front();
    }
}

void MemoryTable::add_all(std::span<const Row> rows) {
    KVSTORE_ASSERT(hash_.has_value());
    std::array<Ref, OrderedIndex::kTogetherMax> refs{};
    std::array<std::uint64_t, OrderedIndex::kTogetherMax> hashes{};
    while (!rows.empty()) {
        const std::size_t count = std::min(rows.size(), refs.size());
        for (std::size_t i = 0; i < count; ++i) {
            hashes[i] = hash_->hash(rows[i].key);
            hash_->prefetch(hashes[i]);
            refs[i] = new_entry(rows[i].key, rows[i].value, {}, kUsedMark).ref;
        }
        tree_.insert_together(std::span(refs).first(count));
        for (std::size_t i = 0; i < count; ++i) {
            hash_->insert(hashes[i], refs[i]);
        }
        rows = rows.subspan(count);
    }
}

void MemoryTable::end_append() {
    for (const Appended& appended : appended_) {
        hash_->insert(appended.hash, appended.ref);
    }
    appended_.clear();
}

std::optional<Entry> MemoryTable::take(ByteView key) {
    Ref ref = kNullRef;
    if (hash_.has_value()) {
        const std::uint64_t hash = hash_->hash(key);
        const HashIndex::Place place = hash_->find(hash, key);
        if (place.bucket != nullptr) {
            ref = HashIndex::ref_at(place);
            hash_->erase(hash, place);
        }
    } else {
        ref = tree_.find(key);
    }
    if (ref == kNullRef) {
        return std::nullopt;
    }
    tree_.erase(key, ref);
    return retire(ref);
}

void MemoryTable::erase_range(ByteView from, ByteView to) {
    std::vector<Ref> erased;
    bool has_more = true;
    while (has_more) {
        erased.clear();
        has_more = tree_.erase_some(from, to, erased);
        for (const Ref ref : erased) {
            if (hash_.has_value()) {
                const ByteView key = read_entry(arena_.address(ref)).key;
                const std::uint64_t hash = hash_->hash(key);
                hash_->erase(hash, hash_->find(hash, key));
            }
            retire(ref);
        }
    }
}

Entry MemoryTable::retire(Ref ref) {
    found_ = kNullRef;
    for (Ref& guess : guesses_) {
        guess = guess == ref ? kNullRef : guess;
    }
    const Entry entry = read_entry(arena_.address(ref));
    const std::size_t bytes = entry.key.size() + entry.value.size();
    retired_bytes_ += bytes;
    retired_.push_back(
        {.epoch = epochs_->current(), .ref = ref, .bytes = static_cast<std::uint32_t>(bytes)});
    return entry;
}

void MemoryTable::reclaim(std::uint64_t safe_epoch) {
    while (!retired_.empty() && retired_.front().epoch < safe_epoch) {
        retired_bytes_ -= retired_.front().bytes;
        arena_.free(retired_.front().ref);
        retired_.pop_front();
    }
}

std::optional<Bytes> MemoryTable::move_entries(ByteView from, std::size_t count_max) {
    OrderedIndex::Place place = tree_.lower_bound(from);
    for (std::size_t i = 0; i < count_max; ++i) {
        if (place.leaf == nullptr) {
            return std::nullopt;
        }
        const Ref ref = place.ref();
        if (arena_.must_move(ref)) {
            const Entry entry = read_entry(arena_.address(ref));
            const Arena::Blob moved = new_entry(entry.key, entry.value, {}, entry.marks());
            if (hash_.has_value()) {
                HashIndex::replace(hash_->find(hash_->hash(entry.key), entry.key), moved.ref);
            }
            OrderedIndex::Approach approach;
            tree_.approach(entry.key, approach);
            OrderedIndex::replace(approach, ref, moved.ref);
            retire(ref);
        }
        place = tree_.next(place);
    }
    if (place.leaf == nullptr) {
        return std::nullopt;
    }
    return Bytes(read_entry(arena_.address(place.ref())).key);
}

std::uint64_t MemoryTable::memory_bytes() const {
    return arena_.memory_bytes() + retired_.size() * sizeof(Retired) +
           (hash_.has_value() ? hash_->memory_bytes() : 0);
}

std::uint64_t MemoryTable::used_bytes() const {
    constexpr std::uint64_t kHashBytesPerKey = 8;
    return arena_.used_bytes() - retired_bytes_ +
           (hash_.has_value() ? kHashBytesPerKey * key_count() : 0);
}

Result<std::optional<Bytes>> MemoryTable::verify_some(ByteView from, std::size_t count_max) const {
    OrderedIndex::Place place = tree_.lower_bound(from);
    ByteView previous;
    for (std::size_t i = 0; i < count_max && place.leaf != nullptr; ++i) {
        const ByteView key = read_entry(arena_.address(place.ref())).key;
        if (i > 0 && key <= previous) {
            return Status(Code::kCorruption, "the tree in memory is out of order");
        }
        if (hash_.has_value()) {
            const HashIndex::Place found = hash_->find(hash_->hash(key), key);
            if (found.bucket == nullptr || HashIndex::ref_at(found) != place.ref()) {
                return Status(Code::kCorruption, "hash and tree in memory disagree");
            }
        }
        previous = key;
        place = tree_.next(place);
    }
    if (place.leaf == nullptr) {
        return std::optional<Bytes>();
    }
    return std::optional<Bytes>(read_entry(arena_.address(place.ref())).key);
}

void MemoryTable::check() const {
    arena_.check();
    tree_.check();
    if (!hash_.has_value()) {
        return;
    }
    hash_->check();
    KVSTORE_ASSERT(hash_->key_count() == tree_.key_count());
    for (OrderedIndex::Place place = tree_.lower_bound({}); place.leaf != nullptr;
         place = tree_.next(place)) {
        const ByteView key = read_entry(arena_.address(place.ref())).key;
        const HashIndex::Place found = hash_->find(hash_->hash(key), key);
        KVSTORE_ASSERT(found.bucket != nullptr);
        KVSTORE_ASSERT(HashIndex::ref_at(found) == place.ref());
    }
}

}  // namespace kvstore::storage::memory
