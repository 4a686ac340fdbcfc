#include "server/tls/node_tls.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/log.h"
#include "config/peer_list.h"
#include "crypto/tls.h"
#include "frontend/rest/page_guard.h"
#include "server/advertised.h"

namespace kvstore::server {
namespace {

using security::CertificateSource;

constexpr std::string_view kTlsFile = "tls";
constexpr std::uint64_t kTlsFileBytesMax = 1U << 20U;
// Beside those in use: keys of authorities whose rows may yet be written.
constexpr std::size_t kAuthorityKeysMax = 8;

Result<std::uint64_t> judge_tls_file(ByteView content) {
    KVSTORE_TRY(const security::TlsMemory memory, security::decode_tls_memory(content));
    return memory.generation;
}

Status check_dates(const crypto::CertificateFacts& facts, std::uint64_t now_ms) {
    if (now_ms >= facts.expires_at_ms) {
        return wrong_setting("it expired on " + crypto::certificate_time_text(facts.expires_at_ms));
    }
    if (now_ms < facts.begins_ms) {
        return wrong_setting("it is not valid before " +
                             crypto::certificate_time_text(facts.begins_ms) +
                             "; check the clock of this machine");
    }
    return {};
}

// A chain that works needs none of its expired certificates, nor the older of two with one key.
std::uint64_t end_of_chain(const std::vector<crypto::CertificateFacts>& chain,
                           std::uint64_t now_ms) {
    std::uint64_t expires_at_ms = chain.front().expires_at_ms;
    for (const crypto::CertificateFacts& each : chain) {
        const auto renews = [&each](const crypto::CertificateFacts& other) {
            return other.fingerprint == each.fingerprint &&
                   other.expires_at_ms > each.expires_at_ms;
        };
        if (each.expires_at_ms > now_ms && std::ranges::none_of(chain, renews)) {
            expires_at_ms = std::min(expires_at_ms, each.expires_at_ms);
        } else if (std::ranges::none_of(chain, renews)) {
            log_warning(
                "the chain has an expired certificate; clients that need it refuse this node",
                {{"fingerprint", each.fingerprint},
                 {"expired", crypto::certificate_time_text(each.expires_at_ms)}});
        }
    }
    return expires_at_ms;
}

// Every name by which a client may call this node.
std::vector<std::string> certificate_hosts(const NodeOptions& config) {
    std::set<std::string> hosts{"localhost", "127.0.0.1", "::1"};
    hosts.insert(config.host_names.begin(), config.host_names.end());
    hosts.insert(config.own_hosts.begin(), config.own_hosts.end());
    if (const auto allowed = rest::parse_host_names(config.http_allowed_hosts); allowed.ok()) {
        hosts.insert(allowed->begin(), allowed->end());
    }
    for (const env::Address& address : {config.http_addr,
                                        config.grpc_addr,
                                        config.resp_addr,
                                        config.advertise_http,
                                        config.advertise_grpc,
                                        config.advertise_resp,
                                        config.advertise_sentinel,
                                        config.sentinel_addr.value_or(config.resp_addr),
                                        advertised_peer(config, config.peer_addr)}) {
        if (!config::is_any_interface(address)) {
            hosts.insert(address.host);
        }
    }
    std::erase_if(hosts,
                  [](const std::string& host) { return !crypto::is_certificate_host(host); });
    return {hosts.begin(), hosts.end()};
}

}  // namespace

Status check_operator_certificates(const OperatorCertificates& certificates,
                                   const NodeOptions& config,
                                   std::uint64_t now_ms,
                                   Peers peers) {
    const crypto::Identity& identity = certificates.identity;
    const auto shown = crypto::describe_certificates(identity.certificates);
    if (shown.empty()) {
        return config.tls.requires_peer_tls
                   ? wrong_setting("tls.peers is required, which needs tls.cert and tls.key")
                   : Status();
    }
    if (!config.tls.join_token.empty()) {
        return wrong_setting("a node with tls.cert joins by that certificate; give no join token");
    }
    const std::string cert = "tls.cert (" + config.tls.cert + ")";
    KVSTORE_TRY_OK(crypto::check_key_matches(identity).with_context(cert + " and tls.key"));
    KVSTORE_TRY_OK(check_dates(shown[0], now_ms).with_context(cert));
    KVSTORE_TRY_OK(crypto::TlsStream::check_can_serve(identity, now_ms).with_context(cert));
    const bool has_peers = peers == Peers::kKnown || !config.join.empty() ||
                           !config.peers.empty() || !config.initial_cluster.empty() ||
                           config.tls.requires_peer_tls;
    if (!has_peers && (!shown[0].has_node_uri || certificates.node_authorities.empty())) {
        return {};  // it is for clients alone
    }
    if (shown[0].node != config.id) {
        return wrong_setting(cert +
                             (shown[0].node.empty() ? " is not a node certificate"
                                                    : " belongs to node " + shown[0].node) +
                             "; this node needs one with the URI " +
                             std::string(crypto::kNodeUriPrefix) + config.id +
                             " among its alternative names, as `kvstore cert create-node " +
                             config.id + "` creates it");
    }
    if (certificates.node_authorities.empty()) {
        return wrong_setting("a node of a cluster needs tls.ca, to verify the other nodes");
    }
    return crypto::check_node_chain(identity.certificates, certificates.node_authorities, now_ms)
        .with_context(cert + " would be refused by nodes that trust tls.ca (" + config.tls.ca +
                      ")");
}

async::Task<Result<std::optional<env::TwinFile>>> read_tls_file(env::Disk* disk) {
    return env::read_twin_file(disk, std::string(kTlsFile), kTlsFileBytesMax, &judge_tls_file);
}

NodeTls::NodeTls(env::Env& env)
    : raw_(env),
      counts_(std::make_shared<security::TlsCounts>()),
      clients_(env, /*context=*/nullptr, counts_),
      peers_(env, /*context=*/nullptr, counts_),
      save_turn_(env.scheduler, 1) {
    peers_.network(env::kHomeCore).set_fallback([this] { return may_be_plain(std::nullopt); });
}

std::unique_ptr<env::ConnectionHandler> NodeTls::accept(env::CoreId core,
                                                        env::Connection& connection,
                                                        security::TlsNetwork::Alpn alpn,
                                                        env::AcceptHandler accept) const {
    security::TlsNetwork& network = clients_.network(core);
    return proxies_.contains(connection.peer().host)
               ? network.accept_from_proxy(connection, alpn, std::move(accept))
               : network.accept(connection, alpn, std::move(accept));
}

async::Task<Status> NodeTls::open(const NodeOptions* config, metrics::Registry* registry) {
    config_ = config;
    operator_ = config->certificates;
    auto read = co_await read_tls_file(&raw_.disk);
    if (read.status().code() == Code::kCorruption) {
        co_return Status(Code::kCorruption,
                         "the file 'tls' in the data directory is damaged in both copies (" +
                             std::string(read.status().message()) +
                             "); remove tls and tls-copy and, unless this node is alone or has "
                             "tls.cert, start it with a token from `kvstore node invite " +
                             config->id + "`");
    }
    KVSTORE_CO_TRY(const std::optional<env::TwinFile> file, std::move(read));
    if (file.has_value()) {
        KVSTORE_CO_TRY(memory_, security::decode_tls_memory(file->content));
        saved_ = file->repair.ok() ? memory_ : security::TlsMemory();
    }
    KVSTORE_CO_TRY_OK(take_join_token());
    KVSTORE_CO_TRY_OK(install());
    add_metrics(*registry);
    co_return Status();
}

// A token that is still in the settings of a node that has joined means nothing.
Status NodeTls::take_join_token() {
    if (config_->tls.join_token.empty() || find_signer() != nullptr) {
        return {};
    }
    KVSTORE_TRY(invitation_, security::decode_join_token(config_->tls.join_token));
    const auto shown = crypto::describe_certificates(invitation_->identity.certificates);
    const std::string advice = "get a new one with `kvstore node invite " + config_->id + "`";
    if (shown.empty() || shown[0].node != config_->id) {
        return wrong_setting("the join token is not for node '" + config_->id +
                             "'; start with the --id that it was issued for, or " + advice);
    }
    if (const Status dated = check_dates(shown[0], now_ms()); !dated.ok()) {
        return wrong_setting("the join token: " + std::string(dated.message()) + "; " + advice);
    }
    return {};
}

async::Task<void> NodeTls::stop() {
    is_stopped_ = true;
    registrations_.clear();
    if (has_served_clients_ || !proxies_.empty()) {
        const auto end_there = [this](env::CoreId core) {
            clients_.network(core).end_handshakes();
        };
        co_await env::call_on_all_cores(&raw_, end_there);
    }
}

void NodeTls::add_metrics(metrics::Registry& registry) {
    const auto add_end = [&](const char* of, const std::uint64_t* expires_at_ms) {
        registrations_.push_back(registry.add_gauge_callback(
            "kvstore_tls_certificate_expiry_timestamp_seconds",
            "Expiry time of this node's certificate, or of the CA that expires first; 0 if there "
            "is none.",
            {{"certificate", of}},
            [expires_at_ms] { return static_cast<double>(*expires_at_ms) / 1000; }));
    };
    add_end("node", &report_.expires_at_ms);
    add_end("authority", &authority_expires_at_ms_);
    const auto add_count = [&](const char* outcome, const std::atomic<std::uint64_t>* count) {
        registrations_.push_back(
            registry.add_counter_callback("kvstore_tls_handshakes_total",
                                          "TLS handshakes with clients and nodes.",
                                          {{"outcome", outcome}},
                                          [count] { return static_cast<double>(count->load()); }));
    };
    add_count("established", &counts_->established);
    add_count("failed", &counts_->failed);
}

// ---- the certificate in use ----

Status NodeTls::reload(OperatorCertificates certificates) {
    KVSTORE_TRY_OK(check_operator_certificates(certificates, *config_, now_ms()));
    // The first member of a cluster has no flag that tells of peers.
    const auto is_for_peers = [](const OperatorCertificates& files) {
        const auto shown = crypto::describe_certificates(files.identity.certificates);
        return !shown.empty() && shown[0].has_node_uri && !files.node_authorities.empty();
    };
    if (is_for_peers(operator_) && !is_for_peers(certificates)) {
        return wrong_setting("the new tls.cert lacks the URI " +
                             std::string(crypto::kNodeUriPrefix) + config_->id +
                             ", by which other nodes know this one");
    }
    std::swap(operator_, certificates);
    Status installed = install();
    if (!installed.ok()) {
        operator_ = std::move(certificates);
    }
    return installed;
}

Result<crypto::Identity> NodeTls::choose_identity(security::TlsReport& report) const {
    if (!operator_.identity.certificates.empty()) {
        report.source = CertificateSource::kOperator;
        return operator_.identity;
    }
    if (const security::Authority* const signer = find_signer()) {
        report.source = CertificateSource::kCluster;
        const bool is_newest = signer == &memory_.authorities.all.back();
        report.generation = is_newest ? memory_.authorities.generation : 0;
        const crypto::Identity issuer = node_issuer(*signer);
        return crypto::make_identity({.kind = crypto::CertificateKind::kNode,
                                      .name = config_->id,
                                      .hosts = certificate_hosts(*config_),
                                      .now_ms = now_ms(),
                                      .lifetime_ms = kNodeCertificateMs},
                                     &issuer);
    }
    const crypto::Identity& identity = invitation_ ? invitation_->identity : pending_;
    report.source = identity.key.empty() ? CertificateSource::kNone : CertificateSource::kPending;
    return identity;
}

Status NodeTls::install() {
    if (is_stopped_) {
        return {};
    }
    security::TlsReport report;
    KVSTORE_TRY(const crypto::Identity identity, choose_identity(report));
    std::string of_nodes = operator_.node_authorities;
    std::string of_clients = operator_.client_authorities;
    if (report.source != CertificateSource::kOperator) {
        for (const security::Authority& authority : memory_.authorities.all) {
            of_nodes += authority.nodes;
            of_clients += authority.clients;
        }
        of_nodes += invitation_ && memory_.authorities.all.empty() ? invitation_->authorities : "";
    }
    std::shared_ptr<const crypto::TlsContext> for_peers;
    const auto shown = crypto::describe_certificates(identity.certificates);
    if (!shown.empty() && !shown[0].node.empty() && !of_nodes.empty()) {
        const crypto::TlsContext::Options options{.counterpart = crypto::Counterpart::kNode,
                                                  .identity = identity,
                                                  .authorities = of_nodes};
        KVSTORE_TRY(for_peers, crypto::TlsContext::make(options));
    }
    if (report.source >= CertificateSource::kCluster) {
        const crypto::TlsContext::Options options{.counterpart = crypto::Counterpart::kUser,
                                                  .identity = identity,
                                                  .authorities = of_clients,
                                                  .accepts_tls12 = config_->tls.accepts_tls12};
        KVSTORE_TRY(const auto for_clients, crypto::TlsContext::make(options));
        clients_.set_context(for_clients);
        has_served_clients_ = true;
    }
    has_peer_certificate_ = for_peers != nullptr;
    peers_.network(env::kHomeCore).set_context(std::move(for_peers));
    note_authorities(std::move(of_nodes), std::move(of_clients));
    if (!shown.empty()) {
        report.fingerprint = shown[0].fingerprint;
        report.expires_at_ms = end_of_chain(shown, now_ms());
        log_info("a certificate is in use",
                 {{"fingerprint", report.fingerprint},
                  {"until", crypto::certificate_time_text(report.expires_at_ms)}});
    }
    report_ = std::move(report);
    installed_ms_ = now_ms();
    changed_at_ = raw_.clock.now();
    return {};
}

void NodeTls::install_or_log() {
    if (const Status installed = install(); !installed.ok()) {
        installed_ms_ = now_ms();
        log_error("a new certificate could not be issued", {{"reason", installed.message()}});
    }
}

void NodeTls::note_authorities(std::string of_nodes, std::string of_clients) {
    const auto trusted = crypto::pem_to_der(of_nodes);
    for (const Bytes& before : crypto::pem_to_der(node_authorities_)) {
        if (std::ranges::find(trusted, before) == trusted.end()) {
            distrusted_at_ = raw_.clock.now();
        }
    }
    const auto all = crypto::describe_certificates(of_nodes + of_clients);
    authority_expires_at_ms_ =
        all.empty()
            ? 0
            : std::ranges::min(all, {}, &crypto::CertificateFacts::expires_at_ms).expires_at_ms;
    node_authorities_ = std::move(of_nodes);
    client_authorities_ = std::move(of_clients);
}

// A clock that was put back stands before the certificate's beginning.
void NodeTls::renew_if_due() {
    const bool is_due = now_ms() >= installed_ms_ + (kNodeCertificateMs / 3 * 2) ||
                        now_ms() + (kHourMs / 2) < installed_ms_;
    if (report_.source == CertificateSource::kCluster && is_due) {
        install_or_log();
    }
}

// ---- peers ----

bool NodeTls::refuses_plain_peers() const {
    return config_->tls.requires_peer_tls || invitation_.has_value() ||
           secures_at_start(*config_) || memory_.stage.stage == security::Stage::kRequired;
}

// Members get the keys of the authorities, so nobody may become one, or pass for one, unproven.
// Nullopt: some peer.
bool NodeTls::may_be_plain(std::optional<NodeId> peer) const {
    if (refuses_plain_peers()) {
        return false;
    }
    if (report_.source == CertificateSource::kOperator || memory_.authorities.all.empty()) {
        return true;
    }
    if (report_.source != CertificateSource::kCluster) {
        return peer != NodeId();
    }
    return peer ? std::ranges::count(memory_.awaited, *peer) > 0 : !memory_.awaited.empty();
}

Status NodeTls::check_proof(const wire::Hello& hello,
                            const env::TlsPeer* tls,
                            const std::string& known_name) const {
    // With a second member, the next start would refuse this node's certificate.
    if (report_.source == CertificateSource::kOperator && !has_peer_certificate_) {
        return {Code::kUnauthenticated,
                "the certificate of node '" + config_->id +
                    "' is only for serving clients; before others join, give it tls.ca and a "
                    "tls.cert with the URI " +
                    std::string(crypto::kNodeUriPrefix) + config_->id};
    }
    if (tls == nullptr) {
        if (may_be_plain(hello.node)) {
            return {};
        }
        return {Code::kUnauthenticated,
                "this cluster accepts nodes only with TLS; " +
                    (report_.source == CertificateSource::kOperator
                         ? "start the node with --tls-cert, --tls-key and --tls-ca"
                         : "start the node with a token from `kvstore node invite " + hello.name +
                               "`")};
    }
    if (tls->node != hello.name || (!known_name.empty() && tls->node != known_name)) {
        return {Code::kUnauthenticated,
                "the certificate belongs to node '" + tls->node + "', not to '" +
                    (tls->node != hello.name ? hello.name : known_name) + "'"};
    }
    return {};
}

// ---- the cluster's own authorities ----

void NodeTls::follow(const cluster::ClusterView& view) {
    const std::optional<Bytes> stage_row = view.rows.find(security::kStageKey);
    const std::uint64_t cluster = view.metadata.cluster ? view.metadata.cluster->cluster_id : 0;
    // After a start, the replica here may show old rows for a moment.
    const bool is_older =
        cluster == memory_.cluster && view.rows.version.value() < memory_.rows_version;
    if (!stage_row.has_value() || is_older) {
        return;
    }
    security::TlsMemory next = memory_;
    if (const auto stage = security::decode_stage(*stage_row); stage.ok()) {
        next.stage = *stage;
    }
    const auto authorities =
        security::decode_authorities(view.rows.find(security::kAuthoritiesKey).value_or(Bytes()));
    if (authorities.ok()) {
        next.authorities = *authorities;
        next.awaited.clear();
        for (const cluster::NodeRecord& node : view.metadata.nodes) {
            const auto holder = security::decode_holder(
                view.rows.find(security::holder_key(node.id)).value_or(Bytes()));
            if (cluster::is_member(node.state) && holder.ok() && holder->holds.empty()) {
                next.awaited.push_back(node.id);
            }
        }
    }
    if (next == memory_) {
        return;
    }
    const bool has_other_authorities = next.authorities != memory_.authorities;
    next.cluster = cluster;
    next.rows_version = view.rows.version.value();
    memory_ = std::move(next);
    if (has_other_authorities) {
        std::erase_if(memory_.keys, [this](const security::AuthorityKeys& keys) {
            const auto& all = memory_.authorities.all;
            return std::ranges::find(all, keys.id, &security::Authority::id) == all.end();
        });
        pending_ = {};
        install_or_log();
    }
}

void NodeTls::add_keys(security::AuthorityKeys keys) {
    if (memory_.keys.size() >= kAuthorityKeysMax) {
        // Those in use were there first.
        memory_.keys.erase(memory_.keys.begin() + security::AuthoritiesRecord::kCountMax);
    }
    const security::Authority* const before = find_signer();
    memory_.keys.push_back(std::move(keys));
    if (find_signer() != before) {
        invitation_.reset();
        pending_ = {};
        memory_.claim_key.clear();
        install_or_log();
    }
}

const std::string& NodeTls::claim_key() {
    if (memory_.claim_key.empty()) {
        memory_.claim_key = crypto::make_private_key();
    }
    return memory_.claim_key;
}

void NodeTls::set_pending(crypto::Identity identity) {
    pending_ = std::move(identity);
    install_or_log();
}

async::Task<Status> NodeTls::save() {
    co_await save_turn_.acquire();
    Status written;
    if (!is_saved()) {
        ++memory_.generation;
        security::TlsMemory saving = memory_;
        Bytes content = security::encode_tls_memory(saving);
        written =
            co_await env::write_twin_file(&raw_.disk, std::string(kTlsFile), std::move(content));
        if (written.ok()) {
            saved_ = std::move(saving);
        }
    }
    save_turn_.release();
    co_return written;
}

const security::AuthorityKeys* NodeTls::find_keys(ByteView id) const {
    const auto found = std::ranges::find(memory_.keys, id, &security::AuthorityKeys::id);
    return found != memory_.keys.end() ? &*found : nullptr;
}

const security::Authority* NodeTls::find_signer() const {
    const security::Authority* signer = nullptr;
    for (const security::Authority& authority : memory_.authorities.all) {
        signer = find_keys(authority.id()) != nullptr ? &authority : signer;
    }
    return signer;
}

// With the bridge in its chain, a certificate is good for those who know only the old authority.
crypto::Identity NodeTls::node_issuer(const security::Authority& authority) const {
    return {.certificates = authority.nodes + authority.bridge,
            .key = find_keys(authority.id())->nodes};
}

}  // namespace kvstore::server
