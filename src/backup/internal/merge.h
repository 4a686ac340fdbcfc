// The records that a shard had at a restore point, out of a full backup and changes.
//
// Changes are read from the newest back, then the full backup. The first row of a key decides, so
// only the fingerprints of changed keys are kept. If they become too many, half of them wait for
// another pass over the objects. Rows of an ancestor count only within the shard's range.
#pragma once

#include <array>
#include <deque>

#include <boost/unordered/unordered_flat_set.hpp>

#include "backup/internal/moment.h"
#include "base/callback.h"

namespace kvstore::backup {

// Lifetime  Within its repository.
// Runs on   The main core, one call at a time.
class Merge {
public:
    // Gets each record once, and always in the same order. It runs off the core.
    // `shard` is the place in the change stream of the shard that had the row.
    using Sink = Callback<void(const mvcc::PackedRow& row, std::uint64_t shard)>;

    Merge(Repository& repository, Seeds seeds, ShardPlan plan, std::size_t keys_max);

    [[nodiscard]] bool is_done() const { return from_ == kBuckets; }
    // Reads one more object. The last step compares the digest; no record is good before that.
    // Requires: not is_done(). Errors: kCorruption; those of the repository.
    async::Task<Status> step(Sink sink);

    // Without pages.
    [[nodiscard]] std::uint64_t key_count() const { return key_count_; }
    // Of the plan's objects, each counted once.
    [[nodiscard]] std::uint64_t bytes_read() const { return bytes_read_; }

private:
    static constexpr std::size_t kBuckets = 256;

    struct Bucket {
        boost::unordered_flat_set<Fingerprint> seen;
        std::size_t given_until = 0;  // an earlier pass gave the records of so many data objects
    };

    async::Task<Status> load_ahead();
    Status sift(ByteView packed, Sink& sink);
    // Whether the row tells the state of its key, and was not given before.
    bool decides(const mvcc::PackedRow& row, bool is_change);
    // Whether a row of an ancestor belongs to the shard, and was not deleted with a whole range.
    bool is_inherited(const mvcc::PackedRow& row,
                      const ShardPlan::Range& ancestor,
                      std::uint64_t digest);
    // Leaves the buckets from `first` on to a later pass.
    void leave_buckets(std::size_t first);

    Repository& repository_;
    Seeds seeds_;
    ShardPlan plan_;
    std::size_t keys_max_;
    std::array<Bucket, kBuckets> buckets_;
    std::size_t from_ = 0;  // the buckets of this pass
    std::size_t to_ = kBuckets;
    std::size_t seen_count_ = 0;
    std::size_t next_ = 0;                   // data object
    std::deque<Result<Bytes>> loaded_;       // from next_ on
    std::vector<ShardPlan::Range> cleared_;  // by the ancestors that this pass has read
    std::uint64_t digest_ = 0;
    // An erased row has no key, so after a split it is not known in which child's digest it counts.
    bool is_digest_known_ = true;
    std::uint64_t key_count_ = 0;
    std::uint64_t bytes_read_ = 0;
};

}  // namespace kvstore::backup
