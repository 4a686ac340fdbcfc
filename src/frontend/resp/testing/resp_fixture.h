// A Redis front end over a store of the memory engine, in a simulated world, and clients of it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "cluster/all_nodes.h"
#include "env/network.h"
#include "frontend/resp/server.h"
#include "kv/kv.h"
#include "metrics/registry.h"
#include "replication/host/local_host.h"
#include "sim/world.h"

namespace kvstore::resp {

// A client's end of a connection: keeps everything it is sent.
//
// Lifetime  The connection may end before it.
class TestClient {
public:
    explicit TestClient(sim::World& world) : world_(world) {}

    // Sends bytes as they are.
    void send(std::string_view bytes);
    // Sends, lets the world come to rest, and takes what was answered.
    std::string ask(std::string_view bytes);
    // An inline command: words between blanks.
    std::string call(std::string_view line) { return ask(std::string(line) + "\r\n"); }
    // As an array of bulk strings.
    std::string call_words(const std::vector<std::string>& words) { return ask(encode(words)); }
    // Takes what came so far.
    std::string take() { return std::exchange(end_->received, {}); }
    [[nodiscard]] bool is_closed() const { return end_->connection == nullptr; }
    void close();
    // A slow reader: takes nothing more from its connection.
    void stop_reading();
    void read_on();

    static std::string encode(const std::vector<std::string>& words);

private:
    friend class RespFixture;
    class Ear;

    // Shared with the connection, which may live longer than the client.
    struct End {
        env::Connection* connection = nullptr;
        std::string received;
    };

    sim::World& world_;
    std::shared_ptr<End> end_ = std::make_shared<End>();
};

class RespFixture : public testing::Test {
protected:
    explicit RespFixture(storage::Durability durability = storage::Durability::kMemory,
                         Level level = kFirstLevel);
    ~RespFixture() override;

    // `port` 0 is that of the Redis server.
    std::unique_ptr<TestClient> connect(std::uint16_t port = 0);
    // One command on a connection of its own that stays for the test.
    std::string call(std::string_view line);
    // Shards begin at the first level, and rise to the fixture's within a second.
    void wait_for_shard_levels();

    sim::World world_{1};
    sim::Host& machine_ = world_.add_host("n1");
    metrics::Registry registry_;
    cluster::AllNodes all_nodes_{{.env = machine_.env(), .registry = registry_, .self = NodeId(1)}};
    std::unique_ptr<replication::LocalHost> host_;
    std::unique_ptr<kv::Kv> kv_;
    std::unique_ptr<access::Access> access_;
    Options options_;
    kv::Limits limits_;
    std::optional<env::ClientBudget> budget_{std::in_place};
    std::unique_ptr<redis::Executor> executor_;
    std::unique_ptr<RespServer> server_;
    std::unique_ptr<env::Listener> listener_;
    std::unique_ptr<TestClient> client_;
    env::Connection* served_ = nullptr;          // the server's end of the newest connection
    env::ConnectionHandler* handler_ = nullptr;  // of that end

    void start();
    void stop();

private:
    storage::Durability durability_;
    Level level_;
};

class DurableRespFixture : public RespFixture {
protected:
    DurableRespFixture() : RespFixture(storage::Durability::kAlways) {}
};

// At the newest level, as a new node is.
class NewestRespFixture : public RespFixture {
protected:
    NewestRespFixture() : RespFixture(storage::Durability::kAlways, kNewestLevel) {}
};

}  // namespace kvstore::resp
