// Fills the etcd keyspace with records that keep their revisions (docs/internals/etcd.md).
//
// Like a restore, it loads a keyspace under another name, and swaps the two at the end. Nothing
// expires there meanwhile. A caller needs `backup`, and `write` on all keys of the etcd keyspace.
#pragma once

#include <vector>

#include "access/access.h"

namespace kvstore::services {

using security::Verb;

// Every step may be repeated after an error.
//
// Lifetime  One call. The Access outlives it.
// Runs on   The main core.
// Errors    Those of Authorizer and of a write. kConflict: the etcd keyspace has keys, or another
//           import has replaced this one.
class EtcdImport {
public:
    struct Row {
        ByteView key;
        mvcc::Record record;  // with a version_count of 0, the key is deleted
    };
    struct Batch {
        ShardId import;
        // The source's revision before and after it. Equal for the rows of the first copy.
        Revision from;
        Revision to;
        std::vector<Row> rows{};  // each key once
        std::vector<kv::LeaseInfo> leases{};
    };

    // `target` names the etcd keyspace.
    EtcdImport(access::Access& access, kv::CallContext context, std::string target)
        : access_(access), context_(std::move(context)), target_(std::move(target)) {}

    [[nodiscard]] static std::string staged_name_of(const std::string& target) {
        return target + kv::kAsideSign + "import";
    }

    // Drops what an earlier import has left. Returns: the number of this one.
    async::Task<Result<ShardId>> begin();
    async::Task<Status> load(const Batch* batch);
    // The etcd keyspace is then at `revision`, which is that of the last batch.
    async::Task<Status> finish(ShardId import, Revision revision);
    // Drops what an import has loaded, unless it has finished.
    async::Task<Status> cancel(ShardId import);

private:
    [[nodiscard]] std::string staged_name() const { return staged_name_of(target_); }
    Status authorize(std::string_view action);
    async::Task<Status> check_no_switch();
    async::Task<Result<kv::KeyspaceHandle>> find_empty_target();
    async::Task<Result<kv::KeyspaceHandle>> find_staged(ShardId import);

    access::Access& access_;
    kv::Kv* kv_ = nullptr;  // set by authorize()
    kv::CallContext context_;
    std::string target_;
};

}  // namespace kvstore::services
