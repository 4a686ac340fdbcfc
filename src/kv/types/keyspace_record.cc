#include "kv/types/keyspace_record.h"

#include "base/coding.h"
#include "base/fields.h"

namespace kvstore::kv {
namespace {

constexpr std::uint64_t kFormat = 1;
constexpr int kKnownFields = 5;  // behind the format
constexpr std::size_t kNameBytesMax = 128;

constexpr std::string_view kRestoredSign = "rs";
constexpr std::string_view kCacheSign = "ev";
constexpr std::string_view kSplitSign = "sp";
constexpr std::string_view kCompressionSign = "cp";

struct SplitFields {
    bool splits = false;
    std::uint64_t first_shard_count = 0;
    std::vector<ShardId> replaced_children;

    static auto fields(auto& it) {
        return field_list(it.splits, it.first_shard_count, it.replaced_children);
    }
};

// Skips `sign` if it comes next.
bool take_sign(Decoder& decoder, std::string_view sign) {
    return decoder.rest().starts_with(sign) && decoder.bytes(sign.size()) == sign;
}

Restoration take_restoration(Decoder& decoder) {
    Restoration restored;
    if (take_sign(decoder, kRestoredSign)) {
        take_fields(decoder, restored.whole_at, restored.replaced, restored.replaced_count);
    }
    return restored;
}

// Nullopt: they are unreadable.
std::optional<mvcc::CacheOptions> take_cache_options(Decoder& decoder) {
    if (!take_sign(decoder, kCacheSign)) {
        return mvcc::CacheOptions();
    }
    const auto cache = decode_fields<mvcc::CacheOptions>(decoder.length_prefixed(), "cache");
    return cache.ok() && cache->is_valid() ? std::optional(*cache) : std::nullopt;
}

void put_cache_options(const mvcc::CacheOptions& cache, Bytes& stored) {
    if (cache.is_on()) {
        put_length_prefixed(stored.append(kCacheSign), encode_fields(cache));
    }
}

Result<SplitFields> take_split_fields(Decoder& decoder) {
    return take_sign(decoder, kSplitSign)
               ? decode_fields<SplitFields>(decoder.length_prefixed(), "split")
               : SplitFields();
}

void put_split_fields(const KeyspaceInfo& info, Bytes& stored) {
    const auto& children = info.restoration.replaced_children;
    if (info.first_shard_count != 0 || children != nullptr) {
        const SplitFields split{
            .splits = info.options.splits,
            .first_shard_count = info.first_shard_count,
            .replaced_children = children != nullptr ? *children : std::vector<ShardId>()};
        put_length_prefixed(stored.append(kSplitSign), encode_fields(split));
    }
}

// Nullopt: it is unreadable.
std::optional<Compression> take_compression(Decoder& decoder) {
    if (!take_sign(decoder, kCompressionSign)) {
        return Compression::kDefault;
    }
    const auto chosen = decode_fields<Compression>(decoder.length_prefixed(), "compression");
    return chosen.ok() && *chosen < Compression::kDefault ? std::optional(*chosen) : std::nullopt;
}

void put_compression(Compression compression, Bytes& stored) {
    if (compression != Compression::kDefault) {
        put_length_prefixed(stored.append(kCompressionSign), encode_fields(compression));
    }
}

Status unreadable_keyspace(std::string_view name) {
    return {Code::kCorruption, "unreadable catalog record of keyspace '" + std::string(name) + "'"};
}

void put_known_fields(const KeyspaceInfo& info, Bytes& stored) {
    const KeyspaceOptions& options = info.options;
    put_fields(stored,
               info.shard,
               options.replication,
               options.replication_factor,
               options.engine,
               milliseconds(options.history));
}

}  // namespace

Bytes keyspace_key(std::string_view name) {
    return Bytes(kKeyspacePrefix) + Bytes(name);
}

Bytes encode_keyspace(const KeyspaceInfo& info) {
    Bytes stored;
    put_varint(stored, kFormat);
    put_known_fields(info, stored);
    if (const Restoration& restored = info.restoration; restored.whole_at != Revision()) {
        stored += kRestoredSign;
        put_fields(stored, restored.whole_at, restored.replaced, restored.replaced_count);
    }
    put_cache_options(info.options.cache, stored);
    put_split_fields(info, stored);
    put_compression(info.options.compression, stored);
    return stored;
}

Result<Bytes> change_keyspace_record(ByteView stored, const KeyspaceInfo& info) {
    KVSTORE_TRY_OK(decode_keyspace(info.name, stored).status());
    Decoder decoder(stored);
    Bytes changed;
    put_varint(changed, decoder.varint());
    for (int i = 0; i < kKnownFields; ++i) {
        static_cast<void>(decoder.varint());
    }
    put_known_fields(info, changed);
    const ByteView later = decoder.rest();
    static_cast<void>(take_restoration(decoder));
    changed += later.substr(0, later.size() - decoder.rest().size());
    static_cast<void>(take_cache_options(decoder));
    put_cache_options(info.options.cache, changed);
    static_cast<void>(take_split_fields(decoder));
    put_split_fields(info, changed);
    static_cast<void>(take_compression(decoder));
    put_compression(info.options.compression, changed);
    changed += decoder.rest();
    return changed;
}

Result<KeyspaceInfo> decode_keyspace(std::string_view name, ByteView stored) {
    Decoder decoder(stored);
    const std::uint64_t format = decoder.varint();
    const std::uint64_t shard = decoder.varint();
    const std::uint64_t replication = decoder.varint();
    const std::uint64_t factor = decoder.varint();
    const std::uint64_t engine = decoder.varint();
    const std::uint64_t history_ms = decoder.varint();
    const bool is_known = replication >= static_cast<std::uint64_t>(Replication::kStrong) &&
                          replication <= static_cast<std::uint64_t>(Replication::kQuorum) &&
                          engine >= static_cast<std::uint64_t>(replication::EngineKind::kLsm) &&
                          engine <= static_cast<std::uint64_t>(replication::EngineKind::kMemory);
    const bool is_possible = factor <= kReplicationFactorMax &&
                             history_ms <= static_cast<std::uint64_t>(kHistoryMax.count());
    if (!decoder.ok() || format < kFormat || !is_known || !is_possible) {
        return unreadable_keyspace(name);
    }
    KeyspaceInfo info;
    info.name = name;
    info.shard = ShardId(shard);
    info.options.replication = static_cast<Replication>(replication);
    info.options.replication_factor = static_cast<std::uint32_t>(factor);
    info.options.engine = static_cast<replication::EngineKind>(engine);
    info.options.history = std::chrono::milliseconds(history_ms);
    info.restoration = take_restoration(decoder);
    const std::optional<mvcc::CacheOptions> cache = take_cache_options(decoder);
    Result<SplitFields> split = take_split_fields(decoder);
    const std::optional<Compression> compression = take_compression(decoder);
    if (!cache || !split.ok() || !compression) {
        return unreadable_keyspace(name);
    }
    info.options.cache = *cache;
    info.options.compression = *compression;
    info.options.splits = split->splits;
    info.first_shard_count = split->first_shard_count;
    if (!split->replaced_children.empty()) {
        info.restoration.replaced_children =
            std::make_shared<const std::vector<ShardId>>(std::move(split->replaced_children));
    }
    return info;
}

std::uint32_t replication_factor_of(std::string_view keyspace, const metadata::SystemRows& rows) {
    if (keyspace == "system") {
        return cluster::kSystemReplicationFactor;
    }
    const std::optional<Bytes> stored = rows.find(keyspace_key(keyspace));
    const Result<KeyspaceInfo> info = decode_keyspace(keyspace, stored.value_or(Bytes()));
    return info.ok() ? info->options.replication_factor : 1;
}

Status check_keyspace_name(std::string_view name) {
    constexpr std::string_view kAllowed =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/";
    const bool ok = !name.empty() && name.size() <= kNameBytesMax && name != "system" &&
                    !name.starts_with('/') && !name.ends_with('/') && !name.contains("//") &&
                    name.find_first_not_of(kAllowed) == std::string_view::npos;
    if (!ok) {
        return {Code::kInvalidArgument,
                "'" + std::string(name.substr(0, kNameBytesMax)) +
                    "' is not a valid keyspace name: use 1 to 128 characters from a-z A-Z 0-9 . _ "
                    "- with '/' between parts; 'system' is reserved"};
    }
    return {};
}

Bytes shelf_key(ShardId keyspace) {
    return Bytes(kShelfPrefix) + std::to_string(keyspace.value());
}

bool is_shelved(const cluster::ClusterView& view, ShardId keyspace) {
    return view.rows.find(shelf_key(keyspace)).has_value();
}

std::string shelved_name(const std::string& name, ShardId keyspace) {
    return name + kAsideSign + "replaced-" + std::to_string(keyspace.value());
}

std::uint64_t milliseconds(Duration duration) {
    return static_cast<std::uint64_t>(
        std::chrono::duration_cast<std::chrono::milliseconds>(duration).count());
}

bool lists(const std::vector<NodeId>& nodes, NodeId node) {
    return std::ranges::find(nodes, node) != nodes.end();
}

cluster::ShardRecord shard_record(const KeyspaceInfo& info,
                                  cluster::ShardEpoch epoch,
                                  std::vector<NodeId> voters) {
    cluster::ShardRecord record;
    record.id = info.shard;
    record.epoch = epoch;
    record.keyspace = info.name;
    record.voters = std::move(voters);
    record.engine = static_cast<std::uint64_t>(info.options.engine);
    record.history_ms = milliseconds(info.options.history);
    return record;
}

replication::ShardDescription description_of(const cluster::ShardRecord& record) {
    replication::ShardDescription description;
    description.id = record.id;
    description.engine = static_cast<replication::EngineKind>(record.engine);
    description.history_ms = record.history_ms;
    description.keyspace = record.keyspace.substr(0, record.keyspace.find(kAsideSign));
    return description;
}

}  // namespace kvstore::kv
