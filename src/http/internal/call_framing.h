// The parts of gRPC's wire format that lie above HTTP/2: message prefixes, timeouts, status texts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/time.h"

namespace kvstore::http::internal {

inline constexpr std::size_t kPrefixSize = 5;

// Stands before each message.
struct MessagePrefix {
    enum class Form : std::uint8_t { kPlain, kCompressed };  // any other value is damage
    Form form = Form::kPlain;
    std::size_t size = 0;
};

// Nullopt: fewer than kPrefixSize bytes.
[[nodiscard]] std::optional<MessagePrefix> parse_prefix(ByteView bytes);
void append_prefix(Bytes& to, MessagePrefix prefix);
void append_message(Bytes& to, MessagePrefix::Form form, ByteView message);

// "100m", "5S". More than a year counts as a year. Nullopt: malformed.
[[nodiscard]] std::optional<Duration> parse_call_timeout(std::string_view text);

// For the header grpc-message. Cut to a length that clients take.
[[nodiscard]] std::string encode_status_text(std::string_view text);

}  // namespace kvstore::http::internal
