// Reads of ranges at one revision, with etcd's filters, orders and limits.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "frontend/etcd/internal/call.h"

namespace kvstore::etcd {

// The writes of a transaction so far, which its later reads must see.
struct Overlay {
    void erase(const KeyRange& range);
    [[nodiscard]] bool touches(const KeyRange& range) const;

    std::map<Bytes, kv::OwnedRecord, std::less<>> written;
    KeyRanges deleted;  // `written` goes first
};

// Errors: kFutureRevision, kCompacted.
Status check_readable(Revision revision, const kv::ReplicaStatus& status);

// Fills in the rows and the count for a request of one key, whose record is given.
Status answer_with_record(Call& call,
                          const pb::RangeRequest& request,
                          std::optional<kv::OwnedRecord> record,
                          pb::RangeResponse& response);

// The keyspace at one revision.
//
// Lifetime  The call outlives it.
// Errors    Those of Access::scan() and of Call::hold().
class Snapshot {
public:
    // At the revision that its first read finds.
    Snapshot(Call& call, kv::Consistency level) : call_(call), level_(level) {}
    // Requires: the shard has `revision`.
    Snapshot(Call& call, Revision revision)
        : call_(call), level_(kv::Consistency::kEventual), revision_(revision) {}

    [[nodiscard]] bool has_revision() const { return revision_ != Revision(); }
    // Requires: it has read.
    [[nodiscard]] Revision revision() const { return std::max(revision_, Revision(1)); }

    // Requires: it is the first read. With no keys, it only finds the revision.
    async::Task<Result<kv::Records>> read_keys(std::vector<Bytes> keys, Verb verb = Verb::kRead);
    // Sets `as_of` itself. Requires: the range is not empty.
    async::Task<Result<mvcc::ScanPage>> scan(mvcc::ScanRequest request);
    async::Task<Result<std::uint64_t>> count(KeyRange range);
    // Fills in the rows and the count. It ignores the request's revision. `overlay` may be null.
    async::Task<Status> select(const pb::RangeRequest* request,
                               const Overlay* overlay,
                               pb::RangeResponse* response);

private:
    void pin(Revision revision);

    Call& call_;
    kv::Consistency level_;
    Revision revision_;  // 0: not known yet
};

}  // namespace kvstore::etcd
