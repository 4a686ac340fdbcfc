// One key to import: members of a JSON object or columns of a table, and its place in a request.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <boost/json/object.hpp>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::cli {

// Some elements of a collection.
struct ImportElements {
    std::string body;        // of a request to /v1/elements/{key}
    bool continues = false;  // it adds to the key of an earlier record
};

struct ImportRecord {
    Bytes key;
    Bytes value;
    std::optional<std::uint64_t> ttl_seconds;
    std::string keyspace{};                    // that the record names; empty: none
    std::optional<ImportElements> elements{};  // instead of `value`
    bool loses_lease = false;                  // it names a lease, and has no TTL
};

enum class ImportField : std::uint8_t { kKey, kKeyBase64, kValue, kValueBase64, kTtlSeconds };

// Takes "key", "Key" and "TTL seconds" alike; nullopt for what is none of ours.
// Errors: kInvalidArgument: "ttl", which does not say of what.
Result<std::optional<ImportField>> import_field(std::string_view name);

// Gathers the fields of one record.
class ImportRecordBuilder {
public:
    // Errors: kInvalidArgument: what is wrong with the text, or that the field stood before.
    Status set(ImportField field, std::string_view text);
    // Errors: kInvalidArgument: what is missing; kTooLarge: what no keyspace would take.
    Result<ImportRecord> finish();

private:
    std::optional<Bytes> key_;
    std::optional<Bytes> value_;
    std::optional<std::uint64_t> ttl_seconds_;
};

// Errors: kTooLarge: no keyspace would take it.
Result<ImportRecord> make_import_record(Bytes key, Bytes value);

// Ignores unknown members. An object in `value` is taken from `source`, the text of `from`.
// Errors: kInvalidArgument and kTooLarge, as above.
Result<ImportRecord> import_record_of(const boost::json::object& from, std::string_view source);

// Whether the object has members for a key and for a value, valid or not.
[[nodiscard]] bool has_key_and_value(const boost::json::object& from);

// Whether a member of this name is part of a record, or of what `export` and `scan` print.
[[nodiscard]] bool is_record_member(std::string_view name);

// Appends the record as an item of POST /v1/batch/put, with binary values in their shorter form.
// It leaves out `elements`.
void append_item(std::string& to, const ImportRecord& record);

}  // namespace kvstore::cli
