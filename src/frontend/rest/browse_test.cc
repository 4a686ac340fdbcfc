#include <set>
#include <string>
#include <vector>

#include <gmock/gmock.h>

#include "base/parse.h"
#include "base/random.h"
#include "frontend/rest/internal/redis_reply.h"
#include "frontend/rest/testing/rest_fixture.h"
#include "http/json.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

using testing::Answer;
using testing::expect_problem;

class RestBrowse : public testing::RestFixture {
protected:
    void store(const std::set<Bytes>& keys, const std::string& query = "") {
        json::array items;
        for (const Bytes& key : keys) {
            items.push_back(json::object{{"key_base64", base64_encode(key)}, {"value", "v"}});
        }
        ASSERT_EQ(post("/v1/batch/put" + query, serialize(json::object{{"items", items}})).status,
                  200);
    }

    // The folders and keys of all pages. A folder and a key of the same name count twice.
    std::multiset<Bytes> browse_all(const std::string& query) {
        std::multiset<Bytes> found;
        for (std::string cursor;;) {
            const Answer page =
                get(std::string("/v1/browse?").append(query).append("&cursor=").append(cursor));
            EXPECT_EQ(page.status, 200) << page.body;
            for (const auto& [list, name] :
                 {std::pair("folders", "prefix"), std::pair("keys", "key")}) {
                const json::value items = page.at(list);
                for (const json::value& item : items.as_array()) {
                    found.insert(http::bytes_member(item.as_object(), name)->value_or("none"));
                }
            }
            if (!page.has("cursor")) {
                return found;
            }
            cursor = page.text("cursor");
        }
    }
};

Bytes draw_text(Random& random, std::uint64_t size) {
    Bytes text;
    while (text.size() < size) {
        text += ByteView("ab:\0\xff", 5)[random.below(5)];
    }
    return text;
}

TEST_F(RestBrowse, ListsAndSearchesAsAModelDoesWithAnyBytesAndPageSize) {
    ASSERT_EQ(
        post("/v1/keyspaces", R"({"name":"k","engine":"memory","split_at":["a:","b"]})").status,
        201);
    Random random(1);
    std::set<Bytes> keys;
    while (keys.size() < 300) {
        keys.insert(draw_text(random, random.between(1, 5)));
    }
    store(keys, "?keyspace=k");

    for (int round = 0; round < 60; ++round) {
        const Bytes prefix = draw_text(random, random.below(3));
        const Bytes part = draw_text(random, random.between(1, 2));
        std::set<Bytes> level;
        std::multiset<Bytes> matches;
        for (const Bytes& key : keys) {
            const std::size_t at = key.find(part, prefix.size());
            if (key.starts_with(prefix)) {
                level.insert(at == Bytes::npos ? key : key.substr(0, at + part.size()));
            }
            if (key.starts_with(prefix) && at != Bytes::npos) {
                matches.insert(key);
            }
        }
        const std::string query = "keyspace=k&limit=" + std::to_string(random.between(1, 40)) +
                                  "&prefix=" + http::percent_encode(prefix);
        SCOPED_TRACE(query + " " + http::percent_encode(part));

        EXPECT_THAT(browse_all(query + "&delimiter=" + http::percent_encode(part)),
                    ::testing::ElementsAreArray(level));
        EXPECT_EQ(browse_all(query + "&key_contains=" + http::percent_encode(part)), matches);
    }
}

TEST_F(RestBrowse, SkipsOverTheKeysOfAFolder) {
    std::set<Bytes> keys{"z"};
    for (int number = 0; number < 3000; ++number) {
        keys.insert(std::to_string(number % 3) + ":" + std::to_string(number));
    }
    store(keys);

    const Answer page = get("/v1/browse?delimiter=:");

    EXPECT_EQ(serialize(page.at("folders")),
              R"([{"prefix":"0:"},{"prefix":"1:"},{"prefix":"2:"}])");
    EXPECT_EQ(page.at("keys").at(0).at("size"), 1);
    EXPECT_LE(page.number("examined"), 13);
}

TEST_F(RestBrowse, StopsASearchAndASummaryAfterEightMebibytes) {
    const http::Headers raw{{"Content-Type", "application/octet-stream"}};
    for (std::size_t number = 0; number < 10; ++number) {
        put("/v1/keys/k" + std::to_string(number),
            std::string((1U << 20U) + number, 'a') + (number == 9 ? "needle" : ""),
            raw);
    }

    const Answer first = get("/v1/browse?value_contains=needle");
    const Answer summary = get("/v1/browse/summary");

    EXPECT_EQ(first.number("examined"), 8);
    EXPECT_THAT(browse_all("value_contains=needle"), ::testing::ElementsAre("k9"));
    EXPECT_EQ(summary.number("count"), 8);
    EXPECT_EQ(summary.at("strings").at(0).at("key"), "k7");
    EXPECT_EQ(get("/v1/browse/summary?cursor=" + summary.text("cursor")).number("count"), 2);
}

TEST_F(RestBrowse, RefusesWhatItWouldHaveToIgnore) {
    expect_problem(get("/v1/browse?delimiter=:&key_contains=a"), 400, "invalid argument");
    expect_problem(get("/v1/browse?cursor=!"), 400, "invalid argument");
    expect_problem(get("/v1/browse/summary?at=now"), 400, "invalid argument");
    expect_problem(get("/v1/key"), 400, "invalid argument");
    expect_problem(put("/v1/key?key=a&keep_lifetime=true&ttl_seconds=5", R"({"value":""})"),
                   400,
                   "invalid argument");
}

TEST_F(RestBrowse, LeavesItsNamesToProgramsThatSendThemToReleasedRoutes) {
    const Answer listed = get("/v1/keys?delimiter=:&window=1&sort=x&database=1&names=a&measure=b");

    EXPECT_EQ(listed.status, 200) << listed.body;
    EXPECT_THAT(listed.header("Kvstore-Warning"), ::testing::HasSubstr("delimiter"));
}

TEST_F(RestBrowse, EditsAKeyThatNoBrowserCanPutInAPathAndKeepsItsTtl) {
    put("/v1/key?key=..", R"({"value":"first","ttl_seconds":100})");
    const Answer read = get("/v1/key?key=..&value_bytes_max=2");
    const http::Headers unchanged{{"If-Match", read.text("etag")}};

    EXPECT_EQ(put("/v1/key?key=..&keep_lifetime=true", R"({"value":"2"})", unchanged).status, 200);

    EXPECT_EQ(read.text("value"), "fi");
    EXPECT_EQ(read.number("size"), 5);
    EXPECT_EQ(get("/v1/keys/..").at("expires_at_ms"), read.at("expires_at_ms"));
    EXPECT_EQ(erase("/v1/key?key=..", "", unchanged).status, 412);
}

TEST(RedisReply, KeepsTypesBytesAndAllDigits) {
    const auto value = redis_reply_as_json(
        "*5\r\n+OK\r\n-ERR no\r\n:9007199254740993\r\n$3\r\n\xff\r\n\r\n*1\r\n$-1\r\n");

    EXPECT_EQ(serialize(*value),
              R"([{"status":"OK"},{"error":"ERR no"},{"integer":"9007199254740993"},)"
              R"({"value_base64":"/w0K"},[null]])");
    for (const char* const bad : {"", "$5\r\nab\r\n", "*2\r\n:1\r\n", ":1\r\n:2\r\n", "_\r\n"}) {
        EXPECT_EQ(redis_reply_as_json(bad).status().code(), Code::kCorruption) << bad;
    }
}

}  // namespace
}  // namespace kvstore::rest
