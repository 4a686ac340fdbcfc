// Tests with the real server that KVSTORE_TEST_URL names, for what the vectors leave out.
#include <gtest/gtest.h>
#include <sys/wait.h>

#include "fake_node.h"

namespace kvstore::test {

struct WithServer : testing::Test {
    Client client = *Client::connect(detail::variable("KVSTORE_TEST_URL"));
    const std::string key = detail::make_request_id(0);
};

TEST_F(WithServer, ThreadsShareASessionLocksAndTransactions) {
    const Client session = client.session();
    std::vector<std::jthread> threads(6);

    for (std::jthread& thread : threads) {
        thread = std::jthread([&] {
            session
                .transact([&](Transaction& transaction) {
                    transaction.put(
                        key + '/' + std::to_string(transaction.scan({.prefix = key + '/'})->size()),
                        "");
                })
                .value();
            const Lock lock = *session.lock("lock" + key, {.ttl = std::chrono::hours(1)});
            session.put(key, session.get(key)->value_or("") + 'x').value();
        });
    }
    threads.clear();

    EXPECT_EQ(**client.get(key), "xxxxxx");
    EXPECT_EQ(std::ranges::distance(client.scan({.prefix = key + '/'})), 6);
}

TEST_F(WithServer, ALockIsLostWhenItsKeyIsDeleted) {
    const Lock lock = *client.lock(key, {.ttl = Milliseconds(1500)});

    client.remove(key).value();

    EXPECT_TRUE(eventually([&] { return lock.lost().stop_requested(); }));
}

TEST_F(WithServer, ATransactionWithAWrongWriteOrAnErrorWritesNothing) {
    const Status wrong = client.transact([&](Transaction& transaction) {
        transaction.put(key, "v");
        transaction.remove("");
    });
    const Status large = client.transact([&](Transaction& transaction) {
        transaction.put(key, "v");
        transaction.put(Bytes(70'000, 'k'), "v");
    });
    const auto refused = client.transact([&](Transaction& transaction) -> Result<int> {
        transaction.put(key, "v");
        return Error{.code = Code::kConflict};
    });

    EXPECT_EQ(verdict(wrong) + verdict(large) + verdict(refused),
              "InvalidArgumentTooLargeConflict");
    EXPECT_FALSE(client.get(key)->has_value());
}

TEST_F(WithServer, AWatchGoesOnBehindAScan) {
    client.put(key, "old").value();
    Scan scan = client.scan({.prefix = key});
    EXPECT_EQ(scan.next()->value().value, "old");

    client.put(key, "new").value();

    EXPECT_EQ(client.watch({.prefix = key}, scan.position()).next()->value().record.value, "new");
}

TEST_F(WithServer, AnEmptyBatchHasNoResults) {
    EXPECT_TRUE(client.batch(Ops())->empty());
}

TEST_F(WithServer, AForkedChildIsRefusedAndLeavesItsParentAlone) {
    std::optional lock = *client.lock(key, {.ttl = std::chrono::hours(1)});

    const pid_t child = ::fork();
    if (child == 0) {
        const bool is_refused = client.get(key).is(Code::kClosed) && lock->is_lost();
        lock.reset();
        {
            const Client last = std::move(client);
        }
        ::_exit(is_refused ? 0 : 1);
    }
    int status = -1;
    ::waitpid(child, &status, 0);

    EXPECT_EQ(status, 0);
    EXPECT_TRUE(client.get(key)->has_value());
}

}  // namespace kvstore::test
