// A shard at the newest level, over a MapEngine or over the real engine on a simulated disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "mvcc/shard/past.h"
#include "mvcc/shard/shard.h"
#include "mvcc/testing/bundles.h"
#include "mvcc/testing/map_engine.h"
#include "sim/world.h"
#include "storage/engines.h"

namespace kvstore::mvcc::testing {

enum class TestEngine : std::uint8_t {
    kMap,
    kResident,
    kEvicting,  // with memory for a few rows
};

class SimulatedShard final : private ViewRunner {
public:
    explicit SimulatedShard(TestEngine kind, std::uint64_t history_ms = 600'000)
        : kind_(kind), history_ms_(history_ms) {
        open();
        apply({.kind = OperationKind::kRaiseLevel, .delta = kNewestLevel.value()});
    }
    SimulatedShard(const SimulatedShard&) = delete;
    SimulatedShard& operator=(const SimulatedShard&) = delete;
    virtual ~SimulatedShard() { KVSTORE_ASSERT(wait(engine_->close()).ok()); }

    [[nodiscard]] Shard& shard() { return *shard_; }
    [[nodiscard]] storage::Engine& engine() { return *engine_; }
    [[nodiscard]] Past past() { return {*shard_, *this}; }

    template <typename T>
    T wait(async::Task<T> task) {
        return world_.block_on(host_, std::move(task));
    }

    enum class Start : std::uint8_t { kApply, kBeginBundle };
    // Gives the shard the next entry, which may be left unfinished.
    Status start(ByteView entry, ApplySink* sink, Start how = Start::kApply) {
        return wait(start_on_host(entry, sink, how));
    }
    // Returns: how many slices it took to finish that entry.
    std::size_t finish() {
        std::size_t count = 0;
        for (; shard_->is_in_command(); ++count) {
            KVSTORE_ASSERT(wait(shard_->apply_slice()).ok());
        }
        return count;
    }
    // Both apply a whole entry, and leave the batch open.
    void apply_command(const Command& command) {
        KVSTORE_ASSERT(start(bytes_of(command), /*sink=*/nullptr).ok());
        finish();
    }
    void apply(const Operation& operation) {
        apply_command({.stamp = Version(1'000, 0), .operations = {operation}});
    }
    void commit() { KVSTORE_ASSERT(wait(shard_->finish_batch_when_ready()).ok()); }

    // Stops and starts again. Requires: it is the real engine.
    void reopen() {
        commit();
        KVSTORE_ASSERT(wait(engine_->persist()).ok());
        KVSTORE_ASSERT(wait(engine_->close()).ok());
        shard_.reset();
        engine_.reset();
        open();
    }

private:
    async::Task<Status> run(Work work) override { co_return work(shard_->view().get()); }
    [[nodiscard]] Status check() const override { return {}; }

    async::Task<Status> start_on_host(ByteView entry, ApplySink* sink, Start how) {
        const Index index = shard_->applied_index().next();
        if (how == Start::kBeginBundle) {
            co_return shard_->begin_bundle(index, entry, sink);
        }
        co_return shard_->apply(index, entry, sink);
    }

    void open() {
        if (kind_ == TestEngine::kMap) {
            engine_ = std::make_unique<MapEngine>();
        } else {
            const bool evicts = kind_ == TestEngine::kEvicting;
            const storage::EngineOptions options{
                .shard = ShardId(1),
                .memory = storage::make_shared_memory(evicts ? 2048U : 1U << 30U),
                .cuts = storage::CutOptions::with_cuts_of(evicts ? 2048U : 8192U),
                .history = storage::HistoryOptions::with_files_of(64U << 10U)};
            engine_ = wait(storage::open_engine(&host_.env(), "engine", options)).value();
        }
        shard_ = wait(Shard::open(engine_.get(), history_ms_)).value();
    }

    TestEngine kind_;
    std::uint64_t history_ms_;
    sim::World world_{1};
    sim::Host& host_ = world_.add_host("n1");
    std::unique_ptr<storage::Engine> engine_;
    std::unique_ptr<Shard> shard_;
};

}  // namespace kvstore::mvcc::testing
