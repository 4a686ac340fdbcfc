// The backups of one node: it serves front ends, and runs the work that is assigned to this node.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "async/task.h"
#include "backup/base/store_provider.h"
#include "backup/base/types.h"
#include "metrics/registry.h"

namespace kvstore::kv {
class Kv;
struct Position;
}  // namespace kvstore::kv

namespace kvstore::access {
class PolicySync;
}  // namespace kvstore::access

namespace kvstore::backup {

// Any node accepts any request. It does not check permissions.
//
// Lifetime  Owned by the node. stop() before the front ends, the PolicySync and the Kv stop; later
//           calls are refused.
// Runs on   The main core.
// Errors    kInvalidArgument, kConflict, kNotFound: the message says what to do. kUnimplemented: the
//           cluster is below level 2. Those of the system shard and of the repository.
class Service {
public:
    struct Parts {
        kv::Kv& kv;
        access::PolicySync& policy_sync;
        StoreProvider& provider;
        metrics::Registry& registry;
        Settings settings;
        bool is_node_encrypted = false;
    };

    [[nodiscard]] static std::unique_ptr<Service> start(const Parts& parts);
    virtual ~Service() = default;

    virtual async::Task<void> stop() = 0;

    // Makes `location` the cluster's repository. Returns: the recovery key, if one was made.
    virtual async::Task<Result<std::string>> init(RepositoryLocation location) = 0;
    // New objects get a new key, wrapped by `location.key` (empty: the same external key). A given
    // recovery key stays valid. Returns: the new recovery key, if one was made.
    virtual async::Task<Result<std::string>> rotate_key(RepositoryLocation location) = 0;
    // Starts continuous archiving, or stops it.
    virtual async::Task<Status> set_schedule(std::optional<BackupSchedule> schedule) = 0;
    virtual async::Task<Result<BackupStatus>> status() = 0;
    // The jobs of status() as this node last saw them. It needs no majority.
    [[nodiscard]] virtual std::vector<BackupJob> known_jobs() = 0;
    virtual async::Task<Result<BackupListing>> list(RepositoryLocation location) = 0;
    // Returns: the new job, or the running one if it has the same request. Follow it by status().
    virtual async::Task<Result<BackupJob>> begin(BackupRequest request) = 0;
    virtual async::Task<Status> cancel(std::uint64_t job) = 0;
    // No restore brings back what the prefix held at `erased`, which outlives the call.
    // Returns: false: the cluster has no repository.
    virtual async::Task<Result<bool>> note_erasure(std::string keyspace,
                                                   Bytes prefix,
                                                   const kv::Position* erased) = 0;
};

}  // namespace kvstore::backup
