#include "server/monitoring/etcd_metrics.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <string_view>
#include <utility>

namespace kvstore::server {
namespace {

// Shorter than the interval of pings, and than an election.
constexpr Duration kPollInterval = std::chrono::milliseconds(250);
constexpr Duration kUnusedPollInterval = std::chrono::seconds(2);

void write_gauge(metrics::TextWriter& writer,
                 std::string_view name,
                 std::string_view help,
                 std::uint64_t value) {
    writer.begin_family(name, "gauge", help);
    writer.add("", value);
}

void write_counter(metrics::TextWriter& writer,
                   std::string_view name,
                   std::string_view help,
                   double value) {
    writer.begin_family(name, "counter", help);
    writer.add("", static_cast<std::uint64_t>(value));
}

// etcd and etcdctl show the ID of a member in hexadecimal.
std::string label_of(NodeId peer) {
    std::array<char, 16> text{};
    const auto end = std::to_chars(text.data(), text.data() + text.size(), peer.value(), 16);
    return metrics::label_text({{"To", std::string(text.data(), end.ptr)}});
}

}  // namespace

EtcdMetrics::EtcdMetrics(Parts parts)
    : parts_(parts), keyspace_(parts.access), timer_(parts.kv.env().clock) {
    poll();
}

void EtcdMetrics::poll() {
    if (parts_.node.is_stopping()) {
        return;
    }
    const kv::KeyspaceHandle keyspace = keyspace_.find();
    if (keyspace != nullptr) {
        observe(keyspace->info().shard);
    }
    const Duration interval = keyspace != nullptr ? kPollInterval : kUnusedPollInterval;
    timer_.start(parts_.kv.env().clock.now() + interval, [this] { poll(); });
}

std::vector<rpc::PeerStatus> EtcdMetrics::members() const {
    std::vector<rpc::PeerStatus> peers;
    if (parts_.transport != nullptr) {
        peers = parts_.transport->peers();
    }
    std::erase_if(peers, [this](const rpc::PeerStatus& peer) {
        const cluster::NodeRecord* const node = parts_.kv.view()->metadata.find_node(peer.id);
        return node == nullptr || !cluster::is_member(node->state);
    });
    return peers;
}

void EtcdMetrics::observe(ShardId shard) {
    if (std::exchange(shard_, shard) != shard) {
        led_term_ = Term();
    }
    const replication::ReplicaStanding standing = parts_.kv.host().standing(shard);
    if (standing.leader != NodeId() && standing.term > led_term_) {
        led_term_ = standing.term;
        ++leader_change_count_;
    }
    const std::vector<rpc::PeerStatus> peers = members();
    std::erase_if(round_trips_, [&peers](const auto& entry) {
        return std::ranges::find(peers, entry.first, &rpc::PeerStatus::id) == peers.end();
    });
    for (const rpc::PeerStatus& peer : peers) {
        RoundTrips& trips = round_trips_[peer.id];
        // Two pings hardly ever take the same number of nanoseconds.
        if (peer.round_trip != Duration() &&
            std::exchange(trips.last, peer.round_trip) != peer.round_trip) {
            trips.nanoseconds.record(static_cast<std::uint64_t>(peer.round_trip.count()));
        }
    }
}

// An idle Raft group does not notice a loss, so the failure detector counts too. A node without a
// replica has only that.
bool EtcdMetrics::has_leader(ShardId shard, const replication::ShardStatistics* replica) const {
    const auto is_reachable = [judge = parts_.kv.options().cluster.judge](NodeId node) {
        return judge == nullptr || judge->is_usable(node);
    };
    const auto has_majority = [&is_reachable](const std::vector<NodeId>& voters) {
        return 2 * std::ranges::count_if(voters, is_reachable) > std::ssize(voters);
    };
    if (replica == nullptr) {
        const cluster::ShardRecord* const record = parts_.kv.view()->map->find(shard);
        return record != nullptr &&
               std::ranges::any_of(record->voters,
                                   [this](NodeId voter) { return voter != parts_.kv.self(); }) &&
               has_majority(record->voters);
    }
    return replica->leader != NodeId() && is_reachable(replica->leader) &&
           (replica->voters.empty() || has_majority(replica->voters));
}

std::string EtcdMetrics::expose() {
    std::string text;
    const kv::KeyspaceHandle keyspace = keyspace_.find();
    if (keyspace == nullptr) {
        return text;
    }
    const ShardId shard = keyspace->info().shard;
    observe(shard);
    const std::vector<replication::ShardStatistics> shards = parts_.kv.host().statistics();
    const auto found = std::ranges::find_if(shards, [shard](const auto& each) {
        return each.description.id == shard && each.health.ok();
    });
    const replication::ShardStatistics* const replica = found != shards.end() ? &*found : nullptr;
    const bool is_led = has_leader(shard, replica);

    metrics::TextWriter writer(text);
    write_gauge(writer,
                "etcd_server_has_leader",
                "1 while the etcd keyspace has a leader and a majority that this node can reach.",
                is_led ? 1 : 0);
    write_gauge(writer,
                "etcd_server_is_leader",
                "1 while this node leads the etcd keyspace.",
                is_led && replica != nullptr && replica->leader == parts_.kv.self() ? 1 : 0);
    write_counter(writer,
                  "etcd_server_proposals_failed_total",
                  "The same as kvstore_etcd_failed_writes_total.",
                  parts_.registry.value("kvstore_etcd_failed_writes_total"));
    writer.begin_family("etcd_disk_wal_fsync_duration_seconds",
                        "histogram",
                        "The same as kvstore_wal_sync_seconds.");
    writer.add_histogram("", parts_.sync_nanoseconds.snapshot(), metrics::Unit::kNanoseconds);
    if (replica != nullptr) {
        write_replica(writer, *replica);
    }
    if (!round_trips_.empty()) {
        write_peers(writer);
    }
    return text;
}

void EtcdMetrics::write_replica(metrics::TextWriter& writer,
                                const replication::ShardStatistics& replica) {
    write_counter(writer,
                  "etcd_server_leader_changes_seen_total",
                  "New leaders of the etcd keyspace that this node has seen.",
                  static_cast<double>(leader_change_count_));
    write_gauge(writer,
                "kvstore_etcd_leases",
                "Leases in this node's replica of the etcd keyspace.",
                replica.lease_count);
    const std::uint64_t bytes = std::max(replica.engine.disk_bytes, replica.engine.memory_bytes);
    write_gauge(writer,
                "etcd_mvcc_db_total_size_in_bytes",
                "Size of this node's replica of the etcd keyspace, with its history.",
                bytes);
    // The disk's size is 0 until it is measured.
    if (replica.description.engine != replication::EngineKind::kMemory &&
        parts_.registry.value("kvstore_disk_size_bytes") > 0) {
        const auto free =
            static_cast<std::uint64_t>(parts_.registry.value("kvstore_disk_free_bytes"));
        write_gauge(writer,
                    "etcd_server_quota_backend_bytes",
                    "Size at which this node's replica of the etcd keyspace would fill the disk.",
                    bytes + free - std::min(free, parts_.disk_reserve_bytes));
    }
}

void EtcdMetrics::write_peers(metrics::TextWriter& writer) {
    writer.begin_family("etcd_network_peer_round_trip_time_seconds",
                        "histogram",
                        "Time from a ping to another node to its response.");
    for (const auto& [peer, trips] : round_trips_) {
        writer.add_histogram(
            label_of(peer), trips.nanoseconds.snapshot(), metrics::Unit::kNanoseconds);
    }
    writer.begin_family("etcd_network_peer_sent_failures_total",
                        "counter",
                        "Failed attempts to connect to another node, and dropped message batches.");
    for (const rpc::PeerStatus& peer : members()) {
        writer.add(label_of(peer.id), peer.send_failure_count);
    }
    write_counter(writer,
                  "etcd_network_peer_sent_bytes_total",
                  "The same as kvstore_rpc_sent_bytes_total.",
                  parts_.registry.value("kvstore_rpc_sent_bytes_total"));
    write_counter(writer,
                  "etcd_network_peer_received_bytes_total",
                  "The same as kvstore_rpc_received_bytes_total.",
                  parts_.registry.value("kvstore_rpc_received_bytes_total"));
}

}  // namespace kvstore::server
