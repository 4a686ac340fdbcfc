// How a node with an empty data directory comes to belong to a cluster: it founds one, or joins.
#include <algorithm>
#include <utility>

#include "base/log.h"
#include "config/peer_list.h"
#include "http/client.h"
#include "server/members_file.h"
#include "server/node/cluster_node.h"
#include "server/planted_bugs.h"

namespace kvstore::server {
namespace {

using cluster::Founder;

constexpr Duration kJoinPause = std::chrono::milliseconds(200);
constexpr Duration kJoinTimeout = std::chrono::seconds(2);
// How long another node may hold this one's name before the start gives up: a node whose disk was
// lost has to be found dead first.
constexpr Duration kNameTimeout = std::chrono::seconds(120);

async::Task<std::vector<env::Address>> look_for_members(env::Disk* disk,
                                                        const NodeOptions* config) {
    std::string list;
    const auto find = [&] {
        list = (*config->find_members)();
    };
    co_await disk->run_blocking(find);
    auto found = config::parse_join(list);
    co_return found.ok() ? *std::move(found) : std::vector<env::Address>();
}

// Returns: the given addresses that may be ports for clients. For --join, this holds only if nodes
// of one machine are started with -addr alone, so that the user knows no port for peers.
std::vector<env::Address> addresses_to_look_up(const NodeOptions& config) {
    const auto given =
        config.join.empty() ? config::parse_peers(config.peers) : config::parse_join(config.join);
    if (!given.ok()) {
        return {};
    }
    const bool is_local_join = config.initial_cluster.empty() && !config.slots &&
                               config.given.contains("grpc.addr") &&
                               !config.given.contains("peer.addr") &&
                               std::ranges::all_of(*given, &env::Address::is_loopback);
    return config.join.empty() || is_local_join ? *given : std::vector<env::Address>();
}

// `-peers` may name the ports at which nodes serve clients. Such a node tells where peers are served.
// Returns: the addresses for peers that the first such node lists, ahead of `given`. A secured
//          cluster tells none.
async::Task<std::vector<env::Address>> look_up_peers(env::Env* env,
                                                     std::vector<env::Address> given) {
    constexpr Duration kLookupTimeout = std::chrono::seconds(2);
    constexpr std::string_view kMember = R"("peer":")";  // an address needs no escapes
    const http::ClientRequest request{.target = "/v1/cluster/members"};
    std::vector<env::Address> found;
    for (std::size_t i = 0; i < given.size() && found.empty(); ++i) {
        http::Client client(*env, given[i], {.body_bytes_max = 1U << 20U});
        const auto deadline = async::Deadline::after(env->clock.now(), kLookupTimeout);
        const auto answer = co_await client.request(request, deadline);
        std::string_view rest = answer.ok() ? std::string_view(answer->body) : "";
        for (std::size_t at = rest.find(kMember); at != ByteView::npos; at = rest.find(kMember)) {
            rest.remove_prefix(at + kMember.size());
            if (auto address = env::Address::parse(rest.substr(0, rest.find('"'))); address.ok()) {
                found.push_back(*std::move(address));
            }
        }
    }
    found.insert(found.end(), given.begin(), given.end());
    co_return found;
}

}  // namespace

async::Task<Status> ClusterNode::settle_identity() {
    if (config_.must_join) {
        co_return co_await join(given_addresses());
    }
    if (!config_.initial_cluster.empty()) {
        KVSTORE_CO_TRY(const std::vector<config::NamedPeer> founders,
                       config::parse_initial_cluster(config_.initial_cluster));
        bool joins = std::ranges::count(founders, config_.id, &config::NamedPeer::name) == 0;
        // A sole initial member that has lost its disk meets no other initial member who could tell it so.
        if (!joins && founders.size() == 1 && !config_.join.empty()) {
            joins = co_await is_cluster_running();
        }
        async::Task<Status> entry = joins ? join(given_addresses()) : found_with_others();
        co_return co_await std::move(entry);
    }
    KVSTORE_CO_TRY(std::vector<env::Address> addresses,
                   config_.join.empty() ? config::parse_peers(config_.peers)
                                        : config::parse_join(config_.join));
    co_return co_await join(std::move(addresses));
}

// A node that waits to join does not listen for peers, so any node that answers is a member.
async::Task<bool> ClusterNode::is_cluster_running() {
    const std::unique_ptr<rpc::Transport> stranger = make_transport(/*registry=*/nullptr);
    const std::vector<env::Address> addresses = given_addresses();
    bool is_running = false;
    for (std::size_t i = 0; i < addresses.size() && !is_running; ++i) {
        const async::Deadline deadline{.at = env_.clock.now() + kJoinTimeout};
        const auto answer = co_await stranger->call_address(
            addresses[i], cluster::kMeetingTopic, Bytes(), deadline);
        is_running = answer.ok() || answer.status().code() == Code::kUnauthenticated;
    }
    co_await stranger->stop();
    co_return is_running;
}

async::Task<Status> ClusterNode::found_with_others() {
    KVSTORE_CO_TRY(std::vector<config::NamedPeer> peers,
                   config::parse_initial_cluster(config_.initial_cluster));
    std::vector<Founder> founders;
    std::vector<env::Address> others;
    for (config::NamedPeer& peer : peers) {
        if (peer.name != config_.id) {
            others.push_back(peer.address);
        }
        founders.push_back({.name = std::move(peer.name), .address = std::move(peer.address)});
    }
    cluster::number_founders(founders);
    const auto self = std::ranges::find(founders, config_.id, &Founder::name);
    self->store = data_.store;
    const std::unique_ptr<rpc::Transport> stranger = make_transport(/*registry=*/nullptr);
    data_.number = self->number;
    data_.cluster_id = cluster_id_text(cluster::cluster_id_for(founders));

    transport_ = make_transport(/*registry=*/nullptr);
    meeting_ = std::make_unique<cluster::MeetingService>(*self);
    transport_->add_service(cluster::kMeetingTopic, meeting_.get());
    const auto listened = transport_->listen(config_.peer_addr);
    if (!listened.ok()) {
        co_await stranger->stop();
        co_await stop_transport();
        co_return listened.status();
    }
    const NodeId number = self->number;
    const std::vector<Founder> invited = founders;
    auto met = co_await cluster::meet(
        &env_, transport_.get(), stranger.get(), std::move(founders), number);
    co_await stranger->stop();
    if (planted_bug(bugs::kNodeFoundsAgain) && met.status().code() == Code::kConflict) {
        met = invited;
    }
    co_await stop_transport();
    transport_.reset();
    if (met.status().code() == Code::kConflict) {
        log_warning("the cluster of initial_cluster is already running; joining it as a new node",
                    {{"reason", met.status().message()}});
        data_.number = NodeId();
        data_.cluster_id = cluster_id_text(0);
        co_return co_await join(std::move(others));
    }
    KVSTORE_CO_TRY_OK(met.status());
    data_.founding = cluster::encode_founding(*met);
    data_.level = config_.bootstrap_level;
    for (const Founder& founder : *met) {
        data_.level = founder.number == number ? data_.level : std::min(data_.level, founder.level);
    }
    co_return co_await save_identity(&env_.disk, &data_);
}

async::Task<Status> ClusterNode::join(std::vector<env::Address> addresses) {
    transport_ = make_transport(/*registry=*/nullptr);
    const MonotonicTime began = env_.clock.now();
    cluster::NodeFacts mine = facts();
    mine.joins_as_learner = config_.learner;
    Result<cluster::Joined> joined(Status(Code::kUnavailable, ""));
    for (int round = 0;; ++round) {
        const async::Deadline deadline{.at = env_.clock.now() + kJoinTimeout};
        joined = co_await cluster::join_cluster(transport_.get(), addresses, mine, deadline);
        const bool is_taken = joined.status().code() == Code::kConflict;
        if (joined.ok() || (is_taken && env_.clock.now() - began > kNameTimeout) ||
            (!is_taken && joined.status().code() != Code::kUnavailable &&
             joined.status().code() != Code::kDeadlineExceeded)) {
            break;
        }
        if (round % 10 == 0) {
            log_info("waiting to join the cluster",
                     {{"reason", joined.status().message()},
                      {"help",
                       "--join expects the --peer-addr of members, and joining needs a majority of "
                       "them; /readyz on one of them shows what is missing"}});
        }
        // One that never answers must not be all that is asked.
        if (!addresses.empty()) {
            std::rotate(addresses.begin(), addresses.begin() + 1, addresses.end());
        }
        if (auto given = addresses_to_look_up(config_); round % 10 == 0 && !given.empty()) {
            addresses = co_await look_up_peers(&env_, std::move(given));
        }
        if (config_.find_members) {
            std::vector<env::Address> found = co_await look_for_members(&env_.disk, &config_);
            if (!std::ranges::is_permutation(
                    found, addresses, {}, &env::Address::to_string, &env::Address::to_string)) {
                addresses = std::move(found);
            }
        }
        co_await env_.clock.sleep(kJoinPause);
    }
    co_await stop_transport();
    transport_.reset();
    if (config_.learner && joined.status().code() == Code::kInvalidArgument) {
        co_return joined.status().with_context(
            "--learner (with older members, use `kvstore member add NAME --learner` instead)");
    }
    KVSTORE_CO_TRY_OK(joined.status());
    has_met_member_ = true;
    data_.number = joined->id;
    data_.cluster_id = cluster_id_text(joined->cluster_id);
    KVSTORE_CO_TRY_OK(directory_.update(std::move(joined->rows)));
    data_.level = directory_.view()->level();
    // Before the number: a member that knows nobody would never find the others again.
    Bytes members = encode_members(*directory_.view());
    KVSTORE_CO_TRY_OK(
        co_await write_members(&env_.disk, std::move(members), ++members_generation_));
    co_return co_await save_identity(&env_.disk, &data_);
}

}  // namespace kvstore::server
