#include "kv/types/databases.h"

#include <utility>

#include "base/parse.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::kv {
namespace {

constexpr std::string_view kDatabaseRowPrefix = "database/";
constexpr std::string_view kStandardDatabasePrefix = "redis/";

// Accepts only the one spelling of each number.
std::optional<std::uint32_t> parse_database(std::string_view text) {
    const std::optional<std::uint64_t> number = parse_uint64(text);
    return number && *number > 0 && *number <= kDatabaseMax && std::to_string(*number) == text
               ? std::optional(static_cast<std::uint32_t>(*number))
               : std::nullopt;
}

std::uint32_t database_of_row(const metadata::SystemRows::Row& row) {
    return parse_database(ByteView(row.first).substr(kDatabaseRowPrefix.size())).value_or(0);
}

}  // namespace

Bytes database_key(std::uint32_t database) {
    return Bytes(kDatabaseRowPrefix) + std::to_string(database);
}

Bytes assigned_database_key(std::string_view keyspace) {
    return "database_of/" + Bytes(keyspace);
}

std::string standard_database_name(std::uint32_t database) {
    return database == 0 ? "default"
                         : std::string(kStandardDatabasePrefix) + std::to_string(database);
}

std::optional<std::uint32_t> standard_database_of(std::string_view keyspace) {
    if (keyspace == "default") {
        return 0;
    }
    return keyspace.starts_with(kStandardDatabasePrefix)
               ? parse_database(keyspace.substr(kStandardDatabasePrefix.size()))
               : std::nullopt;
}

std::string database_name(const metadata::SystemRows& rows, std::uint32_t database) {
    std::optional<Bytes> assigned =
        database != 0 ? rows.find(database_key(database)) : std::nullopt;
    return assigned ? *std::move(assigned) : standard_database_name(database);
}

std::uint32_t assigned_database(const metadata::SystemRows& rows, std::string_view keyspace) {
    const std::optional<Bytes> number = rows.find(assigned_database_key(keyspace));
    return number ? parse_database(*number).value_or(0) : 0;
}

std::map<std::uint32_t, std::string> list_databases(const metadata::SystemRows& rows) {
    std::map<std::uint32_t, std::string> names{{0, standard_database_name(0)}};
    for (const metadata::SystemRows::Row& row :
         rows.with_prefix(keyspace_key(kStandardDatabasePrefix))) {
        const std::string name = row.first.substr(kKeyspacePrefix.size());
        if (const auto database = standard_database_of(name)) {
            names[*database] = name;
        }
    }
    for (const metadata::SystemRows::Row& row : rows.with_prefix(kDatabaseRowPrefix)) {
        if (const std::uint32_t database = database_of_row(row); database != 0) {
            names[database] = row.second;
        }
    }
    return names;
}

}  // namespace kvstore::kv
