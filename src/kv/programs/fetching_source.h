// The records of several shards, for programs that run on the client's core.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "async/fiber.h"
#include "kv/data/reads.h"
#include "kv/programs/page_prefetcher.h"
#include "mvcc/programs/page_stream.h"

namespace kvstore::kv {

using KeysByShard = std::map<ShardId, std::pair<ShardHandle, std::vector<Bytes>>>;

[[nodiscard]] KeysByShard group_by_shard(const Keyspace& keyspace, const std::vector<Bytes>& keys);

// Each read is of its own moment, so a validation must show that they fit together, unless proves()
// does. The first read of a shard is linearizable, and later ones show at least as much.
//
// Lifetime  One attempt of a batch. `context` outlives it, and has a session.
// Runs on   One core. The functions of RecordSource run on the fiber of wait_on().
class FetchingSource final : public mvcc::StreamingSource {
public:
    FetchingSource(ShardClient& reader, const CallContext& context, const Keyspace& keyspace)
        : reader_(reader), context_(context), keyspace_(keyspace) {}
    virtual ~FetchingSource() = default;

    // Reads keys that the programs are likely to ask for. Requires: they differ; it is the first read.
    async::Task<Status> fetch(Reads* reads,
                              KeyspaceHandle keyspace,
                              const std::vector<Bytes>* keys);
    void wait_on(async::Fiber& fiber) { fiber_ = &fiber; }
    // `log` logs a stage of a large copy.
    void stream_to(Callback<async::Task<Status>(const mvcc::Command* stage)> log);
    [[nodiscard]] const std::optional<mvcc::PageStream>& stream() const { return stream_; }

    [[nodiscard]] const Status& failure() const { return failure_; }
    [[nodiscard]] bool has_listed() const { return !listed_.empty(); }
    // Whether a program has read a key that was not fetched before it began.
    [[nodiscard]] bool has_fetched_late() const { return has_fetched_late_; }
    [[nodiscard]] std::uint64_t step_count() const { return steps_; }
    [[nodiscard]] bool has_passed_step_limit() const { return steps_ > step_limit; }
    [[nodiscard]] std::size_t bytes_max() const;
    // The fetched hashes with a field that expires by `date_ms`.
    [[nodiscard]] std::vector<ByteView> find_hashes_due_by(std::uint64_t date_ms) const;
    // Whether the programs have read only records of one moment, at which these conditions held.
    [[nodiscard]] bool proves(const std::vector<mvcc::KeyCondition>& conditions) const;
    // `stages` raise the revisions of their shards before `command` is applied.
    void add_conditions(const std::vector<mvcc::Command>& stages, mvcc::Command& command) const;

    storage::Lookup find(ByteView key, mvcc::Record& record) override;
    std::optional<std::vector<mvcc::ListedKey>> list(ByteView from,
                                                     ByteView to,
                                                     std::size_t count_max) override;
    std::optional<std::uint64_t> count_keys() override;
    [[nodiscard]] const mvcc::TableDefinitions* tables() const override;
    void settle_end(mvcc::Operation& operation) override;
    bool keep_running(std::uint64_t steps) override;
    bool wait_for(async::Task<void> task) override;
    mvcc::PageStream* open_stream(ByteView owner) override;
    [[nodiscard]] bool may_be_missing_since(ByteView /*key*/,
                                            Revision /*revision*/) const override {
        return are_watched_keys_missing;
    }

    std::uint64_t now_ms = 0;
    // A program stops once step_count() is higher. That is no failure().
    std::uint64_t step_limit = UINT64_MAX;
    bool are_watched_keys_missing = true;
    // Makes all reads linearizable. Others ignore locks, and judge expiry by this node's clock.
    bool confirms_each_read = false;
    // Makes fetch() read all shards at one moment, if this node has their replicas.
    bool prefers_one_moment = false;

private:
    bool succeeds(const Status& status);
    void forget_last_page();
    void keep(const ShardHandle& shard, ByteView key, std::optional<OwnedRecord> record);
    async::Task<Status> fetch_together(Reads* reads,
                                       KeyspaceHandle keyspace,
                                       const std::vector<Bytes>* keys);
    // Returns: whether `records_` has the key now.
    bool fetch_missing(ByteView key);
    async::Task<Status> fetch_late(ByteView key);
    std::optional<mvcc::ScanPage> scan(const ShardHandle& shard, const mvcc::ScanRequest& request);

    ShardClient& reader_;
    const CallContext& context_;
    const Keyspace& keyspace_;
    PagePrefetcher prefetcher_{reader_, context_, keyspace_};
    async::Fiber* fiber_ = nullptr;
    std::map<Bytes, std::optional<OwnedRecord>, std::less<>> records_;
    std::set<ShardId> confirmed_;
    std::map<ShardId, std::pair<ShardHandle, Revision>> listed_;
    std::optional<mvcc::PageStream> stream_;
    bool is_streaming_ = false;
    bool has_fetched_late_ = false;
    bool is_of_one_moment_ = true;  // all records that the programs have read
    Bytes last_page_;               // that was fetched since streaming began
    std::size_t bytes_ = 0;
    std::uint64_t steps_ = 0;
    std::uint64_t steps_at_yield_ = 0;
    Status failure_;
};

}  // namespace kvstore::kv
