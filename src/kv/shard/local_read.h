// The replica on this core, as the run() of a request sees it.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "kv/shard/internal/read_place.h"
#include "kv/shard/shard_client.h"
#include "mvcc/record_reader.h"
#include "replication/local_replica.h"

namespace kvstore::kv {

// Lifetime  One attempt of ShardClient::read().
// Runs on   The shard's core. After a suspension, call check_is_here() before using the replica.
class LocalRead {
public:
    // Both may be called more than once. A ViewReader may run on any thread.
    using RowsRead = Callback<async::Task<Status>()>;
    using ViewReader = Callback<Status(storage::View* view, const mvcc::RecordReader& records)>;

    LocalRead(ShardClient& client,
              const CallContext& context,
              const ShardHandle& shard,
              const ShardCall& call)
        : client_(client), context_(context), shard_(shard), call_(call) {
        KVSTORE_ASSERT(!shard->is_far());
    }

    [[nodiscard]] ShardClient& client() const { return client_; }
    [[nodiscard]] CoreContext& core() const { return client_.core(); }
    [[nodiscard]] const CallContext& context() const { return context_; }
    [[nodiscard]] const ShardHandle& shard() const { return shard_; }
    [[nodiscard]] replication::LocalReplica& replica() const { return shard_->group(); }
    [[nodiscard]] bool is_for_peer() const { return call_.is_from_peer; }
    // The shard's time by which this read hides expired keys.
    [[nodiscard]] std::uint64_t now_ms() const {
        return hiding_time(core().env(), shard_->group(), began_);
    }

    // The revision that the response shows. The caller's session gets it if run() succeeds.
    void note_seen(Revision revision) { seen_ = revision; }
    [[nodiscard]] std::optional<Revision> seen() const { return seen_; }

    // Has passed before run(). A request that starts over calls it again, and returns its error.
    // Errors: those of find_place(); kUnavailable with needs_other_node().
    async::Task<Status> wait_until_readable();
    [[nodiscard]] bool needs_other_node() const { return needs_other_node_; }

    // For records that are looked up without a time, after this call.
    struct ExpiryCheck {
        // kMustWait: only read_view() can tell whether it, or one of its fields, has expired.
        [[nodiscard]] storage::Lookup of(const mvcc::Record& record) const;

        std::uint64_t hiding_ms = 0;
        ExpiryDoubt doubt;
    };
    [[nodiscard]] ExpiryCheck expiry_check() const;

    // Whether transactions hold locks that this read must respect.
    [[nodiscard]] bool must_check_locks() const;
    // Runs `read` until it has read the range at one moment, whatever transactions have locked.
    // Errors: those of `read`; kLocked; those of a read of the deciding shard.
    async::Task<Status> read_range(ByteView from, ByteView to, RowsRead read);
    // The same for keys in one view, whose revision is noted as seen. It waits for writes that may
    // renew an expired key. Errors: also kUnavailable, with needs_other_node() if the leader can tell.
    async::Task<Status> read_view(const std::vector<Bytes>* keys, ViewReader read);

private:
    ShardClient& client_;
    const CallContext& context_;
    const ShardHandle& shard_;
    const ShardCall& call_;
    ReadBeginning began_{};
    std::optional<Revision> seen_;
    bool needs_other_node_ = false;
};

}  // namespace kvstore::kv
