// Does the cluster's running job on this node, and keeps its record up to date.
#pragma once

#include <memory>
#include <string>

#include "backup/internal/archiver.h"
#include "backup/internal/restore.h"

namespace kvstore::backup {

[[nodiscard]] constexpr bool needs_archiver(JobKind kind) {
    return kind == JobKind::kCreate || kind == JobKind::kDelete || kind == JobKind::kRewrite;
}

// Lifetime  run() has returned before it is destroyed.
// Runs on   The main core.
class Runner {
public:
    // Requires: `archiver` is set if the job needs one.
    Runner(BackupCatalog& backup_catalog,
           access::PolicySync& policy_sync,
           std::shared_ptr<Archiver> archiver,
           std::uint64_t job,
           std::string recovery_key);

    // A job that was stopped here stays running, for the next runner.
    async::Task<void> run();
    void stop() { steps_.worker().request_stop(); }
    [[nodiscard]] std::uint64_t job() const { return id_; }

private:
    async::Task<Status> claim();
    async::Task<Status> save();
    async::Task<void> save_loop();
    async::Task<Status> perform();
    async::Task<Status> use_archiver(Archiver* archiver);
    async::Task<Status> save_file();
    async::Task<Result<OpenedRepository>> open_source();
    async::Task<Result<Moment>> choose_moment(OpenedRepository* source);

    BackupCatalog& backup_catalog_;
    access::PolicySync& policy_sync_;
    std::shared_ptr<Archiver> archiver_;
    std::uint64_t id_;
    std::string recovery_key_;
    StepRunner steps_;
    JobRecord record_;
};

}  // namespace kvstore::backup
