#include "frontend/rest/internal/names.h"

#include <algorithm>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/rest/internal/route.h"
#include "frontend/rest/testing/rest_fixture.h"

namespace kvstore::rest {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

std::vector<RouteNames> all_route_names() {
    std::vector<RouteNames> all;
    for (const Route& route : routes()) {
        all.push_back(route.names);
    }
    return all;
}

const RouteNames& names_of_route(std::string_view route) {
    const auto is_it = [route](const Route& each) {
        return each.names.route == route;
    };
    return std::ranges::find_if(routes(), is_it)->names;
}

const NameList& members_of_put() {
    return names_of_route("PUT /v1/keys/{name}").members;
}

bool has_name(const NameList& names, std::string_view name) {
    return std::ranges::find(names, name) != names.end();
}

// "refused", "ignored" or "accepted".
std::string treatment(const http::Request& request, const RouteNames& route) {
    const auto warning = check_names(request, route, 10);
    if (!warning.ok()) {
        return "refused";
    }
    return warning->empty() ? "accepted" : "ignored";
}

std::string treatment_of_body(std::string body, const RouteNames& route) {
    http::Request request;
    request.body = std::move(body);
    return treatment(request, route);
}

std::string treatment_of_put(std::string body) {
    return treatment_of_body(std::move(body), names_of_route("PUT /v1/keys/{name}"));
}

bool is_everyday_label(const RouteNames& route, std::string_view name) {
    const NameList words{
        "id", "name", "type", "url", "user", "role", "roles", "level", "node", "password"};
    const bool is_read = route.route.starts_with("GET ");
    const bool is_on_data = has_name(route.parameters, "keyspace");
    return has_name(words, name) ? is_read || is_on_data
                                 : is_read && name == "consistency" && !is_on_data;
}

void expect_no_silence(const RouteNames& route, const std::string& name) {
    const auto due = [&](const NameList& known, const NameList& labels) {
        if (has_name(known, name)) {
            return "accepted";
        }
        const bool is_label = has_name(labels, name) || is_everyday_label(route, name);
        return is_label && route.unknown == UnknownNames::kWarned ? "ignored" : "refused";
    };
    http::Request request;
    request.query = {{name, "1"}};
    EXPECT_EQ(treatment(request, route), due(route.parameters, route.parameter_labels)) << name;
    if (route.checks_own_body) {
        return;
    }
    const std::string object = R"({")" + name + R"(":"1"})";
    EXPECT_EQ(treatment_of_body(object, route), due(route.members, route.member_labels)) << name;
    if (!route.item_members.empty()) {
        const std::string list =
            R"({")" + std::string(route.members.back()) + R"(":[)" + object + "]}";
        EXPECT_EQ(treatment_of_body(list, route), due(route.item_members, route.member_labels))
            << name;
    }
}

TEST(Names, ThatAnyRouteKnowsAreAcceptedOrRefusedOnEveryRoute) {
    EXPECT_THAT(all_known_names(), Contains("dry_run"));
    for (const RouteNames& route : all_route_names()) {
        if (route.unknown == UnknownNames::kUnchecked) {
            continue;
        }
        SCOPED_TRACE(route.route);
        for (const std::string_view name : all_known_names()) {
            expect_no_silence(route, std::string(name));
        }
    }
}

TEST(Names, OfHeadersAreNeverIgnoredWithoutAWarning) {
    for (const RouteNames& route : all_route_names()) {
        if (route.unknown == UnknownNames::kUnchecked) {
            continue;
        }
        const auto expect = [&route](const char* name, const char* otherwise) {
            http::Request request;
            request.headers = {{name, "1"}};
            EXPECT_EQ(treatment(request, route),
                      has_name(route.headers, name) ? "accepted" : otherwise)
                << route.route << " " << name;
        };
        for (const char* name :
             {"If-Match", "if-unmodified-since", "Last-Event-ID", "Kvstore-Keyspace"}) {
            expect(name, "refused");
        }
        for (const char* name :
             {"Kvstore-Session", "Kvstore-Timeout", "Idempotency-Key", "Kvstore-Colour"}) {
            expect(name, "ignored");
        }
        expect("If-None-Match", route.route.starts_with("GET") ? "accepted" : "refused");
        expect("X-Request-Id", "accepted");
    }
}

TEST(Names, ThatLookLikeConditionsAreRefused) {
    for (const std::string name : {"ifValue",
                                   "if_revision",
                                   "IF-NOT-EXISTS",
                                   "ifexists",
                                   "if",
                                   "expectedVersion",
                                   "prevIndex",
                                   "nx",
                                   "only_if",
                                   "dryRun",
                                   "mod_revision",
                                   "create_revision",
                                   "options",
                                   R"(\u0069fValue)"}) {
        EXPECT_EQ(treatment_of_put(R"({"value":"1",")" + name + R"(":"1"})"), "refused") << name;
    }
    for (const std::string name : {"iframe", "least", "please", "unexpected", "preview", "id"}) {
        EXPECT_EQ(treatment_of_put(R"({"value":"1",")" + name + R"(":"1"})"), "ignored") << name;
    }
}

TEST(Names, InsideOfOtherMembersAreNotChecked) {
    EXPECT_EQ(treatment_of_put(R"({"tags":[{"if":1}],"more":{"a":{"if":[1]}},"value":"1"})"),
              "ignored");
    EXPECT_EQ(treatment_of_put(R"({"tags":[[{"a":1}]],"more":{"a":[]},"if":1})"), "refused");
    EXPECT_EQ(treatment_of_put(R"({"value":"1","prefix":"","limit":null})"), "ignored");
}

TEST(Names, AreMeantForThoseThatTheyAreCloseTo) {
    for (const auto& [name, meant] : {std::pair("Expected", "expected"),
                                      std::pair("EXPECTED_BASE64", "expected_base64"),
                                      std::pair("expcted", "expected"),
                                      std::pair("epxected", "expected"),
                                      std::pair("expectedd", "expected"),
                                      std::pair("ttl", "ttl_seconds"),
                                      std::pair("ttlSeconds", "ttl_seconds"),
                                      std::pair("ttl-seconds", "ttl_seconds"),
                                      std::pair("ttl_second", "ttl_seconds"),
                                      std::pair("expires_in", "ttl_seconds"),
                                      std::pair("Value", "value")}) {
        EXPECT_EQ(http::meant_by(name, members_of_put()), meant) << name;
    }
    for (const char* name : {"value",
                             "expected",
                             "",
                             "_",
                             "key",
                             "type",
                             "tags",
                             "version",
                             "created",
                             "unexpected",
                             "content_type",
                             "by"}) {
        EXPECT_EQ(http::meant_by(name, members_of_put()), "") << name;
    }
    // Short names are close to too much.
    const NameList by{"by"};
    EXPECT_EQ(http::meant_by("b", by), "");
    EXPECT_EQ(http::meant_by("By", by), "by");
}

TEST(Names, MayBeOthersBesideTheRightOne) {
    EXPECT_EQ(treatment_of_put(R"({"value":"1","value2":"2"})"), "ignored");
    EXPECT_EQ(treatment_of_put(R"({"value2":"2"})"), "refused");
}

class RestNames : public testing::RestFixture {};

TEST_F(RestNames, MayBeLeftInARecordThatIsSentBack) {
    put("/v1/keys/a", R"({"value":"1","ttl_seconds":60})");
    const std::string record = get("/v1/keys/a").body;

    EXPECT_EQ(put("/v1/keys/a?strict", record).status, 400);
    EXPECT_EQ(post("/v1/batch/delete", R"({"keys":[)" + record + "]}").number("deleted"), 1);
}

TEST_F(RestNames, AreRefusedWithThePlaceWhereTheyBelong) {
    const auto why = [this](const char* target, const char* body) {
        return post(target, body).text("detail");
    };

    EXPECT_THAT(why("/v1/batch/get", R"({"keys":[{"key":"a","keyspace":"b"}]})"),
                HasSubstr("in the URL, as ?keyspace="));
    EXPECT_THAT(why("/v1/batch/put?ttl_seconds=1", R"({"items":[]})"), HasSubstr("in each item"));
    EXPECT_THAT(why("/v1/undo?dry_run", "{}"), HasSubstr("at the top of the body"));
    EXPECT_THAT(why("/v1/batch/get?keyspace=default&keyspace=b", "{}"), HasSubstr("given twice"));
    EXPECT_THAT(why("/v1/admin/save", "dry_run=true"), HasSubstr("accepts no body"));
}

}  // namespace
}  // namespace kvstore::rest
