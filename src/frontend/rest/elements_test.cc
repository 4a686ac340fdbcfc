// /v1/elements/{key}, and how the other routes treat collections.
#include <set>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/rest/testing/rest_fixture.h"
#include "http/json.h"

namespace kvstore::rest {
namespace {

class RestCollections : public testing::RestFixture {
protected:
    void SetUp() override {
        options_.level = kNewestLevel;
        start();
        wait_for_shard_levels();
        ASSERT_EQ(put("/v1/elements/h", fields(0, kFieldCount)).status, 200);
    }

    // The body of a write of the fields from `first` on and before `end`.
    static std::string fields(int first, int end) {
        boost::json::array items;
        for (int i = first; i < end; ++i) {
            items.push_back(boost::json::object{{"name", std::to_string(i)}, {"value", "v"}});
        }
        return boost::json::serialize(boost::json::object{{"type", "hash"}, {"items", items}});
    }

    static constexpr int kFieldCount = 2000;  // enough for pages
};

TEST_F(RestCollections, AreReadInPagesAfterTheyWereWrittenInParts) {
    ASSERT_EQ(post("/v1/elements/h", fields(kFieldCount, kFieldCount + 500)).status, 200);
    std::multiset<std::string> names;
    std::string cursor = "0";
    do {
        const testing::Answer page = get("/v1/elements/h?limit=300&cursor=" + cursor);
        ASSERT_EQ(page.status, 200) << page.body;
        const boost::json::value items = page.at("items");
        EXPECT_LE(items.as_array().size(), 300U);
        for (const boost::json::value& item : items.as_array()) {
            names.emplace(item.at("name").as_string());
        }
        cursor = page.has("cursor") ? page.text("cursor") : "0";
    } while (cursor != "0");
    EXPECT_EQ(names.size(), kFieldCount + 500U);
    EXPECT_EQ(std::set(names.begin(), names.end()).size(), names.size());
}

TEST_F(RestCollections, AreAddedToOnlyIfTheyExistWithThatType) {
    testing::expect_problem(post("/v1/elements/none", fields(0, 1)), 404, "key not found");
    testing::expect_problem(
        post("/v1/elements/h", R"({"type":"set","items":[{"name":"a"}]})"), 409, "wrong type");
    EXPECT_EQ(put("/v1/elements/h", fields(0, 0)).status, 400);
    EXPECT_EQ(get("/v1/elements/h").number("length"), kFieldCount);
}

TEST_F(RestCollections, AreCreatedWithIfNoneMatchOnlyIfTheKeyIsAbsent) {
    const http::Headers if_absent{{"If-None-Match", "*"}};
    ASSERT_EQ(put("/v1/keys/text", R"({"value":"v"})").status, 201);

    testing::expect_problem(put("/v1/elements/h", fields(0, 1), if_absent), 412, "conflict");
    EXPECT_EQ(put("/v1/key/elements?key=text", fields(0, 1), if_absent).status, 412);
    EXPECT_EQ(put("/v1/key/elements?key=..", fields(0, 2), if_absent).status, 200);
    EXPECT_EQ(put("/v1/elements/h", fields(0, 1), {{"If-None-Match", R"("1")"}}).status, 400);
    EXPECT_EQ(put("/v1/elements/h", fields(0, 1), {{"If-Match", "*"}}).status, 400);

    EXPECT_EQ(get("/v1/elements/h").number("length"), kFieldCount);
    EXPECT_EQ(get("/v1/keys/text").text("value"), "v");
    EXPECT_EQ(get("/v1/key/elements?key=..").number("length"), 2);
}

TEST_F(RestCollections, AnAdditionToAListIsSafeToRepeat) {
    ASSERT_EQ(put("/v1/elements/l", R"({"type":"list","items":[{"value":"a"}]})").status, 200);
    const auto add = [this](const std::string& offset) {
        return post("/v1/elements/l", R"({"type":"list",)" + offset + R"("items":[{"value":"b"}]})")
            .status;
    };

    EXPECT_EQ(add(R"("offset":1,)"), 200);
    EXPECT_EQ(add(R"("offset":1,)"), 200);
    EXPECT_EQ(add(R"("offset":3,)"), 400);
    EXPECT_EQ(add(""), 400);

    EXPECT_EQ(get("/v1/elements/l?limit=1").text("cursor"), "1");
    EXPECT_EQ(boost::json::serialize(get("/v1/elements/l").at("items")),
              R"([{"value":"a"},{"value":"b"}])");
}

TEST_F(RestCollections, ScoresAreNumbersInStrings) {
    const std::string items = R"([{"name":"b","score":"-inf"},{"name":"a","score":"0.1"}])";
    const auto replace = [this](const std::string& with) {
        return put("/v1/elements/z", R"({"type":"zset","items":)" + with + "}").status;
    };

    EXPECT_EQ(replace(items), 200);
    EXPECT_EQ(replace(R"([{"name":"a","score":"nan"}])"), 400);
    EXPECT_EQ(replace(R"([{"name":"a","value":"1"}])"), 400);

    EXPECT_EQ(boost::json::serialize(get("/v1/elements/z").at("items")), items);
}

TEST_F(RestCollections, AStreamIsWrittenAndReadWithItsGroups) {
    const std::string items = R"([
        {"kind":"entry","id":"1-0","fields":[{"name":"f","value_base64":"/w=="}]},
        {"kind":"info","last_id":"5-0","max_deleted_id":"2-0","entries_added":3},
        {"kind":"group","group":"g","last_delivered_id":"2-0","entries_read":2},
        {"kind":"consumer","group":"g","consumer":"c","seen_at_ms":8},
        {"kind":"pending","group":"g","consumer":"c","id":"2-0","delivered_at_ms":7,"delivery_count":1}])";
    const std::string body = R"({"type":"stream","items":)" + items + "}";
    ASSERT_EQ(put("/v1/elements/s", body).status, 200);
    ASSERT_EQ(post("/v1/elements/s", body).status, 200);

    boost::json::array read;
    std::string cursor = "0";
    do {
        const testing::Answer page = get("/v1/elements/s?limit=1&cursor=" + cursor);
        ASSERT_EQ(page.status, 200) << page.body;
        read.push_back(page.at("items").at(0));
        cursor = page.has("cursor") ? page.text("cursor") : "0";
    } while (cursor != "0");
    EXPECT_EQ(read, http::parse_json(items).value());
}

TEST_F(RestCollections, ABadItemOfAStreamOrABadCursorIsRefused) {
    for (const std::string item :
         {R"({"name":"a"})",
          R"({"kind":"entry","id":"x","fields":[{"name":"f","value":"v"}]})",
          R"({"kind":"entry","id":"1-0","fields":[1]})",
          R"({"kind":"entry","id":"1-0","fields":[]})",
          R"({"kind":"consumer","group":"none","consumer":"c","seen_at_ms":1})"}) {
        const testing::Answer answer =
            put("/v1/elements/h", R"({"type":"stream","items":[)" + item + "]}");
        EXPECT_EQ(answer.status, 400) << item;
        EXPECT_NE(answer.body.find("items[0]"), std::string::npos) << answer.body;
    }
    EXPECT_EQ(get("/v1/elements/h?cursor=x").status, 400);
    EXPECT_EQ(get("/v1/elements/h").number("length"), kFieldCount);
}

TEST_F(RestCollections, AreListedAsSummariesWithoutTheirPages) {
    const boost::json::value keys = get("/v1/keys").at("keys");
    ASSERT_EQ(keys.as_array().size(), 1U);
    EXPECT_EQ(keys.at(0).at("value"), "");
    EXPECT_EQ(keys.at(0).at("value_type"), "hash");
    EXPECT_EQ(keys.at(0).at("length"), kFieldCount);
    EXPECT_EQ(put("/v1/keys/h", boost::json::serialize(keys.at(0))).status, 400);
}

TEST_F(RestCollections, AreNotTakenForStrings) {
    testing::expect_problem(get("/v1/keys/h"), 409, "wrong type");
    testing::expect_problem(get("/Get?key=h"), 409, "wrong type");
    testing::expect_problem(post("/v1/keys/h/increment"), 409, "wrong type");
    testing::expect_problem(put("/v1/keys/h", R"({"value":"1","expected":""})"), 409, "wrong type");
    const char* const compare = R"({"conditions":[{"key":"h","value":""}],
                                    "otherwise":[{"op":"delete","key":"h"}]})";
    testing::expect_problem(post("/v1/transaction", compare), 409, "wrong type");
    const char* const read = R"({"all_or_nothing":true,
                                 "operations":[{"op":"get","key":"h"},{"op":"delete","key":"h"}]})";
    testing::expect_problem(post("/v1/transaction", read), 409, "wrong type");
    EXPECT_EQ(get("/v1/elements/h").number("length"), kFieldCount);
}

TEST_F(RestCollections, GiveTheirSummaryAsThePreviousValue) {
    const testing::Answer replaced = put("/v1/keys/h?prev=true", R"({"value":"1"})");
    EXPECT_EQ(replaced.text("old_value"), "");
    EXPECT_EQ(replaced.text("old_value_type"), "hash");
    EXPECT_EQ(replaced.number("old_length"), kFieldCount);
    EXPECT_EQ(get("/v1/keys/h").text("value"), "1");
}

}  // namespace
}  // namespace kvstore::rest
