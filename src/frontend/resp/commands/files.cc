// SAVETOFILE and LOADFROMFILE: the connection's database, and a file on its node.
#include <algorithm>
#include <chrono>
#include <utility>

#include "admin/backup_service.h"
#include "base/reason.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/hub.h"

namespace kvstore::resp {
namespace {

constexpr Duration kPollInterval = std::chrono::milliseconds(50);
constexpr Duration kSilenceMax = std::chrono::seconds(30);

// The job goes on when its client leaves.
async::Task<Status> run_job(AwaitedCall* call, backup::BackupRequest request) {
    using enum backup::BackupJob::State;
    env::Clock& clock = call->hub.env().clock;
    admin::BackupService service(call->hub.access(), call->hub.options().admin, call->context);
    KVSTORE_CO_TRY(backup::BackupJob job, co_await service.begin(std::move(request)));
    for (MonotonicTime seen = clock.now(); job.state == kRunning;) {
        if (call->session() == nullptr || clock.now() > seen + kSilenceMax) {
            co_return Status(Code::kUnavailable,
                             Effect::kUnknown,
                             "the job's status is unavailable; see `kvstore backup status`");
        }
        co_await clock.sleep(kPollInterval);
        const Result<backup::BackupStatus> status = co_await service.status();
        if (!status.ok()) {
            continue;
        }
        const auto found = std::ranges::find(status->jobs, job.id, &backup::BackupJob::id);
        if (found != status->jobs.end()) {
            job = *found;
            seen = clock.now();
        }
    }
    if (job.state == kCancelled) {
        co_return Status(Code::kConflict, "the job was cancelled");
    }
    if (job.trouble.code() == Code::kAlreadyExists && !job.request.replaces) {
        co_return Status(Code::kAlreadyExists,
                         "the database is in use; add REPLACE, or SELECT an empty one");
    }
    if (job.request.kind == backup::BackupRequest::Kind::kLoadFile &&
        job.trouble.code() == Code::kCorruption) {
        // MISCONF would tell clients that the server's own data are damaged.
        co_return Status(Code::kInvalidArgument, std::string(job.trouble.message()));
    }
    if (recover_reason(job.trouble).reason() == Reason::kNeedsCliOption) {
        co_return job.trouble.with_context("use `kvstore load-from-file`");
    }
    KVSTORE_CO_TRY_OK(job.state == kDone ? Status() : job.trouble);
    // The next command is to meet the loaded keyspace.
    (void)co_await call->hub.access().refresh_keyspaces(call->context.deadline);
    call->reply.ok();
    co_return Status();
}

async::Task<Status> save_file(AwaitedCall* call) {
    return run_job(call,
                   {.kind = backup::BackupRequest::Kind::kSaveFile,
                    .name = std::string(call->arguments()[1]),
                    .keyspace = call->keyspace->info().name});
}

async::Task<Status> load_file(AwaitedCall* call) {
    return run_job(call,
                   {.kind = backup::BackupRequest::Kind::kLoadFile,
                    .name = std::string(call->arguments()[1]),
                    .as = call->keyspace->info().name,
                    .replaces = call->arguments().size() == 3});
}

Outcome loadfromfile_command(Call& call) {
    const bool suits =
        call.size() == 2 || (call.size() == 3 && redis::equals_ignoring_case(call[2], "replace"));
    return suits ? call.await(load_file) : call.syntax_error();
}

}  // namespace

CommandRows file_commands() {
    // clang-format off
    return {
        {"loadfromfile", -2, kInstant, kAdministers | kFlagNoMulti, kNoKeys, Permission::kBackup, on_session<loadfromfile_command>,
         "7.0.0", "Restores this database from a file in the node's data directory"},
        {"savetofile", 2, kInstant, kAdministers | kFlagNoMulti, kNoKeys, Permission::kBackup, awaited<save_file>,
         "7.0.0", "Writes this database to a file in the node's data directory"},
    };
    // clang-format on
}

}  // namespace kvstore::resp
