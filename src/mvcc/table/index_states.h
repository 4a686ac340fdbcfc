// How far each secondary index of a shard is built.
//
// A row of kLookup is the index's id (varint) and an entry (query/index.h); its value is the key.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/fields.h"
#include "mvcc/table/definitions.h"
#include "mvcc/table/row_reader.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

// The row of kMeta that holds the fields of IndexStates, while there are any.
inline constexpr ByteView kIndexStatesKey = "indexes";

// From this level on, every row is found through an index, and a query may have a cast.
inline constexpr Level kCompleteIndexLevel{4};

struct IndexState {
    enum class Phase : std::uint8_t {
        kBuilding,  // records before `next`, and those written since it began, have their entries
        kReady,
        kDropped,  // its entries are being removed. Writes remove them too, and add none
    };

    // The formats differ only for rows that are unread or altered (query::Row).
    enum class Format : std::uint8_t {
        kLevel3,  // such a row has its null_lookup()
        kMixed,   // as kLevel4, but a row from `next` on may still have its null_lookup() instead
        kLevel4,
    };

    [[nodiscard]] static bool depends_on_format(const query::Row& row) {
        return row.is_unread || !row.altered.empty();
    }
    [[nodiscard]] bool needs_build() const {
        return phase == Phase::kBuilding || (phase == Phase::kReady && format == Format::kMixed);
    }
    // The `delta` of kAdvanceIndex. It changes with a rebuild, because an earlier step may lack keys.
    [[nodiscard]] std::int64_t advance_id() const {
        return static_cast<std::int64_t>(format == Format::kMixed ? ~definition.id : definition.id);
    }
    [[nodiscard]] bool covers(ByteView key) const {
        return key.starts_with(prefix) && !is_deeper_key(key, prefix, delimiter);
    }
    // The keys in kLookup for RowReader::indexed_row(), sorted.
    [[nodiscard]] std::vector<Bytes> lookups_of(const query::Row& row) const;
    // The key in kLookup of a row whose indexed fields are all null.
    [[nodiscard]] Bytes null_lookup(ByteView key) const;
    // Ends a build or a rebuild.
    void finish();

    IndexDefinition definition{};
    Bytes prefix{};
    Bytes delimiter{};  // stored by IndexStates
    std::vector<std::string> numeric{};
    Phase phase = Phase::kBuilding;
    Format format = Format::kLevel3;
    Bytes next{};
    std::uint64_t built_count = 0;  // of keys, while it is building

    static auto fields(auto& it) {
        return [&it](auto& stream) {
            field_list(it.definition, it.prefix, it.numeric)(stream);
            packed_field_list(it.phase, it.format, it.next, it.built_count)(stream);
        };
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
    // From kCompleteIndexLevel on, it also begins to rebuild the indexes of level 3.
    void follow(const TableDefinitions& tables, Level level);
    // For a shard without records: all indexes are ready, and no dropped one is left.
    void finish_all();
    // For the child of a merge, which has the entries of both parents.
    void merge(const IndexStates& other);

    std::vector<IndexState> all{};

    static auto fields(auto& it) {
        return [&it](auto& stream) {
            field_list(it.all)(stream);
            extend_list_fields(stream, it.all, it.has_delimiters(), [](auto& state) {
                return field_list(state.delimiter);
            });
        };
    }

private:
    [[nodiscard]] bool has_delimiters() const;
};

// Checks kLookup against the records. Errors: kCorruption, kIoError.
Status verify_indexes(storage::View& view, Revision cleared_below);

}  // namespace kvstore::mvcc
