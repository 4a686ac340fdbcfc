// JSON Web Tokens that an issuer has signed with a public key (RFC 7519).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::crypto {

inline constexpr std::size_t kTokenBytesMax = 16U << 10U;

struct TokenRules {
    std::string issuer;
    std::string audience;
    std::vector<std::string> algorithms{"ES256", "RS256"};
    std::string role_claim = "groups";  // a name, or a path such as realm_access.roles
};

struct TokenClaims {
    std::string subject;
    std::vector<std::string> roles;
    std::uint64_t expires_at_ms = 0;
    Bytes signer{};  // a digest of the public key
};

// RS, PS and ES with 256, 384 and 512.
[[nodiscard]] bool is_token_algorithm(std::string_view name);

// The public keys of an issuer.
//
// Runs on  One thread at a time.
class TokenKeys {
public:
    // Reads a JWK Set. Passes over keys that are not for signatures, and RSA keys below 2,048 bits.
    // Errors: kInvalidArgument: it is no set.
    static Result<TokenKeys> parse(std::string_view text);

    // Allows clocks to differ by 30 seconds.
    // Errors: kNotFound: the set lacks the token's key. kUnauthenticated, with the reason.
    Result<TokenClaims> verify(std::string_view token,
                               const TokenRules& rules,
                               std::uint64_t now_ms) const;
    [[nodiscard]] bool has_signer(ByteView signer) const;
    [[nodiscard]] bool empty() const { return keys_.empty(); }

private:
    struct Key;

    std::vector<std::shared_ptr<const Key>> keys_;
};

}  // namespace kvstore::crypto
