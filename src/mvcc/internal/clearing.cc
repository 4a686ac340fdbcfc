#include "mvcc/internal/clearing.h"

#include <algorithm>

#include "base/assert.h"
#include "base/coding.h"
#include "mvcc/internal/keys.h"

namespace kvstore::mvcc::internal {
namespace {

using storage::Table;

Status unreadable_clearing() {
    return {Code::kCorruption, "a range tombstone is unreadable"};
}

Bytes clearing_key(Revision revision) {
    Bytes key(kClearedKey);
    put_big_endian64(key, revision.value());
    return key;
}

Result<Clearing> decode_clearing(Revision revision, ByteView stored) {
    Decoder decoder(stored);
    const Clearing clearing{.revision = revision,
                            .previous = Revision(decoder.fixed<std::uint64_t>()),
                            .stamp = Version(decoder.fixed<std::uint64_t>()),
                            .next_number = decoder.fixed<std::uint32_t>(),
                            .end_number = decoder.fixed<std::uint32_t>()};
    if (!decoder.at_end() || clearing.previous >= revision ||
        clearing.next_number > clearing.end_number) {
        return unreadable_clearing();
    }
    return clearing;
}

Result<Revision> read_newest(storage::View& view) {
    ByteView stored;
    KVSTORE_TRY(const bool found, view.find(Table::kMeta, kClearedKey, &stored));
    return found ? decode_cleared_below(stored) : Revision();
}

}  // namespace

Result<Revision> decode_cleared_below(ByteView stored) {
    Decoder decoder(stored);
    const Revision newest(decoder.varint());
    if (!decoder.at_end()) {
        return unreadable_clearing();
    }
    return newest;
}

async::Task<Result<Clearings>> Clearings::load(storage::Engine* engine) {
    Clearings clearings;
    KVSTORE_CO_TRY(const auto newest, co_await engine->load(Table::kMeta, Bytes(kClearedKey)));
    KVSTORE_CO_TRY(Revision next, newest ? decode_cleared_below(*newest) : Revision());
    while (next != Revision()) {
        KVSTORE_CO_TRY(const auto stored, co_await engine->load(Table::kMeta, clearing_key(next)));
        if (!stored) {
            break;
        }
        KVSTORE_CO_TRY(const Clearing clearing, decode_clearing(next, *stored));
        clearings.list_.push_front(clearing);
        next = clearing.previous;
    }
    if (newest && clearings.empty()) {
        co_return unreadable_clearing();
    }
    co_return clearings;
}

Result<Clearings> Clearings::read(storage::View& view) {
    Clearings clearings;
    KVSTORE_TRY(Revision next, read_newest(view));
    while (next != Revision()) {
        KVSTORE_TRY(const auto clearing, read_clearing(view, next));
        if (!clearing) {
            break;
        }
        clearings.list_.push_front(*clearing);
        next = clearing->previous;
    }
    return clearings;
}

Clearing& Clearings::deleter_of(Revision mod_revision) {
    KVSTORE_ASSERT(mod_revision < cleared_below());
    return *std::ranges::upper_bound(list_, mod_revision, {}, &Clearing::revision);
}

void Clearings::add(storage::Engine& engine, Clearing clearing) {
    KVSTORE_ASSERT(clearing.revision > cleared_below());
    KVSTORE_ASSERT(clearing.remaining() > 0);
    clearing.previous = cleared_below();
    Bytes newest;
    put_varint(newest, clearing.revision.value());
    engine.put(Table::kMeta, kClearedKey, newest);
    store(engine, list_.emplace_back(clearing));
}

void Clearings::store(storage::Engine& engine, const Clearing& clearing) {
    Bytes stored;
    put_fixed(stored, clearing.previous.value());
    put_fixed(stored, clearing.stamp.raw());
    put_fixed(stored, clearing.next_number);
    put_fixed(stored, clearing.end_number);
    engine.put(Table::kMeta, clearing_key(clearing.revision), stored);
}

// Only from the front: each row leads to the one before it.
void Clearings::drop_finished(storage::Engine& engine) {
    while (!list_.empty() && list_.front().remaining() == 0) {
        drop_oldest(engine);
    }
}

void Clearings::forget(storage::Engine& engine) {
    while (!list_.empty()) {
        drop_oldest(engine);
    }
}

void Clearings::drop_oldest(storage::Engine& engine) {
    engine.erase(Table::kMeta, clearing_key(list_.front().revision));
    list_.pop_front();
    if (list_.empty()) {
        engine.erase(Table::kMeta, kClearedKey);
    }
}

Result<std::optional<Clearing>> read_clearing(storage::View& view, Revision revision) {
    ByteView stored;
    KVSTORE_TRY(const bool found, view.find(Table::kMeta, clearing_key(revision), &stored));
    if (!found) {
        return std::optional<Clearing>();
    }
    KVSTORE_TRY(const Clearing clearing, decode_clearing(revision, stored));
    return std::optional(clearing);
}

Result<Revision> read_cleared_below(storage::View& view, Revision as_of) {
    KVSTORE_TRY(Revision below, read_newest(view));
    while (below > as_of) {
        KVSTORE_TRY(const auto clearing, read_clearing(view, below));
        below = clearing ? clearing->previous : Revision();
    }
    return below;
}

}  // namespace kvstore::mvcc::internal
