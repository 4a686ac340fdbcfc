// The features that a user can ask for before the cluster version allows them, and the error that
// the user then gets. Formats that the code uses by itself name their version where they are defined.
#pragma once

#include <string_view>

#include "base/level.h"
#include "base/status.h"

namespace kvstore {

struct Feature {
    std::string_view name;  // the subject of the error message
    Level level;
    bool is_plural = false;
};

namespace features {

inline constexpr Feature kAccessRules{"access rules", Level(2), true};
inline constexpr Feature kBackups{"backups", Level(2), true};
inline constexpr Feature kClientRequest{"CLIENT REQUEST", Level(2)};
inline constexpr Feature kErasure{"erasure", Level(2)};
inline constexpr Feature kQuorum{"replication 'quorum'", Level(2)};
inline constexpr Feature kReadsByTime{"reads by time", Level(2), true};
inline constexpr Feature kTransactions{
    "cross-shard transactions, request ids, watches and leases", Level(2), true};

inline constexpr Feature kAllOrNothing{"an all-or-nothing transaction", Level(3)};
inline constexpr Feature kAutoSplit{"split 'auto'", Level(3)};
inline constexpr Feature kCache{"cache mode", Level(3)};
inline constexpr Feature kChannelRules{"permissions on channels or links", Level(3), true};
inline constexpr Feature kClusterConfig{"resp.config_scope 'cluster'", Level(3)};
inline constexpr Feature kCommandRules{
    "nopass and rules for single commands or categories", Level(3), true};
inline constexpr Feature kCompression{"compression for one keyspace", Level(3)};
inline constexpr Feature kEtcd{"the etcd API", Level(3)};
inline constexpr Feature kFeeds{"feeds and links", Level(3), true};
inline constexpr Feature kFunctions{"functions", Level(3), true};
inline constexpr Feature kIfNotEqual{"IFNE", Level(3)};
inline constexpr Feature kPublishing{"publishing", Level(3)};
inline constexpr Feature kSpiffeIds{"SPIFFE ids", Level(3), true};

inline constexpr Feature kDatabaseNumber{"a database number", Level(4)};
inline constexpr Feature kElementChanges{"--collections changes", Level(4)};
inline constexpr Feature kExactGrants{"permissions on single keys", Level(4), true};
inline constexpr Feature kFreeUserNames{
    "user names other than 1 to 128 of a-z A-Z 0-9 . _ - @", Level(4), true};
inline constexpr Feature kSentinel{"Sentinel", Level(4)};
inline constexpr Feature kTakeLocal{"--take-local on this site", Level(4)};
inline constexpr Feature kWebhookOptions{
    "--max-body, --large-transactions and --keep-old-secret", Level(4), true};

}  // namespace features

// Says which cluster version the feature needs, and how to get there.
Status needs_upgrade(const Feature& feature, Code code = Code::kUnimplemented);

inline Status check_feature(const Feature& feature, Level level, Code code = Code::kUnimplemented) {
    return level >= feature.level ? Status() : needs_upgrade(feature, code);
}

}  // namespace kvstore
