#include "server/options.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "config/peer_list.h"
#include "server/advertised.h"

namespace kvstore::server {
namespace {

// Whether listening on both would be listening twice on one address.
bool overlap(const env::Address& a, const env::Address& b) {
    const auto machine = [](const std::string& host) -> std::string_view {
        return host == "localhost" ? std::string_view("127.0.0.1") : std::string_view(host);
    };
    return a.port != 0 && a.port == b.port &&
           (config::is_any_interface(a) || config::is_any_interface(b) ||
            machine(a.host) == machine(b.host));
}

// An invited node checks its cluster once it has joined (policy_sync_start.h).
bool may_be_public(const NodeOptions& config) {
    return config.insecure || config.is_secured || !config.tls.join_token.empty() ||
           secures_at_start(config) || !config.resp_password_file.empty();
}

Status check_security_settings(const NodeOptions& config) {
    const bool has_issuer = !config.tokens.issuer.empty();
    if (has_issuer == config.tokens.audience.empty() || has_issuer == config.token_keys.empty()) {
        return wrong_setting(
            "tokens need all of security.jwt.issuer, security.jwt.audience and security.jwt.jwks");
    }
    if (config.proxy_protocol && config.trusted_proxies.empty()) {
        return wrong_setting(
            "proxy_protocol needs the addresses of the proxies in trusted_proxies");
    }
    if (!config.trusted_proxies.empty() && !may_be_public(config)) {
        return wrong_setting(
            "trusted_proxies is set, so other machines can reach this node, and the cluster does "
            "not permanently require authentication; secure it first, or add --insecure");
    }
    if (config.insecure && !config.resp_password_file.empty()) {
        return wrong_setting(
            "resp.password_file requires logins, so --insecure does not apply; remove it, and keep "
            "the addresses as they are");
    }
    if (config.insecure && config.is_secured) {
        return wrong_setting(
            "this node's cluster is secured, so --insecure does not apply; remove it, and keep "
            "the addresses as they are");
    }
    return {};
}

Status check_way_in(const NodeOptions& config) {
    bool founds = !expects_others(config);
    if (!config.initial_cluster.empty()) {
        KVSTORE_TRY(const std::vector<config::NamedPeer> peers,
                    config::parse_initial_cluster(config.initial_cluster));
        founds = std::ranges::find(peers, config.id, &config::NamedPeer::name) != peers.end();
        if (!founds && config.join.empty()) {
            return wrong_setting("initial_cluster does not name this node, '" + config.id +
                                 "'; give --id one of its names, or add --join");
        }
    }
    if (config.learner && founds) {
        return wrong_setting(
            "a learner cannot bootstrap a cluster; give it --join, and a name that initial_cluster "
            "does not list");
    }
    if (config.rejoin && !config.slots && config.join.empty() && config.peers.empty() &&
        !config.initial_cluster.contains(',')) {
        return wrong_setting("rejoin needs the address of another member; add --join");
    }
    if (secures_at_start(config) && (expects_others(config) || config.slots)) {
        return check_may_bootstrap_with_others(config);
    }
    return {};
}

}  // namespace

// Nodes can secure a cluster together only if they can prove who they are, and agree on a password.
Status check_may_bootstrap_with_others(const NodeOptions& config) {
    if (!config.tls.cert.empty() && !config.first_password.empty()) {
        return {};
    }
    return wrong_setting(
        "security.bootstrap: several nodes start secured only with --tls-cert, --tls-key, "
        "--tls-ca and KVSTORE_PASSWORD_FILE; or join with a token from `kvstore node invite`; "
        "or use --insecure on a network that you trust");
}

bool expects_others(const NodeOptions& config) {
    return config.must_join || !config.join.empty() || !config.peers.empty() ||
           !config.initial_cluster.empty();
}

bool secures_at_start(const NodeOptions& config) {
    if (config.insecure || config.is_secured || !config.tls.join_token.empty()) {
        return false;
    }
    const bool is_local = config.http_addr.is_loopback() && config.grpc_addr.is_loopback() &&
                          config.resp_addr.is_loopback() && config.peer_addr.is_loopback() &&
                          (!config.sentinel_addr || config.sentinel_addr->is_loopback()) &&
                          config.trusted_proxies.empty();
    // The image sets `public`, which several nodes cannot satisfy without certificates.
    const bool yields_to_password = !config.resp_password_file.empty() && config.tls.cert.empty() &&
                                    (expects_others(config) || config.slots);
    return config.bootstrap == config::Bootstrap::kAlways ||
           (config.bootstrap == config::Bootstrap::kPublic && !is_local && !yields_to_password);
}

std::uint64_t engine_memory_bytes(const NodeOptions& config) {
    if (config.lsm_memory_bytes != 0) {
        return config.lsm_memory_bytes;
    }
    const bool has_parts =
        config.given.contains("lsm.cache_bytes") || config.given.contains("lsm.write_buffer_bytes");
    const std::uint64_t usable = config.usable_memory_bytes;
    if (has_parts || usable == 0) {
        return config.lsm_cache_bytes + config.lsm_write_buffer_bytes;
    }
    // What the rest of the process needs during the largest request.
    constexpr std::uint64_t kReservedBytes = 384U << 20U;
    return std::clamp(usable - std::min(usable, kReservedBytes), usable / 10, usable / 2);
}

void settle_hosts(NodeOptions& config) {
    const auto joined = config::parse_join(config.join);
    const bool joins_this_machine = !config.join.empty() && joined.ok() &&
                                    std::ranges::all_of(*joined, &env::Address::is_loopback);
    for (env::Address* const address :
         {&config.http_addr, &config.grpc_addr, &config.resp_addr, &config.peer_addr}) {
        // Without a host, a listener takes every interface, of IPv4 and IPv6.
        const bool may_stay =
            may_be_public(config) && (address != &config.peer_addr || !joins_this_machine);
        if (address->host.empty() && !may_stay) {
            address->host = "127.0.0.1";
        }
    }
    if (config.sentinel_addr && config.sentinel_addr->host.empty() && !may_be_public(config)) {
        config.sentinel_addr->host = "127.0.0.1";
    }
}

Status check_config(const NodeOptions& config) {
    KVSTORE_TRY_OK(check_security_settings(config));
    if (!config.backup_s3.sse_kms_key.empty() && !config.backup_s3.sse.starts_with("aws:kms")) {
        return wrong_setting("backup.s3.sse_kms_key needs backup.s3.sse aws:kms or aws:kms:dsse");
    }
    struct Listener {
        std::string_view name;
        env::Address address;
    };
    std::vector listeners{Listener{"http.addr", config.http_addr},
                          Listener{"grpc.addr", config.grpc_addr},
                          Listener{"resp.addr", config.resp_addr},
                          Listener{"peer.addr", config.peer_addr}};
    if (config.sentinel_addr) {
        listeners.push_back({.name = "sentinel.addr", .address = *config.sentinel_addr});
    } else if (!config.advertise_sentinel.host.empty() ||
               config.sentinel_name != config::Config().sentinel_name) {
        return wrong_setting(
            "advertise_sentinel and sentinel.name need a Sentinel port; add --sentinel-addr");
    }
    for (std::size_t i = 0; i < listeners.size(); ++i) {
        for (std::size_t j = i + 1; j < listeners.size(); ++j) {
            if (overlap(listeners[i].address, listeners[j].address)) {
                return wrong_setting(std::string(listeners[i].name) + " and " +
                                     std::string(listeners[j].name) + " are both " +
                                     listeners[i].address.to_string() + "; give each its own port");
            }
        }
        if (!may_be_public(config) && !listeners[i].address.is_loopback()) {
            return wrong_setting(
                std::string(listeners[i].name) + " is " + listeners[i].address.to_string() +
                ", which other machines can reach, and the cluster does not "
                "permanently require authentication; add --insecure to allow it, or use 127.0.0.1");
        }
    }
    if (!config.join.empty() && !has_address_for_others(config)) {
        return wrong_setting(
            "peer.addr is " + config.peer_addr.to_string() +
            ", which other nodes cannot connect to; set --advertise to a host:port that they can "
            "reach");
    }
    if ((expects_others(config) || config.slots) &&
        config.host.wal.durability == storage::Durability::kMemory) {
        return wrong_setting(
            "durability memory is only for a single node, because a cluster member must not lose "
            "acknowledged writes; use interval or always");
    }
    KVSTORE_TRY_OK(check_way_in(config));
    if (!config.join.empty()) {
        KVSTORE_TRY_OK(config::parse_join(config.join).status());
    }
    if (!config.peers.empty()) {
        KVSTORE_TRY_OK(config::parse_peers(config.peers).status());
    }
    return {};
}

}  // namespace kvstore::server
