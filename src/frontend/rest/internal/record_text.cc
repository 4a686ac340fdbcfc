#include "frontend/rest/internal/record_text.h"

#include <cstddef>

#include <boost/json/serialize.hpp>

#include "frontend/rest/internal/answer.h"
#include "http/json_text.h"
#include "kv/lease/leases.h"
#include "kv/types/summary.h"

namespace kvstore::rest {
namespace {

// Enough for the names and numbers of most records.
constexpr std::size_t kMetadataBytes = 192;

// The members that a record can end with.
enum class LastMember : std::uint8_t { kVersion, kLease, kTtl };

LastMember last_member_of(const mvcc::Record& record) {
    if (record.expires_at_ms != 0) {
        return LastMember::kTtl;
    }
    return mvcc::is_lease(record.lease) ? LastMember::kLease : LastMember::kVersion;
}

void append_member(http::BufferedAppender& to,
                   LastMember member,
                   const mvcc::Record& record,
                   std::uint64_t now_ms) {
    switch (member) {
        case LastMember::kVersion:
            to.append(R"(,"version":")");
            to.append_decimal(record.version.raw());
            to.append("\"");
            return;
        case LastMember::kLease:
            to.append(",");
            http::append_bytes_member(to, "lease", kv::lease_text(record.lease));
            return;
        case LastMember::kTtl:
            to.append(R"(,"ttl_seconds":)");
            to.append_decimal(ttl_seconds_of(record, now_ms));
            return;
    }
}

void append_summary(http::BufferedAppender& to, ByteView header, mvcc::ValueKind kind) {
    to.append(",");
    http::append_bytes_member(to, "value_type", mvcc::kind_name(kind));
    if (const auto length = kv::collection_length(header)) {
        to.append(R"(,"length":)");
        to.append_decimal(*length);
    }
}

void append_page(http::BufferedAppender& to,
                 const mvcc::ScanPage& page,
                 std::uint64_t now_ms,
                 ValueMember member) {
    to.append(R"({"keys":[)");
    for (const mvcc::ScanRow& row : page.rows) {
        if (&row != page.rows.data()) {
            to.append(",");
        }
        to.append("{");
        http::append_bytes_member(to, "key", row.key);
        append_record(to, row.value, row.record, now_ms, member);
        to.append("}");
    }
    to.append(R"(],"count":)");
    to.append_decimal(page.count);
    to.append(page.has_more ? R"(,"has_more":true)" : R"(,"has_more":false)");
    to.append(R"(,"revision":)");
    to.append_decimal(page.revision.value());
}

}  // namespace

// The released order of members is kept: the last one takes the place of an omitted value.
void append_record(http::BufferedAppender& to,
                   ByteView value,
                   const mvcc::Record& record,
                   std::uint64_t now_ms,
                   ValueMember member) {
    const LastMember last = last_member_of(record);
    if (member == ValueMember::kInclude) {
        to.append(",");
        http::append_bytes_member(to, "value", kv::shown_value(record.kind, value));
    } else {
        append_member(to, last, record, now_ms);
    }
    if (mvcc::is_collection(record.kind)) {
        append_summary(to, value, record.kind);
    }
    to.append(R"(,"create_revision":)");
    to.append_decimal(record.create_revision.value());
    to.append(R"(,"mod_revision":)");
    to.append_decimal(record.mod_revision.value());
    to.append(R"(,"version_count":)");
    to.append_decimal(record.version_count);
    if (last != LastMember::kVersion) {
        append_member(to, LastMember::kVersion, record, now_ms);
    }
    if (last == LastMember::kTtl) {
        if (mvcc::is_lease(record.lease)) {
            append_member(to, LastMember::kLease, record, now_ms);
        }
        to.append(R"(,"expires_at_ms":)");
        to.append_decimal(record.expires_at_ms);
    }
    if (member == ValueMember::kInclude) {
        append_member(to, last, record, now_ms);
    }
}

Bytes record_text(ByteView key, const mvcc::Record& record, std::uint64_t now_ms) {
    Bytes text;
    text.reserve(key.size() + record.value.size() + kMetadataBytes);
    {
        http::BufferedAppender to(text);
        to.append("{");
        http::append_bytes_member(to, "key", key);
        append_record(to, record.value, record, now_ms, ValueMember::kInclude);
        to.append("}");
    }
    return text;
}

Bytes page_text(const mvcc::ScanPage& page,
                std::uint64_t now_ms,
                ValueMember member,
                const boost::json::object& more) {
    std::size_t size = kMetadataBytes;
    for (const mvcc::ScanRow& row : page.rows) {
        size += row.key.size() + row.value.size() + kMetadataBytes;
    }
    Bytes text;
    text.reserve(size);
    {
        http::BufferedAppender to(text);
        append_page(to, page, now_ms, member);
        to.append(more.empty() ? "}" : "," + boost::json::serialize(more).substr(1));
    }
    return text;
}

}  // namespace kvstore::rest
