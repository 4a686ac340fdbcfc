// Keeps a node's audit log: writes it, and anchors its end in the system shard.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "kv/kv.h"
#include "security/audit_log.h"

namespace kvstore::access {

// Lifetime  Owned by the PolicySync. No call is under way when it is destroyed.
// Runs on   The main core.
class Auditor {
public:
    Auditor(kv::Kv& kv, std::uint64_t bytes_max);

    void note(security::AuditEvent event);
    // The log's files are made by the first flush that has a line to write.
    async::Task<Status> flush();
    [[nodiscard]] Status health() const { return log_.health(); }
    // Stores the end of the log in the system shard. The first call checks whether the log has been
    // changed since the last run, and records that in the anchor.
    async::Task<Status> anchor();

    async::Task<Result<security::AuditPage>> read(security::AuditQuery query);
    // The number of the last line that is durable.
    [[nodiscard]] std::uint64_t line_count() const { return log_.end().count; }
    // Returns: how many lines it has checked. Errors: kCorruption that says what differs.
    async::Task<Result<std::uint64_t>> verify();
    // The last 128, the newest first; `clears` empties the list.
    [[nodiscard]] std::vector<security::AuditEvent> recent_refusals(bool clears);

private:
    [[nodiscard]] Bytes anchor_key() const;
    async::Task<Result<security::AuditAnchor>> read_anchor();
    async::Task<Status> anchor_exclusively();

    kv::Kv& kv_;
    security::AuditLog log_;
    bool has_lines_ = false;
    std::deque<security::AuditEvent> refusals_;
    std::optional<security::AuditAnchor> anchored_;  // nullopt: the last run's is not checked yet
    async::Semaphore anchoring_;
};

}  // namespace kvstore::access
