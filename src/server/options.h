// What a node is started with, and the rules that hold between its parts.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "backup/base/store_provider.h"
#include "base/callback.h"
#include "base/level.h"
#include "base/status.h"
#include "config/config.h"
#include "crypto/certificate.h"
#include "env/disk.h"
#include "env/process_usage.h"

namespace kvstore::security {
class LdapDirectory;
}  // namespace kvstore::security

namespace kvstore::server {

class Encryption;

enum class Removal : std::uint8_t { kBeforeStart, kWhileRunning };

// The content of the files that tls.* name, as PEM. A part is empty if its setting is.
struct OperatorCertificates {
    crypto::Identity identity;
    std::string node_authorities;
    std::string client_authorities;

    bool operator==(const OperatorCertificates&) const = default;
};

// How a node reaches its machine outside the data directory.
// The program that makes the env fills in all of it, or nothing. The functions may block.
struct MachineAccess {
    env::Disk* disk = nullptr;  // of the main core; its root is "/"
    // Makes a path absolute and follows its links, as far as it exists.
    Result<std::string> (*resolve_path)(const std::string& path) = nullptr;
    Result<Bytes> (*read_secret)(const std::string& path) = nullptr;  // as in KeyAccess
    aws::AwsSources aws{};
};

// The settings, and the runtime state that the program adds to them before it starts a node.
// No field that is declared here is a setting.
struct NodeOptions : config::Config {
    // Facts about the machine. The functions may be null.
    std::vector<std::string> host_names;
    // IP addresses, the best first. They are advertised if the node listens on every interface.
    std::vector<std::string> own_hosts;
    std::string kernel;
    std::uint64_t usable_memory_bytes = 0;  // of the process; 0: not known
    env::ProcessUsage (*process_usage)() = nullptr;
    std::optional<env::AllocatorUsage> (*find_allocator_usage)() = nullptr;
    std::uint64_t (*read_clock)() = nullptr;  // as in trace::TracerOptions
    std::string (*recent_log)() = nullptr;
    // Reads a small file outside the data directory, and may block.
    Result<std::string> (*read_file)(const std::string& path) = nullptr;
    MachineAccess machine;

    // The node neither calls peers nor listens to them: a tool works on its data directory.
    bool alone = false;
    // The cluster exists or another node bootstraps it, so an empty data directory joins.
    bool must_join = false;
    // The highest level at which a new cluster begins. The simulator lowers it on all nodes.
    Level bootstrap_level = kNewestLevel;
    // The data directory belongs to a cluster that requires logins permanently.
    bool is_secured = false;
    std::string first_password;  // empty: `security.bootstrap` generates one
    std::string resp_password;   // from `resp.password_file`
    OperatorCertificates certificates;

    Encryption* encryption = nullptr;                   // null: files are not encrypted
    backup::StoreProvider* store_provider = nullptr;    // outlives the node; null: the real one
    security::LdapDirectory* ldap_directory = nullptr;  // outlives the node; null: there is none
    // Returns a newer value of `join` while the node waits. May block, and may be null.
    std::shared_ptr<Callback<std::string()>> find_members;
    // Called once when the cluster has removed this node. May be null.
    std::shared_ptr<Callback<void(Removal when)>> on_removed;
};

[[nodiscard]] inline Status wrong_setting(std::string message) {
    return {Code::kInvalidArgument, std::move(message)};
}

// Whether the node bootstraps a cluster with others, or joins one, if its data directory is empty.
[[nodiscard]] bool expects_others(const NodeOptions& config);
// Whether `security.bootstrap` applies to this start.
[[nodiscard]] bool secures_at_start(const NodeOptions& config);
// Errors: kInvalidArgument: the settings do not let it secure a cluster of several nodes.
Status check_may_bootstrap_with_others(const NodeOptions& config);

// The budget of all engines: `lsm.memory_bytes`; else the sum of its two older parts, if one of
// them is given; else half of the memory that the process may use.
[[nodiscard]] std::uint64_t engine_memory_bytes(const NodeOptions& config);

// Gives a host to each listener that was set without one, as in ":8080": loopback, or every
// interface if the node may be public. The peer port stays on loopback if all members to join are.
void settle_hosts(NodeOptions& config);

// Checks what no single setting shows: two listeners on one port, public addresses without
// --insecure, an address that no other node could reach, settings that exclude each other.
// Errors: kInvalidArgument.
Status check_config(const NodeOptions& config);

}  // namespace kvstore::server
