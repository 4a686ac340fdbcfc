// GET /v1/watch/{prefix}, through an HTTP server.
#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/parse.h"
#include "frontend/rest/testing/rest_fixture.h"
#include "http/testing/http_fixture.h"

namespace kvstore::rest {
namespace {

using http::testing::RawClient;
using std::chrono::seconds;
using ::testing::ElementsAre;
using testing::expect_problem;
using ::testing::HasSubstr;

class RestWatch : public testing::RestFixture {
protected:
    struct Event {
        std::string name;
        std::string id;
        boost::json::object data;
    };

    RestWatch() {
        options_.level = kNewestLevel;
        start();
        server_ = std::make_unique<http::Server>(
            machine_.env(), *service_, budget_, http::ServerOptions());
        listener_ = *machine_.env().network.listen(
            address_, [this](env::Connection& connection) { return server_->accept(connection); });
    }
    ~RestWatch() override {
        listener_.reset();
        run(server_->stop());
    }

    // Speaks HTTP/1.0, which has no chunks. `ready_` is its first event.
    std::unique_ptr<RawClient> watch(const std::string& what, const std::string& headers = "") {
        auto client = RawClient::connect(machine_, address_);
        const std::string answer =
            client->ask("GET /v1/watch/" + what + " HTTP/1.0\r\n" + headers + "\r\n");
        EXPECT_THAT(answer,
                    HasSubstr("200 OK\r\nX-Content-Type-Options: nosniff\r\n"
                              "Content-Type: text/event-stream\r\n"));
        unread_ = parse(answer.substr(answer.find("\r\n\r\n") + 4));
        ready_ = unread_.at(0);
        unread_.erase(unread_.begin());
        return client;
    }
    std::vector<Event> events(RawClient& client) {
        world_.run_for(seconds(2));
        std::vector<Event> all = std::exchange(unread_, {});
        for (Event& event : parse(client.take())) {
            all.push_back(std::move(event));
        }
        return all;
    }
    // "put a,delete b" for a transaction, and the name of any other event.
    std::vector<std::string> told(RawClient& client) {
        std::vector<std::string> texts;
        for (Event& event : events(client)) {
            std::string& text = texts.emplace_back(event.name);
            for (const auto& change : event.name.empty() ? changes(event) : boost::json::array()) {
                text += (text.empty() ? "" : ",") + std::string(change.at("type").as_string()) +
                        " " + std::string(change.at("key").as_string());
            }
        }
        return texts;
    }
    static boost::json::array changes(const Event& event) {
        return event.data.at("events").as_array();
    }
    void write(const std::string& key, const std::string& value = "1") {
        const http::Headers raw{{"Content-Type", "application/octet-stream"}};
        ASSERT_LT(put("/v1/keys/" + http::percent_encode(key), value, raw).status, 300);
    }

    const env::Address address_{.host = machine_.name(), .port = 80};
    env::ClientBudget budget_;
    std::unique_ptr<http::Server> server_;
    std::unique_ptr<env::Listener> listener_;
    Event ready_;

private:
    static std::vector<Event> parse(std::string_view text) {
        std::vector<Event> parsed(1);
        for (std::size_t end = 0; (end = text.find('\n')) != text.npos;
             text.remove_prefix(end + 1)) {
            const std::string_view line = text.substr(0, end);
            if (line.starts_with("event: ")) {
                parsed.back().name = line.substr(7);
            } else if (line.starts_with("data: ")) {
                parsed.back().data = boost::json::parse(line.substr(6)).as_object();
            } else if (line.starts_with("id: ")) {
                parsed.back().id = line.substr(4);
            } else {
                EXPECT_EQ(line, "");
                EXPECT_EQ(parsed.back().data["position"].as_string(), parsed.back().id);
                parsed.emplace_back();
            }
        }
        parsed.pop_back();
        return parsed;
    }

    std::vector<Event> unread_;
};

TEST_F(RestWatch, TellsEachTransactionOfItsPrefixAsOneEvent) {
    write("a/before");
    const auto client = watch("a/");
    EXPECT_EQ(ready_.name, "ready");

    write("b");
    put("/v1/keys/a/brief", R"({"value":"","ttl_seconds":1})");
    post("/v1/transaction", R"({"operations":[{"op":"delete","key":"a/before"},
        {"op":"put","key":"a/new","value":""},{"op":"put","key":"c","value":""}]})");
    world_.run_for(seconds(1));

    EXPECT_THAT(told(*client),
                ElementsAre("put a/brief", "delete a/before,put a/new", "expire a/brief"));
}

TEST_F(RestWatch, OfOneKeyLeavesOutLongerOnes) {
    const auto client = watch("a?exact=true");

    write("ab");
    write("a");

    EXPECT_THAT(told(*client), ElementsAre("put a"));
}

TEST_F(RestWatch, ShowsTheRecordAndKeepsUsersTextInIt) {
    const auto client = watch("");
    const std::string text = "\n\nevent: end\r\ndata: \"}";

    write(text, text);

    boost::json::object change = changes(events(*client).at(0)).at(0).as_object();
    change.erase("type");
    EXPECT_EQ(change, boost::json::parse(get("/v1/keys/" + http::percent_encode(text)).body));
}

TEST_F(RestWatch, GoesOnBehindAPositionAndPrefersLastEventId) {
    const auto first = watch("");
    const std::string begin = ready_.id;
    write("a");
    write("b");
    const Event seen = events(*first).at(0);
    const std::string revision = serialize(changes(seen).at(0).at("mod_revision"));

    EXPECT_THAT(told(*watch("?position=" + begin)), ElementsAre("put a", "put b"));
    EXPECT_THAT(told(*watch("?position=" + begin, "Last-Event-ID: " + seen.id + "\r\n")),
                ElementsAre("put b"));
    EXPECT_THAT(told(*watch("?after_revision=" + revision)), ElementsAre("put b"));
}

TEST_F(RestWatch, JoinsWaitingTransactionsIntoSmallEventsOnRequest) {
    static_cast<void>(watch(""));
    const std::string begin = ready_.id;
    write("a");
    write("b", Bytes(30'000, 'v'));
    write("c");
    write("d");

    const std::vector<Event> joined = events(*watch("?join=true&position=" + begin));

    ASSERT_EQ(joined.size(), 2U);
    EXPECT_EQ(changes(joined[0]).size(), 2U);
    EXPECT_THAT(told(*watch("?join=true&position=" + joined[0].id)), ElementsAre("put c,put d"));
    EXPECT_THAT(told(*watch("?position=" + joined[1].id)), ElementsAre());
}

TEST_F(RestWatch, TellsItsProgressAfterEachSilence) {
    const auto client = watch("a");

    write("other");
    world_.run_for(seconds(10));
    EXPECT_THAT(told(*client), ElementsAre());
    world_.run_for(seconds(20));
    const std::vector<Event> heard = events(*client);

    ASSERT_EQ(heard.size(), 2);
    EXPECT_EQ(heard[0].name, "progress");
    EXPECT_NE(heard[1].id, ready_.id);
}

TEST_F(RestWatch, WritesLargeValuesAtThePaceOfItsClientAndCountsThem) {
    std::string text;
    while (text.size() < 3'000'000) {
        text += "€\"𝄞\n";
    }
    const std::string bytes(100'001, '\xff');
    const auto client = watch("");
    client->stop_reading();

    write("text", text);
    write("bytes", bytes);
    world_.run_for(seconds(3));
    EXPECT_GT(budget_.measure(), text.size() / 2);
    EXPECT_LT(budget_.measure(), text.size() + 200'000);
    client->read_on();
    const std::vector<Event> heard = events(*client);

    ASSERT_EQ(heard.size(), 2);
    EXPECT_TRUE(changes(heard[0]).at(0).at("value").as_string() == text);
    EXPECT_TRUE(changes(heard[1]).at(0).at("value_base64").as_string() == base64_encode(bytes));
    EXPECT_EQ(budget_.measure(), 0);
}

TEST_F(RestWatch, NeverTellsThePositionOfATransactionThatWasCutOff) {
    const auto client = watch("");
    client->stop_reading();
    write("large", std::string(8U << 20U, 'x'));
    world_.run_for(seconds(1));

    client->read_on();
    run(server_->stop());
    world_.run_for(seconds(1));

    EXPECT_TRUE(client->is_closed());
    EXPECT_TRUE(client->received().starts_with("data: "));
    EXPECT_EQ(client->received().find("position"), std::string::npos);
}

TEST_F(RestWatch, EndsWithAProblem) {
    post("/v1/keyspaces", R"({"name":"brief","engine":"memory"})");
    const auto dropped = watch("?keyspace=brief");
    const auto stopped = watch("");

    erase("/v1/keyspaces/brief");
    const Event first = events(*dropped).at(0);
    run(server_->stop());
    const Event second = events(*stopped).at(0);

    EXPECT_EQ(first.name, "end");
    EXPECT_EQ(first.data.at("status"), 404);
    EXPECT_TRUE(dropped->is_closed());
    EXPECT_EQ(second.data.at("status"), 503);
    EXPECT_EQ(second.id, ready_.id);
}

TEST_F(RestWatch, RefusesAtTheStartWhatWouldLoseChanges) {
    post("/v1/keyspaces", R"({"name":"forgetful","engine":"memory","history":"0"})");
    const std::string position = post("/v1/snapshot").text("position");

    for (const std::string& query :
         std::vector<std::string>{"revision=1",
                                  "position=",
                                  "position=nonsense",
                                  "after_revision=-1",
                                  "after_revision=1&position=" + position,
                                  "exact=perhaps",
                                  "keyspace=forgetful"}) {
        expect_problem(get("/v1/watch/?" + query), 400, "invalid argument");
    }
    EXPECT_THAT(get("/v1/watch/", {{"Last-Event-ID", "7"}}).text("detail"),
                HasSubstr("Last-Event-ID"));
    expect_problem(get("/v1/watch/?keyspace=absent"), 404, "keyspace not found");
}

}  // namespace
}  // namespace kvstore::rest
