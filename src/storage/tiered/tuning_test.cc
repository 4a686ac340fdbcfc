// The model of misses and the division of memory, with real engines in virtual time.
#include <chrono>
#include <cmath>

#include <gtest/gtest.h>

#include "base/random.h"
#include "sim/world.h"
#include "storage/engines.h"
#include "storage/tiered/internal/memory_tuner.h"

namespace kvstore::storage::tiered {
namespace {

// Chooses the key of the read with this number.
using KeyChoice = std::uint64_t (*)(Random&, std::uint64_t read);

constexpr std::uint64_t kTunedBudgetBytes = 4U << 20U;  // about 25,000 rows
constexpr std::uint64_t kTunedKeyCount = 80'000;

std::uint64_t uniform_key(Random& random, std::uint64_t /*read*/) {
    return random.below(50'000);
}

// Key n is read in proportion to 1 / n.
std::uint64_t zipf_key(Random& random, std::uint64_t /*read*/) {
    const double exponent = static_cast<double>(random.below(1'000'000)) / 1'000'000;
    return static_cast<std::uint64_t>(std::pow(kTunedKeyCount, exponent)) - 1;
}

// 19 reads in 20 go to the first 15,000 keys.
std::uint64_t mostly_hot_key(Random& random, std::uint64_t /*read*/) {
    return random.below(random.chance(19, 20) ? 15'000 : kTunedKeyCount);
}

std::uint64_t key_in_turn(Random& /*random*/, std::uint64_t read) {
    return read % kTunedKeyCount;
}

// Engines that share one budget.
class TunedNode {
public:
    struct Load {
        KeyChoice choose = nullptr;
        int reads_per_second = 0;
        std::uint64_t read_count = 0;
    };

    TunedNode(Tuning tuning, std::vector<Load> all_loads)
        : loads(std::move(all_loads)), memory_(make_shared_memory(kTunedBudgetBytes, tuning)) {
        // Two more stay empty, as the system shard and the default keyspace of a node do.
        for (std::size_t number = 0; number < loads.size() + 2; ++number) {
            world_.block_on(host_, add_engine(number < loads.size() ? kTunedKeyCount : 0));
        }
    }
    TunedNode(const TunedNode&) = delete;
    TunedNode& operator=(const TunedNode&) = delete;
    ~TunedNode() {
        for (const auto& engine : engines_) {
            EXPECT_TRUE(world_.block_on(host_, engine->close()).ok());
        }
    }

    // Returns: the share of the reads that missed.
    double read_for(std::chrono::seconds span) { return world_.block_on(host_, read(span)); }
    [[nodiscard]] MemoryForecast forecast() const { return forecast_of(*memory_); }
    [[nodiscard]] std::uint64_t row_bytes() const { return memory_->evictable_bytes; }

    std::vector<Load> loads;

private:
    // The order of the keys says nothing about their use.
    static Bytes key_of(std::uint64_t number) { return std::to_string(Random(number).next()); }

    static bool is_in_memory(Engine& engine, ByteView key) {
        Bytes value;
        return engine.add_reader()->find(key, &value) == Lookup::kFound;
    }

    async::Task<void> add_engine(std::uint64_t key_count) {
        EngineOptions options{.shard = ShardId(engines_.size() + 1)};
        const std::string folder = "engine" + std::to_string(engines_.size());
        auto filled = (co_await open_engine(&host_.env(), folder, options)).value();
        for (std::uint64_t number = 0; number < key_count; ++number) {
            filled->put(Table::kCurrent, key_of(number), Bytes(100, 'v'));
        }
        EXPECT_TRUE(filled->commit(Index(1)).ok());
        const Status persisted = co_await filled->persist();
        const Status closed = co_await filled->close();
        EXPECT_TRUE(persisted.ok() && closed.ok());
        options.memory = memory_;
        options.cuts.opening_bytes = 0;
        auto opened = co_await open_engine(&host_.env(), folder, options);
        engines_.push_back(std::move(opened).value());
    }

    async::Task<double> read(std::chrono::seconds span) {
        constexpr int kTurnsPerSecond = 10;
        double reads = 0;
        double misses = 0;
        for (int turn = 0; turn < span.count() * kTurnsPerSecond; ++turn) {
            for (std::size_t number = 0; number < loads.size(); ++number) {
                for (int i = 0; i < loads[number].reads_per_second / kTurnsPerSecond; ++i) {
                    const Bytes key =
                        key_of(loads[number].choose(random_, loads[number].read_count++));
                    ByteView value;
                    ++reads;
                    misses += is_in_memory(*engines_[number], key) ? 0 : 1;
                    if (engines_[number]->find(Table::kCurrent, key, &value) != Lookup::kFound) {
                        const auto loaded = co_await engines_[number]->load(Table::kCurrent, key);
                        EXPECT_TRUE(loaded.ok() && loaded->has_value());
                    }
                }
            }
            co_await host_.env().clock.sleep(kTurn);
            for (std::size_t i = 0; turn % kTurnsPerSecond == 0 && i < engines_.size(); ++i) {
                engines_[i]->tend();
            }
        }
        co_return misses / reads;
    }

    static constexpr Duration kTurn = std::chrono::milliseconds(100);
    sim::World world_{1};
    sim::Host& host_ = world_.add_host("n1");
    Random random_{1};
    std::shared_ptr<SharedMemory> memory_;
    std::vector<std::unique_ptr<Engine>> engines_;
};

double share_of_reads(std::uint64_t count, const MemoryForecast& forecast) {
    return static_cast<double>(count) / static_cast<double>(forecast.reads_each_hour);
}

TEST(MemoryTuning, PredictsTheMissesOfTheEngineWithinFivePoints) {
    for (const KeyChoice choose : {zipf_key, mostly_hot_key, uniform_key, key_in_turn}) {
        TunedNode node(Tuning::kAdvise, {{.choose = choose, .reads_per_second = 1000}});
        node.read_for(std::chrono::seconds(200));

        const double missed = node.read_for(std::chrono::seconds(60));

        const MemoryForecast forecast = node.forecast();
        const double predicted = share_of_reads(forecast.predicted_misses_each_hour, forecast);
        EXPECT_NEAR(predicted, missed, 0.05);
        EXPECT_NEAR(share_of_reads(forecast.misses_each_hour, forecast), missed, 0.03);
    }
}

TEST(MemoryTuning, AutoTakesMemoryFromAScanAndKeepsTheBudget) {
    const auto misses_with = [](Tuning tuning) {
        TunedNode node(tuning,
                       {{.choose = mostly_hot_key, .reads_per_second = 400},
                        {.choose = key_in_turn, .reads_per_second = 100}});
        for (int minute = 0; minute < 12; ++minute) {
            node.read_for(std::chrono::minutes(1));
            EXPECT_LT(node.row_bytes(), kTunedBudgetBytes);
        }
        return node.read_for(std::chrono::minutes(1));
    };

    const double without = misses_with(Tuning::kAdvise);
    const double with = misses_with(Tuning::kAuto);

    EXPECT_LT(with, 0.7 * without);
}

TEST(MemoryTuning, AStepIsTakenBackIfMissesRise) {
    const auto memory = make_shared_memory(64U << 20U, Tuning::kAuto);
    MemoryShare share(memory, /*evicts=*/true);
    MemoryShare other(memory, /*evicts=*/true);
    MemoryTuner tuner(*memory, share);
    other.report(share.budget(), 0);
    Random random(1);
    MonotonicTime now;
    // Returns: how much the engine may keep although the node is above its budget.
    const auto run_minute = [&](std::uint64_t misses) {
        share.report(share.guaranteed(), 0);
        for (int second = 0; second < 60; ++second) {
            for (int i = 0; i < 2000; ++i) {
                tuner.model().note_read(std::to_string(random.below(40'000)));
            }
            tuner.note_misses(misses);
            tuner.tend(
                now += std::chrono::seconds(1),
                MemoryTuner::Rows{.kept_count = 15'000, .kept_bytes = 15'000'000, .count = 40'000});
        }
        share.report(share.budget(), 0);
        return share.budget() - share.excess(100);
    };
    run_minute(1000);
    const std::uint64_t first = run_minute(1000);
    const std::uint64_t second = run_minute(1800);

    EXPECT_EQ(second - first, share.budget() * 5 / 100);
    EXPECT_EQ(run_minute(1800), first);
    EXPECT_EQ(run_minute(1000), first) << "it pauses";
}

TEST(ReuseModel, SamplesFewerKeysOfALargeShard) {
    constexpr std::uint64_t kKeys = 700'000;
    ReuseModel model;
    model.set_key_count(kKeys);
    Random random(1);
    for (int round = 0; round < 5; ++round) {
        model.fade(0.01);
        for (std::uint64_t read = 0; read < kKeys; ++read) {
            model.note_read(std::to_string(random.below(kKeys)));
        }
    }

    EXPECT_NEAR(model.misses_with(kKeys / 4.0) / model.reads(), 0.75, 0.05);
    EXPECT_NEAR(model.keys_for(model.reads() / 2), kKeys / 2.0, kKeys / 20.0);
    EXPECT_EQ(model.misses_with(kKeys), 0);
}

}  // namespace
}  // namespace kvstore::storage::tiered
