// Lists of keys that are read from their shards together: with one call for each other node, and
// one visit to each other core.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "kv/forward/read_forwarder.h"
#include "kv/types/call_context.h"
#include "kv/types/keyspace.h"
#include "kv/types/outcome.h"
#include "mvcc/record.h"

namespace kvstore::kv {

class ShardClient;

// Keys of one shard, and their records at one moment.
struct KeyList {
    void set_result(Result<Records> result);
    // Requires of these three: the list was read, and `status` is ok.
    [[nodiscard]] std::optional<mvcc::Record> record(std::size_t at) const;
    [[nodiscard]] std::optional<OwnedRecord> take(std::size_t at);
    [[nodiscard]] std::size_t value_bytes() const;

    ShardHandle shard{};
    std::vector<ByteView> keys{};
    std::size_t values_bytes_max = SIZE_MAX;
    // Set by the caller. KeyLists::recheck() clears it if no key has changed since it was read.
    bool may_have_changed = false;

    Status status{};
    Revision revision{};  // at which the shard had these records
    // One of these has the records.
    std::span<const std::optional<mvcc::Record>> forwarded{};
    Records owned{};
};

// Lifetime  Outlives its tasks, as do the keys and the context. Callers are inside the gate.
// Runs on   One core.
class KeyLists {
public:
    explicit KeyLists(ShardClient& client) : client_(client) {}

    // The reference lasts until the next add().
    KeyList& add(ShardHandle shard);
    [[nodiscard]] std::span<KeyList> all() { return std::span(lists_).first(count_); }
    void clear();
    // Requires: no task is running.
    [[nodiscard]] std::size_t held_bytes() const;

    // Reads every list, waiting for locks and the disk. The caller updates its session.
    // Each list has its own status. Requires: once after clear().
    async::Task<void> read(const CallContext* context);
    // A second, linearizable look at the lists that may have changed. It can also fail a list.
    async::Task<void> recheck(async::Deadline deadline);

private:
    ShardClient& client_;
    std::vector<KeyList> lists_;  // those from count_ on only keep their buffers
    std::size_t count_ = 0;
    ForwardedReads first_look_;
    ForwardedReads second_look_;
    std::vector<KeyList*> remote_;  // by their number in the current look
};

}  // namespace kvstore::kv
