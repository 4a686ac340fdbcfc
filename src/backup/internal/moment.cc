#include "backup/internal/moment.h"

#include <algorithm>
#include <optional>

#include "base/time_text.h"

namespace kvstore::backup {
namespace {

std::uint64_t newest_time_of(const ArchiveIndex& index, const std::string& keyspace) {
    RestorePoint newest;
    for (const FullBackup& full_backup : index.full_backups) {
        if (full_backup.last_point > newest.number &&
            (keyspace.empty() || index.find(full_backup.stream)->name == keyspace)) {
            newest = {.number = full_backup.last_point, .time_ms = full_backup.last_ms};
        }
    }
    return newest.time_ms;
}

// Nullopt: it cannot be restored; `lacking` then names a keyspace that is the reason.
std::optional<Moment> moment_at(const ArchiveIndex& index,
                                const IndexSegment& segment,
                                RestorePoint restore_point,
                                const std::string& keyspace,
                                std::string& lacking) {
    Moment moment{.restore_point = restore_point};
    for (const Standing& standing : segment.standings) {
        if (standing.first > restore_point.number || standing.last < restore_point.number ||
            (!keyspace.empty() && standing.name != keyspace)) {
            continue;
        }
        if (index.find_full_backup(standing.stream, restore_point.number) == nullptr) {
            lacking = standing.name;
            return std::nullopt;
        }
        moment.keyspaces.push_back(standing);
    }
    std::ranges::sort(moment.keyspaces, {}, &Standing::name);
    for (const auto& [since, rules] : segment.rules) {
        moment.rules = since <= restore_point.number ? rules : moment.rules;
    }
    return moment.keyspaces.empty() ? std::nullopt : std::optional(moment);
}

Status no_such_moment(const ArchiveIndex& index,
                      const MomentWish& wish,
                      const std::string& lacking) {
    const std::string what = lacking.empty() ? "any keyspace" : "keyspace '" + lacking + "'";
    if (wish.restore_point != RestorePointNumber()) {
        constexpr std::size_t kNamesBytesMax = 500;
        std::string others;
        for (const ChangeStream& stream : index.streams) {
            if (index.find_full_backup(stream.id, wish.restore_point) != nullptr &&
                !others.ends_with("…")) {
                others += others.size() < kNamesBytesMax ? " '" + stream.name + "'" : " …";
            }
        }
        return {
            Code::kNotFound,
            "this backup does not hold " + what + (others.empty() ? "" : "; it holds" + others)};
    }
    std::uint64_t earlier = 0;
    std::uint64_t later = UINT64_MAX;
    for (const BackupListing::Span& span : index.listing().spans) {
        if (lacking.empty() || span.keyspace == lacking) {
            earlier = span.to_ms <= wish.time_ms ? std::max(earlier, span.to_ms) : earlier;
            later = span.from_ms > wish.time_ms ? std::min(later, span.from_ms) : later;
        }
    }
    std::string text = "the backup does not hold " + what;
    text += wish.time_ms != 0 ? " at " + format_time(wish.time_ms) : "";
    text += earlier != 0 ? "; the previous restore point is " + format_time(earlier) : "";
    text += later != UINT64_MAX ? "; the next restore point is " + format_time(later) : "";
    text += lacking != wish.keyspace ? "; --keyspace restores the others" : "";
    return {Code::kNotFound, text + "; see `kvstore backup list`"};
}

// Adds the data objects of one shard for its revisions after `began` and up to `until`: the
// changes, newest first, and then the full backup. Errors: kCorruption.
Status add_data_objects(ShardPlan& plan,
                        const std::vector<DataObject>& data_objects,
                        Revision began,
                        Revision until) {
    std::vector<DataObject> changes;
    std::ranges::copy_if(
        data_objects, std::back_inserter(changes), [until](const DataObject& data_object) {
            return data_object.full_backup == FullBackupId() && data_object.after < until;
        });
    Revision reached = began;
    for (auto data_object = changes.begin();
         data_object != changes.end() && data_object->after == reached;
         ++data_object) {
        reached = data_object->through;
    }
    if (reached < until) {
        return {Code::kCorruption,
                "the changes of " + plan.name + " are missing after revision " +
                    std::to_string(reached.value())};
    }
    plan.data_objects.insert(plan.data_objects.end(), changes.rbegin(), changes.rend());
    std::ranges::copy_if(
        data_objects, std::back_inserter(plan.data_objects), [](const DataObject& data_object) {
            return data_object.full_backup != FullBackupId();
        });
    return {};
}

}  // namespace

async::Task<Result<Moment>> find_moment(Repository* repository,
                                        const ArchiveIndex* index,
                                        MomentWish wish) {
    const bool is_exact = wish.restore_point != RestorePointNumber();
    wish.time_ms = wish.time_ms != 0 ? wish.time_ms : newest_time_of(*index, wish.keyspace);
    const std::uint64_t earliest_ms = wish.time_ms - std::min(wish.time_ms, kReachBackMs);
    std::optional<Moment> best;
    std::string lacking = wish.keyspace;
    // Newest first, so that damage of an older index segment does not matter.
    std::vector<SegmentRef> segments = index->all_segments();
    if (!is_exact) {
        std::ranges::reverse(segments);
    }
    for (const SegmentRef& ref : segments) {
        if (is_exact ? ref.last_point < wish.restore_point
                     : ref.earliest_ms > wish.time_ms || ref.latest_ms < earliest_ms) {
            continue;
        }
        if (best && ref.latest_ms <= best->restore_point.time_ms) {
            continue;
        }
        KVSTORE_CO_TRY(const IndexSegment segment, co_await repository->load_segment(index, ref));
        for (const RestorePoint& restore_point : segment.restore_points) {
            const std::uint64_t from_ms = best ? best->restore_point.time_ms : earliest_ms;
            if (is_exact
                    ? restore_point.number == wish.restore_point
                    : from_ms <= restore_point.time_ms && restore_point.time_ms <= wish.time_ms) {
                std::optional<Moment> found =
                    moment_at(*index, segment, restore_point, wish.keyspace, lacking);
                if (found) {
                    best = std::move(found);
                }
            }
        }
        if (is_exact) {
            break;
        }
    }
    if (!best) {
        co_return no_such_moment(*index, wish, lacking);
    }
    co_return *std::move(best);
}

std::uint64_t ShardPlan::bytes() const {
    std::uint64_t sum = 0;
    for (const DataObject& data_object : data_objects) {
        sum += data_object.object.size;
    }
    return sum;
}

async::Task<Result<std::vector<ShardPlan>>> plan_shards(Repository* repository,
                                                        const ArchiveIndex* index,
                                                        const FullBackup* full_backup,
                                                        const Standing* standing) {
    const ChangeStream& stream = *index->find(full_backup->stream);
    const std::size_t count = standing->points.size();
    if (count > stream.shards.size() || count < full_backup->shards.size()) {
        co_return Status(Code::kCorruption,
                         "a restore point of keyspace '" + stream.name +
                             "' has different shards from its full backup");
    }
    std::vector<std::vector<DataObject>> data_objects(count);
    for (const SegmentRef& ref : index->all_segments()) {
        if (ref.number < full_backup->first_segment) {
            continue;
        }
        KVSTORE_CO_TRY(IndexSegment segment, co_await repository->load_segment(index, ref));
        for (DataObject& data_object : segment.data_objects) {
            if (data_object.stream == stream.id && data_object.shard < count &&
                (data_object.full_backup != FullBackupId()
                     ? data_object.full_backup == full_backup->id
                     : data_object.through > full_backup->began_in(stream, data_object.shard))) {
                data_objects[data_object.shard].push_back(std::move(data_object));
            }
        }
        if (ref.last_point >= standing->last) {
            break;
        }
    }
    std::vector<ShardPlan> plans;
    for (const std::size_t own : stream.open_places(count)) {
        const ChangeStream::Shard& shard = stream.shards[own];
        ShardPlan plan{.name = "shard " + std::to_string(shard.id.value()) + " of keyspace '" +
                               stream.name + "'",
                       .point = stream.is_quorum() ? kv::ShardPoint{.digest = full_backup->digest}
                                                   : standing->points[own],
                       .range = {.from = shard.range_start, .to = shard.lineage.range_end}};
        for (const std::size_t place : stream.ancestry_of(own)) {
            const ChangeStream::Shard& source = stream.shards[place];
            const Revision until = place == own ? plan.point.revision : source.lineage.last;
            KVSTORE_CO_TRY_OK(add_data_objects(
                plan, data_objects[place], full_backup->began_in(stream, place), until));
            if (place != own) {
                plan.ancestors[place] = {.from = source.range_start,
                                         .to = source.lineage.range_end};
            }
        }
        plans.push_back(std::move(plan));
    }
    co_return plans;
}

}  // namespace kvstore::backup
