// Starts a node's Warden from its settings and its data directory.
#pragma once

#include <memory>

#include "async/task.h"
#include "kv/warden.h"
#include "server/config.h"

namespace kvstore::server {

// `config` outlives the Warden. `http` is where the node listens.
// Errors: kCorruption: the saved rules are damaged or gone, so that the node might open; kIoError.
async::Task<Result<std::unique_ptr<kv::Warden>>> start_warden(kv::Kv* kv,
                                                              const Config* config,
                                                              env::Address http);

}  // namespace kvstore::server
