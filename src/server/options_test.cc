#include "server/options.h"

#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "config/setting.h"
#include "config/sources.h"

namespace kvstore::server {
namespace {

using ::testing::HasSubstr;

class OptionRules : public ::testing::Test {
protected:
    Status set(std::string_view name, std::string_view text) {
        return config::find_setting(name)->set(config_, text);
    }

    NodeOptions config_;
};

TEST_F(OptionRules, AcceptTheDefaults) {
    EXPECT_TRUE(check_config(config_).ok());
}

TEST_F(OptionRules, MeansThisMachineByAPortAloneAndEveryInterfaceWhereThatIsAllowed) {
    const auto settled = [this](std::string_view join) {
        config_.join = join;
        for (const char* name : {"http.addr", "grpc.addr", "resp.addr", "peer.addr"}) {
            EXPECT_TRUE(set(name, ":7").ok());
        }
        settle_hosts(config_);
        return config_.http_addr.to_string() + " " + config_.peer_addr.to_string();
    };
    EXPECT_EQ(settled(""), "127.0.0.1:7 127.0.0.1:7");
    config_.insecure = true;
    EXPECT_EQ(settled(""), ":7 :7");
    EXPECT_EQ(settled("10.0.0.1:7070"), ":7 :7");
    EXPECT_EQ(settled("127.0.0.1:7070,localhost:7071"), ":7 127.0.0.1:7");
}

TEST_F(OptionRules, RefusesTwoListenersOnOnePort) {
    constexpr std::pair<std::string_view, std::string_view> kSame[] = {
        {"127.0.0.1:7", "127.0.0.1:7"},
        {"localhost:7", "127.0.0.1:7"},
        {":7", "127.0.0.1:7"},
        {"127.0.0.1:7", "0.0.0.0:7"},
        {"[::]:7", "127.0.0.1:7"},
    };
    config_.insecure = true;
    for (const auto& [http, resp] : kSame) {
        ASSERT_TRUE(set("http.addr", http).ok());
        ASSERT_TRUE(set("resp.addr", resp).ok());
        const Status status = check_config(config_);
        EXPECT_EQ(status.code(), Code::kInvalidArgument) << http << " " << resp;
        EXPECT_THAT(std::string(status.message()), HasSubstr("http.addr and resp.addr"));
    }
    constexpr std::pair<std::string_view, std::string_view> kApart[] = {
        {"127.0.0.1:0", "127.0.0.1:0"},
        {"127.0.0.1:7", "127.0.0.2:7"},
        {"127.0.0.1:7", "127.0.0.1:8"},
    };
    for (const auto& [http, resp] : kApart) {
        ASSERT_TRUE(set("http.addr", http).ok());
        ASSERT_TRUE(set("resp.addr", resp).ok());
        EXPECT_TRUE(check_config(config_).ok()) << http << " " << resp;
    }
}

TEST_F(OptionRules, RefusesPublicAddressesUnlessTheyAreAllowed) {
    for (const char* name : {"http.addr", "grpc.addr", "resp.addr", "peer.addr"}) {
        for (const char* address : {"0.0.0.0:0", ":0", "10.0.0.1:0", "[::]:0", "example.org:0"}) {
            config_ = NodeOptions();
            ASSERT_TRUE(set(name, address).ok());
            const Status status = check_config(config_);
            EXPECT_EQ(status.code(), Code::kInvalidArgument) << name << " " << address;
            EXPECT_THAT(std::string(status.message()), HasSubstr("--insecure"));
            config_.insecure = true;
            EXPECT_TRUE(check_config(config_).ok()) << name << " " << address;
        }
    }
}

TEST_F(OptionRules, LetsANameThatTheFoundersLackJoin) {
    config_.join = "a:1";
    EXPECT_TRUE(check_config(config_).ok());
    config_.initial_cluster = "n=a:1";
    EXPECT_TRUE(check_config(config_).ok());
}

TEST_F(OptionRules, RefusesToTellOthersAnAddressThatNobodyCanCall) {
    for (const char* any : {"0.0.0.0:7070", ":7070", "[::]:7070"}) {
        EXPECT_THAT(std::string(set("advertise", any).message()),
                    HasSubstr("others can connect to"));
        config_ = NodeOptions();
        config_.insecure = true;
        config_.join = "a:1";
        ASSERT_TRUE(set("peer.addr", any).ok());
        EXPECT_THAT(std::string(check_config(config_).message()), HasSubstr("--advertise")) << any;
        ASSERT_TRUE(set("advertise", "b:7070").ok());
        EXPECT_TRUE(check_config(config_).ok()) << any;
    }
}

TEST_F(OptionRules, RefusesListsOfNodesThatCannotBe) {
    config_.join = "nowhere";
    EXPECT_THAT(std::string(check_config(config_).message()), HasSubstr("'nowhere'"));
    config_.join.clear();
    config_.peers = "n1@";
    EXPECT_THAT(std::string(check_config(config_).message()), HasSubstr("'n1@'"));
    config_.peers.clear();
    config_.initial_cluster = "n1=a:1,n2";
    EXPECT_THAT(std::string(check_config(config_).message()), HasSubstr("'n2'"));
    config_.initial_cluster = "n1=a:1";
    EXPECT_THAT(std::string(check_config(config_).message()),
                HasSubstr("does not name this node, 'node1'"));
    config_.id = "n1";
    EXPECT_TRUE(check_config(config_).ok());
}

TEST_F(OptionRules, AMemberOfAClusterMustNotForgetWhatItAcknowledged) {
    config_.host.wal.durability = storage::Durability::kMemory;
    EXPECT_TRUE(check_config(config_).ok());
    config_.join = "a:1";
    EXPECT_THAT(std::string(check_config(config_).message()), HasSubstr("durability memory"));
}

TEST(EngineBudget, ASmallNodeLeavesRoomForTheLargestRequest) {
    NodeOptions config;
    for (const auto& [usable, rows] : {std::pair(200U, 20U), {512U, 128U}, {768U, 384U}}) {
        config.usable_memory_bytes = usable << 20U;
        EXPECT_EQ(engine_memory_bytes(config), rows << 20U);
    }
}

TEST(EngineBudget, TheEnginesGetHalfOfTheMemoryUnlessASettingSaysOtherwise) {
    NodeOptions config;
    config.usable_memory_bytes = 8ULL << 30U;
    EXPECT_EQ(engine_memory_bytes(config), 4ULL << 30U);

    ASSERT_TRUE(config::apply_yaml(config, "lsm:\n  cache_bytes: 16MiB\n", "file").ok());
    EXPECT_EQ(engine_memory_bytes(config), (16U + 256U) << 20U);

    ASSERT_TRUE(config::apply_yaml(config, "lsm:\n  memory_bytes: 100MiB\n", "file").ok());
    EXPECT_EQ(engine_memory_bytes(config), 100U << 20U);
    EXPECT_FALSE(config::apply_yaml(config, "lsm:\n  memory_bytes: 100\n", "file").ok());
}

}  // namespace
}  // namespace kvstore::server
