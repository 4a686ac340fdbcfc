// Unions, intersections and differences of sorted sets. A member of a plain set has the score 1.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <boost/unordered/unordered_flat_set.hpp>

#include "base/parse.h"
#include "mvcc/float_text.h"
#include "redis/arguments.h"
#include "redis/commands/collections/families.h"
#include "redis/commands/collections/scored_members.h"
#include "redis/programs/collection_call.h"

namespace kvstore::redis {
namespace {

using collection::Event;
using collection::Scored;

enum class Merge : std::uint8_t { kIntersection, kUnion, kDifference };
enum class MergeResult : std::uint8_t { kReply, kStore, kCount };
enum class Aggregate : std::uint8_t { kSum, kMin, kMax };

// Such as the sum of both infinities.
double zero_if_nan(double score) {
    return std::isnan(score) ? 0 : score;
}

double aggregated(Aggregate how, double total, double score) {
    if (how == Aggregate::kSum) {
        return zero_if_nan(total + score);
    }
    return (how == Aggregate::kMin ? score < total : score > total) ? score : total;
}

struct WeightedInput {
    [[nodiscard]] std::uint64_t size() const { return (*key)->size(); }
    [[nodiscard]] bool has_scores() const { return key->kind() == mvcc::ValueKind::kSortedSet; }

    // The score may be NaN.
    [[nodiscard]] std::optional<double> find(ByteView member) const {
        if (!has_scores()) {
            return OpenTable(*key)->find(member) ? std::optional(weight) : std::nullopt;
        }
        const std::optional<double> score = OpenSortedSet(*key)->find(member);
        return score ? std::optional(*score * weight) : std::nullopt;
    }

    void visit(Callback<bool(Scored element)> visitor) const {
        if (!has_scores()) {
            OpenTable(*key)->visit([&](collection::Element element) {
                return visitor({.member = element.name, .score = weight});
            });
            return;
        }
        OpenSortedSet(*key)->visit(
            {.count = size()}, collection::Direction::kForward, [&](Scored element) {
                return visitor(
                    {.member = element.member, .score = zero_if_nan(element.score * weight)});
            });
    }

    OpenKey* key = nullptr;
    std::size_t position = 0;  // among the arguments
    double weight = 1;
};

struct MergeRequest {
    Merge merge = Merge::kUnion;
    MergeResult result = MergeResult::kReply;
    std::vector<WeightedInput> inputs{};
    Aggregate aggregate = Aggregate::kSum;
    bool with_scores = false;
    std::int64_t limit = 0;  // of a count; 0: none
};

// ---- arguments ----

void take_weights(CollectionCall& call, std::size_t at, std::span<WeightedInput> inputs) {
    for (WeightedInput& input : inputs) {
        const std::optional<double> weight = mvcc::parse_double(call[at++]);
        if (!weight) {
            call.fail("ERR weight value is not a float");
            return;
        }
        input.weight = *weight;
    }
}

Aggregate parse_aggregate(CollectionCall& call, ByteView word) {
    using enum Aggregate;
    const auto how = find_word<Aggregate>(word, {{"min", kMin}, {"max", kMax}, {"sum", kSum}});
    if (!how) {
        call.fail(kSyntaxError);
    }
    return how.value_or(kSum);
}

void take_merge_options(CollectionCall& call, std::size_t at, MergeRequest& request) {
    const bool is_count = request.result == MergeResult::kCount;
    const bool aggregates = request.merge != Merge::kDifference && !is_count;
    for (; at < call.size() && call.keep_running(); ++at) {
        if (aggregates && call.is_option(at, "weights", request.inputs.size())) {
            take_weights(call, at + 1, request.inputs);
            at += request.inputs.size();
        } else if (aggregates && call.is_option(at, "aggregate", 1)) {
            request.aggregate = parse_aggregate(call, call[++at]);
        } else if (request.result == MergeResult::kReply && call.is_option(at, "withscores")) {
            request.with_scores = true;
        } else if (is_count && call.is_option(at, "limit", 1)) {
            request.limit = parse_int64(call[++at]).value_or(-1);
            if (request.limit < 0) {
                call.fail("ERR LIMIT can't be negative");
                return;
            }
        } else {
            call.fail(kSyntaxError);
            return;
        }
    }
}

// Opens the inputs and reads the options. Returns: false if the call has failed.
bool take_merge_arguments(CollectionCall& call, MergeRequest& request) {
    const std::size_t first = request.result == MergeResult::kStore ? 3 : 2;
    const std::int64_t count = call.integer_at(first - 1).value_or(0);
    if (count < 1) {
        call.fail("ERR at least 1 input key is needed for '" + std::string(call.name()) +
                  "' command");
        return false;
    }
    if (static_cast<std::uint64_t>(count) > call.size() - first) {
        call.fail(kSyntaxError);
        return false;
    }
    const std::size_t end = first + static_cast<std::size_t>(count);
    for (std::size_t at = first; at < end && call.keep_running(); ++at) {
        request.inputs.push_back(
            {.key = &call.open(
                 call[at], Use::kRead, {mvcc::ValueKind::kSortedSet, mvcc::ValueKind::kSet}),
             .position = at});
    }
    take_merge_options(call, end, request);
    // An intersection walks the smallest input. Redis adds scores in this order too.
    if (request.merge != Merge::kDifference) {
        std::ranges::sort(request.inputs, {}, [](const WeightedInput& input) {
            return std::pair(input.size(), input.position);
        });
    }
    return call.is_ok();
}

// ---- combining ----

// Gives `take` the members of an intersection or difference, until it returns false.
// It skips those that `part`, if given, does not want.
void filter_first_input(CollectionCall& call,
                        const MergeRequest& request,
                        Callback<bool(Scored element)> take,
                        ScoredMembers* part = nullptr) {
    const bool must_be_in_others = request.merge == Merge::kIntersection;
    request.inputs.front().visit([&](Scored element) {
        if (part != nullptr && !part->wants(element.member)) {
            return call.keep_running();
        }
        for (const WeightedInput& other : std::span(request.inputs).subspan(1)) {
            const std::optional<double> score = other.find(element.member);
            if (const bool goes_on = call.keep_running();
                !goes_on || score.has_value() != must_be_in_others) {
                return goes_on;
            }
            if (score) {
                element.score = aggregated(request.aggregate, element.score, *score);
            }
        }
        return take(element);
    });
}

// Hashes and compares members, which are given as text or by their index.
struct MemberOrIndex {
    using is_transparent = void;  // NOLINT(readability-identifier-naming)

    [[nodiscard]] static ByteView text_of(ByteView member) { return member; }
    [[nodiscard]] ByteView text_of(std::uint32_t at) const { return members->all()[at].member; }
    std::size_t operator()(auto one) const { return std::hash<ByteView>()(text_of(one)); }
    bool operator()(auto one, auto other) const { return text_of(one) == text_of(other); }

    ScoredMembers* members;
};

void collect_members(CollectionCall& call, const MergeRequest& request, ScoredMembers& members) {
    if (request.merge != Merge::kUnion) {
        filter_first_input(
            call, request, [&members](Scored one) { return members.add(one); }, &members);
        return;
    }
    boost::unordered_flat_set<std::uint32_t, MemberOrIndex, MemberOrIndex> indexes(
        0, {&members}, {&members});
    bool goes_on = true;
    for (std::size_t at = 0; goes_on && at < request.inputs.size(); ++at) {
        const bool is_last = at + 1 == request.inputs.size();
        request.inputs[at].visit([&](Scored element) {
            if (!members.wants(element.member)) {
                return call.keep_running();
            }
            if (const auto found = indexes.find(element.member); found != indexes.end()) {
                double& total = members.all()[*found].score;
                total = aggregated(request.aggregate, total, element.score);
                return call.keep_running();
            }
            goes_on = members.add(element);
            // The last input is the largest, and no later one looks for its members.
            if (!is_last) {
                indexes.insert(static_cast<std::uint32_t>(indexes.size()));
            }
            return goes_on;
        });
    }
}

template <Merge How>
void reply_merged(CollectionCall& call) {
    MergeRequest request{.merge = How, .result = MergeResult::kReply};
    if (take_merge_arguments(call, request)) {
        ScoredMembers members(call, ScoredMembers::Purpose::kReply);
        members.reserve(
            (How == Merge::kUnion ? request.inputs.back() : request.inputs.front()).size());
        collect_members(call, request, members);
        members.reply(request.with_scores);
    }
}

template <Merge How, Event Stored>
void store_merged(CollectionCall& call) {
    MergeRequest request{.merge = How, .result = MergeResult::kStore};
    if (take_merge_arguments(call, request)) {
        const OpenSortedSet target = call.open_sorted_set(call[1], Use::kReplace);
        std::uint64_t count_max = 0;
        for (const WeightedInput& input :
             std::span(request.inputs).first(How == Merge::kUnion ? request.inputs.size() : 1)) {
            count_max += input.size();
        }
        ScoredMembers::store(call, target, Stored, count_max, [&](ScoredMembers& members) {
            collect_members(call, request, members);
        });
    }
}

void zintercard(CollectionCall& call) {
    MergeRequest request{.merge = Merge::kIntersection, .result = MergeResult::kCount};
    if (take_merge_arguments(call, request)) {
        std::int64_t count = 0;
        filter_first_input(call, request, [&](Scored /*element*/) {
            return ++count != request.limit && call.keep_running();
        });
        call.reply().integer(count);
    }
}

}  // namespace

CommandRows sorted_set_combination_commands() {
    using enum Merge;
    constexpr KeySpec kInputs = keys_counted_at(1);
    constexpr KeySpec kTargetAndInputs{.first = 1, .last = 1, .step = 1, .count_at = 2};
    // clang-format off
    return {
        {"zdiff", -3, kRead, kSlowRead, kInputs, Permission::kKeys, on_collections<reply_merged<kDifference>>,
         "6.2.0", "Lists the members of the first sorted set that no other one has"},
        {"zdiffstore", -4, kWrite, kSlowAdd, kTargetAndInputs, Permission::kKeys, on_collections<store_merged<kDifference, Event::kZdiffstore>>,
         "6.2.0", "Replaces a key with the result of ZDIFF"},
        {"zinter", -3, kRead, kSlowRead, kInputs, Permission::kKeys, on_collections<reply_merged<kIntersection>>,
         "6.2.0", "Lists the members that all the sorted sets have, with combined scores"},
        {"zintercard", -3, kRead, kSlowRead, kInputs, Permission::kKeys, on_collections<zintercard>,
         "7.0.0", "Counts the members that all the sorted sets have, up to a limit"},
        {"zinterstore", -4, kWrite, kSlowAdd, kTargetAndInputs, Permission::kKeys, on_collections<store_merged<kIntersection, Event::kZinterstore>>,
         "2.0.0", "Replaces a key with the result of ZINTER"},
        {"zunion", -3, kRead, kSlowRead, kInputs, Permission::kKeys, on_collections<reply_merged<kUnion>>,
         "6.2.0", "Lists the members that any of the sorted sets has, with combined scores"},
        {"zunionstore", -4, kWrite, kSlowAdd, kTargetAndInputs, Permission::kKeys, on_collections<store_merged<kUnion, Event::kZunionstore>>,
         "2.0.0", "Replaces a key with the result of ZUNION"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
