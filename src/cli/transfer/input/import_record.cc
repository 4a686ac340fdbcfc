#include "cli/transfer/input/import_record.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <utility>

#include <boost/json/serialize.hpp>

#include "base/json_escape.h"
#include "base/parse.h"
#include "base/text/ascii.h"
#include "cli/client/api_client.h"
#include "cli/terminal/arguments.h"
#include "http/json_source.h"
#include "mvcc/command.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

// What letters_of() makes of the name of each ImportField, in their order.
constexpr std::array<std::string_view, 5> kFields{
    "key", "keybase64", "value", "valuebase64", "ttlseconds"};

// Passing over one of these would make its key live for ever.
constexpr auto kLifetimes = std::to_array<std::string_view>({"ttls",
                                                             "ttlsec",
                                                             "ttlsecs",
                                                             "ttlsecond",
                                                             "ttlms",
                                                             "pttl",
                                                             "expiresin",
                                                             "expire",
                                                             "expires",
                                                             "expiry",
                                                             "expiration",
                                                             "lifetime"});

std::string letters_of(std::string_view name) {
    std::string letters = lower_case(name);
    std::erase_if(letters,
                  [](char c) { return c == '_' || c == '-' || c == ' ' || c == '(' || c == ')'; });
    return letters;
}

Status set_bytes_once(std::optional<Bytes>& to, std::string_view name, std::optional<Bytes> bytes) {
    if (to) {
        return usage_error("'" + std::string(name) + "' appears twice");
    }
    if (!bytes) {
        return usage_error("'" + std::string(name) + "_base64' is not valid base64");
    }
    to = std::move(bytes);
    return {};
}

// Data frames write a column of integers with gaps as 60.0, and R writes 100000 as 1e+05.
std::optional<std::uint64_t> parse_seconds(std::string_view text) {
    if (text.find_first_of("eE") == std::string_view::npos) {
        return parse_uint64(text.ends_with(".0") ? text.substr(0, text.size() - 2) : text);
    }
    double number = 0;
    const bool is_exact = std::from_chars(text.begin(), text.end(), number).ptr == text.end() &&
                          number >= 0 && number <= 0x1p53 && number == std::floor(number);
    return is_exact ? std::optional(static_cast<std::uint64_t>(number)) : std::nullopt;
}

// Our own listings have revisions too, but their "version" is a string.
bool is_of_etcd(const json::object& record) {
    const json::value* const version = record.if_contains("version");
    const json::value* const key = record.if_contains("key");
    return version != nullptr && version->is_number() && record.contains("mod_revision") &&
           key != nullptr && key->is_string() &&
           base64_decode(std::string_view(key->as_string())).has_value();
}

// Other records may use the name 'value_type' for their own purposes.
bool is_of_collection(const json::object& record) {
    const json::value* const type = record.if_contains("value_type");
    return type != nullptr &&
           (*type == "hash" || *type == "set" || *type == "list" || *type == "zset" ||
            *type == "stream") &&
           bytes_of(record, "value").value_or("").empty();
}

// The server checks the elements.
Result<ImportElements> elements_of(const json::object& record,
                                   std::optional<std::uint64_t> ttl_seconds) {
    const json::value* const items = record.if_contains("items");
    if (items == nullptr || !items->is_array()) {
        return usage_error(
            "a collection needs the array 'items'; `kvstore export` prints it, but a scan shows "
            "only a summary");
    }
    const json::value* const continues = record.if_contains("continues");
    if (continues != nullptr && !continues->is_bool()) {
        return usage_error("'continues' must be true or false");
    }
    ImportElements elements{.body = R"({"type":)" + json::serialize(record.at("value_type")),
                            .continues = truth_of(record, "continues")};
    if (ttl_seconds && elements.continues) {
        return usage_error("'ttl_seconds' belongs in the first record of a collection");
    }
    if (ttl_seconds) {
        elements.body += R"(,"ttl_seconds":)" + std::to_string(*ttl_seconds);
    }
    if (const json::value* const offset = record.if_contains("offset")) {
        elements.body += R"(,"offset":)" + json::serialize(*offset);
    }
    elements.body += R"(,"items":)" + json::serialize(*items) + "}";
    return elements;
}

void append_bytes(std::string& to, std::string_view name, ByteView bytes) {
    const auto count = [bytes](auto is_such) {
        return static_cast<std::size_t>(std::ranges::count_if(bytes, is_such));
    };
    std::size_t controls = count([](char c) { return (c >= 0 && c < ' ') || c == '\x7f'; });
    // U+0080 to U+009F are escaped too.
    for (std::size_t at = bytes.find('\xc2'); at < bytes.size(); at = bytes.find('\xc2', at + 1)) {
        controls += bytes.substr(at, 2) < "\xc2\xa0" ? 1U : 0U;
    }
    const std::size_t others = count([](char c) { return c < 0 || c == '"' || c == '\\'; });
    to += '"';
    to += name;
    if (controls + others == 0) {
        to += "\":\"";
        to += bytes;
    } else if (controls <= bytes.size() / 16 && is_utf8(bytes)) {
        to += "\":\"";
        append_json_escaped(to, bytes);
    } else {
        // In JSON, a control character takes six bytes, and in base64 less than two.
        to += "_base64\":\"";
        to += base64_encode(bytes);
    }
    to += '"';
}

}  // namespace

Result<std::optional<ImportField>> import_field(std::string_view name) {
    const std::string letters = letters_of(name);
    const auto* const found = std::ranges::find(kFields, letters);
    if (found != kFields.end()) {
        return std::optional(static_cast<ImportField>(found - kFields.begin()));
    }
    if (letters == "ttl") {
        return usage_error("'" + std::string(name) + "' has no unit; write 'ttl_seconds'");
    }
    if (std::ranges::find(kLifetimes, letters) != kLifetimes.end()) {
        return usage_error("'" + std::string(name) + "' is not known; write 'ttl_seconds'");
    }
    return std::optional<ImportField>();
}

Status ImportRecordBuilder::set(ImportField field, std::string_view text) {
    switch (field) {
        case ImportField::kKey: return set_bytes_once(key_, "key", Bytes(text));
        case ImportField::kKeyBase64: return set_bytes_once(key_, "key", base64_decode(text));
        case ImportField::kValue: return set_bytes_once(value_, "value", Bytes(text));
        case ImportField::kValueBase64: return set_bytes_once(value_, "value", base64_decode(text));
        case ImportField::kTtlSeconds: break;
    }
    const auto seconds = parse_seconds(text);
    if (!seconds || *seconds == 0) {
        return usage_error("'ttl_seconds' must be an integer of at least 1, not '" +
                           std::string(text) + "'");
    }
    ttl_seconds_ = seconds;
    return {};
}

Result<ImportRecord> ImportRecordBuilder::finish() {
    if (!key_) {
        return usage_error("needs either 'key' or 'key_base64'");
    }
    if (!value_) {
        return usage_error("needs either 'value' or 'value_base64'");
    }
    KVSTORE_TRY(ImportRecord record,
                make_import_record(*std::exchange(key_, std::nullopt),
                                   *std::exchange(value_, std::nullopt)));
    record.ttl_seconds = std::exchange(ttl_seconds_, std::nullopt);
    return record;
}

Result<ImportRecord> make_import_record(Bytes key, Bytes value) {
    KVSTORE_TRY_OK(check_size("key", key.size(), mvcc::kKeyBytesMax));
    KVSTORE_TRY_OK(check_size("value", value.size(), mvcc::kValueBytesMax));
    return ImportRecord{.key = std::move(key), .value = std::move(value), .ttl_seconds = {}};
}

bool has_key_and_value(const json::object& from) {
    const auto has = [&from](ImportField plain, ImportField encoded) {
        return std::ranges::any_of(from, [=](const json::key_value_pair& member) {
            const auto field = import_field(member.key());
            return field.ok() && (*field == plain || *field == encoded);
        });
    };
    return has(ImportField::kKey, ImportField::kKeyBase64) &&
           (has(ImportField::kValue, ImportField::kValueBase64) || from.contains("value_type"));
}

bool is_record_member(std::string_view name) {
    static constexpr auto kOthers = std::to_array<std::string_view>({"key",
                                                                     "value",
                                                                     "value_type",
                                                                     "items",
                                                                     "continues",
                                                                     "offset",
                                                                     "keyspace",
                                                                     "lease",
                                                                     "expires_at_ms",
                                                                     "create_revision",
                                                                     "mod_revision",
                                                                     "version",
                                                                     "version_count"});
    return std::ranges::find(kOthers, name) != kOthers.end() ||
           std::ranges::find(kFields, letters_of(name)) != kFields.end();
}

Result<ImportRecord> import_record_of(const json::object& from, std::string_view source) {
    if (is_of_etcd(from)) {
        return usage_error(
            "this looks like a record of etcd, whose keys and values are base64: rename 'key' and "
            "'value' to 'key_base64' and 'value_base64'");
    }
    for (const std::string_view name : {"expected", "expected_base64"}) {
        if (const json::value* const given = from.if_contains(name);
            given != nullptr && !given->is_null()) {
            return usage_error("import does not support conditions; remove '" + std::string(name) +
                               "', or use `kvstore txn`");
        }
    }
    ImportRecordBuilder builder;
    for (const json::key_value_pair& member : from) {
        auto named = import_field(member.key());
        if (!named.ok() && from.contains("ttl_seconds")) {
            continue;
        }
        KVSTORE_TRY(const auto field, std::move(named));
        if (!field) {
            continue;
        }
        const json::value& value = member.value();
        if (value.is_string()) {
            KVSTORE_TRY_OK(builder.set(*field, std::string_view(value.as_string())));
        } else if (field == ImportField::kValue && value.is_object()) {
            const auto text = http::find_member_source(source, member.key());
            KVSTORE_TRY_OK(builder.set(*field, http::compact_json(text.value_or(""))));
        } else if (field != ImportField::kTtlSeconds) {
            return usage_error("'" + std::string(member.key()) + "' must be a string" +
                               (field == ImportField::kValue ? " or an object" : ""));
        } else if (!value.is_null()) {  // null is how programs write "none"
            boost::system::error_code no_number;
            const auto seconds = value.to_number<std::uint64_t>(no_number);
            KVSTORE_TRY_OK(
                builder.set(*field, no_number ? json::serialize(value) : std::to_string(seconds)));
        }
    }
    const bool has_elements = is_of_collection(from);
    if (has_elements && !bytes_of(from, "value")) {
        KVSTORE_TRY_OK(builder.set(ImportField::kValue, ""));
    }
    KVSTORE_TRY(ImportRecord record, builder.finish());
    record.loses_lease = !record.ttl_seconds && !bytes_of(from, "lease").value_or("").empty();
    if (has_elements) {
        KVSTORE_TRY(record.elements, elements_of(from, record.ttl_seconds));
    }
    if (const json::value* const keyspace = from.if_contains("keyspace");
        keyspace != nullptr && keyspace->is_string()) {
        record.keyspace = keyspace->as_string();
    }
    return record;
}

void append_item(std::string& to, const ImportRecord& record) {
    to += '{';
    append_bytes(to, "key", record.key);
    to += ',';
    append_bytes(to, "value", record.value);
    if (record.ttl_seconds) {
        to += ",\"ttl_seconds\":" + std::to_string(*record.ttl_seconds);
    }
    to += '}';
}

}  // namespace kvstore::cli
