// Whole nodes in the simulator, and Redis clients that send them raw pipelines.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/log.h"
#include "base/random.h"
#include "http/testing/http_fixture.h"
#include "sim/world.h"
#include "simulation/internal/fleet.h"

namespace kvstore::simulation {

using http::testing::RawClient;
using internal::Fleet;
using internal::Member;
using std::chrono::milliseconds;
using std::chrono::seconds;

using RedisTexts = std::vector<std::string>;

// The parts that end with `end`, without it.
inline RedisTexts parts_ending_with(std::string_view text, std::string_view end) {
    RedisTexts parts;
    for (std::size_t at = text.find(end); at != std::string_view::npos; at = text.find(end)) {
        parts.emplace_back(text.substr(0, at));
        text.remove_prefix(at + end.size());
    }
    return parts;
}

// Encodes "SET a 1;GET a;" as arrays.
inline std::string redis_arrays(std::string_view commands) {
    std::string bytes;
    for (const std::string& command : parts_ending_with(commands, ";")) {
        const RedisTexts words = parts_ending_with(command + " ", " ");
        bytes += "*" + std::to_string(words.size()) + "\r\n";
        for (const std::string& word : words) {
            bytes += "$" + std::to_string(word.size()) + "\r\n" + word + "\r\n";
        }
    }
    return bytes;
}

// Leaves out the sizes of arrays and strings.
inline RedisTexts redis_replies(std::string_view received) {
    RedisTexts lines = parts_ending_with(received, "\r\n");
    std::erase_if(lines, [](const std::string& line) {
        return line != "$-1" && (line.starts_with('$') || line.starts_with('*'));
    });
    return lines;
}

inline std::string redis_times(std::size_t count, std::string_view commands) {
    std::string all;
    for (std::size_t i = 0; i < count; ++i) {
        all += commands;
    }
    return all;
}

// A pipeline arrives in one piece.
struct RedisStage {
    sim::World world{1, sim::WorldOptions{.network = {.cut_one_in = 0}}};
    Random random{1};
    std::optional<Fleet> fleet;
};

// Three nodes whose key "a" holds "old".
class RedisCluster : public ::testing::Test {
protected:
    explicit RedisCluster(std::uint32_t node_count = 3) {
        set_log_level(LogLevel::kOff);
        stage_->fleet.emplace(world(), stage_->random, node_count, 0U);
        for (const auto& member : fleet().members()) {
            fleet().start(*member);
        }
        until([&] {
            return fleet().all_up() &&
                   std::ranges::all_of(fleet().members(), [](const auto& member) {
                       const auto& keyspace = member->node->kv().keyspaces().default_keyspace();
                       return keyspace != nullptr && !keyspace->is_dropped() &&
                              (!keyspace->group().has_replica() ||
                               keyspace->group().facts().level == kNewestLevel);
                   });
        });
        // The control loop may still move a leader.
        world().run_for(seconds(10));
        EXPECT_THAT(ask(*connect(leader()), "SET a old;", 1), ::testing::ElementsAre("+OK"));
        for (const auto& member : fleet().members()) {
            EXPECT_THAT(ask(*connect(*member), "GET a;", 1), ::testing::ElementsAre("old"));
        }
    }
    ~RedisCluster() override {
        sim::internal::bury(std::move(stage_));  // nodes run in it
        set_log_level(LogLevel::kInfo);
    }

    [[nodiscard]] sim::World& world() { return stage_->world; }
    [[nodiscard]] Fleet& fleet() { return *stage_->fleet; }
    template <typename Condition>
    void until(Condition condition) {
        EXPECT_TRUE(world().run_until(condition, seconds(60)));
    }

    // Whether it believes that it leads database 0.
    static bool leads(Member& member) {
        kv::Kv& kv = member.node->kv();
        return kv.host().standing(kv.keyspaces().default_keyspace()->info().shard).is_leader;
    }
    Member& leader(const Member* other_than = nullptr) {
        Member* found = &fleet().at(0);
        until([&] {
            return std::ranges::any_of(fleet().members(), [&](const auto& member) {
                found = member.get();
                return found != other_than && leads(*found);
            });
        });
        return *found;
    }
    Member& follower() { return fleet().at(leader().number.value() % fleet().size()); }

    void delay(const Member& from, const Member& to, Duration latency) {
        world().link(*from.host, *to.host).latency = {.min = latency, .max = latency};
    }
    // Clients still reach it.
    void cut_off(const Member& lonely) {
        for (const auto& member : fleet().members()) {
            if (member.get() != &lonely) {
                world().partition(*lonely.host, *member->host);
            }
        }
    }

    std::unique_ptr<RawClient> connect(const Member& member) {
        return RawClient::connect(desk_, member.node->addresses().resp);
    }
    // An array counts with each of its items.
    RedisTexts wait_for_replies(RawClient& client, std::size_t count) {
        std::string received;
        RedisTexts replies;
        until([&] {
            if (!client.received().empty()) {
                received += client.take();
                replies = redis_replies(received);
            }
            return replies.size() >= count;
        });
        return replies;
    }
    RedisTexts ask(RawClient& client, std::string_view commands, std::size_t reply_count) {
        client.send(redis_arrays(commands));
        return wait_for_replies(client, reply_count);
    }

    // The follower hears the leader late. Its first read is confirmed before the leader
    // acknowledges a write, and its second read arrives after that, while the first still waits.
    // Returns: what the second read shows.
    std::string read_behind_a_barrier_and_a_write() {
        Member& slow = follower();
        const auto reader = connect(slow);
        const auto writer = connect(leader());
        delay(leader(), slow, milliseconds(200));

        reader->send(redis_arrays("GET a;"));
        world().run_for(milliseconds(50));
        EXPECT_THAT(ask(*writer, "SET a new;", 1), ::testing::ElementsAre("+OK"));
        EXPECT_EQ(reader->received(), "");
        const RedisTexts replies = ask(*reader, "GET a;", 2);

        return replies.size() == 2 ? replies.back() : "";
    }

    // The key expires while the first read waits for its barrier. A read that needs no barrier then
    // finds it expired. Returns: the replies of these two reads, and of a third.
    RedisTexts read_while_a_key_expires() {
        for (const auto& member : fleet().members()) {
            delay(*member, leader(), milliseconds(100));
        }
        const auto client = connect(leader());
        EXPECT_THAT(ask(*client, "SET k v PX 150;", 1), ::testing::ElementsAre("+OK"));
        RedisTexts replies = ask(
            *client, "GET k;CLIENT CONSISTENCY eventual;GET k;CLIENT CONSISTENCY strong;GET k;", 5);
        std::erase(replies, "+OK");
        return replies;
    }

private:
    std::shared_ptr<RedisStage> stage_ = std::make_shared<RedisStage>();
    sim::Host& desk_ = stage_->world.add_host("desk");
};

}  // namespace kvstore::simulation
