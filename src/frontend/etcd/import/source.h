// What a migration reads through the etcd API: records, changes, leases and access rules.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include <etcd/rpc.pb.h>

#include "frontend/etcd/import/remote.h"
#include "frontend/etcd/import/snapshot_file.h"

namespace kvstore::etcd {

using Records = std::vector<mvccpb::KeyValue>;

// All records at one revision, in pages of a few MiB.
class RecordPages {
public:
    RecordPages(Remote& server, std::int64_t revision);

    // None: there are no more. Errors: those of Remote.
    async::Task<Result<Records>> next();

private:
    Remote& server_;
    etcdserverpb::RangeRequest request_;
    bool has_more_ = true;
};

// Sums up records in any order.
struct RecordSum {
    void add(const Records& records);
    [[nodiscard]] bool has_same_records(const RecordSum& other) const {
        return count == other.count && hash == other.hash;
    }

    std::uint64_t count = 0;
    std::uint64_t bytes = 0;
    std::uint64_t hash = 0;
    std::set<std::int64_t> leases;
};

// The errors of all are those of Remote.
async::Task<Result<RecordSum>> load_sum(Remote* server, std::int64_t revision);
async::Task<Result<std::int64_t>> load_revision(Remote* server);
async::Task<Result<bool>> has_puts_after(Remote* server, std::int64_t revision);
// Whole revisions behind `after`: up to `goal` at least, or a few MiB of them.
async::Task<Result<std::vector<mvccpb::Event>>> load_events(Remote* server,
                                                            std::int64_t after,
                                                            std::int64_t goal);
async::Task<Result<LeaseTtls>> load_leases(Remote* server);
async::Task<Result<SourceAccess>> load_access(Remote* server);

}  // namespace kvstore::etcd
