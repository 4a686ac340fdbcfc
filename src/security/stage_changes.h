// The steps from an open cluster to a secured one, as edits of its policy.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/bytes.h"
#include "base/status.h"
#include "security/policy.h"

namespace kvstore::security {

inline constexpr std::string_view kFirstUser = "admin";
// Redis clients that send only a password log in as this user.
inline constexpr std::string_view kDefaultUser = "default";

// Errors of all: kConflict: the cluster is at another stage; the message names the next step.

Status enable(Policy& policy, Bytes secret, crypto::PasswordHash first_password);
// `try_ms` 0: for good.
Status require(Policy& policy, std::uint64_t try_ms, std::uint64_t now_ms);
Status confirm(Policy& policy, std::uint64_t now_ms);
// Back to Stage::kEnabled. Never fails.
Status relax(Policy& policy);

// Makes `password` the only one of kDefaultUser. A new user may do what an anonymous client of an
// open cluster may, except for backups. An existing one keeps its state and its permissions.
void set_default_password(Policy& policy, crypto::PasswordHash password);

}  // namespace kvstore::security
