// How far each secondary index of a shard is built.
//
// A row of kLookup is the index's id (varint) and an entry (query/index.h); its value is the key.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/fields.h"
#include "mvcc/table/definitions.h"
#include "mvcc/table/row_reader.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

// The row of kMeta that holds the fields of IndexStates, while there are any.
inline constexpr ByteView kIndexStatesKey = "indexes";

struct IndexState {
    enum class Phase : std::uint8_t {
        kBuilding,  // records before `next`, and those written since it began, have their entries
        kReady,
        kDropped,  // its entries are being removed. Writes remove them too, and add none
    };

    [[nodiscard]] bool covers(ByteView key) const { return key.starts_with(prefix); }
    // The keys in kLookup for a record, sorted. `object` is what RowReader makes of the record.
    [[nodiscard]] std::vector<Bytes> lookups_of(ByteView key,
                                                std::optional<query::Json> object) const;

    IndexDefinition definition{};
    Bytes prefix{};
    std::vector<std::string> numeric{};
    Phase phase = Phase::kBuilding;
    Bytes next{};
    std::uint64_t built_count = 0;  // of keys, while it is building

    static auto fields(auto& it) {
        return field_list(it.definition, it.prefix, it.numeric, it.phase, it.next, it.built_count);
    }
};

[[nodiscard]] std::uint64_t cache_bytes_of_entries(ByteView key, const std::vector<Bytes>& lookups);

// All rows of one index begin with it, and no others.
[[nodiscard]] Bytes lookup_prefix(std::uint64_t index_id);

// Invariants  every row of kLookup is an entry of a stored record, for one of these indexes
struct IndexStates {
    // Errors of both: kCorruption.
    static Result<IndexStates> decode(ByteView stored);
    static Result<IndexStates> read(storage::View& view);

    // Null: there is none with this id.
    [[nodiscard]] const IndexState* find(std::uint64_t id) const;
    [[nodiscard]] IndexState* find(std::uint64_t id);

    // What the entries of a record count towards the limit of a cache, whether built yet or not.
    [[nodiscard]] std::uint64_t cache_bytes_of(ByteView key,
                                               const Record& record,
                                               RowReader& reader) const;

    // Begins to build the new indexes of `tables`, and to remove those that it lacks.
    void follow(const TableDefinitions& tables);
    // For a shard without records: all indexes are ready, and no dropped one is left.
    void finish_all();
    // For the child of a merge, which has the entries of both parents.
    void merge(const IndexStates& other);

    std::vector<IndexState> all{};

    static auto fields(auto& it) { return field_list(it.all); }
};

// Checks kLookup against the records. Errors: kCorruption, kIoError.
Status verify_indexes(storage::View& view, Revision cleared_below);

}  // namespace kvstore::mvcc
