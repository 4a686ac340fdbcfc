// Parses a protobuf request from a client, within limits.
#pragma once

#include <cstddef>

#include <google/protobuf/message.h>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::proto {

// Of one request, with those of the messages in it. Each costs far more memory than its bytes.
inline constexpr std::size_t kFieldsMax = 200'000;
// Of messages in messages. It allows the 128 nested transactions that etcd does.
inline constexpr int kDepthMax = 260;

// Requires: the message has no field of a fixed size.
// Returns:  about how much memory `request` takes.
// Errors:   kInvalidArgument: malformed. kUnimplemented: an unknown field. kTooLarge: too many
//           fields or levels.
Result<std::size_t> parse_request(ByteView bytes, google::protobuf::Message& request);

}  // namespace kvstore::proto
