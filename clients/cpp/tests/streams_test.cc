#include <ranges>

#include <gtest/gtest.h>

#include "fake_node.h"
#include "text_proto.h"

namespace kvstore::test {

static_assert(std::ranges::input_range<Scan> && std::ranges::input_range<Watch>);

TEST(Scans, GoOnFromTheRestWithOrWithoutASnapshot) {
    for (const auto& [snapshot, position] :
         {std::pair(reply("position: 'p'"), " position: 'p'"), {refusal("UNIMPLEMENTED"), ""}}) {
        FakeNode node;
        node.on("Snapshot", {snapshot});
        node.on("Scan",
                {{.replies = {"records {key: 'a'} rest {}", "rest {cursor: 7}"},
                  .then = Answer::Then::kCut},
                 reply("records {key: 'b'}")});
        std::string keys;

        for (const auto& record : node.client().scan(
                 {.prefix = "x"}, {.limit = 5, .reverse = true, .keys_only = true})) {
            keys += record->key;
        }

        EXPECT_EQ(keys, "ab");
        EXPECT_EQ(node.seen("Scan").at(1).text,
                  "call { } range { cursor: 7 } limit: 4 keys_only: true reverse: true" +
                      std::string(position));
    }
}

TEST(Scans, ThatAreNotReadSlowTheServerAndNoOtherCall) {
    FakeNode node;
    const Bytes page = detail::frame(
        from_text("ScanResponse", "rest {} records {value: '" + Bytes(100'000, 'v') + "'}"));
    Answer pages;
    while (pages.raw.size() < 6'000'000) {
        pages.raw += page;
    }
    node.on("Scan", {pages});
    const Client client = node.client();
    std::optional scan = client.scan({});

    scan->next().value();
    for (int i = 0; i < 30; ++i) {
        client.get("k").value();
    }

    EXPECT_LT(node.sent_bytes, 3'000'000U);
    scan.reset();
    EXPECT_TRUE(eventually([&] { return node.open_streams == 0; }));
}

TEST(Watches, HandOverNothingTwiceWhenATransactionIsCut) {
    FakeNode node;
    const std::string half = "events {kind: KIND_PUT record {key: 'a'} more: true}";
    node.on("Watch",
            {{.replies = {"position: '1'", half}, .then = Answer::Then::kCut},
             streamed({half,
                       "events {kind: KIND_CLEAR record {key: 'b'} end: 'c'} position: '2'",
                       "error {reason: REASON_COMPACTED}"})});
    std::string log;
    const auto on_state = [&](WatchState state) {
        log += state == WatchState::kConnected ? "up " : "down ";
    };

    for (const auto& event : node.client().watch({.prefix = "x"}, {}, {.on_state = on_state})) {
        log += event.ok() ? event->record.key + event->end + event->position + ' ' : verdict(event);
    }

    EXPECT_EQ(log, "up down up a1 bc2 Compacted");
    EXPECT_EQ(node.seen("Watch").at(1).text,
              "watch: 1 start { call { } range { prefix: 'x' } position: '1' }");
}

TEST(Watches, ReportProgressInOrderWithTheirEvents) {
    FakeNode node;
    node.on("Watch",
            {streamed({"position: '1'",
                       "events {}",
                       "position: '2'",
                       "position: '3'",
                       "events {} position: '4'"})});
    std::string log;
    const auto on_progress = [&](const Position& position) {
        log += position + ' ';
    };
    Watch watch = node.client().watch({}, {}, {.on_progress = on_progress});

    for (int i = 0; i < 2; ++i) {
        const Position position = watch.next()->value().position;
        log += 'e' + position + ' ';
    }

    EXPECT_EQ(log, "1 e2 3 e4 ");
}

TEST(Watches, WithoutAListenerReportAnOutageAndGoOn) {
    FakeNode node;
    node.on("Watch", {reply("position: '1'"), refusal("UNAVAILABLE")});
    Watch watch = node.client().watch({}, {}, {.timeout = Milliseconds(1500)});

    EXPECT_FALSE(watch.next().ok());
    node.on("Watch", {streamed({"events {} position: '2'"})});
    EXPECT_EQ(watch.next()->value().position, "2");
    EXPECT_FALSE(watch.next(Milliseconds(0))->has_value());
}

TEST(Streams, HandOverNothingAfterAStop) {
    FakeNode node;
    node.on("Scan", {reply("records {} records {}")});
    node.on("Watch", {streamed({"events {} events {} position: '1'"})});
    const Client client = node.client();
    const std::stop_source source;
    Scan scan = client.scan({}, {.stop = source.get_token()});
    Watch watch = client.watch({}, {}, {.stop = source.get_token()});
    scan.next().value();
    watch.next().value();

    source.request_stop();

    EXPECT_EQ(verdict(scan.next()), "Cancelled");
    EXPECT_EQ(verdict(watch.next()), "Cancelled");
}

TEST(Transactions, ReadManyKeysInOneStepAndGuardEach) {
    FakeNode node;
    node.on("Interact", {silence(), streamed({"records {key: 'b' value: '2' revision: 7}"})});
    node.on("Execute", {refusal("PERMISSION_DENIED")});
    std::vector<std::optional<Bytes>> values;

    const auto done = node.client().transact([&](Transaction& tx) -> Status {
        tx.put("c", "3");
        values = tx.get_many({"a", "b", "c"}).value();
        return {};
    });

    EXPECT_EQ(verdict(done), "PermissionDenied");
    EXPECT_EQ(values, (std::vector<std::optional<Bytes>>{std::nullopt, "2", "3"}));
    EXPECT_EQ(node.seen("Interact").at(1).text, "read { keys: 'a' keys: 'b' }");
    const std::string commit = node.seen("Execute").at(0).text;
    EXPECT_TRUE(contains(commit, "key: 'a'") && contains(commit, "revision: 7")) << commit;
}

TEST(Locks, AreTriedOnceOrWaitedFor) {
    FakeNode node;
    node.on("GrantLease", {reply("lease: 1")});
    node.on("RevokeLease", {reply()});
    node.on("Put", {refusal("CONFLICT"), refusal("CONFLICT"), reply("revision: 7")});
    node.on("Watch", {streamed({"position: '1'"})});
    node.on("Get", {reply()});
    const Client client = node.client();

    EXPECT_EQ(verdict(client.try_lock("job", {.ttl = Milliseconds(3'600'000)})), "Conflict");
    EXPECT_EQ(client.lock("job", {.ttl = Milliseconds(3'600'000)}).value().token(), 7U);
}

TEST(Leases, AreReleasedUnderTheirOwnToken) {
    FakeNode node;
    node.on("GrantLease", {reply("lease: 7")});
    Lease lease = *node.client().lease(Milliseconds(600'000));

    EXPECT_EQ(verdict(lease.release({.stop = lease.lost()})), "ok");
    EXPECT_EQ(node.seen("RevokeLease").size(), 1U);
}

TEST(Leases, AreLostBeforeTheirTimeWhenRenewalsHang) {
    FakeNode node;
    node.on("GrantLease", {reply("lease: 7")});
    node.on("KeepLease", {silence()});
    const Lease lease = *node.client().lease(Milliseconds(1000));

    detail::pause_until(detail::Clock::now() + Milliseconds(910), {});

    EXPECT_TRUE(lease.is_lost());
    EXPECT_EQ(node.seen("GrantLease")[0].text, "call { } ttl_ms: 1000");
}

TEST(Leases, AreRenewedWhileTheClientIsFull) {
    FakeNode node;
    node.on("GrantLease", {reply("lease: 7")});
    node.on("KeepLease", {reply("kept: 7"), reply("gone: 7")});
    node.on("Get", {silence()});
    const Client client = node.client({.running_calls = 1});
    const Lease lease = *client.lease(Milliseconds(2400));

    client.async_get("k", {}, {});

    ASSERT_TRUE(eventually([&] { return lease.lost().stop_requested(); }));
    EXPECT_EQ(node.seen("KeepLease").at(1).text, "call { } leases: 7");
}

}  // namespace kvstore::test
