// Backups, and the files of a node. BackupService checks the permissions.
#include <chrono>
#include <optional>

#include "admin/backup_service.h"
#include "admin/internal/families.h"
#include "admin/operations/impact.h"
#include "base/parse.h"
#include "http/problem.h"

namespace kvstore::admin {
namespace {

using Kind = backup::BackupRequest::Kind;
using Needs = BackupService::Needs;

BackupService backups_of(const Call& call) {
    return {call.services().access, &call.services(), call.context()};
}

backup::RepositoryLocation location_of(const Fields& fields, std::string_view url_name) {
    return {.url = fields.text(url_name),
            .key = fields.text("key"),
            .recovery_key = fields.text("recovery_key")};
}

Result<backup::BackupRequest> read_backup_request(Kind kind,
                                                  const Fields& fields,
                                                  std::uint64_t now_ms) {
    KVSTORE_TRY(const std::uint64_t time_ms,
                fields.time_ms(kind == Kind::kVerify ? "at" : "to_time", now_ms));
    backup::BackupRequest request{.kind = kind,
                                  .name = fields.text("name"),
                                  .from = location_of(fields, "from"),
                                  .time_ms = time_ms,
                                  .keyspace = fields.text("keyspace"),
                                  .as = fields.text("as"),
                                  .prefix = fields.text("prefix"),
                                  .is_incremental = fields.is_true("incremental"),
                                  .replaces = fields.is_true("replace"),
                                  .keeps_time_left = fields.is_true("keep_time_left"),
                                  .has_users = fields.is_true("with_users")};
    if (fields.is_true("users_only")) {
        if (!request.keyspace.empty()) {
            return bad_request("--users-only restores no keys; leave out --keyspace");
        }
        request.keyspace = backup::kUsersOnly;
        request.has_users = true;
    }
    if (!request.name.empty() && request.time_ms != 0) {
        return bad_request("give the name of a backup or a time, not both");
    }
    return request;
}

std::string_view state_name(backup::BackupJob::State state) {
    using enum backup::BackupJob::State;
    switch (state) {
        case kRunning: return "running";
        case kDone: return "done";
        case kFailed: return "failed";
        case kCancelled: return "cancelled";
    }
    return "unknown";
}

// Observers see it, so it has neither the prefix nor the way into a repository.
json::object job_object(const backup::BackupJob& job) {
    json::object object{{"id", std::to_string(job.id)},
                        {"kind", job_kind_name(job.request.kind)},
                        {"state", state_name(job.state)},
                        {"name", job.request.name},
                        {"keyspace", job.request.is_users_only() ? "" : job.request.keyspace},
                        {"as", job.request.as},
                        {"bytes_done", job.bytes_done},
                        {"bytes_total", job.bytes_total},
                        {"keys", job.key_count},
                        {"time_ms", job.time_ms}};
    object["notes"] = json::array(job.notes.begin(), job.notes.end());
    if (!job.trouble.ok()) {
        object["trouble"] = http::problem_object(job.trouble);
    }
    return object;
}

json::object schedule_object(const backup::BackupSchedule& schedule) {
    return {{"every", format_duration(schedule.every)}, {"keep", format_duration(schedule.keep)}};
}

json::object key_object(const std::string& recovery_key) {
    return recovery_key.empty() ? json::object() : json::object{{"recovery_key", recovery_key}};
}

Reply show_backups(Call* call) {
    KVSTORE_CO_TRY(const backup::BackupStatus status, co_await backups_of(*call).status());
    json::object body{{"url", status.url},
                      {"encrypted", status.is_encrypted},
                      {"archived_ms", status.archived_ms},
                      {"now_ms", call->services().kv.now_ms()},
                      {"gaps", status.gap_count},
                      {"trouble", status.trouble}};
    if (status.schedule) {
        body["schedule"] = schedule_object(*status.schedule);
    }
    body["jobs"] = array_of(status.jobs, job_object);
    co_return body;
}

Reply init_backups(Call* call) {
    const backup::RepositoryLocation location = location_of(call->fields(), "url");
    const std::string action = "backup init" + audited_location("", location);
    KVSTORE_CO_TRY(auto* const backups, backups_of(*call).authorize(Needs::kAlsoSecure, action));
    KVSTORE_CO_TRY(const std::string recovery_key, co_await backups->init(location));
    co_return key_object(recovery_key);
}

Reply rotate_backup_key(Call* call) {
    KVSTORE_CO_TRY(auto* const backups,
                   backups_of(*call).authorize(Needs::kAlsoSecure, "backup rotate-key"));
    KVSTORE_CO_TRY(const std::string recovery_key,
                   co_await backups->rotate_key(location_of(call->fields(), "url")));
    co_return key_object(recovery_key);
}

Reply start_backups(Call* call) {
    const backup::BackupSchedule schedule{
        .every = std::chrono::milliseconds(call->fields().duration_ms("every")),
        .keep = std::chrono::milliseconds(call->fields().duration_ms("keep"))};
    const auto given = [](const char* name, Duration span) {
        return span != Duration() ? name + format_duration(span) : "";
    };
    const std::string action =
        "backup start" + given(" --every ", schedule.every) + given(" --keep ", schedule.keep);
    KVSTORE_CO_TRY(auto* const backups, backups_of(*call).authorize(Needs::kBackup, action));
    KVSTORE_CO_TRY_OK(co_await backups->set_schedule(schedule));
    const Result<backup::BackupStatus> status = co_await backups->status();
    KVSTORE_CO_TRY_OK(status.status().with_unknown_effect());
    co_return schedule_object(status->schedule.value_or(schedule));
}

Reply stop_backups(Call* call) {
    KVSTORE_CO_TRY(auto* const backups, backups_of(*call).authorize(Needs::kBackup, "backup stop"));
    KVSTORE_CO_TRY_OK(co_await backups->set_schedule(std::nullopt));
    co_return json::object();
}

Reply list_backups(Call* call) {
    const backup::RepositoryLocation location = location_of(call->fields(), "from");
    const Needs needs = is_foreign(location) ? Needs::kAlsoSecure : Needs::kBackup;
    const std::string action = "backup list" + audited_location(" --from", location);
    KVSTORE_CO_TRY(auto* const backups, backups_of(*call).authorize(needs, action));
    KVSTORE_CO_TRY(const backup::BackupListing listing, co_await backups->list(location));
    json::object answer{{"bytes", listing.bytes},
                        {"damage", listing.damage},
                        {"now_ms", call->services().kv.now_ms()}};
    json::array& spans = answer["spans"].emplace_array();
    for (const backup::BackupListing::Span& span : listing.spans) {
        spans.push_back(json::object{{"keyspace", span.keyspace},
                                     {"from_ms", span.from_ms},
                                     {"to_ms", span.to_ms},
                                     {"bases_only", span.has_full_backups_only},
                                     {"end", span.end}});
    }
    json::array& named = answer["named"].emplace_array();
    for (const backup::BackupListing::Named& backup : listing.named) {
        named.push_back(json::object{{"name", backup.name}, {"time_ms", backup.time_ms}});
    }
    co_return answer;
}

Reply cancel_job(Call* call) {
    const std::optional<std::uint64_t> id = parse_uint64(call->fields().text("id"));
    if (!id) {
        co_return bad_request("'id' must be the ID of a job");
    }
    const std::string action = "backup cancel " + std::to_string(*id);
    KVSTORE_CO_TRY(auto* const backups, backups_of(*call).authorize(Needs::kBackup, action));
    KVSTORE_CO_TRY_OK(co_await backups->cancel(*id));
    co_return json::object();
}

template <Kind Job>
Reply begin_job(Call* call) {
    KVSTORE_CO_TRY(backup::BackupRequest request,
                   read_backup_request(Job, call->fields(), call->services().kv.now_ms()));
    json::object breaks;
    if ((Job == Kind::kRestore || Job == Kind::kLoadFile) && !request.is_users_only()) {
        breaks =
            known_breakages(*call, restore_action(request.keyspace, request.as, request.replaces));
    }
    BackupService service = backups_of(*call);
    KVSTORE_CO_TRY(const backup::BackupJob job, co_await service.begin(std::move(request)));
    co_return with_breakages(job_object(job), breaks);
}

}  // namespace

// NOLINTNEXTLINE(readability-function-size): one table
std::vector<Operation> backup_operations() {
    constexpr Field kName{"name", kText, "the name of a backup"};
    constexpr Field kFile = required({"name", kText, "the name of a file on the node"});
    constexpr Field kFrom{"from", kText, "a repository other than the cluster's own"};
    constexpr Field kKey{"key", kText, "where the repository's encryption key is"};
    constexpr Field kRecoveryKey{"recovery_key", kText, "opens the repository without that key"};
    constexpr Field kKeyspace{"keyspace", kText, "only this keyspace"};
    constexpr Field kAs{"as", kText, "another name for the keyspace"};
    constexpr Field kPrefix{"prefix", kBytes, "only keys with this prefix"};
    constexpr Field kReplace{"replace", kBool, "replace a keyspace that is in use"};
    constexpr Field kKeepTime{"keep_time_left", kBool, "restore TTLs, not expiry times"};
    // clang-format off
    return {
        {.name = "showBackups", .permission = kObserve, .handler = show_backups,
         .route = "GET /v1/admin/backup", .command = "backup status",
         .help = "Show the schedule and the latest jobs", .audits_details = true, .http = kLenient},
        {.name = "initBackups", .permission = kBackup, .handler = init_backups,
         .route = "POST /v1/admin/backup/init", .command = "backup init",
         .help = "Choose the repository",
         .fields = {required({"url", kText, "a directory, or s3://BUCKET/PREFIX"}), kKey,
                    kRecoveryKey}, .audits_details = true},
        {.name = "rotateBackupKey", .permission = kBackup, .handler = rotate_backup_key,
         .route = "POST /v1/admin/backup/rotate-key", .command = "backup rotate-key",
         .help = "Encrypt new objects with a new key", .fields = {kKey, kRecoveryKey},
         .audits_details = true},
        {.name = "startBackups", .permission = kBackup, .handler = start_backups,
         .route = "POST /v1/admin/backup/start", .command = "backup start",
         .help = "Start continuous backups",
         .fields = {span_field("every", "the time between full backups"),
                    span_field("keep", "how long backups are kept")}, .audits_details = true},
        {.name = "stopBackups", .permission = kBackup, .handler = stop_backups,
         .route = "POST /v1/admin/backup/stop", .command = "backup stop",
         .help = "Stop continuous backups", .audits_details = true},
        {.name = "listBackups", .permission = kBackup, .handler = list_backups,
         .route = "POST /v1/admin/backup/list", .command = "backup list",
         .help = "List the restore points", .fields = {kFrom, kKey, kRecoveryKey},
         .audits_details = true},
        {.name = "cancelBackupJob", .permission = kBackup, .handler = cancel_job,
         .route = "POST /v1/admin/backup/cancel", .command = "backup cancel",
         .help = "Cancel a job", .fields = {required({"id", kText, "the job's ID"})},
         .audits_details = true},
        {.name = "createBackup", .permission = kBackup, .handler = begin_job<Kind::kCreate>,
         .route = "POST /v1/admin/backup/create", .command = "backup create",
         .help = "Create a backup",
         .fields = {kName, {"incremental", kBool, "store only the changes"}},
         .audits_details = true},
        {.name = "deleteBackup", .permission = kBackup, .handler = begin_job<Kind::kDelete>,
         .route = "POST /v1/admin/backup/delete", .command = "backup delete",
         .help = "Delete a named backup", .fields = {required(kName)}, .audits_details = true},
        {.name = "verifyBackup", .permission = kBackup, .handler = begin_job<Kind::kVerify>,
         .route = "POST /v1/admin/backup/verify", .command = "backup verify",
         .help = "Check that a backup can be restored",
         .fields = {kFrom, kKey, kRecoveryKey, kName, {"at", kText, "the restore point"}},
         .audits_details = true},
        {.name = "restoreBackup", .permission = kBackup, .handler = begin_job<Kind::kRestore>,
         .route = "POST /v1/admin/backup/restore", .command = "backup restore",
         .help = "Restore a backup",
         .fields = {kFrom, kKey, kRecoveryKey, kName, kKeyspace, kAs, kPrefix, kReplace, kKeepTime,
                    {"to_time", kText, "the restore point"},
                    {"with_users", kBool, "also restore users and roles"},
                    {"users_only", kBool, "restore only users and roles"}}, .audits_details = true},
        {.name = "rewriteBackups", .permission = kBackup, .handler = begin_job<Kind::kRewrite>,
         .route = "POST /v1/admin/backup/rewrite",
         .help = "Rewrite all objects with the newest key", .audits_details = true},
        {.name = "saveToFile", .permission = kBackup, .handler = begin_job<Kind::kSaveFile>,
         .route = "POST /v1/admin/save-to-file", .command = "save-to-file",
         .help = "Save keyspaces to a file on the node", .fields = {kFile, kKeyspace},
         .audits_details = true},
        {.name = "loadFromFile", .permission = kBackup, .handler = begin_job<Kind::kLoadFile>,
         .route = "POST /v1/admin/load-from-file", .command = "load-from-file",
         .help = "Restore keyspaces from a file on the node",
         .fields = {kFile, kKeyspace, kAs, kPrefix, kReplace, kKeepTime}, .audits_details = true},
    };
    // clang-format on
}

}  // namespace kvstore::admin
