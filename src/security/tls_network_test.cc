#include "security/tls_network.h"

#include <deque>
#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "crypto/testing/test_authority.h"
#include "env/testing/network_suite.h"
#include "security/tls_env.h"
#include "sim/world.h"

namespace kvstore::env {
namespace {

using crypto::CertificateKind;
using crypto::Counterpart;
using security::TlsNetwork;

// A host whose connections to itself have mutual TLS.
class TlsHost {
public:
    [[nodiscard]] Env& env() const { return tls.env(); }
    [[nodiscard]] std::string host() const { return machine.name(); }
    template <typename T>
    T block_on(async::Task<T> task) {
        return world.block_on(machine, std::move(task));
    }

    sim::World world{7};
    sim::Host& machine = world.add_host("n1", 2);
    const crypto::testing::TestAuthority authority{to_unix_ms(machine.env().clock.wall_now())};
    const crypto::Identity node = authority.make(CertificateKind::kNode, "n1");
    security::TlsEnv tls{machine.env(), authority.context(Counterpart::kNode, node)};
};

INSTANTIATE_TYPED_TEST_SUITE_P(Tls, EnvNetworkSuite, TlsHost);

// A port for users, and clients with TLS and without.
class TlsPort : public ::testing::Test {
protected:
    void SetUp() override {
        host_.tls.network(kHomeCore).set_context(
            host_.authority.context(Counterpart::kUser, host_.node));
        listener_ = *host_.env().network.listen({.host = "n1"}, accepting());
        secure_.set_context(host_.authority.context(
            Counterpart::kServer, host_.authority.make(CertificateKind::kUser, "ada")));
    }
    AcceptHandler accepting() {
        return [this](Connection& connection) {
            served_.emplace_back().connection = &connection;
            return std::make_unique<RecordingHandler>(served_.back());
        };
    }
    Network& plain() { return host_.machine.env().network; }
    Result<Connection*> dial(Network& network) {
        auto handler = std::make_unique<RecordingHandler>(clients_.emplace_back());
        return host_.block_on(network.connect(listener_->local(), std::move(handler), {}));
    }
    static void put(Connection* connection, ByteView bytes) {
        connection->output() += bytes;
        connection->flush_later();
    }
    void run(Duration span = std::chrono::milliseconds(100)) { host_.world.run_for(span); }

    std::deque<ConnectionRecord> served_;
    std::deque<ConnectionRecord> clients_;
    TlsHost host_;
    TlsNetwork secure_{host_.machine.env()};
    std::unique_ptr<Listener> listener_;
};

TEST_F(TlsPort, ServesPlainAndTlsAndTellsWhoCalls) {
    put(*dial(plain()), "plain");
    run();
    put(*dial(secure_), "secret");
    run();

    ASSERT_EQ(served_.size(), 2U);
    EXPECT_EQ(served_[0].received, "plain");
    EXPECT_EQ(served_[0].connection->tls(), nullptr);
    EXPECT_EQ(served_[1].received, "secret");
    EXPECT_EQ(served_[1].connection->tls()->user, "ada");
    EXPECT_EQ(served_[1].connection->tls()->node, "");
}

TEST_F(TlsPort, KeepsASilentClientAndEndsAStalledHandshake) {
    Connection* const silent = *dial(plain());
    put(*dial(plain()), "\x16\x03");

    run(2 * TlsNetwork::kHandshakeTimeMax);
    put(silent, "late");
    run();

    ASSERT_EQ(served_.size(), 1U);
    EXPECT_EQ(served_[0].received, "late");
    EXPECT_EQ(clients_[1].closings, 1);
}

TEST_F(TlsPort, LetsNoCrowdOfStalledHandshakesKeepAClientOut) {
    std::vector<Connection*> stalled;
    for (std::size_t i = 0; i <= TlsNetwork::kHandshakesMax; ++i) {
        stalled.push_back(*dial(plain()));
    }
    for (Connection* const connection : stalled) {
        put(connection, "\x16");
    }
    run(std::chrono::milliseconds(1100));
    const auto closed = [this] {
        return std::ranges::count(clients_, 1, &ConnectionRecord::closings);
    };
    EXPECT_EQ(closed(), 1);

    EXPECT_TRUE(dial(secure_).ok());
    run();

    EXPECT_EQ(closed(), 2);
}

TEST_F(TlsPort, EndsHandshakesWithItsListener) {
    put(*dial(plain()), "\x16");
    run();

    listener_.reset();
    run();

    EXPECT_EQ(clients_[0].closings, 1);
}

TEST_F(TlsPort, MovesAConnectionToAnotherCoreWithWhatItKnows) {
    Connection* const client = *dial(secure_);
    run();
    std::unique_ptr<DetachedConnection> moving = served_.at(0).connection->detach();
    ASSERT_NE(moving, nullptr);
    put(client, "on the way");

    host_.env().cores.post(CoreId(1), [&] {
        Network& there = host_.env().cores.env_of(CoreId(1)).network;
        EXPECT_TRUE(there.attach(std::move(moving), accepting()).ok());
    });
    run();

    EXPECT_EQ(served_[0].closings, 1);
    EXPECT_EQ(served_.at(1).received, "on the way");
    EXPECT_EQ(served_[1].connection->tls()->user, "ada");
}

TEST_F(TlsPort, CallsAPeerThatHangsUpPlainOnlyWhereThatIsAllowed) {
    listener_ = *plain().listen({.host = "n1"}, [this](Connection& connection) {
        ConnectionRecord& record = served_.emplace_back();
        record.connection = &connection;
        record.on_input = [](Connection& asked) {
            asked.close(Connection::CloseMode::kNow);
        };
        return std::make_unique<RecordingHandler>(record);
    });

    EXPECT_EQ(dial(secure_).status().code(), Code::kUnavailable);
    secure_.set_fallback([] { return true; });
    EXPECT_EQ((*dial(secure_))->tls(), nullptr);
}

}  // namespace
}  // namespace kvstore::env
