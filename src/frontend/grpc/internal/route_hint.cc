#include "frontend/grpc/internal/route_hint.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

#include "access/reads/shard_locator.h"
#include "base/id.h"
#include "base/text/ascii.h"

namespace kvstore::grpc {
namespace {

constexpr std::string_view kRouteField = "kvstore-route";
// Clients and proxies fail a call with large trailers. A shortened bound only misroutes some keys.
constexpr std::size_t kRouteBoundBytesMax = 256;

// HTTP/2 has only lowercase names, so the comparison can be exact.
bool has_route_field(const http::Headers& fields) {
    return std::ranges::any_of(fields,
                               [](const auto& field) { return field.first == kRouteField; });
}

std::string route_hint_text(const access::ShardLocation& location) {
    std::string voters;
    for (const NodeId voter : location.voters) {
        voters += (voters.empty() ? "" : "+") + std::to_string(voter.value());
    }
    const auto bound = [](ByteView key) {
        return hex_text(key.substr(0, kRouteBoundBytesMax));
    };
    return std::to_string(location.self.value()) + ';' + std::to_string(location.leader.value()) +
           ';' + voters + (location.has_few_shards ? ";replicas;" : ";leader;") +
           bound(location.range.from) + ';' + bound(location.range.to);
}

}  // namespace

void add_route_hint(access::Access& access,
                    const http::Request& head,
                    const kv::CallContext& context,
                    const kv::Keyspace& keyspace,
                    ByteView key) {
    if (!has_route_field(head.headers) || has_route_field(head.trailers)) {
        return;
    }
    if (const auto location = access::ShardLocator(access).locate(context, keyspace, key)) {
        head.trailers.emplace_back(kRouteField, route_hint_text(*location));
    }
}

}  // namespace kvstore::grpc
