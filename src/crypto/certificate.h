// Certificates and their keys, as PEM text. Keys made here are P-256.
//
// A certificate is a node's when it has the URI kvstore://node/NAME among its alternative names.
// Any other is a user's, who is called by its common name.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::crypto {

inline constexpr std::string_view kNodeUriPrefix = "kvstore://node/";
// X.509 allows no longer common name.
inline constexpr std::size_t kCertificateNameMax = 64;

struct Identity {
    std::string certificates;  // its own first, then those of intermediate authorities
    std::string key;

    friend bool operator==(const Identity&, const Identity&) = default;
};

struct CertificateFacts {
    std::string name;         // the common name; empty: none, several, or with control characters
    std::string node;         // the name in its node URI; empty: none, or several
    std::string fingerprint;  // SHA-256 of its public key, in lower-case hex
    std::uint64_t begins_ms = 0;
    std::uint64_t expires_at_ms = 0;
    bool has_node_uri = false;
    bool is_authority = false;
    std::string spiffe_id{};  // its URI of that scheme, unchecked; empty: none, or several
};

// Takes what a file holds, with any line ends and byte-order mark, and with other text between.
// Errors: kInvalidArgument: what the file is instead, and how to convert it.
Result<std::string> read_certificates(ByteView file);
Result<std::string> read_private_key(ByteView file);

// In their order; empty when one is damaged.
[[nodiscard]] std::vector<CertificateFacts> describe_certificates(ByteView pem);

// Errors: kInvalidArgument: the key is not that of the first certificate.
Status check_key_matches(const Identity& identity);
// Checks that `authorities` vouch for the first of `certificates` as a server and as a client.
// Errors: kInvalidArgument with the reason.
Status check_node_chain(ByteView certificates, ByteView authorities, std::uint64_t now_ms);

[[nodiscard]] std::string make_private_key();
// Errors: kInvalidArgument.
Result<std::string> public_key_of(ByteView private_key);

enum class CertificateKind : std::uint8_t { kAuthority, kNode, kUser };

struct CertificateOrder {
    CertificateKind kind = CertificateKind::kUser;
    std::string name;
    std::vector<std::string> hosts{};  // of a node: names and addresses by which clients call it
    std::uint64_t now_ms = 0;          // it is valid from a week before, for wrong clocks
    std::uint64_t lifetime_ms = 0;
};

// Whether a certificate can name `host`: a DNS name, "*." before one, or an IP address.
[[nodiscard]] bool is_certificate_host(std::string_view host);

// Signs a certificate for `public_key`.
// Returns: it, followed by those certificates of `issuer` that are not self-signed.
// Errors:  kInvalidArgument: a name, host or key that cannot be used, or `issuer` is no authority.
Result<std::string> issue_certificate(const CertificateOrder& order,
                                      ByteView public_key,
                                      const Identity& issuer);
// The same with a new key. Without an issuer, the certificate signs itself.
Result<Identity> make_identity(const CertificateOrder& order, const Identity* issuer);

// The DER form of each block of a PEM text, and back. `label` is such as "CERTIFICATE".
[[nodiscard]] std::vector<Bytes> pem_to_der(std::string_view pem);
[[nodiscard]] std::string der_to_pem(std::string_view label, ByteView der);

// "2026-12-26 20:30 UTC".
[[nodiscard]] std::string certificate_time_text(std::uint64_t unix_ms);

}  // namespace kvstore::crypto
