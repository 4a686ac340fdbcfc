#include <gtest/gtest.h>

#include "fake_node.h"
#include "text_proto.h"

namespace kvstore::test {

TEST(Messages, GetHasAllFields) {
    FakeNode node;
    node.on("Get",
            {reply("session: 'c' record {key: 'k' value: 'v' revision: 1 create_revision: 2 "
                   "version_count: 3 expires_at_ms: 4 lease: 5}")});
    const Client session =
        node.client({}, {.endpoints = {}, .keyspace = "s", .user = "u", .password = "p"})
            .session("a,b");

    const Record record = **session.get_record(
        "k", {.consistency = Consistency::kBounded, .max_staleness = Milliseconds(9)});

    EXPECT_EQ(node.seen("Get")[0].text,
              "call { keyspace: 's' sessions: 'a' sessions: 'b' consistency: CONSISTENCY_BOUNDED "
              "max_staleness_ms: 9 } key: 'k'");
    EXPECT_EQ(node.seen("Get")[0].authorization, "Basic dTpw");
    EXPECT_EQ(record.key + record.value + session.token(), "kvc");
    EXPECT_EQ(
        (std::vector{record.revision, record.create_revision, record.version_count, record.lease}),
        (std::vector<std::uint64_t>{1, 2, 3, 5}));
    EXPECT_EQ(record.expires_at->time_since_epoch().count(), 4);
}

TEST(Messages, WritesHaveAllFields) {
    FakeNode node;
    node.on("Put", {reply("revision: 3 created: true quorum {version: 1}")});
    node.on("Delete", {reply("deleted: true previous {value: 'old'}")});
    const Client client = node.client();

    EXPECT_TRUE(client
                    .put("k",
                         "v",
                         {.ttl = Milliseconds(7),
                          .if_absent = true,
                          .consistency = Consistency::kAll,
                          .request_id = "i"})
                    ->created);
    EXPECT_EQ(client.remove("k", {.if_revision = 0, .previous = true, .request_id = "i"})
                  ->previous->value,
              "old");

    EXPECT_EQ(node.seen("Put")[0].text,
              "call { consistency: CONSISTENCY_ALL request_id: 'i' } key: 'k' value: 'v' ttl_ms: 7 "
              "only_if { present: false }");
    EXPECT_EQ(node.seen("Delete")[0].text,
              "call { request_id: 'i' } key: 'k' only_if { revision: 0 } previous: true");
}

TEST(Messages, ExecuteKeepsEmptyValuesAndZeros) {
    FakeNode node;
    node.on("Execute", {reply("conditions_held: true outcomes {number: -4}")});

    const auto outcome =
        node.client().execute({Condition::value_is("a", ""), Condition::present("b")},
                              {Op::increment("c", 0)},
                              {Op::put("d", "", {.lease = 2}), Op::remove("e"), Op::get("f")},
                              {.request_id = "i"});

    EXPECT_EQ(outcome->results.at(0)->number, -4);
    EXPECT_EQ(
        node.seen("Execute")[0].text,
        "call { request_id: 'i' } conditions { key: 'a' test { value: '' } } conditions { key: 'b' "
        "test { present: true } } then { key: 'c' increment: 0 } otherwise { key: 'd' put { lease: "
        "2 } } otherwise { key: 'e' remove { } } otherwise { key: 'f' read { } }");
}

TEST(Messages, FieldsAndReasonsOfANewerServerDoNoHarm) {
    FakeNode node;
    const Bytes unknown("\xf8\x01\x07\xfd\x01wxyz");
    node.on("Get",
            {{.raw = detail::frame(unknown, from_text("GetResponse", "record {value: 'v'}"))},
             {.error = "reason: 99 message: 'news'", .status = 2}});
    const Client client = node.client();

    EXPECT_EQ(**client.get("k"), "v");
    EXPECT_EQ(client.get("k").error().text(), "Internal (KVSTORE-1015): news");
}

TEST(Messages, ASessionWithTooManyTokensReadsLinearizably) {
    FakeNode node;
    node.on("Get", {reply("session: 'merged'")});
    std::string tokens;
    for (int i = 0; i <= 32; ++i) {
        tokens += std::to_string(i) + ',';
    }
    const Client session = node.client().session(tokens);

    session.get("k", {.consistency = Consistency::kCausal}).value();

    EXPECT_FALSE(contains(node.seen("Get")[0].text, "CAUSAL"));
    EXPECT_EQ(session.token(), "32,merged");
}

}  // namespace kvstore::test
