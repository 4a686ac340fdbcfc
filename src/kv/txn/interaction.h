// A transaction whose client reads, thinks and writes in several steps. It holds no lock before its
// commit, which checks that everything that was read still stands.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "kv/shard/transaction_requests.h"
#include "kv/txn/ending_keys.h"
#include "kv/txn/transactions.h"

namespace kvstore::kv {

// All its reads are of one moment, and show its own writes; those have revision 0.
//
// Lifetime  Owned by its user; one call at a time, and none after an error or commit().
// Errors    kConflict: something that it read has changed; begin again. kTooLarge: more than
//           Limits::batch_items_max keys and ranges, or kBytesMax. Those of Reads::get().
class Interaction {
public:
    static constexpr std::size_t kBytesMax = 28U << 20U;

    struct Write {
        std::optional<Bytes> value;  // nullopt: deletes
        std::uint64_t ttl_ms = 0;
        std::uint64_t lease = 0;
    };

    Interaction(Transactions& transactions, KeyspaceHandle keyspace)
        : transactions_(transactions),
          core_(transactions.core()),
          reader_(transactions.reader()),
          keyspace_(std::move(keyspace)) {}

    async::Task<Result<std::vector<std::optional<OwnedRecord>>>> read(CallContext context,
                                                                      std::vector<Bytes> keys);
    // One page, forwards. The keys up to its `next` count as read, also those that are absent.
    // Its own writes and the ends of shards make it longer or shorter than `limit`, even empty.
    async::Task<Result<mvcc::ScanPage>> scan(CallContext context,
                                             Bytes from,
                                             Bytes to,
                                             std::size_t limit);
    Status write(Bytes key, Write write);
    // Errors: also those of Writes::execute().
    async::Task<Result<CommandOutcome>> commit(CallContext context);
    // To be called after a read has failed as kConflict. The change that it met may be the work of
    // an earlier attempt of the request, and one that is still under way must not commit later.
    // Returns: kConflict if the request is not done and never will be; kAlreadyExists if it is done.
    async::Task<Status> give_up(CallContext context);

    // What commit() would propose. It views this object.
    [[nodiscard]] mvcc::Command command() const;
    [[nodiscard]] std::size_t memory_bytes() const { return bytes_; }
    // How often a shard was asked to check an earlier key or range again.
    [[nodiscard]] std::size_t recheck_count() const { return recheck_count_; }

private:
    using Range = CheckUnchanged::Range;
    // What was read in one shard, all of which stood at `revision`.
    struct Seen {
        ShardHandle shard;
        Revision revision;
        std::map<Bytes, Revision> keys;
        std::vector<Range> ranges;
        EndingKeys ending;

        [[nodiscard]] bool is_affected_by(const mvcc::Change& change) const;
    };

    Status check_can_run(const Inside& inside) const;
    Status check_limits(const mvcc::Operation& operation) const {
        return transactions_.proposer().admission().check_limits(operation);
    }
    Status count(std::size_t bytes);

    async::Task<Result<Records>> read_once(const CallContext* context,
                                           const std::vector<Bytes>* keys);
    async::Task<Result<mvcc::ScanPage>> scan_once(const CallContext* context,
                                                  Bytes from,
                                                  Bytes to,
                                                  std::size_t limit);
    async::Task<Result<CommandOutcome>> commit_once(const CallContext* context);
    async::Task<Result<CommandOutcome>> commit_nothing(const CallContext* context);
    // Requires: all that was read in the shard stood at `revision`.
    Seen& seen_in(const ShardHandle& shard, Revision revision);
    enum class Look : std::uint8_t { kBeforeRead, kAfterRead };
    async::Task<Status> confirm(const CallContext* context, Look look);
    async::Task<Result<Revision>> confirm_in(const Seen* seen, Look look, async::Deadline deadline);
    async::Task<bool> is_untouched_until(const Seen* seen, Revision last, async::Deadline deadline);
    void show_own_writes(const Range& range, mvcc::ScanPage& page) const;

    Transactions& transactions_;
    CoreContext& core_;
    ShardClient& reader_;
    KeyspaceHandle keyspace_;
    std::map<ShardId, Seen> seen_;
    std::map<Bytes, Write> writes_;
    std::size_t count_ = 0;
    std::size_t bytes_ = 0;
    std::size_t scanned_bytes_ = 0;
    std::size_t recheck_count_ = 0;
};

}  // namespace kvstore::kv
