#include "simulation/internal/backups/backup_clients.h"

#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "base/log.h"
#include "env/on_core.h"

namespace kvstore::simulation::internal::backups {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using transactions::Desk;
using Kind = backup::BackupRequest::Kind;

constexpr const char* kArchived = "archived";
constexpr const char* kCopy = "copy";
constexpr transactions::Terms kOperatorTerms{
    .name = "a call about backups", .may_be_hasty = false, .stay = seconds(3)};

template <typename T>
async::Task<T> at_home(const Desk& desk, async::Task<T> task) {
    return env::on_core(&desk.kv->env(), env::kHomeCore, std::move(task));
}

async::Task<Result<std::string>> ask_to_init(Desk desk, std::string key) {
    const backup::RepositoryLocation location{.url = "far", .key = std::move(key)};
    co_return co_await at_home(desk, desk.member->node->backups().init(location));
}

async::Task<Result<std::string>> ask_to_rotate(Desk desk, std::string key) {
    const backup::RepositoryLocation location{.key = std::move(key)};
    co_return co_await at_home(desk, desk.member->node->backups().rotate_key(location));
}

async::Task<Result<bool>> ask_to_schedule(Desk desk,
                                          std::optional<backup::BackupSchedule> schedule) {
    KVSTORE_CO_TRY_OK(co_await at_home(desk, desk.member->node->backups().set_schedule(schedule)));
    co_return true;
}

async::Task<Result<backup::BackupJob>> ask_to_begin(Desk desk, backup::BackupRequest request) {
    auto job = co_await at_home(desk, desk.member->node->backups().begin(request));
    // Another node's clock may have reached that time.
    if (job.status().code() == Code::kInvalidArgument && request.time_ms != 0) {
        co_return Status(Code::kNotFound, std::string(job.status().message()));
    }
    co_return job;
}

async::Task<Result<backup::BackupStatus>> ask_for_status(Desk desk) {
    co_return co_await at_home(desk, desk.member->node->backups().status());
}

async::Task<Result<transactions::Values>> read_copy(Desk desk) {
    KVSTORE_CO_TRY_OK(co_await desk.kv->keyspaces().refresh(desk.context.deadline));
    desk.keyspace = desk.kv->keyspaces().find(kCopy);
    if (desk.keyspace == nullptr) {
        co_return transactions::oddity("the restored keyspace is not there");
    }
    co_return co_await transactions::scan_range(desk, transactions::KeyRange(), /*page_rows=*/0);
}

async::Task<Result<bool>> drop_shelved(kv::Kv* kv) {
    for (const kv::KeyspaceInfo& keyspace : kv->keyspaces().list()) {
        if (keyspace.name.contains("@replaced")) {
            KVSTORE_CO_TRY_OK(co_await kv->catalog().drop(kv::CallContext(), keyspace.name));
        }
    }
    co_return true;
}

async::Task<Result<bool>> drop_former_copies(Desk desk) {
    co_return co_await at_home(desk, drop_shelved(&desk.kv->home()));
}

// Repeats a call until it works.
template <typename T, typename... Args>
async::Task<T> insist_on(transactions::Caller* caller,
                         async::Task<Result<T>> (*work)(Desk, Args...),
                         std::type_identity_t<Args>... args) {
    for (;;) {
        auto reply = co_await caller->call(kOperatorTerms, work, args...);
        if (reply.result.ok()) {
            co_return *std::move(reply.result);
        }
        co_await caller->sleep(Fleet::kLookInterval);
    }
}

}  // namespace

BackupClients::BackupClients(sim::World& world, Fleet& fleet, const Plan& plan, std::uint64_t seed)
    : OwnClients(world, fleet, seed, /*shards=*/4, kArchived),
      plan_(plan),
      keyspace_(world, fleet, {transactions::plan_keyspace(kArchived, caller_.shards())}),
      store_(world, mix64(seed)),
      writers_(caller_) {
    Random& random = caller_.random();
    key_ = random.chance(1, 2) ? "key" : "";
    const backup::Settings settings{.interval = milliseconds(random.between(500, 4'000)),
                                    .object_bytes = 400U << random.below(6),
                                    .segment_bytes = 500U << random.below(6),
                                    .merge_keys_max = 12U << random.below(4)};
    for (const std::unique_ptr<Member>& member : fleet.members()) {
        member->config.backup = settings;
    }
    store_.serve(fleet);
}

void BackupClients::start() {
    keyspace_.start();
    caller_.spawn(operate());
}

async::Task<void> BackupClients::operate() {
    Random& random = caller_.random();
    static_cast<void>(co_await insist_on(&caller_, ask_to_init, key_));
    writers_.start(random.between(2, 4), !plan_.has_splits);
    const backup::BackupSchedule schedule{.every = seconds(random.between(1, 10)),
                                          .keep = seconds(random.chance(1, 4) ? 3 : 3'600)};
    static_cast<void>(co_await insist_on(&caller_, ask_to_schedule, schedule));
    co_await caller_.sleep(caller_.some(Duration(), seconds(2)));
    has_begun_ = true;
    store_.is_moody = random.chance(2, 3);
    caller_.spawn(end_writes());
    while (!caller_.is_stopping()) {
        co_await caller_.sleep(caller_.some(Duration(), seconds(2)));
        co_await do_any_job();
    }
}

// Soon after the faults, since each further second adds a restore point to check.
async::Task<void> BackupClients::end_writes() {
    co_await caller_.sleep(plan_.length);
    store_.is_moody = false;
    co_await caller_.sleep(seconds(2));
    caller_.stop();
    static_cast<void>(co_await insist_on(&caller_, ask_to_schedule, std::nullopt));
}

async::Task<backup::BackupJob> BackupClients::do_job(backup::BackupRequest request, Code excused) {
    Result<backup::BackupJob> job = Status(Code::kUnavailable, "it has not begun");
    while (!job.ok() || job->state == backup::BackupJob::State::kRunning) {
        awaited_ = "a job of kind " + std::to_string(static_cast<int>(request.kind)) + ": " +
                   (job.ok() ? job->trouble : job.status()).to_string();
        if (!job.ok()) {
            const auto begun = co_await caller_.call(kOperatorTerms, ask_to_begin, request);
            job = begun.result;
        }
        if (job.status().code() == Code::kNotFound) {
            co_return backup::BackupJob{.trouble = job.status()};
        }
        co_await caller_.sleep(Fleet::kLookInterval);
        const backup::BackupStatus status = co_await insist_on(&caller_, ask_for_status);
        for (const backup::BackupJob& known : status.jobs) {
            job = job.ok() && known.id == job->id ? known : job;
        }
    }
    const Code code = job->trouble.code();
    const bool is_full = code == Code::kDiskFull && plan_.has(FaultKind::kFullDisk);
    if (code != Code::kOk && code != excused && !is_full) {
        caller_.fail("job " + std::to_string(job->id) + " failed: " + job->trouble.to_string() +
                     (job->notes.empty() ? "" : "; " + job->notes.front()));
    }
    co_return *std::move(job);
}

async::Task<std::uint64_t> BackupClients::restore(backup::BackupRequest request,
                                                  MonotonicTime earliest) {
    request.kind = Kind::kRestore;
    request.keyspace = kArchived;
    request.as = kCopy;
    request.replaces = true;
    const backup::BackupJob job =
        co_await do_job(request, request.name.empty() ? Code::kNotFound : Code::kOk);
    if (!job.trouble.ok()) {
        co_return 0;
    }
    awaited_ = "a scan of the restored keyspace";
    const transactions::Values copy = co_await insist_on(&caller_, read_copy);
    MonotonicTime latest = caller_.stamp();
    if (!plan_.has(FaultKind::kClockJump) && !plan_.has(FaultKind::kClockFarAhead)) {
        latest += 2 * plan_.skew_max - milliseconds(to_unix_ms(caller_.wall_now()) - job.time_ms);
    }
    // A request that was given up may have begun another restore meanwhile.
    const backup::BackupStatus status = co_await insist_on(&caller_, ask_for_status);
    const std::string wrong =
        status.jobs.front().id == job.id ? writers_.judge(copy, earliest, latest) : "";
    if (!wrong.empty() || (request.time_ms != 0 && job.time_ms > request.time_ms)) {
        caller_.fail("job " + std::to_string(job.id) + " restored a wrong state: " + wrong);
    }
    log_info("simulation: restored", {{"time_ms", job.time_ms}, {"keys", copy.size()}});
    static_cast<void>(co_await caller_.call(kOperatorTerms, drop_former_copies));
    co_return job.time_ms;
}

async::Task<void> BackupClients::create_and_restore() {
    const MonotonicTime asked = caller_.stamp();
    backup::BackupRequest request{.name = "named" + std::to_string(++name_count_),
                                  .is_incremental = caller_.random().chance(1, 2)};
    const backup::BackupJob made = co_await do_job(request, Code::kAlreadyExists);
    request.is_incremental = false;
    if (made.trouble.ok()) {
        static_cast<void>(co_await restore(request, asked));
    }
    if (caller_.random().chance(1, 3)) {
        request.kind = Kind::kDelete;
        static_cast<void>(co_await do_job(request, Code::kNotFound));
    }
}

async::Task<void> BackupClients::do_any_job() {
    const std::uint64_t dice = caller_.random().below(6);
    backup::BackupRequest request;
    if (dice == 0) {
        request.kind = Kind::kVerify;
        static_cast<void>(co_await do_job(request, Code::kNotFound));
    } else if (dice == 1 && !key_.empty()) {
        static_cast<void>(co_await caller_.call(kOperatorTerms, ask_to_rotate, key_ += "+"));
        request.kind = Kind::kRewrite;
        static_cast<void>(co_await do_job(request));
    } else if (dice == 2) {
        co_await create_and_restore();
    } else {
        static_cast<void>(co_await restore(request, MonotonicTime()));
    }
}

async::Task<void> BackupClients::restore_every_cut() {
    backup::BackupRequest request;
    while (request.time_ms != UINT64_MAX) {
        const std::uint64_t point_ms = co_await restore(request, MonotonicTime());
        request.time_ms = point_ms - 1;
    }
    co_await create_and_restore();
    request = {.kind = Kind::kVerify};
    static_cast<void>(co_await do_job(request));
}

std::string BackupClients::judge() const {
    return is_idle() ? "" : "after everything was healed, the operator waits for " + awaited_;
}

}  // namespace kvstore::simulation::internal::backups
