// A node's settings for access and audit. docs/operate/security.md explains them.
#pragma once

#include <chrono>
#include <cstdint>

#include "base/time.h"

namespace kvstore::security {

// What is refused while the audit log cannot be written.
enum class AuditFailure : std::uint8_t { kRefuseAdmin, kRefuse };

struct Settings {
    Duration policy_max_age = std::chrono::seconds(10);  // 0: rules never go stale
    bool allows_plain = false;
    bool takes_spiffe_ids = false;
    AuditFailure on_audit_failure = AuditFailure::kRefuseAdmin;
    bool audit_hashes_keys = true;
    std::uint64_t audit_bytes_max = 256U << 20U;
};

}  // namespace kvstore::security
