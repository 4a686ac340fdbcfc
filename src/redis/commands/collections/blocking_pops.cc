// Pops from lists and sorted sets that wait for an element.
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>

#include "mvcc/float_text.h"
#include "redis/commands/collections/families.h"
#include "redis/commands/collections/pops.h"
#include "redis/programs/collection_call.h"

namespace kvstore::redis {
namespace {

// Reads the timeout in seconds from argument `timeout_at`. Returns: as declare_wait().
bool declare_pop_wait(CollectionCall& call,
                      std::size_t timeout_at,
                      collection::Range keys,
                      mvcc::ValueKind kind) {
    const std::optional<long double> seconds = mvcc::parse_float(call[timeout_at]);
    const long double milliseconds = std::ceil(seconds.value_or(0) * 1000);
    if (!seconds) {
        call.fail("ERR timeout is not a float or out of range");
    } else if (milliseconds < 0) {
        call.fail("ERR timeout is negative");
    } else if (milliseconds > static_cast<long double>(std::numeric_limits<std::int64_t>::max())) {
        call.fail("ERR timeout is out of range");
    }
    return call.is_ok() &&
           call.declare_wait(
               WaitRule{.first_key = keys.first,
                        .key_count = keys.count,
                        .kind = kind,
                        .timeout = wait_timeout_of(static_cast<std::uint64_t>(milliseconds))});
}

// BLPOP, BRPOP, BZPOPMIN and BZPOPMAX.
template <mvcc::ValueKind Kind, End At>
void blocking_pop(CollectionCall& call) {
    const collection::Range keys{.first = 1, .count = call.size() - 2};
    if (!declare_pop_wait(call, call.size() - 1, keys, Kind)) {
        return;
    }
    OpenKey* const key = open_first_existing(call, keys, Kind);
    if (key == nullptr) {
        call.reply().null_array();
        return;
    }
    constexpr bool kIsList = Kind == mvcc::ValueKind::kList;
    call.reply().array(kIsList ? 2 : 3);
    call.reply().bulk(key->key());
    if constexpr (kIsList) {
        pop_elements(call, OpenList(*key), At, 1);
    } else {
        pop_members(call, OpenSortedSet(*key), At, 1, /*is_nested=*/false);
    }
}

template <mvcc::ValueKind Kind>
void blocking_multi_pop(CollectionCall& call) {
    const std::optional<MultiPop> pop = parse_multi_pop(call, 2, Kind);
    if (pop && declare_pop_wait(call, 1, pop->keys, Kind)) {
        multi_pop(call, *pop);
    }
}

void blocking_move(CollectionCall& call, End from, End to) {
    if (declare_pop_wait(call, call.size() - 1, {.first = 1, .count = 1}, mvcc::ValueKind::kList)) {
        move_element(call, from, to);
    }
}

void blmove(CollectionCall& call) {
    const std::optional<End> from = parse_end(call, 3, mvcc::ValueKind::kList);
    const std::optional<End> to = parse_end(call, 4, mvcc::ValueKind::kList);
    if (from && to) {
        blocking_move(call, *from, *to);
    }
}

void brpoplpush(CollectionCall& call) {
    blocking_move(call, End::kBack, End::kFront);
}

constexpr CommandFlags kWaitsToPop = kSlowChange | kFlagBlocks;
constexpr KeySpec kKeysBeforeTimeout{.first = 1, .last = -2, .step = 1};

}  // namespace

CommandRows blocking_list_commands() {
    constexpr mvcc::ValueKind kList = mvcc::ValueKind::kList;
    // clang-format off
    return {
        {"blmove", 6, kWrite, kWaitsToPop | kFlagDenyOom, kTwoKeys, Permission::kKeys, on_collections<blmove>,
         "6.2.0", "As LMOVE, but waits until the source has an element"},
        {"blmpop", -5, kWrite, kWaitsToPop, keys_counted_at(2), Permission::kKeys, on_collections<blocking_multi_pop<kList>>,
         "7.0.0", "As LMPOP, but waits until one of the lists has an element"},
        {"blpop", -3, kWrite, kWaitsToPop, kKeysBeforeTimeout, Permission::kKeys, on_collections<blocking_pop<kList, End::kFront>>,
         "2.0.0", "Waits until one of the lists has an element, and takes its first"},
        {"brpop", -3, kWrite, kWaitsToPop, kKeysBeforeTimeout, Permission::kKeys, on_collections<blocking_pop<kList, End::kBack>>,
         "2.0.0", "Waits until one of the lists has an element, and takes its last"},
        {"brpoplpush", 4, kWrite, kWaitsToPop | kFlagDenyOom, kTwoKeys, Permission::kKeys, on_collections<brpoplpush>,
         "2.2.0", "As BLMOVE with RIGHT LEFT"},
    };
    // clang-format on
}

CommandRows blocking_sorted_set_commands() {
    constexpr mvcc::ValueKind kSorted = mvcc::ValueKind::kSortedSet;
    // clang-format off
    return {
        {"bzmpop", -5, kWrite, kWaitsToPop, keys_counted_at(2), Permission::kKeys, on_collections<blocking_multi_pop<kSorted>>,
         "7.0.0", "As ZMPOP, but waits until one of the sorted sets has a member"},
        {"bzpopmax", -3, kWrite, kWaitsToPop | kFlagFast, kKeysBeforeTimeout, Permission::kKeys, on_collections<blocking_pop<kSorted, End::kBack>>,
         "5.0.0", "Waits until one of the sorted sets has a member, and takes its highest"},
        {"bzpopmin", -3, kWrite, kWaitsToPop | kFlagFast, kKeysBeforeTimeout, Permission::kKeys, on_collections<blocking_pop<kSorted, End::kFront>>,
         "5.0.0", "Waits until one of the sorted sets has a member, and takes its lowest"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
