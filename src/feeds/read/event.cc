#include "feeds/read/event.h"

#include <array>
#include <charconv>
#include <string_view>

#include "base/json_escape.h"
#include "base/parse.h"
#include "kv/types/lease.h"
#include "kv/types/summary.h"

namespace kvstore::feeds {
namespace {

// Each appends a member and a comma.

void append_bytes(std::string& to, std::string_view name, ByteView bytes) {
    (to += '"') += name;
    if (is_utf8(bytes)) {
        to += R"(":")";
        append_json_escaped(to, bytes);
    } else {
        to.append(R"(_base64":")").append(base64_encode(bytes));
    }
    to += R"(",)";
}

void append_digits(std::string& to, std::uint64_t number) {
    std::array<char, 20> digits{};
    to.append(digits.data(), std::to_chars(digits.begin(), digits.end(), number).ptr);
}

// `start` is the quoted name and its colon.
void append_number(std::string& to, std::string_view start, std::uint64_t number) {
    append_digits(to += start, number);
    to += ',';
}

void append_record(std::string& to, const mvcc::Record& record, std::uint64_t now_ms) {
    append_bytes(to, "value", kv::shown_value(record.kind, record.value));
    if (mvcc::is_collection(record.kind)) {
        append_bytes(to, "value_type", mvcc::kind_name(record.kind));
        append_number(to, R"("length":)", kv::collection_length(record.value).value_or(0));
    }
    append_number(to, R"("create_revision":)", record.create_revision.value());
    append_number(to, R"("version_count":)", record.version_count);
    if (mvcc::is_lease(record.lease)) {
        append_bytes(to, "lease", kv::lease_text(record.lease));
    }
    if (record.expires_at_ms != 0) {
        append_number(to, R"("expires_at_ms":)", record.expires_at_ms);
        append_number(to,
                      R"("ttl_seconds":)",
                      (std::max(record.expires_at_ms, now_ms) - now_ms + 999) / 1000);
    }
}

}  // namespace

std::string_view site_of(const Event& event, std::string_view own_site) {
    if (event.type == Event::Type::kCopy || event.type == Event::Type::kCopied) {
        return {};
    }
    return event.stamp && !event.stamp->has_expired ? event.stamp->written().site : own_site;
}

void append_json(std::string& to, const Event& event, std::string_view site, std::uint64_t now_ms) {
    constexpr auto kTypeNames =
        std::to_array<std::string_view>({"put", "delete", "expire", "clear", "copy", "copied"});
    to.append(R"({"type":")").append(kTypeNames[static_cast<std::size_t>(event.type)]) += "\",";
    if (event.type != Event::Type::kCopied) {
        append_bytes(to, "key", event.key);
        append_number(to, R"("mod_revision":)", event.record.mod_revision.value());
        // 64 bits do not fit the numbers of JavaScript.
        append_digits(to += R"("version":")", event.record.version.raw());
        to += R"(",)";
    }
    if (event.type == Event::Type::kClear) {
        append_bytes(to, "end", event.end);
    }
    if (event.has_value()) {
        append_record(to, event.record, now_ms);
    }
    if (const std::string_view writer = site_of(event, site); !writer.empty()) {
        append_bytes(to, "site", writer);
    }
    if (!event.items.empty()) {
        to.append(event.part ? R"("changes":)" : R"("items":)").append(event.items) += ',';
    }
    if (event.part) {
        append_number(to, R"("part":)", *event.part);
    }
    if (event.is_incomplete) {
        to += R"("incomplete":true,)";
    }
    if (event.are_items_omitted) {
        to += R"("items_omitted":true,)";
    }
    to.back() = '}';  // replaces the last comma
}

}  // namespace kvstore::feeds
