// The values of all settings of a server. table.cc binds each setting to a field here.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "aws/settings.h"
#include "backup/base/store_provider.h"
#include "base/log.h"
#include "base/time.h"
#include "config/placement.h"
#include "crypto/jwt.h"
#include "env/network.h"
#include "frontend/resp/settings.h"
#include "http/message.h"
#include "http/server.h"
#include "kv/types/options.h"
#include "replication/host.h"
#include "rpc/transport.h"
#include "security/ldap/settings.h"
#include "security/settings.h"

namespace kvstore::config {

// When a node secures its cluster before it serves clients.
enum class Bootstrap : std::uint8_t { kNever, kPublic, kAlways };

struct TlsSettings {
    // File names.
    std::string cert;
    std::string key;
    std::string ca;
    std::string client_ca;
    bool requires_peer_tls = false;
    bool requires_fips = false;
    bool accepts_tls12 = false;  // on the client ports
    std::string join_token;

    [[nodiscard]] bool names_files() const {
        return !cert.empty() || !key.empty() || !ca.empty() || !client_ca.empty();
    }
};

// The parts of a backup key's locator that no client may choose.
struct BackupKeySettings {
    std::string vault_addr{};
    std::string vault_token_file{};
    std::string pkcs11_module{};
    std::string pkcs11_pin_file{};
};

struct ObserveSettings {
    std::string trace_endpoint;  // empty: tracing is off
    std::string trace_headers;
    std::string trace_service = "kvstore";
    http::Headers trace_resource;  // names and values of OTEL_RESOURCE_ATTRIBUTES
    double trace_ratio = 0.001;
    std::optional<LogFormat> log_format;  // nullopt: text on a terminal
};

// Plain data: only what an operator or a test chooses. A field's initial value is the default of
// its setting. Facts that the program finds at run time are in server::NodeOptions.
struct Config {
    // The settings that were given, even with their default values, and the source of each.
    std::map<std::string_view, std::string> given;

    // The options of other modules. A node passes each struct on as a whole, so a new field in one
    // of them needs only a row in table.cc.
    replication::HostSettings host;
    kv::Options kv;
    rpc::Options rpc;
    http::ServerOptions http;
    resp::Settings resp;
    security::Settings security;
    crypto::TokenRules tokens;  // without an issuer, no token is accepted
    security::LdapSettings ldap;
    backup::Settings backup;
    aws::AwsSettings backup_s3;

    // The rest is read by the module `server`.
    std::string id = "node1";
    std::string data_dir = "./data";
    std::string zone;
    std::optional<std::uint32_t> cores{};  // nullopt: one for each usable CPU
    Placement connection_placement = Placement::kLoad;
    bool io_uring = true;
    std::optional<Duration> shutdown_delay{};  // nullopt: as long as pollers of /readyz need

    env::Address http_addr{.host = "127.0.0.1", .port = 8080};
    env::Address grpc_addr{.host = "127.0.0.1", .port = 9090};
    env::Address resp_addr{.host = "127.0.0.1", .port = 6379};
    env::Address peer_addr{.host = "127.0.0.1", .port = 7070};
    std::optional<env::Address> sentinel_addr{};  // nullopt: no listener
    // An address without a host is not set.
    env::Address advertise;  // for peers
    env::Address advertise_http;
    env::Address advertise_grpc;
    env::Address advertise_resp;
    env::Address advertise_sentinel;
    std::string sentinel_name = "mymaster";
    std::optional<Duration> resp_close_isolated{};  // nullopt: depends on `sentinel_addr`
    std::string http_allowed_hosts;
    std::string feeds_allowed_hosts;
    std::string trusted_proxies;  // for security::AddressRanges
    bool proxy_protocol = false;

    // peer_list.h parses these three.
    std::string join;
    std::string peers;
    std::string initial_cluster;
    bool learner = false;
    bool rejoin = false;
    bool slots = false;

    // These apply to all front ends.
    std::uint64_t connections_max = 10'000;
    Duration request_timeout = std::chrono::seconds(60);
    std::uint64_t client_bytes_max = 0;  // 0: derived from the memory limit of the process

    // server::engine_memory_bytes() combines these three.
    std::uint64_t lsm_memory_bytes = 0;
    std::uint64_t lsm_cache_bytes = 256ULL << 20U;
    std::uint64_t lsm_write_buffer_bytes = 256ULL << 20U;

    bool insecure = false;
    Bootstrap bootstrap = Bootstrap::kNever;
    std::string resp_password_file;
    std::string token_keys;  // a file or a URL
    TlsSettings tls;
    std::string encryption_key;
    std::string encryption_previous_key;
    BackupKeySettings backup_keys;

    ObserveSettings observe;
    LogLevel log_level = LogLevel::kInfo;
    Duration performance_log_interval = std::chrono::seconds(60);
};

}  // namespace kvstore::config
