// Parses the regular expressions of JSON Schema: those of ECMA-262 with the flag u, so that a
// character is a code point. As without that flag, any punctuation may be escaped, and ] and }
// need no escape.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "query/pattern/code_ranges.h"
#include "query/pattern/unicode_properties.h"

namespace kvstore::query {

inline constexpr std::uint32_t kPatternCountMax = 1000;
inline constexpr std::uint32_t kUnboundedCount = UINT32_MAX;

struct PatternNode {
    enum class Kind : std::uint8_t {
        kSet,
        kSequence,
        kChoice,
        kRepeat,  // of its only part
        // The assertions, which match no character.
        kStart,
        kEnd,
        kWordBoundary,
        kLookahead,  // of its only part
    };

    Kind kind = Kind::kSequence;
    bool is_negated = false;  // of an assertion
    CodeRanges set{};         // in normal form
    std::vector<PatternNode> parts{};
    std::uint32_t least = 0;
    std::uint32_t most = 0;
};

// Requires: `text` is UTF-8. Errors: kInvalidArgument and kTooLarge, which name the construct.
Result<PatternNode> parse_pattern(std::string_view text, UnicodeProperties& properties);

}  // namespace kvstore::query
