#include "redis/command_spec.h"

#include <algorithm>
#include <cctype>

namespace kvstore::redis {
namespace {

constexpr char lower(char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c;
}

}  // namespace

bool equals_ignoring_case(std::string_view text, std::string_view word) {
    return std::ranges::equal(text, word, {}, [](char c) { return lower(c); });
}

std::string lower_case(std::string_view text) {
    std::string result(text);
    std::ranges::transform(text, result.begin(), lower);
    return result;
}

std::string upper_case(std::string_view text) {
    std::string result(text);
    for (char& c : result) {
        c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    }
    return result;
}

}  // namespace kvstore::redis
