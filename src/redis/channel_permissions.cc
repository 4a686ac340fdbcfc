#include "redis/channel_permissions.h"

#include <algorithm>

#include "base/coding.h"
#include "redis/text/glob.h"
#include "security/policy.h"

namespace kvstore::redis {
namespace {

constexpr char kPublishPermissionsFormat = 1;

// No message has a longer channel, and matching one could take very long.
bool pattern_covers_channel(ByteView pattern, ByteView channel) {
    return pattern == security::kEveryChannel ||
           (channel.size() <= kChannelBytesMax && glob_matches(pattern, channel));
}

}  // namespace

ChannelPatterns find_channel_patterns(access::Access& access,
                                      const kv::CallContext& context,
                                      security::Verb verb) {
    static const Bytes kEvery(security::kEveryChannel);
    if (!access.is_guarded()) {
        return {&kEvery, 1};
    }
    const security::Permissions* const permissions =
        access.authenticator().find_permissions(context);
    return permissions != nullptr ? permissions->channels(verb) : ChannelPatterns();
}

bool matches_channel(ChannelPatterns patterns, ByteView channel) {
    return std::ranges::any_of(patterns, [channel](const Bytes& pattern) {
        return pattern_covers_channel(pattern, channel);
    });
}

Bytes publish_permissions_of(access::Access& access, const kv::CallContext& context) {
    return encode_publish_permissions(
        find_channel_patterns(access, context, security::Verb::kPublish));
}

Bytes encode_publish_permissions(ChannelPatterns patterns) {
    if (std::ranges::count(patterns, security::kEveryChannel) > 0) {
        return {};
    }
    Bytes permissions(1, kPublishPermissionsFormat);
    for (const Bytes& pattern : patterns) {
        put_length_prefixed(permissions, pattern);
    }
    return permissions;
}

bool may_publish(ByteView permissions, ByteView channel) {
    if (permissions.empty()) {
        return true;
    }
    if (permissions.front() != kPublishPermissionsFormat) {
        return false;
    }
    bool is_covered = false;
    for (Decoder decoder(permissions.substr(1)); !decoder.at_end();) {
        const ByteView pattern = decoder.length_prefixed();
        if (!decoder.ok() || pattern.size() > security::kChannelPatternBytesMax) {
            return false;
        }
        is_covered = is_covered || pattern_covers_channel(pattern, channel);
    }
    return is_covered;
}

}  // namespace kvstore::redis
