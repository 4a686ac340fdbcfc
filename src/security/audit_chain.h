// The lines of an audit log. Each is a JSON object that begins with its number and ends with the
// SHA-256 of the line before it:
//
//     {"seq":7,"ts":1767225600000,"event":"refusal","user":"ada",...,"prev":"9f86..."}
//
// So the hash of one line proves all lines up to it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::security {

// Of the words for one change of the rules. A longer change is refused, so that none is cut.
inline constexpr std::size_t kRulesChangeBytesMax = 4U << 20U;

// Empty texts are left out of the line.
struct AuditEvent {
    std::string_view event{};  // a constant: login, refusal, start, lost, or the name of a verb
    std::uint64_t at_ms = 0;
    std::string user{};
    std::string_view protocol{};  // a constant
    std::string address{};
    std::string action{};
    std::string keyspace{};
    std::string key{};

    [[nodiscard]] bool changes_rules() const { return event == "secure"; }
};

// Frees the parts of its texts that no line would show.
void shorten(AuditEvent& event);

// The end of a chain.
struct AuditMark {
    std::uint64_t count = 0;  // the number of the last line
    Bytes hash{};             // of that line; empty: not known

    friend bool operator==(const AuditMark&, const AuditMark&) = default;
};

// Appends the event's line and its newline, and moves `end` behind it.
void append_audit_line(const AuditEvent& event, AuditMark& end, Bytes& to);
// 0: it is no line of a log.
[[nodiscard]] std::uint64_t number_of_audit_line(std::string_view line);
[[nodiscard]] bool is_audit_line_of(std::string_view line, std::string_view user);

// Moves `end` over the lines at the front of `text` that continue it, up to line `last`.
// Returns: the rest of `text`.
std::string_view follow_audit_lines(std::string_view text, std::uint64_t last, AuditMark& end);

// What a node tells the system shard of its log, out of the reach of those who can edit its files.
struct AuditAnchor {
    std::uint64_t first = 0;  // the oldest line that is kept
    AuditMark end;
    // A difference that a start has found, and the line at which the log then stood.
    std::string breach{};
    std::uint64_t breach_at = 0;

    friend bool operator==(const AuditAnchor&, const AuditAnchor&) = default;
};

[[nodiscard]] Bytes encode_anchor(const AuditAnchor& anchor);
// Errors: kCorruption.
Result<AuditAnchor> decode_anchor(ByteView stored);

}  // namespace kvstore::security
