// The audit log of one node: files audit/<number of the first line>.log.
//
// A file is only appended to. Each start, and each failed write, begins a new one, after it has cut
// a torn tail off the one before. So a file ends with the line before the next file's first.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "base/status.h"
#include "env/env.h"
#include "security/audit_chain.h"

namespace kvstore::security {

struct AuditQuery {
    std::uint64_t after = 0;
    std::string user{};  // empty: any
};

struct AuditPage {
    std::vector<std::string> lines;
    std::uint64_t next = 0;  // `after` of the next page; 0: this is the last
};

// Lifetime  No call is under way when it is destroyed.
// Runs on   One core.
class AuditLog {
public:
    static constexpr std::size_t kWaitingBytesMax = 16U << 20U;

    // The oldest files go when all have more than `bytes_max`.
    AuditLog(env::Env& env, std::uint64_t bytes_max);

    // Queues a line. Beyond kWaitingBytesMax it is lost, and a later line says how many were.
    // A change of the rules is never lost; health() keeps further ones away.
    void add(AuditEvent event);
    // Makes all that was added durable. Errors: kDiskFull, kIoError; the lines go on waiting.
    async::Task<Status> flush();
    // The error of the last flush; kOverloaded while half of the room for waiting lines is taken.
    [[nodiscard]] Status health() const;

    // Both are of what is durable. Requires: a flush has succeeded.
    [[nodiscard]] std::uint64_t first() const;
    [[nodiscard]] const AuditMark& end() const { return durable_; }

    // Returns: the lines of at most one file. Errors: kIoError.
    async::Task<Result<AuditPage>> read(AuditQuery query);
    // Checks the files against each other, against `anchor`, and against what this run has written.
    // Errors: kCorruption that names file and line; kIoError.
    async::Task<Status> verify(AuditAnchor anchor);

private:
    async::Task<Status> open();
    async::Task<Status> write_waiting();
    async::Task<Status> cut_torn_tail();
    async::Task<Status> append();
    [[nodiscard]] std::uint64_t size() const;
    async::Task<Status> trim();
    async::Task<Status> verify_file(std::uint64_t first,
                                    std::uint64_t last,
                                    const AuditMark* anchored,
                                    AuditMark* end);

    env::Env& env_;
    const std::uint64_t bytes_max_;
    async::Semaphore turn_;
    bool is_open_ = false;
    bool has_trimmed_ = false;
    bool may_be_torn_ = false;  // the last file, behind its size in `sizes_`
    Status failure_;

    std::vector<AuditEvent> waiting_;
    std::size_t waiting_bytes_ = 0;
    std::uint64_t lost_count_ = 0;
    Bytes unwritten_;  // the lines behind `durable_`, up to `end_`
    AuditMark end_;
    AuditMark durable_;

    std::map<std::uint64_t, std::uint64_t> sizes_;  // of the files, by their first lines
    std::unique_ptr<env::File> file_;               // the last of them; null: begin a new one
};

}  // namespace kvstore::security
