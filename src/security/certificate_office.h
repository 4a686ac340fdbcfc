// What operators ask of the certificates of a cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "async/deadline.h"
#include "async/task.h"
#include "base/id.h"
#include "base/status.h"
#include "crypto/certificate.h"
#include "security/tls_records.h"

namespace kvstore::security {

struct NodeTlsStatus {
    NodeId id;
    std::string name;
    std::optional<TlsReport> report;  // nullopt: it does not answer
    bool holds_keys = false;          // of an authority of the cluster, by its record

    [[nodiscard]] bool has_certificate() const {
        return report ? report->source >= CertificateSource::kCluster : holds_keys;
    }
};

struct TlsStatus {
    std::vector<NodeTlsStatus> nodes;  // all members
    // The authorities that the node which answers trusts, as PEM. Clients need the first.
    std::string node_authorities;
    std::string client_authorities;
    std::string peer_addresses;    // of the members, as --join takes them
    std::uint64_t generation = 0;  // of the cluster's authorities; 0: it has none
    bool is_rotating = false;      // an old authority is still trusted

    [[nodiscard]] std::size_t certificate_count() const;
    // A link is one direction between two members.
    [[nodiscard]] std::size_t link_count() const;
    [[nodiscard]] std::size_t tls_link_count() const;
    // Whether the nodes that answer have their newest certificates, and TLS with each other.
    [[nodiscard]] bool is_settled() const;
    // Checks that refusing plain peers would shut no member out.
    // Errors: kConflict, which names the node and what it lacks.
    [[nodiscard]] Status check_may_require() const;
};

enum class Rotation : std::uint8_t {
    kNodes,      // every node makes itself a new key and certificate
    kAuthority,  // and these are signed by a new authority; the old one is still trusted
    kFinish,     // the old authority is trusted no more
};

// Runs on   The main core.
class CertificateOffice {
public:
    // Asks every member. Suspends: for up to a second.
    virtual async::Task<TlsStatus> status() = 0;
    // The same, once TlsStatus::is_settled() or the deadline has passed.
    virtual async::Task<TlsStatus> settled_status(async::Deadline deadline) = 0;

    // Signs the certificate of a user, or that with which the node `name` joins.
    // Errors: kInvalidArgument; kConflict: the cluster does not make its own certificates;
    //         kUnavailable: this node has no keys yet.
    virtual Result<std::string> sign_user(const std::string& name,
                                          const std::string& public_key,
                                          std::uint64_t lifetime_ms) = 0;
    virtual Result<std::string> sign_invitation(const std::string& name,
                                                const std::string& public_key) = 0;

    // Errors: as sign_user(); kConflict: it is not the turn of this step; those of a write.
    virtual async::Task<Status> rotate(Rotation rotation, async::Deadline deadline) = 0;

protected:
    ~CertificateOffice() = default;
};

}  // namespace kvstore::security
