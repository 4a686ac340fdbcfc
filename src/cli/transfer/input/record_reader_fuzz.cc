// Whatever a file to import holds: records and complaints, and an end. What was read can be sent,
// and a row is a JSON object.
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include <boost/json/parse.hpp>

#include "base/assert.h"
#include "cli/transfer/input/record_reader.h"
#include "cli/transfer/rows/row_advice.h"
#include "cli/transfer/rows/row_check.h"

namespace kvstore::cli {
namespace {

// Calls `check` with each valid record.
template <typename Check>
void read_records(RecordFormat& format, LineReader& reader, Check check) {
    for (;;) {
        const auto next = format.next(reader);
        if (!next.ok() || !*next) {
            return;
        }
        const ReadRecord& read = **next;
        KVSTORE_ASSERT(read.line > 0);
        if (read.record.ok()) {
            check(*read.record);
        }
    }
}

void check_item(const ImportRecord& record) {
    std::string item;
    append_item(item, record);
    const auto again = import_record_of(boost::json::parse(item).as_object(), item);
    KVSTORE_ASSERT(again.ok() && again->key == record.key);
    KVSTORE_ASSERT(again->value == record.value);
    KVSTORE_ASSERT(again->ttl_seconds == record.ttl_seconds);
}

void check_row(const ImportRecord& record) {
    boost::system::error_code error;
    KVSTORE_ASSERT(boost::json::parse(record.value, error).is_object());
    KVSTORE_ASSERT(!record.key.empty());
}

void read_as_records(ByteView input) {
    LineReader reader{TextSource(Bytes(input))};
    if (auto format = find_record_format(reader); format.ok()) {
        read_records(*with_row_advice(*std::move(format), {.path = "-"}), reader, check_item);
    }
}

void read_as_rows(ByteView input, RowOptions options) {
    RowCheck check(
        [input]() -> Result<LineReader> {
            TextSource source{Bytes(input)};
            if (input.ends_with('\xff')) {
                source.assume_windows_1252();
            }
            return LineReader(std::move(source));
        },
        std::move(options));
    Result<bool> has_more = check.step();
    while (has_more.ok() && *has_more) {
        has_more = check.step();
    }
    if (!has_more.ok()) {
        return;
    }
    if (auto rows = check.finish(); rows.ok()) {
        read_records(*rows->format, rows->reader, check_row);
    }
}

}  // namespace
}  // namespace kvstore::cli

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    kvstore::cli::read_as_records(input);
    kvstore::cli::read_as_rows(input, {});
    kvstore::cli::read_as_rows(input, {.key_columns = {"id"}, .allows_repeats = true});
    kvstore::cli::read_as_rows(input, {.key_columns = {"id,a.b"}, .array = "rows"});
    kvstore::cli::read_as_rows(input, {.decimal = ',', .header_line = 2, .number_columns = {"id"}});
    return 0;
}
