// What the nodes of a cluster report about themselves, as the input of a diagnosis.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <boost/json/object.hpp>

#include "base/status.h"
#include "env/network.h"
#include "metrics/registry.h"

namespace kvstore::admin {

// A part that the node did not give is empty.
struct NodeCheckup {
    std::string name;  // its address while no name is known
    env::Address address{};
    Status trouble{};  // why status or metrics are missing
    std::string readiness{};
    boost::json::object status{};
    kvstore::metrics::Samples metrics{};
    std::string metrics_text{};  // only of a node that was asked over HTTP

    // `series` is a name with its labels, as /metrics prints it. Returns: 0 if it is absent.
    [[nodiscard]] double metric(std::string_view series) const;
};

// One line of /readyz?verbose. Views of that text.
struct ReadyLine {
    char mark = '+';  // '!': a warning; '-': not ready
    std::string_view check;
    std::string_view detail;  // may name a key
};
[[nodiscard]] std::vector<ReadyLine> split_readiness(std::string_view text);

struct Checkup {
    std::vector<NodeCheckup> nodes;
    Result<boost::json::object> members = Status(Code::kUnavailable, "no node lists the members");
};

}  // namespace kvstore::admin
