#include "admin/monitor/checkup.h"

#include "base/text/ascii.h"

namespace kvstore::admin {

double NodeCheckup::metric(std::string_view series) const {
    const auto found = metrics.find(series);
    return found != metrics.end() ? found->second : 0;
}

std::vector<ReadyLine> split_readiness(std::string_view text) {
    std::vector<ReadyLine> lines;
    while (!text.empty()) {
        const std::string_view line = take_until(text, '\n');
        const std::size_t blank = line.find(' ', 3);
        if (blank != std::string_view::npos && line[0] == '[' && line[2] == ']') {
            lines.push_back({.mark = line[1],
                             .check = line.substr(3, blank - 3),
                             .detail = line.substr(blank + 1)});
        }
    }
    return lines;
}

}  // namespace kvstore::admin
