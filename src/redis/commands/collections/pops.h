// Taking elements from an end of a list or sorted set. Blocking commands first try these.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "redis/programs/collection_call.h"

namespace kvstore::redis {

// The front is LEFT in a list, and MIN in a sorted set.
enum class End : std::uint8_t { kFront, kBack };

// These three give nullopt if the arguments are wrong. The error is then the reply.

// Reads LEFT or RIGHT for a list, and MIN or MAX for a sorted set.
[[nodiscard]] std::optional<End> parse_end(CollectionCall& call,
                                           std::size_t at,
                                           mvcc::ValueKind kind);
// The count of LPOP, SPOP or ZPOPMIN, which is 1 if the command has none.
[[nodiscard]] std::optional<std::uint64_t> parse_pop_count(CollectionCall& call);

struct MultiPop {
    mvcc::ValueKind kind = mvcc::ValueKind::kList;
    collection::Range keys;  // among the arguments
    End end = End::kFront;
    std::uint64_t count = 1;
};
// Reads `numkeys key... end [COUNT count]` from argument `at` on.
[[nodiscard]] std::optional<MultiPop> parse_multi_pop(CollectionCall& call,
                                                      std::size_t at,
                                                      mvcc::ValueKind kind);

// Opens the first of the arguments `keys` that exists, for a pop. Null: none does.
[[nodiscard]] OpenKey* open_first_existing(CollectionCall& call,
                                           collection::Range keys,
                                           mvcc::ValueKind kind);

// These two remove `count` elements, write them to the reply without an array around them, and
// store the rest. Requires: the collection has so many.
void pop_elements(CollectionCall& call, OpenList list, End end, std::uint64_t count);
// With `is_nested`, each member and its score are an array.
void pop_members(
    CollectionCall& call, OpenSortedSet set, End end, std::uint64_t count, bool is_nested);

// Runs LMPOP or ZMPOP. Its reply is a null array if no key exists.
void multi_pop(CollectionCall& call, const MultiPop& pop);
// Runs LMOVE on the keys in arguments 1 and 2. Its reply is null if the first does not exist.
void move_element(CollectionCall& call, End from, End to);

// The handler of LMPOP or ZMPOP.
template <mvcc::ValueKind Kind>
void run_multi_pop(CollectionCall& call) {
    if (const std::optional<MultiPop> pop = parse_multi_pop(call, 1, Kind)) {
        multi_pop(call, *pop);
    }
}

}  // namespace kvstore::redis
