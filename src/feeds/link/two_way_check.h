// Searches the range of a two-way link for collections, which the link would make unwritable.
//
// Runs on  The main core.
// Errors   kWrongType that names the first collection. Those of a read, or of the remote site.
#pragma once

#include <optional>

#include "env/worker.h"
#include "feeds/base/shared.h"
#include "feeds/link/remote_site.h"

namespace kvstore::feeds {

// Searches this site for a few seconds, starting at `from`. A one-way link passes at once.
// Returns: where to continue; nullopt at the end of the range.
async::Task<Result<std::optional<Bytes>>> check_strings_from(Shared* shared,
                                                             LinkDefinition link,
                                                             Bytes from);
// The same for the whole range.
async::Task<Status> check_local_strings(Shared* shared, LinkDefinition link, env::Worker* stop);

// Sends kCheck until the remote site has searched its whole range. Version 0.3.0 does not search.
// Returns: the last reply.
async::Task<Result<Reply>> check_remote_site(RemoteSite* remote);

}  // namespace kvstore::feeds
