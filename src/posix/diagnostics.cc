#include "posix/diagnostics.h"

#include <chrono>
#include <cstddef>
#include <deque>
#include <mutex>
#include <string_view>

#include <sys/utsname.h>

#include "base/log_setup.h"
#include "base/time.h"

namespace kvstore::posix {
namespace {

struct RecentLines {
    static constexpr std::size_t kCountMax = 1000;

    std::mutex mutex;
    std::deque<std::string> lines;
};

RecentLines& recent_lines() {
    static RecentLines instance;
    return instance;
}

}  // namespace

void keep_recent_log() {
    set_shareable_log_sink([](LogLevel /*level*/, std::string_view line) {
        RecentLines& recent = recent_lines();
        const std::lock_guard lock(recent.mutex);
        recent.lines.emplace_back(line) += '\n';
        if (recent.lines.size() > RecentLines::kCountMax) {
            recent.lines.pop_front();
        }
    });
}

std::string recent_log() {
    RecentLines& recent = recent_lines();
    const std::lock_guard lock(recent.mutex);
    std::string text;
    for (const std::string& line : recent.lines) {
        text += line;
    }
    return text;
}

std::string kernel_name() {
    utsname system{};
    if (::uname(&system) != 0) {
        return {};
    }
    return std::string(system.sysname) + " " + system.release + " " + system.machine;
}

std::uint64_t unix_nanoseconds() {
    const Duration since = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(since.count());
}

}  // namespace kvstore::posix
