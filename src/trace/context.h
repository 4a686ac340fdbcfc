// A place in a trace, and its text in the W3C header `traceparent`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kvstore::trace {

class Tracer;

struct Ids {
    std::uint64_t trace_high = 0;
    std::uint64_t trace_low = 0;
    std::uint64_t span = 0;

    [[nodiscard]] bool is_valid() const { return span != 0 && (trace_high | trace_low) != 0; }
    [[nodiscard]] std::string trace_text() const;

    friend bool operator==(const Ids&, const Ids&) = default;
};

// The parent of further spans. It may be copied to any core of its node.
struct Context {
    Tracer* tracer = nullptr;  // null: the request is not traced
    Ids ids{};

    [[nodiscard]] bool is_set() const { return tracer != nullptr; }
};

struct Parent {
    Ids ids;
    bool is_sampled = false;
};

// Also takes later versions of the header, as the standard asks. Nullopt: it is malformed.
[[nodiscard]] std::optional<Parent> parse_traceparent(std::string_view text);

// Sixteen hexadecimal digits in lower case.
[[nodiscard]] std::string id_text(std::uint64_t id);

}  // namespace kvstore::trace
