// Requests of the Redis protocol from bytes: arrays of bulk strings, and inline commands for people
// with a terminal. Error texts, and where an error ends the connection, are those of Redis.
//
// A request stays where it came in: arguments are views into the input. Of a half-received request
// the parser remembers how far it is, so a large one costs each byte once.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "frontend/resp/command_names.h"

namespace kvstore::resp {

using Arguments = std::span<const ByteView>;

// Lifetime  One a connection.
// Runs on   One core; a value.
class RequestParser {
public:
    struct Limits {
        std::size_t inline_bytes_max = 64U << 10U;  // also of a header line
        std::size_t argument_bytes_max = 512U << 20U;
        std::size_t arguments_max = 0x7fffffff;
    };

    enum class Outcome : std::uint8_t {
        kIncomplete,  // come again with more input
        kRequest,     // arguments() holds it; possibly empty: nothing is to be done
        kError,       // error() says why; nothing can be read any more
    };

    RequestParser() = default;
    explicit RequestParser(Limits limits) : limits_(limits) {}

    // `input` begins where the request begins: with the bytes of the last call, if that was
    // incomplete, and more behind them.
    Outcome parse(ByteView input);

    // Whether no request is partly parsed, and none has failed.
    [[nodiscard]] bool is_between_requests() const {
        return position_ == 0 && searched_ == 0 && error_.empty();
    }
    // A faster parse() of what nearly every request is: an array that is all there, with plain
    // numbers. It writes the arguments to `room`, and moves `at` behind the request.
    // Returns: their number; 0, with `at` unchanged, for any other input or if `room` is too small.
    [[gnu::always_inline]] std::size_t take_plain(const char*& at,
                                                  const char* end,
                                                  std::span<ByteView> room) const {
        std::size_t count = 0;
        const char* next = take_plain_number('*', at, end, count);
        if (next == nullptr || count > std::min(room.size(), limits_.arguments_max)) {
            return 0;
        }
        next = count > 0 ? take_plain_arguments(next, end, room.first(count)) : nullptr;
        at = next != nullptr ? next : at;
        return next != nullptr ? count : 0;
    }
    // The same for the last `room.size()` arguments of a request. Returns: their end, or null.
    [[gnu::always_inline]] const char* take_plain_arguments(const char* at,
                                                            const char* end,
                                                            std::span<ByteView> room) const {
        const std::size_t size_max = limits_.argument_bytes_max;
        for (ByteView& argument : room) {
            std::size_t size = 0;
            at = take_plain_number('$', at, end, size);
            if (at == nullptr || size > size_max || static_cast<std::size_t>(end - at) < size + 2) {
                return nullptr;
            }
            argument = {at, size};
            at += size + 2;
        }
        return at;
    }

    // After kRequest: views into the input of that call, or into the parser for inline commands.
    [[nodiscard]] Arguments arguments() const { return views_; }
    // After kRequest: forgets it, and says how many bytes it had. Its arguments may be shown until
    // the next parse().
    std::size_t advance();
    // Forgets what was parsed: the next input begins where a request begins.
    void rewind();

    // After kError: without "-ERR " and line end.
    [[nodiscard]] std::string_view error() const { return error_; }

    // How large the input must at least become before anything more can be read; 0: not known.
    [[nodiscard]] std::size_t wanted() const { return wanted_; }
    // The memory that the arguments of a half-received request take once it is whole.
    [[nodiscard]] std::size_t byte_count() const {
        return places_.size() * (sizeof(Place) + sizeof(ByteView));
    }

private:
    struct Place {
        std::size_t offset;
        std::size_t size;
    };

    // Reads "<type><number>\r\n" with up to seven digits and no leading zero.
    // Returns: its end; null if something else stands there, or less than six bytes.
    [[gnu::always_inline]] static const char* take_plain_number(char type,
                                                                const char* at,
                                                                const char* end,
                                                                std::size_t& number) {
        constexpr std::ptrdiff_t kSureBytes = 6;
        if (end - at < kSureBytes || at[0] != type) {
            return nullptr;
        }
        number = static_cast<unsigned char>(at[1] - '0');
        if (at[2] == '\r') {
            return number <= 9 ? at + 4 : nullptr;
        }
        if (number - 1 > 8) {
            return nullptr;
        }
#pragma GCC unroll 6
        for (std::ptrdiff_t i = 2; i < 8; ++i) {
            const auto digit = static_cast<unsigned char>(at[i] - '0');
            if (digit > 9 || (i + 3 > kSureBytes && end - at < i + 3)) {
                return nullptr;
            }
            number = (number * 10) + digit;
            if (at[i + 1] == '\r') {
                return at + i + 3;
            }
        }
        return nullptr;
    }

    bool parse_whole_array(ByteView input);
    Outcome parse_array(ByteView input);
    Outcome parse_inline(ByteView input);
    // Takes "<type><number>\r\n" at position_.
    Outcome take_number(ByteView input, std::string_view too_big, std::int64_t* number);
    Outcome take_argument(ByteView input);
    Outcome fail(std::string error);

    Limits limits_;
    std::size_t position_ = 0;  // of what is parsed next
    std::size_t searched_ = 0;  // no line end before it, from position_ on
    std::size_t left_ = 0;      // arguments still to come
    bool has_count_ = false;
    bool has_size_ = false;  // of the next argument
    std::size_t size_ = 0;
    std::size_t wanted_ = 0;
    std::vector<Place> places_;
    std::vector<ByteView> views_;
    Bytes inline_bytes_;
    std::string error_;
};

}  // namespace kvstore::resp
