// Random pipelines over databases of several shards, beside the same commands asked one by one:
// each command sees all writes before it and none behind it, so both are told the same.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "frontend/resp/planted_bugs.h"
#include "frontend/resp/testing/resp_fixture.h"

namespace kvstore::resp {
namespace {

using Words = std::vector<std::string>;

// KVSTORE_SEED repeats one seed, or begins with it.
constexpr std::uint64_t kSeeds = 60;
constexpr std::size_t kCommands = 40;

// Database 0 has one shard, 1 has four and 2 has two.
class Store : public NewestRespFixture {
public:
    Store() {
        make("redis/1", {"g", "n", "t"});
        make("redis/2", {"m"});
        wait_for_shard_levels();
    }
    std::string ask(std::string_view bytes) { return client_->ask(bytes); }
    // Bytes that come in two parts, a moment between them.
    std::string ask_in_parts(std::string_view bytes, std::size_t first, Duration pause) {
        client_->send(bytes.substr(0, first));
        world_.run_for(pause);
        return client_->ask(bytes.substr(first));
    }

private:
    void TestBody() override {}
    void make(const std::string& name, std::vector<Bytes> split_at) {
        kv::KeyspaceOptions options;
        options.engine = replication::EngineKind::kMemory;
        const auto made = world_.block_on(
            machine_, kv_->catalog().create({}, name, options, std::move(split_at)));
        KVSTORE_ASSERT(made.ok());
    }
};

// Commands over a few keys, so that they meet.
class Script {
public:
    explicit Script(std::uint64_t seed) : random_(seed) {
        add({"SELECT", "1"});
        while (commands.size() < kCommands) {
            add_next();
        }
    }

    std::vector<std::string> commands;  // encoded

private:
    void add(const Words& words) { commands.push_back(TestClient::encode(words)); }

    // Two of each shard of database 1.
    std::string key() {
        static constexpr std::string_view kKeys[] = {"a", "b", "h", "i", "o", "p", "v", "w"};
        return std::string(kKeys[random_.below(std::size(kKeys))]);
    }
    std::string number() { return std::to_string(random_.below(1000)); }

    void add_next() {
        switch (random_.below(28)) {
            case 0: add({"MGET", "a", "b", "h", "i", "o", "p", "v", "w"}); break;
            case 1: add({"EXISTS", "a", "h", "o", "v"}); break;
            case 2: add({"DBSIZE"}); break;
            case 3: add({"KEYS", "*"}); break;
            case 4: add({"SELECT", std::to_string(random_.below(3))}); break;
            case 5: add({"RESET"}); break;
            case 6: add({"DEL", key()}); break;
            case 7: add({"COPY", key(), key(), "DB", std::to_string(random_.below(3))}); break;
            case 8: add({"INFO", "keyspace"}); break;
            case 9:
            case 10: add_transaction(); break;
            case 11:
            case 12: add({"INCR", key()}); break;
            case 13:
                if (random_.chance(1, 4)) {
                    add({"FLUSHDB"});
                }
                break;
            case 14: add({"WATCH", key()}); break;
            case 15: add({"MSET", key(), number(), key(), number()}); break;
            case 16: add({"RENAME", key(), key()}); break;
            case 17: add({"CLIENT", "REQUEST", std::to_string(commands.size())}); break;
            default:
                add(random_.chance(1, 2) ? Words{"SET", key(), number()} : Words{"GET", key()});
        }
    }

    // Mostly within one shard.
    void add_transaction() {
        const std::string one = key();
        add({"MULTI"});
        for (std::uint64_t i = random_.below(4); i > 0; --i) {
            switch (random_.below(7)) {
                case 0: add({"DBSIZE"}); break;
                case 1: add({"KEYS", "*"}); break;
                case 2: add({"INCR", one}); break;
                case 3: add({"GET", one}); break;
                case 4: add({"COPY", one, key(), "DB", "0"}); break;
                case 5: add({"INCR", key()}); break;
                default: add({"SET", one, number()});
            }
        }
        add({"EXEC"});
    }

    Random random_;
};

// Returns: whether a pipeline was answered like its commands one by one.
bool is_answered_in_order(std::uint64_t seed) {
    const Script script(seed);
    Store one_by_one;
    std::string expected;
    std::string bytes;
    for (const std::string& command : script.commands) {
        expected += one_by_one.ask(command);
        bytes += command;
    }
    Random random(seed);
    const std::size_t cut = random.below(bytes.size());
    const Duration pause = std::chrono::microseconds(random.below(200));
    Store pipelined;
    return pipelined.ask_in_parts(bytes, cut, pause) == expected;
}

TEST(RespPipeline, IsAnsweredLikeItsCommandsOneByOne) {
    const char* const text = std::getenv("KVSTORE_SEED");
    const std::uint64_t first = text != nullptr ? std::stoull(text) : 1;
    for (std::uint64_t seed = first; seed < first + kSeeds; ++seed) {
        ASSERT_TRUE(is_answered_in_order(seed)) << "KVSTORE_SEED=" << seed;
    }
}

#ifdef KVSTORE_PLANTED_BUGS
TEST(RespPipeline, ShowsAReadThatSeesAWriteBehindIt) {
    const ScopedPlantedBug planted(bugs::kRespWritesOvertakeReads);
    std::uint64_t seed = 1;
    while (seed <= 10 * kSeeds && is_answered_in_order(seed)) {
        ++seed;
    }
    EXPECT_LE(seed, 10 * kSeeds);
}
#endif

}  // namespace
}  // namespace kvstore::resp
