// Commands on single members of sorted sets, and pops.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>

#include "mvcc/float_text.h"
#include "redis/arguments.h"
#include "redis/commands/collections/families.h"
#include "redis/commands/collections/pops.h"
#include "redis/programs/collection_call.h"
#include "redis/programs/collection_reads.h"

namespace kvstore::redis {
namespace {

using collection::Event;
using collection::Scored;

void reply_score(CollectionCall& call, std::optional<double> score) {
    score ? call.reply().real(*score) : call.reply().null();
}

// ---- read ----

void zscore(CollectionCall& call) {
    reply_score(call, call.open_sorted_set(call[1], Use::kRead)->find(call[2]));
}

void zmscore(CollectionCall& call) {
    const OpenSortedSet set = call.open_sorted_set(call[1], Use::kRead);
    call.reply().array(call.size() - 2);
    for (std::size_t i = 2; i < call.size() && call.keep_running(); ++i) {
        reply_score(call, set->find(call[i]));
    }
}

template <End From>
void zrank(CollectionCall& call) {
    const bool with_score = call.size() > 3;
    if (call.size() > 4 || (with_score && !equals_ignoring_case(call[3], "withscore"))) {
        call.fail(call.size() > 4 ? wrong_arity_text(call.name()) : kSyntaxError);
        return;
    }
    const OpenSortedSet set = call.open_sorted_set(call[1], Use::kRead);
    const std::optional<double> score = set->find(call[2]);
    if (!score) {
        with_score ? call.reply().null_array() : call.reply().null();
        return;
    }
    const std::uint64_t rank = set->rank_of({.member = call[2], .score = *score});
    if (with_score) {
        call.reply().array(2);
    }
    call.integer(From == End::kFront ? rank : set->size() - 1 - rank);
    if (with_score) {
        call.reply().real(*score);
    }
}

void zrandmember(CollectionCall& call) {
    const auto write = [&call](OpenKey& set, std::uint64_t rank, bool with_score) {
        const Scored element = OpenSortedSet(set)->at(rank);
        call.reply().bulk(element.member);
        if (with_score) {
            call.reply().real(element.score);
        }
    };
    reply_random(call, mvcc::ValueKind::kSortedSet, "withscores", write);
}

// ---- write ----

struct ZaddOptions {
    bool only_new = false;       // NX
    bool only_existing = false;  // XX
    bool only_greater = false;   // GT
    bool only_less = false;      // LT
    bool counts_changes = false;
    bool increments = false;
    std::size_t first_score = 2;
    double last_score = 0;  // parsed already; most commands have no other

    // Returns: false if `word` is no option.
    bool take(ByteView word) {
        if (word.empty() || word.front() <= '9') {
            return false;
        }
        const auto is = [argument = word](std::string_view name, bool& option) {
            const bool matches = equals_ignoring_case(argument, name);
            option = option || matches;
            return matches;
        };
        return is("nx", only_new) || is("xx", only_existing) || is("gt", only_greater) ||
               is("lt", only_less) || is("ch", counts_changes) || is("incr", increments);
    }
};

// Returns: false if the call has failed.
bool take_zadd_arguments(CollectionCall& call, ZaddOptions& options) {
    while (options.first_score < call.size() && options.take(call[options.first_score])) {
        ++options.first_score;
    }
    const std::size_t rest = call.size() - options.first_score;
    const bool compares = options.only_greater || options.only_less;
    if (rest == 0 || rest % 2 != 0) {
        call.fail(kSyntaxError);
    } else if (options.only_new && options.only_existing) {
        call.fail("ERR XX and NX options at the same time are not compatible");
    } else if ((options.only_new && compares) || (options.only_greater && options.only_less)) {
        call.fail("ERR GT, LT, and/or NX options at the same time are not compatible");
    } else if (options.increments && rest > 2) {
        call.fail("ERR INCR option supports a single increment-element pair");
    }
    for (std::size_t at = options.first_score; at < call.size() && call.is_ok(); at += 2) {
        const std::optional<double> score = mvcc::parse_double(call[at]);
        if (call.check_size(call[at + 1]) && !score) {
            call.fail("ERR value is not a valid float");
        }
        options.last_score = score.value_or(0);
    }
    return call.is_ok();
}

// Returns: the score that the member gets; nullopt: the options skip it, or the call has failed.
std::optional<double> next_score(CollectionCall& call,
                                 const ZaddOptions& options,
                                 std::optional<double> old,
                                 double given) {
    if (old ? options.only_new : options.only_existing) {
        return std::nullopt;
    }
    const double score = old && options.increments ? *old + given : given;
    if (std::isnan(score)) {
        call.fail("ERR resulting score is not a number (NaN)");
        return std::nullopt;
    }
    const bool is_skipped =
        old && ((options.only_greater && score <= *old) || (options.only_less && score >= *old));
    return is_skipped ? std::nullopt : std::optional(score);
}

template <bool Increments>
void zadd(CollectionCall& call) {
    ZaddOptions options{.increments = Increments};
    if (!take_zadd_arguments(call, options)) {
        return;
    }
    const bool shows_scores = options.increments || options.only_greater || options.only_less;
    const OpenSortedSet set =
        call.open_sorted_set(call[1], shows_scores ? Use::kReadWrite : Use::kWrite);
    std::uint64_t added = 0;
    std::uint64_t changed = 0;
    std::optional<double> score;
    for (std::size_t at = options.first_score; at < call.size() && call.keep_running(); at += 2) {
        const std::optional<double> old = set->find(call[at + 1]);
        const double given =
            at + 2 == call.size() ? options.last_score : mvcc::parse_double(call[at]).value_or(0);
        score = next_score(call, options, old, given);
        if (score && score != old) {
            set->put({.member = call[at + 1], .score = *score}, old);
            added += old ? 0U : 1U;
            ++changed;
        }
    }
    if (changed > 0) {
        call.store(set, options.increments ? Event::kZincr : Event::kZadd);
    }
    options.increments ? reply_score(call, score)
                       : call.integer(options.counts_changes ? changed : added);
}

void zrem(CollectionCall& call) {
    call.erase_named(call.open_sorted_set(call[1], Use::kWrite), Event::kZrem);
}

template <End At>
void zpop(CollectionCall& call) {
    const std::optional<std::uint64_t> wanted = parse_pop_count(call);
    if (!wanted) {
        return;
    }
    const OpenSortedSet set = call.open_sorted_set(call[1], Use::kReadWrite);
    const std::uint64_t count = std::min(*wanted, set->size());
    const bool is_nested = call.size() == 3 && call.reply().protocol() == Protocol::kResp3;
    call.reply().array(is_nested ? count : 2 * count);
    pop_members(call, set, At, count, is_nested);
}

}  // namespace

CommandRows sorted_set_commands() {
    using enum End;
    // clang-format off
    return {
        {"zadd", -4, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<zadd<false>>,
         "1.2.0", "Sets the scores of members and counts the new ones"},
        {"zcard", 2, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<count_elements<mvcc::ValueKind::kSortedSet>>,
         "1.2.0", "Counts the members of a sorted set"},
        {"zincrby", 4, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<zadd<true>>,
         "1.2.0", "Adds a number to a member's score"},
        {"zmpop", -4, kWrite, kSlowChange, keys_counted_at(1), Permission::kKeys, on_collections<run_multi_pop<mvcc::ValueKind::kSortedSet>>,
         "7.0.0", "Takes members from an end of the first sorted set that exists"},
        {"zmscore", -3, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<zmscore>,
         "6.2.0", "As ZSCORE, for several members"},
        {"zpopmax", -2, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<zpop<kBack>>,
         "5.0.0", "Takes out the members with the highest scores"},
        {"zpopmin", -2, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<zpop<kFront>>,
         "5.0.0", "Takes out the members with the lowest scores"},
        {"zrandmember", -2, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<zrandmember>,
         "6.2.0", "Picks members of a sorted set at random"},
        {"zrank", -3, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<zrank<kFront>>,
         "2.0.0", "Counts the members that sort before a member"},
        {"zrem", -3, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<zrem>,
         "1.2.0", "Deletes members of a sorted set and counts those that existed"},
        {"zrevrank", -3, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<zrank<kBack>>,
         "2.0.0", "Counts the members that sort after a member"},
        {"zscan", -3, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<scan_elements<mvcc::ValueKind::kSortedSet>>,
         "2.8.0", "Reads a sorted set a page at a time; the cursor is valid on every node"},
        {"zscore", 3, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<zscore>,
         "1.2.0", "Reads a member's score"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
