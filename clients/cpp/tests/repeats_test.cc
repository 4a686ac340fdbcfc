#include <gtest/gtest.h>

#include "fake_node.h"

namespace kvstore::test {

TEST(Repeats, KeepTheRequestIdThroughEveryKindOfBadAnswer) {
    FakeNode node;
    const Bytes whole = detail::frame("");
    node.on("Put",
            {cut_off(),
             {.raw = "garbage"},
             {.raw = detail::frame("\x0a\x7f")},
             {.raw = whole + whole.substr(0, 2)},
             {},
             reply("revision: 8")});

    EXPECT_EQ(node.client().put("k", "v")->revision, 8U);

    const auto seen = node.seen("Put");
    EXPECT_EQ(seen.front().request_id().at(14), '7');
    EXPECT_EQ(seen.front().text, seen.at(5).text);
}

TEST(Repeats, OnlyAVerdictRemovesTheDoubtOfAnEarlierAttempt) {
    for (const auto& [answer, expected] :
         {std::pair(refusal("CONFLICT"), "Conflict"),
          {refusal("PERMISSION_DENIED"), "UnknownOutcome"},
          {refusal("UNIMPLEMENTED"), "UnknownOutcome"},
          {refusal("OUT_OF_RANGE", R"(message: "the server's time is 5 ms")"), "UnknownOutcome"}}) {
        FakeNode node;
        node.on("Put", {cut_off(), answer, reply()});

        const auto written = node.client().put("k", "v");

        ASSERT_EQ(verdict(written), expected) << answer.error;
        EXPECT_EQ(written.error().request_id, node.seen("Put")[0].request_id());
        EXPECT_EQ(written.error().attempts, 2U);
        EXPECT_EQ(written.error().node, node.address());
    }
}

TEST(Repeats, OfAWriteInDoubtEndBeforeALongTimeout) {
    FakeNode node;
    node.on("Put", {cut_off(), refusal("UNAVAILABLE")});

    EXPECT_EQ(verdict(node.client({.repeat_writes = Milliseconds(100)})
                          .put("k", "v", {.timeout = Milliseconds::max()})),
              "UnknownOutcome");
}

TEST(Repeats, TakeTheServersTimeForANewId) {
    FakeNode node;
    node.on(
        "Put",
        {refusal("OUT_OF_RANGE", R"(message: "the server's time is 17592186044416 ms")"), reply()});

    node.client().put("k", "v").value();

    EXPECT_EQ(node.seen("Put").at(1).request_id().substr(0, 7), "1000000");
}

TEST(Repeats, ByTheUserThatComeTooLateStayUnknown) {
    FakeNode node;
    node.on("Put", {refusal("OUT_OF_RANGE", R"(message: "too old; the server's time is 5 ms")")});

    EXPECT_EQ(verdict(node.client().put("k", "v", {.request_id = "mine"})), "UnknownOutcome");
}

TEST(Repeats, ByTheUserStayUnknownUntilANodeAnswers) {
    std::optional<FakeNode> node(std::in_place);
    const Client client = node->client({}, {.endpoints = {}, .timeout = Milliseconds(100)});
    node.reset();

    EXPECT_EQ(verdict(client.put("k", "v")), "Unavailable");
    EXPECT_EQ(verdict(client.get("k", {.request_id = "mine"})), "Unavailable");
    EXPECT_EQ(verdict(client.put("k", "v", {.request_id = "mine"})), "UnknownOutcome");
    client.close();
    const auto removed = client.remove("k", {.request_id = "mine"});
    ASSERT_EQ(verdict(removed), "UnknownOutcome");
    EXPECT_EQ(removed.error().request_id, "mine");
}

TEST(Repeats, ByTheUserLeaveTheUnservedWritesOfABatchUnknown) {
    FakeNode node;
    const std::string full = " error {reason: REASON_DISK_FULL effect: EFFECT_NONE}}";
    node.on("Batch",
            {reply("outcomes {} outcomes {index: 1" + full + " outcomes {index: 2" + full)});

    const auto results = *node.client().batch({Op::remove("a"), Op::remove("b"), Op::get("c")},
                                              {.request_id = "mine"});

    EXPECT_EQ(verdict(results.at(1)), "UnknownOutcome");
    EXPECT_EQ(verdict(results.at(2)), "Busy");
}

TEST(Repeats, WithANewTokenSpareAPartlyDoneBatchWithoutAnId) {
    FakeNode node;
    node.on("Batch",
            {refusal("UNIMPLEMENTED"),
             reply("outcomes {} outcomes {index: 1 error {reason: REASON_UNAUTHENTICATED effect: "
                   "EFFECT_NONE}}")});
    const auto source = [] {
        return "token";
    };
    const Client client = node.client({}, {.endpoints = {}, .token_source = source});

    EXPECT_EQ(verdict(client.batch({Op::remove("a"), Op::remove("b")})->at(1)), "Unauthenticated");
    EXPECT_EQ(node.seen("Batch").size(), 2U);
}

TEST(Refusals, OfAQuorumKeyspaceNameNoVersion) {
    FakeNode node;
    node.on("Get", {refusal("UNIMPLEMENTED", "message: 'not in a quorum keyspace'")});

    EXPECT_EQ(node.client().get("k").error().message, "not in a quorum keyspace");
}

TEST(Repeats, StopWhereTheKeyspaceRefusesIds) {
    FakeNode node;
    node.on("Put",
            {refusal("UNIMPLEMENTED"), refusal("UNIMPLEMENTED"), reply(), cut_off(), reply()});
    const Client client = node.client();

    EXPECT_EQ(verdict(client.put("k", "v", {.request_id = "mine"})), "Unsupported");
    EXPECT_EQ(verdict(client.put("k", "v")), "ok");
    EXPECT_EQ(verdict(client.put("k", "v")), "UnknownOutcome");
    EXPECT_EQ(node.seen("Put").size(), 4U);
}

TEST(Repeats, WaitForThePauseThatTheServerNames) {
    FakeNode node;
    node.on("Put", {refusal("OVERLOADED", "retry_after_ms: 200"), reply()});
    const auto start = detail::Clock::now();

    node.client().put("k", "v").value();

    EXPECT_TRUE(detail::Clock::now() - start >= Milliseconds(200));
}

TEST(Repeats, StayWithinTheirBudget) {
    FakeNode node;
    node.on("Get", {refusal("UNAVAILABLE")});
    std::atomic<int> ended = 0;
    const Client client = node.client({.repeats_in_burst = 5});

    for (int i = 0; i < 50; ++i) {
        client.async_get("k", {.timeout = Milliseconds(500)}, [&](const auto&) { ++ended; });
    }

    ASSERT_TRUE(eventually([&] { return ended == 50; }));
    EXPECT_LT(node.seen("Get").size(), 100U);
}

TEST(Repeats, AskForANewTokenOnce) {
    FakeNode node;
    node.on("Get", {refusal("UNAUTHENTICATED")});
    const auto source = [count = 0]() mutable {
        return std::to_string(++count) + '\n';
    };

    EXPECT_EQ(verdict(node.client({}, {.endpoints = {}, .token_source = source}).get("k")),
              "Unauthenticated");
    ASSERT_EQ(node.seen("Get").size(), 2U);
    EXPECT_EQ(node.seen("Get")[1].authorization, "Bearer 2");
}

TEST(Repeats, OfABatchKeepWhatIsKnownOfEachOperation) {
    for (const bool is_one_lost : {false, true}) {
        FakeNode node;
        const Answer parts{.replies = {"outcomes {index: 2 error {reason: REASON_UNAVAILABLE "
                                       "effect: EFFECT_UNKNOWN}} more: true",
                                       "outcomes {number: 6} outcomes {index: 1 error {reason: "
                                       "REASON_UNAVAILABLE effect: EFFECT_NONE}}"}};
        node.on("Batch", {parts, is_one_lost ? cut_off() : parts, refusal("PERMISSION_DENIED")});

        const auto results =
            *node.client().batch({Op::increment("a"), Op::remove("b"), Op::remove("c")});

        EXPECT_EQ(results.at(0)->number, 6);
        EXPECT_EQ(verdict(results.at(1)), is_one_lost ? "UnknownOutcome" : "Unavailable");
        EXPECT_EQ(verdict(results.at(2)), "UnknownOutcome");
        EXPECT_EQ(node.seen("Batch").at(2).text, node.seen("Batch")[0].text);
    }
}

// The stream carries begin, scan, write and commit; a probe carries begin and commit.
TEST(Repeats, OfACommitAfterAScanTrustOnlyAnUnambiguousProbe) {
    const Answer found = reply("committed: true repeated_request: true");
    const Answer fresh = reply("committed: true");
    for (const auto& [later, expected] :
         {std::pair(std::vector{found}, "ok 1"),
          {{fresh, silence(), streamed({""}), silence(), fresh}, "ok 2"},
          {{cut_off(), silence(), found}, "UnknownOutcome 1"}}) {
        FakeNode node;
        std::vector script{silence(), streamed({""}), silence(), cut_off(), silence()};
        script.insert(script.end(), later.begin(), later.end());
        node.on("Interact", script);
        int runs = 0;

        const Status status = node.client().transact([&](Transaction& transaction) {
            ++runs;
            transaction.scan({.prefix = "p"}, 3).value();
            transaction.remove("k");
        });

        EXPECT_EQ(verdict(status) + ' ' + std::to_string(runs), expected);
        EXPECT_EQ(node.seen("Interact").at(1).text, "scan { range { prefix: 'p' } limit: 3 }");
        EXPECT_EQ(node.seen("Interact").at(4).text, node.seen("Interact")[0].text);
    }
}

}  // namespace kvstore::test
