#include "backup/format/index.h"

#include <algorithm>
#include <set>

#include "base/fields.h"

namespace kvstore::backup {
namespace {

template <typename List, typename Id, typename Member>
auto* find_in(List& list, const Id& id, Member member) {
    const auto found = std::ranges::find(list, id, member);
    return found != list.end() ? &*found : nullptr;
}

using StreamCompressions = std::vector<std::pair<ChangeStreamId, kv::Compression>>;
using StreamCaches = std::vector<std::pair<ChangeStreamId, mvcc::CacheOptions>>;

struct StreamSplits {
    ChangeStreamId stream{};
    bool splits = false;
    std::vector<ChangeStream::Shard::Lineage> lineages{};

    static auto fields(auto& it) { return field_list(it.stream, it.splits, it.lineages); }
};

std::vector<StreamSplits> splits_of(const ArchiveIndex& index) {
    std::vector<StreamSplits> all;
    for (const ChangeStream& stream : index.streams) {
        if (stream.options.splits ||
            std::ranges::any_of(stream.shards, &ChangeStream::Shard::is_closed)) {
            all.push_back({.stream = stream.id, .splits = stream.options.splits});
            std::ranges::transform(stream.shards,
                                   std::back_inserter(all.back().lineages),
                                   &ChangeStream::Shard::lineage);
        }
    }
    return all;
}

// Returns: whether they fit the change streams.
bool apply_splits(const std::vector<StreamSplits>& all, ArchiveIndex& index) {
    for (ChangeStream& stream : index.streams) {
        for (std::size_t i = 1; i < stream.shards.size(); ++i) {
            stream.shards[i - 1].lineage.range_end = stream.shards[i].range_start;
        }
    }
    for (const StreamSplits& each : all) {
        ChangeStream* const stream = index.find(each.stream);
        if (stream == nullptr || stream->shards.size() != each.lineages.size()) {
            return false;
        }
        stream->options.splits = each.splits;
        for (std::size_t i = 0; i < each.lineages.size(); ++i) {
            stream->shards[i].lineage = each.lineages[i];
            if (stream->shards[i].is_closed() &&
                (each.lineages[i].first_child <= i ||
                 each.lineages[i].first_child >= each.lineages.size())) {
                return false;
            }
        }
    }
    return true;
}

// Whether its keyspace lives on, and has no later full backup that was verified.
bool is_last_resort(const ArchiveIndex& index, const FullBackup& full_backup) {
    const auto is_same_keyspace =
        [keyspace = index.find(full_backup.stream)->keyspace](const ChangeStream& stream) {
            return stream.keyspace == keyspace;
        };
    return std::ranges::any_of(index.streams,
                               [&](const ChangeStream& stream) {
                                   return stream.is_open && is_same_keyspace(stream);
                               }) &&
           std::ranges::none_of(index.full_backups, [&](const FullBackup& later) {
               return later.id > full_backup.id && later.is_verified &&
                      is_same_keyspace(*index.find(later.stream));
           });
}

// Both clocks must agree, so a date that jumps ahead deletes nothing.
bool has_expired(const ArchiveIndex& index, const FullBackup& full_backup, std::uint64_t now_ms) {
    if (full_backup.is_open || full_backup.first_point == RestorePointNumber()) {
        return !full_backup.is_open;
    }
    const auto pins = [&full_backup](const Label& label) {
        return full_backup.covers(label.restore_point.number);
    };
    const bool is_old = index.age_ms >= full_backup.last_age_ms + index.keep_ms &&
                        now_ms >= full_backup.last_ms + index.keep_ms;
    return (is_old || !full_backup.is_scheduled) && std::ranges::none_of(index.labels, pins) &&
           !is_last_resort(index, full_backup);
}

// Whether each full backup, also one that is still to come, begins after it.
bool has_expired(const ArchiveIndex& index, const Erasure& erasure) {
    for (const ChangeStream& stream : index.streams) {
        for (std::size_t i = 0; i < stream.shards.size(); ++i) {
            Revision oldest = stream.shards[i].archived;
            for (const FullBackup& full_backup : index.full_backups) {
                oldest = full_backup.stream == stream.id
                             ? std::min(oldest, full_backup.began_in(stream, i))
                             : oldest;
            }
            if (oldest < erasure.reach_in(stream, i)) {
                return false;
            }
        }
    }
    return true;
}

// The parts of a span that full backups still cover.
std::vector<Span> kept_parts(const ArchiveIndex& index, const Span& span) {
    std::vector<Span> parts;
    for (const FullBackup& full_backup : index.full_backups) {
        if (full_backup.stream != span.stream || full_backup.last_point < span.first.number ||
            full_backup.first_point > span.last.number) {
            continue;
        }
        if (parts.empty() || parts.back().last.number.next() < full_backup.first_point) {
            const RestorePoint first{.number = full_backup.first_point,
                                     .time_ms = full_backup.first_ms};
            parts.push_back({.stream = span.stream,
                             .first = first.number > span.first.number ? first : span.first});
        }
        if (Span& part = parts.back(); full_backup.last_point >= span.last.number) {
            part.last = span.last;
            part.end = span.end;
        } else if (full_backup.last_point > part.last.number) {
            part.last = {.number = full_backup.last_point, .time_ms = full_backup.last_ms};
            part.end = "what followed is no longer kept";
        }
    }
    return parts;
}

}  // namespace

Revision Erasure::reach_in(const ChangeStream& stream, std::size_t shard) const {
    if (name != stream.name || keyspace < stream.keyspace) {
        return {};
    }
    if (keyspace != stream.keyspace) {
        return Revision(UINT64_MAX);
    }
    const ChangeStream::Shard& asked = stream.shards[shard];
    if (const auto* const found = find_in(until, asked.id, &std::pair<ShardId, Revision>::first)) {
        return found->second;
    }
    // It names all shards that were open, so an older one was closed by then. The change stream may
    // not know.
    const ShardId newest = until.empty() ? ShardId() : std::ranges::max(until).first;
    const bool was_closed =
        asked.id < newest && (asked.is_closed() || newest >= keyspace.plus(stream.shards.size()));
    if (!was_closed) {
        return {};
    }
    return asked.is_closed() ? asked.lineage.last : Revision(UINT64_MAX);
}

const ChangeStream* ArchiveIndex::find(ChangeStreamId id) const {
    return find_in(streams, id, &ChangeStream::id);
}

ChangeStream* ArchiveIndex::find(ChangeStreamId id) {
    return find_in(streams, id, &ChangeStream::id);
}

FullBackup* ArchiveIndex::find(FullBackupId id) {
    return find_in(full_backups, id, &FullBackup::id);
}

ChangeStream* ArchiveIndex::find_open_stream(ShardId keyspace) {
    return find_in(streams, keyspace, [](const ChangeStream& stream) {
        return stream.is_open ? stream.keyspace : ShardId();
    });
}

const Label* ArchiveIndex::find_label(std::string_view name) const {
    return find_in(labels, name, &Label::name);
}

const FullBackup* ArchiveIndex::find_full_backup(ChangeStreamId stream,
                                                 RestorePointNumber restore_point) const {
    const FullBackup* best = nullptr;
    for (const FullBackup& full_backup : full_backups) {
        if (full_backup.stream == stream && full_backup.covers(restore_point) &&
            (best == nullptr || full_backup.is_verified)) {
            best = &full_backup;
        }
    }
    return best;
}

SegmentRef ref_of(const IndexSegment& segment, ObjectRef object) {
    SegmentRef ref{.number = segment.number, .object = std::move(object)};
    if (!segment.restore_points.empty()) {
        const auto [earliest, latest] =
            std::ranges::minmax(segment.restore_points, {}, &RestorePoint::time_ms);
        ref.last_point = segment.restore_points.back().number;
        ref.earliest_ms = earliest.time_ms;
        ref.latest_ms = latest.time_ms;
    }
    return ref;
}

std::vector<SegmentRef> ArchiveIndex::all_segments() const {
    std::vector<SegmentRef> all = segments;
    all.push_back(ref_of(open, {}));
    return all;
}

bool ArchiveIndex::needs(SegmentNumber segment, const DataObject& data_object) const {
    return std::ranges::any_of(full_backups, [&](const FullBackup& full_backup) {
        if (full_backup.stream != data_object.stream || !full_backup.reaches(segment)) {
            return false;
        }
        return data_object.full_backup != FullBackupId()
                   ? data_object.full_backup == full_backup.id
                   : data_object.shard >= full_backup.shards.size() ||
                         data_object.through > full_backup.shards[data_object.shard].began;
    });
}

std::vector<ObjectRef> ArchiveIndex::objects_of(const IndexSegment& segment) const {
    std::vector<ObjectRef> objects;
    std::set<Serial> known;
    const auto add = [&](const ObjectRef& object) {
        if (object.is_set() && known.insert(object.serial).second) {
            objects.push_back(object);
        }
    };
    for (const DataObject& data_object : segment.data_objects) {
        if (needs(segment.number, data_object)) {
            add(data_object.object);
        }
    }
    for (const Standing& standing : segment.standings) {
        add(standing.leases_before);
        add(standing.leases_after);
    }
    for (const auto& [restore_point, rules] : segment.rules) {
        add(rules);
    }
    return objects;
}

void ArchiveIndex::end_stream(ChangeStreamId id, const std::string& why) {
    ChangeStream& stream = *find(id);
    stream.is_open = false;
    stream.leases = {};
    for (FullBackup& full_backup : full_backups) {
        full_backup.is_open = full_backup.is_open && full_backup.stream != id;
    }
    for (Span& span : spans) {
        if (span.stream == id && span.end.empty()) {
            span.end = why;
        }
    }
}

bool ArchiveIndex::expire(std::uint64_t now_ms) {
    std::set<FullBackupId> expired;
    for (const FullBackup& full_backup : full_backups) {
        if (has_expired(*this, full_backup, now_ms)) {
            expired.insert(full_backup.id);
        }
    }
    if (expired.empty()) {
        return false;
    }
    std::erase_if(full_backups, [&expired](const FullBackup& full_backup) {
        return expired.contains(full_backup.id);
    });
    std::erase_if(spans, [this](const Span& span) { return kept_parts(*this, span).empty(); });
    std::erase_if(streams, [this](const ChangeStream& stream) {
        return !stream.is_open && find_in(full_backups, stream.id, &FullBackup::stream) == nullptr;
    });
    std::erase_if(erasures, [this](const Erasure& each) { return has_expired(*this, each); });
    std::erase_if(segments, [this](const SegmentRef& segment) {
        return std::ranges::none_of(full_backups, [&](const FullBackup& full_backup) {
            return full_backup.reaches(segment.number);
        });
    });
    return true;
}

BackupListing ArchiveIndex::listing() const {
    BackupListing shown;
    shown.bytes = bytes;
    for (const Span& span : spans) {
        for (const Span& part : kept_parts(*this, span)) {
            const std::uint64_t from_ms = part.first.time_ms;
            const FullBackup* const full_backup = find_full_backup(span.stream, part.last.number);
            const bool has_full_backups_only = find(span.stream)->is_quorum();
            const std::uint64_t to_ms = has_full_backups_only && full_backup != nullptr
                                            ? full_backup->first_ms
                                            : part.last.time_ms;
            shown.spans.push_back({.keyspace = find(span.stream)->name,
                                   .from_ms = from_ms,
                                   .to_ms = std::max(from_ms, to_ms),
                                   .has_full_backups_only = has_full_backups_only,
                                   .end = part.end});
        }
    }
    std::ranges::sort(
        shown.spans, {}, [](const auto& span) { return std::tie(span.keyspace, span.from_ms); });
    for (const Label& label : labels) {
        shown.named.push_back({.name = label.name, .time_ms = label.restore_point.time_ms});
    }
    return shown;
}

Bytes ArchiveIndex::encode() const {
    Bytes content = encode_fields(*this);
    const std::vector<StreamSplits> splits = splits_of(*this);
    StreamCaches caches;
    StreamCompressions compressions;
    std::vector<ChangeStreamId> etcd_streams;
    for (const ChangeStream& stream : streams) {
        if (stream.options.cache.is_on()) {
            caches.emplace_back(stream.id, stream.options.cache);
        }
        if (stream.options.compression != kv::Compression::kDefault) {
            compressions.emplace_back(stream.id, stream.options.compression);
        }
        if (stream.options.serves_etcd) {
            etcd_streams.push_back(stream.id);
        }
    }
    const bool has_etcd_list = !etcd_streams.empty() || !compressions.empty();
    if (!caches.empty() || has_functions || !splits.empty() || has_etcd_list) {
        put_field(content, caches);
        put_field(content, has_functions);
    }
    if (!splits.empty() || has_etcd_list) {
        put_field(content, splits);
    }
    if (has_etcd_list) {
        put_field(content, etcd_streams);
    }
    if (!compressions.empty()) {
        put_field(content, compressions);
    }
    return content;
}

Result<ArchiveIndex> ArchiveIndex::decode(ByteView content) {
    Decoder from(content);
    ArchiveIndex index;
    StreamCaches caches;
    take_field(from, index);
    if (!from.at_end()) {
        take_field(from, caches);
        take_field(from, index.has_functions);
    }
    std::vector<StreamSplits> splits;
    if (!from.at_end()) {
        take_field(from, splits);
    }
    std::vector<ChangeStreamId> etcd_streams;
    if (!from.at_end()) {
        take_field(from, etcd_streams);
    }
    StreamCompressions compressions;
    if (!from.at_end()) {
        take_field(from, compressions);
    }
    for (ChangeStream& stream : index.streams) {
        stream.options.serves_etcd = std::ranges::count(etcd_streams, stream.id) != 0;
        for (const auto& [id, compression] : compressions) {
            if (id == stream.id && compression < kv::Compression::kDefault) {
                stream.options.compression = compression;
            }
        }
    }
    if (!from.at_end()) {
        return Status(Code::kCorruption, "the index of the backup is unreadable");
    }
    for (const auto& [id, cache] : caches) {
        ChangeStream* const stream = index.find(id);
        if (stream == nullptr || !cache.is_valid()) {
            return Status(Code::kCorruption, "the index of the backup is inconsistent");
        }
        stream->options.cache = cache;
    }
    const auto is_possible = [](const ChangeStream& stream) {
        using Engine = decltype(stream.options.engine);
        return (stream.is_quorum() ? stream.shards.size() == 1
                                   : stream.options.replication == kv::Replication::kStrong &&
                                         !stream.shards.empty()) &&
               (stream.options.engine == Engine::kLsm || stream.options.engine == Engine::kMemory);
    };
    const auto fits = [&index](const FullBackup& full_backup) {
        const ChangeStream* const stream = index.find(full_backup.stream);
        return stream != nullptr && stream->shards.size() >= full_backup.shards.size() &&
               !full_backup.shards.empty() && full_backup.shards_done <= full_backup.shards.size();
    };
    if (!apply_splits(splits, index) || !std::ranges::all_of(index.streams, is_possible) ||
        !std::ranges::all_of(index.full_backups, fits)) {
        return Status(Code::kCorruption, "the index of the backup is inconsistent");
    }
    return index;
}

}  // namespace kvstore::backup
