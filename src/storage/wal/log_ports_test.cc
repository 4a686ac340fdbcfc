#include "storage/wal/log_ports.h"

#include <chrono>
#include <memory>
#include <vector>

#include <gtest/gtest.h>

#include "env/on_core.h"
#include "storage/planted_bugs.h"
#include "storage/wal/replay_dealer.h"
#include "storage/wal/testing/wal_fixture.h"

namespace kvstore::storage {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::LogDriver;
using testing::LogModel;

constexpr std::uint32_t kCores = 3;

GroupId group_of(std::uint32_t core) {
    return GroupId(core + 1);
}

// A log on a host of three cores, each of which appends for the group of its number plus one.
class LogOnCores {
public:
    explicit LogOnCores(std::uint64_t seed = 1) : log(seed) {
        log.host.set_core_count(kCores);
        log.crash();
    }
    ~LogOnCores() {
        if (ports_ != nullptr) {
            crash();
        }
    }
    LogOnCores(const LogOnCores&) = delete;
    LogOnCores& operator=(const LogOnCores&) = delete;

    void open() {
        ASSERT_TRUE(log.open().ok());
        ports_ = std::make_unique<LogPorts>(log.host.env(), *log.wal, log.options);
        for (std::uint32_t core = 0; core < kCores; ++core) {
            drivers_.push_back(std::make_unique<LogDriver>(
                &port(core), &log.host.env().clock, LogModel(), /*seed=*/core));
        }
    }
    void crash() {
        log.crash();
        sim::bury(std::move(ports_));
    }
    void stop() {
        for (std::uint32_t core = 1; core < kCores; ++core) {
            auto stopping = env::on_core(&log.host.env(), env::CoreId(core), port(core).stop());
            ASSERT_TRUE(log.world.block_on(log.host, std::move(stopping)).ok());
        }
        ASSERT_TRUE(log.world.block_on(log.host, log.wal->stop()).ok());
        log.world.block_on(log.host, env::wait_for_all_cores(&log.host.env()));
        ports_.reset();
        log.wal.reset();
    }

    Wal& port(std::uint32_t core) { return ports_->of(env::CoreId(core)); }
    LogDriver& driver(std::uint32_t core) { return *drivers_[core]; }
    Status append(std::uint32_t core, std::size_t size = 10) {
        return driver(core).append_next(group_of(core), Bytes(size, 'x'));
    }
    const std::vector<Index>& durable(std::uint32_t core) {
        return driver(core).client(group_of(core)).durable;
    }
    // Of the core's group, when the log was last opened.
    Index recovered(std::uint32_t core) { return log.recovered.groups[group_of(core)].last; }

    testing::WalFixture log;

private:
    std::unique_ptr<LogPorts> ports_;
    std::vector<std::unique_ptr<LogDriver>> drivers_;
};

TEST(LogPorts, OneWriteServesAllCoresAndTheLogKnowsNothingOfThem) {
    LogOnCores node;
    node.open();
    const std::uint64_t before = node.log.wal->statistics().record_count;
    node.log.host.stall(env::kHomeCore, milliseconds(1));

    for (std::uint32_t core = 1; core < kCores; ++core) {
        ASSERT_TRUE(node.append(core).ok());
        ASSERT_TRUE(node.append(core).ok());
        const LogState state{
            .group = group_of(core), .term = Term(4), .vote = NodeId(2), .commit = Index(1)};
        ASSERT_TRUE(node.driver(core).append_state(state).ok());
    }
    node.log.settle();

    EXPECT_EQ(node.log.wal->statistics().record_count, before + 1);
    node.crash();
    ASSERT_TRUE(node.log.open().ok());
    for (std::uint32_t core = 1; core < kCores; ++core) {
        EXPECT_EQ(node.durable(core), std::vector<Index>{Index(2)});
        EXPECT_EQ(node.log.recovered.groups[group_of(core)],
                  node.driver(core).model().groups.at(group_of(core)));
    }
}

// Returns: whether some crash has lost an entry of which its core had been told.
bool loses_at_some_change_of_the_disk() {
    for (std::uint64_t change = 1; change <= 120; ++change) {
        LogOnCores node(change);
        node.open();
        node.log.host.crash_at_change(change);
        for (std::uint32_t step = 0; node.log.host.is_up(); ++step) {
            EXPECT_TRUE(node.append(step % kCores, 3000).ok());
            node.log.world.run_for(std::chrono::microseconds(node.log.world.random().below(600)));
        }
        node.crash();
        EXPECT_TRUE(node.log.open().ok());
        for (std::uint32_t core = 0; core < kCores; ++core) {
            if (!node.durable(core).empty() && node.recovered(core) < node.durable(core).back()) {
                return true;
            }
        }
    }
    return false;
}

TEST(LogPorts, NoCrashLosesWhatACoreWasTold) {
    EXPECT_FALSE(loses_at_some_change_of_the_disk());
}

#ifdef KVSTORE_PLANTED_BUGS
TEST(LogPorts, AnEarlyAnswerIsCaught) {
    const ScopedPlantedBug planted(bugs::kCoreLogAnswersEarly);
    EXPECT_TRUE(loses_at_some_change_of_the_disk());
}
#endif

TEST(LogPorts, AStopWritesWhatAPortHadGathered) {
    LogOnCores node;
    node.open();
    ASSERT_TRUE(node.append(2).ok());

    node.stop();

    node.log.crash();
    ASSERT_TRUE(node.log.open().ok());
    EXPECT_EQ(node.recovered(2), Index(1));
}

TEST(LogPorts, AFailedWriteIsToldOnceOnEveryCoreAndNothingIsDurableBehindIt) {
    LogOnCores node;
    node.open();
    node.log.host.disk_faults().is_read_only = true;

    ASSERT_TRUE(node.append(1).ok());
    ASSERT_TRUE(node.append(2).ok());
    node.log.settle();

    for (std::uint32_t core = 1; core < kCores; ++core) {
        const testing::RecordingClient& client = node.driver(core).client(group_of(core));
        EXPECT_EQ(client.failures.size(), 1U);
        EXPECT_EQ(client.failed_effect, Effect::kUnknown);
        EXPECT_TRUE(client.durable.empty());
        EXPECT_EQ(node.append(core).code(), Code::kUnavailable);
    }
}

TEST(LogPorts, AFullDiskKeepsWhatWasAcceptedAndRefusesMore) {
    LogOnCores node;
    node.open();
    node.log.host.disk_faults().capacity = node.log.host.disk_bytes();

    // Each port knows of room for its own, and together they have too much.
    ASSERT_TRUE(node.append(1, 200'000).ok());
    ASSERT_TRUE(node.append(2, 200'000).ok());
    node.log.world.run_for(seconds(5));

    EXPECT_TRUE(node.port(1).is_stalled());
    EXPECT_TRUE(node.durable(1).empty());
    EXPECT_EQ(node.append(1).code(), Code::kDiskFull);
    node.log.host.disk_faults() = {};
    node.log.world.run_for(seconds(3));
    EXPECT_EQ(node.durable(1), std::vector<Index>{Index(1)});
    EXPECT_EQ(node.durable(2), std::vector<Index>{Index(1)});
    EXPECT_TRUE(node.append(1).ok());
}

TEST(LogPorts, APortBacksUpWhileHomeStandsStill) {
    LogOnCores node;
    node.log.options.buffer_bytes_max = 100'000;
    node.open();
    node.log.host.stall(env::kHomeCore, seconds(1));

    ASSERT_TRUE(node.append(1, 150'000).ok());
    node.log.settle();

    EXPECT_TRUE(node.port(1).is_backed_up());
    EXPECT_FALSE(node.port(2).is_backed_up());
    node.log.world.run_for(seconds(2));
    EXPECT_FALSE(node.port(1).is_backed_up());
}

TEST(LogPorts, AGroupThatBeginsAgainIsNotToldOfItsEarlierLife) {
    LogOnCores node;
    node.open();
    ASSERT_TRUE(node.append(1).ok());
    ASSERT_TRUE(node.append(1).ok());

    ASSERT_TRUE(node.driver(1).drop(group_of(1)).ok());
    ASSERT_TRUE(node.append(1).ok());
    node.log.settle();

    EXPECT_EQ(node.durable(1), std::vector<Index>{Index(1)});
}

TEST(ReplayDealer, ReadsNoFurtherAheadOfACoreThanItsBound) {
    constexpr std::size_t kEntryBytes = 1U << 20U;
    constexpr std::size_t kEntryCount = 2 * ReplayDealer::kWaitingBytesMax / kEntryBytes;
    LogOnCores node;
    node.log.options.segment_bytes = 8U << 20U;
    node.open();
    for (std::size_t i = 0; i < kEntryCount; ++i) {
        ASSERT_TRUE(node.append(0).ok());
        ASSERT_TRUE(node.append(1, kEntryBytes).ok());
        node.log.settle();
    }
    node.stop();
    LogModel home;
    LogModel other;
    ReplayDealer dealer(node.log.host.env(), {&home, &other}, [](GroupId group) {
        return env::CoreId(group == group_of(0) ? 0 : 1);
    });
    node.log.host.stall(env::CoreId(1), seconds(30));

    const std::string folder(testing::WalFixture::kDirectory);
    node.log.host.spawn([](async::Task<Result<std::unique_ptr<HomeWal>>> opening,
                           ReplayDealer* to_finish,
                           std::unique_ptr<HomeWal>* log) -> async::Task<void> {
        auto opened = co_await std::move(opening);
        co_await to_finish->finish();
        *log = *std::move(opened);
    }(Wal::open(&node.log.host.env(), folder, node.log.options, &dealer), &dealer, &node.log.wal));
    node.log.world.run_for(seconds(20));

    EXPECT_LT(home.groups[group_of(0)].entries.size(), kEntryCount * 3 / 4);
    ASSERT_TRUE(node.log.world.run_until([&] { return node.log.wal != nullptr; }));
    EXPECT_EQ(home.groups[group_of(0)].entries.size(), kEntryCount);
    EXPECT_EQ(other.groups[group_of(1)], node.driver(1).model().groups.at(group_of(1)));
}

}  // namespace
}  // namespace kvstore::storage
