#include "redis/commands/collections/pops.h"

#include <algorithm>

#include "base/parse.h"
#include "redis/arguments.h"

namespace kvstore::redis {
namespace {

using collection::Direction;
using collection::Event;
using collection::Range;

Range range_at(End end, std::uint64_t count, std::uint64_t size) {
    return {.first = end == End::kFront ? 0 : size - count, .count = count};
}

Direction direction_from(End end) {
    return end == End::kFront ? Direction::kForward : Direction::kBackward;
}

Event list_pop_event(End end) {
    return end == End::kFront ? Event::kLpop : Event::kRpop;
}

}  // namespace

std::optional<End> parse_end(CollectionCall& call, std::size_t at, mvcc::ValueKind kind) {
    const bool is_list = kind == mvcc::ValueKind::kList;
    if (equals_ignoring_case(call[at], is_list ? "left" : "min")) {
        return End::kFront;
    }
    if (equals_ignoring_case(call[at], is_list ? "right" : "max")) {
        return End::kBack;
    }
    call.fail(kSyntaxError);
    return std::nullopt;
}

std::optional<std::uint64_t> parse_pop_count(CollectionCall& call) {
    const std::int64_t count = call.size() == 3 ? parse_int64(call[2]).value_or(-1) : 1;
    if (call.size() > 3 || count < 0) {
        call.fail(count < 0 ? "ERR value is out of range, must be positive" : kSyntaxError);
        return std::nullopt;
    }
    return static_cast<std::uint64_t>(count);
}

std::optional<MultiPop> parse_multi_pop(CollectionCall& call,
                                        std::size_t at,
                                        mvcc::ValueKind kind) {
    const std::int64_t key_count = parse_int64(call[at]).value_or(0);
    const Range keys{.first = at + 1, .count = static_cast<std::uint64_t>(key_count)};
    if (key_count < 1 || keys.count >= call.size() - keys.first) {
        call.fail(key_count < 1 ? "ERR numkeys should be greater than 0" : kSyntaxError);
        return std::nullopt;
    }
    const std::size_t end_at = keys.first + keys.count;
    const std::optional<End> end = parse_end(call, end_at, kind);
    const bool has_count = call.is_option(end_at + 1, "count", 1);
    const std::int64_t count = has_count ? parse_int64(call[end_at + 2]).value_or(0) : 1;
    if (!end || count < 1 || call.size() != end_at + (has_count ? 3 : 1)) {
        call.fail(count < 1 ? "ERR count should be greater than 0" : kSyntaxError);
        return std::nullopt;
    }
    return MultiPop{
        .kind = kind, .keys = keys, .end = *end, .count = static_cast<std::uint64_t>(count)};
}

OpenKey* open_first_existing(CollectionCall& call, Range keys, mvcc::ValueKind kind) {
    // Whether a client may run the command must not depend on the data.
    for (std::size_t i = 1; i < keys.count; ++i) {
        call.require_read_and_write(call[keys.first + i]);
    }
    for (std::size_t i = 0; i < keys.count && call.keep_running(); ++i) {
        OpenKey& key = call.open_waited(call[keys.first + i], Use::kReadWrite, kind);
        if (key->size() > 0) {
            return &key;
        }
        call.close_keys();
    }
    return nullptr;
}

void pop_elements(CollectionCall& call, OpenList list, End end, std::uint64_t count) {
    const Range range = range_at(end, count, list->size());
    list->visit(range, direction_from(end), [&call](ByteView element) {
        call.reply().bulk(element);
        return call.keep_running();
    });
    call.erase_and_store(list, range, list_pop_event(end));
}

void pop_members(
    CollectionCall& call, OpenSortedSet set, End end, std::uint64_t count, bool is_nested) {
    const Range range = range_at(end, count, set->size());
    set->visit(range, direction_from(end), [&call, is_nested](collection::Scored element) {
        if (is_nested) {
            call.reply().array(2);
        }
        call.reply().bulk(element.member);
        call.reply().real(element.score);
        return call.keep_running();
    });
    call.erase_and_store(set, range, end == End::kFront ? Event::kZpopmin : Event::kZpopmax);
}

void multi_pop(CollectionCall& call, const MultiPop& pop) {
    OpenKey* const key = open_first_existing(call, pop.keys, pop.kind);
    if (key == nullptr) {
        call.reply().null_array();
        return;
    }
    const std::uint64_t count = std::min(pop.count, (*key)->size());
    call.reply().array(2);
    call.reply().bulk(key->key());
    call.reply().array(count);
    if (pop.kind == mvcc::ValueKind::kList) {
        pop_elements(call, OpenList(*key), pop.end, count);
    } else {
        pop_members(call, OpenSortedSet(*key), pop.end, count, /*is_nested=*/true);
    }
}

// Subscribers get the event of the push first, as from Redis.
void move_element(CollectionCall& call, End from, End to) {
    OpenList source(call.open_waited(call[1], Use::kReadWrite, mvcc::ValueKind::kList));
    if (source->size() == 0) {
        call.reply().null();
        return;
    }
    const Bytes element(source->at(range_at(from, 1, source->size()).first));
    const bool is_same_key = call[1] == call[2];
    const OpenList target = is_same_key ? source : call.open_list(call[2], Use::kWrite);
    if (!call.is_ok()) {
        return;
    }
    call.reply().bulk(element);
    target->insert(to == End::kFront ? 0 : target->size(), element);
    call.store(target, to == End::kFront ? Event::kLpush : Event::kRpush);
    if (is_same_key) {
        source = call.open_list(call[1], Use::kReadWrite);
    }
    if (call.is_ok()) {
        call.erase_and_store(source, range_at(from, 1, source->size()), list_pop_event(from));
    }
}

}  // namespace kvstore::redis
