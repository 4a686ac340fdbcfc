#include "backup/internal/runner.h"

#include <algorithm>
#include <utility>

#include "backup/internal/copies.h"
#include "backup/internal/verify.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/time_text.h"

namespace kvstore::backup {
namespace {

constexpr Duration kJobStepTimeout = std::chrono::minutes(5);
constexpr Duration kBetweenSaves = std::chrono::seconds(1);
// A restore point that is further from the wanted time is pointed out.
constexpr std::uint64_t kNearEnoughMs = 2'000;

Status not_ours_status() {
    return {Code::kConflict, "the job has finished, or another node is running it"};
}

bool verifies_everything(const BackupRequest& request) {
    return request.kind == JobKind::kVerify && request.name.empty() && request.time_ms == 0;
}

// Tells the archiver and the operator what a job has learned of the cluster's own repository.
void note_findings(BackupCatalogRow& row, const BackupJob& job) {
    const BackupRequest& request = job.request;
    if (request.kind >= JobKind::kSaveFile ||
        (!request.from.url.empty() && request.from.url != row.url)) {
        return;
    }
    if (job.state == JobState::kFailed && job.trouble.code() == Code::kCorruption) {
        row.damage = "job " + std::to_string(job.id) + " found damage";
        ++row.damage_count;
    } else if (job.state == JobState::kDone && verifies_everything(request)) {
        row.damage.clear();
    }
}

}  // namespace

Runner::Runner(BackupCatalog& backup_catalog,
               access::PolicySync& policy_sync,
               std::shared_ptr<Archiver> archiver,
               std::uint64_t job,
               std::string recovery_key)
    : backup_catalog_(backup_catalog),
      policy_sync_(policy_sync),
      archiver_(std::move(archiver)),
      id_(job),
      recovery_key_(std::move(recovery_key)),
      steps_(backup_catalog.kv().env(), kJobStepTimeout) {}

async::Task<Status> Runner::claim() {
    return backup_catalog_.edit(&steps_, [this](BackupCatalogRow& row) {
        if (row.running() == nullptr || row.running()->job.id != id_) {
            return not_ours_status();
        }
        ++row.jobs[0].claim;
        record_ = row.jobs[0];
        record_.job.trouble = {};
        return Status();
    });
}

async::Task<Status> Runner::save() {
    BackupCatalog::Edit store = [this](BackupCatalogRow& row) {
        if (row.running() == nullptr || row.running()->job.id != id_ ||
            row.running()->claim != record_.claim) {
            return not_ours_status();
        }
        row.jobs[0] = record_;
        row.restored_revision = std::max(row.restored_revision, record_.restore.first_revision);
        note_findings(row, record_.job);
        BackupJob& job = row.jobs[0].job;
        job.bytes_total = job.bytes_total != 0 ? std::max(job.bytes_total, job.bytes_done) : 0;
        if (job.state == JobState::kRunning && job.trouble.ok()) {
            job.trouble = archiver_ != nullptr ? archiver_->archive().trouble() : steps_.trouble();
        }
        return Status();
    };
    const Status saved = co_await backup_catalog_.edit(&steps_, std::move(store));
    if (!saved.ok()) {
        steps_.worker().request_stop();
    }
    co_return saved;
}

async::Task<void> Runner::save_loop() {
    while (!steps_.worker().is_stopping()) {
        co_await steps_.worker().sleep(kBetweenSaves);
        static_cast<void>(co_await save());
    }
}

async::Task<void> Runner::run() {
    const Status claimed = co_await claim();
    if (!claimed.ok()) {
        co_return;
    }
    steps_.worker().spawn(save_loop());
    const Status outcome = co_await perform();
    if (!steps_.worker().is_stopping()) {
        BackupJob& job = record_.job;
        job.state = outcome.ok() ? JobState::kDone : JobState::kFailed;
        job.trouble = outcome;
        job.bytes_total = outcome.ok() ? job.bytes_done : job.bytes_total;
        log_info("backup job finished", {{"job", id_}, {"outcome", outcome.to_string()}});
        static_cast<void>(co_await save());
    }
    co_await steps_.worker().stop();
}

async::Task<Status> Runner::use_archiver(Archiver* archiver) {
    BackupJob* const job = &record_.job;
    job->notes.clear();
    auto step = &Archiver::create;
    step = job->request.kind == JobKind::kDelete ? &Archiver::remove_label : step;
    step = job->request.kind == JobKind::kRewrite ? &Archiver::rewrite : step;
    const Status done = co_await (archiver->*step)(&steps_, job);
    if (done.ok() || !archiver->archive().is_stopped()) {
        co_return done;
    }
    if (archiver->archive().failure().ok() ||
        archiver->archive().failure().code() == Code::kLocked) {
        steps_.worker().request_stop();
        co_return done;
    }
    co_return archiver->archive().failure();
}

async::Task<Status> Runner::save_file() {
    Archiver archiver(backup_catalog_,
                      {.follows = true,
                       .file = record_.job.request.name,
                       .keyspace = record_.job.request.keyspace});
    async::Gate running(steps_.env().scheduler);
    running.spawn(archiver.run());
    const Status done = co_await use_archiver(&archiver);
    archiver.stop();
    co_await running.close();
    KVSTORE_CO_TRY_OK(done);
    KVSTORE_CO_TRY_OK(co_await save());
    for (const cluster::NodeRecord& node : backup_catalog_.kv().view()->metadata.nodes) {
        if (node.id == backup_catalog_.kv().self()) {
            record_.job.notes.push_back("the file is in files/ of the data directory of " +
                                        node.name);
        }
    }
    co_return co_await archiver.archive().repository().store().finish();
}

// Waits for a time that has passed and is not archived yet.
async::Task<Result<OpenedRepository>> Runner::open_source() {
    const BackupRequest& request = record_.job.request;
    if (request.kind == JobKind::kLoadFile) {
        co_return co_await backup_catalog_.open_file(&steps_, request.name);
    }
    while (record_.has_recovery_key && recovery_key_.empty()) {
        record_.job.trouble = Status(
            Code::kUnavailable,
            "the node was restarted, and a recovery key is never stored; "
            "run the command again" +
                (request.time_ms != 0 ? ", with the time '" + format_time(request.time_ms) + "'"
                                      : ""));
        KVSTORE_CO_TRY_OK(co_await steps_.sleep(kJobStepTimeout));
    }
    RepositoryLocation location = request.from;
    location.recovery_key = recovery_key_;
    const MonotonicTime until = steps_.env().clock.now() +
                                longest_wait_for_original(backup_catalog_.settings()) +
                                backup_catalog_.settings().interval + std::chrono::seconds(5);
    for (;;) {
        KVSTORE_CO_TRY(OpenedRepository source, co_await backup_catalog_.open(&steps_, location));
        if (!source.is_followed || source.loaded.index.last_point.time_ms >= request.time_ms ||
            steps_.env().clock.now() > until) {
            co_return source;
        }
        KVSTORE_CO_TRY_OK(co_await steps_.sleep(kBetweenSaves));
    }
}

async::Task<Result<Moment>> Runner::choose_moment(OpenedRepository* source) {
    BackupJob& job = record_.job;
    const ArchiveIndex& index = source->loaded.index;
    MomentWish wish{.restore_point = record_.restore.restore_point,
                    .time_ms = job.request.time_ms,
                    .keyspace = job.request.is_users_only() ? "" : job.request.keyspace};
    if (wish.restore_point != RestorePointNumber()) {
        co_return co_await find_moment(source->repository.get(), &index, wish);
    }
    if (job.request.kind == JobKind::kLoadFile && !index.labels.empty()) {
        wish.restore_point = index.labels.back().restore_point.number;
    } else if (const Label* const label = index.find_label(job.request.name)) {
        wish.restore_point = label->restore_point.number;
    } else if (!job.request.name.empty()) {
        KVSTORE_CO_TRY_OK(source->loaded.passed_over);
        co_return Status(
            Code::kNotFound,
            "no backup is named '" + job.request.name + "'; see `kvstore backup list`");
    }
    KVSTORE_CO_TRY(Moment moment, co_await find_moment(source->repository.get(), &index, wish));
    if (!source->loaded.passed_over.ok()) {
        job.notes.push_back("an older index is used, since " +
                            std::string(source->loaded.passed_over.message()));
    }
    if (index.lacks_erasures) {
        job.notes.emplace_back(
            "this repository is an older copy that lacks erasures; erase those keys again");
    }
    if (wish.time_ms > moment.restore_point.time_ms + kNearEnoughMs) {
        const auto earlier = std::chrono::round<std::chrono::seconds>(
            std::chrono::milliseconds(wish.time_ms - moment.restore_point.time_ms));
        job.notes.push_back("the last restore point before the requested time is " +
                            format_duration(earlier) + " earlier");
    }
    co_return moment;
}

async::Task<Status> Runner::perform() {
    BackupJob& job = record_.job;
    if (needs_archiver(job.request.kind)) {
        co_return co_await use_archiver(archiver_.get());
    }
    if (record_.restore.restore_point == RestorePointNumber()) {
        job = {.id = job.id, .request = job.request};
    }
    if (job.request.kind == JobKind::kSaveFile) {
        co_return co_await save_file();
    }
    KVSTORE_CO_TRY(OpenedRepository source, co_await open_source());
    Verifier verifier(*source.repository, source.loaded.index, backup_catalog_.settings(), job);
    if (verifies_everything(job.request)) {
        co_return co_await verifier.verify_all(source.loaded.passed_over);
    }
    KVSTORE_CO_TRY(Moment moment, co_await choose_moment(&source));
    if (job.request.kind == JobKind::kVerify) {
        co_return co_await verifier.verify_moment(&moment);
    }
    Restore restore({.backup_catalog = backup_catalog_,
                     .policy_sync = policy_sync_,
                     .steps = steps_,
                     .source = source,
                     .record = record_,
                     .save =
                         [this] {
                             return save();
                         }},
                    std::move(moment));
    co_return co_await restore.run();
}

}  // namespace kvstore::backup
