// Queries as SQL, as JSON and as a peer sends them; stored values; cursors; and the results of shards.
#include <cstddef>
#include <cstdint>

#include "base/fields.h"
#include "query/json_repair.h"
#include "query/sql.h"
#include "query/testing/model_table.h"

namespace kvstore::query {
namespace {

void compare_with_a_scan(const Result<Query>& query) {
    static testing::ModelTable table({"a", "b,a"}, 2);
    static bool is_filled = false;
    if (!std::exchange(is_filled, true)) {
        for (const char* value : {"plain",
                                  R"({"a":1,"b":"x"})",
                                  R"({"a":[1,"x"],"b":{"c":true}})",
                                  R"({"a":-1.5,"b":"xy"})"}) {
            table.put(Bytes("k") + value, value);
        }
    }
    if (query.ok() && check_query(*query).ok()) {
        // A formula can pass a limit in a row that only one of the two reads.
        const auto paged = table.run(*query, {.page_rows = 1});
        const auto scanned = table.run(*query, {.uses_indexes = false});
        KVSTORE_ASSERT(paged.ok() && scanned.ok() ? paged->rows == scanned->rows
                                                  : query->needs_level_4());
        static_cast<void>(query->shape("t"));
    }
}

void check_value(ByteView input) {
    JsonParser parser;
    const bool is_strict = parse_object(parser, input).has_value();
    Row row;
    read_json_row(parser, input, row);
    KVSTORE_ASSERT(is_strict == (row.object && row.altered.empty()));

    Bytes text;
    put_string(text, input);
    Bytes number;
    put_cast(number, text, Cast::kInteger);
    KVSTORE_ASSERT(is_number_text(input) == (tag_of(number) == Tag::kNumber));
}

void check_input(ByteView input) {
    check_value(input);
    compare_with_a_scan(parse_sql(input));
    static_cast<void>(with_plain_strings(input));
    compare_with_a_scan(testing::query_of(input));
    compare_with_a_scan(decode_fields<Query>(input, "a query"));

    static const Query kGrouped =
        *parse_sql("select a, sum(b), min(b), count(distinct b) from t group by a");
    static_cast<void>(PageRequest::of(kGrouped, input));
    if (const Result<Omissions> found = decode_fields<Omissions>(input, "a result"); found.ok()) {
        static_cast<void>(OmissionCounter(kGrouped).warnings(*found, /*schema=*/nullptr));
    }
    Collector collector(kGrouped, {});
    if (Result<Partial> partial = decode_fields<Partial>(input, "a result");
        partial.ok() && collector.merge(*std::move(partial)).ok()) {
        static_cast<void>(collector.take_page());
    }
}

}  // namespace
}  // namespace kvstore::query

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    kvstore::query::check_input({reinterpret_cast<const char*>(data), size});
    return 0;
}
