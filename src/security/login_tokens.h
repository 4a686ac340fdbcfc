// Tokens that stand for a login with a password, so that clients need not send it with every call.
//
// A token has the user, its expiry, and a keyed hash of both and of the password's hash. Every node
// can check it without storing anything, and a new password ends it. The token of an LDAP user
// also has that user's mark, which only the directory can confirm.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "security/caller.h"

namespace kvstore::security {

inline constexpr std::string_view kLoginTokenPrefix = "kvt_";
inline constexpr std::chrono::milliseconds kLoginTokenLifetime = std::chrono::hours(8);

// Requires: `login` is of a password.
[[nodiscard]] std::string make_login_token(const Policy& policy,
                                           const Credential& login,
                                           std::uint64_t now_ms);

// Returns: a credential for which check_credential() has yet to be asked. Errors: kUnauthenticated.
Result<Credential> prove_login_token(const Policy& policy, std::string_view token);

}  // namespace kvstore::security
