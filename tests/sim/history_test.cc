// Directed scenarios for watch positions and undo on a simulated node. Each must hold, and must find
// its planted bug.
#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "base/log.h"
#include "http/testing/http_fixture.h"
#include "kv/txn/snapshot.h"
#include "kv/watch/watch.h"
#include "replication/planted_bugs.h"
#include "server/node/node.h"
#include "server/recovery.h"
#include "services/planted_bugs.h"
#include "services/point_in_time.h"
#include "sim/world.h"

namespace kvstore::storm {
namespace {

enum class Recovery : std::uint8_t { kNewCluster, kSingleNode };

async::Task<Status> recover_directory(env::Env* env, Recovery kind) {
    KVSTORE_CO_TRY(auto directory, co_await server::lock_data_directory(&env->disk));
    if (kind == Recovery::kSingleNode) {
        co_return co_await server::skip_used_revisions(env, &directory);
    }
    const auto recovered = co_await server::recover_alone(env, &directory);
    co_return recovered.status();
}

// Each scenario returns its violations as text.
class History : public testing::Test {
protected:
    History() { set_log_level(LogLevel::kOff); }
    ~History() override { set_log_level(LogLevel::kInfo); }

    std::string resume_on_an_unrelated_cluster() {
        const sim::DiskImage empty = stop_and_copy();
        start();
        write(5);
        const kv::Position old = position();
        restore(empty);
        start();
        write(8);
        return accepts(old) ? "a position of another cluster is accepted" : "";
    }

    // The same copy is recovered twice, and the second time must not repeat the first.
    std::string resume_on_a_recovered_copy(Recovery kind) {
        start();
        write(1);
        const sim::DiskImage copy = stop_and_copy();
        start();
        std::string violations;
        for (int round = 0; round < 2; ++round) {
            write(5);
            kv::Position old = position();
            restore(copy);
            EXPECT_EQ(run(recover_directory(&machine_.env(), kind)).to_string(),
                      Status().to_string());
            stop();
            start();
            EXPECT_EQ(redis("GET k"), "$1\r\n1\r\n");
            if (position().places[0].revision <= old.places[0].revision) {
                violations += "revisions are used again; ";
            }
            write(8);
            violations += accepts(old) ? "an old position is accepted; " : "";
            old.cluster = 0;
            violations += accepts(old) ? "an old position of 0.2.0 is accepted; " : "";
            EXPECT_TRUE(accepts(position()));
        }
        return violations;
    }

    std::string undo_after_a_delete() {
        start();
        redis("MSET deleted good expired good");
        services::UndoOrder order{.prefix = "", .to_ms = pass_time()};
        redis("SET deleted bad PX 3000");
        redis("SET expired bad PX 3000");
        order.until_ms = pass_time();
        EXPECT_EQ(redis("DEL deleted"), ":1\r\n");
        world_.run_for(std::chrono::seconds(4));
        access::Access access(store());
        services::PointInTime past(access, {}, store().keyspaces().default_keyspace());
        const services::PastCursor cursor = *run(past.begin_undo(order));
        EXPECT_TRUE(run(past.undo(order, &cursor)).ok());
        EXPECT_EQ(redis("GET expired"), "$4\r\ngood\r\n");
        return redis("EXISTS deleted") == ":0\r\n" ? "" : "a deleted key came back";
    }

private:
    template <typename T>
    T run(async::Task<T> task) {
        return world_.block_on(machine_, std::move(task), std::chrono::minutes(1));
    }
    kv::Kv& store() { return node_->kv(); }

    void start() {
        server::NodeOptions config;
        config.id = machine_.name();
        config.insecure = true;
        config.peer_addr = {.host = machine_.name(), .port = 7070};
        config.kv.defaults.engine = replication::EngineKind::kMemory;
        config.host.wal.segment_bytes = 1U << 16U;
        auto node = *run(server::Node::start(&machine_.env(), config, [] {}));
        node_ = node.get();
        machine_.own(std::move(node));
        world_.run_for(std::chrono::seconds(3));
    }
    void stop() {
        world_.crash(machine_);
        world_.restart(machine_);
    }
    sim::DiskImage stop_and_copy() {
        world_.crash(machine_);
        sim::DiskImage image = machine_.disk_image();
        world_.restart(machine_);
        return image;
    }
    void restore(const sim::DiskImage& image) {
        world_.crash(machine_);
        machine_.restore_disk(image);
        world_.restart(machine_);
    }

    std::string redis(const std::string& command) {
        return http::testing::RawClient::connect(machine_, server::NodeOptions().resp_addr)
            ->ask(command + "\r\n");
    }
    void write(int count) {
        for (int i = 0; i < count; ++i) {
            EXPECT_TRUE(redis("INCR k").starts_with(':'));
        }
    }
    std::uint64_t pass_time() {
        world_.run_for(std::chrono::milliseconds(50));
        const std::uint64_t time_ms = store().now_ms();
        world_.run_for(std::chrono::milliseconds(50));
        return time_ms;
    }

    kv::Position position() {
        const auto taken =
            run(store().snapshots().take({}, store().keyspaces().default_keyspace(), "", ""));
        return *kv::Position::parse(taken->text());
    }
    // Anything but "compacted" lets the client believe in the position.
    bool accepts(const kv::Position& from) {
        const auto watch = run(store().watches().open(
            {}, store().keyspaces().default_keyspace(), {.position = from}, [] {}));
        return watch.status().code() != Code::kCompacted;
    }

    sim::World world_{1};
    sim::Host& machine_ = world_.add_host("n1");
    server::Node* node_ = nullptr;
};

TEST_F(History, APositionOfAnUnrelatedClusterIsRefused) {
    EXPECT_EQ(resume_on_an_unrelated_cluster(), "");
}

TEST_F(History, ARecoveryRefusesOldPositionsAndRaisesRevisions) {
    EXPECT_EQ(resume_on_a_recovered_copy(Recovery::kNewCluster), "");
}

TEST_F(History, ARecoveryOfASingleNodeRefusesOldPositionsAndRaisesRevisions) {
    EXPECT_EQ(resume_on_a_recovered_copy(Recovery::kSingleNode), "");
}

TEST_F(History, AnUndoLeavesAKeyThatWasDeletedBeforeItsTtlPassed) {
    EXPECT_EQ(undo_after_a_delete(), "");
}

#if defined(KVSTORE_PLANTED_BUGS)

TEST_F(History, FindsThePlantedPositionOfAnUnrelatedCluster) {
    const ScopedPlantedBug planted(bugs::kKvPositionIgnoresCluster);
    EXPECT_NE(resume_on_an_unrelated_cluster(), "");
}

TEST_F(History, FindsThePlantedPositionFromBeforeARecovery) {
    const ScopedPlantedBug planted(bugs::kKvPositionIgnoresCluster);
    EXPECT_NE(resume_on_a_recovered_copy(Recovery::kNewCluster), "");
}

TEST_F(History, FindsThePlantedUndoThatInfersAnExpiry) {
    const ScopedPlantedBug planted(bugs::kKvUndoInfersExpiry);
    EXPECT_NE(undo_after_a_delete(), "");
}

#endif

}  // namespace
}  // namespace kvstore::storm
