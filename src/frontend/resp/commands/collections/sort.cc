// SORT and SORT_RO.
#include <algorithm>
#include <cerrno>
#include <cmath>
#include <compare>
#include <cstdint>
#include <cstdlib>
#include <numeric>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "collection/sort_in_steps.h"
#include "frontend/resp/commands/collections/families.h"
#include "frontend/resp/commands/collections/scored_members.h"
#include "frontend/resp/internal/arguments.h"
#include "frontend/resp/programs/collection_call.h"

namespace kvstore::resp {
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
                keeps_order = keeps_order || by->find('*') == ByteView::npos;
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
    Sorter(CollectionCall& call, SortOptions options)
        : call_(call), options_(std::move(options)), elements_(call, kKept) {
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
        const std::uint64_t size = source->size();
        collection::Range wanted = options_.range_in(size);
        if (options_.keeps_order && options_.is_descending) {
            wanted.first = size - wanted.first - wanted.count;
            read(source, wanted, collection::Direction::kBackward);
        } else {
            read(source,
                 options_.keeps_order ? wanted : collection::Range{.count = size},
                 collection::Direction::kForward);
        }
        std::vector<std::size_t> order(elements_.all().size());
        std::iota(order.begin(), order.end(), 0);
        if (!options_.keeps_order) {
            sort(order);
        }
        if (call_.is_ok()) {
            const auto result =
                std::span(order).subspan(options_.keeps_order ? 0 : wanted.first, wanted.count);
            options_.target_at != 0 ? store(result) : reply(result);
        }
    }

private:
    // The elements may be larger than a reply, of which LIMIT takes a part.
    static constexpr auto kKept = ScoredMembers::Purpose::kStore;

    void read(OpenKey& source, collection::Range range, collection::Direction direction) {
        const auto add = [this](ByteView element) {
            return elements_.add({.member = element});
        };
        if (source.kind() == mvcc::ValueKind::kList) {
            OpenList(source)->visit(range, direction, add);
        } else if (source.kind() == mvcc::ValueKind::kSet) {
            OpenTable(source)->visit([&add](collection::Element one) { return add(one.name); });
        } else {
            OpenSortedSet(source)->visit(
                range, direction, [&add](collection::Scored one) { return add(one.member); });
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

    // Numbers become the scores of the elements. With ALPHA and BY, `texts` gets what is compared
    // instead, where a missing value has the lower score.
    void weigh(ScoredMembers& texts) {
        for (collection::Scored& element : elements_.all()) {
            const std::optional<Bytes> text = look_up(options_.by.value_or("#"), element.member);
            if (options_.is_alpha) {
                static_cast<void>(
                    texts.add({.member = text ? *text : ByteView(), .score = text ? 1.0 : 0.0}));
            } else if (const std::optional<double> weight = text ? parse_sort_weight(*text) : 0) {
                element.score = *weight;
            } else {
                call_.fail("ERR One or more scores can't be converted into double");
            }
            if (!call_.keep_running()) {
                return;
            }
        }
    }

    void sort(std::vector<std::size_t>& order) {
        ScoredMembers texts(call_, kKept);
        if (!options_.is_alpha || options_.by) {
            weigh(texts);
        }
        if (!call_.is_ok()) {
            return;
        }
        const auto keys = options_.is_alpha && options_.by ? texts.all() : elements_.all();
        const auto is_before = [&](std::size_t one, std::size_t other) {
            const auto rank = std::pair(keys[one].score, keys[one].member) <=>
                              std::pair(keys[other].score, keys[other].member);
            return std::is_eq(rank) ? one < other : std::is_lt(rank) != options_.is_descending;
        };
        Callback<bool()> keep_running = [this] {
            return call_.keep_running();
        };
        collection::sort_in_steps(order, is_before, keep_running);
    }

    // Calls `take` with the value of each GET for each element, until it returns false.
    template <typename Take>
    void visit_values(std::span<const std::size_t> result, Take take) {
        for (const std::size_t index : result) {
            for (const ByteView pattern : options_.gets) {
                if (!take(look_up(pattern, elements_.all()[index].member))) {
                    return;
                }
            }
        }
    }

    void reply(std::span<const std::size_t> result) {
        call_.reply().array(result.size() * options_.gets.size());
        visit_values(result, [this](const std::optional<Bytes>& value) {
            value ? call_.reply().bulk(*value) : call_.reply().null();
            return call_.keep_running();
        });
    }

    // All values come first, because nothing may be refused once a page is written.
    void store(std::span<const std::size_t> result) {
        ScoredMembers values(call_, kKept);
        visit_values(result, [&](const std::optional<Bytes>& value) {
            const ByteView element = value ? *value : ByteView();
            return call_.check_size(element) && values.add({.member = element});
        });
        const OpenList target = call_.open_list(call_[options_.target_at], Use::kReplace);
        for (std::size_t i = 0; i < values.all().size() && call_.keep_running(); ++i) {
            target->insert(target->size(), values.all()[i].member);
        }
        call_.store(target, collection::Event::kSortstore);
        call_.integer(values.all().size());
    }

    CollectionCall& call_;
    SortOptions options_;
    ScoredMembers elements_;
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

}  // namespace kvstore::resp
