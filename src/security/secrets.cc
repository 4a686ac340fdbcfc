#include "security/secrets.h"

#include <charconv>

#include "base/coding.h"
#include "base/parse.h"
#include "security/policy.h"

namespace kvstore::security {

Bytes draw_bytes(env::Entropy& entropy, std::size_t count) {
    Bytes bytes;
    while (bytes.size() < count) {
        put_fixed(bytes, entropy.next());
    }
    bytes.resize(count);
    return bytes;
}

std::string draw_password(env::Entropy& entropy) {
    constexpr std::string_view kSigns = "23456789ABCDEFGHJKLMNPQRSTUVWXYZ";
    std::string password;
    for (const char byte : draw_bytes(entropy, 24)) {
        password += password.size() % 5 == 4 ? "-" : "";
        password += kSigns[static_cast<unsigned char>(byte) % kSigns.size()];
    }
    return password;
}

std::string draw_api_key(env::Entropy& entropy) {
    return std::string(kApiKeyPrefix) + base64url_encode(draw_bytes(entropy, 32));
}

std::optional<Bytes> parse_hex_text(std::string_view text) {
    Bytes bytes;
    for (; text.size() >= 2; text.remove_prefix(2)) {
        unsigned char byte = 0;
        const char* const digits = &text.front();
        if (std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2) {
            return std::nullopt;
        }
        bytes += static_cast<char>(byte);
    }
    return text.empty() ? std::optional(bytes) : std::nullopt;
}

}  // namespace kvstore::security
