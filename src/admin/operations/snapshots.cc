// What a batch job needs to read a table in parallel: ranges of keys, and a snapshot that lasts.
#include <utility>

#include "admin/internal/families.h"
#include "admin/operations/tables.h"
#include "http/json.h"
#include "kv/tables/pins.h"

namespace kvstore::admin {
namespace {

constexpr std::uint64_t kPinnedBytesMax = std::uint64_t{10} << 30U;
constexpr std::uint64_t kHoldMsMax = 86'400'000;

// The table or prefix, narrowed by `from` and `to`.
Result<services::QueryRequest> range_of(const Fields& fields) {
    services::QueryRequest request{.query = {.table = fields.text("table")},
                                   .prefix = fields.text("prefix"),
                                   .from = fields.text("from"),
                                   .to = fields.text("to")};
    if (!request.query.table.empty() && !request.prefix.empty()) {
        return bad_request("give 'table' or 'prefix', not both");
    }
    return request;
}

Reply list_splits(Call* call) {
    KVSTORE_CO_TRY(services::QueryRequest request, range_of(call->fields()));
    KVSTORE_CO_TRY(const TablesOfCall of, co_await load_tables(call, "a list of splits"));
    services::Queries queries = of.queries(*call);
    const std::uint64_t bytes = call->fields().number("bytes").value_or(64U << 20U);
    KVSTORE_CO_TRY(const auto ranges, co_await queries.split(std::move(request), bytes));
    json::array list;
    for (const security::KeyRange& range : ranges) {
        json::object& item = list.emplace_back(json::object()).as_object();
        http::put_bytes(item, "from", range.from);
        http::put_bytes(item, "to", range.to);
    }
    co_return json::object{{"ranges", std::move(list)}};
}

Reply create_pin(Call* call) {
    kv::Kv& kv = call->services().kv;
    access::Access& access = call->services().access;
    KVSTORE_CO_TRY(const services::QueryRequest request, range_of(call->fields()));
    KVSTORE_CO_TRY(const TablesOfCall of, co_await load_tables(call, "a pin"));
    Bytes prefix = request.prefix;
    if (!request.query.table.empty()) {
        KVSTORE_CO_TRY(const auto* const table,
                       of.queries(*call).find_table(*of.tables, request.query.table));
        prefix = table->prefix;
    }
    const Bytes end = prefix_end(prefix);
    const bool ends_sooner = !request.to.empty() && (end.empty() || request.to < end);
    const security::KeyRange range{.from = std::max(prefix, request.from),
                                   .to = ends_sooner ? request.to : end};
    if (!range.to.empty() && range.from >= range.to) {
        co_return bad_request("'from' and 'to' leave no key of the table or prefix");
    }
    const std::string name = of.keyspace->info().name;
    KVSTORE_CO_TRY_OK(
        access.authorizer().check_range(call->context(), name, security::Verb::kRead, range));
    if (of.keyspace->info().options.history == Duration()) {
        co_return bad_request("keyspace '" + name +
                              "' keeps no history, so a snapshot cannot last; give it one with "
                              "`kvstore keyspace change`");
    }
    KVSTORE_CO_TRY(
        const kv::Position position,
        co_await access.take_snapshot(call->context(), of.keyspace, range.from, range.to));
    kv::Pin pin{.history = {.from = range.from, .to = range.to, .bytes_max = kPinnedBytesMax},
                .keyspace = name,
                .expires_at_ms = kv.now_ms() + call->fields().duration_ms("hold", 3'600'000)};
    if (access.is_guarded() && call->context().caller != nullptr) {
        pin.owner = call->context().caller->credential.label();
    }
    for (const kv::Position::Place& place : position.places) {
        pin.history.places.emplace_back(place.shard, place.revision);
    }
    KVSTORE_CO_TRY(const std::string id, co_await kv::add_pin(&kv, pin));
    co_return json::object{
        {"id", id}, {"position", position.text()}, {"expires_at_ms", pin.expires_at_ms}};
}

Reply list_pins(Call* call) {
    kv::Kv& kv = call->services().kv;
    KVSTORE_CO_TRY(const auto pins, co_await kv::load_pins(&kv));
    json::array list;
    for (const auto& [id, pin] : pins) {
        list.push_back(json::object{{"id", id},
                                    {"keyspace", pin.keyspace},
                                    {"owner", pin.owner},
                                    {"expires_at_ms", pin.expires_at_ms}});
    }
    co_return json::object{{"pins", std::move(list)}};
}

Reply drop_pin(Call* call) {
    kv::Kv& kv = call->services().kv;
    const std::string id = call->fields().text("id");
    KVSTORE_CO_TRY(const kv::Pin pin, co_await kv::load_pin(&kv, id));
    const security::KeyRange range{.from = pin.history.from, .to = pin.history.to};
    access::Authorizer& authorizer = call->services().access.authorizer();
    if (!authorizer.may(call->context(), security::Verb::kOperate)) {
        KVSTORE_CO_TRY_OK(
            authorizer.check_range(call->context(), pin.keyspace, security::Verb::kRead, range));
    }
    KVSTORE_CO_TRY_OK(co_await kv::remove_pin(&kv, id));
    co_return json::object();
}

std::vector<Field> range_fields(Field::Place place, Field last) {
    return {kKeyspaceInQuery,
            {"table", kText, "the table", place},
            {"prefix", kBytes, "in the place of a table [all keys]", place},
            {"from", kBytes, "only keys from this one on", place},
            {"to", kBytes, "only keys before this one", place},
            last};
}

}  // namespace

std::vector<Operation> snapshot_operations() {
    constexpr Field kSize{.name = "bytes",
                          .type = kNumber,
                          .help = "of keys and values in each [64 MiB]",
                          .place = kQuery,
                          .min = 1024};
    constexpr Field kHold{.name = "hold",
                          .type = kDuration,
                          .help = "how long it lasts [1h]",
                          .min = 1000,
                          .max = kHoldMsMax};
    // clang-format off
    return {
        {.name = "listSplits", .permission = kLogin, .handler = list_splits,
         .route = "GET /v1/splits", .help = "Divide a table into ranges for parallel readers",
         .fields = range_fields(kQuery, kSize), .http = kTableOptions},
        {.name = "createPin", .permission = kLogin, .handler = create_pin,
         .route = "POST /v1/pins", .help = "Take a snapshot, and keep it readable for some time",
         .fields = range_fields(kBody, kHold), .http = kTableOptions},
        {.name = "listPins", .permission = kOperate, .handler = list_pins,
         .route = "GET /v1/pins", .command = "pin list", .help = "List the pins of all keyspaces",
         .example = "kvstore pin list"},
        {.name = "dropPin", .permission = kLogin, .handler = drop_pin,
         .route = "DELETE /v1/pins/{id}", .command = "pin drop", .help = "Release a pin before it expires",
         .example = "kvstore pin drop p3778417956443895792",
         .fields = {{"id", kText, "the id of the pin", kPath}},
         .http = {.status = 204, .has_own_names = true}},
    };
    // clang-format on
}

}  // namespace kvstore::admin
