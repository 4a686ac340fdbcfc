#include "posix/host_names.h"

#include <algorithm>
#include <array>
#include <fstream>
#include <iterator>
#include <sstream>

#include <unistd.h>

#include "base/text/ascii.h"

namespace kvstore::posix {

std::vector<std::string> loopback_names(std::string_view hosts) {
    std::vector<std::string> names;
    std::istringstream lines{std::string(hosts)};
    for (std::string line; std::getline(lines, line);) {
        std::istringstream words(line.substr(0, line.find('#')));
        std::string address;
        words >> address;
        if (address.starts_with("127.") || address == "::1") {
            std::transform(std::istream_iterator<std::string>(words),
                           std::istream_iterator<std::string>(),
                           std::back_inserter(names),
                           lower_case);
        }
    }
    return names;
}

std::string host_name() {
    std::array<char, 256> name{};
    return ::gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

std::vector<std::string> own_host_names() {
    std::ifstream file("/etc/hosts");
    std::vector<std::string> names =
        loopback_names(std::string(std::istreambuf_iterator<char>(file), {}));
    if (const std::string name = host_name(); !name.empty()) {
        names.push_back(lower_case(name));
    }
    return names;
}

}  // namespace kvstore::posix
