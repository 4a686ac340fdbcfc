#include "frontend/resp/event_classes.h"

namespace kvstore::resp {
namespace {

// A bit for each letter, in the order in which they are shown. 'A' stands for the first ten.
constexpr std::string_view kBitLetters = "g$lshzxetdnKEm";
constexpr std::uint16_t kBitsOfA = (1U << 10U) - 1;

// Returns: 0 for an unknown letter.
constexpr std::uint16_t bits_of(char letter) {
    if (letter == 'A') {
        return kBitsOfA;
    }
    const std::size_t at = kBitLetters.find(letter);
    return at == std::string_view::npos ? 0 : static_cast<std::uint16_t>(1U << at);
}

}  // namespace

std::optional<EventClasses> EventClasses::parse(std::string_view text) {
    EventClasses classes;
    for (const char letter : text) {
        if (bits_of(letter) == 0) {
            return std::nullopt;
        }
        classes.bits_ |= bits_of(letter);
    }
    return classes;
}

std::string EventClasses::text() const {
    const bool has_all = has('A');
    std::string text = has_all ? "A" : "";
    for (const char letter : kBitLetters) {
        if (has(letter) && (!has_all || (bits_of(letter) & kBitsOfA) == 0)) {
            text += letter;
        }
    }
    return text;
}

bool EventClasses::has(char letter) const {
    const std::uint16_t wanted = bits_of(letter);
    return wanted != 0 && (bits_ & wanted) == wanted;
}

bool EventClasses::sends_any() const {
    return (has(kOnKeyspace) || has(kOnKeyevent)) &&
           (has(kGeneric) || has(kString) || has(kHash) || has(kSet) || has(kList) ||
            has(kSortedSet) || has(kStream) || has(kExpired) || has(kEvicted) || has(kNew));
}

}  // namespace kvstore::resp
