// The steps from an open cluster to a secured one, as edits of its policy.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/bytes.h"
#include "base/status.h"
#include "security/policy.h"

namespace kvstore::security {

inline constexpr std::string_view kFirstUser = "admin";

// Errors of all: kConflict: the cluster is at another stage; the message names the next step.

Status enable(Policy& policy, Bytes secret, crypto::PasswordHash first_password);
// `try_ms` 0: for good.
Status require(Policy& policy, std::uint64_t try_ms, std::uint64_t now_ms);
Status confirm(Policy& policy, std::uint64_t now_ms);
// Back to Stage::kEnabled. Never fails.
Status relax(Policy& policy);

}  // namespace kvstore::security
