// `--rejoin`: a node that the cluster has removed sets its data aside and joins as a new one.
//
// The node marks its data directory with an empty folder `removing`. The next start moves all
// files into that folder and then renames it to removed-DATE, so it can go on after a crash.
#pragma once

#include <string>
#include <vector>

#include "base/status.h"
#include "posix/log_writer.h"
#include "server/options.h"

namespace kvstore::server {

[[nodiscard]] bool is_marked_as_removed(const std::string& folder);

// For a node that is to go on with its data. Blocks. Requires: the folder is locked.
// Errors: kIoError, also if the folder is half emptied.
Status clear_removal_mark(const std::string& folder);

// Empties a marked data directory, and keeps one that was ever emptied from founding. Blocks.
// Errors: kConflict: a server runs on it. kInvalidArgument: it is half emptied, and `rejoin` is
//         off. Those of the disk.
Status set_removed_data_aside(NodeOptions& config);

// Sets `config.on_removed`. A node that was removed before its start replaces its process by
// `kvstore server` with `arguments`. One that is removed while it runs stays out, or no
// decommission would last. Requires: `writer` outlives the node.
void rejoin_when_removed(NodeOptions& config,
                         std::vector<std::string> arguments,
                         posix::LogWriter& writer);

}  // namespace kvstore::server
