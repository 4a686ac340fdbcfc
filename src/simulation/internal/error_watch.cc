#include "simulation/internal/error_watch.h"

#include <algorithm>
#include <cstdio>
#include <string_view>
#include <utility>

namespace kvstore::simulation::internal {
namespace {

// A sink is a plain function.
struct Heard {
    bool is_shown = false;  // also on stderr, as without a watch
    std::string expected;
    std::string first;
};

Heard& heard() {
    static Heard instance;
    return instance;
}

void listen(LogLevel level, std::string_view line) {
    const bool is_expected = !heard().expected.empty() && line.contains(heard().expected);
    if (level == LogLevel::kError && !is_expected && heard().first.empty()) {
        heard().first = line;
    }
    // Of a process that ends these are the last words.
    if (heard().is_shown || line.contains("assertion failed")) {
        (void)std::fwrite(line.data(), 1, line.size(), stderr);
        (void)std::fputc('\n', stderr);
    }
}

}  // namespace

ErrorWatch::ErrorWatch(std::string expected) : level_(log_level()) {
    heard() = {.is_shown = level_ != LogLevel::kOff, .expected = std::move(expected), .first = {}};
    set_log_level(std::min(level_, LogLevel::kError));
    set_log_sink(&listen);
}

ErrorWatch::~ErrorWatch() {
    set_log_sink(/*sink=*/nullptr);
    set_log_level(level_);
}

std::string ErrorWatch::take() {
    return std::exchange(heard().first, {});
}

}  // namespace kvstore::simulation::internal
