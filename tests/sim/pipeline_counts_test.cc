// The log syncs, traffic between nodes and posts between cores of a pipeline must not rise.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "pipeline_meter.h"
#include "stored_numbers.h"

namespace kvstore::storm {
namespace {

constexpr std::size_t kFewKeys = 2 * PipelineMeter::kShards;
constexpr std::size_t kManyKeys = 10 * kFewKeys;

void add_command(CheckedPipeline& pipeline, const std::vector<Bytes>& words, const Bytes& reply) {
    pipeline.commands.push_back(words);
    pipeline.expected.push_back(reply);
}

// Each string and field holds its own key.
CheckedPipeline initial_writes() {
    const Bytes too_large_for_a_header(3'000, '.');
    CheckedPipeline writes;
    for (std::size_t i = 0; i < kManyKeys; ++i) {
        const Bytes key = PipelineMeter::key("k", i);
        add_command(writes, {"SET", key, key}, "OK");
    }
    for (std::size_t i = 0; i < kManyKeys; ++i) {
        const Bytes small = PipelineMeter::key("s", i);
        const Bytes paged = PipelineMeter::key("p", i);
        add_command(writes, {"HSET", small, "f", small}, "1");
        add_command(writes, {"HSET", paged, "f", paged, "g", too_large_for_a_header}, "2");
    }
    return writes;
}

std::map<std::string, CheckedPipeline> read_pipelines(std::size_t keys) {
    constexpr std::size_t kMgetKeys = 8;
    std::map<std::string, CheckedPipeline> all;
    for (std::size_t i = 0; i < keys; ++i) {
        const Bytes key = PipelineMeter::key("k", i);
        const Bytes small = PipelineMeter::key("s", i);
        const Bytes paged = PipelineMeter::key("p", i);
        add_command(all["get"], {"GET", key}, key);
        add_command(all["hget-small"], {"HGET", small, "f"}, small);
        add_command(all["hget-paged"], {"HGET", paged, "f"}, paged);
        for (const auto& [name, width] : {std::pair{"mget-one", keys}, {"mget-many", kMgetKeys}}) {
            if (i % width == 0) {
                add_command(all[name], {"MGET"}, "");
            }
            all[name].commands.back().push_back(key);
            all[name].expected.back() += key;
        }
    }
    return all;
}

std::map<std::string, CheckedPipeline> all_pipelines() {
    std::map<std::string, CheckedPipeline> all = read_pipelines(kFewKeys);
    for (std::size_t i = 0; i < kFewKeys; ++i) {
        const Bytes key = PipelineMeter::key("k", i);
        const Bytes next = PipelineMeter::key("k", i + 1);
        add_command(all["set"], {"SET", key, key}, "OK");
        add_command(all["set-get"], {"SET", key, key}, "OK");
        add_command(all["set-get"], {"GET", next}, next);
        add_command(all["set-publish"], {"SET", key, key}, "OK");
        add_command(all["set-publish"], {"PUBLISH", "channel", key}, "0");
        const Bytes near = PipelineMeter::key("k", 1);
        add_command(all["set-get-one-shard"], {"SET", near, near}, "OK");
        add_command(all["set-get-one-shard"], {"GET", near}, near);
    }
    return all;
}

// Random commands on one shard. Each read expects the last write before it, in every repetition.
CheckedPipeline random_mix(std::size_t shard, Random& random) {
    const Bytes text = PipelineMeter::key("text", shard);
    const Bytes hash = PipelineMeter::key("s", shard);
    Bytes value = "first";
    CheckedPipeline mix;
    add_command(mix, {"SET", text, value}, "OK");
    const std::uint64_t kinds = 2 + random.below(8);
    while (mix.commands.size() < 200) {
        switch (random.below(kinds)) {
            case 0:
                value = std::to_string(random.next());
                add_command(mix, {"SET", text, value}, "OK");
                break;
            case 1: add_command(mix, {"GET", text}, value); break;
            case 2: add_command(mix, {"PUBLISH", "channel", value}, "0"); break;
            case 3: add_command(mix, {"MGET", text, text}, value + value); break;
            case 4: add_command(mix, {"EXISTS", text, hash}, "2"); break;
            case 5: add_command(mix, {"HGET", hash, "f"}, hash); break;
            case 6: add_command(mix, {"HSET", hash, "f", hash}, "0"); break;
            case 7:
                add_command(mix, {"EVAL", "return redis.call('get', KEYS[1])", "1", text}, value);
                break;
            default:
                add_command(mix, {"MULTI"}, "OK");
                add_command(mix, {"GETSET", text, value}, "QUEUED");
                add_command(mix, {"EXEC"}, value);
        }
    }
    return mix;
}

// Returns: the counts by names such as "3-nodes/get/calls".
WorkCounts measure_all_pipelines(std::uint32_t nodes, std::uint64_t seed) {
    PipelineMeter meter(nodes, seed);
    meter.send(initial_writes());
    WorkCounts all;
    for (const auto& [name, pipeline] : all_pipelines()) {
        const std::string prefix = std::to_string(nodes) + "-nodes/" + name + "/";
        for (const auto& [kind, count] : meter.measure(pipeline)) {
            all[prefix + kind] = count;
        }
    }
    return all;
}

class PipelineCounts : public testing::TestWithParam<std::uint32_t> {};

TEST_P(PipelineCounts, DoNotRise) {
    const std::string path = KVSTORE_MODULE_DIR "/pipeline_counts.txt";

    for (const auto& [name, count] : measure_all_pipelines(GetParam(), /*seed=*/1)) {
        if (std::getenv("KVSTORE_REWRITE") != nullptr) {
            write_stored_number(path, name, count);
        }
        const std::uint64_t stored = read_stored_number(path, name);
        EXPECT_LE(count, stored) << name
                                 << " has risen; if that is intended, run ./dev test sim_cluster "
                                    "'*PipelineCounts*' --rewrite";
        EXPECT_GE(2 * count, stored)
            << name
            << " is below half; store it with ./dev test sim_cluster '*PipelineCounts*' --rewrite";
    }
}

// Another seed moves all timers and elections, as an unrelated change does.
TEST_P(PipelineCounts, DoNotDependOnTheSeed) {
    EXPECT_EQ(measure_all_pipelines(GetParam(), /*seed=*/2),
              measure_all_pipelines(GetParam(), /*seed=*/3));
}

TEST_P(PipelineCounts, OfReadsDoNotGrowWithTenTimesTheKeys) {
    PipelineMeter meter(GetParam(), /*seed=*/1);
    meter.send(initial_writes());
    const auto large = read_pipelines(kManyKeys);

    for (const auto& [name, small] : read_pipelines(kFewKeys)) {
        const WorkCounts few = meter.measure(small);
        for (const auto& [kind, count] : meter.measure(large.at(name))) {
            EXPECT_LE(count, few.at(kind)) << kind << " of " << name;
        }
    }
}

// The first node leads some of these shards, follows others, and with five nodes lacks some.
TEST_P(PipelineCounts, OfRandomMixesOnOneShardHaveFewSyncs) {
    constexpr std::uint64_t kReplicas = 3;
    constexpr std::uint64_t kSyncsMax = 8;
    PipelineMeter meter(GetParam(), /*seed=*/1);
    meter.send(initial_writes());
    Random random(GetParam());

    for (std::size_t shard = 0; shard < PipelineMeter::kShards; ++shard) {
        EXPECT_LE(meter.measure(random_mix(shard, random)).at("syncs"), kReplicas * kSyncsMax)
            << shard;
    }
}

INSTANTIATE_TEST_SUITE_P(Nodes,
                         PipelineCounts,
                         testing::Values(3U, 5U),
                         testing::PrintToStringParamName());

}  // namespace
}  // namespace kvstore::storm
