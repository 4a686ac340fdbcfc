#include "mvcc/table/index_states.h"

#include <algorithm>
#include <set>

#include "base/fields.h"
#include "mvcc/internal/entries.h"
#include "mvcc/planted_bugs.h"
#include "mvcc/record_reader.h"

namespace kvstore::mvcc {
namespace {

using Format = IndexState::Format;
using Phase = IndexState::Phase;
using storage::Table;

void start_again(IndexState& state) {
    if (state.phase != Phase::kDropped && !planted_bug(bugs::kIndexMergeKeepsReady)) {
        state.phase = Phase::kBuilding;
        state.next = state.prefix;
        state.built_count = 0;
    }
}

void start_rebuild(IndexState& state) {
    state.format = Format::kMixed;
    state.next = state.prefix;
    state.built_count = 0;
}

// Returns: how many of the record's entries are stored.
Result<std::uint64_t> count_lookups(storage::View& view,
                                    const IndexState& state,
                                    const query::Row& row) {
    const ByteView key = row.key;
    if (state.format == Format::kMixed && key >= state.next && IndexState::depends_on_format(row)) {
        ByteView value;
        KVSTORE_TRY(const bool found, view.find(Table::kLookup, state.null_lookup(key), &value));
        if (found && value == key) {
            return 1;
        }
    }
    const bool is_built =
        state.phase == Phase::kReady || (state.phase == Phase::kBuilding && key < state.next);
    std::uint64_t count = 0;
    for (const Bytes& lookup : state.lookups_of(row)) {
        ByteView value;
        KVSTORE_TRY(const bool found, view.find(Table::kLookup, lookup, &value));
        if (found ? value != key : is_built) {
            return internal::corruption(
                "index '" + state.definition.index.name + "' lacks an entry of key", key);
        }
        count += found ? 1 : 0;
    }
    return count;
}

}  // namespace

Bytes lookup_prefix(std::uint64_t index_id) {
    Bytes prefix;
    put_varint(prefix, index_id);
    return prefix;
}

std::vector<Bytes> IndexState::lookups_of(const query::Row& row) const {
    if (format == Format::kLevel3 && depends_on_format(row)) {
        return {null_lookup(row.key)};
    }
    return query::entries_of(definition.index, row, lookup_prefix(definition.id));
}

Bytes IndexState::null_lookup(ByteView key) const {
    return query::entries_of(definition.index, {.key = key}, lookup_prefix(definition.id)).front();
}

void IndexState::finish() {
    phase = Phase::kReady;
    format = format == Format::kMixed ? Format::kLevel4 : format;
}

std::uint64_t cache_bytes_of_entries(ByteView key, const std::vector<Bytes>& lookups) {
    constexpr std::uint64_t kOverheadBytes = 50;
    std::uint64_t bytes = 0;
    for (const Bytes& lookup : lookups) {
        bytes += lookup.size() + key.size() + kOverheadBytes;
    }
    return bytes;
}

std::uint64_t IndexStates::cache_bytes_of(ByteView key,
                                          const Record& record,
                                          RowReader& reader) const {
    std::uint64_t bytes = 0;
    for (const IndexState& state : all) {
        if (state.covers(key) && record.kind != ValueKind::kPage &&
            state.phase != Phase::kDropped) {
            const query::Row row = reader.indexed_row(key, record, state.numeric);
            bytes += cache_bytes_of_entries(key, state.lookups_of(row));
        }
    }
    return bytes;
}

Result<IndexStates> IndexStates::decode(ByteView stored) {
    KVSTORE_TRY(auto states, decode_fields<IndexStates>(stored, "the state of the indexes"));
    for (const IndexState& state : states.all) {
        if (state.phase > Phase::kDropped || state.format > Format::kLevel4 ||
            !query::check_index(state.definition.index).ok()) {
            return Status(Code::kCorruption, "the state of an index is not valid");
        }
    }
    return states;
}

Result<IndexStates> IndexStates::read(storage::View& view) {
    ByteView stored;
    KVSTORE_TRY(const bool found, view.find(Table::kMeta, kIndexStatesKey, &stored));
    return found ? decode(stored) : IndexStates();
}

const IndexState* IndexStates::find(std::uint64_t id) const {
    const auto found =
        std::ranges::find(all, id, [](const IndexState& state) { return state.definition.id; });
    return found != all.end() ? &*found : nullptr;
}

IndexState* IndexStates::find(std::uint64_t id) {
    const IndexState* const found = std::as_const(*this).find(id);
    return found != nullptr ? &all[static_cast<std::size_t>(found - all.data())] : nullptr;
}

void IndexStates::follow(const TableDefinitions& tables, Level level) {
    const Format format = level >= kCompleteIndexLevel ? Format::kLevel4 : Format::kLevel3;
    std::set<std::uint64_t> defined;
    for (const TableDefinition& table : tables.all) {
        for (const IndexDefinition& index : table.indexes) {
            defined.insert(index.id);
            if (find(index.id) == nullptr) {
                all.push_back({.definition = index,
                               .prefix = table.prefix,
                               .delimiter = table.delimiter,
                               .numeric = table.numeric_of(index.index),
                               .format = format,
                               .next = table.prefix});
            }
        }
    }
    for (IndexState& state : all) {
        state.phase = defined.contains(state.definition.id) ? state.phase : Phase::kDropped;
        if (state.format == Format::kLevel3 && format == Format::kLevel4) {
            start_rebuild(state);
        }
    }
}

bool IndexStates::has_delimiters() const {
    return !std::ranges::all_of(all, &Bytes::empty, &IndexState::delimiter);
}

void IndexStates::finish_all() {
    std::erase_if(all, [](const IndexState& state) { return state.phase == Phase::kDropped; });
    for (IndexState& state : all) {
        state.finish();
    }
}

void IndexStates::merge(const IndexStates& other) {
    for (IndexState& state : all) {
        const IndexState* const same = other.find(state.definition.id);
        if (same != nullptr && (same->format != state.format || state.format == Format::kMixed)) {
            start_rebuild(state);
        }
        if (state.phase != Phase::kReady || same == nullptr || same->phase != Phase::kReady) {
            start_again(state);
        }
    }
    for (const IndexState& state : other.all) {
        if (find(state.definition.id) == nullptr) {
            start_again(all.emplace_back(state));
        }
    }
}

// If there are no more rows than the entries that were found, every row is right.
Status verify_indexes(storage::View& view, Revision cleared_below) {
    KVSTORE_TRY(const IndexStates states, IndexStates::read(view));
    RowReader reader;
    std::uint64_t expected = 0;
    for (const IndexState& state : states.all) {
        const auto rows = view.cursor(Table::kCurrent);
        for (rows->seek(state.prefix); rows->valid() && rows->key().starts_with(state.prefix);
             rows->next()) {
            const std::optional<Record> record = decode_record(rows->value());
            if (record && record->kind != ValueKind::kPage && state.covers(rows->key()) &&
                !is_flushed(*record, cleared_below)) {
                const query::Row row = reader.indexed_row(rows->key(), *record, state.numeric);
                KVSTORE_TRY(const auto count, count_lookups(view, state, row));
                expected += count;
            }
        }
        KVSTORE_TRY_OK(rows->status());
    }
    std::uint64_t count = 0;
    const auto lookups = view.cursor(Table::kLookup);
    for (lookups->seek({}); lookups->valid(); lookups->next()) {
        ++count;
    }
    KVSTORE_TRY_OK(lookups->status());
    if (count != expected) {
        return {Code::kCorruption,
                "index entries: " + std::to_string(count) + " found, " + std::to_string(expected) +
                    " expected"};
    }
    return {};
}

}  // namespace kvstore::mvcc
