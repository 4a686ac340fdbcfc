// The tables of a keyspace, with their schemas and indexes. The system shard stores them, and every
// shard of the keyspace has a copy in its ledger. docs/internals/queries.md has the protocol.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/level.h"
#include "base/status.h"
#include "query/index.h"
#include "query/schema.h"

namespace kvstore::mvcc {

inline constexpr Level kTablesLevel{3};
// The `key` of the kSetOption whose `argument` is the fields of TableDefinitions.
inline constexpr std::string_view kTablesOption = "tables";

inline constexpr std::size_t kTablesMax = 64;
inline constexpr std::size_t kIndexesMax = 8;  // of one table
inline constexpr std::size_t kTablePrefixBytesMax = 1024;
inline constexpr std::size_t kDefinitionsBytesMax = 1U << 20U;
// A hash in a table is stored in one record, so that applying a write sees all its fields.
inline constexpr std::size_t kTableHashBytesMax = 256U << 10U;

struct IndexDefinition {
    std::uint64_t id = 0;  // never used again in the keyspace
    query::Index index{};

    static auto fields(auto& it) { return field_list(it.id, it.index); }
};

struct TableDefinition {
    // Errors: kNotFound.
    Result<const IndexDefinition*> find_index(std::string_view index_name) const;
    // The part of `numeric` that decides the entries of an index.
    [[nodiscard]] std::vector<std::string> numeric_of(const query::Index& index) const;

    std::string name{};
    Bytes prefix{};
    std::string schema_text{};  // empty: it has no schema
    std::vector<IndexDefinition> indexes{};

    // These follow from `schema_text`.
    std::optional<query::Schema> schema{};
    std::vector<std::string> numeric{};

    static auto fields(auto& it) {
        return field_list(it.name, it.prefix, it.schema_text, it.indexes);
    }
};

// Invariants  the prefixes rise, and none is the start of another
struct TableDefinitions {
    // Errors: kCorruption.
    static Result<TableDefinitions> decode(ByteView encoded);

    // Null: the key is in no table. Pages of collections never are.
    [[nodiscard]] const TableDefinition* find_by_key(ByteView key) const;
    // Null also where the key's table has no schema.
    [[nodiscard]] const TableDefinition* find_with_schema(ByteView key) const {
        return has_schemas ? search_with_schema(key) : nullptr;
    }
    // Errors: kNotFound.
    Result<const TableDefinition*> find(std::string_view name) const;

    // ---- changes, which leave `version` alone ----
    // Errors: kInvalidArgument, kTooLarge, kNotFound, kAlreadyExists. Discard the object then.

    // Adding what exists already in the same form changes nothing.
    Status add_table(std::string name, Bytes prefix, std::string schema_text);
    Status add_index(std::string_view table, query::Index index);
    // An index whose entries change with the schema gets a new id, and so is built again.
    Status set_schema(std::string_view table, std::string schema_text);
    Status drop_table(std::string_view name);
    Status drop_index(std::string_view table, std::string_view name);

    std::uint64_t version = 0;  // a shard keeps the highest
    std::uint64_t last_index_id = 0;
    std::vector<TableDefinition> all{};
    bool has_schemas = false;

    static auto fields(auto& it) { return field_list(it.version, it.last_index_id, it.all); }

private:
    [[nodiscard]] const TableDefinition* search_with_schema(ByteView key) const;
    Result<TableDefinition*> find_to_change(std::string_view name);
    void note_schemas();
};

}  // namespace kvstore::mvcc
