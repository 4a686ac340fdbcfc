// Errors in the log of a run. Nodes log one where something is broken: a log that failed, a replica
// that is damaged or differs. Without a fault that may have broken it, that is a finding.
#pragma once

#include <string>

#include "base/log.h"

namespace kvstore::simulation::internal {

// Listens to the log of the process while it lives; there is one at a time.
class ErrorWatch {
public:
    // An error that contains `expected` is ignored. Empty: every error counts.
    explicit ErrorWatch(std::string expected = {});
    ErrorWatch(const ErrorWatch&) = delete;
    ErrorWatch& operator=(const ErrorWatch&) = delete;
    ~ErrorWatch();

    // The first one since the last call; empty: there was none.
    static std::string take();

private:
    LogLevel level_;
};

}  // namespace kvstore::simulation::internal
