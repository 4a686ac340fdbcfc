// A reply of the Redis protocol as JSON.
#pragma once

#include <boost/json/value.hpp>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::rest {

// Null and arrays stay what they are. All else becomes an object with one member: `value` or
// `value_base64`, `status`, `error`, or `integer`, which is text because it has 64 bits.
// Errors: kCorruption: it is not one RESP2 reply. kTooLarge: it is nested too deeply.
Result<boost::json::value> redis_reply_as_json(ByteView reply);

}  // namespace kvstore::rest
