// What a standby needs besides the keys of its link: functions, tables and the other keyspaces.
#pragma once

#include <string>
#include <vector>

#include "feeds/base/shared.h"
#include "feeds/link/protocol.h"

namespace kvstore::feeds {

// Lists all function libraries, and the tables and indexes of the link's prefix. If the link sends
// a whole keyspace, it also lists the keyspaces that have keys but no link with the same site.
//
// Runs on  The main core.
// Errors:  those of a read.
async::Task<Result<std::vector<InventoryItem>>> take_inventory(Shared* shared,
                                                               const kv::CallContext* caller,
                                                               const LinkRecord* link);

struct InventoryGap {
    InventoryItem::Kind kind{};
    std::string name{};
    bool is_here = false;       // this site lacks it, and not the remote one
    bool is_different = false;  // that site has another of this name
};

// Lists what a site that receives lacks. A copy may have more than its source.
[[nodiscard]] std::vector<InventoryGap> gaps_of(const LinkDefinition& link,
                                                const std::vector<InventoryItem>& own,
                                                const std::vector<InventoryItem>& remote);

}  // namespace kvstore::feeds
