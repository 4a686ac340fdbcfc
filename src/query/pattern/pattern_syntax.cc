#include "query/pattern/pattern_syntax.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>
#include <utility>

#include "query/values/field.h"

namespace kvstore::query {
namespace {

constexpr std::size_t kPatternBytesMax = 4096;
constexpr std::size_t kPatternDepthMax = 32;
constexpr std::size_t kPropertyRangesMax = 16'384;

CodeRanges only(char32_t code) {
    return {{code, code}};
}

bool is_one_character(const CodeRanges& set) {
    return set.size() == 1 && set.front().first == set.front().second;
}

// Of \d, \s and \w.
CodeRanges shorthand_set(char32_t letter) {
    if (letter == 'd') {
        return {{'0', '9'}};
    }
    if (letter == 'w') {
        return {{'0', '9'}, {'A', 'Z'}, {'_', '_'}, {'a', 'z'}};
    }
    // clang-format off
    return {{'\t', '\r'}, {' ', ' '}, {0xa0, 0xa0}, {0x1680, 0x1680}, {0x2000, 0x200a},
            {0x2028, 0x2029}, {0x202f, 0x202f}, {0x205f, 0x205f}, {0x3000, 0x3000}, {0xfeff, 0xfeff}};
    // clang-format on
}

bool is_ascii_letter(char32_t code) {
    return (code | 0x20U) >= 'a' && (code | 0x20U) <= 'z';
}

class PatternParser {
public:
    PatternParser(std::string_view text, UnicodeProperties& properties)
        : text_(text), properties_(properties), rest_(text) {}

    Result<PatternNode> run() {
        KVSTORE_TRY(PatternNode node, read_choice(0));
        start_ = rest_;
        if (!rest_.empty()) {
            return refuse("')' closes no group; write \\) for the character");
        }
        return node;
    }

private:
    using Kind = PatternNode::Kind;

    [[nodiscard]] Status refuse(const std::string& what) const {
        const std::size_t place = count_characters(text_.substr(0, text_.size() - start_.size()));
        return {Code::kInvalidArgument,
                "at character " + std::to_string(place + 1) + " of the pattern, " + what};
    }

    bool take(std::string_view start) {
        const bool has_it = rest_.starts_with(start);
        rest_.remove_prefix(has_it ? start.size() : 0);
        return has_it;
    }

    // With exactly `size` digits, unless that is 0.
    std::optional<std::uint32_t> take_number(int base, std::size_t size = 0) {
        const std::string_view digits = size == 0 ? rest_ : rest_.substr(0, size);
        std::uint32_t number = kUnboundedCount - 1;  // stays if there are too many digits
        const auto taken = static_cast<std::size_t>(
            std::from_chars(digits.begin(), digits.end(), number, base).ptr - digits.begin());
        if (taken == 0 || taken < size) {
            return std::nullopt;
        }
        rest_.remove_prefix(taken);
        return std::min(number, kUnboundedCount - 1);
    }

    Result<PatternNode> read_choice(std::size_t depth) {
        if (depth > kPatternDepthMax) {
            return Status(Code::kTooLarge, "a pattern has at most 32 levels of groups");
        }
        PatternNode choice{.kind = Kind::kChoice, .parts = std::vector<PatternNode>(1)};
        while (!rest_.empty() && rest_.front() != ')') {
            if (take("|")) {
                choice.parts.emplace_back();
                continue;
            }
            KVSTORE_TRY(PatternNode atom, read_atom(depth));
            KVSTORE_TRY_OK(atom.kind >= Kind::kStart ? Status() : read_count(atom));
            choice.parts.back().parts.push_back(std::move(atom));
        }
        return choice.parts.size() == 1 ? std::move(choice.parts.front()) : std::move(choice);
    }

    // Wraps the atom if a quantifier follows. A lazy one matches the same texts.
    Status read_count(PatternNode& atom) {
        start_ = rest_;
        PatternNode repeat{.kind = Kind::kRepeat, .most = kUnboundedCount};
        if (take("{")) {
            const std::optional<std::uint32_t> least = take_number(10);
            repeat.least = least.value_or(0);
            repeat.most = take(",") ? take_number(10).value_or(kUnboundedCount) : repeat.least;
            if (!least || !take("}") || repeat.least > repeat.most) {
                return refuse("a count must be {N}, {N,} or {N,M}; write \\{ for the character");
            }
        } else if (take("+")) {
            repeat.least = 1;
        } else if (take("?")) {
            repeat.most = 1;
        } else if (!take("*")) {
            return {};
        }
        if ((repeat.most == kUnboundedCount ? repeat.least : repeat.most) > kPatternCountMax) {
            return refuse("a count above 1,000 is not supported; use minLength and maxLength");
        }
        if (rest_.starts_with('+')) {
            return refuse("a possessive quantifier is not supported");
        }
        take("?");
        repeat.parts.push_back(std::move(atom));
        atom = std::move(repeat);
        return {};
    }

    Result<PatternNode> read_atom(std::size_t depth) {
        start_ = rest_;
        if (const bool is_negated = take("\\B"); is_negated || take("\\b")) {
            return PatternNode{.kind = Kind::kWordBoundary, .is_negated = is_negated};
        }
        PatternNode node{.kind = Kind::kSet};
        switch (const char32_t code = take_code_point(rest_)) {
            case '^': return PatternNode{.kind = Kind::kStart};
            case '$': return PatternNode{.kind = Kind::kEnd};
            case '(': return read_group(depth);
            case '*':
            case '+':
            case '?':
            case '{': return refuse(in_quotes(start_.substr(0, 1)) + " has nothing to repeat");
            case '.':
                node.set = complement_of({{'\n', '\n'}, {'\r', '\r'}, {0x2028, 0x2029}});
                break;
            case '[': {
                KVSTORE_TRY(node.set, read_class());
                break;
            }
            case '\\': {
                KVSTORE_TRY(node.set, read_escape());
                break;
            }
            default: node.set = only(code);
        }
        return node;
    }

    Result<PatternNode> read_group(std::size_t depth) {
        const std::string_view start = start_;
        const bool is_negated = take("?!");
        const bool is_lookahead = is_negated || take("?=");
        if (!is_lookahead && !take("?:")) {
            KVSTORE_TRY_OK(skip_group_name());
        }
        KVSTORE_TRY(PatternNode inside, read_choice(depth + 1));
        start_ = start;
        if (!take(")")) {
            return refuse("'(' is not closed");
        }
        if (!is_lookahead) {
            return inside;
        }
        PatternNode lookahead{.kind = Kind::kLookahead, .is_negated = is_negated};
        lookahead.parts.push_back(std::move(inside));
        return lookahead;
    }

    Status skip_group_name() {
        if (take("?<=") || take("?<!")) {
            return refuse("a lookbehind is not supported");
        }
        if (take("?<") || take("?P<")) {
            const std::size_t end = rest_.find_first_of(">()[]\\|");
            rest_.remove_prefix(std::min(end, rest_.size()));
            return end != 0 && take(">") ? Status() : refuse("the name of a group must end with >");
        }
        if (take("?P=")) {
            return refuse("a backreference is not supported");
        }
        if (take("?>")) {
            return refuse("an atomic group is not supported");
        }
        return take("?") ? refuse("a flag or other special group, here " +
                                  in_quotes(first_characters(start_, 3)) +
                                  ", is not supported; for both cases write [Aa]")
                         : Status();
    }

    Result<CodeRanges> read_class() {
        const std::string_view start = start_;
        const bool is_negated = take("^");
        CodeRanges all;
        while (!take("]")) {
            if (rest_.empty()) {
                start_ = start;
                return refuse("'[' is not closed");
            }
            KVSTORE_TRY(CodeRanges set, read_class_member());
            if (rest_.size() > 1 && rest_[1] != ']' && take("-")) {
                KVSTORE_TRY(const CodeRanges last, read_class_member());
                if (!is_one_character(set) || !is_one_character(last)) {
                    set.emplace_back('-', '-');  // as in [\w-.]
                    set.insert(set.end(), last.begin(), last.end());
                } else if (set.front().first <= last.front().first) {
                    set.front().second = last.front().first;
                } else {
                    return refuse("a range ends before its start");
                }
            }
            all.insert(all.end(), set.begin(), set.end());
        }
        all = normalized(std::move(all));
        return is_negated ? complement_of(all) : all;
    }

    Result<CodeRanges> read_class_member() {
        start_ = rest_;
        if (const std::size_t end = rest_.find(']');
            rest_.starts_with("[:") && end != rest_.npos && end > 3 && rest_[end - 1] == ':') {
            return refuse("a POSIX class is not supported; write a range such as a-z");
        }
        if (take("\\b")) {
            return only('\b');
        }
        return take("\\") ? read_escape() : only(take_code_point(rest_));
    }

    // After its backslash.
    Result<CodeRanges> read_escape() {
        if (rest_.empty()) {
            return refuse("a backslash is the last character");
        }
        const char32_t code = take_code_point(rest_);
        const bool has_digit = !rest_.empty() && rest_.front() >= '0' && rest_.front() <= '9';
        if (const std::size_t at = std::u32string_view(U"tnvfr").find(code); at != rest_.npos) {
            return only(static_cast<char32_t>('\t' + at));
        }
        if (std::u32string_view(U"dswDSW").contains(code)) {
            const CodeRanges set = shorthand_set(code | 0x20U);
            return code < 'a' ? complement_of(set) : set;
        }
        if (code == 'p' || code == 'P') {
            KVSTORE_TRY(const CodeRanges set, read_property());
            return code == 'P' ? complement_of(set) : set;
        }
        if (code == 'x' || code == 'u') {
            return read_hex_escape(code == 'x' ? 2 : 4);
        }
        if (code == 'c' && !rest_.empty() &&
            is_ascii_letter(static_cast<unsigned char>(rest_[0]))) {
            return only(take_code_point(rest_) % 32);
        }
        if (code == '0') {
            return has_digit ? refuse("an octal escape is not supported")
                             : Result<CodeRanges>(only(0));
        }
        if (code == 'k' || (code >= '1' && code <= '9')) {
            return refuse("a backreference is not supported");
        }
        if (is_ascii_letter(code)) {
            const bool is_anchor = code == 'A' || code == 'Z' || code == 'z';
            return refuse("the escape " + std::string(start_.substr(0, 2)) + " is not supported" +
                          (is_anchor ? "; write ^ or $" : ""));
        }
        return only(code);
    }

    Result<CodeRanges> read_hex_escape(std::size_t size) {
        const bool has_braces = take("{");
        const std::optional<std::uint32_t> code = take_number(16, has_braces ? 0 : size);
        if (!code || *code >= kCodePointsEnd || (has_braces && !take("}"))) {
            return refuse(R"(an escape must be as \x41, \u0041 or \u{1F600})");
        }
        // Two escapes of surrogates are one character.
        const std::string_view after = rest_;
        if (!has_braces && (*code >> 10U) == 0x36 && take("\\u")) {
            if (const std::uint32_t low = take_number(16, 4).value_or(0); (low >> 10U) == 0x37) {
                return only(0x10000 + ((*code & 0x3ffU) << 10U) + (low & 0x3ffU));
            }
        }
        rest_ = after;
        return only(*code);
    }

    // \p{Letter}, or \pL as pydantic allows it.
    Result<CodeRanges> read_property() {
        const bool has_braces = take("{");
        const std::string_view name =
            has_braces ? rest_.substr(0, rest_.find('}')) : first_characters(rest_, 1);
        rest_.remove_prefix(name.size());
        std::optional<CodeRanges> set = properties_.find_or_add(name);
        if (!set || (has_braces && !take("}"))) {
            return refuse("the Unicode property " + in_quotes(name) +
                          R"( is not supported; write one as \p{L} or \p{Script=Greek})");
        }
        property_range_count_ += set->size();
        if (property_range_count_ > kPropertyRangesMax) {
            return Status(Code::kTooLarge,
                          "the Unicode properties of a pattern have at most 16,384 ranges");
        }
        return *std::move(set);
    }

    const std::string_view text_;
    UnicodeProperties& properties_;
    std::string_view rest_;
    std::string_view start_;  // of the construct that is being read, to the end of the text
    std::size_t property_range_count_ = 0;
};

}  // namespace

Result<PatternNode> parse_pattern(std::string_view text, UnicodeProperties& properties) {
    if (text.size() > kPatternBytesMax) {
        return Status(Code::kTooLarge, "a pattern has at most 4,096 bytes");
    }
    return PatternParser(text, properties).run();
}

}  // namespace kvstore::query
