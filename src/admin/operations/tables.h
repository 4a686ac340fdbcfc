// What the operations on tables, indexes, reports and pins share.
#pragma once

#include <string>

#include <boost/json/object.hpp>

#include "admin/dispatch.h"
#include "services/queries.h"

namespace kvstore::admin {

inline constexpr Field kKeyspaceInQuery{.name = "keyspace",
                                        .type = Field::Type::kText,
                                        .help = "the keyspace [default]",
                                        .place = Field::Place::kQuery};
inline constexpr HttpOptions kTableOptions{.context = HttpOptions::Context::kTimeout,
                                           .has_own_names = true};

// A keyspace with its newest tables.
struct TablesOfCall {
    [[nodiscard]] services::Queries queries(const Call& call) const {
        return {call.services().access, call.context(), keyspace};
    }

    kv::KeyspaceHandle keyspace;
    kv::TablesHandle tables;
};

// Of the field `keyspace`. Errors: kNotFound; those of kv::check_has_tables(), and of a read.
async::Task<Result<TablesOfCall>> load_tables(const Call* call, std::string what);

// ---- table_checks.cc ----

struct TableCheck {
    const mvcc::TableDefinition* table = nullptr;  // with the schema to check
    Bytes from{};
    bool repacks = false;  // hashes with pages
};

// Reads keys for a few seconds. It checks no permission.
// Returns: `checked`, `repacked`, `problems`, and a `cursor` if keys are left.
Reply check_table_keys(const Call* call, kv::KeyspaceHandle keyspace, TableCheck check);

// Reads keys for a few seconds, from an earlier `cursor` on. It checks no permission.
// Returns: a schema that fits all values so far, their numbers, and a `cursor` if keys are left.
Reply infer_table_schema(const Call* call,
                         kv::KeyspaceHandle keyspace,
                         const mvcc::TableDefinition* table,
                         std::string cursor);

}  // namespace kvstore::admin
