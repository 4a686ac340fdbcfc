// The subcommands of CLIENT for caches in clients.
#pragma once

#include <cstdint>

#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"

namespace kvstore::resp {

Outcome client_tracking(Call& call);
Outcome client_caching(Call& call);
Outcome client_getredir(Call& call);
Outcome client_trackinginfo(Call& call);

// The id of the connection that gets its invalidations; 0: it does itself; -1: tracking is off.
[[nodiscard]] std::int64_t redirect_of(const Session& session);

}  // namespace kvstore::resp
