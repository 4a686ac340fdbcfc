// TLS on one node: its certificate, whom it trusts, and which peers may still be plain.
//
// What it must know before it hears a peer stands in the file `tls` of the data directory, twice
// (env/twin_file.h, security::TlsMemory). A certificate that the cluster signs is in no file: a node
// that has the keys of the authority makes itself one at every start.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "base/status.h"
#include "cluster/directory.h"
#include "crypto/certificate.h"
#include "env/env.h"
#include "env/twin_file.h"
#include "metrics/registry.h"
#include "security/proxy/ip_address.h"
#include "security/tls_env.h"
#include "security/tls_records.h"
#include "server/options.h"
#include "wire/handshake.h"

namespace kvstore::server {

inline constexpr std::uint64_t kHourMs = 3'600'000;
inline constexpr std::uint64_t kNodeCertificateMs = kHourMs * 24 * 90;

// The first member of a cluster has no flag that tells of peers.
enum class Peers : std::uint8_t { kByFlags, kKnown };

// Checks the operator's certificates as a whole, for the node of `config`.
// Errors: kInvalidArgument, with the setting and what to do.
Status check_operator_certificates(const OperatorCertificates& certificates,
                                   const NodeOptions& config,
                                   std::uint64_t now_ms,
                                   Peers peers = Peers::kByFlags);

// Errors: as env::read_twin_file().
async::Task<Result<std::optional<env::TwinFile>>> read_tls_file(env::Disk* disk);

// Lifetime  Owned by the node, and outlives all else in it. stop() before destruction.
// Runs on   The main core, but where said.
class NodeTls {
public:
    explicit NodeTls(env::Env& env);

    // The world of the node, and that of its transport. They differ in their networks.
    [[nodiscard]] env::Env& env() const { return clients_.env(); }
    [[nodiscard]] env::Env& peer_env() const { return peers_.env(); }
    // Listeners for clients accept here, and pass a connection to accept() on the core that gets it.
    [[nodiscard]] env::Network& plain_network() const { return raw_.network; }
    // Requires: accept() has not been called yet.
    void expect_proxy_headers(security::AddressRanges senders) { proxies_ = std::move(senders); }
    // Runs on `core`.
    std::unique_ptr<env::ConnectionHandler> accept(env::CoreId core,
                                                   env::Connection& connection,
                                                   security::TlsNetwork::Alpn alpn,
                                                   env::AcceptHandler accept) const;

    // Reads the file, and puts certificates in use. `config` and `registry` outlive stop().
    // Errors: kInvalidArgument: a join token that cannot be used. kCorruption, kIoError.
    async::Task<Status> open(const NodeOptions* config, metrics::Registry* registry);
    // Ends the handshakes of clients. Requires: the listeners for clients are gone.
    async::Task<void> stop();

    // Puts other certificates of the operator in use for new connections.
    // Errors: as check_operator_certificates(); nothing has changed.
    Status reload(OperatorCertificates certificates);

    // An rpc::CheckProof. `known_name` is that of the hello's number; empty: it is not known.
    // Errors: kUnauthenticated.
    [[nodiscard]] Status check_proof(const wire::Hello& hello,
                                     const env::TlsPeer* tls,
                                     const std::string& known_name) const;
    [[nodiscard]] bool refuses_plain_peers() const;

    // ---- the cluster's own authorities ----

    // Takes the stage and the authorities from the rows, unless they are older than the file.
    void follow(const cluster::ClusterView& view);
    void add_keys(security::AuthorityKeys keys);
    // Made when first asked for. Requires: save() before its public key leaves this node.
    const std::string& claim_key();
    void set_pending(crypto::Identity identity);
    // Makes a new certificate when two thirds of the last one's time are over.
    void renew_if_due();
    // Suspends: until all changes before the call are durable. Errors: kDiskFull, kIoError.
    async::Task<Status> save();
    [[nodiscard]] bool is_saved() const { return memory_ == saved_; }

    [[nodiscard]] const security::TlsMemory& memory() const { return memory_; }
    // Null: this node does not have them.
    [[nodiscard]] const security::AuthorityKeys* find_keys(ByteView id) const;
    // The newest authority whose keys this node has; null: none.
    [[nodiscard]] const security::Authority* find_signer() const;
    // Requires: this node has the keys of `authority`.
    [[nodiscard]] crypto::Identity node_issuer(const security::Authority& authority) const;

    // Without the counts of links.
    [[nodiscard]] const security::TlsReport& report() const { return report_; }
    [[nodiscard]] bool has_peer_certificate() const { return has_peer_certificate_; }
    [[nodiscard]] const std::string& node_authorities() const { return node_authorities_; }
    [[nodiscard]] const std::string& client_authorities() const { return client_authorities_; }
    // When the certificate changed last, and when an authority of nodes lost its trust last.
    [[nodiscard]] MonotonicTime changed_at() const { return changed_at_; }
    [[nodiscard]] std::optional<MonotonicTime> distrusted_at() const { return distrusted_at_; }
    [[nodiscard]] std::uint64_t now_ms() const { return to_unix_ms(raw_.clock.wall_now()); }

private:
    Status take_join_token();
    Status install();
    void install_or_log();
    Result<crypto::Identity> choose_identity(security::TlsReport& report) const;
    void note_authorities(std::string of_nodes, std::string of_clients);
    [[nodiscard]] bool may_be_plain(std::optional<NodeId> peer) const;
    void add_metrics(metrics::Registry& registry);

    env::Env& raw_;
    const std::shared_ptr<security::TlsCounts> counts_;
    security::TlsEnv clients_;
    security::TlsEnv peers_;
    const NodeOptions* config_ = nullptr;
    OperatorCertificates operator_;
    std::optional<security::Invitation> invitation_;  // until the node has the keys
    crypto::Identity pending_;                        // signed for claim_key()
    security::TlsMemory memory_;
    security::TlsMemory saved_;
    async::Semaphore save_turn_;
    security::TlsReport report_;
    std::string node_authorities_;
    std::string client_authorities_;
    std::uint64_t authority_expires_at_ms_ = 0;  // of the one that ends first
    std::uint64_t installed_ms_ = 0;
    MonotonicTime changed_at_;
    std::optional<MonotonicTime> distrusted_at_;
    bool has_peer_certificate_ = false;
    bool has_served_clients_ = false;
    security::AddressRanges proxies_;  // their connections may begin with a PROXY header
    bool is_stopped_ = false;
    std::vector<metrics::Registration> registrations_;
};

}  // namespace kvstore::server
