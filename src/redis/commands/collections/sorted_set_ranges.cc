// Commands on a range of a sorted set. Each turns its limits into ranks first.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <optional>

#include "redis/arguments.h"
#include "redis/commands/collections/families.h"
#include "redis/commands/collections/scored_members.h"
#include "redis/programs/collection_call.h"
#include "redis/programs/collection_reads.h"

namespace kvstore::redis {
namespace {

using collection::Bound;
using collection::Direction;
using collection::Event;
using collection::Range;

enum class RangeBy : std::uint8_t { kRank, kScore, kMember };

// ---- limits ----

// Redis accepts more here than in a score: an empty text, leading blanks, and overflow.
std::optional<double> parse_score_limit(ByteView text) {
    const Bytes number(text.substr(text.starts_with('(') ? 1 : 0));
    char* end = nullptr;
    const double score = std::strtod(number.c_str(), &end);
    return *end != '\0' || std::isnan(score) ? std::nullopt : std::optional(score);
}

bool is_member_limit(ByteView text) {
    return text == "-" || text == "+" || text.starts_with('(') || text.starts_with('[');
}

class RangeLimits {
public:
    // Reads arguments `at` and `at + 1`. Nullopt: the error is the reply.
    static std::optional<RangeLimits> parse(CollectionCall& call,
                                            std::size_t at,
                                            RangeBy by,
                                            Direction direction = Direction::kForward) {
        RangeLimits limits;
        limits.by_ = by;
        limits.is_reversed_ = direction == Direction::kBackward;
        limits.min_.text = call[limits.is_reversed_ ? at + 1 : at];
        limits.max_.text = call[limits.is_reversed_ ? at : at + 1];
        if (by == RangeBy::kRank) {
            limits.indexes_ = parse_indexes(call, at).value_or(Indexes{});
        } else if (by == RangeBy::kScore) {
            for (Limit* const limit : {&limits.min_, &limits.max_}) {
                const std::optional<double> score = parse_score_limit(limit->text);
                limit->score = score.value_or(0);
                if (!score) {
                    call.fail("ERR min or max is not a float");
                }
            }
        } else if (!is_member_limit(call[at]) || !is_member_limit(call[at + 1])) {
            call.fail("ERR min or max not valid string range item");
        }
        return call.is_ok() ? std::optional(limits) : std::nullopt;
    }

    [[nodiscard]] Range range_in(OpenSortedSet set) const {
        if (by_ == RangeBy::kRank) {
            const Range range = indexes_.range_in(set->size());
            return {.first = is_reversed_ ? set->size() - range.first - range.count : range.first,
                    .count = range.count};
        }
        const auto is_open = [](const Limit& limit) {
            return limit.text.starts_with('(');
        };
        const std::uint64_t first =
            count_up_to(set, min_, is_open(min_) ? Bound::kInclusive : Bound::kExclusive);
        const std::uint64_t end =
            count_up_to(set, max_, is_open(max_) ? Bound::kExclusive : Bound::kInclusive);
        return {.first = first, .count = std::max(first, end) - first};
    }

private:
    struct Limit {
        ByteView text;
        double score = 0;
    };

    [[nodiscard]] std::uint64_t count_up_to(OpenSortedSet set, Limit limit, Bound bound) const {
        if (by_ == RangeBy::kScore) {
            return set->count_up_to_score(limit.score, bound);
        }
        if (limit.text == "-" || limit.text == "+") {
            return limit.text == "-" ? 0 : set->size();
        }
        return set->count_up_to_member(limit.text.substr(1), bound);
    }

    RangeBy by_ = RangeBy::kRank;
    bool is_reversed_ = false;
    Indexes indexes_;
    Limit min_;
    Limit max_;
};

// ---- ZRANGE and its relatives ----

struct RangeQuery {
    // An older command fixes these two, and then takes no option for them.
    std::optional<RangeBy> by{};
    std::optional<Direction> direction{};
    bool is_stored = false;
    bool with_scores = false;
    std::int64_t offset = 0;
    std::int64_t count = -1;  // negative: all
};

void take_range_options(CollectionCall& call, std::size_t at, RangeQuery& query) {
    for (; at < call.size() && call.is_ok(); ++at) {
        if (!query.is_stored && call.is_option(at, "withscores")) {
            query.with_scores = true;
        } else if (call.is_option(at, "limit", 2)) {
            query.offset = call.integer_at(++at).value_or(0);
            query.count = call.integer_at(++at).value_or(0);
        } else if (!query.direction && call.is_option(at, "rev")) {
            query.direction = Direction::kBackward;
        } else if (!query.by && (call.is_option(at, "byscore") || call.is_option(at, "bylex"))) {
            query.by = call.is_option(at, "bylex") ? RangeBy::kMember : RangeBy::kScore;
        } else {
            call.fail(kSyntaxError);
        }
    }
    if (query.count != -1 && query.by.value_or(RangeBy::kRank) == RangeBy::kRank) {
        call.fail(
            "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or "
            "BYLEX");
    } else if (query.with_scores && query.by == RangeBy::kMember) {
        call.fail("ERR syntax error, WITHSCORES not supported in combination with BYLEX");
    }
}

// The part of `range` that LIMIT selects.
Range limited(Range range, const RangeQuery& query) {
    // As unsigned numbers, a negative offset skips all members, and a negative count takes all.
    const std::uint64_t offset = std::min(static_cast<std::uint64_t>(query.offset), range.count);
    const std::uint64_t count =
        std::min(static_cast<std::uint64_t>(query.count), range.count - offset);
    const bool is_reversed = query.direction == Direction::kBackward;
    return {.first = range.first + (is_reversed ? range.count - offset - count : offset),
            .count = count};
}

void run_range_query(CollectionCall& call, RangeQuery query) {
    const std::size_t key_at = query.is_stored ? 2 : 1;
    take_range_options(call, key_at + 3, query);
    const RangeBy by = query.by.value_or(RangeBy::kRank);
    const Direction direction = query.direction.value_or(Direction::kForward);
    const std::optional<RangeLimits> limits = RangeLimits::parse(call, key_at + 1, by, direction);
    if (!limits) {
        return;
    }
    const OpenSortedSet set = call.open_sorted_set(call[key_at], Use::kRead);
    const Range whole = limits->range_in(set);
    const Range range = by == RangeBy::kRank ? whole : limited(whole, query);
    if (!query.is_stored) {
        set->visit(range, direction, ScoredReply(call, range.count, query.with_scores));
        return;
    }
    const OpenSortedSet target = call.open_sorted_set(call[1], Use::kReplace);
    ScoredMembers::store(
        call, target, Event::kZrangestore, range.count, [&](ScoredMembers& members) {
            set->visit(range, Direction::kForward, [&](collection::Scored element) {
                return members.wants(element.member) ? members.add(element) : call.keep_running();
            });
        });
}

void zrange(CollectionCall& call) {
    run_range_query(call, {});
}

void zrangestore(CollectionCall& call) {
    run_range_query(call, {.is_stored = true});
}

template <RangeBy By, Direction Towards>
void zrange_by(CollectionCall& call) {
    run_range_query(call, {.by = By, .direction = Towards});
}

// ---- counting and removing ----

template <RangeBy By>
void zcount(CollectionCall& call) {
    if (const std::optional<RangeLimits> limits = RangeLimits::parse(call, 2, By)) {
        call.integer(limits->range_in(call.open_sorted_set(call[1], Use::kRead)).count);
    }
}

template <RangeBy By, Event Removed>
void zremrange(CollectionCall& call) {
    if (const std::optional<RangeLimits> limits = RangeLimits::parse(call, 2, By)) {
        const OpenSortedSet set = call.open_sorted_set(call[1], Use::kWrite);
        const Range range = limits->range_in(set);
        call.erase_and_store(set, range, Removed);
        call.integer(range.count);
    }
}

}  // namespace

CommandRows sorted_set_range_commands() {
    using enum RangeBy;
    using enum Direction;
    // clang-format off
    return {
        {"zcount", 4, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<zcount<kScore>>,
         "2.0.0", "Counts the members between two scores"},
        {"zlexcount", 4, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<zcount<kMember>>,
         "2.8.9", "Counts the members between two names, if all scores are equal"},
        {"zrange", -4, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<zrange>,
         "1.2.0", "Reads the members between two ranks, scores or names"},
        {"zrangebylex", -4, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<zrange_by<kMember, kForward>>,
         "2.8.9", "As ZRANGE with BYLEX"},
        {"zrangebyscore", -4, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<zrange_by<kScore, kForward>>,
         "1.0.5", "As ZRANGE with BYSCORE"},
        {"zrangestore", -5, kWrite, kSlowAdd, kTwoKeys, Permission::kKeys, on_collections<zrangestore>,
         "6.2.0", "Replaces a key with the result of ZRANGE"},
        {"zremrangebylex", 4, kWrite, kSlowChange, kOneKey, Permission::kKeys, on_collections<zremrange<kMember, Event::kZremrangebylex>>,
         "2.8.9", "Deletes the members between two names, if all scores are equal"},
        {"zremrangebyrank", 4, kWrite, kSlowChange, kOneKey, Permission::kKeys, on_collections<zremrange<kRank, Event::kZremrangebyrank>>,
         "2.0.0", "Deletes the members between two ranks"},
        {"zremrangebyscore", 4, kWrite, kSlowChange, kOneKey, Permission::kKeys, on_collections<zremrange<kScore, Event::kZremrangebyscore>>,
         "1.2.0", "Deletes the members between two scores"},
        {"zrevrange", -4, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<zrange_by<kRank, kBackward>>,
         "1.2.0", "As ZRANGE with REV"},
        {"zrevrangebylex", -4, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<zrange_by<kMember, kBackward>>,
         "2.8.9", "As ZRANGE with BYLEX and REV"},
        {"zrevrangebyscore", -4, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<zrange_by<kScore, kBackward>>,
         "2.2.0", "As ZRANGE with BYSCORE and REV"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
