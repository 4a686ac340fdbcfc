#include "backup/format/catalog.h"

#include <algorithm>
#include <string>

#include "backup/format/index.h"
#include "base/fields.h"

namespace kvstore::backup {
namespace {

struct StoredSettings {
    kv::KeyspaceOptions options{};

    [[nodiscard]] bool is_valid() const {
        using Engine = decltype(options.engine);
        return (options.replication == kv::Replication::kStrong ||
                options.replication == kv::Replication::kQuorum) &&
               (options.engine == Engine::kLsm || options.engine == Engine::kMemory) &&
               options.cache.is_valid() && options.compression <= kv::Compression::kDefault;
    }
    // The fields of `options` itself are only those of backup format 1.
    static auto fields(auto& it) {
        auto& all = it.options;
        return field_list(
            all, all.cache, all.splits, all.serves_etcd, all.compression, all.database);
    }
};

Bytes settings_key(ShardId keyspace) {
    return "settings/" + std::to_string(keyspace.value());
}

}  // namespace

CatalogRow settings_row(ShardId keyspace, const kv::KeyspaceOptions& options) {
    return {settings_key(keyspace), encode_fields(StoredSettings{.options = options})};
}

Result<std::optional<kv::KeyspaceOptions>> find_settings(const std::vector<CatalogRow>& rows,
                                                         ShardId keyspace) {
    const auto row = std::ranges::find(rows, settings_key(keyspace), &CatalogRow::first);
    if (row == rows.end()) {
        return std::optional<kv::KeyspaceOptions>();
    }
    const Result<StoredSettings> stored = decode_fields<StoredSettings>(row->second, row->first);
    if (!stored.ok() || !stored->is_valid()) {
        return Status(Code::kCorruption,
                      "the row '" + row->first + "' of the backup is unreadable");
    }
    return std::optional(stored->options);
}

}  // namespace kvstore::backup
