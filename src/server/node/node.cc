#include "server/node/node.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/assert.h"
#include "base/build_info.h"
#include "base/log.h"
#include "cluster/idle_pace.h"
#include "config/setting.h"
#include "feeds/service.h"
#include "frontend/resp/commands/family.h"
#include "kv/shard/holders.h"
#include "kv/types/keyspace_record.h"
#include "redis/executor.h"
#include "replication/quorum/slice_host.h"
#include "server/advertised.h"
#include "server/encryption/encryption.h"
#include "server/lease_mark.h"
#include "server/members_file.h"
#include "server/node/module_options.h"
#include "server/node/policy_sync_start.h"
#include "server/node/redis_failover.h"

namespace kvstore::server {
namespace {

// `keyspace` is null if the node stops before it knows the cluster.
void warn_of_other_replication(const config::Config& config, const kv::KeyspaceHandle& keyspace) {
    if (keyspace != nullptr && config.given.contains("default_replication") &&
        keyspace->info().options.replication != config.kv.defaults.replication) {
        log_warning(
            "default_replication applies only to a new cluster; the keyspace 'default' keeps its "
            "mode",
            {{"replication", keyspace->is_quorum() ? "quorum" : "strong"}});
    }
}

}  // namespace

Node::Node(StartKey /*key*/, env::Env& env, NodeOptions config)
    : plain_env_(env),
      tls_(env),
      env_(tls_.env()),
      config_(std::move(config)),
      budget_(env_, client_bytes_of(config_)),
      door_(env.clock),
      worker_(env),
      started_(env.clock.now()) {}

Node::~Node() = default;

async::Task<Result<std::unique_ptr<Node>>> Node::start(env::Env* env,
                                                       NodeOptions config,
                                                       Callback<void()> on_shutdown) {
    auto node = std::make_unique<Node>(StartKey(), *env, std::move(config));
    node->on_shutdown_ = std::move(on_shutdown);
    const Status opened = co_await node->open();
    if (!opened.ok()) {
        (void)co_await node->stop();
        co_return opened;
    }
    co_return node;
}

async::Task<Status> Node::open() {
    KVSTORE_CO_TRY_OK(check_config(config_));
    KVSTORE_CO_TRY(traces_, TraceExporter::start(plain_env_, config_, registry_));
    KVSTORE_CO_TRY_OK(co_await open_storage());
    // Only once the data are read: scripts wait for this port and then send commands.
    KVSTORE_CO_TRY(resp_listener_, listen_on(config_.resp_addr, Protocol::kResp));
    if (config_.sentinel_addr) {
        KVSTORE_CO_TRY(sentinel_listener_, listen_on(*config_.sentinel_addr, Protocol::kSentinel));
    }
    if (cluster_ != nullptr) {
        cluster::NodeFacts facts;
        const NodeAddresses told = advertised();
        facts.http_address = told.http.to_string();
        facts.grpc_address = told.grpc.to_string();
        facts.resp_address = told.resp.to_string();
        cluster_->start(*host_, *kv_, std::move(facts));
    }
    start_certificates();
    if (set_back_) {
        worker_.spawn(watch_for_set_back());
    }
    if (cluster_ != nullptr) {
        door_.set_doing("waiting for the cluster metadata");
        co_await cluster_->wait_founded();
        co_await ask_leaders_of_fenced();
        look_at_leaders();
        worker_.spawn(watch_leaders());
    }
    warn_of_other_replication(config_, kv_->keyspaces().default_keyspace());
    KVSTORE_CO_TRY_OK(co_await start_policy_sync(kv_.get(),
                                                 &access_,
                                                 &config_,
                                                 http_listener_->local(),
                                                 certificates_.get(),
                                                 &policy_sync_));
    if (secures_at_start(config_) || !config_.resp_password.empty()) {
        door_.set_doing("enabling security, which needs every member");
        KVSTORE_CO_TRY(drawn_password_,
                       co_await bootstrap_security(kv_.get(), policy_sync_.get(), &config_));
    }
    if (config_.encryption != nullptr) {
        config_.encryption->resume();
    }
    co_await start_backups();
    start_feeds();
    make_front_ends();
    add_metrics();
    add_budget_metrics();
    add_engine_metrics();
    add_core_metrics();
    add_process_metrics();
    start_monitor();
    if (env_.cores.count() > 1) {
        co_await start_other_cores();
    }
    co_await start_failover();
    if (config_.performance_log_interval.count() > 0) {
        worker_.spawn(performance_loop());
    }
    log_info("ready",
             {{"node", config_.id},
              {"http", http_listener_->local().to_string()},
              {"resp", resp_listener_->local().to_string()},
              {"grpc", grpc_listener_->local().to_string()},
              {"durability", config::show(config_, "durability")},
              {"cores", env_.cores.count()}});
    if (directory_.level < kNewestLevel) {
        log_info("the upgrade is not finalized; the new features of this version are disabled",
                 {{"help", "once all nodes run it: kvstore cluster upgrade"}});
    }
    co_return Status();
}

bool Node::has_peers() const {
    return kv_->view()->metadata.nodes.size() > 1;
}

// Without a log nothing can be replicated truthfully.
bool Node::is_alone() const {
    return config_.alone || config_.host.wal.durability == storage::Durability::kMemory;
}

async::Task<Status> Node::open_storage() {
    FreshIdentity fresh;
    fresh.store = env_.entropy.next() | 1U;  // 0 means "not known"
    if (!expects_others(config_)) {
        fresh.cluster_id = env_.entropy.next() | 1U;
        fresh.number = NodeId(1);
        const std::vector<cluster::Founder> founders{{.number = fresh.number,
                                                      .name = config_.id,
                                                      .address = config_.peer_addr,
                                                      .store = fresh.store}};
        fresh.founding = cluster::encode_founding(founders);
        fresh.level = config_.bootstrap_level;
    }
    auto opened = co_await open_data_directory(&env_.disk, config_.id, std::move(fresh));
    KVSTORE_CO_TRY(directory_, std::move(opened));
    if (!directory_.repair.ok()) {
        log_info("rewriting both copies of the data directory's identity file",
                 {{"reason", directory_.repair.to_string()}});
        co_await note_directory();
    }
    // Health is answered from here on, however long a key service or other nodes are waited for.
    KVSTORE_CO_TRY_OK(listen());
    // Before any other file is read.
    KVSTORE_CO_TRY_OK(co_await unlock_directory(config_.encryption, &env_.disk, &directory_));
    if (config_.host.wal.durability == storage::Durability::kMemory) {
        KVSTORE_CO_TRY_OK(co_await check_may_forget());
    }
    KVSTORE_CO_TRY_OK(co_await update_lease_mark(&env_, config_.host.timing));
    replication::HostOptions options = host_options(config_, registry_);
    options.wal.sync_nanoseconds = &sync_nanoseconds_;
    options.self = directory_.number;
    options.tracer = tracer();
    options.directory_level = directory_.level;
    options.reply_bytes_max = budget_.bytes_max();
    KVSTORE_CO_TRY_OK(co_await tls_.open(&config_, &registry_));
    if (!is_alone()) {
        door_.set_doing("waiting for the other nodes of the cluster");
        auto joined = co_await ClusterNode::open(&env_, &config_, &directory_, &tls_, &registry_);
        KVSTORE_CO_TRY(cluster_, std::move(joined));
        if (cluster_->has_others()) {
            KVSTORE_CO_TRY_OK(check_operator_certificates(
                config_.certificates, config_, to_unix_ms(env_.clock.wall_now()), Peers::kKnown));
        }
        if (cluster_->has_others() && secures_at_start(config_)) {
            KVSTORE_CO_TRY_OK(check_may_bootstrap_with_others(config_));
        }
        options.self = cluster_->self();
        options.transport = &cluster_->transport();
        options.has_others = cluster_->has_others();
        options.reach_others = [this] {
            cluster_->reach_members();
        };
        options.locate = [this](ShardId shard) {
            return cluster_->locate(shard);
        };
    }
    options.load_of = [this](ShardId shard) -> std::uint64_t {
        const cluster::ShardRecord* const record = kv_ ? kv_->view()->map->find(shard) : nullptr;
        const bool is_here =
            record != nullptr && std::ranges::count(record->voters, kv_->self()) != 0;
        return is_here ? record->resharding.load : 0;
    };
    door_.set_doing("loading data");
    KVSTORE_CO_TRY(host_, co_await replication::Host::open(&env_, std::move(options)));
    co_return co_await open_store();
}

async::Task<Status> Node::open_store() {
    all_nodes_ = std::make_unique<cluster::AllNodes>(cluster::AllNodes::Parts{
        .env = env_,
        .registry = registry_,
        .self = directory_.number,
        .directory = cluster_ != nullptr ? &cluster_->directory() : nullptr,
        .transport = cluster_ != nullptr ? &cluster_->transport() : nullptr});
    const LogMark opened{.cluster = cluster_id_of(directory_.cluster_id),
                         .store = directory_.store,
                         .sequence = host_->wal_statistics().last_sequence};
    const bool was_log_lost = host_->has_lost_log();
    kv::Kv::Options store_options = config_.kv;
    store_options.quorum = config_.host.quorum;
    store_options.cluster.self = directory_.number;
    store_options.cluster.all_nodes = all_nodes_.get();
    store_options.sizing.parent_bytes_max = config_.host.history_bytes_max;
    store_options.is_log_synced = config_.host.wal.durability == storage::Durability::kAlways;
    store_options.cluster_id = cluster_id_of(directory_.cluster_id);
    store_options.is_new = !directory_.has_begun;
    store_options.is_factor_chosen = config_.given.contains("replication_factor");
    store_options.level = directory_.level;
    store_options.tracer = tracer();
    if (config_.host.wal.durability == storage::Durability::kMemory) {
        store_options.run = env_.entropy.next() | 1U;
    }
    if (cluster_ != nullptr) {
        KVSTORE_CO_TRY_OK(co_await cluster_->begin(host_.get()));
        store_options.cluster.directory = &cluster_->directory();
        store_options.cluster.judge = cluster_.get();
    }
    KVSTORE_CO_TRY(kv_, co_await kv::Kv::open(&env_, host_.get(), std::move(store_options)));
    for (std::uint32_t core = 0; core < env_.cores.count(); ++core) {
        access_.push_back(std::make_unique<access::Access>(kv_->of(env::CoreId(core))));
    }
    if (cluster_ != nullptr && config_.encryption != nullptr) {
        set_back_.emplace(*kv_, opened, was_log_lost);
    }
    if (cluster_ == nullptr && !directory_.has_begun) {
        directory_.has_begun = true;
        co_await note_directory();
    }
    co_return Status();
}

// Others count on what a member has acknowledged. Without its log it would also not take part, and
// say that it is ready.
async::Task<Status> Node::check_may_forget() {
    KVSTORE_CO_TRY(const std::vector<cluster::Founder> founders,
                   cluster::decode_founding(directory_.founding));
    std::size_t members = founders.size();
    const auto known = co_await read_members(&env_.disk);
    if (known.ok() && known->has_value()) {
        KVSTORE_CO_TRY(const auto view, cluster::ClusterView::build((*known)->rows));
        const auto count = std::ranges::count_if(
            view->metadata.nodes,
            [](const cluster::NodeRecord& node) { return cluster::is_member(node.state); });
        members = std::max(members, static_cast<std::size_t>(count));
    }
    if (members <= 1) {
        co_return Status();
    }
    co_return Status(Code::kInvalidArgument,
                     "the data directory belongs to a member of a cluster of " +
                         std::to_string(members) +
                         " nodes, and durability memory is only for a single node: a member must "
                         "not lose acknowledged writes; start it with interval or always");
}

// What a start can do without, as on a full disk.
async::Task<void> Node::note_directory() {
    const Status saved = co_await save_identity(&env_.disk, &directory_);
    if (!saved.ok()) {
        log_warning("cannot write the data directory's identity file; the next start retries",
                    {{"reason", saved.to_string()}});
    }
}

cluster::Administration& Node::administration() {
    if (cluster_ != nullptr) {
        return cluster_->administration();
    }
    if (alone_ == nullptr) {
        cluster::NodeRecord self;
        self.id = directory_.number;
        self.name = config_.id;
        self.store = directory_.store;
        self.zone = config_.zone;
        self.http_address = http_listener_->local().to_string();
        self.grpc_address = grpc_listener_->local().to_string();
        self.resp_address = resp_listener_->local().to_string();
        alone_ = std::make_unique<admin::AloneAdministration>(
            *kv_, std::move(self), [this](Level level) { return rise_alone(level); });
    }
    return *alone_;
}

async::Task<Status> Node::rise_alone(Level level) {
    const Level before = std::exchange(directory_.level, std::max(directory_.level, level));
    const Status saved = co_await save_identity(&env_.disk, &directory_);
    if (!saved.ok()) {
        directory_.level = before;
    }
    co_return saved;
}

void Node::start_certificates() {
    certificates_ = std::make_unique<CertificateKeeper>(CertificateKeeper::Parts{
        .env = env_,
        .tls = tls_,
        .store = kv_->metadata(),
        .self = directory_.number,
        .name = config_.id,
        .directory = cluster_ != nullptr ? &cluster_->directory() : nullptr,
        .transport = cluster_ != nullptr ? &cluster_->transport() : nullptr});
    certificates_->start();
}

async::Task<void> Node::start_backups() {
    co_await store_provider_.start();
    backups_ = backup::Service::start(
        {.kv = *kv_,
         .policy_sync = *policy_sync_,
         .provider = config_.store_provider != nullptr ? *config_.store_provider : store_provider_,
         .registry = registry_,
         .settings = config_.backup,
         .is_node_encrypted = config_.encryption != nullptr});
}

void Node::start_feeds() {
    feeds::Settings settings{.allowed_hosts = config_.feeds_allowed_hosts,
                             .history_bytes_max = config_.host.history_bytes_max,
                             .find_variable = config_.machine.aws.find_variable};
    feeds_ = std::make_unique<feeds::Service>(
        *kv_, *access_.front(), plain_env_, std::move(settings), registry_);
    if (config_.alone) {
        feeds_->disable_jobs();
    }
}

void Node::make_front_ends() {
    admin::NodeFacts facts;
    facts.node_id = directory_.node_id;
    facts.cluster_id = directory_.cluster_id;
    facts.version = build_info().version;
    facts.durability = config::show(config_, "durability");
    const NodeAddresses told = advertised();
    facts.http_address = told.http.to_string();
    facts.grpc_address = told.grpc.to_string();
    facts.resp_address = told.resp.to_string();
    facts.started = started_;
    facts.has_outside_users = !config_.tokens.issuer.empty() || !config_.ldap.urls.empty();
    facts.compression = config_.host.compression;
    admin_ = std::make_unique<admin::Services>(
        admin::Services{.kv = *kv_,
                        .access = *access_.front(),
                        .cluster = administration(),
                        .node = std::move(facts),
                        .policy_sync = policy_sync_.get(),
                        .backups = backups_.get(),
                        .certificates = certificates_.get(),
                        .encryption = config_.encryption,
                        .inspector = &inspector_.emplace(*kv_, config_, registry_)});
    admin_->feeds = feeds_.get();
    rest_ = std::make_unique<rest::RestService>(
        *access_.front(), registry_, *admin_, [this] { return ready_checks(); }, page_guard());
    grpc_ = std::make_unique<grpc::GrpcService>(
        *access_.front(), *admin_, registry_, [this] { return door_.is_ready(); });
    etcd_ = std::make_unique<etcd::EtcdService>(
        *access_.front(), *admin_, registry_, [this] { return door_.readiness(); });
    router_ = std::make_unique<ProtocolRouter>(*rest_, *grpc_, *etcd_, page_guard());
    door_.open(*router_, router_.get());
    const redis::ExecutorSettings& settings = config_.resp;
    const redis::Executor::Parts parts{.access = *access_.front(),
                                       .all_nodes = *all_nodes_,
                                       .commands = resp::command_table(),
                                       .settings = settings};
    executor_ = std::make_unique<redis::Executor>(parts, /*main=*/nullptr);
    resp_ = std::make_unique<resp::RespServer>(
        *executor_, budget_.of(env::kHomeCore), resp_options(env_), registry_);
    admin_->commands = resp_.get();
}

void Node::start_monitor() {
    const admin::Recorder::Parts parts{.services = *admin_,
                                       .accesses = access_,
                                       .registry = registry_,
                                       .sync_nanoseconds = sync_nanoseconds_};
    monitor_ = std::make_unique<admin::Monitor>(parts, *all_nodes_, [this] {
        return rest::readiness_text(ready_checks(), access_.front()->is_guarded());
    });
    monitor_->start();
    admin_->monitor = monitor_.get();
}

resp::Options Node::resp_options(env::Env& env) {
    resp::Options options = redis_options(config_);
    options.port = resp_listener_->local().port;
    if (on_shutdown_) {
        options.on_shutdown = [this, &env] {
            env.cores.post(env::kHomeCore, [this] { on_shutdown_(); });
        };
    }
    options.admin = admin_.get();
    options.all_nodes = all_nodes_.get();
    return options;
}

async::Task<void> Node::start_other_cores() {
    HomeFrontEnds home{.door = door_,
                       .http = *http_,
                       .executor = *executor_,
                       .resp = *resp_,
                       .admin = *admin_,
                       .registry = registry_,
                       .guard = page_guard(),
                       .http_options = http_options(config_)};
    auto cores =
        std::make_unique<FrontCores>(env_, tls_, std::move(home), config_.connection_placement);
    const auto options = [this](env::Env& env) {
        return resp_options(env);
    };
    co_await cores->start(&access_, &budget_, options);
    cores_ = std::move(cores);
}

async::Task<void> Node::start_failover() {
    const NodeAddresses told = advertised();
    const RedisFailover::Parts parts{.kv = *kv_,
                                     .access = *access_.front(),
                                     .redis = *resp_,
                                     .config = config_,
                                     .cluster = cluster_.get(),
                                     .redis_address = told.resp,
                                     .sentinel_address = told.sentinel};
    auto failover = std::make_unique<RedisFailover>(parts);
    co_await failover->start();
    failover_ = std::move(failover);
}

std::unique_ptr<env::ConnectionHandler> Node::accept(Protocol protocol,
                                                     env::Connection& connection) {
    if (protocol != Protocol::kHttp && failover_ != nullptr && failover_->is_isolated()) {
        return nullptr;
    }
    if (protocol == Protocol::kSentinel) {
        const auto accept_ready = [this](env::Connection& ready) {
            return failover_ != nullptr ? failover_->sentinel().accept(ready) : nullptr;
        };
        return tls_.accept(env::kHomeCore, connection, alpn_of(protocol), accept_ready);
    }
    if (cores_ != nullptr) {
        return cores_->accept(protocol, connection);
    }
    if (protocol == Protocol::kResp && resp_ == nullptr) {
        if (auto stream = connection.detach()) {
            worker_.spawn(accept_redis_after_start(std::move(stream)));
        }
        return nullptr;
    }
    const auto accept_ready = [this, protocol](env::Connection& ready) {
        return protocol == Protocol::kHttp ? http_->accept(ready) : resp_->accept(ready);
    };
    return tls_.accept(env::kHomeCore, connection, alpn_of(protocol), accept_ready);
}

// Scripts wait for the port and then send commands. A node that still waits for its cluster after
// kStartWait closes the connection, so that the client tries another node.
async::Task<void> Node::accept_redis_after_start(std::unique_ptr<env::DetachedConnection> stream) {
    const MonotonicTime until = env_.clock.now() + FrontDoor::kStartWait;
    while (resp_ == nullptr && resp_listener_ != nullptr && env_.clock.now() < until) {
        co_await env_.clock.sleep(std::chrono::milliseconds(10));
    }
    if (resp_ != nullptr && resp_listener_ != nullptr) {
        (void)tls_.plain_network().attach(std::move(stream), [this](env::Connection& connection) {
            return accept(Protocol::kResp, connection);
        });
    }
}

rest::PageGuard Node::page_guard() const {
    rest::HostNames own(config_.host_names.begin(), config_.host_names.end());
    const NodeAddresses told = advertised();
    for (const env::Address& address : {told.http,
                                        told.grpc,
                                        told.resp,
                                        told.peer,
                                        config_.http_addr,
                                        config_.grpc_addr,
                                        config_.peer_addr}) {
        if (const auto names = rest::parse_host_names(address.host); names.ok()) {
            own.insert(names->begin(), names->end());
        }
    }
    auto allowed = rest::parse_host_names(config_.http_allowed_hosts);
    KVSTORE_ASSERT(allowed.ok());  // it was taken as a setting
    return rest::PageGuard(std::move(own), *std::move(allowed));
}

Status Node::listen() {
    if (config_.proxy_protocol) {
        tls_.expect_proxy_headers(security::AddressRanges::parse(config_.trusted_proxies).value());
    }
    http_ = std::make_unique<http::Server>(
        env_, door_, budget_.of(env::kHomeCore), http_options(config_));
    KVSTORE_TRY(http_listener_, listen_on(config_.http_addr, Protocol::kHttp));
    // Both ports speak both protocols.
    KVSTORE_TRY(grpc_listener_, listen_on(config_.grpc_addr, Protocol::kHttp));
    return {};
}

Result<std::unique_ptr<env::Listener>> Node::listen_on(const env::Address& address,
                                                       Protocol protocol) {
    return tls_.plain_network().listen(address, [this, protocol](env::Connection& connection) {
        return accept(protocol, connection);
    });
}

NodeAddresses Node::addresses() const {
    return {.http = http_listener_->local(),
            .grpc = grpc_listener_->local(),
            .resp = resp_listener_->local(),
            .peer = cluster_ != nullptr ? cluster_->peer_address() : env::Address{},
            .sentinel = sentinel_listener_ ? sentinel_listener_->local() : env::Address{}};
}

NodeAddresses Node::advertised() const {
    const NodeAddresses listening = addresses();
    const env::Address peer =
        cluster_ != nullptr ? cluster_->advertised() : advertised_peer(config_, config_.peer_addr);
    return {
        .http = advertised_to_clients(config_.advertise_http, listening.http, peer),
        .grpc = advertised_to_clients(config_.advertise_grpc, listening.grpc, peer),
        .resp = advertised_to_clients(config_.advertise_resp, listening.resp, peer),
        .peer = peer,
        .sentinel = advertised_to_clients(config_.advertise_sentinel, listening.sentinel, peer)};
}

// What is wrong with replicas that this node does without: it serves their shards through others.
Status Node::fenced_replicas() {
    constexpr std::size_t kShownMax = 3;
    std::size_t count = 0;
    std::string shown;
    for (const replication::DamagedReplica& damaged : host_->damaged()) {
        if (host_->standing(damaged.shard).is_here) {
            continue;  // it is nowhere else: a matter of `shards`
        }
        if (++count <= kShownMax) {
            shown += "; shard " + std::to_string(damaged.shard.value()) + ": " +
                     std::string(damaged.why.message());
        }
    }
    if (count == 0) {
        return host_->slices().health();
    }
    return {Code::kCorruption,
            std::to_string(count) + " damaged, to be rebuilt from other nodes" + shown};
}

Status Node::clock_status() {
    const std::int64_t distance = host_->clock().distance_ms();
    if (!host_->clock().is_far()) {
        return {};
    }
    return {Code::kUnavailable,
            "the wall clock is " + std::to_string(std::abs(distance)) + " ms " +
                (distance > 0 ? "ahead of" : "behind") +
                " the other nodes'; this node gives up leadership where it can. Check its time "
                "synchronization"};
}

std::vector<rest::ReadyCheck> Node::ready_checks() {
    Status shards;
    for (const replication::ShardStatistics& shard : host_->statistics()) {
        const Status& trouble = shard.health.ok() ? shard.commits : shard.health;
        if (!trouble.ok()) {
            shards = trouble.with_context("shard " + std::to_string(shard.description.id.value()));
        }
    }
    const Status serving =
        is_stopping_ ? Status(Code::kUnavailable, "the server is stopping") : Status();
    std::vector<rest::ReadyCheck> checks{
        {.name = "serving", .status = serving},
        {.name = "shards", .status = shards},
        {.name = "log", .status = host_->log_health()},
        {.name = "replicas", .status = fenced_replicas(), .is_warning = true},
        {.name = "clock", .status = clock_status(), .is_warning = true}};
    if (!host_->slices().keyspaces().empty()) {
        checks.push_back({.name = "quorum", .status = host_->slices().readiness()});
    }
    if (policy_sync_->stage() != security::Stage::kOpen) {
        checks.push_back({.name = "rules", .status = policy_sync_->readiness()});
        checks.push_back(
            {.name = "audit", .status = policy_sync_->audit_health(), .is_warning = true});
    }
    if (cluster_ != nullptr) {
        const auto name = [this](NodeId node) {
            const auto* const record = cluster_->directory().view()->metadata.find_node(node);
            return record != nullptr ? record->name : "node " + std::to_string(node.value());
        };
        checks.push_back({.name = "membership", .status = cluster_->standing()});
        // The advice for missing leaders, up to a recovery, is wrong for a node that is shut out.
        if (checks.back().status.ok()) {
            Status led = leaders_.status(env_.clock.now(), name);
            if (led.ok() && failover_ != nullptr && failover_->is_isolated()) {
                led = Status(Code::kUnavailable, "this node has no contact with a majority");
            }
            checks.push_back({.name = "leaders", .status = led});
        }
    }
    return checks;
}

void Node::look_at_leaders() {
    leaders_.look(env_.clock.now(), host_->statistics(), [this](NodeId node) {
        return cluster_->is_usable(node);
    });
}

// A fenced replica hears nothing from its group. One silent leader is enough to be not ready.
async::Task<void> Node::ask_leaders_of_fenced() {
    const std::vector<replication::DamagedReplica> damaged = host_->damaged();
    for (const replication::DamagedReplica& replica : damaged) {
        if (worker_.is_stopping() || host_->standing(replica.shard).is_here) {
            continue;
        }
        const Status led = co_await kv::check_has_leader(&kv_->shard_client(), replica.shard);
        if (!led.ok()) {
            leaders_.set_unanswered(replica.shard);
            co_return;
        }
    }
    leaders_.set_unanswered(ShardId());
}

async::Task<void> Node::watch_leaders() {
    constexpr Duration kCheckInterval = std::chrono::milliseconds(500);
    cluster::IdlePace pace;
    for (;;) {
        const bool goes_on = co_await worker_.sleep(kCheckInterval);
        if (!goes_on) {
            co_return;
        }
        co_await ask_leaders_of_fenced();
        const cluster::Metadata& records = cluster_->directory().view()->metadata;
        const auto is_away = [this](const cluster::NodeRecord& node) {
            return cluster::is_member(node.state) && !cluster_->is_usable(node.id);
        };
        if (leaders_.without_leader() > 0 || std::ranges::any_of(records.nodes, is_away)) {
            pace.note_change();
        }
        if (pace.is_due(records.shards.size())) {
            look_at_leaders();
        }
    }
}

async::Task<void> Node::watch_for_set_back() {
    constexpr Duration kCheckInterval = std::chrono::seconds(2);
    while (!worker_.is_stopping()) {
        const bool is_set_back = co_await set_back_->look();
        if (is_set_back) {
            const std::string why =
                "the data directory is an older copy: its log is shorter than the cluster has "
                "noted, so it may have forgotten votes and writes. Start the node with an empty "
                "data directory and --join. If all nodes were restored from copies, remove the "
                "file `hold` and start it again";
            const Status held = co_await cluster_->hold(why);
            if (held.ok()) {
                static_cast<void>(co_await set_back_->accept());
            }
            log_error("this node has stopped serving", {{"why", why}});
            cluster_->exclude(why);
            host_->retire({Code::kUnavailable, why});
            co_return;
        }
        co_await worker_.sleep(kCheckInterval);
    }
}

async::Task<void> Node::stop_front_ends() {
    if (cores_) {
        co_await cores_->stop();
    } else if (resp_) {
        co_await resp_->stop();
        co_await executor_->stop();
    }
    if (!cores_ && http_) {
        co_await http_->stop();
    }
    co_await budget_.stop();
}

async::Task<Status> Node::stop() {
    is_stopping_ = true;
    if (cluster_) {
        cluster_->expect_stop();
    }
    const Duration notice = config_.shutdown_delay.value_or(door_.notice());
    if (rest_ != nullptr && notice > Duration()) {
        log_info("delaying the shutdown, so that load balancers that poll /readyz notice it");
        co_await env_.clock.sleep(notice);
    }
    worker_.request_stop();
    if (feeds_) {
        co_await feeds_->stop_jobs();
    }
    if (backups_) {
        co_await backups_->stop();
    }
    co_await store_provider_.stop();
    if (policy_sync_) {
        policy_sync_->begin_stop();
    }
    if (kv_) {
        kv_->catalog().resharder().expect_stop();
    }
    if (host_) {
        host_->cancel_compactions();
    }
    if (cluster_) {
        co_await cluster_->give_leaders_away();
    }
    http_listener_.reset();
    grpc_listener_.reset();
    resp_listener_.reset();
    sentinel_listener_.reset();
    co_await tls_.stop();
    if (failover_) {
        co_await failover_->stop();
    }
    co_await worker_.stop();
    co_await stop_front_ends();
    if (failover_) {
        co_await failover_->hand_over();
    }
    if (feeds_) {
        co_await feeds_->stop();
    }
    if (monitor_) {
        co_await monitor_->stop();
    }
    if (policy_sync_) {
        co_await policy_sync_->stop();
    }
    if (config_.encryption != nullptr) {
        co_await config_.encryption->stop();
    }
    if (certificates_) {
        co_await certificates_->stop();
    }
    registrations_.clear();
    if (cluster_) {
        co_await cluster_->stop_cluster();
    }
    if (cores_) {
        co_await cores_->destroy_others();
    }
    if (kv_) {
        co_await kv_->stop();
    }
    Status stopped;
    if (host_) {
        stopped = co_await host_->stop();
    }
    if (cluster_) {
        co_await cluster_->stop_transport();
    }
    if (traces_) {
        co_await traces_->stop();
    }
    co_return stopped;
}

}  // namespace kvstore::server
