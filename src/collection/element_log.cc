#include "collection/element_log.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>

#include "base/coding.h"
#include "collection/list.h"
#include "collection/sorted_set.h"
#include "collection/stream.h"
#include "collection/table.h"

namespace kvstore::collection {
namespace {

using ChangeNumbers = std::array<std::uint64_t, 6>;
using ChangeVisitor = Callback<bool(const ElementChange& change)>;

Range ranks_from(std::uint64_t first, const Collection& collection) {
    const std::uint64_t begin = std::min(first, collection.size());
    return {.first = begin, .count = collection.size() - begin};
}

bool visit_table(Table table, std::uint64_t first, ChangeVisitor& visitor) {
    bool goes_on = true;
    std::uint64_t rank = 0;
    const auto show = [&](Element element) {
        const std::uint64_t deadline_ms = table.deadline_of(element.name);
        goes_on = !table.has_failed() && visitor({.action = ElementChange::Action::kPut,
                                                  .deadline_ms = deadline_ms,
                                                  .name = element.name,
                                                  .value = element.value});
        return goes_on;
    };
    // A lookup by rank would read a large root leaf from its start each time.
    if (first == 0 || !table.has_pages()) {
        table.visit([&](Element element) { return rank++ < first || show(element); });
    } else {
        for (rank = first; goes_on && rank < table.size(); ++rank) {
            show(table.at(rank));
        }
    }
    return !table.has_failed();
}

bool visit_list(List list, std::uint64_t first, ChangeVisitor& visitor) {
    list.visit(ranks_from(first, list), Direction::kForward, [&](ByteView element) {
        return visitor(
            {.action = ElementChange::Action::kInsert, .rank = first++, .value = element});
    });
    return !list.has_failed();
}

bool visit_sorted_set(SortedSet set, std::uint64_t first, ChangeVisitor& visitor) {
    set.visit(ranks_from(first, set), Direction::kForward, [&](Scored element) {
        return visitor({.action = ElementChange::Action::kPut,
                        .score = element.score,
                        .name = element.member});
    });
    return !set.has_failed();
}

bool visit_stream(Stream stream, std::uint64_t first, ChangeVisitor& visitor) {
    Bytes value;
    stream.visit(
        ranks_from(first, stream), Direction::kForward, [&](StreamId id, StreamFields fields) {
            value.clear();
            for (const ByteView text : fields) {
                put_length_prefixed(value, text);
            }
            return visitor({.action = ElementChange::Action::kPut, .id = id, .value = value});
        });
    return !stream.has_failed();
}

}  // namespace

bool ElementLog::add(const ElementChange& change) {
    if (!is_complete_ || bytes_.size() + change.name.size() + change.value.size() > kBytesMax) {
        Bytes().swap(bytes_);
        is_complete_ = false;
        return false;
    }
    const ChangeNumbers numbers{change.rank,
                                change.count,
                                change.deadline_ms,
                                std::bit_cast<std::uint64_t>(change.score),
                                change.id.ms,
                                change.id.sequence};
    unsigned present = 0;
    for (std::size_t i = 0; i < numbers.size(); ++i) {
        present |= numbers[i] != 0 ? 1U << i : 0U;
    }
    put_fixed(bytes_, change.action);
    put_fixed(bytes_, static_cast<std::uint8_t>(present));
    for (const std::uint64_t number : numbers) {
        if (number != 0) {
            put_varint(bytes_, number);
        }
    }
    put_length_prefixed(bytes_, change.name);
    put_length_prefixed(bytes_, change.value);
    return true;
}

std::optional<ElementChange> take_change(ByteView& log) {
    using Action = ElementChange::Action;
    Decoder from(log);
    const auto action = from.fixed<Action>();
    const unsigned present = from.fixed<std::uint8_t>();
    ChangeNumbers numbers{};
    for (std::size_t i = 0; i < numbers.size(); ++i) {
        numbers[i] = (present >> i & 1U) != 0 ? from.varint() : 0;
    }
    const ElementChange change{.action = action,
                               .rank = numbers[0],
                               .count = numbers[1],
                               .deadline_ms = numbers[2],
                               .score = std::bit_cast<double>(numbers[3]),
                               .id = {.ms = numbers[4], .sequence = numbers[5]},
                               .name = from.length_prefixed(),
                               .value = from.length_prefixed()};
    if (!from.ok() || action < Action::kReset || action > Action::kTrim ||
        present >> numbers.size() != 0 || std::isnan(change.score)) {
        return std::nullopt;
    }
    log = from.rest();
    return change;
}

bool visit_elements(
    Type type, ByteView header, Pages& pages, std::uint64_t first, ChangeVisitor visitor) {
    switch (type) {
        case Type::kList: return visit_list(List(header, pages), first, visitor);
        case Type::kSortedSet: return visit_sorted_set(SortedSet(header, pages), first, visitor);
        case Type::kStream: return visit_stream(Stream(header, pages), first, visitor);
        case Type::kTable: break;
    }
    return visit_table(Table(header, pages), first, visitor);
}

}  // namespace kvstore::collection
