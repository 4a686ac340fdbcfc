// Reads cases.txt and known_excesses.txt, whose first lines describe their formats.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "base/bytes.h"

namespace kvstore::storm {

struct CostCommand {
    std::vector<Bytes> words;
    bool must_fail = false;
    bool may_be_null = false;
};
using CostPipeline = std::vector<CostCommand>;

struct CostCase {
    std::string line;
    std::set<std::string> growing;  // the measures that may follow the size
};

struct CostCases {
    std::vector<std::string> fill;
    std::vector<CostCase> cases;
};

struct CostScript {
    CostPipeline before;
    CostPipeline measured;
    CostPipeline after;
};

// The values of a line's placeholders.
struct CostScale {
    std::size_t size = 0;          // the elements of each collection
    std::size_t first_repeat = 0;  // where the numbers in brackets begin
    std::size_t run = 0;           // differs in each run of each case
};

struct KnownExcess {
    std::set<std::string> measures;
    std::set<std::string> commands;
};

// A line has a hundredth of the size in its brackets.
inline constexpr std::size_t kFillRounds = 100;

// All three end the program if the text is malformed.
[[nodiscard]] CostCases read_cost_cases(const std::string& path);
[[nodiscard]] CostScript expand_cost_line(std::string line, const CostScale& scale);
[[nodiscard]] std::vector<KnownExcess> read_known_excesses(const std::string& path);

}  // namespace kvstore::storm
