// The value of notify-keyspace-events: which events are sent, and on which channels.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kvstore::resp {

// A set of the letters that Redis knows.
class EventClasses {
public:
    static constexpr std::string_view kLetters = "Ag$lshzxeKEtmdn";

    static constexpr char kOnKeyspace = 'K';
    static constexpr char kOnKeyevent = 'E';
    static constexpr char kGeneric = 'g';
    static constexpr char kString = '$';
    static constexpr char kSet = 's';
    static constexpr char kHash = 'h';
    static constexpr char kList = 'l';
    static constexpr char kSortedSet = 'z';
    static constexpr char kStream = 't';
    static constexpr char kExpired = 'x';
    static constexpr char kEvicted = 'e';
    static constexpr char kNew = 'n';

    // Nullopt: `text` has a letter that is not among kLetters.
    [[nodiscard]] static std::optional<EventClasses> parse(std::string_view text);
    // As CONFIG GET shows it.
    [[nodiscard]] std::string text() const;

    [[nodiscard]] bool has(char letter) const;
    // Whether it names a kind of channel, and a class whose events occur here.
    [[nodiscard]] bool sends_any() const;

    friend bool operator==(EventClasses, EventClasses) = default;

private:
    std::uint16_t bits_ = 0;
};

}  // namespace kvstore::resp
