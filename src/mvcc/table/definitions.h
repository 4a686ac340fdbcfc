// The tables of a keyspace, with their schemas and indexes. The system shard stores them, and every
// shard of the keyspace has a copy in its ledger. docs/internals/queries.md has the protocol.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/level.h"
#include "base/status.h"
#include "query/index.h"
#include "query/schema.h"

namespace kvstore::mvcc {

inline constexpr Level kTablesLevel{3};
// From this level on, a table may have a delimiter, an extended schema, and booleans in hashes.
inline constexpr Level kExtendedTablesLevel{4};
// The `key` of the kSetOption whose `argument` is the fields of TableDefinitions.
inline constexpr std::string_view kTablesOption = "tables";

inline constexpr std::size_t kTablesMax = 64;
inline constexpr std::size_t kIndexesMax = 8;  // of one table
inline constexpr std::size_t kTablePrefixBytesMax = 1024;
inline constexpr std::size_t kDefinitionsBytesMax = 1U << 20U;
// A hash in a table is stored in one record, so that applying a write sees all its fields.
inline constexpr std::size_t kTableHashBytesMax = 256U << 10U;

// Whether the key has the delimiter after the prefix. Requires: it starts with the prefix.
[[nodiscard]] inline bool is_deeper_key(ByteView key, ByteView prefix, ByteView delimiter) {
    return !delimiter.empty() && key.find(delimiter, prefix.size()) != ByteView::npos;
}

// Extends the format of a list with more fields for each item. They follow the list, and only if
// `is_extended`, so the list must be the end of its format.
template <typename Stream, typename List, typename FieldsOf>
void extend_list_fields(Stream& stream, List& list, bool is_extended, FieldsOf fields_of) {
    if constexpr (std::is_same_v<Stream, Decoder>) {
        is_extended = stream.ok() && !stream.at_end();
    }
    if (is_extended) {
        for (auto& item : list) {
            fields_of(item)(stream);
        }
    }
}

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
    // Requires: the key starts with the prefix.
    [[nodiscard]] bool leaves_out(ByteView key) const {
        return is_deeper_key(key, prefix, delimiter);
    }
    [[nodiscard]] bool has_extended_fields() const {
        return !delimiter.empty() || has_hash_booleans || !unicode.known.empty();
    }

    std::string name{};
    Bytes prefix{};
    std::string schema_text{};  // empty: it has no schema
    std::vector<IndexDefinition> indexes{};
    Bytes delimiter{};  // for leaves_out(); empty: it has all keys with the prefix
    // Whether `numeric` has the schema's booleans. A schema that was set at level 3 reads them as text.
    bool has_hash_booleans = false;
    query::UnicodeProperties unicode{};  // those that the schema names

    // These follow from `schema_text`.
    std::optional<query::Schema> schema{};
    std::vector<std::string> numeric{};  // as for query::hash_as_json()

    static auto fields(auto& it) {
        return field_list(it.name, it.prefix, it.schema_text, it.indexes);
    }
};

struct TableOptions {
    Bytes delimiter{};
    Level level = kTablesLevel;  // of the cluster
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
    // Errors: kUnimplemented, which names what needs a higher level.
    [[nodiscard]] Status check_level(Level level) const;

    // ---- changes, which leave `version` alone ----
    // Errors: kInvalidArgument, kTooLarge, kNotFound, kAlreadyExists. Discard the object then.

    // Adding what exists already in the same form changes nothing.
    Status add_table(std::string name,
                     Bytes prefix,
                     std::string schema_text,
                     TableOptions options = {});
    Status add_index(std::string_view table, query::Index index);
    // An index whose entries change with the schema gets a new id, and so is built again.
    Status set_schema(std::string_view table, std::string schema_text, Level level = kTablesLevel);
    Status drop_table(std::string_view name);
    Status drop_index(std::string_view table, std::string_view name);

    std::uint64_t version = 0;  // a shard keeps the highest
    std::uint64_t last_index_id = 0;
    std::vector<TableDefinition> all{};
    bool has_schemas = false;

    static auto fields(auto& it) {
        return [&it](auto& stream) {
            field_list(it.version, it.last_index_id, it.all)(stream);
            extend_list_fields(stream, it.all, it.has_extended_fields(), [](auto& table) {
                return field_list(table.delimiter, table.has_hash_booleans, table.unicode);
            });
        };
    }

private:
    [[nodiscard]] bool has_extended_fields() const;
    [[nodiscard]] const TableDefinition* search_with_schema(ByteView key) const;
    Result<TableDefinition*> find_to_change(std::string_view name);
    void note_schemas();
};

}  // namespace kvstore::mvcc
