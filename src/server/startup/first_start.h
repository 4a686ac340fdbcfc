// What a server in a container needs from, and says to, a person who has read no manual.
#pragma once

#include <string>

#include "base/status.h"
#include "server/node/node.h"
#include "server/options.h"

namespace kvstore::server {

// Takes KVSTORE_PASSWORD_FILE or KVSTORE_PASSWORD, if this start secures the cluster.
// `read_secret` returns the password in a file.
// Errors: kInvalidArgument, which names the variable.
Status load_first_password(NodeOptions& config,
                           Result<std::string> (*read_secret)(const std::string& path));

// Reads `resp.password_file`, which also admits clients without TLS, unless
// `security.plain_clients` is given.
// Errors: kInvalidArgument, which names the setting.
Status load_resp_password(NodeOptions& config,
                          Result<std::string> (*read_secret)(const std::string& path));

// Says who may do what, after a start that has secured a single node. Empty after any other.
[[nodiscard]] std::string take_welcome(const NodeOptions& config, Node& node);

// Logs a warning if the data would end with the container.
void warn_of_missing_volume(const std::string& folder);

// Returns: the end of an error message, if this process may not write to `folder`; else nothing.
[[nodiscard]] std::string advise_on_ownership(const std::string& folder);

}  // namespace kvstore::server
