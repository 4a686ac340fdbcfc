// What the typed gRPC methods share with the keyspace operations. Each authorizes its call.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "admin/dispatch.h"
#include "kv/quorum/ring_status.h"

namespace kvstore::admin {

// Errors: kInvalidArgument, which lists the policies.
Result<mvcc::CachePolicy> parse_eviction(std::string_view name);
Result<kv::Compression> parse_compression(std::string_view name);

// The options of a new keyspace: `options`, with what its creator has set.
[[nodiscard]] kv::KeyspaceOptions with_settings(kv::KeyspaceOptions options,
                                                const kv::KeyspaceChange& settings);

// If the catalog cannot be read, these two return what this node knows.
async::Task<std::vector<kv::KeyspaceHandle>> list_keyspaces(const Call* call);
async::Task<Result<kv::KeyspaceHandle>> find_keyspace(const Call* call, std::string name);

async::Task<Result<kv::KeyspaceHandle>> create_keyspace(const Call* call,
                                                        std::string name,
                                                        kv::KeyspaceOptions options,
                                                        std::vector<Bytes> split_at);
async::Task<Result<kv::KeyspaceHandle>> change_keyspace(const Call* call,
                                                        std::string name,
                                                        kv::KeyspaceChange change);
async::Task<Status> drop_keyspace(const Call* call, std::string name);
enum class Reshard : std::uint8_t { kSplit, kMerge };
// Waits until a shard begins at `key`, or no longer does. The call was authorized when admitted.
async::Task<Result<kv::KeyspaceHandle>> reshard(const Call* call,
                                                Reshard change,
                                                std::string name,
                                                Bytes key);
async::Task<Result<kv::RingFacts>> describe_ring(const Call* call, std::string name);
async::Task<Result<std::uint64_t>> repair_ring(const Call* call, kv::RingRepair repair);

}  // namespace kvstore::admin
