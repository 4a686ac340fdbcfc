// What the clients of a run were told, judged by all checkers of histories.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/time.h"
#include "history/checks/answers.h"
#include "history/operation.h"
#include "simulation/internal/plan.h"

namespace kvstore::simulation::internal {

struct Circumstances {
    MonotonicTime begin;  // of the run: times are told from then on
    Duration staleness_max{};
    // What is not answered in time, comes late, or stays behind is excused by these alone.
    std::vector<history::Fault> faults;
};

struct Judgement {
    // With what shows it, for people; empty: every promise held that could be decided.
    std::string violation;
    std::uint64_t keys_undecided = 0;
};

// How soon an operation is answered while nothing is wrong.
inline constexpr Duration kAnswerMax = std::chrono::seconds(2);

[[nodiscard]] Judgement judge_history(history::History history,
                                      const Plan& plan,
                                      const Circumstances& circumstances);

// Returns: why the operations are not linearizable; empty if they are.
[[nodiscard]] std::string judge_registers(const history::History& registers);

}  // namespace kvstore::simulation::internal
