// Answers the owner of a link, on the site that it calls. Any node can do that.
#pragma once

#include "feeds/base/shared.h"
#include "http/message.h"

namespace kvstore::feeds {

// Handles `POST /v1/merge`. The caller needs `read` on the link's prefix, and `link` on it; for a
// pull, on any prefix of the keyspace.
// Returns: a response with a message, or with a stream of them (protocol.h).
// Errors:  kNotFound: there is no such link. Those of Authorizer, decode_request(), add_link() and
//          merge_chunk().
// Runs on  The main core.
async::Task<Result<http::Response>> serve_link(Shared* shared,
                                               kv::CallContext context,
                                               const http::Request* request);

}  // namespace kvstore::feeds
