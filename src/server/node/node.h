// A node: everything between an env and a configuration. The only place that names every concrete
// class.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "access/policy_sync.h"
#include "admin/monitor/monitor.h"
#include "admin/single_node.h"
#include "async/sync.h"
#include "async/task.h"
#include "backup/service.h"
#include "base/callback.h"
#include "base/status.h"
#include "cluster/all_nodes.h"
#include "env/env.h"
#include "env/shared_budget.h"
#include "env/worker.h"
#include "frontend/grpc/service.h"
#include "frontend/resp/server.h"
#include "frontend/rest/service.h"
#include "http/server.h"
#include "kv/kv.h"
#include "metrics/registry.h"
#include "replication/host.h"
#include "server/data_directory.h"
#include "server/encryption/set_back_watch.h"
#include "server/node/cluster_node.h"
#include "server/node/front_cores.h"
#include "server/node/front_door.h"
#include "server/node/leader_watch.h"
#include "server/node/node_inspector.h"
#include "server/node/node_store_provider.h"
#include "server/node/protocol_router.h"
#include "server/node/trace_exporter.h"
#include "server/options.h"
#include "server/tls/certificate_keeper.h"
#include "server/tls/node_tls.h"

namespace kvstore::feeds {
class Service;
}  // namespace kvstore::feeds

namespace kvstore::server {

class RedisFailover;

// Where a node answers; ports are the real ones where 0 was asked for.
struct NodeAddresses {
    env::Address http;
    env::Address grpc;
    env::Address resp;
    env::Address peer;        // port 0: alone
    env::Address sentinel{};  // port 0: off
};

// Lifetime  stop() before destruction; the env outlives it.
// Runs on   The home core. It serves clients on all cores of its env.
class Node {
public:
    // Opens the data directory, recovers, and answers on every address.
    // `on_shutdown` is called when a client asks the server to end (Redis' SHUTDOWN).
    // Errors: those of opening (kCorruption, kConflict, kDiskFull, ...) and of listening.
    static async::Task<Result<std::unique_ptr<Node>>> start(env::Env* env,
                                                            NodeOptions config,
                                                            Callback<void()> on_shutdown);
    // For start() alone.
    class StartKey {
        friend class Node;
        StartKey() = default;
    };
    Node(StartKey key, env::Env& env, NodeOptions config);
    Node(const Node&) = delete;
    Node& operator=(const Node&) = delete;
    ~Node();

    [[nodiscard]] NodeAddresses addresses() const;
    [[nodiscard]] const DataDirectory& data_directory() const { return directory_; }
    [[nodiscard]] kv::Kv& kv() { return *kv_; }
    // Any core may ask, but only `core` may use the result.
    [[nodiscard]] kv::Kv& kv(env::CoreId core) { return kv_->of(core); }
    [[nodiscard]] backup::Service& backups() { return *backups_; }
    [[nodiscard]] NodeTls& tls() { return tls_; }
    [[nodiscard]] cluster::Administration& administration();
    [[nodiscard]] bool has_peers() const;
    // Whether clients need TLS.
    [[nodiscard]] bool refuses_plain() const {
        return policy_sync_->is_secured() && !config_.security.allows_plain;
    }
    [[nodiscard]] metrics::Registry& registry() { return registry_; }
    // Empty unless this start has drawn the first user's password.
    std::string take_drawn_password() { return std::exchange(drawn_password_, {}); }

    // Says that it stops, for a moment where somebody watches /readyz; then stops listening,
    // answers what was accepted, makes it durable, closes everything.
    // Errors: of the last writes.
    async::Task<Status> stop();

private:
    async::Task<Status> open();
    [[nodiscard]] bool is_alone() const;
    // Where others are told to find this node.
    [[nodiscard]] NodeAddresses advertised() const;
    async::Task<Status> open_storage();
    async::Task<Status> open_store();
    // Errors: kInvalidArgument: the data directory is that of a member of a cluster.
    async::Task<Status> check_may_forget();
    async::Task<void> note_directory();
    // Marks the data directory of a node that is alone with a level.
    async::Task<Status> rise_alone(Level level);
    void start_certificates();
    async::Task<void> start_backups();
    void start_feeds();
    void make_front_ends();
    void start_monitor();
    async::Task<void> start_other_cores();
    async::Task<void> start_failover();
    // For the front end on the core of `env`.
    [[nodiscard]] resp::Options resp_options(env::Env& env);
    std::unique_ptr<env::ConnectionHandler> accept(Protocol protocol, env::Connection& connection);
    async::Task<void> accept_redis_after_start(std::unique_ptr<env::DetachedConnection> stream);
    async::Task<void> stop_front_ends();
    [[nodiscard]] rest::PageGuard page_guard() const;
    Status listen();
    Result<std::unique_ptr<env::Listener>> listen_on(const env::Address& address,
                                                     Protocol protocol);
    void add_metrics();
    void add_budget_metrics();
    void add_engine_metrics();
    void add_core_metrics();
    void add_process_metrics();
    [[nodiscard]] trace::Tracer* tracer() { return traces_ ? &traces_->tracer() : nullptr; }
    std::vector<rest::ReadyCheck> ready_checks();
    Status fenced_replicas();
    Status clock_status();
    async::Task<void> performance_loop();
    async::Task<void> watch_leaders();
    async::Task<void> watch_for_set_back();
    void look_at_leaders();
    async::Task<void> ask_leaders_of_fenced();

    metrics::Registry registry_;
    metrics::Histogram& sync_nanoseconds_ =
        registry_.add_histogram("kvstore_wal_sync_seconds",
                                "Time to sync the write-ahead log to disk.",
                                {},
                                metrics::Unit::kNanoseconds);
    env::Env& plain_env_;
    std::unique_ptr<TraceExporter> traces_;  // null: tracing is off
    NodeTls tls_;
    env::Env& env_;  // of tls_
    NodeOptions config_;
    Callback<void()> on_shutdown_;
    DataDirectory directory_;
    std::unique_ptr<cluster::AllNodes> all_nodes_;  // outlives the transport
    std::unique_ptr<ClusterNode> cluster_;          // null: alone
    std::unique_ptr<replication::Host> host_;
    std::unique_ptr<kv::Kv> kv_;
    access::AccessByCore access_;
    std::optional<SetBackWatch> set_back_;  // of an encrypted member
    std::unique_ptr<access::PolicySync> policy_sync_;
    std::string drawn_password_;
    NodeStoreProvider store_provider_{env_, config_};
    std::unique_ptr<backup::Service> backups_;
    std::unique_ptr<feeds::Service> feeds_;
    std::unique_ptr<cluster::Administration> alone_;  // null: of a cluster
    std::unique_ptr<CertificateKeeper> certificates_;
    env::SharedBudget budget_;
    FrontDoor door_;
    LeaderWatch leaders_;
    std::optional<NodeInspector> inspector_;
    std::unique_ptr<admin::Services> admin_;
    std::unique_ptr<admin::Monitor> monitor_;
    std::unique_ptr<rest::RestService> rest_;
    std::unique_ptr<grpc::GrpcService> grpc_;
    std::unique_ptr<etcd::EtcdService> etcd_;
    std::unique_ptr<ProtocolRouter> router_;
    std::unique_ptr<http::Server> http_;
    std::unique_ptr<redis::Executor> executor_;
    std::unique_ptr<resp::RespServer> resp_;
    std::unique_ptr<FrontCores> cores_;  // null: there is one core, or the others do not serve yet
    std::unique_ptr<RedisFailover> failover_;  // null until the node serves
    std::unique_ptr<env::Listener> http_listener_;
    std::unique_ptr<env::Listener> grpc_listener_;
    std::unique_ptr<env::Listener> resp_listener_;
    std::unique_ptr<env::Listener> sentinel_listener_;  // may be null
    std::vector<metrics::Registration> registrations_;
    env::Worker worker_;
    MonotonicTime started_;
    bool is_stopping_ = false;  // /readyz says so
};

}  // namespace kvstore::server
