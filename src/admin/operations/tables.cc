// Tables, their schemas and their indexes.
#include "admin/operations/tables.h"

#include <utility>
#include <vector>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "admin/internal/families.h"
#include "base/json_escape.h"
#include "base/parse.h"
#include "base/reason.h"
#include "http/json.h"
#include "http/spelling.h"
#include "kv/tables/table_store.h"
#include "query/paths/path_text.h"

namespace kvstore::admin {
namespace {

using mvcc::TableDefinition;
using mvcc::TableDefinitions;

// As text, it keeps its exact numbers and its layout.
Result<std::string> schema_of(const Fields& fields) {
    const json::value* const given = fields.json().if_contains("schema");
    if (given == nullptr) {
        return std::string();
    }
    if (!given->is_object() && (!given->is_string() || given->as_string().empty())) {
        return http::refuse_name("schema", "must be a JSON Schema, as an object or as its text");
    }
    return given->is_string() ? std::string(given->as_string()) : json::serialize(*given);
}

// An array of paths. A path may be an array of names, which may have dots.
Result<std::vector<query::Field>> index_fields_of(const json::value& given) {
    const Status wrong =
        http::refuse_name("fields", R"(must be a list such as ["status", "customer.id"])");
    if (!given.is_array()) {
        return wrong;
    }
    std::vector<query::Field> fields;
    for (const json::value& path : given.as_array()) {
        if (path.is_string()) {
            KVSTORE_TRY(std::vector<std::string> names, query::parse_path(path.as_string()));
            KVSTORE_TRY(fields.emplace_back(), query::Field::of_names(std::move(names)));
            continue;
        }
        if (!path.is_array() || !std::ranges::all_of(path.as_array(), &json::value::is_string)) {
            return wrong;
        }
        auto names = json::value_to<std::vector<std::string>>(path);
        KVSTORE_TRY(fields.emplace_back(), query::Field::of_names(std::move(names)));
    }
    return fields;
}

json::object table_object(const TablesOfCall& of, const TableDefinition& table) {
    json::object object{{"name", table.name}, {"keyspace", of.keyspace->info().name}};
    http::put_bytes(object, "prefix", table.prefix);
    if (!table.delimiter.empty()) {
        object["delimiter"] = table.delimiter;
    }
    if (table.schema) {
        boost::system::error_code ignored;
        object["schema"] =
            json::parse(table.schema_text, ignored, {}, {.max_depth = 2 * query::kJsonDepthMax});
        object["schema_text"] = table.schema_text;
    }
    json::array& indexes = object["indexes"].emplace_array();
    for (const mvcc::IndexDefinition& each : table.indexes) {
        json::array fields = array_of(each.index.indexed, query::path_text);
        indexes.push_back(json::object{
            {"name", each.index.name}, {"table", table.name}, {"fields", std::move(fields)}});
    }
    return object;
}

// With the state of each index. The definition is of use also while a shard does not answer.
Reply describe(const Call* call, const TablesOfCall* of, const TableDefinition* table) {
    json::object object = table_object(*of, *table);
    if (table->indexes.empty()) {
        co_return object;
    }
    kv::Kv& kv = call->services().kv;
    kv::CallContext context = call->context();
    context.deadline.at =
        std::min(context.deadline.at, kv.env().clock.now() + std::chrono::seconds(3));
    const auto summaries =
        co_await kv::summarize_indexes(&kv.shard_client(), context, of->keyspace, table);
    const bool may_count =
        of->queries(*call).may_read_all(table->prefix) ||
        call->services().access.authorizer().may(context, security::Verb::kObserve);
    for (std::size_t i = 0; i < table->indexes.size(); ++i) {
        json::object& index = object["indexes"].as_array()[i].as_object();
        if (!summaries.ok()) {
            index["state"] = "unknown";
            continue;
        }
        const kv::IndexSummary& summary = (*summaries)[i];
        index["state"] = summary.ready_count == summary.shard_count ? "ready" : "building";
        if (may_count) {
            index["shards"] = summary.shard_count;
            index["shards_ready"] = summary.ready_count;
            index["keys_built"] = summary.built_count;
        }
    }
    co_return object;
}

async::Task<Status> change(const Call* call, TablesOfCall* of, kv::TablesEdit edit) {
    kv::Kv& kv = call->services().kv;
    auto changing = kv::change_tables(&kv.shard_client().proposer(), of->keyspace, std::move(edit));
    KVSTORE_CO_TRY(of->tables, co_await std::move(changing));
    co_return Status();
}

Status check_may_read(const Call& call, const TablesOfCall& of, const TableDefinition& table) {
    const security::KeyRange range{.from = table.prefix, .to = prefix_end(table.prefix)};
    return call.services().access.authorizer().authorize(
        call.context(), *of.keyspace, security::Verb::kRead, range);
}

// ---- tables ----

Reply create_table(Call* call) {
    const Fields& fields = call->fields();
    const std::string name = fields.text("name");
    if (fields.is_true("all") && !fields.text("prefix").empty()) {
        co_return bad_request("give 'prefix' or 'all', not both");
    }
    Bytes prefix = fields.text("prefix");
    prefix = prefix.empty() && !fields.is_true("all") ? name + ':' : prefix;
    KVSTORE_CO_TRY(const std::string schema, schema_of(fields));
    const std::string delimiter = fields.text("delimiter");
    if (fields.has("delimiter") && (delimiter.empty() || !is_utf8(delimiter))) {
        co_return http::refuse_name("delimiter", "must be text such as ':'");
    }
    KVSTORE_CO_TRY(TablesOfCall of, co_await load_tables(call, "a table"));
    kv::TablesEdit add = [&](TableDefinitions& tables) {
        return tables.add_table(
            name, prefix, schema, {.delimiter = delimiter, .level = call->services().kv.level()});
    };
    KVSTORE_CO_TRY_OK(co_await change(call, &of, std::move(add)));
    KVSTORE_CO_TRY(const TableDefinition* const table, of.tables->find(name));
    json::object object = table_object(of, *table);
    const TableCheck check{.table = table, .repacks = true};
    Result<json::object> checked = co_await check_table_keys(call, of.keyspace, check);
    if (checked.ok() && of.queries(*call).may_read_all(prefix)) {
        object["check"] = *std::move(checked);
    }
    co_return object;
}

Reply list_tables(Call* call) {
    KVSTORE_CO_TRY(const TablesOfCall of, co_await load_tables(call, "a table"));
    json::array list;
    for (const TableDefinition& table : of.tables->all) {
        if (!of.queries(*call).may_see(table)) {
            continue;
        }
        json::object object = table_object(of, table);
        if (call->fields().is_true("states")) {
            KVSTORE_CO_TRY(object, co_await describe(call, &of, &table));
        }
        list.push_back(std::move(object));
    }
    co_return json::object{{"tables", std::move(list)}};
}

Reply show_table(Call* call) {
    KVSTORE_CO_TRY(const TablesOfCall of, co_await load_tables(call, "a table"));
    KVSTORE_CO_TRY(const auto* const table,
                   of.queries(*call).find_table(*of.tables, call->fields().text("name")));
    co_return co_await describe(call, &of, table);
}

// With the field `schema`, it checks that one instead of the table's own.
Reply check_keys(Call* call, const TablesOfCall* of, Bytes from) {
    const std::string name = call->fields().text("name");
    KVSTORE_CO_TRY_OK(of->queries(*call).find_table(*of->tables, name).status());
    TableDefinitions tables = *of->tables;
    KVSTORE_CO_TRY(const std::string schema, schema_of(call->fields()));
    KVSTORE_CO_TRY_OK(
        schema.empty() ? Status() : tables.set_schema(name, schema, call->services().kv.level()));
    KVSTORE_CO_TRY_OK(tables.check_level(call->services().kv.level()));
    const TableDefinition* const table = *tables.find(name);
    KVSTORE_CO_TRY_OK(check_may_read(*call, *of, *table));
    const TableCheck check{.table = table,
                           .from = std::move(from),
                           .repacks = call->services().access.authorizer().may(
                               call->context(), security::Verb::kOperate)};
    co_return co_await check_table_keys(call, of->keyspace, check);
}

Reply check_table(Call* call) {
    const std::optional<Bytes> place = base64_decode(call->fields().text("cursor"));
    if (!place || (!place->empty() && !place->starts_with('k'))) {
        co_return http::refuse_name("cursor", "must be taken from an earlier response");
    }
    KVSTORE_CO_TRY(const TablesOfCall of, co_await load_tables(call, "a table"));
    co_return co_await check_keys(call, &of, place->substr(place->empty() ? 0 : 1));
}

async::Task<Status> require_matching_keys(Call* call, const TablesOfCall* of) {
    KVSTORE_CO_TRY(const json::object checked, co_await check_keys(call, of, {}));
    if (const json::array& problems = checked.at("problems").as_array(); !problems.empty()) {
        const json::object& first = problems.front().as_object();
        KVSTORE_CO_TRY(const auto key, http::bytes_member(first, "key"));
        co_return Status(
            Code::kConflict,
            "the schema was not changed, since key " + query::in_quotes(key.value_or("")) +
                " does not match it: " + std::string(first.at("problem").as_string()) +
                ". `kvstore table check` lists all such keys, and 'no_check' accepts them");
    }
    if (checked.contains("cursor")) {
        co_return Status(Code::kTooLarge,
                         "the table is too large to be checked in one request; check it in steps, "
                         "as `kvstore table change` does, and then send 'no_check'");
    }
    co_return Status();
}

Reply change_table(Call* call) {
    const Fields& fields = call->fields();
    const std::string name = fields.text("name");
    KVSTORE_CO_TRY(const std::string schema, schema_of(fields));
    if (schema.empty() != fields.is_true("no_schema")) {
        co_return bad_request("give either 'schema' or 'no_schema'");
    }
    KVSTORE_CO_TRY(TablesOfCall of, co_await load_tables(call, "a table"));
    if (!schema.empty() && !fields.is_true("no_check")) {
        KVSTORE_CO_TRY_OK(co_await require_matching_keys(call, &of));
    }
    kv::TablesEdit set = [&](TableDefinitions& tables) {
        return tables.set_schema(name, schema, call->services().kv.level());
    };
    KVSTORE_CO_TRY_OK(co_await change(call, &of, std::move(set)));
    KVSTORE_CO_TRY(const TableDefinition* const table, of.tables->find(name));
    co_return co_await describe(call, &of, table);
}

Reply infer_table(Call* call) {
    KVSTORE_CO_TRY(const TablesOfCall of, co_await load_tables(call, "a table"));
    KVSTORE_CO_TRY(const auto* const table,
                   of.queries(*call).find_table(*of.tables, call->fields().text("name")));
    KVSTORE_CO_TRY_OK(check_may_read(*call, of, *table));
    co_return co_await infer_table_schema(call, of.keyspace, table, call->fields().text("cursor"));
}

Reply drop_table(Call* call) {
    KVSTORE_CO_TRY(TablesOfCall of, co_await load_tables(call, "a table"));
    kv::TablesEdit drop = [call](TableDefinitions& tables) {
        return tables.drop_table(call->fields().text("name"));
    };
    KVSTORE_CO_TRY_OK(co_await change(call, &of, std::move(drop)));
    co_return json::object();
}

// ---- indexes ----

Reply describe_index(Call* call, const TablesOfCall* of) {
    const std::string name = call->fields().text("name");
    KVSTORE_CO_TRY(const auto* const table,
                   of->queries(*call).find_table(*of->tables, call->fields().text("table")));
    KVSTORE_CO_TRY(const mvcc::IndexDefinition* const index, table->find_index(name));
    KVSTORE_CO_TRY(const json::object object, co_await describe(call, of, table));
    co_return object.at("indexes")
        .at(static_cast<std::size_t>(index - table->indexes.data()))
        .as_object();
}

Reply create_index(Call* call) {
    query::Index index{.name = call->fields().text("name")};
    KVSTORE_CO_TRY(index.indexed, index_fields_of(call->fields().json().at("fields")));
    KVSTORE_CO_TRY(TablesOfCall of, co_await load_tables(call, "an index"));
    kv::TablesEdit add = [&](TableDefinitions& tables) {
        return tables.add_index(call->fields().text("table"), index);
    };
    KVSTORE_CO_TRY_OK(co_await change(call, &of, std::move(add)));
    co_return co_await describe_index(call, &of);
}

Reply show_index(Call* call) {
    KVSTORE_CO_TRY(const TablesOfCall of, co_await load_tables(call, "an index"));
    co_return co_await describe_index(call, &of);
}

Reply drop_index(Call* call) {
    KVSTORE_CO_TRY(TablesOfCall of, co_await load_tables(call, "an index"));
    kv::TablesEdit drop = [call](TableDefinitions& tables) {
        return tables.drop_index(call->fields().text("table"), call->fields().text("name"));
    };
    KVSTORE_CO_TRY_OK(co_await change(call, &of, std::move(drop)));
    co_return json::object();
}

}  // namespace

async::Task<Result<TablesOfCall>> load_tables(const Call* call, std::string what) {
    kv::Kv& kv = call->services().kv;
    access::Authorizer& authorizer = call->services().access.authorizer();
    const std::string name = call->fields().text_or("keyspace", "default");
    if (!authorizer.may(call->context(), security::Verb::kOperate)) {
        KVSTORE_CO_TRY_OK(authorizer.check_any(call->context(), name, std::nullopt));
    }
    KVSTORE_CO_TRY_OK(co_await kv.keyspaces().refresh(call->context().deadline));
    kv::KeyspaceHandle keyspace = kv.keyspaces().find(name);
    if (keyspace == nullptr) {
        co_return Status(Code::kNotFound,
                         "no keyspace " + query::in_quotes(name) + "; see `kvstore keyspace list`")
            .with_reason(Reason::kUnknownKeyspace);
    }
    KVSTORE_CO_TRY_OK(kv::check_has_tables(kv, *keyspace, what));
    co_return TablesOfCall{.keyspace = keyspace, .tables = kv.tables_of(*keyspace)};
}

std::vector<Operation> table_operations() {
    constexpr Field kName{"name", kText, "the name of the table", kPath};
    constexpr Field kTable{"table", kText, "the name of the table", kPath};
    constexpr Field kIndex{"name", kText, "the name of the index", kPath};
    constexpr Field kSchema{"schema", kJson, "a JSON Schema, as an object or as its text"};
    constexpr Field kIn = kKeyspaceInQuery;
    constexpr HttpOptions kDrops{
        .status = 204, .context = HttpOptions::Context::kTimeout, .has_own_names = true};
    // The longer routes come first, since a name in a path may have slashes.
    // clang-format off
    return {
        {.name = "createIndex", .permission = kOperate, .handler = create_index,
         .route = "PUT /v1/tables/{table}/indexes/{name}", .help = "Create an index, and begin to build it",
         .fields = {kTable, kIndex, kIn, required({"fields", kJson, "a list of 1 to 4 fields"})},
         .http = kTableOptions},
        {.name = "getIndex", .permission = kLogin, .handler = show_index,
         .route = "GET /v1/tables/{table}/indexes/{name}", .help = "Show how far an index is built",
         .fields = {kTable, kIndex, kIn}, .http = kTableOptions},
        {.name = "dropIndex", .permission = kOperate, .handler = drop_index,
         .route = "DELETE /v1/tables/{table}/indexes/{name}", .help = "Remove an index",
         .fields = {kTable, kIndex, kIn}, .http = kDrops},
        {.name = "checkTable", .permission = kLogin, .handler = check_table,
         .route = "POST /v1/tables/{name}/check", .help = "List the keys that do not match a schema",
         .fields = {kName, kIn, kSchema, {"cursor", kText, "that of the last response"}},
         .http = kTableOptions},
        {.name = "inferSchema", .permission = kLogin, .handler = infer_table,
         .route = "GET /v1/tables/{name}/infer", .help = "Propose a schema that fits the values of a table",
         .fields = {kName, kIn}, .http = kTableOptions},
        {.name = "resumeInference", .permission = kLogin, .handler = infer_table,
         .route = "POST /v1/tables/{name}/infer", .help = "Widen a proposed schema to fit more values",
         .fields = {kName, kIn, {"cursor", kText, "that of the last response"}},
         .http = kTableOptions},
        {.name = "createTable", .permission = kOperate, .handler = create_table,
         .route = "PUT /v1/tables/{name}", .help = "Give a key prefix a name, and perhaps a schema",
         .fields = {kName, kIn, {"prefix", kBytes, "the prefix of its keys [the name and a colon]"},
                    {"all", kBool, "it has all keys of the keyspace"}, kSchema,
                    {"delimiter", kText, "leave out the keys that have this text after the prefix"}},
         .http = kTableOptions},
        {.name = "listTables", .permission = kLogin, .handler = list_tables,
         .route = "GET /v1/tables", .help = "List the tables of a keyspace",
         .fields = {kIn, {"states", kBool, "also ask the shards how far each index is built", kQuery}},
         .http = kTableOptions},
        {.name = "getTable", .permission = kLogin, .handler = show_table,
         .route = "GET /v1/tables/{name}", .command = "table describe",
         .help = "Show the prefix, schema and indexes of a table", .fields = {kName, kIn},
         .http = kTableOptions},
        {.name = "changeTable", .permission = kOperate, .handler = change_table,
         .route = "PATCH /v1/tables/{name}", .help = "Replace or remove the schema of a table",
         .fields = {kName, kIn, kSchema, {"no_schema", kBool, "remove the schema"},
                    {"no_check", kBool, "accept keys that do not match the new schema"}},
         .http = kTableOptions},
        {.name = "dropTable", .permission = kOperate, .handler = drop_table,
         .route = "DELETE /v1/tables/{name}", .command = "table drop",
         .help = "Remove a table and its indexes, but keep its keys", .fields = {kName, kIn},
         .http = kDrops},
    };
    // clang-format on
}

}  // namespace kvstore::admin
