// Replies of the Redis protocol to bytes, in version 2 or 3.
#pragma once

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/coding.h"
#include "base/status.h"

namespace kvstore::redis {

enum class Protocol : std::uint8_t { kResp2 = 2, kResp3 = 3 };

// Counts the errors that clients were told, by their first word.
class ErrorCounter {
public:
    virtual void count_error(std::string_view error, Code cause) = 0;

protected:
    ~ErrorCounter() = default;
};

// What a bulk string needs beside its bytes.
inline constexpr std::size_t kBulkOverheadMax = 25;

// Such as "$123\r\n".
struct BulkHeader {
    std::array<char, 7> text;
    std::uint8_t size;
};
// By the size of the string.
extern const std::array<BulkHeader, 1000> kBulkHeaders;

// Writes a bulk string at `to`, which has kBulkOverheadMax more room. Returns: its end.
inline char* store_bulk(char* to, ByteView bytes) {
    if (bytes.size() < kBulkHeaders.size()) {
        const BulkHeader& header = kBulkHeaders[bytes.size()];
        store_fixed(to, header);
        to += header.size;
    } else {
        *to = '$';
        to = std::to_chars(to + 1, to + kBulkOverheadMax, bytes.size()).ptr;
        to = std::copy_n("\r\n", 2, to);
    }
    to = std::copy_n(bytes.data(), bytes.size(), to);
    return std::copy_n("\r\n", 2, to);
}

// Appends to bytes that outlive it.
class ReplyWriter {
public:
    ReplyWriter(Bytes& to, Protocol protocol, ErrorCounter* errors)
        : to_(&to), errors_(errors), protocol_(protocol) {}

    // One line; `text` has no line end.
    void simple(std::string_view text);
    void ok() { to_->append("+OK\r\n"); }
    // `text` begins with the error's code, "ERR no such key"; line ends in it become blanks.
    void error(std::string_view text, Code cause = Code::kInvalidArgument);
    // Says the same in Redis' words, with its effect where that is not known.
    void status(const Status& why);
    void bulk(ByteView bytes);
    void null();
    void null_array();
    void integer(std::int64_t number);
    void array(std::size_t count) { header('*', count); }
    // `count` pairs follow; an array of twice as many in version 2.
    void map(std::size_t count);
    // One pair of a map.
    void pair(std::string_view name, ByteView value);
    void pair(std::string_view name, std::int64_t value);
    // An array in version 2.
    void set(std::size_t count);
    // A message that answers no request; an array in version 2.
    void push(std::size_t count) { header(protocol_ == Protocol::kResp2 ? '*' : '>', count); }
    // A bulk string in version 2.
    void real(double value);
    // Text for people; a bulk string in version 2.
    void verbatim(std::string_view text);
    // Bytes that are a reply already.
    void raw(ByteView reply) { to_->append(reply); }

    [[nodiscard]] Protocol protocol() const { return protocol_; }
    [[nodiscard]] Bytes& bytes() { return *to_; }

private:
    void header(char type, std::uint64_t number);

    Bytes* to_;
    ErrorCounter* errors_;
    Protocol protocol_;
};

// Whether these bytes are one null or null array, in either version.
[[nodiscard]] inline bool is_null_reply(ByteView reply) {
    return reply == "*-1\r\n" || reply == "$-1\r\n" || reply == "_\r\n";
}

// A write's or read's error in Redis' words: "ERR ...", "BUSY ...", "MISCONF ...".
[[nodiscard]] std::string error_text(const Status& why);

}  // namespace kvstore::redis
