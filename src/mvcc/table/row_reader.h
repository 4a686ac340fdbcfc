// Reads records as the rows of queries, indexes and schemas.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "collection/pages.h"
#include "mvcc/record.h"
#include "mvcc/table/definitions.h"
#include "query/values/field.h"

namespace kvstore::mvcc {

// A query reads at most so many bytes of the fields of one hash.
inline constexpr std::size_t kQueriedHashBytesMax = 8U << 20U;
// The limit for the pages of one hash that a query copies. They also hold links and deadlines.
inline constexpr std::size_t kQueriedPagesBytesMax = 2 * kQueriedHashBytesMax;

// What a query needs to read a hash with pages or with expiring fields.
struct HashSource {
    collection::Pages* pages = nullptr;               // null: such a hash stays unread
    const std::vector<std::string>* names = nullptr;  // of the fields to read; null: all
};

// The time at which a query reads, by the clock of the records.
struct ReadTime {
    std::uint64_t now_ms = 0;
    std::int64_t ahead_ms = 0;  // of that clock, over the date
};

// Without Row::object.
[[nodiscard]] query::Row row_of(ByteView key, const Record& record, ReadTime time);

// Whether it is a hash whose fields are not all in its record, or may expire. Indexes and
// schemas see none of them.
[[nodiscard]] bool is_opaque_hash(const Record& record);

// Whether it is a hash with expiring fields, and so is older than its table. Schemas let writes to it
// pass, or its fields could not be removed when they expire.
[[nodiscard]] bool has_expiring_fields(const Record& record);

// For APPEND and SETRANGE in a table with a schema. They need no `read`, and a verdict on their
// result would tell of the old value.
[[nodiscard]] Status refuse_partial_write(const TableDefinition& table, ByteView key);

// Runs on  Any thread, one at a time.
class RowReader {
public:
    // Sets `object`, `altered` and `is_unread` of a new row. The object lasts until the next call.
    void read(query::Row& row,
              const Record& record,
              std::span<const std::string> numeric,
              HashSource source = {});
    // The row as indexes see it, which depends only on the record.
    [[nodiscard]] query::Row indexed_row(ByteView key,
                                         const Record& record,
                                         std::span<const std::string> numeric);
    // The object as schemas see it: nullopt unless all of it can be read exactly.
    // `numeric` is as for query::hash_as_json().
    [[nodiscard]] std::optional<query::Json> object_of(const Record& record,
                                                       std::span<const std::string> numeric);

    // Requires: the table has a schema. Errors: kInvalidArgument, which says how the value differs.
    [[nodiscard]] Status check_value(const TableDefinition& table, const Record& record);
    // The same as the refusal of a write, with Reason::kSchemaViolation.
    [[nodiscard]] Status check_write(const TableDefinition& table,
                                     ByteView key,
                                     const Record& record);

    // Frees the memory that a large value has needed.
    void shrink();

private:
    query::JsonParser& parser_for(ByteView text);

    std::unique_ptr<query::JsonParser> parser_;
    bool is_large_ = false;
};

}  // namespace kvstore::mvcc
