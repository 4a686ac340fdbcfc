#include "backup/service.h"

#include <algorithm>
#include <utility>

#include "backup/internal/requests.h"
#include "backup/internal/runner.h"
#include "base/log.h"
#include "kv/catalog/restores.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::backup {
namespace {

constexpr Duration kRequestTimeout = std::chrono::seconds(3);
constexpr Duration kBetweenDuties = std::chrono::milliseconds(100);
constexpr Duration kBetweenTidyings = std::chrono::milliseconds(500);
constexpr Duration kAfterFailedArchiver = std::chrono::seconds(5);
constexpr const char* kBackupIsBehind = "the backup is behind";

// It has no timer until the cluster has a backup catalog.
class NodeService final : public Service {
public:
    explicit NodeService(const Parts& parts)
        : kv_(parts.kv),
          policy_sync_(parts.policy_sync),
          is_node_encrypted_(parts.is_node_encrypted),
          backup_catalog_(parts.kv, parts.provider, parts.settings),
          steps_(kv_.env(), kRequestTimeout),
          archived_(parts.registry.add_gauge("kvstore_backup_last_success_seconds",
                                             "Unix time up to which every keyspace can be "
                                             "restored; 0 if there is no restore point.")),
          scheduled_(parts.registry.add_gauge("kvstore_backup_scheduled",
                                              "1 while continuous backups are enabled.")),
          damaged_(parts.registry.add_gauge(
              "kvstore_backup_damaged",
              "1 from when corruption is found until a full verification finds none.")),
          unremoved_(parts.registry.add_gauge(
              "kvstore_backup_unremoved_objects",
              "Expired objects that the store refuses to remove; 0 unless this node archives.")),
          gaps_(parts.registry.add_counter(
              "kvstore_backup_gaps_total",
              "Gaps in the change stream that required a new full backup.")) {
        kv_.directory().add_listener(
            [self = std::weak_ptr(self_)](const cluster::ClusterView& /*view*/) {
                if (const auto alive = self.lock()) {
                    (*alive)->wake();
                }
            });
        wake();
    }

    async::Task<void> stop() override {
        self_.reset();
        if (runner_ != nullptr) {
            runner_->stop();
        }
        if (archiver_ != nullptr) {
            archiver_->stop();
        }
        co_await worker_.stop();
    }

    async::Task<Result<std::string>> init(RepositoryLocation location) override {
        return inside(requests_.init(std::move(location), is_node_encrypted_));
    }
    async::Task<Result<std::string>> rotate_key(RepositoryLocation location) override {
        return inside(requests_.rotate_keys(std::move(location)));
    }
    async::Task<Status> set_schedule(std::optional<BackupSchedule> schedule) override {
        return inside(requests_.change_schedule(schedule));
    }
    async::Task<Result<BackupStatus>> status() override {
        Result<BackupStatus> status = co_await inside(requests_.load_status());
        if (status.ok() && archiver_ != nullptr && !unsaved_trouble_.empty()) {
            status->trouble =
                unsaved_trouble_ + (status->trouble.empty() ? "" : "; ") + status->trouble;
        }
        co_return status;
    }
    std::vector<BackupJob> known_jobs() override {
        std::vector<BackupJob> jobs;
        for (const JobRecord& record : backup_catalog_.seen().jobs) {
            jobs.push_back(record.job);
        }
        return jobs;
    }
    async::Task<Result<BackupListing>> list(RepositoryLocation location) override {
        return inside(requests_.load_listing(std::move(location)));
    }
    async::Task<Result<BackupJob>> begin(BackupRequest request) override {
        Result<BackupJob> job = co_await inside(requests_.add_job(request));
        if (job.ok() && !request.from.recovery_key.empty()) {
            recovery_key_ = {job->id, std::move(request.from.recovery_key)};
            if (runner_ != nullptr) {
                runner_->stop();
            }
        }
        co_return job;
    }
    async::Task<Status> cancel(std::uint64_t job) override {
        return inside(requests_.cancel_job(job));
    }
    async::Task<Result<bool>> note_erasure(std::string keyspace,
                                           Bytes prefix,
                                           const kv::Position* erased) override {
        return inside(requests_.add_erasure(std::move(keyspace), std::move(prefix), erased));
    }

private:
    template <typename T>
    async::Task<T> inside(async::Task<T> request) {
        const async::GateGuard guard(worker_.gate());
        KVSTORE_CO_TRY_OK(steps_.check());
        co_return co_await std::move(request);
    }

    [[nodiscard]] bool leads() const {
        return kv_.options().cluster.directory == nullptr || kv_.metadata().is_leader();
    }

    void wake() {
        if (!is_awake_ && kv_.view()->rows.find(kBackupCatalogKey).has_value()) {
            is_awake_ = true;
            worker_.spawn(duty_loop());
        }
        // An import from etcd also replaces a keyspace, perhaps in a cluster without backups.
        const auto is_of_shelf = [](const auto& row) {
            return row.first.starts_with(kv::kShelfPrefix);
        };
        if (!is_tidying_ &&
            (is_awake_ || std::ranges::any_of(kv_.view()->rows.rows, is_of_shelf))) {
            is_tidying_ = true;
            worker_.spawn(tidy_loop());
        }
    }

    async::Task<void> duty_loop() {
        constexpr std::uint64_t kMsOfASecond = 1'000;
        for (;;) {
            const bool goes_on = co_await worker_.sleep(kBetweenDuties);
            if (!goes_on) {
                co_return;
            }
            steer_archiver(backup_catalog_.seen());
            steer_runner(backup_catalog_.seen());
            const BackupCatalogRow& row = backup_catalog_.seen();
            archived_.set(static_cast<std::int64_t>(row.archived_ms / kMsOfASecond));
            damaged_.set(row.damage.empty() ? 0 : 1);
            unremoved_.set(archiver_ != nullptr
                               ? static_cast<std::int64_t>(archiver_->retention().unremoved().count)
                               : 0);
            scheduled_.set(row.schedule ? 1 : 0);
            const std::uint64_t known =
                std::exchange(gap_count_, row.gap_count).value_or(row.gap_count);
            gaps_.add(row.gap_count - std::min(known, row.gap_count));
        }
    }

    void steer_archiver(const BackupCatalogRow& row) {
        const bool has_job =
            row.running() != nullptr && needs_archiver(row.running()->job.request.kind);
        const bool is_wanted = leads() && (row.follows() || has_job || !row.erasures.empty());
        const ArchivePlan plan{.follows = row.follows(), .schedule = row.schedule};
        if (archiver_ != nullptr) {
            if (!is_wanted || encode_fields(plan) != encode_fields(archiver_->archive().plan()) ||
                (archiver_->archive().term() != 0 && row.term > archiver_->archive().term())) {
                archiver_->stop();
            }
        } else if (is_wanted && (has_job || kv_.env().clock.now() >= archive_again_at_)) {
            archiver_ = std::make_shared<Archiver>(backup_catalog_, plan);
            worker_.spawn(run_archiver());
        }
    }

    void steer_runner(const BackupCatalogRow& row) {
        const JobRecord* const job = row.running();
        const bool is_ours =
            job != nullptr && (job->node != NodeId() ? job->node == kv_.self() : leads());
        if (job == nullptr && !row.jobs.empty() && row.jobs[0].job.id >= recovery_key_.first) {
            recovery_key_ = {};
        }
        if (runner_ != nullptr) {
            if (!is_ours || job->job.id != runner_->job()) {
                runner_->stop();
            }
            return;
        }
        const bool uses_archiver = is_ours && needs_archiver(job->job.request.kind);
        if (is_ours && (!uses_archiver || archiver_ != nullptr)) {
            runner_ = std::make_unique<Runner>(
                backup_catalog_,
                policy_sync_,
                uses_archiver ? archiver_ : nullptr,
                job->job.id,
                recovery_key_.first == job->job.id ? recovery_key_.second : "");
            worker_.spawn(run_runner());
        }
    }

    async::Task<void> run_archiver() {
        co_await archiver_->run();
        const Status failure = archiver_->archive().failure();
        if (!failure.ok() && failure.code() != Code::kLocked) {
            archive_again_at_ = kv_.env().clock.now() + kAfterFailedArchiver;
            co_await tell_trouble(kBackupIsBehind, failure);
        }
        archiver_.reset();
    }

    async::Task<void> run_runner() {
        co_await runner_->run();
        runner_.reset();
    }

    // The archiver takes it back with its next good round.
    async::Task<void> tell_trouble(const char* event, Status trouble) {
        if (trouble.ok() || backup_catalog_.seen().trouble == trouble.message()) {
            unsaved_trouble_.clear();
            co_return;
        }
        if (unsaved_trouble_ != trouble.message()) {
            log_warning(event, {{"reason", trouble.to_string()}});
        }
        BackupCatalog::Edit note = [&trouble](BackupCatalogRow& row) {
            row.trouble = trouble.message();
            return Status();
        };
        const Status saved = co_await backup_catalog_.edit(&steps_, std::move(note));
        unsaved_trouble_ = saved.ok() ? "" : trouble.message();
    }

    async::Task<void> tell_archiver_trouble() {
        if (const Status lag = archiver_->archive().trouble(); !lag.ok()) {
            co_await tell_trouble(kBackupIsBehind, lag);
        } else {
            const Status left = backup_catalog_.seen().schedule
                                    ? archiver_->archive().retention_trouble()
                                    : Status();
            co_await tell_trouble("expired backups are not being removed", left);
        }
    }

    // Whatever fails here is tried at the next look.
    async::Task<void> tidy_loop() {
        for (;;) {
            const bool goes_on = co_await worker_.sleep(kBetweenTidyings);
            if (!goes_on) {
                co_return;
            }
            const Status tended = co_await kv_.restores().tend_shelf();
            if (archiver_ != nullptr && !archiver_->archive().is_stopped()) {
                co_await tell_archiver_trouble();
            }
            if (leads() && tended.ok()) {
                co_await drop_unfinished();
            }
            if (leads() && archiver_ == nullptr && !backup_catalog_.seen().needs_history() &&
                !backup_catalog_.seen().lent.empty()) {
                static_cast<void>(co_await backup_catalog_.take_history_back(&steps_));
            }
        }
    }

    // A view that shows such a keyspace also shows its job.
    async::Task<void> drop_unfinished() {
        for (const kv::KeyspaceInfo& keyspace : kv_.keyspaces().list()) {
            const std::size_t sign = keyspace.name.find(kStagedSign);
            const JobRecord* const job = backup_catalog_.seen().running();
            if (sign == std::string::npos ||
                (job != nullptr &&
                 keyspace.name.substr(sign + kStagedSign.size()) == std::to_string(job->job.id))) {
                continue;
            }
            const kv::KeyspaceHandle goal = kv_.keyspaces().find(keyspace.name.substr(0, sign));
            if (!worker_.is_stopping() &&
                (goal == nullptr || !kv::is_shelved(*kv_.view(), goal->info().shard))) {
                static_cast<void>(co_await kv_.catalog().drop(kv::CallContext(), keyspace.name));
            }
        }
    }

    kv::Kv& kv_;
    access::PolicySync& policy_sync_;
    bool is_node_encrypted_;
    BackupCatalog backup_catalog_;
    StepRunner steps_;
    Requests requests_{backup_catalog_, steps_};
    env::Worker& worker_ = steps_.worker();
    std::shared_ptr<NodeService*> self_ = std::make_shared<NodeService*>(this);
    bool is_awake_ = false;
    bool is_tidying_ = false;

    std::shared_ptr<Archiver> archiver_;
    MonotonicTime archive_again_at_{};
    std::string unsaved_trouble_;  // the system shard refused it, for example on a full disk
    std::unique_ptr<Runner> runner_;
    std::pair<std::uint64_t, std::string> recovery_key_;  // with its job

    metrics::Gauge& archived_;
    metrics::Gauge& scheduled_;
    metrics::Gauge& damaged_;
    metrics::Gauge& unremoved_;
    metrics::Counter& gaps_;
    std::optional<std::uint64_t> gap_count_;  // at the last look
};

}  // namespace

std::unique_ptr<Service> Service::start(const Parts& parts) {
    return std::make_unique<NodeService>(parts);
}

}  // namespace kvstore::backup
