// Reads replies and commands of the Redis protocol, version 2.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::redis_protocol {

struct Limits {
    std::size_t line_bytes_max = 1U << 20U;  // bulk strings have no limit
    std::size_t depth_max = 8;  // inside more arrays, only a status or an error is accepted
};
inline constexpr Limits kNoLimits{.line_bytes_max = SIZE_MAX, .depth_max = SIZE_MAX};

// One value, or the header of an array.
struct Token {
    [[nodiscard]] bool is_null() const { return type != ':' && number < 0; }

    char type = 0;            // one of Reader::kAllTypes
    ByteView text;            // a bulk string, or else the rest of the line
    std::int64_t number = 0;  // an integer, or the length of a bulk string or an array
};

// Lifetime    The input outlives it and its tokens.
// Invariants  It is not used again once the input is malformed.
class Reader {
public:
    static constexpr std::string_view kAllTypes = "+-:$*";

    Reader(ByteView input, const Limits& limits)
        : rest_(input), line_bytes_max_(limits.line_bytes_max) {}

    // Returns: false if the input is incomplete or malformed. A type outside `types` is malformed.
    bool read(Token& token, std::string_view types = kAllTypes);
    // Marks the input as malformed. Returns: false.
    bool fail();

    [[nodiscard]] bool is_malformed() const { return is_malformed_; }
    [[nodiscard]] ByteView rest() const { return rest_; }

private:
    ByteView rest_;
    std::size_t line_bytes_max_;
    bool is_malformed_ = false;
};

struct Reply {
    enum class Kind : std::uint8_t { kNull, kText, kError, kNumber, kArray };

    [[nodiscard]] bool is_error() const { return kind == Kind::kError; }
    // These two return a null reply if there is no such item.
    [[nodiscard]] const Reply& operator[](std::size_t index) const;
    // The item after `name` in an array of names and values.
    [[nodiscard]] const Reply& field(ByteView name) const;

    Kind kind = Kind::kNull;
    Bytes text{};
    std::int64_t number = 0;
    std::vector<Reply> items{};
};

// These two read the start of `input`.
// Returns: the number of bytes that they have read; 0: the input is incomplete.
// Errors:  kCorruption: the input does not follow the protocol, or exceeds a limit.

// `reply` may be null.
Result<std::size_t> parse_reply(ByteView input, Reply* reply, const Limits& limits = {});
// `words` gets at least one view of the input.
Result<std::size_t> parse_command(ByteView input, std::vector<ByteView>& words);

}  // namespace kvstore::redis_protocol
