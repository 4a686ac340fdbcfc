// Commands on lists.
#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <vector>

#include "base/parse.h"
#include "redis/arguments.h"
#include "redis/commands/collections/families.h"
#include "redis/commands/collections/pops.h"
#include "redis/programs/collection_call.h"
#include "redis/programs/collection_reads.h"

namespace kvstore::redis {
namespace {

using collection::Direction;
using collection::Event;
using collection::Range;

// A negative index counts from the back. Nullopt: it is outside the list, or the call has failed.
std::optional<std::uint64_t> rank_of_index(CollectionCall& call, OpenList list) {
    const auto size = static_cast<std::int64_t>(list->size());
    const std::optional<std::int64_t> index = call.integer_at(2);
    if (!index || *index < -size || *index >= size) {
        return std::nullopt;
    }
    return static_cast<std::uint64_t>(*index < 0 ? *index + size : *index);
}

struct ListSearch {
    ByteView element;
    Direction direction = Direction::kForward;
    // 0: no limit.
    std::uint64_t compared_max = 0;
    std::uint64_t matches_max = 0;
    std::uint64_t skipped_matches = 0;
};

// Returns: the ranks of the matches, in the order of the search.
std::vector<std::uint64_t> search_list(CollectionCall& call, OpenList list, ListSearch search) {
    const std::uint64_t size = list->size();
    const std::uint64_t count =
        search.compared_max == 0 ? size : std::min(search.compared_max, size);
    const bool is_forward = search.direction == Direction::kForward;
    std::vector<std::uint64_t> ranks;
    std::uint64_t passed = 0;
    list->visit({.first = is_forward ? 0 : size - count, .count = count},
                search.direction,
                [&](ByteView element) {
                    const std::uint64_t rank = is_forward ? passed++ : size - ++passed;
                    if (element == search.element && search.skipped_matches > 0) {
                        --search.skipped_matches;
                    } else if (element == search.element) {
                        ranks.push_back(rank);
                    }
                    return (ranks.empty() || ranks.size() != search.matches_max) &&
                           call.keep_running();
                });
    return ranks;
}

// ---- read ----

void lindex(CollectionCall& call) {
    const OpenList list = call.open_list(call[1], Use::kRead);
    const std::optional<std::uint64_t> rank =
        list->size() == 0 ? std::nullopt : rank_of_index(call, list);
    rank ? call.reply().bulk(list->at(*rank)) : call.reply().null();
}

void lrange(CollectionCall& call) {
    const std::optional<Indexes> indexes = parse_indexes(call, 2);
    if (!indexes) {
        return;
    }
    const OpenList list = call.open_list(call[1], Use::kRead);
    const Range range = indexes->range_in(list->size());
    call.reply().array(range.count);
    list->visit(range, Direction::kForward, [&call](ByteView element) {
        call.reply().bulk(element);
        return call.keep_running();
    });
}

// Returns: whether the command has COUNT.
bool take_lpos_options(CollectionCall& call, ListSearch& search) {
    bool has_count = false;
    for (std::size_t at = 3; at < call.size() && call.is_ok(); at += 2) {
        const auto limit = [&](std::string_view error) {
            const std::int64_t number = parse_int64(call[at + 1]).value_or(-1);
            if (number < 0) {
                call.fail(error);
            }
            return static_cast<std::uint64_t>(number);
        };
        if (call.is_option(at, "rank", 1)) {
            const std::int64_t rank = parse_signed_count(call, call[at + 1]).value_or(1);
            if (rank == 0) {
                call.fail(
                    "ERR RANK can't be zero: use 1 to start from the first match, 2 from the "
                    "second ... or use negative to start from the end of the list");
            }
            search.direction = rank < 0 ? Direction::kBackward : Direction::kForward;
            search.skipped_matches = static_cast<std::uint64_t>(std::abs(rank) - 1);
        } else if (call.is_option(at, "count", 1)) {
            has_count = true;
            search.matches_max = limit("ERR COUNT can't be negative");
        } else if (call.is_option(at, "maxlen", 1)) {
            search.compared_max = limit("ERR MAXLEN can't be negative");
        } else {
            call.fail(kSyntaxError);
        }
    }
    return has_count;
}

void lpos(CollectionCall& call) {
    ListSearch search{.element = call[2], .matches_max = 1};
    const bool has_count = take_lpos_options(call, search);
    const auto ranks = search_list(call, call.open_list(call[1], Use::kRead), search);
    if (has_count) {
        call.reply().array(ranks.size());
    } else if (ranks.empty()) {
        call.reply().null();
    }
    for (std::size_t i = 0; i < ranks.size() && call.keep_running(); ++i) {
        call.integer(ranks[i]);
    }
}

// ---- write ----

template <End At, bool MayCreate>
void lpush(CollectionCall& call) {
    for (std::size_t i = 2; i < call.size(); ++i) {
        if (!call.check_size(call[i])) {
            return;
        }
    }
    const OpenList list = call.open_list(call[1], Use::kWrite);
    if (MayCreate || list->size() > 0) {
        for (std::size_t i = 2; i < call.size() && call.keep_running(); ++i) {
            list->insert(At == End::kFront ? 0 : list->size(), call[i]);
        }
        call.store(list, At == End::kFront ? Event::kLpush : Event::kRpush);
    }
    call.integer(list->size());
}

template <End At>
void lpop(CollectionCall& call) {
    if (call.size() > 3) {
        call.fail(wrong_arity_text(call.name()));
        return;
    }
    const std::optional<std::uint64_t> wanted = parse_pop_count(call);
    const OpenList list = call.open_list(call[1], Use::kReadWrite);
    const bool has_count = call.size() == 3;
    if (!wanted || list->size() == 0) {
        has_count ? call.reply().null_array() : call.reply().null();
        return;
    }
    const std::uint64_t count = std::min(*wanted, list->size());
    if (has_count) {
        call.reply().array(count);
    }
    pop_elements(call, list, At, count);
}

void lmove(CollectionCall& call) {
    const std::optional<End> from = parse_end(call, 3, mvcc::ValueKind::kList);
    const std::optional<End> to = parse_end(call, 4, mvcc::ValueKind::kList);
    if (from && to) {
        move_element(call, *from, *to);
    }
}

void rpoplpush(CollectionCall& call) {
    move_element(call, End::kBack, End::kFront);
}

void linsert(CollectionCall& call) {
    const bool is_after = equals_ignoring_case(call[2], "after");
    if (!is_after && !equals_ignoring_case(call[2], "before")) {
        call.fail(kSyntaxError);
        return;
    }
    if (!call.check_size(call[4])) {
        return;
    }
    const OpenList list = call.open_list(call[1], Use::kWrite);
    const auto ranks = search_list(call, list, {.element = call[3], .matches_max = 1});
    if (ranks.empty()) {
        call.reply().integer(list->size() == 0 ? 0 : -1);
        return;
    }
    list->insert(ranks.front() + (is_after ? 1 : 0), call[4]);
    call.store(list, Event::kLinsert);
    call.integer(list->size());
}

void lset(CollectionCall& call) {
    if (!call.check_size(call[3])) {
        return;
    }
    const OpenList list = call.open_list(call[1], Use::kWrite);
    if (list->size() == 0) {
        call.fail("ERR no such key");
    } else if (const std::optional<std::uint64_t> rank = rank_of_index(call, list)) {
        list->replace(*rank, call[3]);
        call.store(list, Event::kLset);
        call.reply().ok();
    } else {
        call.fail("ERR index out of range");
    }
}

void lrem(CollectionCall& call) {
    const std::optional<std::int64_t> count = parse_signed_count(call, call[2]);
    if (!count) {
        return;
    }
    const OpenList list = call.open_list(call[1], Use::kWrite);
    std::vector<std::uint64_t> ranks =
        search_list(call,
                    list,
                    {.element = call[3],
                     .direction = *count < 0 ? Direction::kBackward : Direction::kForward,
                     .matches_max = static_cast<std::uint64_t>(std::abs(*count))});
    if (*count >= 0) {
        std::ranges::reverse(ranks);
    }
    call.expect_changes(list, ranks.size());
    // From the back, so that the other ranks stay valid. Neighbours are erased together.
    for (std::size_t i = 0; i < ranks.size() && call.keep_running();) {
        Range run{.first = ranks[i], .count = 1};
        for (++i; i < ranks.size() && ranks[i] + 1 == run.first; ++i) {
            run = {.first = ranks[i], .count = run.count + 1};
        }
        list->erase(run);
    }
    if (!ranks.empty()) {
        call.store(list, Event::kLrem);
    }
    call.integer(ranks.size());
}

// Redis reports a change even if nothing is removed. Only the header is written then.
void ltrim(CollectionCall& call) {
    const std::optional<Indexes> indexes = parse_indexes(call, 2);
    if (!indexes) {
        return;
    }
    const OpenList list = call.open_list(call[1], Use::kWrite);
    const std::uint64_t size = list->size();
    const Range kept = indexes->range_in(size);
    if (kept.count == 0) {
        call.erase_and_store(list, {.count = size}, Event::kLtrim);
    } else {
        list->erase({.first = kept.first + kept.count, .count = size - kept.first - kept.count});
        list->erase({.count = kept.first});
        call.store(list, Event::kLtrim);
    }
    call.reply().ok();
}

}  // namespace

CommandRows list_commands() {
    using enum End;
    // clang-format off
    return {
        {"lindex", 3, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<lindex>,
         "1.0.0", "Reads the element at one position of a list"},
        {"linsert", 5, kWrite, kSlowAdd, kOneKey, Permission::kKeys, on_collections<linsert>,
         "2.2.0", "Adds an element beside the first one that has a given value"},
        {"llen", 2, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<count_elements<mvcc::ValueKind::kList>>,
         "1.0.0", "Counts the elements of a list"},
        {"lmove", 5, kWrite, kSlowAdd, kTwoKeys, Permission::kKeys, on_collections<lmove>,
         "6.2.0", "Takes an element from an end of one list and adds it to an end of another, atomically"},
        {"lmpop", -4, kWrite, kSlowChange, keys_counted_at(1), Permission::kKeys, on_collections<run_multi_pop<mvcc::ValueKind::kList>>,
         "7.0.0", "Takes elements from an end of the first list that exists"},
        {"lpop", -2, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<lpop<kFront>>,
         "1.0.0", "Takes elements from the front of a list"},
        {"lpos", -3, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<lpos>,
         "6.0.6", "Finds the positions of a value in a list"},
        {"lpush", -3, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<lpush<kFront, true>>,
         "1.0.0", "Adds elements at the front of a list, and returns its length"},
        {"lpushx", -3, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<lpush<kFront, false>>,
         "2.2.0", "As LPUSH, but does not create the list"},
        {"lrange", 4, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<lrange>,
         "1.0.0", "Reads the elements between two positions of a list"},
        {"lrem", 4, kWrite, kSlowChange, kOneKey, Permission::kKeys, on_collections<lrem>,
         "1.0.0", "Deletes elements that have a given value, and counts them"},
        {"lset", 4, kWrite, kSlowAdd, kOneKey, Permission::kKeys, on_collections<lset>,
         "1.0.0", "Replaces the element at one position of a list"},
        {"ltrim", 4, kWrite, kSlowChange, kOneKey, Permission::kKeys, on_collections<ltrim>,
         "1.0.0", "Keeps only the elements between two positions of a list"},
        {"rpop", -2, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<lpop<kBack>>,
         "1.0.0", "Takes elements from the back of a list"},
        {"rpoplpush", 3, kWrite, kSlowAdd, kTwoKeys, Permission::kKeys, on_collections<rpoplpush>,
         "1.2.0", "As LMOVE with RIGHT LEFT"},
        {"rpush", -3, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<lpush<kBack, true>>,
         "1.0.0", "Adds elements at the back of a list, and returns its length"},
        {"rpushx", -3, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<lpush<kBack, false>>,
         "2.2.0", "As RPUSH, but does not create the list"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
