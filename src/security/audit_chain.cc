#include "security/audit_chain.h"

#include "base/fields.h"
#include "base/json_escape.h"
#include "base/parse.h"
#include "base/text/ascii.h"
#include "crypto/digest.h"

namespace kvstore::security {
namespace {

constexpr std::string_view kLineStart = R"({"seq":)";

constexpr std::size_t kTextBytesMax = 1024;

std::size_t action_bytes_max(const AuditEvent& event) {
    return event.changes_rules() ? kRulesChangeBytesMax : kTextBytesMax;
}

void append_member(Bytes& to,
                   std::string_view name,
                   std::string_view text,
                   std::size_t bytes_max = kTextBytesMax) {
    if (!text.empty()) {
        to.append(",\"").append(name).append("\":\"");
        append_json_escaped(to, text.substr(0, bytes_max));
        to += text.size() > bytes_max ? "...\"" : "\"";
    }
}

std::string line_end_behind(const AuditMark& end) {
    return R"(,"prev":")" + hex_text(end.hash) + R"("})";
}

auto anchor_fields(auto& layout, auto& it) {
    return field_list(layout, it.first, it.end.count, it.breach_at, it.end.hash, it.breach);
}

}  // namespace

void shorten(AuditEvent& event) {
    for (std::string* const text : {&event.user, &event.action, &event.keyspace, &event.key}) {
        const std::size_t shown = text == &event.action ? action_bytes_max(event) : kTextBytesMax;
        if (text->size() > shown) {
            text->resize(shown + 1);  // so that the line still says that it was cut
            text->shrink_to_fit();
        }
    }
}

void append_audit_line(const AuditEvent& event, AuditMark& end, Bytes& to) {
    const std::size_t begin = to.size();
    to.append(kLineStart).append(std::to_string(++end.count));
    to.append(R"(,"ts":)").append(std::to_string(event.at_ms));
    append_member(to, "event", event.event);
    append_member(to, "user", event.user);
    append_member(to, "protocol", event.protocol);
    append_member(to, "address", event.address);
    append_member(to, "action", event.action, action_bytes_max(event));
    append_member(to, "keyspace", event.keyspace);
    append_member(to, "key", event.key);
    to += line_end_behind(end);
    end.hash = crypto::sha256(ByteView(to).substr(begin));
    to += '\n';
}

std::uint64_t number_of_audit_line(std::string_view line) {
    if (!line.starts_with(kLineStart)) {
        return 0;
    }
    line.remove_prefix(kLineStart.size());
    return parse_uint64(line.substr(0, line.find(','))).value_or(0);
}

// A quote within a text is escaped, so no text can hold what is looked for.
bool is_audit_line_of(std::string_view line, std::string_view user) {
    Bytes member;
    append_member(member, "user", user);
    return line.contains(member);
}

std::string_view follow_audit_lines(std::string_view text, std::uint64_t last, AuditMark& end) {
    while (end.count < last) {
        const std::size_t size = text.find('\n');
        const std::string_view line = text.substr(0, size);
        if (size == std::string_view::npos || number_of_audit_line(line) != end.count + 1 ||
            !line.ends_with(end.hash.empty() ? "\"}" : line_end_behind(end))) {
            break;
        }
        end = {.count = end.count + 1, .hash = crypto::sha256(line)};
        text.remove_prefix(size + 1);
    }
    return text;
}

Bytes encode_anchor(const AuditAnchor& anchor) {
    const std::uint64_t layout = 1;
    Bytes stored;
    anchor_fields(layout, anchor)(stored);
    return stored;
}

Result<AuditAnchor> decode_anchor(ByteView stored) {
    Decoder decoder(stored);
    std::uint64_t layout = 0;
    AuditAnchor anchor;
    anchor_fields(layout, anchor)(decoder);
    if (!decoder.at_end() || layout != 1) {
        return Status(Code::kCorruption, "the anchor of the audit log cannot be read");
    }
    return anchor;
}

}  // namespace kvstore::security
