#include "posix/internal/control_group.h"

#include <algorithm>
#include <fstream>
#include <sstream>
#include <string_view>
#include <vector>

#include "base/parse.h"
#include "base/text/ascii.h"

namespace kvstore::posix {
namespace {

// Where a hierarchy is mounted, and which of its groups is seen there.
struct Mount {
    bool is_second_version = false;
    std::string root;
    std::string point;
};

bool has_word(std::string_view list, std::string_view word) {
    while (!list.empty()) {
        if (take_until(list, ',') == word) {
            return true;
        }
    }
    return false;
}

// A line of `mountinfo`: "36 35 98:0 /root /point options [tags] - type source options".
std::optional<Mount> parse_mount(const std::string& line, std::string_view controller) {
    std::istringstream words(line);
    std::string skipped;
    Mount mount;
    words >> skipped >> skipped >> skipped >> mount.root >> mount.point;
    while (words >> skipped && skipped != "-") {
    }
    std::string type;
    std::string source;
    std::string options;
    words >> type >> source >> options;
    mount.is_second_version = type == "cgroup2";
    if (mount.is_second_version || (type == "cgroup" && has_word(options, controller))) {
        return mount;
    }
    return std::nullopt;
}

std::vector<Mount> read_mounts(const std::string& process_folder, std::string_view controller) {
    std::vector<Mount> mounts;
    std::ifstream file(process_folder + "/mountinfo");
    for (std::string line; std::getline(file, line);) {
        if (auto mount = parse_mount(line, controller)) {
            mounts.push_back(*std::move(mount));
        }
    }
    return mounts;
}

// The group of the process in a hierarchy, from lines such as "0::/system.slice/kvstore.service"
// and "7:memory:/docker/4f2a".
std::string read_group(const std::string& process_folder,
                       const Mount& mount,
                       std::string_view controller) {
    std::ifstream file(process_folder + "/cgroup");
    for (std::string line; std::getline(file, line);) {
        const std::size_t first = line.find(':');
        const std::size_t second = line.find(':', first + 1);
        if (first == std::string::npos || second == std::string::npos) {
            continue;
        }
        const std::string_view controllers =
            std::string_view(line).substr(first + 1, second - first - 1);
        if (mount.is_second_version ? line.starts_with("0::") : has_word(controllers, controller)) {
            return line.substr(second + 1);
        }
    }
    return "/";
}

// A group without a limit says "max", or a number beyond all memory.
std::optional<std::uint64_t> read_limit(const std::string& path) {
    std::ifstream file(path);
    std::string text;
    file >> text;
    return parse_uint64(text);
}

// The way from the mount to the group; empty where the group is not below what is mounted.
std::string path_below(const Mount& mount, const std::string& group) {
    const std::string root = mount.root == "/" ? "" : mount.root;
    const bool is_below = group.starts_with(root + "/") && !group.contains("/..");
    return is_below && group != "/" ? group.substr(root.size()) : "";
}

// The least that `read` finds in the folder of the process's group and in those around it.
template <typename T>
std::optional<T> find_least(const std::string& process_folder,
                            std::string_view controller,
                            std::optional<T> (*read)(const Mount&, const std::string& folder)) {
    std::optional<T> least;
    for (const Mount& mount : read_mounts(process_folder, controller)) {
        std::string below = path_below(mount, read_group(process_folder, mount, controller));
        for (;;) {
            if (const std::optional<T> limit = read(mount, mount.point + below)) {
                least = std::min(least.value_or(*limit), *limit);
            }
            if (below.empty()) {
                break;
            }
            below.resize(below.rfind('/'));
        }
    }
    return least;
}

std::optional<std::uint64_t> read_memory_limit(const Mount& mount, const std::string& folder) {
    return read_limit(folder +
                      (mount.is_second_version ? "/memory.max" : "/memory.limit_in_bytes"));
}

// A quota and its period, both in microseconds. Without a limit the quota is "max" or -1.
std::optional<double> read_cpu_limit(const Mount& mount, const std::string& folder) {
    std::string quota;
    std::string period;
    if (mount.is_second_version) {
        std::ifstream(folder + "/cpu.max") >> quota >> period;
    } else {
        std::ifstream(folder + "/cpu.cfs_quota_us") >> quota;
        std::ifstream(folder + "/cpu.cfs_period_us") >> period;
    }
    const std::uint64_t quota_us = parse_uint64(quota).value_or(0);
    const std::uint64_t period_us = parse_uint64(period).value_or(0);
    if (quota_us == 0 || period_us == 0) {
        return std::nullopt;
    }
    return static_cast<double>(quota_us) / static_cast<double>(period_us);
}

}  // namespace

std::optional<std::uint64_t> find_group_memory_limit(const std::string& process_folder) {
    return find_least(process_folder, "memory", read_memory_limit);
}

std::optional<double> find_group_cpu_limit(const std::string& process_folder) {
    return find_least(process_folder, "cpu", read_cpu_limit);
}

}  // namespace kvstore::posix
