#include "admin/backup_service.h"

#include "base/time_text.h"
#include "env/on_core.h"

namespace kvstore::admin {
namespace {

using backup::BackupRequest;
using security::Verb;

std::string part(const std::string& flag, const std::string& value) {
    constexpr std::size_t kShownBytesMax = 256;
    return value.empty() ? "" : flag + " " + value.substr(0, kShownBytesMax);
}

std::string action_of(const BackupRequest& request) {
    return "backup " + std::string(job_kind_name(request.kind)) + part("", request.name) +
           audited_location(" --from", request.from) +
           (request.is_users_only() ? " --users-only" : part(" --keyspace", request.keyspace)) +
           part(" --as", request.as) + (request.prefix.empty() ? "" : " --prefix") +
           (request.replaces ? " --replace" : "") + (request.has_users ? " --with-users" : "") +
           (request.time_ms == 0 ? "" : " at " + format_time(request.time_ms));
}

// A coroutine, so that the service is not touched before the task reaches the main core.
template <typename T, typename... Arguments>
async::Task<T> call_later(backup::Service* backups,
                          async::Task<T> (backup::Service::*function)(Arguments...),
                          Arguments... arguments) {
    co_return co_await (backups->*function)(std::move(arguments)...);
}

}  // namespace

std::string_view job_kind_name(BackupRequest::Kind kind) {
    using enum BackupRequest::Kind;
    switch (kind) {
        case kCreate: return "create";
        case kDelete: return "delete";
        case kVerify: return "verify";
        case kRestore: return "restore";
        case kRewrite: return "rewrite";
        case kSaveFile: return "save-to-file";
        case kLoadFile: return "load-from-file";
    }
    return "unknown";
}

bool is_foreign(const backup::RepositoryLocation& location) {
    return !location.url.empty() || !location.key.empty() || !location.recovery_key.empty();
}

std::string audited_location(const std::string& flag, const backup::RepositoryLocation& location) {
    const std::string url = location.url.substr(0, location.url.find('?'));
    return part(flag, url.substr(url.rfind('@') + 1));
}

Result<backup::Service*> BackupService::service() const {
    if (backups_ == nullptr) {
        return Status(Code::kUnimplemented, "this node has no backup service");
    }
    return backups_;
}

// A refused call must leave no audit record that reads as if it was done.
Result<backup::Service*> BackupService::authorize(Needs needs, const std::string& action) {
    const bool lacks_secure = needs == Needs::kAlsoSecure && !has(Verb::kSecure);
    KVSTORE_TRY_OK(access_.authorizer().authorize_action(
        context_, lacks_secure ? Verb::kSecure : Verb::kBackup, action));
    return service();
}

// Grants go by a keyspace's name. So a restore under another name needs the permissions of a copy.
Status BackupService::check_other_name(BackupRequest& request) {
    if (!access_.is_guarded() || request.as.empty() || request.as == request.keyspace ||
        !has(Verb::kBackup)) {
        return {};
    }
    access::Authorizer& authorizer = access_.authorizer();
    if (request.keyspace.empty()) {
        // The source may be any keyspace, and only a grant on all of them covers the name "*".
        if (!authorizer.may_all(context_, Verb::kRead, "*") ||
            !authorizer.may_all(context_, Verb::kWrite, request.as)) {
            request.keyspace = request.as;
        }
        return {};
    }
    const security::KeyRange range{.from = request.prefix, .to = prefix_end(request.prefix)};
    Status checked = authorizer.check_range(context_, request.keyspace, Verb::kRead, range);
    if (checked.ok()) {
        checked = authorizer.check_may_write(context_, request.as, /*keys=*/{});
    }
    return checked.with_context(
        "restoring under another name needs permission to read the source and write the target");
}

async::Task<Result<backup::BackupJob>> BackupService::begin(BackupRequest request) {
    KVSTORE_CO_TRY_OK(check_other_name(request));
    const Needs needs =
        is_foreign(request.from) || request.has_users ? Needs::kAlsoSecure : Needs::kBackup;
    KVSTORE_CO_TRY(backup::Service* const backups, authorize(needs, action_of(request)));
    auto begun = call_later(backups, &backup::Service::begin, std::move(request));
    co_return co_await env::on_core(&access_.env(), env::kHomeCore, std::move(begun));
}

// Clients poll it to follow a job, so it is not audited.
async::Task<Result<backup::BackupStatus>> BackupService::status() {
    if (!has(Verb::kBackup)) {
        KVSTORE_CO_TRY_OK(
            access_.authorizer().authorize_action(context_, Verb::kObserve, "backup status"));
    }
    KVSTORE_CO_TRY(backup::Service* const backups, service());
    auto loading = call_later(backups, &backup::Service::status);
    KVSTORE_CO_TRY(backup::BackupStatus status,
                   co_await env::on_core(&access_.env(), env::kHomeCore, std::move(loading)));
    for (backup::BackupJob& job : status.jobs) {
        // The notes of such a job name users.
        if (job.request.has_users && !has(Verb::kSecure)) {
            job.notes.clear();
        }
    }
    co_return status;
}

}  // namespace kvstore::admin
