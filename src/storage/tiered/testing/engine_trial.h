// Drives an engine with random calls, many of them at a time, and holds it against ordered maps.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "async/sync.h"
#include "base/random.h"
#include "env/env.h"
#include "storage/engine.h"
#include "storage/engines.h"

namespace kvstore::storage::tiered {

// Lifetime  It outlives the engines that it opens, and their crashes.
class EngineTrial {
public:
    // The budget is so many percent of the data that the trial reaches.
    EngineTrial(std::uint64_t seed, std::uint64_t budget_percent, bool evicts);

    // Opens the engine, checks that it shows a commit that is not older than what it called
    // durable, takes so many steps, and closes it. A crash may end this at any point.
    // Returns: whether all was right.
    async::Task<bool> live(env::Env* env, int steps);

    // The first thing that was wrong; empty: nothing.
    [[nodiscard]] const std::string& fault() const { return fault_; }
    [[nodiscard]] std::uint64_t load_count() const { return load_count_; }
    // Of rows that were overwritten in place.
    [[nodiscard]] std::uint64_t overwrite_count() const { return overwrite_count_; }

private:
    [[nodiscard]] bool is_sound() const { return fault_.empty(); }
    using Rows = std::map<Bytes, Bytes, std::less<>>;
    using Tables = std::array<Rows, kTableCount>;
    using Value = std::optional<Bytes>;

    // With a value it is a put, and otherwise it erases from `key` to `to`.
    struct Write {
        Table table = Table::kCurrent;
        Bytes key;
        Bytes to;
        Value value;
    };
    // What a key has held since a load of it began.
    struct Watch {
        Bytes key;
        std::set<Value> values;
    };
    struct Life {
        env::Env& env;
        std::unique_ptr<Engine> engine;
        std::unique_ptr<PointReader> reader;
        async::Gate probes;
        bool is_in_batch = false;
    };

    void expect(bool holds, const std::string& what);
    void expect_passing(const Status& status, const char* what);
    [[nodiscard]] Table any_table();
    [[nodiscard]] Bytes any_key();
    [[nodiscard]] static Value value_in(const Tables& tables, Table table, ByteView key);
    void note(const Write& write);
    void go_back_to(Index applied);

    async::Task<void> step(Life* life);
    async::Task<void> replace_fetched(Life* life);
    void write(Life& life, Table table, Bytes key);
    Bytes find_and_replace(Life& life, const Bytes& key, std::size_t old_size);
    async::Task<void> commit(Life* life);
    void find(Life& life, Table table, const Bytes& key);
    void find_run(Life& life);
    async::Task<void> prefetch_range(Life* life);
    void start_probe(Life& life);
    async::Task<void> load(Life* life, Bytes key);
    async::Task<void> prefetch(Life* life);
    async::Task<void> persist(Life* life);
    async::Task<void> read_view(Life* life);
    async::Task<void> read_snapshot(Life* life);
    [[nodiscard]] static std::string walk(View& view, const Tables& tables, std::uint64_t seed);

    Random random_;
    EngineOptions options_;
    std::uint64_t budget_bytes_;
    std::vector<Write> writes_;
    std::vector<std::size_t> write_counts_{0};  // by applied index
    Tables tables_;
    Index durable_;
    std::vector<std::weak_ptr<Watch>> watches_;
    std::uint64_t value_count_ = 0;
    std::uint64_t load_count_ = 0;
    std::uint64_t overwrite_count_ = 0;
    std::string fault_;
};

}  // namespace kvstore::storage::tiered
