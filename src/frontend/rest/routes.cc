// Builds the table of HTTP routes. The rows of admin operations are derived from their fields.
#include <algorithm>
#include <iterator>
#include <set>

#include "base/text/ascii.h"
#include "frontend/rest/internal/route.h"

namespace kvstore::rest {
namespace {

constexpr std::string_view kCall = "Kvstore-Session: Kvstore-Timeout:";
// Members of the conditions, operations, roles and grants, which their routes check.
constexpr std::string_view kNestedMembers =
    "present mod_revision version_count op type previous role verbs";

void add_names(std::string_view text, RouteNames& to) {
    while (!text.empty()) {
        const std::string_view word = take_until(text, ' ');
        if (word == "+") {
            to.is_batch = true;
        } else if (word == ".") {
            to.has_own_names = true;
        } else if (word == "!") {
            to.checks_own_body = true;
        } else if (word == "*") {
            to.accepts_raw_body = true;
        } else if (word.ends_with(':')) {
            to.headers.push_back(word.substr(0, word.size() - 1));
        } else if (word.starts_with('?')) {
            to.parameters.push_back(word.substr(1));
        } else if (word.starts_with("[]")) {
            to.item_members.push_back(word.substr(2));
        } else if (word.starts_with("~?")) {
            to.parameter_labels.push_back(word.substr(2));
        } else if (word.starts_with('~')) {
            to.member_labels.push_back(word.substr(1));
        } else {
            to.members.push_back(word);
        }
    }
}

// The views in a row need text that stays.
std::string_view base64_name(std::string_view name) {
    static std::set<std::string> names;
    return *names.insert(std::string(name) + "_base64").first;
}

Route row_of(const admin::Operation& operation) {
    using enum admin::Field::Type;
    using Context = admin::HttpOptions::Context;
    const admin::HttpOptions& options = operation.http;
    Route route = row(operation.route,
                      Need::kOperation,
                      /*handler=*/nullptr,
                      options.ignores_unknown ? kWarned : kRefused);
    route.operation = &operation;
    RouteNames& names = route.names;
    names.has_own_names = options.has_own_names;
    if (options.context != Context::kNone) {
        add_names(options.context == Context::kTimeout ? kCall : kData, names);
    }
    for (const admin::Field& field : operation.fields) {
        if (field.place == admin::Field::Place::kBody) {
            names.members.push_back(field.name);
        } else if (field.place == admin::Field::Place::kQuery &&
                   std::ranges::count(names.parameters, field.name) == 0) {
            names.parameters.push_back(field.name);
        }
        if (field.type == kBytes) {
            names.members.push_back(base64_name(field.name));
        } else if (field.type == kKeys) {
            add_names("[]key []key_base64", names);
        }
    }
    if (!options.ignored_parameter.empty()) {
        names.parameter_labels.push_back(options.ignored_parameter);
    }
    return route;
}

std::vector<Route> all_routes() {
    std::vector<Route> rows;
    // A request is compared with the rows in this order, so gets and puts come first.
    for (const auto family : {get_routes,
                              key_routes,
                              browse_routes,
                              element_routes,
                              query_routes,
                              command_routes,
                              batch_routes,
                              transaction_routes,
                              undo_routes,
                              watch_routes,
                              feed_routes,
                              lease_routes,
                              node_routes,
                              legacy_routes,
                              caller_routes}) {
        std::ranges::move(family(), std::back_inserter(rows));
    }
    std::ranges::transform(admin::operations(), std::back_inserter(rows), row_of);
    return rows;
}

}  // namespace

Route row(std::string_view route,
          Need need,
          Handler handler,
          UnknownNames unknown,
          std::initializer_list<std::string_view> groups) {
    const std::string_view path = route.substr(route.find(' ') + 1);
    const std::size_t open = path.find('{');
    Route made{
        .need = need,
        .method = admin::method_of(route),
        .path = path.substr(0, open),
        .is_prefix = open != std::string_view::npos,
        .handler = handler,
        .names = {.route = std::string(route.substr(0, route.find('{'))), .unknown = unknown}};
    made.is_write = made.method != http::Method::kGet;
    if (need == Need::kKeys) {
        made.kind = made.is_write ? kv::RequestKind::kWrite : kv::RequestKind::kRead;
    }
    if (made.is_prefix) {
        const std::string_view rest = path.substr(path.find('}') + 1);
        made.suffix = path.substr(path.rfind('}') + 1);
        made.infix = rest == made.suffix ? "" : rest.substr(0, rest.find('{'));
        made.names.route.append(made.infix.empty() ? "" : "{table}").append(made.infix);
        made.names.route.append("{name}").append(made.suffix);
    }
    for (const std::string_view group : groups) {
        add_names(group, made.names);
    }
    add_names("?strict", made.names);
    return made;
}

const std::vector<Route>& routes() {
    static const std::vector<Route> kRows = all_routes();
    return kRows;
}

const NameList& all_known_names() {
    static const NameList kNames = [] {
        RouteNames nested{.route = ""};
        add_names(kNestedMembers, nested);
        NameList all = nested.members;
        for (const Route& route : routes()) {
            const RouteNames& names = route.names;
            if (names.has_own_names) {
                continue;
            }
            for (const NameList* list : {&names.parameters, &names.members, &names.item_members}) {
                all.insert(all.end(), list->begin(), list->end());
            }
        }
        // Released routes gained this name later. Programs may send it to others, which only warn.
        std::erase(all, "database");
        std::ranges::sort(all);
        all.erase(std::unique(all.begin(), all.end()), all.end());
        return all;
    }();
    return kNames;
}

}  // namespace kvstore::rest
