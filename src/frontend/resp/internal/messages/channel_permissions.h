// The channels on which a caller may publish, or receive messages. Keyspace notifications are not
// covered: they follow the permission to list their key.
#pragma once

#include <span>

#include "access/access.h"
#include "base/bytes.h"
#include "frontend/resp/command.h"
#include "security/permissions.h"

namespace kvstore::resp {

using ChannelPatterns = std::span<const Bytes>;

// Requires: `verb` is kPublish or kSubscribe.
// Returns:  none if the caller is refused. Valid until the next suspension.
[[nodiscard]] ChannelPatterns find_channel_patterns(access::Access& access,
                                                    const kv::CallContext& context,
                                                    security::Verb verb);
[[nodiscard]] bool matches_channel(ChannelPatterns patterns, ByteView channel);

// Whether `permissions` cover the channels of a request. False for a permission without channels.
// Requires: with any other, there are at least two arguments.
[[nodiscard]] bool covers_channels(const security::Permissions& permissions,
                                   Permission permission,
                                   Arguments arguments);

// The caller's permission to publish, for a script that runs on another core or node. Empty: it may
// publish on every channel. Otherwise the byte 1 and the patterns, each with its length as a varint.
[[nodiscard]] Bytes publish_permissions_of(access::Access& access, const kv::CallContext& context);
[[nodiscard]] Bytes encode_publish_permissions(ChannelPatterns patterns);
// Malformed permissions permit nothing. The message must also pass check_message().
[[nodiscard]] bool may_publish(ByteView permissions, ByteView channel);

}  // namespace kvstore::resp
