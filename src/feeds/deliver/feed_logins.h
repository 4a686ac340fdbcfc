// Whether the access rules let a webhook send, and let a feed's reader read.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "feeds/base/records.h"
#include "feeds/deliver/impact.h"
#include "security/policy.h"

namespace kvstore::feeds {

// The login with which a webhook sends. A new password does not end the webhooks of its user.
[[nodiscard]] security::Credential lasting_credential(security::Credential sender);

// Tokens are not known before they log in, so every `jwt:NAME` passes.
// Errors: kInvalidArgument: no client can log in as `reader` over HTTP or gRPC.
Status check_reader_login(const security::Policy& policy,
                          const std::string& reader,
                          std::uint64_t now_ms);

// The feeds that are not delivered while logins are required. With `has_anonymous_clients`, also
// the feeds without a reader, which any client may have been reading.
[[nodiscard]] std::vector<Breakage> find_login_breakages(std::span<const FeedRecord> feeds,
                                                         const security::Policy& policy,
                                                         bool has_anonymous_clients,
                                                         std::uint64_t now_ms);

// Returns: `error`. If the cluster has refused the webhook's own login, it says so and has the remedy.
[[nodiscard]] Status explain_sender_refusal(const FeedRecord& feed, const Status& error);

}  // namespace kvstore::feeds
