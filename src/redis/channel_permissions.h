// The channels on which a caller may publish, or receive messages. Keyspace notifications are not
// covered: they follow the permission to list their key.
#pragma once

#include <cstddef>
#include <span>

#include "access/access.h"
#include "base/bytes.h"
#include "security/permissions.h"

namespace kvstore::redis {

// Matching one pattern takes up to the square of this many steps, and cannot be interrupted.
inline constexpr std::size_t kChannelBytesMax = 4U << 10U;

using ChannelPatterns = std::span<const Bytes>;

// Requires: `verb` is kPublish or kSubscribe.
// Returns:  none if the caller is refused. Valid until the next suspension.
[[nodiscard]] ChannelPatterns find_channel_patterns(access::Access& access,
                                                    const kv::CallContext& context,
                                                    security::Verb verb);
[[nodiscard]] bool matches_channel(ChannelPatterns patterns, ByteView channel);

// The caller's permission to publish, for a script that runs on another core or node. Empty: it may
// publish on every channel. Otherwise the byte 1 and the patterns, each with its length as a varint.
[[nodiscard]] Bytes publish_permissions_of(access::Access& access, const kv::CallContext& context);
[[nodiscard]] Bytes encode_publish_permissions(ChannelPatterns patterns);
// Malformed permissions permit nothing. The message must also pass check_message().
[[nodiscard]] bool may_publish(ByteView permissions, ByteView channel);

}  // namespace kvstore::redis
