// What a node reports to Sentinel clients.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "env/network.h"

namespace kvstore::resp {

struct SentinelView {
    struct Node {
        std::string id;  // 40 hexadecimal digits
        env::Address address;
        bool is_down = false;
    };

    std::string own_id{};
    // With its Redis address. Clients call it the master.
    std::optional<Node> entry{};
    std::string why_no_entry{};
    // The other nodes with a Sentinel port, with the addresses of those ports.
    std::vector<Node> others{};
};

}  // namespace kvstore::resp
