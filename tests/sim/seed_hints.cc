#include "seed_hints.h"

#include <algorithm>
#include <fstream>
#include <map>

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "give_up.h"

namespace kvstore::storm {
namespace {

using Hints = std::map<std::string, std::uint64_t>;

class FileLock {
public:
    explicit FileLock(const std::string& path) : file_(::open(path.c_str(), O_RDONLY | O_CLOEXEC)) {
        if (file_ < 0 || ::flock(file_, LOCK_EX) != 0) {
            give_up("cannot open " + path + "; run the test in the root of the clone");
        }
    }
    FileLock(const FileLock&) = delete;
    FileLock& operator=(const FileLock&) = delete;
    ~FileLock() { ::close(file_); }

private:
    int file_;
};

Hints read_hints(const std::string& path) {
    Hints hints;
    std::ifstream file(path);
    for (std::string name; file >> name;) {
        if (!(file >> hints[name])) {
            give_up((path + ": a seed must follow ").append(name));
        }
    }
    return hints;
}

}  // namespace

std::uint64_t read_seed_hint(const std::string& path, const std::string& name) {
    const FileLock lock(path);
    return std::max<std::uint64_t>(read_hints(path)[name], 1);
}

void write_seed_hint(const std::string& path, const std::string& name, std::uint64_t seed) {
    const FileLock lock(path);
    Hints hints = read_hints(path);
    hints[name] = seed;
    std::ofstream file(path);
    for (const auto& [each, its_seed] : hints) {
        file << each << ' ' << its_seed << '\n';
    }
    if (!file.flush()) {
        give_up("cannot write " + path);
    }
}

}  // namespace kvstore::storm
