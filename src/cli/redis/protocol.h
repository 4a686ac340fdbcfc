// The client's side of the Redis protocol, version 2.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "redis_protocol/reader.h"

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

using redis_protocol::Reply;
using Replies = std::vector<Reply>;

// The meaning of an error reply. It is kUnavailable unless a retry certainly cannot help, because
// kvstore reports a missing leader with the general prefix ERR.
[[nodiscard]] Status status_of_error(ByteView text);

}  // namespace kvstore::cli::redis
