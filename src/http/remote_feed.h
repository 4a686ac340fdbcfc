// A streamed response that one core has made for a connection of another core.
#pragma once

#include <memory>

#include "env/env.h"
#include "http/feed.h"

namespace kvstore::http {

// Returns: a feed for the core of `env`. It runs `feed` on `owner`, and also destroys it there.
//          What `feed` writes is copied, and each of its waits runs on the connection's core.
// Requires: `feed` is the only reference to the feed, whose const functions are thread-safe.
[[nodiscard]] std::shared_ptr<Feed> make_remote_feed(env::Env& env,
                                                     env::CoreId owner,
                                                     std::shared_ptr<Feed> feed);

}  // namespace kvstore::http
