// Decides what the copy of a two-way link's rejoin does to a key of the owner.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "feeds/link/protocol.h"
#include "feeds/read/key_states.h"

namespace kvstore::feeds {

struct RejoinedKey {
    const KeyState& state;         // with its value if the link takes local keys
    const LinkRow* row = nullptr;  // of the copy; null: the remote site has nothing
    const std::string& site;
    std::uint64_t now_ms = 0;
};

// Returns: a write of this site, which is merged instead of the copy's row and so reaches all
//          sites. Nullopt: the row, if there is one, is merged as it is.
[[nodiscard]] std::optional<LinkRow> plan_two_way_rejoin(const LinkRecord& link,
                                                         const RejoinedKey& key);

}  // namespace kvstore::feeds
