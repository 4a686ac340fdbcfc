// Sends a feed to an HTTP receiver. Headers and signature follow the Standard Webhooks specification.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "env/worker.h"
#include "feeds/base/shared.h"

namespace kvstore::feeds {

// Reads base64 of 16 bytes or more, with or without `whsec_` before it, as receivers' libraries do.
// Returns: the signing key. Errors: kInvalidArgument.
Result<Bytes> parse_webhook_secret(std::string_view text);

// The value of the header `webhook-signature`.
[[nodiscard]] std::string webhook_signature(ByteView key,
                                            std::string_view id,
                                            std::uint64_t seconds,
                                            ByteView body);

// Errors: kInvalidArgument, also for a host that `feeds.allowed_hosts` does not name.
Status check_webhook(const Settings& settings, const Destination& webhook);

// Delivers the feed until `stop`, and retries whatever fails.
async::Task<void> send_webhook(Shared* shared, std::string name, env::Worker* stop);

}  // namespace kvstore::feeds
