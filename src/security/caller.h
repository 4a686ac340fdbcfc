// Who calls: what a client showed, what that proved, and the permissions that follow.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "base/time.h"
#include "env/client_address.h"
#include "env/network.h"
#include "security/permissions.h"
#include "security/policy.h"

namespace kvstore::security {

inline constexpr std::string_view kRedisProtocol = "redis";
// Begins the name of a user of the LDAP directory. No local user with a password has such a name.
inline constexpr std::string_view kLdapPrefix = "ldap:";
// So many bytes of such a user's mark stand for the account, and as many again for its password.
inline constexpr std::size_t kLdapIdBytes = 12;

// A connection, as far as access depends on it.
struct Origin {
    std::string_view protocol = "unknown";  // a constant
    std::string host{};
    std::optional<env::TlsPeer> tls{};
    std::shared_ptr<const env::ClientFacts> facts{};  // may be null

    [[nodiscard]] bool is_forwarded() const { return facts && !facts->proxy_host.empty(); }
};

struct Credentials {
    std::string user;  // empty: `secret` is a key or a token
    Bytes secret;
};

// Reads an Authorization header: Basic with a user and a password, or Bearer with a key or a token.
// Anything else gives credentials that prove nothing.
[[nodiscard]] Credentials parse_authorization(std::string_view header);

struct Arrival {
    Origin origin;
    std::optional<Credentials> credentials{};

    // Of a request over HTTP. `tls` may be null.
    static Arrival of(std::string_view protocol,
                      const env::ClientAddress& peer,
                      const env::TlsPeer* tls,
                      std::optional<std::string_view> authorization);
};

// A login that has succeeded. Each change of the rules decides again what it is worth.
struct Credential {
    enum class Kind : std::uint8_t {
        kNone,         // a client without a name
        kPassword,     // of a local user, or of one in the LDAP directory
        kAnyPassword,  // of a user with `nopass`
        kCertificate,
        kKey,
        kToken,
        kOwner,  // of the node's data directory
        kRelay,  // the node itself, which reads changes for several subscribers
    };

    Kind kind = Kind::kNone;
    std::string name{};
    // The hash of the password; the digest of the key, or the signer's; the SPIFFE id.
    Bytes mark{};
    std::uint64_t expires_at_ms = 0;   // 0: never
    std::vector<std::string> roles{};  // of a token; of an LDAP user, as of the last judgement
    // From then on its credentials must be proved again. Open connections go on.
    MonotonicTime remembered_until = MonotonicTime::max();

    // "ada", "key:ci", "jwt:ada", "ldap:ada", "(owner)"; empty without a name.
    [[nodiscard]] std::string label() const;
    [[nodiscard]] static std::string label_of_key(std::string_view key);
    // A view of `label`. Nullopt: it does not name an API key.
    [[nodiscard]] static std::optional<std::string_view> key_in_label(std::string_view label);
    // Whether it has the permissions of the user `name`.
    [[nodiscard]] bool is_of_user() const {
        return (kind == Kind::kPassword && !is_of_ldap()) || kind == Kind::kAnyPassword ||
               kind == Kind::kCertificate;
    }
    [[nodiscard]] bool is_of_ldap() const {
        return kind == Kind::kPassword && name.starts_with(kLdapPrefix);
    }
};

// The same for a wrong user and a wrong password.
[[nodiscard]] Status wrong_credentials();

// Errors: kUnauthenticated: it has ended; its user, password or key is gone; or it does not hold in
//         this protocol.
Status check_credential(const Policy& policy,
                        const Credential& credential,
                        std::string_view protocol,
                        std::uint64_t now_ms);
// Requires: check_credential() is ok.
[[nodiscard]] Permissions permissions_of(const Policy& policy, const Credential& credential);

// Runs on  One core. Another core may take a copy.
struct Caller {
    Origin origin;
    Credential credential;

    // The last judgement of a Gatekeeper, which holds for these rules until then.
    std::uint64_t serial = 0;
    MonotonicTime judged_until{};
    std::shared_ptr<const Permissions> permissions{};
    std::shared_ptr<const void> ldap_presence{};  // see LdapUser::presence
};
// Null is a client without a name on a plain connection.
using CallerHandle = std::shared_ptr<Caller>;

}  // namespace kvstore::security
