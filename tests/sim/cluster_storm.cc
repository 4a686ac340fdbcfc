#include "cluster_storm.h"

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>

#include <sys/wait.h>
#include <unistd.h>

#include "give_up.h"
#include "simulation/simulation.h"

namespace kvstore::storm {
namespace {

// Not 1, with which the sanitizers exit.
constexpr int kViolationCode = 10;

bool holds_in_process(std::uint64_t seed, SeedRun& run, Crash crash) {
    (void)std::fflush(nullptr);
    const pid_t pid = ::fork();
    if (pid == 0) {
        std::_Exit(run(seed) ? 0 : kViolationCode);
    }
    int status = -1;
    if (pid < 0 || ::waitpid(pid, &status, 0) != pid) {
        give_up("cannot start a process for seed " + std::to_string(seed));
    }
    const bool is_violation = WIFEXITED(status)
                                  ? WEXITSTATUS(status) == kViolationCode
                                  : crash == Crash::kIsViolation && WTERMSIG(status) != SIGKILL;
    // A sanitizer's report or a lack of memory must not pass for a planted bug that was found.
    if (status != 0 && !is_violation) {
        give_up("seed " + std::to_string(seed) + " ended with the wait status " +
                std::to_string(status));
    }
    return !is_violation;
}

}  // namespace

SeedRun cluster_run(simulation::Options options) {
    return [options = std::move(options)](std::uint64_t seed) {
        return simulation::run(seed, options).violation.empty();
    };
}

std::optional<std::uint64_t> first_that_fails(std::uint64_t first,
                                              std::uint64_t count,
                                              SeedRun run,
                                              Crash crash) {
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        if (!holds_in_process(seed, run, crash)) {
            return seed;
        }
    }
    return std::nullopt;
}

}  // namespace kvstore::storm
