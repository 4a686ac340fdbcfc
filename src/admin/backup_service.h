// Starts and follows backup jobs for one caller, from any core.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "admin/services.h"

namespace kvstore::admin {

// "create", "restore", "save-to-file", ...
[[nodiscard]] std::string_view job_kind_name(backup::BackupRequest::Kind kind);
// Whether the node would use its own credentials at a location that the caller chose.
[[nodiscard]] bool is_foreign(const backup::RepositoryLocation& location);
// " FLAG URL" for the audit log, without the parts that may hold a secret; empty without a URL.
[[nodiscard]] std::string audited_location(const std::string& flag,
                                           const backup::RepositoryLocation& location);

// Admin operations and the Redis commands for files share it. Each call checks its own permissions,
// as docs/reference/permissions.md lists them.
//
// Lifetime  Outlives its calls. `access` belongs to the calling core; `services` may be null.
// Errors    Those of access::Authorizer::authorize_action() and of backup::Service.
//           kUnimplemented: the node has no backup service.
class BackupService {
public:
    enum class Needs : std::uint8_t { kBackup, kAlsoSecure };

    BackupService(access::Access& access, const Services* services, kv::CallContext context)
        : access_(access),
          backups_(services != nullptr ? services->backups : nullptr),
          context_(std::move(context)) {}

    async::Task<Result<backup::BackupJob>> begin(backup::BackupRequest request);
    async::Task<Result<backup::BackupStatus>> status();
    // Audits `action`. Returns: the service, which only the main core may call.
    Result<backup::Service*> authorize(Needs needs, const std::string& action);

private:
    [[nodiscard]] bool has(security::Verb verb) { return access_.authorizer().may(context_, verb); }
    [[nodiscard]] Result<backup::Service*> service() const;
    // May narrow the request to what the caller is allowed.
    Status check_other_name(backup::BackupRequest& request);

    access::Access& access_;
    backup::Service* backups_;
    kv::CallContext context_;
};

}  // namespace kvstore::admin
