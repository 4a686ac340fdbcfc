// The hand-written commands that administer a cluster.
#pragma once

#include "cli/client/client_command.h"

namespace kvstore::cli {

[[nodiscard]] Commands keyspace_commands();  // also status and save
[[nodiscard]] Commands ring_commands();      // ring, hints, repair
[[nodiscard]] Commands cluster_commands();   // cluster, member, node, shard, move-leader
[[nodiscard]] Commands endpoint_commands();
[[nodiscard]] Commands security_commands();  // also audit
[[nodiscard]] Commands user_commands();      // user, role, key
[[nodiscard]] Commands cert_commands();
[[nodiscard]] Commands backup_commands();  // also save-to-file and load-from-file
[[nodiscard]] Commands erase_commands();
[[nodiscard]] Commands feed_commands();
[[nodiscard]] Commands link_commands();  // also site
[[nodiscard]] Commands doctor_commands();
[[nodiscard]] Commands tune_commands();
[[nodiscard]] Commands activity_commands();  // hot-keys, big-keys, slow-requests
[[nodiscard]] Commands debug_commands();

// The handler of `node invite`, which is defined with the other certificate commands.
CommandTask invite_node(ClientSession* session);

}  // namespace kvstore::cli
