// POST /v1/undo: one step for each request.
#include <array>
#include <utility>

#include "admin/fields.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/route.h"
#include "services/point_in_time.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

using Type = admin::Field::Type;
constexpr std::array<admin::Field, 6> kUndoFields{{
    {.name = "to", .type = Type::kText, .help = "", .is_required = true},
    {.name = "until", .type = Type::kText, .help = ""},
    {.name = "prefix", .type = Type::kBytes, .help = ""},
    {.name = "all", .type = Type::kBool, .help = ""},
    {.name = "dry_run", .type = Type::kBool, .help = ""},
    {.name = "cursor", .type = Type::kText, .help = ""},
}};

json::object step_object(const services::UndoStep& step, services::PastCursor cursor) {
    json::object object{{"back", step.back_count},
                        {"removed", step.removed_count},
                        {"left", step.left_count},
                        {"ended", step.ended_count},
                        {"seen", step.seen_count},
                        {"seen_bytes", step.seen_bytes},
                        {"has_more", step.next.has_value()}};
    if (step.refused_count > 0) {
        object["refused"] = step.refused_count;
    }
    json::array& left = object["left_keys"].emplace_array();
    for (const Bytes& key : step.left_keys) {
        http::put_bytes(left.emplace_back(json::object()).as_object(), "key", key);
    }
    if (step.next) {
        cursor.next = *step.next;
        object["cursor"] = cursor.text();
    }
    return object;
}

Reply undo(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    services::PointInTime past(backend->access, std::move(context), keyspace);
    const std::uint64_t now_ms = backend->access.now_ms();
    KVSTORE_CO_TRY(json::object body, take_json_body(request));
    KVSTORE_CO_TRY(const auto fields, admin::Fields::check(kUndoFields, std::move(body)));
    services::UndoOrder order{.prefix = fields.text("prefix"),
                              .is_dry_run = fields.is_true("dry_run")};
    KVSTORE_CO_TRY(order.to_ms, fields.time_ms("to", now_ms));
    KVSTORE_CO_TRY(order.until_ms, fields.time_ms("until", now_ms));
    const Bytes given = fields.text("cursor");
    if (order.prefix.empty() != fields.is_true("all")) {
        co_return invalid("give either 'prefix' or 'all'");
    }
    services::PastCursor cursor;
    if (given.empty()) {
        KVSTORE_CO_TRY(cursor, co_await past.begin_undo(order));
    } else {
        KVSTORE_CO_TRY(cursor, services::PastCursor::parse(given));
    }
    KVSTORE_CO_TRY(const services::UndoStep step, co_await past.undo(order, &cursor));
    co_return json_response(200, step_object(step, std::move(cursor)));
}

}  // namespace

std::vector<Route> undo_routes() {
    return {row("POST /v1/undo",
                kKeys,
                undo,
                kRefused,
                {kData, "prefix prefix_base64 all to until dry_run cursor"})};
}

}  // namespace kvstore::rest
