// The argument of --from.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "env/network.h"

namespace kvstore::cli::redis {

struct SourceUrl {
    env::Address address{};
    bool has_tls = false;
    std::string user{};
    std::optional<std::string> password{};
};

// Reads "redis[s]://[[USER]:PASSWORD@]HOST[:PORT]", or "redis[s]://USER@HOST[:PORT]".
// Errors: kInvalidArgument. The message does not quote `text`, which may contain a password.
Result<SourceUrl> parse_source_url(std::string_view text);

}  // namespace kvstore::cli::redis
