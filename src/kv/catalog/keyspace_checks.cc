#include "kv/catalog/keyspace_checks.h"

#include <string>

#include "base/upgrade/feature.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::kv {

namespace {

Status check_cache_options(const KeyspaceOptions& options, Level level) {
    if (options.replication == Replication::kQuorum) {
        return needs_strong("cache mode");
    }
    KVSTORE_TRY_OK(check_feature(features::kCache, level));
    return options.cache.is_valid()
               ? Status()
               : Status(Code::kInvalidArgument, "a cache's max memory must be at most 1024 TiB");
}

Status check_may_split(const KeyspaceOptions& options, Level level) {
    if (options.replication == Replication::kQuorum) {
        return {Code::kInvalidArgument,
                "a quorum keyspace is partitioned by hash, and never splits; omit split"};
    }
    if (!options.can_split()) {
        return {Code::kInvalidArgument,
                "split 'auto' needs the engine lsm, and cannot be combined with cache mode; use "
                "split 'off', and choose the shards with split_at when you create a keyspace"};
    }
    return check_feature(features::kAutoSplit, level);
}

}  // namespace

Status check_options(const KeyspaceOptions& options, Level level) {
    KVSTORE_TRY_OK(options.cache.is_on() ? check_cache_options(options, level) : Status());
    KVSTORE_TRY_OK(options.splits ? check_may_split(options, level) : Status());
    if (options.compression != Compression::kDefault) {
        KVSTORE_TRY_OK(check_feature(features::kCompression, level));
    }
    if (options.replication == Replication::kQuorum) {
        return options.history == Duration() ? options.quorum.check(options.replication_factor)
                                             : needs_strong("history");
    }
    if (options.quorum != quorum::Settings()) {
        return {Code::kInvalidArgument,
                "r, w, virtual_nodes, slices and grace require replication 'quorum'"};
    }
    const std::uint32_t factor = options.replication_factor;
    if (factor != 1 && factor != 3 && factor != 5 && factor != 7) {
        return {Code::kInvalidArgument,
                "replication_factor must be 1, 3, 5 or 7, not " + std::to_string(factor)};
    }
    if (options.history.count() < 0 || options.history > kHistoryMax) {
        return {Code::kInvalidArgument, "history must be between 0 and ten years"};
    }
    return {};
}

Status check_may_serve_etcd(const KeyspaceInfo& info, std::size_t shard_count, Level level) {
    KVSTORE_TRY_OK(check_feature(features::kEtcd, level));
    const auto refuse = [&info](std::string_view why) {
        return Status(
            Code::kInvalidArgument,
            "keyspace '" + info.name + "' cannot serve the etcd API, which " + std::string(why));
    };
    const KeyspaceOptions& options = info.options;
    if (options.replication == Replication::kQuorum) {
        return refuse("needs replication 'strong'");
    }
    if (shard_count > 1 || options.splits || info.first_shard_count != 0) {
        return refuse("needs one shard, in a keyspace that never had split 'auto'");
    }
    if (options.history == Duration()) {
        return refuse("needs a history above 0");
    }
    return options.cache.is_on() ? refuse("cannot be combined with cache mode") : Status();
}

Status check_split_points(const std::vector<Bytes>& split_at, const Limits& limits) {
    if (split_at.size() > kSplitPointsMax) {
        return {Code::kInvalidArgument,
                "split_at can have at most " + std::to_string(kSplitPointsMax) + " keys, not " +
                    std::to_string(split_at.size())};
    }
    const Bytes* before = nullptr;
    for (const Bytes& key : split_at) {
        if (key.empty() || key.size() > limits.key_bytes_max) {
            return {Code::kInvalidArgument,
                    "each key in split_at must have 1 to " + std::to_string(limits.key_bytes_max) +
                        " bytes, not " + std::to_string(key.size())};
        }
        if (before != nullptr && key <= *before) {
            return {Code::kInvalidArgument,
                    "the keys to split at must be in strictly ascending order"};
        }
        before = &key;
    }
    return {};
}

Status prepare_quorum(KeyspaceOptions& options, const std::vector<Bytes>& split_at, Level level) {
    if (options.replication != Replication::kQuorum) {
        return {};
    }
    KVSTORE_TRY_OK(check_feature(features::kQuorum, level));
    options.history = Duration();
    options.quorum = options.quorum.over(quorum::kDefaultSettings);
    return split_at.empty() ? Status()
                            : Status(Code::kInvalidArgument,
                                     "a quorum keyspace is partitioned by hash; omit split_at");
}

}  // namespace kvstore::kv
