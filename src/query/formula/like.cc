#include "query/formula/like.h"

#include <cstring>
#include <ranges>

#include "query/values/field.h"

namespace kvstore::query {
namespace {

constexpr std::size_t kNoMatch = std::string_view::npos;
// Each attempt also prepares a search.
constexpr std::uint64_t kStepsOfAByte = 4;

bool continues_character(char byte) {
    return (static_cast<unsigned char>(byte) & 0xc0U) == 0x80U;
}

}  // namespace

std::size_t find_text(std::string_view text, std::string_view part, std::size_t from) {
    if (from > text.size() || part.size() > text.size() - from) {
        return kNoMatch;
    }
    if (part.empty()) {
        return from;
    }
    const void* const found = ::memmem(&text[from], text.size() - from, &part.front(), part.size());
    return found != nullptr
               ? static_cast<std::size_t>(static_cast<const char*>(found) - text.data())
               : kNoMatch;
}

Result<LikePattern> LikePattern::parse(std::string_view pattern,
                                       std::optional<std::string_view> escape) {
    if (pattern.size() > kLikeBytesMax) {
        return Status(Code::kTooLarge,
                      "a pattern of `like` has at most 1,024 bytes; instr(text, part) > 0 finds a "
                      "longer text");
    }
    if (escape && count_characters(*escape) != 1) {
        return Status(Code::kInvalidArgument, "`escape` takes one character");
    }
    LikePattern made;
    made.parts_.emplace_back(1);
    for (bool is_escaped = false; !pattern.empty() || is_escaped;) {
        if (pattern.empty()) {
            return Status(Code::kInvalidArgument,
                          "the pattern ends with its escape character; write that twice");
        }
        const std::string_view next = first_characters(pattern, 1);
        pattern.remove_prefix(next.size());
        Part& part = made.parts_.back();
        if (!is_escaped && next == escape) {
            is_escaped = true;
        } else if (is_escaped || (next != "%" && next != "_")) {
            part.back().literal += next;
            is_escaped = false;
        } else if (next == "%") {
            made.parts_.emplace_back(1);
        } else if (part.size() > 1 && part.back().literal.empty()) {
            ++part.back().skipped;
        } else {
            part.push_back({.skipped = 1});
        }
    }
    return made;
}

bool LikePattern::is_prefix_test() const {
    return parts_.size() == 2 && parts_[0].size() == 1 && parts_[1].size() == 1 &&
           parts_[1][0].literal.empty();
}

std::size_t LikePattern::match_at(const Part& part,
                                  std::string_view text,
                                  std::size_t at,
                                  std::uint64_t& steps) {
    for (const Piece& piece : part) {
        const std::size_t start = at;
        for (std::size_t left = piece.skipped; left > 0; --left) {
            if (at == text.size()) {
                steps += kStepsOfAByte * (at - start);
                return kNoMatch;
            }
            at += first_characters(text.substr(at), 1).size();
        }
        steps += kStepsOfAByte * (1 + (at - start) + piece.literal.size());
        if (!text.substr(at).starts_with(piece.literal)) {
            return kNoMatch;
        }
        at += piece.literal.size();
    }
    return at;
}

bool LikePattern::matches_end(const Part& part, std::string_view text) {
    for (const Piece& piece : std::views::reverse(part)) {
        if (!text.ends_with(piece.literal)) {
            return false;
        }
        text.remove_suffix(piece.literal.size());
        for (std::size_t left = piece.skipped; left > 0; text.remove_suffix(1)) {
            if (text.empty()) {
                return false;
            }
            left -= continues_character(text.back()) ? 0U : 1U;
        }
    }
    return true;
}

// The earliest match of each part leaves the most room for the rest, so none is tried again.
bool LikePattern::matches(std::string_view text,
                          std::uint64_t& steps,
                          std::uint64_t steps_max) const {
    std::size_t at = match_at(parts_.front(), text, 0, steps);
    if (parts_.size() == 1) {
        return at == text.size();
    }
    for (std::size_t i = 1; i + 1 < parts_.size() && at != kNoMatch; ++i) {
        std::size_t start = at;
        for (at = kNoMatch; at == kNoMatch; ++start) {
            start = find_text(text, parts_[i].front().literal, start);
            if (start == kNoMatch || steps > steps_max) {
                return false;
            }
            if (start == text.size() || !continues_character(text[start])) {
                at = match_at(parts_[i], text, start, steps);
            }
        }
    }
    return at != kNoMatch && matches_end(parts_.back(), text.substr(at));
}

}  // namespace kvstore::query
