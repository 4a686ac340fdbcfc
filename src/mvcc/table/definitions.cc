#include "mvcc/table/definitions.h"

#include <algorithm>
#include <utility>

#include "base/fields.h"
#include "base/text/ascii.h"
#include "mvcc/page_key.h"

namespace kvstore::mvcc {
namespace {

using query::in_quotes;

constexpr std::size_t kDelimiterBytesMax = 16;

Status check_definition_name(std::string_view name, std::string_view kind) {
    constexpr std::size_t kNameBytesMax = 64;
    if (!name.empty() && name.size() <= kNameBytesMax && has_letters_or(name, "_") &&
        name.front() > '9') {
        return {};
    }
    return {Code::kInvalidArgument,
            in_quotes(name) + " is not a valid " + std::string(kind) +
                " name: use 1 to 64 letters, digits and underscores, and no digit first"};
}

Status compile_schema(TableDefinition& table) {
    table.schema.reset();
    table.numeric.clear();
    if (!table.schema_text.empty()) {
        KVSTORE_TRY(const query::Schema schema,
                    query::Schema::compile(table.schema_text, table.unicode));
        if ((schema.types_at({}) >> static_cast<unsigned>(query::Json::Type::kObject)) == 0) {
            return {Code::kInvalidArgument,
                    "the schema allows no object, so no key could be written; give the schema of "
                    "one record"};
        }
        if (const std::optional<std::string> name = schema.find_impossible_member()) {
            return {Code::kInvalidArgument,
                    "the schema requires the member " + in_quotes(*name) +
                        " and also forbids it, so no key could be written; add it to `properties`"};
        }
        table.numeric = schema.numeric_properties();
        if (table.has_hash_booleans) {
            for (const std::string& name : schema.boolean_properties()) {
                table.numeric.push_back(query::boolean_entry(name));
            }
        }
        table.schema = schema;
    }
    return {};
}

Status replace_schema(TableDefinition& table, std::string schema_text, Level level) {
    table.schema_text = std::move(schema_text);
    table.unicode = {};
    table.has_hash_booleans = level >= kExtendedTablesLevel;
    KVSTORE_TRY_OK(compile_schema(table));
    table.has_hash_booleans =
        table.has_hash_booleans && table.schema && !table.schema->boolean_properties().empty();
    return {};
}

}  // namespace

Result<const IndexDefinition*> TableDefinition::find_index(std::string_view index_name) const {
    const auto found = std::ranges::find_if(indexes, [index_name](const IndexDefinition& each) {
        return each.index.name == index_name;
    });
    if (found == indexes.end()) {
        return Status(Code::kNotFound,
                      "table " + in_quotes(name) + " has no index " + in_quotes(index_name) +
                          "; `kvstore index list` shows its indexes");
    }
    return &*found;
}

std::vector<std::string> TableDefinition::numeric_of(const query::Index& index) const {
    std::vector<std::string> names = numeric;
    std::erase_if(names, [&index](const std::string& each) {
        return std::ranges::none_of(index.indexed, [&each](const query::Field& field) {
            return field.members.size() == 1 &&
                   (each == field.members.front() ||
                    each == query::boolean_entry(field.members.front()));
        });
    });
    return names;
}

Result<TableDefinitions> TableDefinitions::decode(ByteView encoded) {
    KVSTORE_TRY(auto tables, decode_fields<TableDefinitions>(encoded, "the definition of tables"));
    const TableDefinition* before = nullptr;
    for (TableDefinition& table : tables.all) {
        const auto is_valid = [](const IndexDefinition& each) {
            return query::check_index(each.index).ok();
        };
        if (!compile_schema(table).ok() || !std::ranges::all_of(table.indexes, is_valid) ||
            (before != nullptr &&
             (table.prefix < before->prefix || table.prefix.starts_with(before->prefix)))) {
            return Status(Code::kCorruption, "the definition of a table is not valid");
        }
        before = &table;
    }
    tables.note_schemas();
    return tables;
}

void TableDefinitions::note_schemas() {
    has_schemas = !std::ranges::all_of(all, &std::string::empty, &TableDefinition::schema_text);
}

bool TableDefinitions::has_extended_fields() const {
    return std::ranges::any_of(all, &TableDefinition::has_extended_fields);
}

Status TableDefinitions::check_level(Level level) const {
    for (const TableDefinition& table : all) {
        const std::string_view extension = table.schema ? table.schema->extension() : "";
        if (level >= kExtendedTablesLevel || (extension.empty() && !table.has_extended_fields())) {
            continue;
        }
        std::string what = table.delimiter.empty() ? "booleans in hashes" : "its delimiter";
        what = extension.empty() ? what : std::string(extension) + " in its schema";
        return {
            Code::kUnimplemented,
            "table " + in_quotes(table.name) + " needs cluster version 4 for " + what +
                "; upgrade all nodes, then finalize the upgrade with `kvstore cluster upgrade`"};
    }
    return {};
}

const TableDefinition* TableDefinitions::find_by_key(ByteView key) const {
    const auto after = std::ranges::upper_bound(
        all, key, {}, [](const TableDefinition& table) { return ByteView(table.prefix); });
    const TableDefinition* const table = after != all.begin() ? &*std::prev(after) : nullptr;
    const bool is_inside = table != nullptr && key.starts_with(table->prefix) &&
                           !is_page_key(key) && !table->leaves_out(key);
    return is_inside ? table : nullptr;
}

const TableDefinition* TableDefinitions::search_with_schema(ByteView key) const {
    const TableDefinition* const table = find_by_key(key);
    return table != nullptr && table->schema ? table : nullptr;
}

Result<const TableDefinition*> TableDefinitions::find(std::string_view name) const {
    const auto found = std::ranges::find(all, name, &TableDefinition::name);
    if (found == all.end()) {
        return Status(Code::kNotFound,
                      "the keyspace has no table " + in_quotes(name) +
                          "; `kvstore table list` shows its tables");
    }
    return &*found;
}

Result<TableDefinition*> TableDefinitions::find_to_change(std::string_view name) {
    KVSTORE_TRY(const TableDefinition* const table, find(name));
    return &all[static_cast<std::size_t>(table - all.data())];
}

Status TableDefinitions::add_table(std::string name,
                                   Bytes prefix,
                                   std::string schema_text,
                                   TableOptions options) {
    KVSTORE_TRY_OK(check_definition_name(name, "table"));
    if (prefix.size() > kTablePrefixBytesMax) {
        return {Code::kTooLarge, "the prefix of a table has at most 1,024 bytes"};
    }
    if (options.delimiter.size() > kDelimiterBytesMax) {
        return {Code::kTooLarge, "the delimiter of a table has at most 16 bytes"};
    }
    if (const auto same = find(name); same.ok()) {
        if ((*same)->delimiter != options.delimiter) {
            return {Code::kAlreadyExists,
                    "table " + in_quotes(name) +
                        " exists with another delimiter; drop it, which keeps its keys, and create "
                        "it again"};
        }
        if ((*same)->prefix == prefix && (*same)->schema_text == schema_text) {
            return {};
        }
        return {
            Code::kAlreadyExists,
            "table " + in_quotes(name) +
                " exists with another prefix or schema; use `kvstore table change`, or drop it"};
    }
    for (const TableDefinition& other : all) {
        if (prefix.starts_with(other.prefix) || other.prefix.starts_with(prefix)) {
            return {Code::kAlreadyExists,
                    "some of these keys are in table " + in_quotes(other.name) +
                        " already; the prefixes of tables must not overlap"};
        }
    }
    if (all.size() >= kTablesMax) {
        return {Code::kTooLarge, "a keyspace has at most 64 tables"};
    }
    TableDefinition table{.name = std::move(name),
                          .prefix = std::move(prefix),
                          .delimiter = std::move(options.delimiter)};
    KVSTORE_TRY_OK(replace_schema(table, std::move(schema_text), options.level));
    const auto place = std::ranges::lower_bound(all, table.prefix, {}, &TableDefinition::prefix);
    all.insert(place, std::move(table));
    note_schemas();
    return {};
}

Status TableDefinitions::add_index(std::string_view table, query::Index index) {
    KVSTORE_TRY(TableDefinition* const own, find_to_change(table));
    KVSTORE_TRY_OK(check_definition_name(index.name, "index"));
    KVSTORE_TRY_OK(query::check_index(index));
    for (const IndexDefinition& other : own->indexes) {
        const bool has_name = other.index.name == index.name;
        if (has_name && other.index.indexed == index.indexed) {
            return {};
        }
        if (has_name || other.index.indexed == index.indexed) {
            return {Code::kAlreadyExists,
                    "index " + in_quotes(other.index.name) +
                        (has_name ? " exists with other fields; drop it, or choose another name"
                                  : " has these fields already")};
        }
    }
    if (own->indexes.size() >= kIndexesMax) {
        return {Code::kTooLarge,
                "a table has at most 8 indexes; `kvstore report` shows unused ones"};
    }
    own->indexes.push_back({.id = ++last_index_id, .index = std::move(index)});
    return {};
}

Status TableDefinitions::set_schema(std::string_view table, std::string schema_text, Level level) {
    KVSTORE_TRY(TableDefinition* const own, find_to_change(table));
    const TableDefinition before = *own;
    KVSTORE_TRY_OK(replace_schema(*own, std::move(schema_text), level));
    for (IndexDefinition& each : own->indexes) {
        if (own->numeric_of(each.index) != before.numeric_of(each.index)) {
            each.id = ++last_index_id;
        }
    }
    note_schemas();
    return {};
}

Status TableDefinitions::drop_table(std::string_view name) {
    KVSTORE_TRY(const TableDefinition* const table, find(name));
    all.erase(all.begin() + (table - all.data()));
    note_schemas();
    return {};
}

Status TableDefinitions::drop_index(std::string_view table, std::string_view name) {
    KVSTORE_TRY(TableDefinition* const own, find_to_change(table));
    KVSTORE_TRY(const IndexDefinition* const index, own->find_index(name));
    own->indexes.erase(own->indexes.begin() + (index - own->indexes.data()));
    return {};
}

}  // namespace kvstore::mvcc
