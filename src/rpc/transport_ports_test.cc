// Node 1 has three cores behind its transport. Node 2 is a plain one.
#include "rpc/transport_ports.h"

#include <chrono>
#include <memory>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "env/on_core.h"
#include "rpc/testing/test_node.h"

namespace kvstore::rpc {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;
using testing::Outcome;

constexpr Topic kShared = 9;
constexpr std::size_t kBytesMax = 1000;

// A message is one digit, which names its core. So does the last byte of a call and of a header.
class DigitSorter final : public Sorter {
public:
    virtual ~DigitSorter() = default;

    env::CoreId core_of_call(ByteView request) override { return core_of(request.back()); }
    env::CoreId core_of_stream(ByteView header) override { return core_of(header.back()); }
    bool slice(ByteView messages, TakeSlice& take) override {
        for (std::size_t at = 0; at < messages.size(); ++at) {
            if (messages[at] == '?') {
                return false;
            }
            take(core_of(messages[at]), messages.substr(at, 1));
        }
        return true;
    }

private:
    // Any other byte: the last core.
    static env::CoreId core_of(char digit) {
        return env::CoreId(digit == '0' || digit == '1' ? static_cast<unsigned>(digit - '0') : 2);
    }
};

class Ports : public ::testing::Test {
protected:
    Ports() {
        cluster_.add_all(2);
        cluster_.crash(1);
        cluster_.host(1).set_core_count(3);
        cluster_.restart(1);
        cluster_.introduce(1, 2);
        ports_ = std::make_unique<TransportPorts>(
            cluster_.host(1).env(), cluster_.transport(1), kBytesMax);
        ports_->share(kShared, &sorter_);
        for (std::uint32_t core = 0; core < 3; ++core) {
            services_.push_back(std::make_unique<testing::RecordingService>(
                cluster_.host(1).env(env::CoreId(core))));
            port(core).add_service(kShared, services_.back().get());
        }
        EXPECT_TRUE(cluster_.connect(1, 2) && cluster_.connect(2, 1));
    }
    ~Ports() override {
        stop();
        cluster_.stop(1);
    }

    void stop() { cluster_.world.block_on(cluster_.host(1), ports_->stop()); }
    void settle() { cluster_.world.run_for(milliseconds(50)); }
    Messenger& port(std::uint32_t core) { return ports_->of(env::CoreId(core)); }
    template <typename T>
    T run_on(std::uint32_t core, async::Task<T> task) {
        env::Env* const home = &cluster_.host(1).env();
        return cluster_.world.block_on(cluster_.host(1),
                                       env::on_core(home, env::CoreId(core), std::move(task)));
    }
    template <typename Work>
    void call_on(std::uint32_t core, Work work) {
        const auto call = [&work] {
            work();
            return true;
        };
        cluster_.world.block_on(
            cluster_.host(1), env::call_on_core(&cluster_.host(1).env(), env::CoreId(core), call));
    }
    void call_from(std::uint32_t core, ByteView request, Outcome& outcome) {
        call_on(core, [&] {
            const Status started = port(core).start_call(
                NodeId(2), testing::kTopic, request, cluster_.in(seconds(10)), &outcome);
            EXPECT_TRUE(started.ok());
        });
    }
    Result<Bytes> call_to(Bytes request) {
        auto call = cluster_.transport(2).call(
            NodeId(1), kShared, std::move(request), cluster_.in(seconds(9)));
        KVSTORE_TRY(const Received answer,
                    cluster_.world.block_on(cluster_.host(2), std::move(call)));
        return Bytes(answer.bytes);
    }
    static Bytes heard(const testing::RecordingService& service) {
        Bytes all;
        for (const auto& [from, run] : service.messages) {
            all += run;
        }
        return all;
    }
    static async::Task<Result<Bytes>> write(
        Messenger* from, NodeId to, Topic topic, Bytes header, async::Deadline deadline) {
        auto opened = co_await from->open_stream(to, topic, std::move(header), deadline);
        KVSTORE_CO_TRY(const std::unique_ptr<OutgoingStream> stream, std::move(opened));
        KVSTORE_CO_TRY_OK(co_await stream->write("one"));
        KVSTORE_CO_TRY_OK(co_await stream->write("two"));
        co_return co_await stream->finish(deadline);
    }

    testing::TestCluster cluster_{1};
    DigitSorter sorter_;
    std::vector<std::unique_ptr<testing::RecordingService>> services_;
    std::unique_ptr<TransportPorts> ports_;
};

TEST_F(Ports, EachCoreGetsItsOwnMessagesAndHomeWhatCannotBeRead) {
    cluster_.say(2, 1, "0a1b0c", kShared);
    settle();
    cluster_.say(2, 1, "1?", kShared);
    settle();

    EXPECT_EQ(heard(*services_[0]), "001?");
    EXPECT_EQ(heard(*services_[1]), "1");
    EXPECT_EQ(heard(*services_[2]), "abc");
    EXPECT_EQ(services_[2]->messages.front().first, NodeId(2));
}

TEST_F(Ports, MessagesForACoreThatStandsStillAreBounded) {
    cluster_.host(1).stall(env::CoreId(2), seconds(2));

    for (int i = 0; i < 20; ++i) {
        cluster_.say(2, 1, Bytes(kBytesMax / 2, 'a') + "1", kShared);
        settle();
    }
    cluster_.world.run_for(seconds(2));
    cluster_.say(2, 1, "z", kShared);
    settle();

    EXPECT_EQ(heard(*services_[1]), Bytes(20, '1'));
    EXPECT_EQ(heard(*services_[2]), Bytes(kBytesMax, 'a') + "z");
    EXPECT_GE(cluster_.transport(1).statistics().messages_dropped, 18U);
}

TEST_F(Ports, MessagesThatHomeHasNotTakenAreBounded) {
    const std::uint64_t before = cluster_.transport(1).statistics().messages_dropped;
    int taken = 0;

    call_on(1, [&] {
        for (int i = 0; i < 20; ++i) {
            // Another topic begins another note.
            const Topic topic = i % 2 == 0 ? testing::kTopic : kShared;
            if (Bytes* const buffer = port(1).message_buffer(NodeId(2), topic)) {
                buffer->append(kBytesMax / 2, 'a');
                ++taken;
            }
        }
    });
    settle();

    EXPECT_EQ(taken, 16);
    EXPECT_EQ(cluster_.transport(1).statistics().messages_dropped, before + 4);
    call_on(1, [&] { EXPECT_NE(port(1).message_buffer(NodeId(2), kShared), nullptr); });
}

TEST_F(Ports, MessagesOfACoreReachTheirTopicsInOrder) {
    call_on(1, [&] {
        port(1).message_buffer(NodeId(2), testing::kTopic)->append("a");
        port(1).message_buffer(NodeId(2), testing::kOtherTopic)->append("x");
        port(1).message_buffer(NodeId(2), testing::kTopic)->append("b");
        port(1).message_buffer(NodeId(7), testing::kTopic)->append("to no known node");
    });
    settle();

    EXPECT_EQ(heard(cluster_.node(2).service), "ab");
    EXPECT_EQ(heard(cluster_.node(2).other_service), "x");
}

TEST_F(Ports, ACallIsServedByItsCoreAndKeepsItsErrorAndEffect) {
    EXPECT_EQ(*call_to("for 1"), "for 1");
    EXPECT_EQ(call_to("fail").status().code(), Code::kConflict);
    EXPECT_EQ(call_to("drop").status().effect(), Effect::kUnknown);

    EXPECT_THAT(services_[1]->calls, ElementsAre("for 1"));
    EXPECT_THAT(services_[2]->calls, ElementsAre("fail", "drop"));
}

TEST_F(Ports, ACallOfACoreIsAnsweredOnce) {
    Outcome answered;
    Outcome failed;

    call_from(1, "hello", answered);
    call_from(2, "fail", failed);
    settle();

    EXPECT_EQ(answered.answer, "hello");
    EXPECT_EQ(failed.failure.code(), Code::kConflict);
    EXPECT_EQ(failed.failure.effect(), Effect::kNone);
    EXPECT_EQ(answered.told + failed.told, 2);
}

TEST_F(Ports, ACallThatTheTransportHasNoRoomForMayBeTriedAgain) {
    Outcome refused;
    // The peer reads nothing, and the bytes for it pile up.
    cluster_.host(2).stall(env::kHomeCore, seconds(2));
    call_on(0, [&] {
        while (Bytes* const buffer = port(0).message_buffer(NodeId(2), testing::kTopic)) {
            buffer->append(8U << 20U, 'x');
        }
    });

    call_from(1, Bytes(8U << 20U, 'x'), refused);
    settle();

    EXPECT_EQ(refused.failure.code(), Code::kUnavailable);
    EXPECT_EQ(refused.failure.effect(), Effect::kNone);
}

TEST_F(Ports, AStopFailsTheCallsUnderWayAndRefusesNewOnes) {
    Outcome held;
    call_from(1, "hold", held);
    settle();

    stop();
    cluster_.node(2).service.held.clear();
    settle();

    EXPECT_EQ(held.told, 1);
    EXPECT_EQ(held.failure.effect(), Effect::kUnknown);
    EXPECT_EQ(call_to("for 1").status().code(), Code::kUnavailable);
}

TEST_F(Ports, StreamsGoBothWays) {
    const async::Deadline deadline = cluster_.in(seconds(10));

    const Result<Bytes> out = run_on(2, write(&port(2), NodeId(2), testing::kTopic, "h", deadline));
    const Result<Bytes> in = cluster_.world.block_on(
        cluster_.host(2), write(&cluster_.transport(2), NodeId(1), kShared, "1", deadline));

    ASSERT_TRUE(out.ok() && in.ok());
    EXPECT_THAT(cluster_.node(2).service.chunks, ElementsAre("one", "two"));
    EXPECT_THAT(services_[1]->chunks, ElementsAre("one", "two"));
}

TEST_F(Ports, EveryCoreLearnsThatAPeerIsGoneAndThenRefusesCallsAtOnce) {
    cluster_.crash(2);
    cluster_.world.run_for(seconds(10));
    call_on(0, [&] { ports_->tell_peers(env::CoreId(1)); });

    Outcome never;
    call_on(1, [&] {
        const Status started =
            port(1).start_call(NodeId(2), testing::kTopic, "x", cluster_.in(seconds(1)), &never);
        EXPECT_EQ(started.code(), Code::kUnavailable);
    });

    for (const auto& service : services_) {
        EXPECT_EQ(service->peer_states.back(), "2 down");
    }
}

}  // namespace
}  // namespace kvstore::rpc
