// The client's side of the Redis protocol, version 2.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::cli::redis {

// The name and the arguments of a command.
using Words = std::span<const ByteView>;

void append_bulk(Bytes& to, ByteView text);
void append_command(Bytes& to, Words words);
// An empty `user` is left out.
void append_auth(Bytes& to, ByteView user, ByteView secret);

// Encoded commands.
struct Requests {
    void add(Words words) {
        append_command(bytes, words);
        ++count;
    }
    void add(std::initializer_list<ByteView> words) { add(Words(words.begin(), words.size())); }

    Bytes bytes;
    std::size_t count = 0;
};

[[nodiscard]] Requests make_request(std::initializer_list<ByteView> words);

struct Reply {
    enum class Kind : std::uint8_t { kNull, kText, kError, kNumber, kArray };

    [[nodiscard]] bool is_error() const { return kind == Kind::kError; }
    // These two return a null reply if there is no such item.
    [[nodiscard]] const Reply& operator[](std::size_t index) const;
    // The item after `name` in an array of names and values.
    [[nodiscard]] const Reply& field(ByteView name) const;

    Kind kind = Kind::kNull;
    Bytes text;
    std::int64_t number = 0;
    std::vector<Reply> items;
};
using Replies = std::vector<Reply>;

// These two read the start of `input`.
// Returns: the number of bytes that they have read; 0: the input is incomplete.
// Errors:  kCorruption: the input does not follow the protocol.

// `reply` may be null.
Result<std::size_t> parse_reply(ByteView input, Reply* reply);
// `words` gets at least one view of the input.
Result<std::size_t> parse_command(ByteView input, std::vector<ByteView>& words);

// The meaning of an error reply. It is kUnavailable unless a retry certainly cannot help, because
// kvstore reports a missing leader with the general prefix ERR.
[[nodiscard]] Status status_of_error(ByteView text);

}  // namespace kvstore::cli::redis
