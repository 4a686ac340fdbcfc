// One path through a transaction: its operations as those of a command, and their responses.
//
// A command cannot read a range. So ranges, and the previous records of a range delete, are read
// afterwards from the revision before the command, with the path's earlier writes laid over them.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "frontend/etcd/internal/range.h"

namespace kvstore::etcd {

// Records by key, as one snapshot has them. Nullopt: absent.
using KnownRecords = std::map<Bytes, std::optional<kv::OwnedRecord>, std::less<>>;

// Requires: `request` has neither ignore_value nor ignore_lease, or the caller handles them.
// Errors:   kNoLease.
Result<mvcc::Operation> operation_of(const pb::PutRequest& request);
// Sets `prev_kv` if the request asked for it and there was a record.
Status answer_put(Call& call,
                  const pb::PutRequest& request,
                  kv::OperationOutcome& outcome,
                  pb::PutResponse& response);

// Lifetime  The call and the requests outlive it. It outlives the command that has its operations.
class TxnPath {
public:
    explicit TxnPath(Call& call) : call_(call) {}

    // Requires: `request` is no transaction. `response` outlives it.
    void add(const pb::RequestOp& request, pb::ResponseOp& response);
    [[nodiscard]] bool writes() const { return writes_; }

    // `known` has the keys of puts with ignore_value or ignore_lease, and outlives the operations.
    // Errors: kNoLease; kInvalidArgument: such a key is absent.
    Result<std::vector<mvcc::Operation>> plan(const KnownRecords& known);
    // Errors: kFutureRevision, kCompacted: of a read of the past. Those of Call::load_status().
    async::Task<Status> check_past_reads(Revision newest);

    // Fills in the responses. Requires: `outcome` is that of the planned operations.
    async::Task<Status> answer(kv::CommandOutcome outcome);
    // The same without a command. Requires: !writes(), and it was not planned.
    async::Task<Status> answer_reads(Revision revision);

private:
    struct Step {
        const pb::RequestOp* request = nullptr;
        pb::ResponseOp* response = nullptr;
        KeyRange range;
        std::optional<std::size_t> operation{};  // its place in the command
        bool is_read_later = false;              // a put that a kGet follows, for the overlay
    };

    [[nodiscard]] static bool reads_history(const Step& step);
    async::Task<Status> answer_range(const Step* step,
                                     kv::OperationOutcome* outcome,
                                     Snapshot* before);
    async::Task<Status> answer_delete(const Step* step,
                                      kv::OperationOutcome* outcome,
                                      Snapshot* before);

    Call& call_;
    std::vector<Step> steps_;
    bool writes_ = false;
    bool has_history_reads_ = false;
    Overlay overlay_;  // empty unless has_history_reads_
};

}  // namespace kvstore::etcd
