// A regular expression of a schema. RE2 matches it, but no verdict depends on RE2's version:
//
//  * RE2 sees neither the pattern nor the text. Characters that the pattern cannot distinguish
//    become one *symbol*, and RE2 gets sets of symbols, groups, choices, counts and anchors.
//  * RE2 has no lookahead. So each assertion is tested first, a lookahead by a program of its own.
//    Where it holds, its *marker* is put into the text, and the program asks for that marker.
//  * Sizes and steps are computed from the pattern and the length of the text, never measured.
//
// ADR 103 has the reasons. Changing a limit or a cost here changes verdicts.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include "base/status.h"
#include "query/pattern/unicode_properties.h"

namespace kvstore::query {

// Of size(), for one pattern or all different ones of a schema.
inline constexpr std::size_t kPatternSizeMax = 20'000;

// Runs on  Any thread; immutable, and cheap to copy.
class Pattern {
public:
    // Requires: `text` is UTF-8. Errors: kInvalidArgument and kTooLarge, which name the construct.
    static Result<Pattern> compile(std::string_view text, UnicodeProperties& properties);

    // About the number of its characters, with the counts written out.
    [[nodiscard]] std::size_t size() const;

    // Whether a part of the text matches. It subtracts its work from `steps_left` before doing it.
    // Requires: `text` is UTF-8. Returns: false also if no step is left afterwards.
    [[nodiscard]] bool is_found_in(std::string_view text, std::size_t& steps_left) const;

private:
    struct Compiled;
    std::shared_ptr<const Compiled> compiled_;
};

}  // namespace kvstore::query
