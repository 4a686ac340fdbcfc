// Commands on sets.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <vector>

#include <boost/unordered/unordered_flat_set.hpp>

#include "base/parse.h"
#include "collection/page_copy.h"
#include "redis/arguments.h"
#include "redis/commands/collections/families.h"
#include "redis/commands/collections/pops.h"
#include "redis/commands/collections/scored_members.h"
#include "redis/programs/collection_call.h"
#include "redis/programs/collection_reads.h"

namespace kvstore::redis {
namespace {

using collection::Element;
using collection::Event;

// ---- read ----

void sismember(CollectionCall& call) {
    call.integer(call.open_set(call[1], Use::kRead)->find(call[2]) ? 1 : 0);
}

void smismember(CollectionCall& call) {
    const OpenTable set = call.open_set(call[1], Use::kRead);
    call.reply().array(call.size() - 2);
    for (std::size_t i = 2; i < call.size() && call.keep_running(); ++i) {
        call.integer(set->find(call[i]) ? 1 : 0);
    }
}

void reply_members(CollectionCall& call, OpenTable set) {
    call.reply().set(set->size());
    std::vector<Bytes> few;
    set->visit([&call, &few, is_large = set->has_pages()](Element member) {
        if (is_large) {
            call.reply().bulk(member.name);
        } else {
            few.emplace_back(member.name);
        }
        return call.keep_running();
    });
    sort_if_integers(few);
    for (const Bytes& member : few) {
        call.reply().bulk(member);
    }
}

void smembers(CollectionCall& call) {
    reply_members(call, call.open_set(call[1], Use::kRead));
}

void srandmember(CollectionCall& call) {
    const auto write = [&call](OpenKey& set, std::uint64_t rank, bool /*with_value*/) {
        call.reply().bulk(OpenTable(set)->at(rank).name);
    };
    reply_random(call, mvcc::ValueKind::kSet, /*option=*/{}, write);
}

// ---- write ----

void sadd(CollectionCall& call) {
    for (std::size_t i = 2; i < call.size(); ++i) {
        if (!call.check_size(call[i])) {
            return;
        }
    }
    const OpenTable set = call.open_set(call[1], Use::kWrite);
    std::uint64_t added = 0;
    for (std::size_t i = 2; i < call.size() && call.keep_running(); ++i) {
        added += set->put(call[i], {}) ? 1U : 0U;
    }
    if (added > 0) {
        call.store(set, Event::kSadd);
    }
    call.integer(added);
}

void srem(CollectionCall& call) {
    call.erase_named(call.open_set(call[1], Use::kWrite), Event::kSrem);
}

void smove(CollectionCall& call) {
    const OpenTable from = call.open_set(call[1], Use::kReadWrite);
    if (from->size() == 0 || call[1] == call[2]) {
        call.integer(from->find(call[3]) ? 1 : 0);
        return;
    }
    const OpenTable to = call.open_set(call[2], Use::kWrite);
    if (!call.is_ok() || !from->erase(call[3])) {
        call.integer(0);
        return;
    }
    call.store(from, Event::kSrem);
    if (to->put(call[3], {})) {
        call.store(to, Event::kSadd);
    }
    call.integer(1);
}

void pop_member(CollectionCall& call, OpenTable set, std::uint64_t rank) {
    const Bytes member(set->at(rank).name);
    set->erase(member);
    call.reply().bulk(member);
}

// A large share is taken in the order of the tree, so that each page is written once.
void pop_random_members(CollectionCall& call, OpenTable set, std::uint64_t count) {
    constexpr std::uint64_t kPassedPerPopMax = 256;
    if (count < CollectionCall::kManyChanges || count < set->size() / kPassedPerPopMax) {
        for (; count > 0 && set->size() > 0 && call.keep_running(); --count) {
            pop_member(call, set, call.random() % set->size());
        }
        return;
    }
    call.expect_changes(set, count);
    for (std::uint64_t left = set->size(); count > 0 && call.keep_running(); --left) {
        if (call.random() % left < count) {
            pop_member(call, set, left - 1);
            --count;
        }
    }
}

void spop(CollectionCall& call) {
    const bool has_count = call.size() == 3;
    const std::optional<std::uint64_t> count = parse_pop_count(call);
    if (!count) {
        return;
    }
    const OpenTable set = call.open_set(call[1], Use::kReadWrite);
    const std::uint64_t popped = std::min(*count, set->size());
    if (has_count && popped == set->size() && set->has_pages()) {
        reply_members(call, set);
        call.store_as_empty(set, Event::kSpop);
        return;
    }
    if (has_count) {
        call.reply().set(popped);
    } else if (popped == 0) {
        call.reply().null();
    }
    pop_random_members(call, set, popped);
    if (popped > 0) {
        call.store(set, Event::kSpop);
    }
}

// ---- several sets ----

enum class Combination : std::uint8_t { kIntersection, kUnion, kDifference };

std::vector<OpenTable> open_sets(CollectionCall& call, std::size_t first, std::size_t end) {
    std::vector<OpenTable> sets;
    for (std::size_t i = first; i < end && (i == first || call.keep_running()); ++i) {
        sets.push_back(call.open_set(call[i], Use::kRead));
    }
    return sets;
}

// Until `take` returns false. A member of a union comes once for each set that has it.
// It skips the members for which `is_wanted`, if given, returns false.
void combine(CollectionCall& call,
             Combination how,
             std::vector<OpenTable> sets,
             Callback<bool(ByteView member)> take,
             Callback<bool(ByteView member)> is_wanted = {}) {
    if (how == Combination::kIntersection) {
        const auto size_of = [](OpenTable set) {
            return set->size();
        };
        std::iter_swap(sets.begin(), std::ranges::min_element(sets, {}, size_of));
    }
    const std::span<OpenTable> others = std::span(sets).subspan(1);
    bool goes_on = call.is_ok();
    const auto visit = [&](Element member) {
        const auto passes = [&](OpenTable set) {
            const bool has_it = set->find(member.name).has_value();
            return has_it == (how == Combination::kIntersection) && call.keep_running();
        };
        const bool is_taken = (!is_wanted || is_wanted(member.name)) &&
                              (how == Combination::kUnion || std::ranges::all_of(others, passes));
        goes_on = call.keep_running() && (!is_taken || take(member.name));
        return goes_on;
    };
    for (std::size_t i = 0; goes_on && i < (how == Combination::kUnion ? sets.size() : 1); ++i) {
        sets[i]->visit(visit);
    }
}

// The members that a reply has so far. It keeps only their places in the reply.
class RepliedMembers {
public:
    explicit RepliedMembers(const Bytes& reply) : places_(0, Hash{&reply}, Equal{&reply}) {}

    [[nodiscard]] bool contains(ByteView member) const { return places_.contains(member); }
    void add(std::size_t offset, std::size_t size) { places_.insert((offset << kSizeBits) | size); }
    [[nodiscard]] std::size_t byte_count() const { return places_.bucket_count() * sizeof(Place); }

private:
    using Place = std::uint64_t;
    static constexpr unsigned kSizeBits = 25;
    static_assert(mvcc::kValueBytesMax < Place{1} << kSizeBits);

    static ByteView text_of(const Bytes* /*reply*/, ByteView member) { return member; }
    static ByteView text_of(const Bytes* reply, Place place) {
        return ByteView(*reply).substr(place >> kSizeBits, place % (Place{1} << kSizeBits));
    }
    struct Hash {
        using is_transparent = void;  // NOLINT(readability-identifier-naming)
        std::size_t operator()(auto one) const {
            return std::hash<ByteView>()(text_of(reply, one));
        }
        const Bytes* reply;
    };
    struct Equal {
        using is_transparent = void;  // NOLINT(readability-identifier-naming)
        bool operator()(auto one, auto other) const {
            return text_of(reply, one) == text_of(reply, other);
        }
        const Bytes* reply;
    };

    boost::unordered_flat_set<Place, Hash, Equal> places_;
};

template <Combination How>
void reply_combined(CollectionCall& call) {
    constexpr std::size_t kLineEndBytes = 2;
    Bytes& reply = call.reply().bytes();
    const std::size_t begin = reply.size();
    RepliedMembers seen(reply);
    std::size_t count = 0;
    combine(call, How, open_sets(call, 1, call.size()), [&](ByteView member) {
        if (How != Combination::kUnion || !seen.contains(member)) {
            call.reply().bulk(member);
            ++count;
            if (How == Combination::kUnion) {
                seen.add(reply.size() - kLineEndBytes - member.size(), member.size());
            }
        }
        return call.keep_running(seen.byte_count());
    });
    Bytes head;
    ReplyWriter(head, call.reply().protocol(), /*errors=*/nullptr).set(count);
    reply.insert(begin, head);
}

// How many members combine() goes through.
std::uint64_t count_candidates(Combination how, std::span<const OpenTable> sets) {
    std::uint64_t count = sets.front()->size();
    for (const OpenTable set : sets.subspan(1)) {
        if (how == Combination::kUnion) {
            count += set->size();
        } else if (how == Combination::kIntersection) {
            count = std::min(count, set->size());
        }
    }
    return count;
}

// Fills a set from its first page to its last, so that finished pages can leave the memory.
// Each pass over the inputs collects the members of one part, and adds them in small groups of
// neighbours. Within a group they are in no order of the tree, which leaves fuller pages.
// Requires: `result` has pages, and so a seed.
void fill_in_order(CollectionCall& call,
                   Combination how,
                   const std::vector<OpenTable>& sets,
                   OpenTable result) {
    constexpr std::uint64_t kGroupMembers = 1024;
    constexpr std::uint64_t kPassMembers = 128 * kGroupMembers;
    constexpr std::uint64_t kPassesMax = 16;
    constexpr std::size_t kHeldBytesMax = 32U << 20U;
    const std::uint64_t count = count_candidates(how, sets);
    const std::uint64_t pass_count = std::min((count / kPassMembers) + 1, kPassesMax);
    const std::uint64_t groups_of_pass = (count / pass_count / kGroupMembers) + 1;
    const std::uint64_t group_width = (collection::kPlaceEnd / groups_of_pass / pass_count) + 1;
    const auto group_of = [&](ByteView member) {
        return collection::place_of(member, result->seed()) / group_width;
    };
    ScoredMembers held(call, ScoredMembers::Purpose::kStore);
    std::size_t held_bytes = 0;
    const auto put_held = [&] {
        collection::sort_by_score(held.all(), [&call] { return call.keep_running(); });
        for (std::size_t i = 0; i < held.all().size() && call.keep_running(); ++i) {
            result->put(held.all()[i].member, {});
        }
        held = ScoredMembers(call, ScoredMembers::Purpose::kStore);
        held_bytes = 0;
    };
    const auto take = [&](ByteView member) {
        if (held_bytes > kHeldBytesMax) {
            put_held();
        }
        held_bytes += member.size() + sizeof(collection::Scored);
        return held.add({.member = member, .score = static_cast<double>(group_of(member))});
    };
    for (std::uint64_t pass = 0; pass < pass_count && call.is_ok(); ++pass) {
        combine(call, how, sets, take, [&](ByteView member) {
            return group_of(member) / groups_of_pass == pass;
        });
        put_held();
    }
}

template <Combination How, Event Stored>
void store_combined(CollectionCall& call) {
    // So much is added as it comes.
    constexpr std::size_t kUnorderedBytesMax = 512U << 10U;
    const std::vector<OpenTable> sets = open_sets(call, 2, call.size());
    const OpenTable result = call.open_set(call[1], Use::kReplace);
    std::size_t bytes = 0;
    bool is_large = false;
    combine(call, How, sets, [&](ByteView member) {
        bytes += result->put(member, {}) ? member.size() + sizeof(ByteView) : 0;
        is_large = bytes > kUnorderedBytesMax && result->has_pages();
        return !result->has_failed() && !is_large;
    });
    if (is_large) {
        call.expect_changes(result, UINT64_MAX);
        fill_in_order(call, How, sets, result);
    }
    call.integer(result->size());
    call.store(result, Stored);
}

void sintercard(CollectionCall& call) {
    const std::int64_t key_count = parse_int64(call[1]).value_or(0);
    if (key_count < 1 || static_cast<std::uint64_t>(key_count) > call.size() - 2) {
        call.fail(key_count < 1 ? "ERR numkeys should be greater than 0"
                                : "ERR Number of keys can't be greater than number of args");
        return;
    }
    const std::size_t end = 2 + static_cast<std::size_t>(key_count);
    std::int64_t limit = 0;
    for (std::size_t at = end; at < call.size(); at += 2) {
        if (!call.is_option(at, "limit", 1)) {
            call.fail(kSyntaxError);
            return;
        }
        limit = parse_int64(call[at + 1]).value_or(-1);
        if (limit < 0) {
            call.fail("ERR LIMIT can't be negative");
            return;
        }
    }
    std::int64_t count = 0;
    combine(call, Combination::kIntersection, open_sets(call, 2, end), [&](ByteView /*member*/) {
        return ++count != limit;
    });
    call.reply().integer(count);
}

}  // namespace

CommandRows set_commands() {
    using enum Combination;
    // clang-format off
    return {
        {"sadd", -3, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<sadd>,
         "1.0.0", "Adds members to a set and counts the new ones"},
        {"scard", 2, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<count_elements<mvcc::ValueKind::kSet>>,
         "1.0.0", "Counts the members of a set"},
        {"sdiff", -2, kRead, kSlowRead, kManyKeys, Permission::kKeys, on_collections<reply_combined<kDifference>>,
         "1.0.0", "Lists the members of the first set that no other set has"},
        {"sdiffstore", -3, kWrite, kSlowAdd, kManyKeys, Permission::kKeys, on_collections<store_combined<kDifference, Event::kSdiffstore>>,
         "1.0.0", "Replaces a key with the result of SDIFF"},
        {"sinter", -2, kRead, kSlowRead, kManyKeys, Permission::kKeys, on_collections<reply_combined<kIntersection>>,
         "1.0.0", "Lists the members that all the sets have"},
        {"sintercard", -3, kRead, kSlowRead, keys_counted_at(1), Permission::kKeys, on_collections<sintercard>,
         "7.0.0", "Counts the members that all the sets have, up to a limit"},
        {"sinterstore", -3, kWrite, kSlowAdd, kManyKeys, Permission::kKeys, on_collections<store_combined<kIntersection, Event::kSinterstore>>,
         "1.0.0", "Replaces a key with the result of SINTER"},
        {"sismember", 3, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<sismember>,
         "1.0.0", "Tells whether a set has a member"},
        {"smembers", 2, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<smembers>,
         "1.0.0", "Reads a whole set"},
        {"smismember", -3, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<smismember>,
         "6.2.0", "As SISMEMBER, for several members"},
        {"smove", 4, kWrite, kFastChange, kTwoKeys, Permission::kKeys, on_collections<smove>,
         "1.0.0", "Takes a member out of one set and adds it to another, atomically"},
        {"spop", -2, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<spop>,
         "1.0.0", "Takes members out of a set at random"},
        {"srandmember", -2, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<srandmember>,
         "1.0.0", "Picks members of a set at random"},
        {"srem", -3, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<srem>,
         "1.0.0", "Deletes members of a set and counts those that existed"},
        {"sscan", -3, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<scan_elements<mvcc::ValueKind::kSet>>,
         "2.8.0", "Reads a set a page at a time; the cursor is valid on every node"},
        {"sunion", -2, kRead, kSlowRead, kManyKeys, Permission::kKeys, on_collections<reply_combined<kUnion>>,
         "1.0.0", "Lists the members that any of the sets has"},
        {"sunionstore", -3, kWrite, kSlowAdd, kManyKeys, Permission::kKeys, on_collections<store_combined<kUnion, Event::kSunionstore>>,
         "1.0.0", "Replaces a key with the result of SUNION"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
