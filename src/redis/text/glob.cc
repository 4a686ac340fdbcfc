#include "redis/text/glob.h"

#include <algorithm>
#include <bitset>
#include <cstddef>
#include <map>

namespace kvstore::redis {
namespace {

// What stands at one place of a pattern and is no star.
struct PatternPart {
    bool matches = false;
    std::size_t size = 1;  // in the pattern
};

// "[...]"; one that is not closed ends with the pattern.
PatternPart match_class(ByteView pattern, char c) {
    std::size_t at = 1;
    const bool is_inverted = at < pattern.size() && pattern[at] == '^';
    at += is_inverted ? 1U : 0U;
    bool matches = false;
    for (; at < pattern.size() && pattern[at] != ']'; ++at) {
        if (pattern[at] == '\\' && at + 1 < pattern.size()) {
            ++at;
            matches = matches || pattern[at] == c;
        } else if (at + 2 < pattern.size() && pattern[at + 1] == '-') {
            const auto from = static_cast<unsigned char>(pattern[at]);
            const auto to = static_cast<unsigned char>(pattern[at + 2]);
            const auto byte = static_cast<unsigned char>(c);
            matches = matches || (byte >= std::min(from, to) && byte <= std::max(from, to));
            at += 2;
        } else {
            matches = matches || pattern[at] == c;
        }
    }
    const std::size_t size = at < pattern.size() ? at + 1 : at;
    return {.matches = matches != is_inverted, .size = size};
}

// Remembers the answers of long classes, since a star tries a class at every byte of the text.
class Classes {
public:
    // `pattern` is the rest of one pattern in all calls, so its size names the class.
    PatternPart match(ByteView pattern, char c) {
        const auto byte = static_cast<unsigned char>(c);
        const auto found = long_.find(pattern.size());
        if (found != long_.end() && found->second.is_known[byte]) {
            return {.matches = found->second.matches[byte], .size = found->second.size};
        }
        const PatternPart element = match_class(pattern, c);
        if (element.size >= kLongBytes) {
            Answers& answers = long_[pattern.size()];
            answers.size = element.size;
            answers.is_known[byte] = true;
            answers.matches[byte] = element.matches;
        }
        return element;
    }

private:
    static constexpr std::size_t kLongBytes = 128;
    struct Answers {
        std::size_t size = 0;
        std::bitset<256> is_known;
        std::bitset<256> matches;
    };

    std::map<std::size_t, Answers> long_;
};

PatternPart match_one(ByteView pattern, char c, Classes& classes) {
    switch (pattern.front()) {
        case '?': return {.matches = true, .size = 1};
        case '[': return classes.match(pattern, c);
        case '\\':
            if (pattern.size() > 1) {
                return {.matches = pattern[1] == c, .size = 2};
            }
            [[fallthrough]];
        default: return {.matches = pattern.front() == c, .size = 1};
    }
}

}  // namespace

// A star first takes nothing; when what is behind it fails, it takes one byte more. Only the last
// star seen needs that: whatever an earlier one could still take, the last one can take as well.
bool glob_matches(ByteView pattern, ByteView text) {
    std::size_t at = 0;
    std::size_t in_text = 0;
    std::size_t behind_star = ByteView::npos;
    std::size_t taken_to = 0;
    Classes classes;
    while (in_text < text.size()) {
        if (at < pattern.size() && pattern[at] == '*') {
            behind_star = ++at;
            taken_to = in_text;
            continue;
        }
        if (at < pattern.size()) {
            const PatternPart element = match_one(pattern.substr(at), text[in_text], classes);
            if (element.matches) {
                at += element.size;
                ++in_text;
                continue;
            }
        }
        if (behind_star == ByteView::npos) {
            return false;
        }
        at = behind_star;
        in_text = ++taken_to;
    }
    return pattern.find_first_not_of('*', at) == ByteView::npos;
}

Bytes glob_prefix(ByteView pattern) {
    Bytes prefix;
    for (std::size_t at = 0; at < pattern.size(); ++at) {
        const char c = pattern[at];
        if (c == '*' || c == '?' || c == '[') {
            break;
        }
        if (c == '\\' && at + 1 < pattern.size()) {
            ++at;
        }
        prefix.push_back(pattern[at]);
    }
    return prefix;
}

}  // namespace kvstore::redis
