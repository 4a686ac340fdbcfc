// The records of a file to import, whatever it holds them in: a JSON object a line, a JSON array,
// JSON objects over several lines, or a table (CSV) with a header.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json/object.hpp>

#include "base/status.h"
#include "cli/terminal/input.h"
#include "cli/transfer/input/import_record.h"

namespace kvstore::cli {

inline constexpr std::string_view kNotUtf8 =
    "not valid UTF-8; for a file from Windows add --encoding windows-1252, or convert it with "
    "`iconv -f ENCODING -t UTF-8`";

// What an ordinary file has in the place of a record: an object without a key or a value, or a
// line that is not JSON.
struct ForeignRow {
    std::string line{};                // empty for an object
    std::vector<std::string> names{};  // of the object
    std::string array{};               // see find_array_of_objects()
};

struct ReadRecord {
    std::size_t line = 0;  // where it begins
    // Errors: what is wrong with this one; what follows it can be read.
    Result<ImportRecord> record;
    std::unique_ptr<ForeignRow> foreign{};  // only with an error
};

// One form of file. Runs on one thread; blocks.
class RecordFormat {
public:
    RecordFormat() = default;
    RecordFormat(const RecordFormat&) = delete;
    RecordFormat& operator=(const RecordFormat&) = delete;
    virtual ~RecordFormat() = default;

    // Nullopt at the end. Errors: what ends the reading: those of LineReader, and
    // kInvalidArgument with the line where it cannot be told what follows.
    virtual Result<std::optional<ReadRecord>> next(LineReader& reader) = 0;
    // The columns or members that the records so far had, and that are not stored.
    [[nodiscard]] virtual std::vector<std::string> dropped_columns() const { return {}; }
};

// Makes a record of a JSON object.
class ObjectMapper {
public:
    ObjectMapper() = default;
    ObjectMapper(const ObjectMapper&) = delete;
    ObjectMapper& operator=(const ObjectMapper&) = delete;
    virtual ~ObjectMapper() = default;

    // `object` was parsed from `source`. Errors: what is wrong with this object.
    virtual Result<ImportRecord> map(const boost::json::object& object,
                                     std::string_view source) = 0;
};

// The form that the text shows. Errors: as RecordFormat::next().
Result<std::unique_ptr<RecordFormat>> find_record_format(LineReader& reader);

// Skips white space, and returns whether objects or an array follow. Errors: those of LineReader.
Result<bool> begins_as_json(LineReader& reader);

// The objects of a JSON text, or with `array` those in that member of each top-level object.
// Text that is not UTF-8 ends the reading. `mapper` must outlive the result.
// Errors: as RecordFormat::next().
Result<std::unique_ptr<RecordFormat>> open_json_objects(LineReader& reader,
                                                        ObjectMapper& mapper,
                                                        std::optional<std::string> array);

[[nodiscard]] std::vector<std::string> member_names(const boost::json::object& object);
// Returns: the name of the first member that is an array of objects; empty if there is none.
[[nodiscard]] std::string find_array_of_objects(const boost::json::object& object);

// A table whose first line is `header`, or null where that names no key and value in any of the
// usual separators. Errors: kInvalidArgument: a column that is unclear.
Result<std::unique_ptr<RecordFormat>> open_table(std::string_view header);

}  // namespace kvstore::cli
