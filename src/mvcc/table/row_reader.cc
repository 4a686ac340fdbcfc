#include "mvcc/table/row_reader.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/reason.h"
#include "collection/header.h"
#include "collection/table.h"

namespace kvstore::mvcc {
namespace {

class WithoutPages final : public collection::Pages {
public:
    virtual ~WithoutPages() = default;

    std::optional<ByteView> read(collection::PageAddress /*page*/, unsigned /*slot*/) override {
        return std::nullopt;
    }
    void write(collection::PageAddress /*page*/, ByteView /*node*/) override {}
    void add(collection::PageAddress /*page*/, ByteView /*node*/) override {}
    void erase(collection::PageAddress /*page*/) override {}
    std::uint64_t random() override { return 0; }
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
    const std::size_t first = record.value.find_first_not_of(" \t\r\n");
    if (first == ByteView::npos || record.value[first] != '{') {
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
        const std::uint64_t named = wall_time_of(record.lease);
        row.expires_at_ms = named != 0 && ahead_ms != 0 ? named : record.expires_at_ms - ahead_ms;
    }
    if (is_collection(record.kind)) {
        row.length = collection::length_of(record.value);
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
    if (record.kind != ValueKind::kHash || is_opaque_hash(record)) {
        return std::nullopt;
    }
    WithoutPages none;
    collection::Table hash(record.value, none);
    std::vector<std::pair<ByteView, ByteView>> fields;
    // Without pages, the views are of the record.
    hash.visit([&fields](collection::Element element) {
        fields.emplace_back(element.name, element.value);
        return true;
    });
    query::JsonParser& parser = parser_for(record.value);
    const std::optional<std::string> text = query::hash_as_json(parser, fields, numeric);
    return text && !hash.has_failed() ? parser.try_parse(*text) : std::nullopt;
}

Status RowReader::check_value(const TableDefinition& table, const Record& record) {
    KVSTORE_ASSERT(table.schema.has_value());
    // A write of one field needs no `read`, and its verdict would tell of the other fields.
    if (record.kind == ValueKind::kHash && table.schema->relates_members()) {
        return {
            Code::kInvalidArgument,
            "a schema with anyOf, enum or const at its top takes no hashes; store a JSON object"};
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
                                " (a hash has only text, and numbers where `properties` says so)");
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
