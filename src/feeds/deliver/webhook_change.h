// Changes the options of an existing webhook.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/level.h"
#include "feeds/base/records.h"

namespace kvstore::feeds {

inline constexpr Duration kKeepOldSecretDefault = std::chrono::hours(24);
inline constexpr std::size_t kOldSecretsMax = 3;

// Absent members change nothing.
struct WebhookChange {
    std::optional<std::string> url{};  // also replaces the CA, with `authorities` or with none
    std::optional<std::string> authorities{};
    std::optional<Bytes> secret{};
    // From now on, for the secret that is replaced. Without a new secret, for all old ones.
    std::optional<Duration> keep_old_secret{};
    std::optional<std::uint64_t> body_bytes_max{};
    std::optional<bool> splits_transactions{};

    friend bool operator==(const WebhookChange&, const WebhookChange&) = default;
};

// It does not check the destination. Below cluster version 4, a replaced secret is not kept, since
// older programs cannot read a feed that has WebhookOptions or a WebhookState.
// Requires: the feed is a webhook.
// Errors:   kUnimplemented: an option needs a higher cluster version. kInvalidArgument.
Status change_webhook(FeedRecord& feed,
                      const WebhookChange& change,
                      Level level,
                      std::uint64_t now_ms);

// Removes the old secrets whose time is over.
void forget_old_secrets(WebhookState& state, std::uint64_t now_ms);

// As configured, and as lowered by status 413.
[[nodiscard]] std::size_t configured_body_bytes(const FeedRecord& feed);
[[nodiscard]] std::size_t current_body_bytes(const FeedRecord& feed);

}  // namespace kvstore::feeds
