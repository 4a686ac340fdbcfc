#include "mvcc/table/row_reader.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/json_escape.h"
#include "base/reason.h"
#include "collection/header.h"
#include "collection/table.h"
#include "mvcc/record_reader.h"
#include "mvcc/table/page_sources.h"
#include "query/json_repair.h"

namespace kvstore::mvcc {
namespace {

// The names and values of a hash.
class HashFields {
public:
    // Returns: false: a page is missing, or the fields are too large.
    bool read(const Record& record, HashSource source, std::uint64_t now_ms) {
        if (is_opaque_hash(record)) {
            return source.pages != nullptr && copy_from_pages(record, source, now_ms);
        }
        LoadedPages none;
        collection::Table hash(record.value, none);
        // Without pages, the views are of the record.
        hash.visit([this](collection::Element element) {
            all.emplace_back(element.name, element.value);
            return true;
        });
        return !hash.has_failed();
    }

    // Removes the fields that are not UTF-8. Returns: their sorted names.
    std::vector<std::string> remove_binary() {
        std::vector<std::string> names;
        std::erase_if(all, [&names](const auto& field) {
            const bool is_binary = !is_utf8(field.first) || !is_utf8(field.second);
            if (is_binary) {
                names.emplace_back(field.first);
            }
            return is_binary;
        });
        std::ranges::sort(names);
        return names;
    }

    std::vector<std::pair<ByteView, ByteView>> all;

private:
    bool copy_from_pages(const Record& record, HashSource source, std::uint64_t now_ms) {
        collection::Table hash(record.value, *source.pages);
        hash.hide_due(now_ms);
        if (source.names == nullptr) {
            hash.visit([this](collection::Element field) { return copy(field.name, field.value); });
        } else {
            for (const std::string& name : *source.names) {
                if (const auto value = hash.find(name); value && !copy(name, *value)) {
                    break;
                }
            }
        }
        if (hash.has_failed() || copies_.size() > kQueriedHashBytesMax) {
            return false;
        }
        for (Decoder fields(copies_); !fields.at_end();) {
            const ByteView name = fields.length_prefixed();
            all.emplace_back(name, fields.length_prefixed());
        }
        return true;
    }

    // Returns: whether there is room for more.
    bool copy(ByteView name, ByteView value) {
        put_length_prefixed(copies_, name);
        put_length_prefixed(copies_, value);
        return copies_.size() <= kQueriedHashBytesMax;
    }

    Bytes copies_;
};

std::string why_no_object(const Record& record, query::JsonParser& parser) {
    if (is_opaque_hash(record)) {
        return "it is a hash that is too large for a table, or whose fields expire";
    }
    if (record.kind == ValueKind::kHash) {
        return "a name or a value of the hash is not UTF-8";
    }
    if (record.kind != ValueKind::kString) {
        return "it is a " + std::string(kind_name(record.kind)) + ", not a JSON object or a hash";
    }
    // A large value that is no object is not worth parsing.
    if (!query::starts_like_object(record.value)) {
        return "the value is not a JSON object";
    }
    return "the value is " + std::string(parser.parse(record.value).status().message());
}

}  // namespace

query::Row row_of(ByteView key, const Record& record, ReadTime time) {
    const auto ahead_ms = static_cast<std::uint64_t>(time.ahead_ms);
    query::Row row{.key = key,
                   .type = kind_name(record.kind),
                   .size = record.value.size(),
                   .version = record.version.raw(),
                   .revision = record.mod_revision.value(),
                   .now_ms = time.now_ms - ahead_ms};
    if (record.expires_at_ms != 0) {
        row.expires_at_ms = expiry_date_ms(record, time.ahead_ms);
    }
    if (is_collection(record.kind)) {
        row.length = collection::length_of(record.value);
        row.size = collection::size_of(record.value).value_or(row.size);
    }
    return row;
}

bool is_opaque_hash(const Record& record) {
    return record.kind == ValueKind::kHash &&
           (collection::id_of(record.value) != 0 || has_expiring_fields(record));
}

bool has_expiring_fields(const Record& record) {
    return record.kind == ValueKind::kHash && collection::next_deadline_of(record.value) != 0;
}

Status refuse_partial_write(const TableDefinition& table, ByteView key) {
    return Status(Code::kInvalidArgument,
                  "key " + query::in_quotes(key) + " is in table '" + table.name +
                      "', whose schema allows no APPEND or SETRANGE, so nothing was done; write "
                      "the whole value")
        .with_reason(Reason::kSchemaViolation);
}

query::JsonParser& RowReader::parser_for(ByteView text) {
    constexpr std::size_t kKeptBytesMax = 16U << 10U;
    if (parser_ == nullptr) {
        parser_ = std::make_unique<query::JsonParser>();
    }
    is_large_ = is_large_ || text.size() > kKeptBytesMax;
    return *parser_;
}

void RowReader::shrink() {
    if (std::exchange(is_large_, false)) {
        parser_.reset();
    }
}

std::optional<query::Json> RowReader::object_of(const Record& record,
                                                std::span<const std::string> numeric) {
    if (record.kind == ValueKind::kString) {
        return query::parse_object(parser_for(record.value), record.value);
    }
    const query::Row row = indexed_row({}, record, numeric);
    return row.altered.empty() ? row.object : std::nullopt;
}

query::Row RowReader::indexed_row(ByteView key,
                                  const Record& record,
                                  std::span<const std::string> numeric) {
    query::Row row{.key = key};
    read(row, record, numeric);
    return row;
}

void RowReader::read(query::Row& row,
                     const Record& record,
                     std::span<const std::string> numeric,
                     HashSource source) {
    if (record.kind == ValueKind::kString) {
        query::read_json_row(parser_for(record.value), record.value, row);
    }
    if (record.kind != ValueKind::kHash) {
        return;
    }
    if (HashFields fields; fields.read(record, source, row.now_ms)) {
        std::optional<std::string> text = query::hash_as_json(parser_for({}), fields.all, numeric);
        if (!text) {
            row.altered = fields.remove_binary();
            text = query::hash_as_json(parser_for({}), fields.all, numeric);
        }
        row.object = parser_for(*text).try_parse(*text);
    }
    row.is_unread = !row.object;
}

Status RowReader::check_value(const TableDefinition& table, const Record& record) {
    KVSTORE_ASSERT(table.schema.has_value());
    // A write of one field needs no `read`, and its verdict would tell of the other fields.
    if (record.kind == ValueKind::kHash && table.schema->relates_members()) {
        const char* const keywords = table.schema->extension().empty()
                                         ? "anyOf, enum or const"
                                         : "anyOf, oneOf, not, if, a dependency, enum or const";
        return {Code::kInvalidArgument,
                std::string("a schema with ") + keywords +
                    " at its top takes no hashes; store a JSON object"};
    }
    const std::optional<query::Json> object = object_of(record, table.numeric);
    if (!object) {
        return {Code::kInvalidArgument, why_no_object(record, parser_for({}))};
    }
    Status checked = table.schema->check(*object, record.value.size());
    if (record.kind != ValueKind::kHash || checked.ok()) {
        return checked;
    }
    return checked.with_message(std::string(checked.message()) +
                                " (a hash has only text, and numbers " +
                                (table.has_hash_booleans ? "or true, false, 1 and 0 " : "") +
                                "where `properties` says so)");
}

Status RowReader::check_write(const TableDefinition& table, ByteView key, const Record& record) {
    const Status checked = check_value(table, record);
    shrink();
    if (checked.ok()) {
        return {};
    }
    return checked
        .with_message("key " + query::in_quotes(key) + " does not match the schema of table '" +
                      table.name + "', so nothing was done: " + std::string(checked.message()))
        .with_reason(Reason::kSchemaViolation);
}

}  // namespace kvstore::mvcc
