#include <algorithm>
#include <array>
#include <set>

#include "query/formula/functions.h"
#include "query/formula/like.h"
#include "query/values/cast.h"
#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

// Capital letters, each `stride` after the last, whose small letters are `distance` away.
struct Letters {
    int first = 0;
    int last = 0;
    int stride = 1;
    int distance = 0;
};

// All of these take two bytes in UTF-8.
constexpr auto kLetters = std::to_array<Letters>({
    {0xc0, 0xd6, 1, 32},   {0xd8, 0xde, 1, 32},   {0x100, 0x12e, 2, 1},    {0x132, 0x136, 2, 1},
    {0x139, 0x147, 2, 1},  {0x14a, 0x176, 2, 1},  {0x178, 0x178, 1, -121}, {0x179, 0x17d, 2, 1},
    {0x218, 0x21a, 2, 1},  {0x386, 0x386, 1, 38}, {0x388, 0x38a, 1, 37},   {0x38c, 0x38c, 1, 64},
    {0x38e, 0x38f, 1, 63}, {0x391, 0x3a1, 1, 32}, {0x3a3, 0x3ab, 1, 32},   {0x3a3, 0x3a3, 1, 31},
    {0x400, 0x40f, 1, 80}, {0x410, 0x42f, 1, 32}, {0x490, 0x4be, 2, 1},
});

enum class LetterCase : std::uint8_t { kLower, kUpper };

int letter_in_case(int point, LetterCase wanted) {
    for (const Letters& letters : kLetters) {
        const int capital = wanted == LetterCase::kLower ? point : point - letters.distance;
        if (capital >= letters.first && capital <= letters.last &&
            (capital - letters.first) % letters.stride == 0) {
            return wanted == LetterCase::kLower ? capital + letters.distance : capital;
        }
    }
    return point;
}

std::string text_in_case(std::string text, LetterCase wanted) {
    const unsigned first = static_cast<unsigned char>(wanted == LetterCase::kLower ? 'A' : 'a');
    for (std::size_t at = 0; at < text.size(); ++at) {
        const unsigned byte = static_cast<unsigned char>(text[at]);
        if (byte >= first && byte < first + 26) {
            text[at] = static_cast<char>(byte ^ 0x20U);
        } else if (byte >= 0xc3 && byte <= 0xd2 && at + 1 < text.size()) {
            const unsigned next = static_cast<unsigned char>(text[at + 1]);
            if ((next & 0xc0U) == 0x80U) {
                const auto point = static_cast<unsigned>(letter_in_case(
                    static_cast<int>(((byte & 0x1fU) << 6U) | (next & 0x3fU)), wanted));
                text[at] = static_cast<char>(0xc0U | (point >> 6U));
                text[++at] = static_cast<char>(0x80U | (point & 0x3fU));
            }
        }
    }
    return text;
}

std::optional<Int128> whole_operand(const Bytes& ordered) {
    return tag_of(ordered) == Tag::kNumber ? number_of(ordered).integer : std::nullopt;
}

Status check_text_size(std::size_t size) {
    return size <= kTextBytesMax
               ? Status()
               : Status(Code::kTooLarge,
                        "||, concat and replace make texts of at most 16 MiB; shorten their "
                        "operands with left(text, n)");
}

// The characters from `begin` on and before `end`, as far as the text has them.
std::string_view characters_between(std::string_view text, Int128 begin, Int128 end) {
    const auto within = [text](Int128 place) {
        return static_cast<std::size_t>(std::clamp<Int128>(place, 0, text.size()));
    };
    const std::string_view start = first_characters(text, within(end));
    return start.substr(first_characters(start, within(begin)).size());
}

// Positions count from 1, or from -1 at the end. A negative length takes what is before the position.
Bytes part_of_text(Operation operation, std::string_view text, std::span<const Bytes> operands) {
    const std::optional<Int128> number = whole_operand(operands[1]);
    const std::optional<Int128> length =
        operands.size() > 2 ? whole_operand(operands[2]) : Int128{1} << 100U;
    if (!number || !length ||
        (operation != Operation::kSubstr && tag_of(operands[0]) != Tag::kString)) {
        return {};
    }
    const Int128 count = count_characters(text);
    if (operation == Operation::kLeft) {
        return text_value(characters_between(text, 0, *number < 0 ? count + *number : *number));
    }
    if (operation == Operation::kRight) {
        return text_value(
            characters_between(text, *number < 0 ? -*number : count - *number, count));
    }
    const Int128 begin = *number < 0 ? count + *number : *number - 1;
    return text_value(characters_between(
        text, std::min(begin, begin + *length), std::max(begin, begin + *length)));
}

std::string_view trimmed_text(Operation operation,
                              std::string_view text,
                              std::string_view unwanted) {
    std::set<std::string_view> characters;
    while (!unwanted.empty()) {
        unwanted.remove_prefix(characters.insert(first_characters(unwanted, 1)).first->size());
    }
    while (operation != Operation::kRtrim && characters.contains(first_characters(text, 1))) {
        text.remove_prefix(first_characters(text, 1).size());
    }
    while (operation != Operation::kLtrim && !text.empty()) {
        std::size_t last = text.size() - 1;
        while (last > 0 && count_characters(text.substr(last, 1)) == 0) {
            --last;
        }
        if (!characters.contains(text.substr(last))) {
            break;
        }
        text = text.substr(0, last);
    }
    return text;
}

Result<Bytes> replaced_text(std::string_view text, std::string_view old, std::string_view fresh) {
    std::string made;
    for (std::size_t at = 0; !old.empty() && (at = find_text(text, old, 0)) != text.npos;) {
        KVSTORE_TRY_OK(check_text_size(made.size() + at + fresh.size()));
        made.append(text.substr(0, at)).append(fresh);
        text.remove_prefix(at + old.size());
    }
    KVSTORE_TRY_OK(check_text_size(made.size() + text.size()));
    return text_value(made.append(text));
}

// Parts count from 1. One beyond the last is empty.
Bytes split_text(std::string_view text, std::string_view separator, const Bytes& position) {
    const std::optional<Int128> wanted = whole_operand(position);
    if (!wanted || *wanted < 1) {
        return {};
    }
    for (Int128 part = 1;; ++part) {
        const std::size_t end = separator.empty() ? text.npos : find_text(text, separator, 0);
        if (part == *wanted || end == text.npos) {
            return text_value(part == *wanted ? text.substr(0, end) : "");
        }
        text.remove_prefix(end + separator.size());
    }
}

std::size_t count_items(ByteView array) {
    std::size_t count = 0;
    for (array.remove_prefix(1); const auto size = size_of_first(array); ++count) {
        array.remove_prefix(*size);
    }
    return count;
}

}  // namespace

Result<Bytes> compute_text(Operation operation, std::span<const Bytes> operands) {
    if (operation == Operation::kLength && tag_of(operands[0]) == Tag::kArray) {
        return integer_value(count_items(operands[0]));
    }
    std::vector<std::string> texts;
    std::size_t size = 0;
    for (const Bytes& operand : operands) {
        if (tag_of(operand) > Tag::kString) {
            return Bytes();
        }
        size += texts.emplace_back(as_text(operand)).size();
    }
    switch (operation) {
        case Operation::kLower: return text_value(lower_text(std::move(texts[0])));
        case Operation::kUpper:
            return text_value(text_in_case(std::move(texts[0]), LetterCase::kUpper));
        case Operation::kLength: return integer_value(count_characters(texts[0]));
        case Operation::kSubstr:
        case Operation::kLeft:
        case Operation::kRight: return part_of_text(operation, texts[0], operands);
        case Operation::kTrim:
        case Operation::kLtrim:
        case Operation::kRtrim:
            texts.emplace_back(" ");
            return text_value(trimmed_text(operation, texts[0], texts[1]));
        case Operation::kReplace: return replaced_text(texts[0], texts[1], texts[2]);
        case Operation::kSplitPart: return split_text(texts[0], texts[1], operands[2]);
        case Operation::kInstr: {
            const std::string_view text = texts[0];
            const std::size_t at = find_text(text, texts[1], 0);
            return integer_value(at == text.npos ? 0 : count_characters(text.substr(0, at)) + 1);
        }
        default: break;
    }
    KVSTORE_TRY_OK(check_text_size(size));
    std::string joined;
    for (const std::string& text : texts) {
        joined += text;
    }
    return text_value(joined);
}

std::string lower_text(std::string text) {
    return text_in_case(std::move(text), LetterCase::kLower);
}

}  // namespace kvstore::query
