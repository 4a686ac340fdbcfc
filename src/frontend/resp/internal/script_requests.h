// What the script caches of a cluster's cores ask each other, through Hub::broadcast().
#pragma once

#include "base/bytes.h"

namespace kvstore::resp {

class Hub;

// Runs on the core of `hub`. The request may come from another node, and `hub` may have stopped.
// Returns: the response; empty: none.
Bytes answer_script_request(Hub& hub, ByteView request);

}  // namespace kvstore::resp
