#include "frontend/resp/programs/table_reads.h"

#include <algorithm>
#include <limits>
#include <set>
#include <string>

#include "base/parse.h"
#include "frontend/resp/glob.h"
#include "frontend/resp/internal/arguments.h"

namespace kvstore::resp {
namespace {

// One step of a scan visits at most so many, whatever COUNT says.
constexpr std::int64_t kScannedElementsMax = 100'000;
// With repeats, the size of the collection does not bound the work.
constexpr std::uint64_t kRepeatedPicksMax = 1'000'000;
// The defaults of Redis.
constexpr std::size_t kListpackElementsMax = 128;
constexpr std::size_t kListpackBytesMax = 64;
constexpr std::size_t kIntsetElementsMax = 512;

struct TableScanOptions {
    std::int64_t count = 10;
    std::optional<ByteView> pattern;
    bool shows_values = false;
};

// Returns: the error; empty when `options` are right.
std::string_view take_table_scan_options(TableCall& call, bool has_values, TableScanOptions& to) {
    to.shows_values = has_values;
    for (std::size_t at = 3; at < call.size(); ++at) {
        const bool has_next = at + 1 < call.size();
        if (has_next && equals_ignoring_case(call[at], "count")) {
            const std::optional<std::int64_t> count = parse_int64(call[++at]);
            if (!count || *count < 1) {
                return count ? kSyntaxError : kNotAnInteger;
            }
            to.count = std::min(*count, kScannedElementsMax);
        } else if (has_next && equals_ignoring_case(call[at], "match")) {
            to.pattern = call[++at];
        } else if (has_values && equals_ignoring_case(call[at], "novalues")) {
            to.shows_values = false;
        } else {
            return kSyntaxError;
        }
    }
    return {};
}

class NoPages final : public collection::Pages {
public:
    virtual ~NoPages() = default;
    std::optional<ByteView> read(collection::PageAddress /*page*/, unsigned /*height*/) override {
        return std::nullopt;
    }
    void write(collection::PageAddress /*page*/, ByteView /*node*/) override {}
    void add(collection::PageAddress /*page*/, ByteView /*node*/) override {}
    void erase(collection::PageAddress /*page*/) override {}
    std::uint64_t random() override { return 0; }
};

}  // namespace

void scan_table(TableCall& call, bool has_values) {
    const std::optional<std::uint64_t> cursor = parse_uint64(call[2]);
    if (!cursor) {
        call.fail("ERR invalid cursor");
        return;
    }
    OpenTable& table = call.open(call[1], Use::kRead);
    TableScanOptions options;
    const std::string_view error = take_table_scan_options(call, has_values, options);
    if (!error.empty() && table->size() > 0) {
        call.fail(error);
        return;
    }
    std::vector<Bytes> found;
    std::size_t bytes = 0;
    const std::uint64_t next = table->scan(
        *cursor, static_cast<std::size_t>(options.count), [&](collection::Element element) {
            if (!call.keep_running(bytes) ||
                (options.pattern && !glob_matches(*options.pattern, element.name))) {
                return;
            }
            found.emplace_back(element.name);
            if (options.shows_values) {
                found.emplace_back(element.value);
            }
            bytes += element.name.size() + (options.shows_values ? element.value.size() : 0);
        });
    if (!has_values && !table->has_pages()) {
        sort_if_integers(found);
    }
    call.reply().array(2);
    call.reply().bulk(std::to_string(next));
    call.reply().array(found.size());
    for (const Bytes& text : found) {
        call.reply().bulk(text);
    }
}

std::optional<std::int64_t> parse_pick_count(TableCall& call, ByteView text) {
    const std::optional<std::int64_t> count = parse_int64(text);
    if (count && *count != std::numeric_limits<std::int64_t>::min()) {
        return count;
    }
    call.fail(count ? "ERR value is out of range, value must between -9223372036854775807 and "
                      "9223372036854775807"
                    : kNotAnInteger);
    return std::nullopt;
}

void pick_randomly(TableCall& call,
                   OpenTable& table,
                   std::int64_t count,
                   Callback<void(std::size_t count)> begin,
                   Callback<void(collection::Element element)> take) {
    const std::uint64_t size = table->size();
    const std::uint64_t wanted = size == 0 ? 0 : static_cast<std::uint64_t>(std::abs(count));
    if (count >= 0 && wanted >= size) {
        begin(size);
        table->visit([&](collection::Element element) {
            take(element);
            return call.keep_running();
        });
        return;
    }
    if (count < 0 && wanted > kRepeatedPicksMax) {
        call.fail("ERR value is out of range, a negative count picks at most " +
                  std::to_string(kRepeatedPicksMax) + " elements; use several calls");
        return;
    }
    begin(wanted);
    // Floyd's algorithm picks each subset with the same probability.
    std::set<std::uint64_t> picked;
    for (std::uint64_t i = 0; i < wanted && !table->has_failed() && call.keep_running(); ++i) {
        const std::uint64_t last = count < 0 ? size - 1 : size - wanted + i;
        std::uint64_t rank = call.random() % (last + 1);
        if (count > 0 && !picked.insert(rank).second) {
            picked.insert(rank = last);
        }
        take(table->at(rank));
    }
}

std::string_view encoding_of(const mvcc::Record& record) {
    NoPages none;
    collection::Table table(record.value, none);
    const bool is_hash = record.kind == mvcc::ValueKind::kHash;
    bool is_compact =
        table.size() <= (is_hash ? kListpackElementsMax : kIntsetElementsMax) && !table.has_pages();
    table.visit([&](collection::Element element) {
        is_compact = is_compact && (is_hash ? std::max(element.name.size(), element.value.size()) <=
                                                  kListpackBytesMax
                                            : parse_int64(element.name).has_value());
        return is_compact;
    });
    if (!is_compact) {
        return "hashtable";
    }
    return is_hash ? "listpack" : "intset";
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

}  // namespace kvstore::resp
