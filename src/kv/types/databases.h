// The numbers by which Redis clients select keyspaces.
//
// Database 0 is `default`, and database N is `redis/N`. From level 4 on, the row `database/N` of the
// system shard can name another keyspace instead. A restore under the same name keeps that row.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/level.h"
#include "metadata/store.h"

namespace kvstore::kv {

inline constexpr Level kDatabaseNumberLevel{4};
inline constexpr std::uint32_t kDatabaseMax = 1'000'000;

[[nodiscard]] Bytes database_key(std::uint32_t database);
// The key of the row that repeats a keyspace's number, so that two changes of the number conflict.
[[nodiscard]] Bytes assigned_database_key(std::string_view keyspace);
// `default` or `redis/N`.
[[nodiscard]] std::string standard_database_name(std::uint32_t database);
// The inverse. Nullopt: it is no such name.
[[nodiscard]] std::optional<std::uint32_t> standard_database_of(std::string_view keyspace);

// The keyspace need not exist.
[[nodiscard]] std::string database_name(const metadata::SystemRows& rows, std::uint32_t database);
// The number that a row gives the keyspace; 0: none.
[[nodiscard]] std::uint32_t assigned_database(const metadata::SystemRows& rows,
                                              std::string_view keyspace);
// The names of all databases that exist, by number.
[[nodiscard]] std::map<std::uint32_t, std::string> list_databases(const metadata::SystemRows& rows);

}  // namespace kvstore::kv
