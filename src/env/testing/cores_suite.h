// The promises of env::Cores, CoreLink and connections that move. See env_suite.h; the fixture gives
// the main core of a node that has at least three.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/core_link.h"
#include "env/testing/network_suite.h"
#include "env/testing/packet_storm.h"

namespace kvstore::env {

// Echoes its input, and moves on to the next core whenever it can.
class WanderingEcho final : public ConnectionHandler {
public:
    WanderingEcho(Env& env, Connection& connection, std::atomic<int>* moves)
        : env_(env), connection_(connection), moves_(moves) {
        try_to_move_soon();
    }

    static bool move_on(Env& env, Connection& connection, std::atomic<int>* moves) {
        auto detached = connection.detach();
        if (detached == nullptr) {
            return false;
        }
        ++*moves;
        const CoreId next(env.cores.self().next().value() % env.cores.count());
        env.cores.post(
            next,
            [there = &env.cores.env_of(next), moves, detached = std::move(detached)]() mutable {
                const auto accept = [&](Connection& moved) {
                    return std::make_unique<WanderingEcho>(*there, moved, moves);
                };
                EXPECT_TRUE(there->network.attach(std::move(detached), accept).ok());
            });
        return true;
    }

    void on_input(Connection& connection) override {
        EXPECT_EQ(async::Scheduler::current(), &env_.scheduler);
        connection.output() += connection.input();
        connection.flush_later();
        if (connection.input().ends_with(".")) {
            connection.close(Connection::CloseMode::kAfterFlush);
        }
        connection.consume(connection.input().size());
    }
    void on_closed(Connection& /*connection*/, const Status& /*reason*/) override {
        env_.clock.cancel_timer(timer_);
    }

private:
    void try_to_move_soon() {
        timer_ = env_.clock.start_timer(env_.clock.now() + std::chrono::microseconds(30), [this] {
            if (!move_on(env_, connection_, moves_)) {
                try_to_move_soon();
            }
        });
    }

    Env& env_;
    Connection& connection_;
    std::atomic<int>* moves_;
    TimerId timer_;
};

template <typename Fixture>
class EnvCoresSuite : public EnvNetworkSuite<Fixture> {
protected:
    struct Counter final : CoreCaller {
        void on_reply(ByteView /*reply*/) override { ADD_FAILURE() << "no core has a server"; }
        void on_unserved() override { ++unserved; }
        int unserved = 0;
    };

    void on(CoreId core, Callback<void(Env&)> action) {
        this->run(run_on_core(&this->env(), core, [&action](Env* env) {
            action(*env);
            return nothing();
        }));
    }
    // Detaches the server's end, and waits until its handler is gone.
    std::unique_ptr<DetachedConnection> detach_server() {
        auto detached = this->server_.connection->detach();
        EXPECT_TRUE(this->run_until([this] { return this->server_.handlers_destroyed == 1; }));
        EXPECT_TRUE(this->server_.reason.ok());
        this->server_ = {};
        return detached;
    }
    void rest() {
        const MonotonicTime end = this->env().clock.now() + std::chrono::milliseconds(5);
        EXPECT_TRUE(this->run_until([this, end] { return this->env().clock.now() > end; }));
    }

private:
    static async::Task<void> nothing() { co_return; }
};

TYPED_TEST_SUITE_P(EnvCoresSuite);

TYPED_TEST_P(EnvCoresSuite, RunsPostsOnTheirCoreAndInOrder) {
    int next = 0;
    const async::Scheduler* const there = &this->env().cores.env_of(CoreId(2)).scheduler;
    for (int i = 0; i < 1000; ++i) {
        this->env().cores.post(CoreId(2), [&next, there, i] {
            EXPECT_EQ(async::Scheduler::current(), there);
            EXPECT_EQ(next++, i);
        });
    }

    this->on(CoreId(2), [](Env& env) { EXPECT_EQ(env.cores.self(), CoreId(2)); });

    EXPECT_EQ(next, 1000);
}

TYPED_TEST_P(EnvCoresSuite, CoresShareLocksAndPorts) {
    this->listen();
    const auto held = this->run(this->env().disk.lock("lock"));
    ASSERT_TRUE(held.ok());

    this->run(run_on_all_cores(&this->env(), [](Env* env) -> async::Task<void> {
        const auto again = co_await env->disk.lock("lock");
        EXPECT_EQ(again.status().code(), Code::kConflict);
    }));
    this->on(CoreId(1), [this](Env& env) {
        EXPECT_EQ(env.network.listen(this->address(), {}).status().code(), Code::kAlreadyExists);
    });
}

TYPED_TEST_P(EnvCoresSuite, AnswersEveryCallOfAStormInOrder) {
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
        EXPECT_EQ(this->run(run_packet_storm(&this->env(), seed, 500)),
                  500 * this->env().cores.count());
    }
}

TYPED_TEST_P(EnvCoresSuite, SendsOnePacketATurnAndUsesItAgain) {
    CoreLinks links(this->env(), 1U << 20U);
    CoreLink& link = links.of(kHomeCore);
    typename TestFixture::Counter caller;

    for (int turn = 1; turn <= 10; ++turn) {
        this->on(kHomeCore, [&](Env& /*env*/) {
            for (int i = 0; i < 100; ++i) {
                EXPECT_TRUE(link.call(CoreId(1), "request", &caller).ok());
            }
        });
        ASSERT_TRUE(this->run_until([&] { return caller.unserved == 100 * turn; }));
    }
    this->run(links.stop());

    for (const CoreId core : {kHomeCore, CoreId(1)}) {
        EXPECT_EQ(links.of(core).statistics().packets_sent, 10U);
        EXPECT_EQ(links.of(core).statistics().packets_allocated, 1U);
    }
}

TYPED_TEST_P(EnvCoresSuite, RefusesCallsAboveTheBoundOfAPairAndAfterTheStop) {
    CoreLinks links(this->env(), 2 * CoreLink::kCallOverhead);
    CoreLink& link = links.of(kHomeCore);
    typename TestFixture::Counter caller;

    this->on(kHomeCore, [&](Env& /*env*/) {
        EXPECT_TRUE(link.call(CoreId(1), "", &caller).ok());
        EXPECT_TRUE(link.call(CoreId(1), "", &caller).ok());
        EXPECT_EQ(link.call(CoreId(1), "", &caller).code(), Code::kOverloaded);
        EXPECT_TRUE(link.call(CoreId(2), Bytes(1U << 20U, 'x'), &caller).ok());
    });
    this->run(links.stop());

    EXPECT_EQ(caller.unserved, 3);
    EXPECT_EQ(link.call(CoreId(1), "", &caller).code(), Code::kUnavailable);
}

TYPED_TEST_P(EnvCoresSuite, LosesNoByteOfAConnectionThatKeepsMoving) {
    std::atomic<int> moves = 0;
    const auto hand_on = [&](Connection& connection) {
        EXPECT_TRUE(WanderingEcho::move_on(this->env(), connection, &moves));
        return nullptr;
    };
    this->listener_ = *this->network().listen(Address{.host = this->host()}, hand_on);
    this->client_.connection = *this->try_connect(this->address());

    Bytes sent;
    ASSERT_TRUE(this->run_until([&] {
        const Bytes more = std::to_string(sent.size()) + Bytes(sent.size() % 999, ' ');
        this->client_.connection->output() += more;
        this->client_.connection->flush_later();
        sent += more;
        return moves > 300;
    }));
    this->send(this->client_, ".");

    ASSERT_TRUE(this->run_until([this] { return this->client_.closings > 0; }));
    EXPECT_TRUE(this->client_.received == sent + ".");
}

TYPED_TEST_P(EnvCoresSuite, DoesNotDetachAConnectionThatHoldsBytes) {
    this->connect();
    this->server_.on_input = [](Connection& connection) {
        EXPECT_EQ(connection.detach(), nullptr);
        connection.consume(1);
        connection.output() += "!";
        EXPECT_EQ(connection.detach(), nullptr);
        connection.close(Connection::CloseMode::kAfterFlush);
    };

    this->send(this->client_, "?");

    ASSERT_TRUE(this->both_closed());
    EXPECT_EQ(this->client_.received, "!");
}

TYPED_TEST_P(EnvCoresSuite, TellsTheBytesAndTheEndThatCameDuringAMove) {
    this->connect();
    auto detached = this->detach_server();
    this->send(this->client_, "last");
    this->close(this->client_, Connection::CloseMode::kAfterFlush);
    this->rest();

    ASSERT_TRUE(this->network().attach(std::move(detached), this->accepting()).ok());

    ASSERT_TRUE(this->both_closed());
    EXPECT_EQ(this->server_.received, "last");
    EXPECT_EQ(this->server_.input_ends, 1);
}

TYPED_TEST_P(EnvCoresSuite, TellsAResetThatCameDuringAMove) {
    this->connect();
    this->client_.connection->pause_input();
    this->send(this->server_, "never read, so closing resets");
    this->rest();
    auto detached = this->detach_server();
    this->close(this->client_, Connection::CloseMode::kNow);
    this->rest();

    ASSERT_TRUE(this->network().attach(std::move(detached), this->accepting()).ok());

    EXPECT_TRUE(this->both_closed());
}

TYPED_TEST_P(EnvCoresSuite, ClosesAConnectionThatNoCoreTakes) {
    this->connect();

    this->detach_server().reset();

    EXPECT_TRUE(this->run_until([this] { return this->client_.closings > 0; }));
}

REGISTER_TYPED_TEST_SUITE_P(EnvCoresSuite,
                            RunsPostsOnTheirCoreAndInOrder,
                            CoresShareLocksAndPorts,
                            AnswersEveryCallOfAStormInOrder,
                            SendsOnePacketATurnAndUsesItAgain,
                            RefusesCallsAboveTheBoundOfAPairAndAfterTheStop,
                            LosesNoByteOfAConnectionThatKeepsMoving,
                            DoesNotDetachAConnectionThatHoldsBytes,
                            TellsTheBytesAndTheEndThatCameDuringAMove,
                            TellsAResetThatCameDuringAMove,
                            ClosesAConnectionThatNoCoreTakes);

}  // namespace kvstore::env
