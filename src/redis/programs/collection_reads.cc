#include "redis/programs/collection_reads.h"

#include <algorithm>
#include <cstdlib>
#include <limits>
#include <set>
#include <string>

#include "base/decimal/double_text.h"
#include "base/parse.h"
#include "collection/scan_cursor.h"
#include "redis/arguments.h"
#include "redis/command_rows.h"
#include "redis/text/glob.h"

namespace kvstore::redis {
namespace {

// One step of a scan visits at most so many, whatever COUNT says.
constexpr std::int64_t kScannedElementsMax = 100'000;
// With repeats, the size of the collection does not bound the work.
constexpr std::uint64_t kRepeatedPicksMax = 1'000'000;
// The defaults of Redis.
constexpr std::size_t kListpackElementsMax = 128;
constexpr std::size_t kListpackBytesMax = 64;
constexpr std::size_t kListpackListBytesMax = 8192;
constexpr std::size_t kIntsetElementsMax = 512;

struct TableScanOptions {
    std::int64_t count = 10;
    std::optional<ByteView> pattern;
    bool shows_values = false;
};

// Returns: the error; empty when `options` are right.
std::string_view take_table_scan_options(CollectionCall& call,
                                         mvcc::ValueKind kind,
                                         TableScanOptions& to) {
    to.shows_values = kind != mvcc::ValueKind::kSet;
    for (std::size_t at = 3; at < call.size(); ++at) {
        if (call.is_option(at, "count", 1)) {
            const std::optional<std::int64_t> count = parse_int64(call[++at]);
            if (!count || *count < 1) {
                return count ? kSyntaxError : kNotAnInteger;
            }
            to.count = std::min(*count, kScannedElementsMax);
        } else if (call.is_option(at, "match", 1)) {
            to.pattern = call[++at];
        } else if (kind == mvcc::ValueKind::kHash && equals_ignoring_case(call[at], "novalues")) {
            to.shows_values = false;
        } else {
            return kSyntaxError;
        }
    }
    return {};
}

// Calls `take` for `count` different ranks, or all, or for -count ranks that may repeat.
void pick_ranks(CollectionCall& call,
                OpenKey& key,
                std::int64_t count,
                Callback<void(std::uint64_t rank)> take) {
    const std::uint64_t size = key->size();
    const auto wanted = static_cast<std::uint64_t>(std::abs(count));
    const bool takes_all = count >= 0 && wanted == size;
    // Floyd's algorithm picks each subset with the same probability.
    std::set<std::uint64_t> picked;
    for (std::uint64_t i = 0; i < wanted && !key->has_failed() && call.keep_running(); ++i) {
        const std::uint64_t last = count < 0 ? size - 1 : size - wanted + i;
        std::uint64_t rank = takes_all ? i : call.random() % (last + 1);
        if (count > 0 && !takes_all && !picked.insert(rank).second) {
            picked.insert(rank = last);
        }
        take(rank);
    }
}

std::string_view table_encoding_of(const mvcc::Record& record) {
    mvcc::LoadedPages none;
    collection::Table table(record.value, none);
    if (table.has_pages()) {
        return "hashtable";
    }
    bool is_intset = record.kind == mvcc::ValueKind::kSet && table.size() <= kIntsetElementsMax;
    bool is_listpack = table.size() <= kListpackElementsMax;
    table.visit([&](collection::Element element) {
        is_intset = is_intset && parse_int64(element.name).has_value();
        is_listpack =
            is_listpack && std::max(element.name.size(), element.value.size()) <= kListpackBytesMax;
        return is_intset || is_listpack;
    });
    if (is_intset) {
        return "intset";
    }
    if (is_listpack && table.has_deadlines()) {
        return "listpackex";
    }
    return is_listpack ? "listpack" : "hashtable";
}

std::string_view sorted_set_encoding_of(ByteView header) {
    mvcc::LoadedPages none;
    collection::SortedSet set(header, none);
    bool is_compact = set.size() <= kListpackElementsMax && !set.has_pages();
    set.visit({.count = set.size()}, collection::Direction::kForward, [&](collection::Scored one) {
        is_compact = is_compact && one.member.size() <= kListpackBytesMax;
        return is_compact;
    });
    return is_compact ? "listpack" : "skiplist";
}

}  // namespace

void scan_collection(CollectionCall& call, mvcc::ValueKind kind) {
    const std::optional<std::uint64_t> cursor = parse_uint64(call[2]);
    if (!cursor) {
        call.fail("ERR invalid cursor");
        return;
    }
    OpenKey& key = call.open(call[1], Use::kRead, {kind});
    TableScanOptions options;
    const std::string_view error = take_table_scan_options(call, kind, options);
    if (!error.empty() && key->size() > 0) {
        call.fail(error);
        return;
    }
    std::vector<Bytes> found;
    std::size_t bytes = 0;
    const auto take = [&](collection::Element element) {
        if (!call.keep_running(bytes) ||
            (options.pattern && !glob_matches(*options.pattern, element.name))) {
            return;
        }
        found.emplace_back(element.name);
        if (options.shows_values) {
            found.emplace_back(element.value);
        }
        bytes += element.name.size() + (options.shows_values ? element.value.size() : 0);
    };
    const auto take_scored = [&take](collection::Scored element) {
        DoubleText room;
        take({.name = element.member, .value = format_double(element.score, room)});
    };
    const collection::ScanCursor from(*cursor, key->seed());
    const std::size_t count = from.step_size(static_cast<std::size_t>(options.count));
    const std::uint64_t next = kind == mvcc::ValueKind::kSortedSet
                                   ? OpenSortedSet(key)->scan(from.position(), count, take_scored)
                                   : OpenTable(key)->scan(from.position(), count, take);
    if (kind == mvcc::ValueKind::kSet && !key->has_pages()) {
        sort_if_integers(found);
    }
    call.reply().array(2);
    call.reply().bulk(std::to_string(from.encode(next)));
    reply_texts(call.reply(), found);
}

void reply_random(CollectionCall& call,
                  mvcc::ValueKind kind,
                  std::string_view option,
                  Callback<void(OpenKey& key, std::uint64_t rank, bool with_value)> write) {
    const bool with_values = call.size() > 3;
    if (with_values && option.empty()) {
        call.fail(kSyntaxError);
    }
    std::int64_t count = call.size() == 2 ? 1 : parse_signed_count(call, call[2]).value_or(0);
    if (with_values && (call.size() > 4 || !equals_ignoring_case(call[3], option))) {
        call.fail(kSyntaxError);
    } else if (with_values && std::abs(count) > std::numeric_limits<std::int64_t>::max() / 2) {
        call.fail("ERR value is out of range");
    }
    OpenKey& key = call.open(call[1], Use::kRead, {kind});
    const auto size = static_cast<std::int64_t>(key->size());
    count = size == 0 ? 0 : std::min(count, size);
    const auto picked = static_cast<std::uint64_t>(std::abs(count));
    if (count < 0 && picked > kRepeatedPicksMax) {
        call.fail("ERR value is out of range, a negative count picks at most " +
                  std::to_string(kRepeatedPicksMax) + " elements; use several calls");
        return;
    }
    const bool has_pairs = with_values && call.reply().protocol() == Protocol::kResp3;
    if (call.size() > 2) {
        call.reply().array(picked * (with_values && !has_pairs ? 2 : 1));
    } else if (picked == 0) {
        call.reply().null();
    }
    pick_ranks(call, key, count, [&](std::uint64_t rank) {
        if (has_pairs) {
            call.reply().array(2);
        }
        write(key, rank, with_values);
    });
}

collection::Range Indexes::range_in(std::uint64_t size) const {
    const auto length = static_cast<std::int64_t>(size);
    const std::int64_t from = std::max<std::int64_t>(first < 0 ? first + length : first, 0);
    const std::int64_t to = std::min(last < 0 ? last + length : last, length - 1);
    if (from > to) {
        return {};
    }
    return {.first = static_cast<std::uint64_t>(from),
            .count = static_cast<std::uint64_t>(to - from + 1)};
}

std::optional<Indexes> parse_indexes(CollectionCall& call, std::size_t at) {
    const std::optional<std::int64_t> first = call.integer_at(at);
    const std::optional<std::int64_t> last = call.integer_at(at + 1);
    return first && last ? std::optional(Indexes{.first = *first, .last = *last}) : std::nullopt;
}

std::optional<std::int64_t> parse_signed_count(CollectionCall& call, ByteView text) {
    const std::optional<std::int64_t> count = parse_int64(text);
    if (count && *count != std::numeric_limits<std::int64_t>::min()) {
        return count;
    }
    call.fail(count ? "ERR value is out of range, value must between -9223372036854775807 and "
                      "9223372036854775807"
                    : kNotAnInteger);
    return std::nullopt;
}

std::string_view encoding_of(const mvcc::Record& record) {
    switch (record.kind) {
        case mvcc::ValueKind::kList:
            // The elements in pages are not read, so their number stands for their size.
            return collection::length_of(record.value) <= kListpackElementsMax &&
                           record.value.size() <= kListpackListBytesMax
                       ? "listpack"
                       : "quicklist";
        case mvcc::ValueKind::kSortedSet: return sorted_set_encoding_of(record.value);
        case mvcc::ValueKind::kStream: return "stream";
        default: return table_encoding_of(record);
    }
}

void sort_if_integers(std::vector<Bytes>& members) {
    const auto number_of = [](const Bytes& member) {
        return parse_int64(member);
    };
    if (std::ranges::all_of(members,
                            [&](const Bytes& one) { return number_of(one).has_value(); })) {
        std::ranges::sort(members, {}, number_of);
    }
}

}  // namespace kvstore::redis
