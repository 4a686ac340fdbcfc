#include "server/node/cluster_node.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "cluster/placement.h"
#include "config/peer_list.h"
#include "kv/quorum/ring_status.h"
#include "kv/types/keyspace_record.h"
#include "rpc/link_control.h"
#include "server/advertised.h"
#include "server/members_file.h"
#include "server/planted_bugs.h"
#include "server/start_hold.h"

namespace kvstore::server {
namespace {

using cluster::Founder;
using cluster::NodeRecord;
using cluster::NodeState;

constexpr Duration kPause = std::chrono::milliseconds(200);
// Longer than it takes to notice that a connection is dead.
constexpr Duration kTwinPatience = std::chrono::seconds(10);
// How long whoever is at an address that was given has to answer. A stop waits for it.
constexpr Duration kAskPatience = std::chrono::milliseconds(500);
// Between two rounds of questions to addresses that were given and do not answer.
constexpr Duration kAskingPauseMax = std::chrono::seconds(1);
// Between two tries to save the list of members.
constexpr Duration kSavePause = std::chrono::seconds(1);
// How long a node that stops waits for others to take its leaderships over.
constexpr Duration kHandOverPatience = std::chrono::seconds(2);

// Who said goodbye is as gone as who died; only replace_after makes it final.
cluster::Liveness liveness_of(const cluster::NodeLiveness& known) {
    switch (known.state) {
        case wire::MemberState::kAlive: return cluster::Liveness::kAlive;
        case wire::MemberState::kSuspect: return cluster::Liveness::kSuspected;
        case wire::MemberState::kDead:
        case wire::MemberState::kLeft: break;
    }
    return cluster::Liveness::kDead;
}

// A peer with old records may still accept a node that the others refuse.
bool is_accepted_by(const std::vector<rpc::PeerStatus>& peers) {
    return std::ranges::any_of(peers, &rpc::PeerStatus::is_connected) &&
           std::ranges::none_of(peers, [](const rpc::PeerStatus& peer) {
               return peer.refusal.code() == Code::kPermissionDenied;
           });
}

std::string runs_already_text(NodeId node, const std::string& name, const env::Address& address) {
    return "node " + std::to_string(node.value()) + " (" + name + ") is already running at " +
           address.to_string() +
           ", with this data directory or another copy of it; stop one of the two. To add a node, "
           "start it with an empty data directory, another --id, and --join";
}

// Whether the host has a replica of the system shard, even a damaged one.
bool has_system_shard(replication::Host& host) {
    return host.find_group(kv::kSystemShard) != nullptr ||
           std::ranges::count(
               host.damaged(), kv::kSystemShard, &replication::DamagedReplica::shard) > 0;
}

cluster::Positions positions_of(replication::Host& host) {
    cluster::Positions positions;
    for (const replication::ShardStatistics& shard : host.statistics()) {
        if (shard.health.ok()) {
            positions[shard.description.id] = shard.applied;
        }
    }
    return positions;
}

}  // namespace

ClusterNode::ClusterNode(env::Env& env, const NodeOptions& config, DataDirectory& data)
    : env_(env), config_(config), data_(data), identity_turn_(env.scheduler, 1), worker_(env) {}

async::Task<Result<std::unique_ptr<ClusterNode>>> ClusterNode::open(env::Env* env,
                                                                    const NodeOptions* config,
                                                                    DataDirectory* data,
                                                                    NodeTls* tls,
                                                                    metrics::Registry* registry) {
    auto node = std::make_unique<ClusterNode>(*env, *config, *data);
    node->tls_ = tls;
    if (data->number == NodeId()) {
        KVSTORE_CO_TRY_OK(co_await node->settle_identity());
    }
    if (!data->founding.empty()) {
        KVSTORE_CO_TRY(node->founders_, cluster::decode_founding(data->founding));
    }
    KVSTORE_CO_TRY_OK(co_await node->load_members());
    node->copy_check_ = co_await node->check_not_copy();
    const Status listening = node->listen(registry);
    if (!listening.ok() || !node->copy_check_.ok()) {
        co_await node->stop_transport();
    }
    KVSTORE_CO_TRY_OK(listening);
    co_return std::move(node);
}

// ---- who this node is ----

env::Address ClusterNode::advertised() const {
    return advertised_peer(config_, listening_);
}

cluster::NodeFacts ClusterNode::facts() const {
    cluster::NodeFacts facts;
    facts.name = config_.id;
    facts.store = data_.store;
    facts.peer_address = advertised().to_string();
    facts.zone = config_.zone;
    facts.protocol_version = kNewestLevel.value();
    return facts;
}

std::unique_ptr<rpc::Transport> ClusterNode::make_transport(metrics::Registry* registry,
                                                            Identity identity) {
    rpc::Options options = config_.rpc;
    options.self.cluster = cluster_id_of(data_.cluster_id);
    if (identity == Identity::kOwn) {
        options.self.node = data_.number;
        options.self.store = data_.store;
    }
    options.self.incarnation = to_unix_ms(env_.clock.wall_now());
    options.self.name = config_.id;
    options.self.address = advertised().to_string();
    // The longest command that the log of a node takes while it is alone, and what shares its
    // frame: who joins may be sent it.
    constexpr std::size_t kLongestMessage = 192U << 20U;
    options.frame_bytes_max = kLongestMessage;
    options.peer_output_max = kLongestMessage;
    options.registry = registry;
    auto transport = rpc::Transport::make(
        tls_->peer_env(), std::move(options), [this](const wire::Hello& hello) {
            return judge(hello);
        });
    rpc::link_control(*transport)
        .set_proof_check([this](const wire::Hello& hello, const env::TlsPeer* tls) {
            const cluster::NodeRecord* const record =
                directory_.view()->metadata.find_node(hello.node);
            return tls_->check_proof(hello, tls, record != nullptr ? record->name : std::string());
        });
    return transport;
}

Status ClusterNode::judge(const wire::Hello& hello) {
    KVSTORE_TRY_OK(cluster::check_program(Level(hello.version), directory_.view()->level()));
    if (hello.node == NodeId()) {
        return {};  // is about to join
    }
    const NodeRecord* const record = directory_.view()->metadata.find_node(hello.node);
    std::uint64_t store = record != nullptr ? record->store : 0;
    for (const Founder& founder : founders_) {
        if (founder.number == hello.node) {
            store = founder.store;
        }
    }
    const std::string node = "node " + std::to_string(hello.node.value());
    // Who has joined may be known here as expected still. Who has left may ask single questions:
    // what became of its replicas, and whether it may return.
    if (record != nullptr && cluster::has_left(record->state) && hello.target != NodeId()) {
        return cluster::departed_status(*record);
    }
    if (store != 0 && store != hello.store && !planted_bug(bugs::kNodeFoundsAgain)) {
        return {Code::kConflict,
                node +
                    " is registered with a different data directory; if that was lost, start it "
                    "with an empty one and --join"};
    }
    KVSTORE_TRY_OK(check_single(hello));
    addresses_.hear(hello);
    return {};
}

// A data directory that was copied, or restored elsewhere, makes two processes of one node. Each
// would take back what the other has promised. So while one answers at its address, another that
// calls from a second one is not let in.
Status ClusterNode::check_single(const wire::Hello& hello) {
    const auto [known, is_new] = incarnations_.try_emplace(hello.node, hello.incarnation);
    if (is_new || known->second == hello.incarnation || transport_ == nullptr) {
        return {};
    }
    const std::vector<rpc::PeerStatus> peers = transport_->peers();
    const auto peer = std::ranges::find(peers, hello.node, &rpc::PeerStatus::id);
    if (peer != peers.end() && peer->is_connected && peer->address.to_string() != hello.address) {
        return {Code::kAlreadyExists, runs_already_text(hello.node, hello.name, peer->address)};
    }
    known->second = hello.incarnation;
    return {};
}

// Peers refuse a copy only while they are connected to the original, so they would let it in during
// a restart of the original. A node with a new address therefore asks at its old one first.
async::Task<Status> ClusterNode::check_not_copy() {
    const auto view = directory_.view();
    const NodeRecord* const record = view->metadata.find_node(self());
    if (record == nullptr || !has_others() ||
        record->peer_address == advertised_peer(config_, config_.peer_addr).to_string()) {
        co_return Status();
    }
    const Result<env::Address> recorded = env::Address::parse(record->peer_address);
    if (!recorded.ok()) {
        co_return Status();
    }
    const auto stranger = make_transport(/*registry=*/nullptr, Identity::kAnonymous);
    const async::Deadline deadline{.at = env_.clock.now() + kAskPatience};
    const auto store = co_await cluster::ask_for_store(stranger.get(), *recorded, deadline);
    co_await stranger->stop();
    if (!store.ok() || *store != data_.store) {
        co_return Status();
    }
    co_return Status(Code::kConflict, runs_already_text(self(), config_.id, *recorded));
}

// A node that moved may be refused for a moment, until its old connections are known to be dead.
void ClusterNode::look_for_twin(const std::vector<rpc::PeerStatus>& peers) {
    const auto refusing = std::ranges::find_if(peers, [](const rpc::PeerStatus& peer) {
        return !peer.is_connected && peer.last_failure.code() == Code::kAlreadyExists;
    });
    if ((refusing == peers.end() && copy_check_.ok()) || !exclusion_.ok()) {
        refused_as_twin_since_.reset();
        return;
    }
    const MonotonicTime now = env_.clock.now();
    refused_as_twin_since_ = refused_as_twin_since_.value_or(now);
    if (!copy_check_.ok() || now - *refused_as_twin_since_ > kTwinPatience) {
        const Status& why = copy_check_.ok() ? refusing->last_failure : copy_check_;
        exclusion_ = Status(Code::kConflict, std::string(why.message()));
        log_error("this node has stopped serving: another process runs with the same identity",
                  {{"why", exclusion_.message()}});
        kv_->exclude({Code::kUnavailable, std::string(exclusion_.message())});
    }
}

// The hold outlasts this process: later the leader may be too far ahead for the contradiction to
// show, and would replace the data here.
async::Task<void> ClusterNode::look_for_other_history() {
    const Status found = host_->check_one_history();
    if (found.ok() || !exclusion_.ok()) {
        co_return;
    }
    const std::string why =
        std::string(found.message()) +
        ". Were nodes restored from copies of different ages? This node keeps its data and does "
        "not serve. To continue with the others' data, start it with an empty data directory and "
        "--join. "
        "To continue with its own, stop all nodes and run `kvstore recover` on its data directory";
    log_error("this node has stopped serving: its history differs from the cluster's",
              {{"why", why}});
    kv_->exclude({Code::kUnavailable, why});
    static_cast<void>(co_await hold(why));
    exclude(why);
}

// Members refuse the connections of a removed node, so one that has had any was removed since.
void ClusterNode::report_removal() const {
    if (config_.on_removed && members_->is_removed()) {
        (*config_.on_removed)(has_met_member_ || worker_.is_stopping() ? Removal::kWhileRunning
                                                                       : Removal::kBeforeStart);
    }
}

void ClusterNode::exclude(const std::string& why) {
    kv_->exclude({Code::kUnavailable, why});
    exclusion_ = Status(Code::kConflict, why);
}

async::Task<Status> ClusterNode::hold(std::string why) {
    const Status held = co_await place_hold(&env_.disk, std::move(why));
    if (!held.ok()) {
        log_error("the data directory could not be put on hold; copy it before the next start",
                  {{"reason", held.to_string()}});
    }
    co_return held;
}

// ---- what it knew ----

async::Task<Status> ClusterNode::load_members() {
    if (directory_.version() > MapVersion()) {
        co_return Status();
    }
    auto read = co_await read_members(&env_.disk);
    if (read.status().code() == Code::kCorruption) {
        if (!expects_others(config_)) {
            co_return Status(
                Code::kCorruption,
                "the list of members in the data directory is damaged in both copies (" +
                    std::string(read.status().message()) +
                    "); start this node with --join ADDRESS of another one, or, if it "
                    "is alone, remove both files");
        }
        // It only helps to find the others; what counts is in the system shard.
        log_error("the list of members is damaged; rebuilding it",
                  {{"reason", read.status().to_string()}});
        co_return Status();
    }
    KVSTORE_CO_TRY(std::optional<KnownMembers> known, std::move(read));
    if (!known.has_value()) {
        co_return Status();
    }
    members_generation_ = known->generation;
    co_return directory_.update(std::move(known->rows));
}

bool ClusterNode::has_others() const {
    const auto view = directory_.view();
    if (view->metadata.nodes.empty()) {
        return founders_.size() > 1 || (founders_.empty() && expects_others(config_));
    }
    return std::ranges::any_of(view->metadata.nodes, [this](const NodeRecord& node) {
        return node.id != self() && cluster::is_member(node.state);
    });
}

void ClusterNode::reach_members() {
    const auto view = directory_.view();
    for (const NodeRecord& node : view->metadata.nodes) {
        const auto address = env::Address::parse(node.peer_address);
        if (node.id != self() && cluster::is_member(node.state) && address.ok()) {
            transport_->set_peer(node.id, *address);
        }
    }
}

async::Task<void> ClusterNode::save_members() {
    is_saving_ = true;
    while (!worker_.is_stopping()) {
        Bytes members = encode_members(*directory_.view());
        if (members == saved_members_) {
            break;
        }
        const Status saved = co_await write_members(&env_.disk, members, ++members_generation_);
        if (saved.ok()) {
            saved_members_ = std::move(members);
            continue;
        }
        log_warning("the list of members could not be saved; retrying",
                    {{"reason", saved.to_string()}});
        co_await worker_.sleep(kSavePause);
    }
    is_saving_ = false;
}

bool ClusterNode::has_noted_members() const {
    return encode_members(*directory_.view()) == saved_members_;
}

// ---- taking part ----

Status ClusterNode::listen(metrics::Registry* registry) {
    transport_ = make_transport(registry);
    Founder self;
    self.number = data_.number;
    self.name = config_.id;
    self.store = data_.store;
    meeting_ = std::make_unique<cluster::MeetingService>(std::move(self));
    if (!founders_.empty()) {
        meeting_->set_met(founders_, data_.level);
    }
    transport_->add_service(cluster::kMeetingTopic, meeting_.get());
    KVSTORE_TRY(listening_, transport_->listen(config_.peer_addr));
    if (config::is_any_interface(config_.peer_addr)) {
        log_info("advertising this address to other nodes; --advertise overrides it",
                 {{"address", advertised().to_string()}});
    }
    return {};
}

std::vector<NodeId> ClusterNode::locate(ShardId shard) const {
    const cluster::ShardRecord* const record = directory_.view()->map->find(shard);
    if (record != nullptr) {
        return record->voters;
    }
    return shard == kv::kSystemShard ? system_voters() : std::vector<NodeId>();
}

std::vector<NodeId> ClusterNode::system_voters() const {
    std::vector<NodeId> voters;
    const std::size_t count =
        cluster::effective_factor(cluster::kSystemReplicationFactor, founders_.size());
    for (std::size_t i = 0; i < std::min(count, founders_.size()); ++i) {
        voters.push_back(founders_[i].number);
    }
    return voters;
}

// Errors: kCorruption: it must be here, since no other node is known.
Status ClusterNode::check_system_shard(replication::Host& host) const {
    const bool was_made = data_.founding.empty() || data_.has_begun;
    if (!was_made || has_others() || has_system_shard(host)) {
        return {};
    }
    return {Code::kCorruption,
            "the system shard (shards/1) is missing, and no other node is known; put shards/ and "
            "wal/ back (are their volumes mounted?), or restore the data directory from a backup; "
            "if this node belongs to a cluster, start it with --join ADDRESS of another one"};
}

async::Task<Status> ClusterNode::begin(replication::Host* host) {
    KVSTORE_CO_TRY_OK(check_system_shard(*host));
    const std::vector<NodeId> voters = system_voters();
    const bool is_voter = std::ranges::find(voters, data_.number) != voters.end();
    if (data_.founding.empty() || data_.has_begun || !is_voter) {
        co_return Status();
    }
    if (!has_system_shard(*host)) {
        replication::ShardDescription description;
        description.id = kv::kSystemShard;
        description.engine = replication::EngineKind::kMemory;
        description.keyspace = "system";
        description.founders = voters;
        const auto created = co_await host->create_shard(std::move(description));
        KVSTORE_CO_TRY_OK(created.status());
    }
    data_.has_begun = true;
    co_return co_await save_identity(&env_.disk, &data_);
}

void ClusterNode::start(replication::Host& host, kv::Kv& kv, cluster::NodeFacts addresses) {
    host_ = &host;
    kv_ = &kv;
    cluster::NodeFacts mine = facts();
    mine.http_address = std::move(addresses.http_address);
    mine.grpc_address = std::move(addresses.grpc_address);
    mine.resp_address = std::move(addresses.resp_address);
    cluster::GossipListener* const listener = this;
    gossip_ = std::make_unique<cluster::Gossip>(
        env_, *transport_, self(), cluster::GossipOptions(), listener);
    members_ = std::make_unique<cluster::Members>(cluster::Members::Parts{
        .env = env_,
        .transport = *transport_,
        .directory = directory_,
        .actor = host.actor(),
        .self = self(),
        .facts = std::move(mine),
        .liveness =
            [this](NodeId node) {
                // Of whom gossip knows nothing yet, nothing is counted on and nothing given up.
                const bool is_known = node == self() || gossip_->find(node).has_value();
                return is_known ? liveness(node) : cluster::Liveness::kSuspected;
            },
        .on_excluded =
            [this](const Status& why) {
                kv_->exclude({Code::kUnavailable, std::string(why.message())});
                report_removal();
            },
        .rise = [this](Level level) { return rise(level); },
        .positions =
            [this] {
                return positions_of(*host_);
            }});
    members_->set_store(&kv.metadata());
    cluster::ControllerOptions options;
    options.factor_of = &kv::replication_factor_of;
    controller_ = std::make_unique<cluster::Controller>(
        env_, kv.metadata(), *members_, *gossip_, self(), std::move(options));
    administration_ = std::make_unique<cluster::ClusterAdministration>(
        cluster::ClusterAdministration::Parts{.env = env_,
                                              .store = kv.metadata(),
                                              .members = *members_,
                                              .gossip = *gossip_,
                                              .self = self(),
                                              .factor_of = &kv::replication_factor_of,
                                              .survey_rings = [this] {
                                                  return kv::survey_rings(kv_);
                                              }});
    // Founders reach each other before there are records.
    for (const Founder& founder : founders_) {
        if (founder.number != self() && founder.address.port != 0) {
            transport_->set_peer(founder.number, founder.address);
        }
    }
    directory_.add_listener([this](const cluster::ClusterView& view) { follow(view); });
    follow(*directory_.view());
    gossip_->start();
    members_->start();
    controller_->start();
    meeting_->set_taking_part();
    worker_.spawn(found_loop());
    worker_.spawn(find_moved_peers());
}

// Of the nodes that this one was told of when it was started.
std::vector<env::Address> ClusterNode::given_addresses() const {
    std::vector<env::Address> given;
    if (const auto listed = config::parse_initial_cluster(config_.initial_cluster); listed.ok()) {
        for (const config::NamedPeer& peer : *listed) {
            if (peer.name != config_.id) {
                given.push_back(peer.address);
            }
        }
    }
    for (const auto& listed :
         {config::parse_join(config_.join), config::parse_peers(config_.peers)}) {
        if (listed.ok()) {
            given.insert(given.end(), listed->begin(), listed->end());
        }
    }
    return given;
}

// Peers may have moved while this node was down, or cut off from whoever knows where they are.
async::Task<void> ClusterNode::find_moved_peers() {
    const std::vector<env::Address> given = given_addresses();
    const bool may_be_first =
        config_.slots || (!config_.initial_cluster.empty() && !config_.join.empty());
    if (!given.empty() && !has_others() && !may_be_first) {
        log_warning(
            "this node is a cluster of its own, so it ignores the given peers; that is expected "
            "after `kvstore recover`. To join another cluster, export the keys and use a new data "
            "directory");
    }
    Duration pause = kPause;
    MonotonicTime next_look;
    MonotonicTime next_question;
    while (!worker_.is_stopping()) {
        co_await worker_.sleep(kPause / 4);
        const MonotonicTime now = env_.clock.now();
        if (worker_.is_stopping() || now < next_look) {
            continue;
        }
        next_look = now + 2 * kPause;
        co_await look_for_other_history();
        const std::vector<rpc::PeerStatus> peers = transport_->peers();
        look_for_twin(peers);
        has_met_member_ = has_met_member_ || is_accepted_by(peers);
        if (!exclusion_.ok()) {
            // A refused copy that went on calling would be let in while the original restarts, and
            // the original would then be refused in turn.
            co_await transport_->stop();
            co_return;
        }
        for (const PeerAddresses::Move& move : addresses_.next(peers)) {
            transport_->set_peer(move.peer, move.address);
        }
        std::vector<env::Address> unknown = PeerAddresses::worth_asking(given, peers, advertised());
        if (!unknown.empty() && now >= next_question) {
            co_await ask_who_is_at(std::move(unknown));
            next_question = env_.clock.now() + pause;
            pause = std::min(2 * pause, kAskingPauseMax);
        }
    }
}

// Who answers says in the handshake where it listens, and learns where this node does.
async::Task<void> ClusterNode::ask_who_is_at(std::vector<env::Address> addresses) {
    for (const env::Address& address : addresses) {
        if (worker_.is_stopping()) {
            break;
        }
        const async::Deadline deadline{.at = env_.clock.now() + kAskPatience};
        const auto answer =
            co_await transport_->call_address(address, cluster::kMeetingTopic, Bytes(), deadline);
        if (!answer.ok()) {
            log_debug("no member responds at any of the given addresses",
                      {{"address", address.to_string()}, {"reason", answer.status().to_string()}});
        }
    }
}

void ClusterNode::follow(const cluster::ClusterView& view) {
    if (worker_.is_stopping() || gossip_ == nullptr) {
        return;
    }
    std::vector<NodeId> members;
    for (const NodeRecord& node : view.metadata.nodes) {
        if (cluster::is_member(node.state)) {
            members.push_back(node.id);
        }
    }
    gossip_->set_members(members);
    gossip_->raise_map_version(view.rows.version);
    if (!is_saving_ && !members.empty()) {
        worker_.spawn(save_members());
    }
    if (view.level() > data_.level) {
        worker_.spawn(catch_up_with_level(view.level()));
    }
}

// Whoever leads the system shard writes the first records.
async::Task<void> ClusterNode::found_loop() {
    while (!worker_.is_stopping() && !data_.founding.empty()) {
        const bool is_founded = directory_.view()->metadata.cluster.has_value() &&
                                kv_->keyspaces().default_keyspace() != nullptr;
        if (is_founded) {
            co_await end_founding();
            break;
        }
        if (kv_->metadata().is_leader()) {
            std::vector<NodeRecord> nodes;
            for (const Founder& founder : founders_) {
                NodeRecord node;
                node.id = founder.number;
                node.name = founder.number == self() ? config_.id : founder.name;
                node.store = founder.store;
                node.peer_address = founder.number == self() ? advertised().to_string()
                                                             : founder.address.to_string();
                node.state = NodeState::kActive;
                node.protocol_version = data_.level.value();
                nodes.push_back(std::move(node));
            }
            std::vector<NodeId> voters = system_voters();
            const Status founded =
                co_await kv_->catalog().bootstrap(std::move(nodes), std::move(voters));
            if (!founded.ok()) {
                log_warning("the cluster could not be bootstrapped yet; retrying",
                            {{"reason", founded.to_string()}});
            }
        }
        co_await worker_.sleep(kPause / 4);
    }
}

// Who was away when the cluster rose, or came back with an older copy of its directory, marks it
// before it does anything else there.
async::Task<void> ClusterNode::catch_up_with_level(Level level) {
    const Status risen = co_await rise(level);
    if (!risen.ok()) {
        log_warning("cannot record the cluster version in the data directory",
                    {{"reason", risen.to_string()}});
    }
}

async::Task<Status> ClusterNode::rise(Level level) {
    co_await identity_turn_.acquire();
    const Level before = data_.level;
    Status saved;
    if (level > before) {
        data_.level = level;
        saved = co_await save_identity(&env_.disk, &data_);
        data_.level = saved.ok() ? level : before;
    }
    identity_turn_.release();
    co_return saved;
}

async::Task<void> ClusterNode::end_founding() {
    co_await identity_turn_.acquire();
    data_.founding.clear();
    const Status saved = co_await save_identity(&env_.disk, &data_);
    identity_turn_.release();
    if (!saved.ok()) {
        log_warning("cannot write the data directory's identity file",
                    {{"reason", saved.to_string()}});
    }
    // From here on the records say who is who.
    founders_.clear();
}

async::Task<void> ClusterNode::wait_founded() {
    for (int round = 1; !worker_.is_stopping() && kv_->keyspaces().default_keyspace() == nullptr;
         ++round) {
        co_await worker_.sleep(kPause / 4);
        if (round % 100 == 0) {
            log_info("waiting for the cluster metadata",
                     {{"node_number", self().value()},
                      {"help",
                       "if the others serve and this node has lost files, start it with an empty "
                       "data directory"}});
        }
    }
}

bool ClusterNode::is_usable(NodeId node) const {
    return node == self() || liveness(node) == cluster::Liveness::kAlive;
}

cluster::Liveness ClusterNode::liveness(NodeId node) const {
    const auto known =
        gossip_ != nullptr ? gossip_->find(node) : std::optional<cluster::NodeLiveness>();
    if (node == self() || !known.has_value()) {
        return cluster::Liveness::kAlive;
    }
    return liveness_of(*known);
}

void ClusterNode::on_node_state(NodeId node, const cluster::NodeLiveness& liveness) {
    if (liveness_of(liveness) == cluster::Liveness::kDead && host_ != nullptr) {
        log_warning("a node does not respond, and is considered dead",
                    {{"node_number", node.value()}});
    }
}

void ClusterNode::on_map_version(MapVersion version, NodeId from) {
    if (members_ != nullptr && !worker_.is_stopping()) {
        members_->on_map_version(version, from);
    }
}

Status ClusterNode::standing() const {
    if (!exclusion_.ok()) {
        return exclusion_;
    }
    return members_ != nullptr ? members_->standing() : Status();
}

// The shards that this node leads and somebody else could.
std::vector<cluster::LedShard> ClusterNode::led_with_others() const {
    std::vector<cluster::LedShard> led = host_->actor().led_shards();
    std::erase_if(led, [this](const cluster::LedShard& shard) {
        return std::ranges::none_of(
            shard.voters, [this](NodeId voter) { return voter != self() && is_usable(voter); });
    });
    return led;
}

void ClusterNode::expect_stop() {
    if (members_ != nullptr) {
        members_->expect_stop();
    }
}

async::Task<void> ClusterNode::give_leaders_away() {
    if (host_ == nullptr) {
        co_return;
    }
    administration_->stop_waiting();
    const async::Deadline deadline{.at = env_.clock.now() + kHandOverPatience};
    for (const cluster::LedShard& shard : led_with_others()) {
        const auto heir = std::ranges::find_if(
            shard.voters, [this](NodeId voter) { return voter != self() && is_usable(voter); });
        const Status begun = co_await host_->actor().act(
            cluster::ActionKind::kTransferLeader, shard.id, *heir, deadline);
        if (!begun.ok()) {
            log_warning("a shard's leadership could not be handed over",
                        {{"shard", shard.id.value()}, {"reason", begun.to_string()}});
        }
    }
    while (!led_with_others().empty() && !deadline.has_passed(env_.clock.now())) {
        co_await env_.clock.sleep(kPause / 20);
    }
}

async::Task<void> ClusterNode::stop_cluster() {
    worker_.request_stop();
    if (gossip_ != nullptr) {
        gossip_->leave();
    }
    if (controller_ != nullptr) {
        co_await controller_->stop();
    }
    if (members_ != nullptr) {
        co_await members_->stop();
    }
    co_await worker_.stop();
}

async::Task<void> ClusterNode::stop_transport() {
    if (transport_ != nullptr) {
        co_await transport_->stop();
    }
    if (gossip_ != nullptr) {
        gossip_->stop();
    }
    // A contradiction may have been found since the last periodic look.
    if (host_ != nullptr && kv_ != nullptr) {
        co_await look_for_other_history();
    }
}

}  // namespace kvstore::server
