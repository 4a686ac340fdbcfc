#include "trace/context.h"

#include <cstddef>

namespace kvstore::trace {
namespace {

constexpr std::string_view kDigits = "0123456789abcdef";
// Version, trace, span and flags.
constexpr std::string_view kShape = "vv-hhhhhhhhhhhhhhhhllllllllllllllll-ssssssssssssssss-ff";

bool has_shape(std::string_view text) {
    for (std::size_t i = 0; i < kShape.size(); ++i) {
        if (i == text.size() || (kShape[i] == '-' ? text[i] != '-' : !kDigits.contains(text[i]))) {
            return false;
        }
    }
    return text.size() == kShape.size() || (!text.starts_with("00") && text[kShape.size()] == '-');
}

std::uint64_t field_of(std::string_view text, char letter) {
    std::uint64_t number = 0;
    for (std::size_t i = kShape.find(letter); i <= kShape.rfind(letter); ++i) {
        number = (number << 4U) | kDigits.find(text[i]);
    }
    return number;
}

}  // namespace

std::string Ids::trace_text() const {
    return id_text(trace_high) + id_text(trace_low);
}

std::optional<Parent> parse_traceparent(std::string_view text) {
    if (!has_shape(text) || text.starts_with("ff")) {
        return std::nullopt;
    }
    const Parent parent{.ids = {.trace_high = field_of(text, 'h'),
                                .trace_low = field_of(text, 'l'),
                                .span = field_of(text, 's')},
                        .is_sampled = (field_of(text, 'f') & 1U) != 0};
    return parent.ids.is_valid() ? std::optional(parent) : std::nullopt;
}

std::string id_text(std::uint64_t id) {
    std::string text(2 * sizeof(id), '0');
    for (auto digit = text.rbegin(); id != 0; ++digit, id >>= 4U) {
        *digit = kDigits[id % kDigits.size()];
    }
    return text;
}

}  // namespace kvstore::trace
