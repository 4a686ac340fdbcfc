#include "cluster_storm.h"

#include <cstdio>
#include <cstdlib>
#include <utility>

#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "simulation/simulation.h"

namespace kvstore::storm {
namespace {

bool holds_in_process(std::uint64_t seed, const SeedRun& run) {
    (void)std::fflush(nullptr);
    const pid_t pid = ::fork();
    if (pid == 0) {
        std::_Exit(run(seed) ? 0 : 1);
    }
    int status = -1;
    // Otherwise a failed fork would pass for a planted bug that was found.
    KVSTORE_ASSERT(pid > 0 && ::waitpid(pid, &status, 0) == pid);
    return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

}  // namespace

SeedRun cluster_run(simulation::Options options) {
    return [options = std::move(options)](std::uint64_t seed) {
        return simulation::run(seed, options).violation.empty();
    };
}

std::optional<std::uint64_t> first_that_fails(std::uint64_t first,
                                              std::uint64_t count,
                                              const SeedRun& run) {
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        if (!holds_in_process(seed, run)) {
            return seed;
        }
    }
    return std::nullopt;
}

}  // namespace kvstore::storm
