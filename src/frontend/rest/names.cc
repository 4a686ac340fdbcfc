#include "frontend/rest/internal/names.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <boost/json/monotonic_resource.hpp>

#include "base/text/ascii.h"
#include "frontend/rest/internal/answer.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

using http::is_among;
using http::list_known;
using http::Names;
using http::plain_letters;
using http::refuse_name;

// A record that was read may be sent back whole. It is recognized by its last three names.
constexpr std::array<std::string_view, 9> kOfRecords{"key",
                                                     "key_base64",
                                                     "value",
                                                     "value_base64",
                                                     "ttl_seconds",
                                                     "lease",
                                                     "create_revision",
                                                     "mod_revision",
                                                     "version_count"};

// Names of conditions in other stores, in plain letters: whole names, and their beginnings.
constexpr std::array<std::string_view, 13> kConditionWords{"if",
                                                           "createrevision",
                                                           "options",
                                                           "cas",
                                                           "nx",
                                                           "xx",
                                                           "etag",
                                                           "match",
                                                           "overwrite",
                                                           "createonly",
                                                           "notexists",
                                                           "oldvalue",
                                                           "cond"};
constexpr std::array<std::string_view, 18> kConditionPrefixes{"expect",
                                                              "condition",
                                                              "precondition",
                                                              "compare",
                                                              "unless",
                                                              "onlyif",
                                                              "mustexist",
                                                              "mustnot",
                                                              "prevvalue",
                                                              "prevexist",
                                                              "previndex",
                                                              "prevrev",
                                                              "prevver",
                                                              "previousvalue",
                                                              "previousrev",
                                                              "previousver",
                                                              "dryrun",
                                                              "validateonly"};
constexpr std::array<std::string_view, 12> kWordsAfterIf{"value",
                                                         "match",
                                                         "no",
                                                         "absent",
                                                         "present",
                                                         "exist",
                                                         "missing",
                                                         "rev",
                                                         "ver",
                                                         "mod",
                                                         "un",
                                                         "eq"};

// Administrative routes know these, but programs also use them to label reads and data requests.
constexpr std::array<std::string_view, 10> kEverydayWords{
    "id", "name", "type", "url", "user", "role", "roles", "level", "node", "password"};

constexpr std::size_t kWarningBytesMax = 200;

bool begins_header(std::string_view name, std::string_view prefix) {
    return equals_ignoring_case(name.substr(0, prefix.size()), prefix);
}

bool begins_with_any(std::string_view name, Names prefixes) {
    return std::ranges::any_of(prefixes, [name](auto each) { return name.starts_with(each); });
}

bool looks_like_condition(std::string_view name) {
    const std::string plain = plain_letters(name);
    if (is_among(plain, kConditionWords) || begins_with_any(plain, kConditionPrefixes)) {
        return true;
    }
    if (!plain.starts_with("if")) {
        return false;
    }
    // `if_x` and `ifX`, but not `iframe`.
    const bool ends_word = name[2] == '_' || name[2] == '-' || (name[2] >= 'A' && name[2] <= 'Z');
    return ends_word || begins_with_any(plain.substr(2), kWordsAfterIf);
}

bool is_known_anywhere(std::string_view name) {
    static const std::set<std::string> kPlainNames = [] {
        std::set<std::string> plain;
        for (const std::string_view known : all_known_names()) {
            plain.insert(plain_letters(known));
        }
        return plain;
    }();
    return kPlainNames.contains(plain_letters(name));
}

// One block is cheaper than an allocation for each value, but may be twice as large as needed.
json::storage_ptr storage_for(ByteView body) {
    constexpr std::size_t kSmallBodyBytesMax = 64U << 10U;
    constexpr std::size_t kTreeBytes = 512;
    return body.size() <= kSmallBodyBytesMax ? json::make_shared_resource<json::monotonic_resource>(
                                                   body.size() + (body.size() / 4) + kTreeBytes)
                                             : json::storage_ptr();
}

struct GivenName {
    std::string_view name;
    const json::value* value = nullptr;  // null: it is a query parameter
};
using GivenNames = std::vector<GivenName>;

// Checks one request, and gathers the names that are ignored.
class NameCheck {
public:
    NameCheck(const http::Request& request, const RouteNames& route, bool is_strict)
        : request_(request),
          route_(route),
          keyspace_(request.parameter("keyspace").value_or("default")),
          is_strict_(is_strict) {}

    Result<std::string> run(std::size_t items_max) {
        for (const auto& [name, value] : request_.headers) {
            KVSTORE_TRY_OK(check_header(name, value));
        }
        if (const Status query = check_query(); !query.ok()) {
            return query.with_context("the query");
        }
        KVSTORE_TRY_OK(check_body(items_max));
        return std::move(warning_);
    }

private:
    [[nodiscard]] bool refuses_unknown() const {
        return is_strict_ || route_.unknown == UnknownNames::kRefused;
    }

    [[nodiscard]] bool is_read() const { return route_.route.starts_with("GET "); }

    // Whether ignoring the name cannot change what the request does.
    [[nodiscard]] bool is_harmless(std::string_view name) const {
        const bool is_on_data = is_among("keyspace", route_.parameters);
        if (is_among(name, kEverydayWords)) {
            return is_on_data || is_read();
        }
        // A random number defeats caches. A small one would be meant as a read quorum.
        const bool is_random = name == "r" && request_.parameter("r").value_or("").size() > 2;
        const bool is_of_every_call =
            name == "consistency" ||
            (name == "keyspace" && request_.parameter("keyspace") == "default");
        return is_read() && (is_random || (!is_on_data && is_of_every_call));
    }

    void warn(std::string_view name) {
        if (warning_.size() >= kWarningBytesMax) {
            return;
        }
        const std::string word = " " + http::percent_encode(name.substr(0, http::kQuotedBytesMax));
        if (!(warning_ + " ").contains(word + " ")) {
            warning_ += (warning_.empty() ? "ignored:" : "") + word;
        }
    }

    // Browsers and proxies add many headers, so only conditions and our own are checked.
    Status check_header(std::string_view name, std::string_view value) {
        constexpr std::string_view kOwnPrefix = "Kvstore-";
        const auto is_name = [name](std::string_view known) {
            return equals_ignoring_case(name, known);
        };
        const bool is_condition = begins_header(name, "If-") || is_name("If");
        const bool is_own = begins_header(name, kOwnPrefix);
        if (!is_condition && !is_own && !is_name("Idempotency-Key") && !is_name("Last-Event-ID")) {
            return {};
        }
        if (const auto known = std::ranges::find_if(route_.headers, is_name);
            known != route_.headers.end()) {
            return check_single(*known, value);
        }
        // A full response is always right for a cache that revalidates.
        const bool revalidates = is_read() && (is_name("If-None-Match") || is_name("If-Range") ||
                                               (is_name("If-Match") && value == "*"));
        // HTTP defines If-Modified-Since for reads only, and requires others to ignore it.
        if (revalidates || is_name("If-Modified-Since") || is_name("Kvstore-Client")) {
            return {};
        }
        if (is_condition) {
            return refuse_name(name, "has no effect here; " + where_conditions_go());
        }
        // Programs add a session, a timeout or a request ID to all their requests.
        const std::string_view rest = is_own ? name.substr(kOwnPrefix.size()) : "";
        if (is_strict_ || is_name("Last-Event-ID") || is_known_anywhere(rest) ||
            looks_like_condition(rest)) {
            return refuse_name(name, "has no effect here; leave this header out");
        }
        warn(name);
        return {};
    }

    // Routes read the first value of a name, so another one would be ignored.
    Status check_single(std::string_view name, std::string_view value) {
        const auto first = first_values_.try_emplace(name, value).first;
        return first->second == value ? Status() : refuse_name(name, "is given twice");
    }

    Status check_query() {
        bool is_plain = true;
        for (const auto& [name, value] : request_.query) {
            if (is_among(name, route_.parameters)) {
                KVSTORE_TRY_OK(check_single(name, value));
            } else {
                is_plain = false;
            }
        }
        if (is_plain) {
            return {};
        }
        for (const auto& [name, value] : request_.query) {
            given_.push_back({.name = name});
        }
        return check_object(given_, route_.parameters);
    }

    Status check_body(std::size_t items_max) {
        if (request_.body.empty() || route_.checks_own_body ||
            (route_.accepts_raw_body && has_raw_body(request_))) {
            return {};
        }
        KVSTORE_TRY_OK(check_parsing_cost(request_, route_.is_batch ? items_max : 0));
        Result<json::value> body = http::parse_json(request_.body, storage_for(request_.body));
        // A route that reads its body reports the syntax error.
        if (!body.ok() && route_.members.empty() &&
            request_.body.find_first_not_of(" \t\r\n") != Bytes::npos) {
            return {Code::kInvalidArgument, "this route accepts no body; leave it out"};
        }
        if (!body.ok() || !body->is_object()) {
            return {};
        }
        request_.json = std::make_shared<json::object>(std::move(body->as_object()));
        for (const auto& member : *request_.json) {
            KVSTORE_TRY_OK(check_items(member.key(), member.value().if_array()));
        }
        return check_members(*request_.json, route_.members);
    }

    Status check_items(std::string_view list, const json::array* items) {
        if (items == nullptr || route_.item_members.empty() || !is_among(list, route_.members)) {
            return {};
        }
        for (const json::value& item : *items) {
            const Status checked =
                item.is_object() ? check_members(item.as_object(), route_.item_members) : Status();
            if (!checked.ok()) {
                return checked.with_context("an object in '" + std::string(list) + "'");
            }
        }
        return {};
    }

    Status check_members(const json::object& object, const NameList& known) {
        given_.clear();
        for (const auto& member : object) {
            given_.push_back({.name = member.key(), .value = &member.value()});
        }
        return check_object(given_, known);
    }

    // `known` is one of the route's lists.
    Status check_object(const GivenNames& given, const NameList& known) {
        const auto is_known = [&known](const GivenName& each) {
            return is_among(each.name, known);
        };
        if (std::ranges::all_of(given, is_known)) {
            return {};
        }
        const auto is_given = [&given](std::string_view name) {
            return std::ranges::find(given, name, &GivenName::name) != given.end();
        };
        NameList missing = known;
        std::erase_if(missing, is_given);
        const bool is_body = &known != &route_.parameters;
        const NameList& labels = is_body ? route_.member_labels : route_.parameter_labels;
        const bool is_record = is_body && std::ranges::all_of(Names(kOfRecords).last(3), is_given);
        // Its empty value would replace the collection.
        if (is_record && is_given("value_type") && is_among("value", known)) {
            return refuse_name("value_type",
                               "marks the summary of a collection, which cannot be written back; "
                               "use PUT /v1/elements/{key}");
        }
        for (const GivenName& each : given) {
            if (is_known(each) || is_keyspace_of_url(each)) {
                continue;
            }
            const bool is_label = is_among(each.name, labels) || is_harmless(each.name) ||
                                  (is_record && is_among(each.name, kOfRecords));
            if (!is_label || refuses_unknown()) {
                KVSTORE_TRY_OK(check_other_name(each, known, missing));
            }
            warn(each.name);
        }
        return {};
    }

    [[nodiscard]] bool is_keyspace_of_url(const GivenName& given) const {
        return given.name == "keyspace" && given.value != nullptr && given.value->is_string() &&
               !keyspace_.empty() && given.value->as_string() == keyspace_ &&
               is_among("keyspace", route_.parameters);
    }

    [[nodiscard]] Status check_other_name(const GivenName& given,
                                          Names known,
                                          Names missing) const {
        const std::string name(given.name);
        if (const std::string_view meant = http::meant_by(name, missing); !meant.empty()) {
            return http::refuse_misspelled(name, meant);
        }
        // Programs that share one struct among requests send its unused fields as null or "".
        const bool is_blank =
            given.value != nullptr && (given.value->is_null() || *given.value == "");
        if (is_known_anywhere(name) && (!is_blank || refuses_unknown())) {
            return refuse_name(name, "has no effect here; " + where_name_goes(name, known));
        }
        if (refuses_unknown()) {
            return refuse_name(name, "is not known; " + list_known(known));
        }
        if (looks_like_condition(name)) {
            return refuse_name(name, "has no effect here; " + where_conditions_go());
        }
        return {};
    }

    [[nodiscard]] std::string where_name_goes(const std::string& name, Names known) const {
        if (is_among(name, route_.item_members)) {
            return "it belongs in each item";
        }
        if (is_among(name, route_.members)) {
            return "it belongs at the top of the body";
        }
        if (is_among(name, route_.parameters)) {
            return "it belongs in the URL, as ?" + name + "=";
        }
        return list_known(known);
    }

    [[nodiscard]] std::string where_conditions_go() const {
        if (is_among("conditions", route_.members)) {
            return "use 'conditions'";
        }
        if (is_among("expected", route_.item_members)) {
            return "use 'expected' in each item";
        }
        if (is_among("expected", route_.members)) {
            return "use 'expected' in a JSON body";
        }
        return "this route accepts no condition";
    }

    const http::Request& request_;
    const RouteNames& route_;
    const std::string_view keyspace_;  // of the URL
    const bool is_strict_;
    std::map<std::string_view, std::string_view> first_values_;
    GivenNames given_;  // reused for the items of a batch
    std::string warning_;
};

}  // namespace

Result<std::string> check_names(const http::Request& request,
                                const RouteNames& route,
                                std::size_t items_max) {
    if (route.unknown == UnknownNames::kUnchecked) {
        return std::string();
    }
    KVSTORE_TRY(const bool is_strict, bool_parameter(request, "strict"));
    return NameCheck(request, route, is_strict).run(items_max);
}

}  // namespace kvstore::rest
