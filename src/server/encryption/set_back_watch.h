// Notices a data directory that was put back from an older copy.
//
// Such a copy is whole, so only other nodes can tell. While its shards are written, a node tells
// the system shard how far its log has come. After a start it compares.
#pragma once

#include <cstdint>

#include "async/task.h"
#include "base/fields.h"
#include "kv/kv.h"

namespace kvstore::server {

// How far a node's log has come, as the system shard has it: the row `log/<node>`.
struct LogMark {
    std::uint64_t cluster = 0;
    std::uint64_t store = 0;  // of the data directory
    Sequence sequence;

    static auto fields(auto& it) { return field_list(it.cluster, it.store, it.sequence); }
};

// Lifetime  Owned by the node's task that calls look(); `kv` outlives it.
// Runs on   The main core.
class SetBackWatch {
public:
    // `opened` has the end of the log as this start found it. A log that was lost begins again, and
    // its replicas are fenced already.
    SetBackWatch(kv::Kv& kv, LogMark opened, bool was_log_lost)
        : kv_(kv), mark_(opened), has_compared_(was_log_lost) {}

    // Every few seconds: it notes how far the log is synced.
    // Returns: true, once: the log is shorter than it was.
    async::Task<bool> look();
    // Makes the cluster take the log as it is now, so that the next start finds nothing.
    async::Task<Status> accept();

private:
    [[nodiscard]] Bytes row_key() const { return "log/" + std::to_string(kv_.self().value()); }

    kv::Kv& kv_;
    LogMark mark_;
    bool has_compared_;
    std::uint64_t applied_ = 0;  // the sum over the users' shards, at the last look
    Sequence written_;  // the end of the log when that sum last changed; `mark_` follows it
    bool is_mark_due_ = true;
};

}  // namespace kvstore::server
