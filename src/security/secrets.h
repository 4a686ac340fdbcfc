// New secrets, and bytes as hexadecimal text.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "env/entropy.h"

namespace kvstore::security {

[[nodiscard]] Bytes draw_bytes(env::Entropy& entropy, std::size_t count);
// 120 bits, in groups of letters and digits that cannot be mistaken for each other.
[[nodiscard]] std::string draw_password(env::Entropy& entropy);
// 256 bits behind kApiKeyPrefix.
[[nodiscard]] std::string draw_api_key(env::Entropy& entropy);

[[nodiscard]] std::optional<Bytes> parse_hex_text(std::string_view text);

}  // namespace kvstore::security
