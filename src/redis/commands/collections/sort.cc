// SORT and SORT_RO.
#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "redis/arguments.h"
#include "redis/commands/collections/families.h"
#include "redis/commands/collections/scored_members.h"
#include "redis/commands/collections/sort_in_passes.h"
#include "redis/programs/collection_call.h"

namespace kvstore::redis {
namespace {

struct SortOptions {
    // Stops at the first wrong argument.
    SortOptions(Arguments arguments, bool may_store) {
        for (std::size_t at = 2; at < arguments.size() && error.empty(); ++at) {
            const auto is = [&](std::string_view name, std::size_t values = 0) {
                return at + values < arguments.size() && equals_ignoring_case(arguments[at], name);
            };
            if (is("asc") || is("desc")) {
                is_descending = is("desc");
            } else if (is("alpha")) {
                is_alpha = true;
            } else if (is("limit", 2)) {
                offset = take_integer(arguments[++at]);
                count = take_integer(arguments[++at]);
            } else if (is("by", 1)) {
                by = arguments[++at];
                keeps_order = keeps_order || !by->contains('*');
            } else if (is("get", 1)) {
                gets.push_back(arguments[++at]);
            } else if (may_store && is("store", 1)) {
                target_at = ++at;
            } else {
                error = kSyntaxError;
            }
        }
    }

    std::int64_t take_integer(ByteView text) {
        const std::optional<std::int64_t> number = parse_int64(text);
        error = number ? error : kNotAnInteger;
        return number.value_or(0);
    }

    // Of the sorted elements.
    [[nodiscard]] collection::Range range_in(std::uint64_t size) const {
        const auto first =
            std::min(static_cast<std::uint64_t>(std::max<std::int64_t>(offset, 0)), size);
        // As an unsigned number, a negative count takes all.
        return {.first = first, .count = std::min(static_cast<std::uint64_t>(count), size - first)};
    }

    std::optional<ByteView> by;
    std::vector<ByteView> gets;
    std::int64_t offset = 0;
    std::int64_t count = -1;
    std::size_t target_at = 0;  // 0: the result is the reply
    bool keeps_order = false;
    bool is_alpha = false;
    bool is_descending = false;
    std::string_view error;
};

// Blanks may come first. An empty text is 0, as in kvstore 0.3.0, although Redis 8 rejects it.
std::optional<double> parse_sort_weight(const Bytes& text) {
    char* end = nullptr;
    errno = 0;
    const double weight = std::strtod(text.c_str(), &end);
    const bool is_number = *end == '\0' && errno != ERANGE && !std::isnan(weight);
    return is_number ? std::optional(weight) : std::nullopt;
}

class Sorter {
public:
    Sorter(CollectionCall& call, SortOptions options) : call_(call), options_(std::move(options)) {
        if (options_.gets.empty()) {
            options_.gets.emplace_back("#");
        }
    }

    void run() {
        using enum mvcc::ValueKind;
        OpenKey& source = call_.open(call_[1], Use::kRead, {kList, kSet, kSortedSet});
        // A set has no order to keep. Redis does the same where the result must not be random.
        if (options_.keeps_order && source.kind() == kSet) {
            options_.keeps_order = false;
            options_.is_alpha = true;
            options_.by.reset();
        }
        options_.target_at != 0 ? store(source) : reply(source);
    }

private:
    using TakeElement = Callback<bool(ByteView element)>;

    static void read(OpenKey& source,
                     collection::Range range,
                     collection::Direction direction,
                     TakeElement take) {
        if (source.kind() == mvcc::ValueKind::kList) {
            OpenList(source)->visit(range, direction, std::move(take));
        } else if (source.kind() == mvcc::ValueKind::kSet) {
            OpenTable(source)->visit([&take](collection::Element one) { return take(one.name); });
        } else {
            OpenSortedSet(source)->visit(
                range, direction, [&take](collection::Scored one) { return take(one.member); });
        }
    }

    // The pattern's first `*` stands for the element, and `->name` after it for a hash field.
    std::optional<Bytes> look_up(ByteView pattern, ByteView element) {
        const std::size_t star = pattern.find('*');
        if (star == ByteView::npos) {
            return pattern == "#" ? std::optional(Bytes(element)) : std::nullopt;
        }
        ByteView suffix = pattern.substr(star + 1);
        std::optional<ByteView> field;
        if (const std::size_t arrow = suffix.find("->");
            arrow != ByteView::npos && arrow + 2 < suffix.size()) {
            field = suffix.substr(arrow + 2);
            suffix = suffix.substr(0, arrow);
        }
        return call_.find_value(Bytes(pattern.substr(0, star)).append(element).append(suffix),
                                field);
    }

    // With ALPHA and BY, a missing value comes first.
    bool weigh(ByteView element, TakeSortItem& take) {
        if (options_.is_alpha && !options_.by) {
            return take({.text = element});
        }
        const std::optional<Bytes> text = look_up(options_.by.value_or("#"), element);
        if (options_.is_alpha) {
            return take({.weight = text ? 1.0 : 0.0,
                         .text = text ? *text : ByteView(),
                         .payload = element});
        }
        const std::optional<double> weight = text ? parse_sort_weight(*text) : 0;
        if (!weight) {
            call_.fail("ERR One or more scores can't be converted into double");
        }
        return weight && take({.weight = *weight, .text = element});
    }

    // Shows the elements of the result until `visitor` returns false.
    void visit_result(OpenKey& source, TakeElement visitor) {
        using collection::Direction;
        const std::uint64_t size = source->size();
        collection::Range wanted = options_.range_in(size);
        const Direction direction =
            options_.is_descending ? Direction::kBackward : Direction::kForward;
        if (options_.keeps_order) {
            wanted.first =
                options_.is_descending ? size - wanted.first - wanted.count : wanted.first;
            read(source, wanted, direction, std::move(visitor));
            return;
        }
        const auto produce = [&](TakeSortItem& take) {
            read(source, {.count = size}, Direction::kForward, [&](ByteView element) {
                return weigh(element, take);
            });
        };
        sort_in_passes(call_, direction, wanted, produce, [&](const SortItem& item) {
            return visitor(options_.is_alpha && options_.by ? item.payload : item.text);
        });
    }

    // Calls `take` with the value of each GET for each element, until it returns false.
    template <typename Take>
    void visit_values(OpenKey& source, Take take) {
        visit_result(source, [&](ByteView element) {
            return std::ranges::all_of(
                options_.gets, [&](ByteView pattern) { return take(look_up(pattern, element)); });
        });
    }

    void reply(OpenKey& source) {
        call_.reply().array(options_.range_in(source->size()).count * options_.gets.size());
        visit_values(source, [this](const std::optional<Bytes>& value) {
            value ? call_.reply().bulk(*value) : call_.reply().null();
            return call_.keep_running();
        });
    }

    // Nothing may be refused once a page is written. So the values are collected first, unless they
    // are just all the elements, whose sizes can be checked before.
    void store(OpenKey& source) {
        const std::uint64_t count = options_.range_in(source->size()).count;
        const bool is_direct =
            count == source->size() && options_.gets.size() == 1 && options_.gets.front() == "#";
        ScoredMembers values(call_, ScoredMembers::Purpose::kStore);
        if (is_direct) {
            read(source,
                 {.count = count},
                 collection::Direction::kForward,
                 [this](ByteView element) {
                     return call_.check_size(element) && call_.keep_running();
                 });
        } else {
            visit_values(source, [&](const std::optional<Bytes>& value) {
                const ByteView element = value ? *value : ByteView();
                return call_.check_size(element) && values.add({.member = element});
            });
        }
        const OpenList target = call_.open_list(call_[options_.target_at], Use::kReplace);
        call_.expect_changes(target, count * options_.gets.size());
        const auto append = [&](ByteView element) {
            target->insert(target->size(), element);
            return call_.keep_running();
        };
        if (is_direct && call_.is_ok()) {
            visit_result(source, append);
        }
        for (std::size_t i = 0; i < values.all().size() && call_.keep_running(); ++i) {
            append(values.all()[i].member);
        }
        call_.integer(target->size());
        call_.store(target, collection::Event::kSortstore);
    }

    CollectionCall& call_;
    SortOptions options_;
};

template <bool MayStore>
void sort_command(CollectionCall& call) {
    SortOptions options(call.arguments(), MayStore);
    if (options.error.empty()) {
        Sorter(call, std::move(options)).run();
    } else {
        call.fail(options.error);
    }
}

KeyRun find_sort_target(Arguments arguments) {
    const std::size_t at = SortOptions(arguments, /*may_store=*/true).target_at;
    return {.first = at, .count = at != 0 ? 1U : 0U};
}

}  // namespace

CommandRows sort_commands() {
    constexpr CommandFlags kSorts = kFlagProgram | kFlagOtherKeys;
    constexpr KeySpec kKeyAndTarget{.first = 1, .last = 1, .step = 1, .find = find_sort_target};
    // clang-format off
    return {
        {"sort", -2, kWrite, kGrows | kSorts, kKeyAndTarget, Permission::kKeys, on_collections<sort_command<true>>,
         "1.0.0", "Sorts the elements of a list, set or sorted set, and optionally stores them"},
        {"sort_ro", -2, kRead, kFlagReadonly | kSorts, kOneKey, Permission::kKeys, on_collections<sort_command<false>>,
         "7.0.0", "As SORT, but cannot store"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
