#include "frontend/resp/testing/resp_fixture.h"

#include <algorithm>
#include <utility>

#include "frontend/resp/commands/family.h"
#include "redis/executor.h"

namespace kvstore::resp {
namespace {

constexpr std::uint16_t kPort = 6379;
// Long enough for a request, its disk writes and its answer.
constexpr Duration kRest = std::chrono::milliseconds(100);

}  // namespace

class TestClient::Ear final : public env::ConnectionHandler {
public:
    explicit Ear(std::shared_ptr<End> end) : end_(std::move(end)) {}

    void on_input(env::Connection& connection) override {
        end_->received += connection.input();
        connection.consume(connection.input().size());
    }
    void on_closed(env::Connection& /*connection*/, const Status& /*reason*/) override {
        end_->connection = nullptr;
    }

private:
    std::shared_ptr<End> end_;
};

void TestClient::send(std::string_view bytes) {
    if (end_->connection == nullptr) {
        return;
    }
    end_->connection->output().append(bytes);
    end_->connection->flush_later();
}

std::string TestClient::ask(std::string_view bytes) {
    send(bytes);
    world_.run_for(kRest);
    return take();
}

void TestClient::close() {
    if (end_->connection != nullptr) {
        end_->connection->close(env::Connection::CloseMode::kAfterFlush);
    }
    world_.run_for(kRest);
}

void TestClient::stop_reading() {
    end_->connection->pause_input();
}

void TestClient::read_on() {
    end_->connection->resume_input();
}

std::string TestClient::encode(const std::vector<std::string>& words) {
    std::string bytes = "*" + std::to_string(words.size()) + "\r\n";
    for (const std::string& word : words) {
        bytes += "$" + std::to_string(word.size()) + "\r\n" + word + "\r\n";
    }
    return bytes;
}

RespFixture::RespFixture(storage::Durability durability, Level level)
    : durability_(durability), level_(level) {
    start();
}

RespFixture::~RespFixture() {
    stop();
}

void RespFixture::start() {
    replication::HostOptions host_options;
    host_options.wal.durability = durability_;
    host_options.wal.segment_bytes = 1U << 20U;
    auto host = world_.block_on(
        machine_, replication::LocalHost::open(&machine_.env(), std::move(host_options)));
    KVSTORE_ASSERT(host.ok());
    host_ = std::move(*host);
    kv::Kv::Options kv_options;
    kv_options.defaults.engine = replication::EngineKind::kMemory;
    kv_options.level = level_;
    kv_options.limits = limits_;
    auto kv = world_.block_on(machine_, kv::Kv::open(&machine_.env(), host_.get(), kv_options));
    KVSTORE_ASSERT(kv.ok());
    kv_ = std::move(*kv);
    access_ = std::make_unique<access::Access>(*kv_);
    options_.all_nodes = &all_nodes_;
    const redis::ExecutorSettings& settings = options_;
    executor_ =
        std::make_unique<redis::Executor>(redis::Executor::Parts{.access = *access_,
                                                                 .all_nodes = all_nodes_,
                                                                 .commands = command_table(),
                                                                 .settings = settings},
                                          /*main=*/nullptr);
    server_ = std::make_unique<RespServer>(*executor_, *budget_, std::move(options_), registry_);
    auto listener = machine_.env().network.listen(
        env::Address{.host = machine_.name(), .port = kPort}, [this](env::Connection& connection) {
            served_ = &connection;
            auto handler = server_->accept(connection);
            handler_ = handler.get();
            return handler;
        });
    KVSTORE_ASSERT(listener.ok());
    listener_ = std::move(*listener);
    client_ = connect();
}

void RespFixture::stop() {
    listener_.reset();
    world_.block_on(machine_, server_->stop());
    world_.block_on(machine_, executor_->stop());
    server_.reset();
    executor_.reset();
    world_.block_on(machine_, kv_->stop());
    kv_.reset();
    const Status stopped = world_.block_on(machine_, host_->stop());
    EXPECT_TRUE(stopped.ok()) << stopped.to_string();
    host_.reset();
}

std::unique_ptr<TestClient> RespFixture::connect(std::uint16_t port) {
    auto client = std::make_unique<TestClient>(world_);
    auto connected =
        world_.block_on(machine_,
                        machine_.env().network.connect(
                            env::Address{.host = machine_.name(), .port = port != 0 ? port : kPort},
                            std::make_unique<TestClient::Ear>(client->end_),
                            async::Deadline::never()));
    KVSTORE_ASSERT(connected.ok());
    client->end_->connection = *connected;
    return client;
}

std::string RespFixture::call(std::string_view line) {
    return client_->call(line);
}

void RespFixture::wait_for_shard_levels() {
    const auto have_risen = [this] {
        return std::ranges::all_of(
            host_->statistics(), [this](const auto& shard) { return shard.state.level == level_; });
    };
    EXPECT_TRUE(world_.run_until(have_risen, std::chrono::seconds(10)));
}

}  // namespace kvstore::resp
