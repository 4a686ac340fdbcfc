// What a cluster that makes its own certificates writes down and says. docs/internals/tls.md tells
// how they are used. No row of the system shard holds a private key.
//
// Each begins with its layout, a varint: 1. Numbers are varints; texts are a length and bytes; lists
// are a count and their items. The fields stand in the order of the structs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/id.h"
#include "base/status.h"
#include "crypto/certificate.h"
#include "security/stage.h"

namespace kvstore::security {

inline constexpr std::string_view kAuthoritiesKey = "tls/authorities";
// "tls/node/<number>".
[[nodiscard]] Bytes holder_key(NodeId node);

// Two certificate authorities that begin and end together.
struct Authority {
    std::string nodes;    // signs the certificates of nodes
    std::string clients;  // signs those of users
    // The name and key of `nodes`, signed by the authority before it. Empty: there is none any more.
    std::string bridge;

    [[nodiscard]] Bytes id() const;
    static auto fields(auto& it) { return field_list(it.nodes, it.clients, it.bridge); }
    friend bool operator==(const Authority&, const Authority&) = default;
};

struct AuthoritiesRecord {
    static constexpr std::size_t kCountMax = 2;

    std::uint64_t generation = 0;  // each node makes itself a new certificate when it rises
    std::vector<Authority> all;    // the oldest first; the newest signs

    static auto fields(auto& it) { return field_list(it.generation, it.all); }
    friend bool operator==(const AuthoritiesRecord&, const AuthoritiesRecord&) = default;
};

// How far one node is.
struct HolderRecord {
    // In `holds`: it has lost its keys, and needs an invitation.
    static constexpr std::string_view kLost = "-";

    // The id of the newest authority whose keys it has on its disk. Empty: it was a member when the
    // first was made, and may come over a plain connection to get them.
    Bytes holds;
    Bytes claim;  // the hash of the one public key that is signed for it until then

    static auto fields(auto& it) { return field_list(it.holds, it.claim); }
    friend bool operator==(const HolderRecord&, const HolderRecord&) = default;
};

struct AuthorityKeys {
    Bytes id;
    std::string nodes;
    std::string clients;

    static auto fields(auto& it) { return field_list(it.id, it.nodes, it.clients); }
    friend bool operator==(const AuthorityKeys&, const AuthorityKeys&) = default;
};

// What a node needs before it hears a peer. It ends with a CRC-32C of all bytes before.
struct TlsMemory {
    std::uint64_t generation = 0;  // of the file
    std::uint64_t cluster = 0;     // whose rows it follows
    std::uint64_t rows_version = 0;
    StageRecord stage;
    AuthoritiesRecord authorities;
    std::vector<NodeId> awaited;  // the members whose HolderRecord::holds is empty
    std::vector<AuthorityKeys> keys;
    std::string claim_key;  // the private key of HolderRecord::claim

    friend bool operator==(const TlsMemory&, const TlsMemory&) = default;
};

enum class CertificateSource : std::uint8_t {
    kNone,
    kPending,   // a short-lived one, with which the node fetches the keys
    kCluster,   // signed by the cluster's authority
    kOperator,  // from the settings
};

// What a node says of itself.
struct TlsReport {
    CertificateSource source = CertificateSource::kNone;
    std::string fingerprint;
    std::uint64_t expires_at_ms = 0;
    std::uint64_t generation = 0;   // of the authorities, when the newest signed its certificate
    std::uint64_t tls_links = 0;    // the members to which it sends with TLS
    std::uint64_t plain_links = 0;  // its outgoing connections to members that are plain

    friend bool operator==(const TlsReport&, const TlsReport&) = default;
};

[[nodiscard]] Bytes encode_authorities(const AuthoritiesRecord& record);
[[nodiscard]] Bytes encode_holder(const HolderRecord& record);
[[nodiscard]] Bytes encode_authority_keys(const AuthorityKeys& keys);
[[nodiscard]] Bytes encode_tls_memory(const TlsMemory& memory);
[[nodiscard]] Bytes encode_tls_report(const TlsReport& report);

// Errors of each: kCorruption.
Result<AuthoritiesRecord> decode_authorities(ByteView stored);
Result<HolderRecord> decode_holder(ByteView stored);
Result<AuthorityKeys> decode_authority_keys(ByteView stored);
Result<TlsMemory> decode_tls_memory(ByteView stored);
Result<TlsReport> decode_tls_report(ByteView stored);

// With which a new node enters: a short-lived certificate for its name, and whom it may trust.
struct Invitation {
    crypto::Identity identity;
    std::string authorities;

    friend bool operator==(const Invitation&, const Invitation&) = default;
};

// "kvjoin-", then in base64url: the layout, the three texts as lists of DER, and a CRC-32C.
[[nodiscard]] std::string encode_join_token(const Invitation& invitation);
// Errors: kInvalidArgument, without the token's text.
Result<Invitation> decode_join_token(std::string_view token);

}  // namespace kvstore::security
