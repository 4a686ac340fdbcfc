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

using TrailCompressions = std::vector<std::pair<TrailId, kv::Compression>>;
using TrailCaches = std::vector<std::pair<TrailId, mvcc::CacheOptions>>;

struct TrailSplits {
    TrailId trail{};
    bool splits = false;
    std::vector<Trail::Shard::Lineage> lineages{};

    static auto fields(auto& it) { return field_list(it.trail, it.splits, it.lineages); }
};

std::vector<TrailSplits> splits_of(const ArchiveIndex& index) {
    std::vector<TrailSplits> all;
    for (const Trail& trail : index.trails) {
        if (trail.options.splits || std::ranges::any_of(trail.shards, &Trail::Shard::is_closed)) {
            all.push_back({.trail = trail.id, .splits = trail.options.splits});
            std::ranges::transform(
                trail.shards, std::back_inserter(all.back().lineages), &Trail::Shard::lineage);
        }
    }
    return all;
}

// Returns: whether they fit the trails.
bool apply_splits(const std::vector<TrailSplits>& all, ArchiveIndex& index) {
    for (Trail& trail : index.trails) {
        for (std::size_t i = 1; i < trail.shards.size(); ++i) {
            trail.shards[i - 1].lineage.range_end = trail.shards[i].range_start;
        }
    }
    for (const TrailSplits& each : all) {
        Trail* const trail = index.find(each.trail);
        if (trail == nullptr || trail->shards.size() != each.lineages.size()) {
            return false;
        }
        trail->options.splits = each.splits;
        for (std::size_t i = 0; i < each.lineages.size(); ++i) {
            trail->shards[i].lineage = each.lineages[i];
            if (trail->shards[i].is_closed() &&
                (each.lineages[i].first_child <= i ||
                 each.lineages[i].first_child >= each.lineages.size())) {
                return false;
            }
        }
    }
    return true;
}

// Whether its keyspace lives on, and has no later base that was proved.
bool is_last_resort(const ArchiveIndex& index, const Base& base) {
    const auto is_same_keyspace = [keyspace =
                                       index.find(base.trail)->keyspace](const Trail& trail) {
        return trail.keyspace == keyspace;
    };
    return std::ranges::any_of(
               index.trails,
               [&](const Trail& trail) { return trail.is_open && is_same_keyspace(trail); }) &&
           std::ranges::none_of(index.bases, [&](const Base& later) {
               return later.id > base.id && later.is_proved &&
                      is_same_keyspace(*index.find(later.trail));
           });
}

// Both clocks must agree, so a date that jumps ahead deletes nothing.
bool has_expired(const ArchiveIndex& index, const Base& base, std::uint64_t now_ms) {
    if (base.is_open || base.first_cut == CutNumber()) {
        return !base.is_open;
    }
    const auto pins = [&base](const Label& label) {
        return base.covers(label.cut.number);
    };
    const bool is_old =
        index.age_ms >= base.last_age_ms + index.keep_ms && now_ms >= base.last_ms + index.keep_ms;
    return (is_old || !base.is_scheduled) && std::ranges::none_of(index.labels, pins) &&
           !is_last_resort(index, base);
}

// Whether each base, also one that is still to come, begins behind it.
bool has_expired(const ArchiveIndex& index, const Erasure& erasure) {
    for (const Trail& trail : index.trails) {
        for (std::size_t i = 0; i < trail.shards.size(); ++i) {
            Revision oldest = trail.shards[i].archived;
            for (const Base& base : index.bases) {
                oldest =
                    base.trail == trail.id ? std::min(oldest, base.began_in(trail, i)) : oldest;
            }
            if (oldest < erasure.reach_in(trail, i)) {
                return false;
            }
        }
    }
    return true;
}

// The parts of a span that bases still cover.
std::vector<Span> kept_parts(const ArchiveIndex& index, const Span& span) {
    std::vector<Span> parts;
    for (const Base& base : index.bases) {
        if (base.trail != span.trail || base.last_cut < span.first.number ||
            base.first_cut > span.last.number) {
            continue;
        }
        if (parts.empty() || parts.back().last.number.next() < base.first_cut) {
            const Cut first{.number = base.first_cut, .time_ms = base.first_ms};
            parts.push_back({.trail = span.trail,
                             .first = first.number > span.first.number ? first : span.first});
        }
        if (Span& part = parts.back(); base.last_cut >= span.last.number) {
            part.last = span.last;
            part.end = span.end;
        } else if (base.last_cut > part.last.number) {
            part.last = {.number = base.last_cut, .time_ms = base.last_ms};
            part.end = "what followed is no longer kept";
        }
    }
    return parts;
}

}  // namespace

Revision Erasure::reach_in(const Trail& trail, std::size_t shard) const {
    if (name != trail.name || keyspace < trail.keyspace) {
        return {};
    }
    if (keyspace != trail.keyspace) {
        return Revision(UINT64_MAX);
    }
    const Trail::Shard& asked = trail.shards[shard];
    if (const auto* const found = find_in(until, asked.id, &std::pair<ShardId, Revision>::first)) {
        return found->second;
    }
    // It names all shards that were open, so an older one was closed by then. The trail may not know.
    const ShardId newest = until.empty() ? ShardId() : std::ranges::max(until).first;
    const bool was_closed =
        asked.id < newest && (asked.is_closed() || newest >= keyspace.plus(trail.shards.size()));
    if (!was_closed) {
        return {};
    }
    return asked.is_closed() ? asked.lineage.last : Revision(UINT64_MAX);
}

const Trail* ArchiveIndex::find(TrailId id) const {
    return find_in(trails, id, &Trail::id);
}

Trail* ArchiveIndex::find(TrailId id) {
    return find_in(trails, id, &Trail::id);
}

Base* ArchiveIndex::find(BaseId id) {
    return find_in(bases, id, &Base::id);
}

Trail* ArchiveIndex::find_open_trail(ShardId keyspace) {
    return find_in(trails, keyspace, [](const Trail& trail) {
        return trail.is_open ? trail.keyspace : ShardId();
    });
}

const Label* ArchiveIndex::find_label(std::string_view name) const {
    return find_in(labels, name, &Label::name);
}

const Base* ArchiveIndex::find_base(TrailId trail, CutNumber cut) const {
    const Base* best = nullptr;
    for (const Base& base : bases) {
        if (base.trail == trail && base.covers(cut) && (best == nullptr || base.is_proved)) {
            best = &base;
        }
    }
    return best;
}

ChapterRef ref_of(const Chapter& chapter, ObjectRef object) {
    ChapterRef ref{.number = chapter.number, .object = std::move(object)};
    if (!chapter.cuts.empty()) {
        const auto [earliest, latest] = std::ranges::minmax(chapter.cuts, {}, &Cut::time_ms);
        ref.last_cut = chapter.cuts.back().number;
        ref.earliest_ms = earliest.time_ms;
        ref.latest_ms = latest.time_ms;
    }
    return ref;
}

std::vector<ChapterRef> ArchiveIndex::all_chapters() const {
    std::vector<ChapterRef> all = chapters;
    all.push_back(ref_of(open, {}));
    return all;
}

bool ArchiveIndex::needs(ChapterNumber chapter, const Piece& piece) const {
    return std::ranges::any_of(bases, [&](const Base& base) {
        if (base.trail != piece.trail || !base.reaches(chapter)) {
            return false;
        }
        return piece.base != BaseId() ? piece.base == base.id
                                      : piece.shard >= base.shards.size() ||
                                            piece.through > base.shards[piece.shard].began;
    });
}

std::vector<ObjectRef> ArchiveIndex::objects_of(const Chapter& chapter) const {
    std::vector<ObjectRef> objects;
    std::set<Serial> known;
    const auto add = [&](const ObjectRef& object) {
        if (object.is_set() && known.insert(object.serial).second) {
            objects.push_back(object);
        }
    };
    for (const Piece& piece : chapter.pieces) {
        if (needs(chapter.number, piece)) {
            add(piece.object);
        }
    }
    for (const Standing& standing : chapter.standings) {
        add(standing.leases_before);
        add(standing.leases_after);
    }
    for (const auto& [cut, rules] : chapter.rules) {
        add(rules);
    }
    return objects;
}

void ArchiveIndex::end_trail(TrailId id, const std::string& why) {
    Trail& trail = *find(id);
    trail.is_open = false;
    trail.leases = {};
    for (Base& base : bases) {
        base.is_open = base.is_open && base.trail != id;
    }
    for (Span& span : spans) {
        if (span.trail == id && span.end.empty()) {
            span.end = why;
        }
    }
}

bool ArchiveIndex::expire(std::uint64_t now_ms) {
    std::set<BaseId> expired;
    for (const Base& base : bases) {
        if (has_expired(*this, base, now_ms)) {
            expired.insert(base.id);
        }
    }
    if (expired.empty()) {
        return false;
    }
    std::erase_if(bases, [&expired](const Base& base) { return expired.contains(base.id); });
    std::erase_if(spans, [this](const Span& span) { return kept_parts(*this, span).empty(); });
    std::erase_if(trails, [this](const Trail& trail) {
        return !trail.is_open && find_in(bases, trail.id, &Base::trail) == nullptr;
    });
    std::erase_if(erasures, [this](const Erasure& each) { return has_expired(*this, each); });
    std::erase_if(chapters, [this](const ChapterRef& chapter) {
        return std::ranges::none_of(bases,
                                    [&](const Base& base) { return base.reaches(chapter.number); });
    });
    return true;
}

BackupListing ArchiveIndex::listing() const {
    BackupListing shown;
    shown.bytes = bytes;
    for (const Span& span : spans) {
        for (const Span& part : kept_parts(*this, span)) {
            const std::uint64_t from_ms = part.first.time_ms;
            const Base* const base = find_base(span.trail, part.last.number);
            const bool has_bases_only = find(span.trail)->is_quorum();
            const std::uint64_t to_ms =
                has_bases_only && base != nullptr ? base->first_ms : part.last.time_ms;
            shown.spans.push_back({.keyspace = find(span.trail)->name,
                                   .from_ms = from_ms,
                                   .to_ms = std::max(from_ms, to_ms),
                                   .has_bases_only = has_bases_only,
                                   .end = part.end});
        }
    }
    std::ranges::sort(
        shown.spans, {}, [](const auto& span) { return std::tie(span.keyspace, span.from_ms); });
    for (const Label& label : labels) {
        shown.named.push_back({.name = label.name, .time_ms = label.cut.time_ms});
    }
    return shown;
}

Bytes ArchiveIndex::encode() const {
    TrailCaches caches;
    for (const Trail& trail : trails) {
        if (trail.options.cache.is_on()) {
            caches.emplace_back(trail.id, trail.options.cache);
        }
    }
    Bytes content = encode_fields(*this);
    const std::vector<TrailSplits> splits = splits_of(*this);
    TrailCompressions compressions;
    std::vector<TrailId> etcd_trails;
    for (const Trail& trail : trails) {
        if (trail.options.compression != kv::Compression::kDefault) {
            compressions.emplace_back(trail.id, trail.options.compression);
        }
        if (trail.options.serves_etcd) {
            etcd_trails.push_back(trail.id);
        }
    }
    const bool has_etcd_list = !etcd_trails.empty() || !compressions.empty();
    if (!caches.empty() || has_functions || !splits.empty() || has_etcd_list) {
        put_field(content, caches);
        put_field(content, has_functions);
    }
    if (!splits.empty() || has_etcd_list) {
        put_field(content, splits);
    }
    if (has_etcd_list) {
        put_field(content, etcd_trails);
    }
    if (!compressions.empty()) {
        put_field(content, compressions);
    }
    return content;
}

Result<ArchiveIndex> ArchiveIndex::decode(ByteView content) {
    Decoder from(content);
    ArchiveIndex index;
    TrailCaches caches;
    take_field(from, index);
    if (!from.at_end()) {
        take_field(from, caches);
        take_field(from, index.has_functions);
    }
    std::vector<TrailSplits> splits;
    if (!from.at_end()) {
        take_field(from, splits);
    }
    std::vector<TrailId> etcd_trails;
    if (!from.at_end()) {
        take_field(from, etcd_trails);
    }
    TrailCompressions compressions;
    if (!from.at_end()) {
        take_field(from, compressions);
    }
    for (Trail& trail : index.trails) {
        trail.options.serves_etcd = std::ranges::count(etcd_trails, trail.id) != 0;
        for (const auto& [id, compression] : compressions) {
            if (id == trail.id && compression < kv::Compression::kDefault) {
                trail.options.compression = compression;
            }
        }
    }
    if (!from.at_end()) {
        return Status(Code::kCorruption, "the index of the backup is unreadable");
    }
    for (const auto& [id, cache] : caches) {
        Trail* const trail = index.find(id);
        if (trail == nullptr || !cache.is_valid()) {
            return Status(Code::kCorruption, "the index of the backup is inconsistent");
        }
        trail->options.cache = cache;
    }
    const auto is_possible = [](const Trail& trail) {
        using Engine = decltype(trail.options.engine);
        return (trail.is_quorum() ? trail.shards.size() == 1
                                  : trail.options.replication == kv::Replication::kStrong &&
                                        !trail.shards.empty()) &&
               (trail.options.engine == Engine::kLsm || trail.options.engine == Engine::kMemory);
    };
    const auto fits = [&index](const Base& base) {
        const Trail* const trail = index.find(base.trail);
        return trail != nullptr && trail->shards.size() >= base.shards.size() &&
               !base.shards.empty() && base.shards_done <= base.shards.size();
    };
    if (!apply_splits(splits, index) || !std::ranges::all_of(index.trails, is_possible) ||
        !std::ranges::all_of(index.bases, fits)) {
        return Status(Code::kCorruption, "the index of the backup is inconsistent");
    }
    return index;
}

}  // namespace kvstore::backup
