// The way to kv for the module `services`. Front ends must not include this file.
#pragma once

#include "access/access.h"

namespace kvstore::access {

// Returned by Access::authorize_kv(). Calls through it are neither authorized nor audited, so its
// holder keeps to what was authorized. access.h only declares it, so front ends cannot obtain one.
//
// Lifetime    As the calls of its Access.
// Runs on     The core of that Access.
// Invariants  `kv` is not null.
struct KvHandle {
    kv::Kv* kv;
};

}  // namespace kvstore::access
