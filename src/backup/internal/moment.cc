#include "backup/internal/moment.h"

#include <algorithm>
#include <optional>

#include "base/time_text.h"

namespace kvstore::backup {
namespace {

std::uint64_t newest_time_of(const ArchiveIndex& index, const std::string& keyspace) {
    Cut newest;
    for (const Base& base : index.bases) {
        if (base.last_cut > newest.number &&
            (keyspace.empty() || index.find(base.trail)->name == keyspace)) {
            newest = {.number = base.last_cut, .time_ms = base.last_ms};
        }
    }
    return newest.time_ms;
}

// Nullopt: it cannot be restored; `lacking` then names a keyspace that is the reason.
std::optional<Moment> moment_at(const ArchiveIndex& index,
                                const Chapter& chapter,
                                Cut cut,
                                const std::string& keyspace,
                                std::string& lacking) {
    Moment moment{.cut = cut};
    for (const Standing& standing : chapter.standings) {
        if (standing.first > cut.number || standing.last < cut.number ||
            (!keyspace.empty() && standing.name != keyspace)) {
            continue;
        }
        if (index.find_base(standing.trail, cut.number) == nullptr) {
            lacking = standing.name;
            return std::nullopt;
        }
        moment.keyspaces.push_back(standing);
    }
    std::ranges::sort(moment.keyspaces, {}, &Standing::name);
    for (const auto& [since, rules] : chapter.rules) {
        moment.rules = since <= cut.number ? rules : moment.rules;
    }
    return moment.keyspaces.empty() ? std::nullopt : std::optional(moment);
}

Status no_such_moment(const ArchiveIndex& index,
                      const MomentWish& wish,
                      const std::string& lacking) {
    const std::string what = lacking.empty() ? "any keyspace" : "keyspace '" + lacking + "'";
    if (wish.cut != CutNumber()) {
        constexpr std::size_t kNamesBytesMax = 500;
        std::string others;
        for (const Trail& trail : index.trails) {
            if (index.find_base(trail.id, wish.cut) != nullptr && !others.ends_with("…")) {
                others += others.size() < kNamesBytesMax ? " '" + trail.name + "'" : " …";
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

// Adds the pieces of one shard for its revisions after `began` and up to `until`: the changes,
// newest first, and then the base. Errors: kCorruption.
Status add_pieces(ShardPlan& plan,
                  const std::vector<Piece>& pieces,
                  Revision began,
                  Revision until) {
    std::vector<Piece> changes;
    std::ranges::copy_if(pieces, std::back_inserter(changes), [until](const Piece& piece) {
        return piece.base == BaseId() && piece.after < until;
    });
    Revision reached = began;
    for (auto piece = changes.begin(); piece != changes.end() && piece->after == reached; ++piece) {
        reached = piece->through;
    }
    if (reached < until) {
        return {Code::kCorruption,
                "the changes of " + plan.name + " are missing after revision " +
                    std::to_string(reached.value())};
    }
    plan.pieces.insert(plan.pieces.end(), changes.rbegin(), changes.rend());
    std::ranges::copy_if(pieces, std::back_inserter(plan.pieces), [](const Piece& piece) {
        return piece.base != BaseId();
    });
    return {};
}

}  // namespace

async::Task<Result<Moment>> find_moment(Repository* repository,
                                        const ArchiveIndex* index,
                                        MomentWish wish) {
    const bool is_exact = wish.cut != CutNumber();
    wish.time_ms = wish.time_ms != 0 ? wish.time_ms : newest_time_of(*index, wish.keyspace);
    const std::uint64_t earliest_ms = wish.time_ms - std::min(wish.time_ms, kReachBackMs);
    std::optional<Moment> best;
    std::string lacking = wish.keyspace;
    // Newest first, so that damage of an older chapter does not matter.
    std::vector<ChapterRef> chapters = index->all_chapters();
    if (!is_exact) {
        std::ranges::reverse(chapters);
    }
    for (const ChapterRef& ref : chapters) {
        if (is_exact ? ref.last_cut < wish.cut
                     : ref.earliest_ms > wish.time_ms || ref.latest_ms < earliest_ms) {
            continue;
        }
        if (best && ref.latest_ms <= best->cut.time_ms) {
            continue;
        }
        KVSTORE_CO_TRY(const Chapter chapter, co_await repository->load_chapter(index, ref));
        for (const Cut& cut : chapter.cuts) {
            const std::uint64_t from_ms = best ? best->cut.time_ms : earliest_ms;
            if (is_exact ? cut.number == wish.cut
                         : from_ms <= cut.time_ms && cut.time_ms <= wish.time_ms) {
                std::optional<Moment> found =
                    moment_at(*index, chapter, cut, wish.keyspace, lacking);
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
    for (const Piece& piece : pieces) {
        sum += piece.object.size;
    }
    return sum;
}

async::Task<Result<std::vector<ShardPlan>>> plan_shards(Repository* repository,
                                                        const ArchiveIndex* index,
                                                        const Base* base,
                                                        const Standing* standing) {
    const Trail& trail = *index->find(base->trail);
    const std::size_t count = standing->points.size();
    if (count > trail.shards.size() || count < base->shards.size()) {
        co_return Status(Code::kCorruption,
                         "a restore point of keyspace '" + trail.name +
                             "' has different shards from its full backup");
    }
    std::vector<std::vector<Piece>> pieces(count);
    for (const ChapterRef& ref : index->all_chapters()) {
        if (ref.number < base->first_chapter) {
            continue;
        }
        KVSTORE_CO_TRY(Chapter chapter, co_await repository->load_chapter(index, ref));
        for (Piece& piece : chapter.pieces) {
            if (piece.trail == trail.id && piece.shard < count &&
                (piece.base != BaseId() ? piece.base == base->id
                                        : piece.through > base->began_in(trail, piece.shard))) {
                pieces[piece.shard].push_back(std::move(piece));
            }
        }
        if (ref.last_cut >= standing->last) {
            break;
        }
    }
    std::vector<ShardPlan> plans;
    for (const std::size_t own : trail.open_places(count)) {
        const Trail::Shard& shard = trail.shards[own];
        ShardPlan plan{.name = "shard " + std::to_string(shard.id.value()) + " of keyspace '" +
                               trail.name + "'",
                       .point = trail.is_quorum() ? kv::ShardPoint{.digest = base->digest}
                                                  : standing->points[own],
                       .range = {.from = shard.range_start, .to = shard.lineage.range_end}};
        for (const std::size_t place : trail.ancestry_of(own)) {
            const Trail::Shard& source = trail.shards[place];
            const Revision until = place == own ? plan.point.revision : source.lineage.last;
            KVSTORE_CO_TRY_OK(add_pieces(plan, pieces[place], base->began_in(trail, place), until));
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
