#include "server/node/module_options.h"

#include <algorithm>

#include "config/output.h"
#include "config/setting.h"
#include "kv/types/keyspace_record.h"
#include "server/node/client_resolver.h"

namespace kvstore::server {

replication::HostOptions host_options(const NodeOptions& config, metrics::Registry& registry) {
    replication::HostOptions options;
    static_cast<replication::HostSettings&>(options) = config.host;
    options.registry = &registry;
    // One long command does not keep others out of the log.
    options.wal.buffer_bytes_max =
        std::max(options.wal.buffer_bytes_max, config.host.proposal_bytes_max);
    options.engine_memory_bytes = engine_memory_bytes(config);
    // `default` lives beside the log and the connections of a calm node, unless a test wants it away.
    if (config.connection_placement != config::Placement::kShuffle) {
        options.home_shard = ShardId(kv::kFirstUserShard);
    }
    return options;
}

http::ServerOptions http_options(const NodeOptions& config) {
    http::ServerOptions options = config.http;
    options.connections_max = config.connections_max;
    // A target names up to two keys and a cursor, each byte of them as %XX.
    options.header_bytes_max += 8 * config.kv.limits.key_bytes_max;
    options.body_timeout = config.request_timeout;
    options.client_resolver = make_client_resolver(config);
    options.header_timeout = std::min(options.header_timeout, config.request_timeout);
    return options;
}

std::size_t client_bytes_of(const NodeOptions& config) {
    if (config.client_bytes_max != 0) {
        return config.client_bytes_max;
    }
    return env::ClientBudget::default_bytes(
        config.process_usage != nullptr ? config.process_usage().limit_bytes : 0);
}

resp::Options redis_options(const NodeOptions& config) {
    resp::Options options;
    static_cast<resp::Settings&>(options) = config.resp;
    options.connections_max = config.connections_max;
    options.request_timeout = config.request_timeout;
    // One pipeline alone does not fill the room for writes under way.
    options.waiting_bytes_max =
        std::min<std::size_t>(options.waiting_bytes_max, config.host.proposal_bytes_max / 4);
    options.command_bytes_max = config.host.command_bytes_max;
    options.durability = config::show(config, "durability");
    options.node_settings = config::list_fixed_values(config);
    options.process_usage = config.process_usage;
    options.find_allocator_usage = config.find_allocator_usage;
    return options;
}

}  // namespace kvstore::server
