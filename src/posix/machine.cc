#include "posix/machine.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <fstream>
#include <limits>
#include <optional>
#include <sstream>
#include <string_view>
#include <tuple>
#include <utility>

#include <arpa/inet.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/parse.h"
#include "posix/internal/control_group.h"

namespace kvstore::posix {
namespace {

Duration duration_of(const timeval& time) {
    return std::chrono::seconds(time.tv_sec) + std::chrono::microseconds(time.tv_usec);
}

// Whose destination is 0.0.0.0 in the table of the kernel; empty: no interface.
std::string default_interface() {
    std::string found;
    std::FILE* file = std::fopen("/proc/net/route", "rb");
    if (file == nullptr) {
        return found;
    }
    std::array<char, 256> line;
    while (found.empty() && std::fgets(line.data(), line.size(), file) != nullptr) {
        const std::string_view text(line.data());
        const std::size_t end = text.find('\t');
        if (end != std::string_view::npos && text.substr(end + 1).starts_with("00000000\t")) {
            found = text.substr(0, end);
        }
    }
    (void)std::fclose(file);
    return found;
}

// Empty: it is of no use to other machines.
std::string usable_number(const sockaddr* address) {
    std::array<char, INET6_ADDRSTRLEN> text{};
    const void* bytes = nullptr;
    if (address->sa_family == AF_INET) {
        const in_addr& four = reinterpret_cast<const sockaddr_in*>(address)->sin_addr;
        constexpr std::uint32_t kLinkLocal = 0xa9fe0000;  // 169.254.0.0/16
        const bool is_link_local = (ntohl(four.s_addr) & 0xffff0000) == kLinkLocal;
        bytes = is_link_local ? nullptr : &four;
    } else if (address->sa_family == AF_INET6) {
        const in6_addr& six = reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr;
        bytes = IN6_IS_ADDR_LINKLOCAL(&six) ? nullptr : &six;
    }
    if (bytes == nullptr ||
        ::inet_ntop(address->sa_family, bytes, text.data(), text.size()) == nullptr) {
        return {};
    }
    return text.data();
}

}  // namespace

std::vector<std::string> own_addresses() {
    ifaddrs* first = nullptr;
    if (::getifaddrs(&first) != 0) {
        return {};
    }
    const std::string main = default_interface();
    std::vector<std::tuple<bool, bool, std::size_t, std::string>> found;
    for (const ifaddrs* at = first; at != nullptr; at = at->ifa_next) {
        const bool is_up = (at->ifa_flags & IFF_UP) != 0 && (at->ifa_flags & IFF_LOOPBACK) == 0;
        std::string number =
            is_up && at->ifa_addr != nullptr ? usable_number(at->ifa_addr) : std::string();
        if (!number.empty()) {
            found.emplace_back(at->ifa_name != main,
                               at->ifa_addr->sa_family != AF_INET,
                               found.size(),
                               std::move(number));
        }
    }
    ::freeifaddrs(first);
    std::ranges::sort(found);
    std::vector<std::string> numbers;
    for (auto& [is_other, is_six, place, number] : found) {
        numbers.push_back(std::move(number));
    }
    return numbers;
}

std::uint64_t usable_memory_bytes() {
    const long pages = ::sysconf(_SC_PHYS_PAGES);
    const long page_size = ::sysconf(_SC_PAGESIZE);
    std::uint64_t bytes = std::numeric_limits<std::uint64_t>::max();
    if (pages > 0 && page_size > 0) {
        bytes = static_cast<std::uint64_t>(pages) * static_cast<std::uint64_t>(page_size);
    }
    bytes = std::min(bytes, find_group_memory_limit("/proc/self").value_or(bytes));
    return bytes == std::numeric_limits<std::uint64_t>::max() ? 0 : bytes;
}

std::uint32_t usable_cpu_count() {
    cpu_set_t allowed;
    // The call fails on a machine with more CPUs than the set holds.
    const long count = ::sched_getaffinity(0, sizeof(allowed), &allowed) == 0
                           ? CPU_COUNT(&allowed)
                           : ::sysconf(_SC_NPROCESSORS_ONLN);
    auto cpus = static_cast<double>(count);
    cpus = std::min(cpus, find_group_cpu_limit("/proc/self").value_or(cpus));
    return static_cast<std::uint32_t>(std::max(cpus, 1.0));
}

// The file begins with a line "cpu" of sums, and a line "cpuN" for each CPU. Their second number is
// the time of low-priority processes, the fourth is idle time, and the fifth is idle time while a
// process waited for a disk.
std::optional<Duration> find_idle_cpu_time(const char* stat_path) {
    cpu_set_t allowed;
    if (::sched_getaffinity(0, sizeof(allowed), &allowed) != 0) {
        return std::nullopt;
    }
    std::ifstream file(stat_path);
    const bool outranks_others = ::getpriority(PRIO_PROCESS, 0) <= 0;
    std::int64_t ticks = 0;
    int count = 0;
    for (std::string line; std::getline(file, line) && line.starts_with("cpu");) {
        std::istringstream words(line);
        std::string name;
        std::array<std::int64_t, 5> times{};
        words >> name >> times[0] >> times[1] >> times[2] >> times[3] >> times[4];
        const std::optional<std::uint64_t> cpu = parse_uint64(std::string_view(name).substr(3));
        if (words && cpu && *cpu < CPU_SETSIZE && CPU_ISSET(*cpu, &allowed)) {
            ticks += (outranks_others ? times[1] : 0) + times[3] + times[4];
            ++count;
        }
    }
    // Some container runtimes report only zeros, and some renumber the CPUs.
    const Duration tick = Duration(std::chrono::seconds(1)) / ::sysconf(_SC_CLK_TCK);
    return ticks > 0 && count == CPU_COUNT(&allowed) ? std::optional(ticks * tick) : std::nullopt;
}

env::ProcessUsage process_usage() {
    static const std::uint64_t kLimitBytes = usable_memory_bytes();
    env::ProcessUsage used;
    used.limit_bytes = kLimitBytes;
    rusage usage = {};
    if (::getrusage(RUSAGE_SELF, &usage) == 0) {
        used.user_time = duration_of(usage.ru_utime);
        used.system_time = duration_of(usage.ru_stime);
        used.peak_resident_bytes = static_cast<std::uint64_t>(usage.ru_maxrss) << 10U;
    }
    // Pages: all of them, then those in memory.
    std::FILE* file = std::fopen("/proc/self/statm", "rb");
    if (file != nullptr) {
        std::array<char, 128> text;
        const std::size_t size = std::fread(text.data(), 1, text.size(), file);
        (void)std::fclose(file);
        std::string_view pages(text.data(), size);
        pages.remove_prefix(std::min(pages.find(' '), pages.size() - 1) + 1);
        const auto resident = parse_uint64(pages.substr(0, pages.find(' ')));
        used.resident_bytes =
            resident.value_or(0) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
    }
    return used;
}

std::uint64_t raise_open_files_limit() {
    rlimit limit = {};
    if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return UINT64_MAX;
    }
    const rlimit most = {.rlim_cur = limit.rlim_max, .rlim_max = limit.rlim_max};
    return ::setrlimit(RLIMIT_NOFILE, &most) == 0 ? most.rlim_cur : limit.rlim_cur;
}

void make_room_for_descriptors(std::uint64_t count) {
    constexpr std::uint64_t kCountMax = 32768;  // 256 KiB of the kernel's memory
    const int last =
        ::fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, static_cast<int>(std::min(count, kCountMax)) - 1);
    if (last >= 0) {
        ::close(last);
    }
}

}  // namespace kvstore::posix
