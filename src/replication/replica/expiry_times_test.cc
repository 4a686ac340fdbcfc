#include "replication/replica/expiry_times.h"

#include <gtest/gtest.h>

#include "sim/world.h"

namespace kvstore::replication {
namespace {

using mvcc::ExpiryMode;
using mvcc::Operation;
using mvcc::OperationKind;
using std::chrono::seconds;

class EndsOfKeys : public ::testing::Test {
protected:
    static Operation put(ExpiryMode mode, std::uint64_t time_ms) {
        Operation operation;
        operation.kind = OperationKind::kPut;
        operation.key = "k";
        operation.expiry_mode = mode;
        operation.expires_at_ms = time_ms;
        return operation;
    }
    // What arrives at the leader of what a node sends whose clock shows `sent_ms`.
    Operation sent(const Operation& operation, std::uint64_t sent_ms) {
        mvcc::Command command;
        command.operations.push_back(operation);
        pack_ends(command, sent_ms);
        bytes_.clear();
        mvcc::encode_command(command, bytes_);
        EXPECT_TRUE(mvcc::decode_command(bytes_, received_).ok());
        mvcc::Command unpacked = received_;
        unpack_ends(unpacked, wall_ms());
        return unpacked.operations.front();
    }
    [[nodiscard]] std::uint64_t wall_ms() const { return node_.wall_ms(); }

    sim::World world_{1};
    NodeClock node_{world_.add_host("n1").env().clock};
    Bytes bytes_;
    mvcc::Command received_;  // as release 0.1.0 reads it
};

TEST_F(EndsOfKeys, ASpanArrivesAsThatSpanWhateverTheClockOfItsSender) {
    for (const std::uint64_t clock : {wall_ms(), wall_ms() + 3'600'000, std::uint64_t{5}}) {
        const Operation arrived = sent(put(ExpiryMode::kAfter, 600'000), clock);
        EXPECT_EQ(arrived.expiry_mode, ExpiryMode::kAfter);
        EXPECT_EQ(arrived.expires_at_ms, 600'000U);
        EXPECT_EQ(arrived.lease, 0U);
    }
}

TEST_F(EndsOfKeys, ADateArrivesAsThatDate) {
    const Operation arrived = sent(put(ExpiryMode::kAt, 1'800'000'000'123), wall_ms() + 3'600'000);

    EXPECT_EQ(arrived.expiry_mode, ExpiryMode::kAt);
    EXPECT_EQ(arrived.expires_at_ms, 1'800'000'000'123U);
}

TEST_F(EndsOfKeys, ALeaderOfTheFirstReleaseReadsADateByTheClockOfTheSender) {
    static_cast<void>(sent(put(ExpiryMode::kAfter, 600'000), 1'000'000));

    EXPECT_EQ(received_.operations.front().expiry_mode, ExpiryMode::kAt);
    EXPECT_EQ(received_.operations.front().expires_at_ms, 1'600'000U);
}

TEST_F(EndsOfKeys, WhatTheFirstReleaseSendsLastsAsLongAsIsLeft) {
    mvcc::Command command;
    command.operations = {put(ExpiryMode::kAt, wall_ms() + 60'000),
                          put(ExpiryMode::kAt, wall_ms() - 1)};
    unpack_ends(command, wall_ms());

    EXPECT_EQ(command.operations[0].expiry_mode, ExpiryMode::kAfter);
    EXPECT_EQ(command.operations[0].expires_at_ms, 60'000U);
    EXPECT_EQ(command.operations[1].expiry_mode, ExpiryMode::kAt);
    EXPECT_EQ(command.operations[1].expires_at_ms, 1U) << "over";
}

TEST_F(EndsOfKeys, TheLeaderCountsASpanFromTheStampAndTurnsADateIntoTheShardsTime) {
    ShardClock clock(node_);
    mvcc::ShardState an_hour_ahead;
    an_hour_ahead.last_stamp = Version(wall_ms() + 3'600'000, 0);
    clock.take_in(an_hour_ahead);
    clock.lead();
    const std::uint64_t now = clock.stamp().milliseconds();
    Operation span = put(ExpiryMode::kAfter, 2'000);
    Operation date = put(ExpiryMode::kAt, wall_ms() + 2'000);
    Operation past = put(ExpiryMode::kAt, wall_ms());
    for (Operation* const operation : {&span, &date, &past}) {
        settle_end(*operation, now, clock);
        EXPECT_EQ(operation->expiry_mode, ExpiryMode::kAt);
    }

    EXPECT_EQ(span.expires_at_ms, now + 2'000);
    EXPECT_NEAR(static_cast<double>(date.expires_at_ms), static_cast<double>(now + 2'000), 2);
    EXPECT_EQ(mvcc::wall_time_of(date.lease), wall_ms() + 2'000);
    EXPECT_LT(past.expires_at_ms, now) << "it is over";
}

TEST_F(EndsOfKeys, ASpanWithoutEndEndsNever) {
    ShardClock clock(node_);
    clock.lead();
    Operation operation = put(ExpiryMode::kAfter, ~std::uint64_t{0} >> 1U);
    settle_end(operation, clock.stamp().milliseconds(), clock);

    EXPECT_EQ(operation.expires_at_ms, ~std::uint64_t{0} >> 1U);
}

}  // namespace
}  // namespace kvstore::replication
