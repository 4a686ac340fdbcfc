#include "server/members_file.h"

#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/crc32c.h"
#include "env/twin_file.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::server {
namespace {

constexpr std::string_view kMembersFile = "members";
constexpr std::uint64_t kMembersFormat = 1;
constexpr std::size_t kMembersBytesMax = 4U << 20U;
constexpr std::string_view kSealKey = "~seal";
constexpr std::size_t kSealSize = sizeof(std::uint64_t) + sizeof(std::uint32_t);
// Of a file without a seal: an older program wrote it, after whatever stands in the copy that it
// does not know of.
constexpr std::uint64_t kUnsealed = UINT64_MAX;

// Whether a seal stands where it must: a damaged length may have hidden it in a row.
bool ends_with_seal(ByteView bytes) {
    const std::size_t size = kSealKey.size() + 1 + kSealSize;
    return bytes.size() > size && bytes.substr(bytes.size() - size).starts_with(kSealKey);
}

Result<KnownMembers> decode(ByteView bytes) {
    const Status damaged(Code::kCorruption, "the list of members is damaged");
    Decoder decoder(bytes);
    const std::uint64_t format = decoder.varint();
    KnownMembers decoded{.rows = {}, .generation = kUnsealed};
    // Older than anything that the cluster says.
    decoded.rows.version = MapVersion(1);
    const Bytes system = cluster::shard_key(kv::kSystemShard);
    while (decoder.ok() && !decoder.at_end()) {
        Bytes key(decoder.length_prefixed());
        const ByteView value = decoder.length_prefixed();
        if (key.starts_with(cluster::kNodeKeyPrefix) || key == system) {
            decoded.rows.rows.emplace_back(std::move(key), Bytes(value));
            continue;
        }
        const std::size_t covered = bytes.size() - sizeof(std::uint32_t);
        if (key != kSealKey || value.size() != kSealSize || !decoder.at_end() ||
            load_fixed<std::uint32_t>(bytes.data() + covered) != crc32c(bytes.substr(0, covered))) {
            return damaged;
        }
        decoded.generation = Decoder(value).fixed<std::uint64_t>();
    }
    if (!decoder.ok() || format != kMembersFormat ||
        (decoded.generation == kUnsealed && ends_with_seal(bytes))) {
        return damaged;
    }
    return decoded;
}

Result<std::uint64_t> judge(ByteView content) {
    KVSTORE_TRY(const KnownMembers decoded, decode(content));
    return decoded.generation;
}

// The other members, as "n2 (host:port)"; `address` gets one of them.
std::string name_others(const std::vector<cluster::NodeRecord>& nodes,
                        std::string_view self,
                        std::string& address) {
    std::string names;
    for (const cluster::NodeRecord& node : nodes) {
        if (node.name != self && cluster::is_member(node.state)) {
            names += (names.empty() ? "" : ", ") + node.name + " (" + node.peer_address + ")";
            address = address.empty() ? node.peer_address : address;
        }
    }
    return names;
}

}  // namespace

Bytes encode_members(const cluster::ClusterView& view) {
    Bytes bytes;
    put_varint(bytes, kMembersFormat);
    const Bytes system = cluster::shard_key(kv::kSystemShard);
    for (const auto& [key, value] : view.rows.rows) {
        if (key.starts_with(cluster::kNodeKeyPrefix) || key == system) {
            put_length_prefixed(bytes, key);
            put_length_prefixed(bytes, value);
        }
    }
    return bytes;
}

async::Task<Status> write_members(env::Disk* disk, Bytes members, std::uint64_t generation) {
    put_length_prefixed(members, kSealKey);
    put_varint(members, kSealSize);
    put_fixed(members, generation);
    put_fixed(members, crc32c(members));
    co_return co_await env::write_twin_file(disk, std::string(kMembersFile), std::move(members));
}

async::Task<Result<std::optional<KnownMembers>>> read_members(env::Disk* disk) {
    auto read =
        co_await env::read_twin_file(disk, std::string(kMembersFile), kMembersBytesMax, &judge);
    KVSTORE_CO_TRY(const std::optional<env::TwinFile> file, std::move(read));
    if (!file.has_value()) {
        co_return std::optional<KnownMembers>();
    }
    KVSTORE_CO_TRY(KnownMembers decoded, decode(file->content));
    decoded.generation = decoded.generation != kUnsealed ? decoded.generation : 0;
    co_return std::optional<KnownMembers>(std::move(decoded));
}

async::Task<std::string> explain_rejoining(env::Disk* disk, std::string node_id) {
    const std::string backup = "restore the directory from a backup";
    std::string address;
    std::string others;
    auto read = co_await read_members(disk);
    if (read.ok() && read->has_value()) {
        const auto view = cluster::ClusterView::build(std::move((**read).rows));
        if (view.ok()) {
            others = name_others((*view)->metadata.nodes, node_id, address);
            if (others.empty()) {
                co_return "no other node has its data; " + backup;
            }
        }
    }
    if (others.empty()) {
        co_return "if it belongs to a cluster, the other nodes have its data: start it with an "
                  "empty directory and --join ADDRESS of one of them; if it is alone, " +
            backup;
    }
    co_return "its data is also on other nodes: " + others +
        "; start it with an empty directory and --join " + address +
        ", and keep this directory until all data has been copied";
}

}  // namespace kvstore::server
