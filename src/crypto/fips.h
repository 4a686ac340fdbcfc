// Running on OpenSSL's FIPS provider. kvstore brings none, and has no FIPS certificate itself.
#pragma once

#include "base/status.h"

namespace kvstore::crypto {

// From now on, this process takes every algorithm of OpenSSL from its FIPS provider.
// Requires: no other thread uses this module yet.
// Errors:   kInvalidArgument: OpenSSL has no such provider, or it fails its self-test.
Status require_fips();

}  // namespace kvstore::crypto
