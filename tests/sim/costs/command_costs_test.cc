// A command costs what it changes or returns. Each case of cases.txt runs on data of two sizes.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "cost_cases.h"
#include "cost_meter.h"
#include "frontend/resp/commands/family.h"

namespace kvstore::storm {
namespace {

constexpr std::size_t kSmallSize = 10'000;
constexpr std::size_t kLargeSize = 10 * kSmallSize;

CostCases all_cases() {
    return read_cost_cases(KVSTORE_MODULE_DIR "/costs/cases.txt");
}

CostPipeline measured_commands(const CostCase& each) {
    return expand_cost_line(each.line, {.size = kFillRounds}).measured;
}

TEST(CommandCosts, EveryCommandAndSubcommandHasACase) {
    std::set<std::string> measured;
    for (const CostCase& each : all_cases().cases) {
        for (const CostCommand& command : measured_commands(each)) {
            const std::string name = redis::lower_case(command.words[0]);
            measured.insert(name);
            measured.insert(name + " " +
                            redis::lower_case(command.words.size() > 1 ? command.words[1] : ""));
        }
    }

    for (const redis::CommandSpec& spec : resp::command_table().all()) {
        const std::string name(spec.name);
        EXPECT_TRUE(measured.contains(name)) << "add " << name << " to tests/sim/costs/cases.txt";
        for (const redis::Subcommand& subcommand : spec.subcommands) {
            const std::string both = name + " " + std::string(subcommand.name);
            EXPECT_TRUE(subcommand.name == "help" || measured.contains(both))
                << "add " << both << " to tests/sim/costs/cases.txt";
        }
    }
}

// Debug assertions and sanitizers do work of their own.
#ifndef KVSTORE_DEBUG_ASSERTS

// The cost at the large size may be a multiple of that at the small size, plus the slack.
constexpr std::uint64_t kConstantFactor = 2;  // a tree may have one more level
constexpr std::uint64_t kGrowingFactor = 25;  // a quadratic cost would have 100

struct CostBound {
    std::string_view measure;
    std::uint64_t slack = 0;
    // Where the measure may grow, the large size can pass a threshold that the small one does not:
    // a command is logged in stages, or history has to store an old value again.
    std::uint64_t growing_slack = slack;
};

constexpr auto kCostBounds = std::to_array<CostBound>({
    {.measure = "log", .slack = 32U << 10U},
    {.measure = "history", .slack = 32U << 10U, .growing_slack = 64U << 20U},
    {.measure = "frames", .slack = 16},
    {.measure = "memory", .slack = 512U << 10U, .growing_slack = 16U << 20U},
    {.measure = "work", .slack = 4'000},
});
// A command that reads much may fill its workspace's cache of pages.
constexpr std::uint64_t kPageCacheBytes = 3U << 20U;
// About 100 ms of CPU time, whatever the case costs at the small size.
constexpr std::uint64_t kTurnWorkMax = 1'250'000;

// Cheap cases run three times, and the lowest cost counts. That excludes a run that splits a page,
// begins a file or meets a timer.
std::vector<Cost> measure_cases(const CostCases& all, std::size_t size) {
    constexpr std::uint64_t kCheapWorkMax = 1'000'000;
    CostMeter meter(size, all.fill);
    std::vector<Cost> costs;
    for (const CostCase& each : all.cases) {
        Cost lowest = meter.measure(each.line);
        const bool is_cheap = each.growing.empty() && lowest.at("work") < kCheapWorkMax;
        for (int run = 1; is_cheap && run < 3; ++run) {
            for (const auto& [measure, count] : meter.measure(each.line)) {
                lowest[measure] = std::min(lowest[measure], count);
            }
        }
        costs.push_back(lowest);
    }
    for (const std::string& reply : meter.wrong_replies()) {
        ADD_FAILURE() << "at the size " << size << ", " << reply;
    }
    return costs;
}

std::set<std::string> excesses_of(const CostCase& each, const Cost& small, const Cost& large) {
    std::set<std::string> excesses;
    for (const CostBound& bound : kCostBounds) {
        const std::string measure(bound.measure);
        const bool has_cache = measure == "memory" && each.growing.contains("work");
        const std::uint64_t most = each.growing.contains(measure)
                                       ? (kGrowingFactor * small.at(measure)) + bound.growing_slack
                                       : (kConstantFactor * small.at(measure)) +
                                             (has_cache ? kPageCacheBytes : bound.slack);
        if (large.at(measure) > most) {
            excesses.insert(measure);
        }
    }
    if (!each.growing.contains("turn") && large.at("turn") > kTurnWorkMax) {
        excesses.insert("turn");
    }
    return excesses;
}

std::string describe_costs(const CostCase& each, const Cost& small, const Cost& large) {
    std::string text = each.line + " |";
    for (const auto& [measure, count] : small) {
        text +=
            " " + measure + " " + std::to_string(count) + " " + std::to_string(large.at(measure));
    }
    return text;
}

TEST(CommandCosts, GrowOnlyWhereTheCaseAllowsIt) {
    CostCases all = all_cases();
    const char* const only = std::getenv("KVSTORE_ONLY");
    std::erase_if(all.cases, [only](const CostCase& each) {
        return only != nullptr && !each.line.contains(only);
    });
    const auto known = read_known_excesses(KVSTORE_MODULE_DIR "/costs/known_excesses.txt");

    const std::vector<Cost> small = measure_cases(all, kSmallSize);
    const std::vector<Cost> large = measure_cases(all, kLargeSize);

    for (std::size_t i = 0; i < all.cases.size(); ++i) {
        const std::string text = describe_costs(all.cases[i], small[i], large[i]);
        if (only != nullptr) {
            std::cout << text << '\n';
        }
        const Bytes command = measured_commands(all.cases[i]).front().words[0];
        for (const std::string& measure : excesses_of(all.cases[i], small[i], large[i])) {
            const bool is_known = std::ranges::any_of(known, [&](const KnownExcess& row) {
                return row.measures.contains(measure) && row.commands.contains(command);
            });
            EXPECT_TRUE(is_known) << "too much " << measure << ": " << text;
        }
    }
}

#endif

}  // namespace
}  // namespace kvstore::storm
