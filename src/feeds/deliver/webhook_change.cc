#include "feeds/deliver/webhook_change.h"

#include <algorithm>
#include <utility>

#include "base/parse.h"
#include "base/upgrade/feature.h"
#include "feeds/deliver/webhook_queue.h"

namespace kvstore::feeds {
namespace {

constexpr std::size_t kElementsBodyBytesMin = 64U << 10U;

Status check_webhook_change(const WebhookChange& change, Level level) {
    if (change.body_bytes_max &&
        (*change.body_bytes_max < kBodyBytesMin || *change.body_bytes_max > kBodyBytesMax)) {
        return {Code::kInvalidArgument,
                "--max-body must be from " + format_size(kBodyBytesMin) + " to " +
                    format_size(kBodyBytesMax)};
    }
    if (change.body_bytes_max || change.splits_transactions.value_or(false) ||
        change.keep_old_secret.value_or(Duration()) != Duration()) {
        return check_feature(features::kWebhookOptions, level);
    }
    return {};
}

}  // namespace

Status change_webhook(FeedRecord& feed,
                      const WebhookChange& change,
                      Level level,
                      std::uint64_t now_ms) {
    KVSTORE_ASSERT(feed.definition.webhook.has_value());
    KVSTORE_TRY_OK(check_webhook_change(change, level));
    if (feed.definition.has_element_changes &&
        change.body_bytes_max.value_or(kBodyBytesDefault) < kElementsBodyBytesMin) {
        return {Code::kInvalidArgument,
                "with --collections changes, --max-body must be at least " +
                    format_size(kElementsBodyBytesMin) + ", so that an event fits"};
    }
    Destination& webhook = *feed.definition.webhook;
    if (change.url || change.authorities) {
        webhook.url = change.url.value_or(webhook.url);
        webhook.authorities = change.authorities.value_or("");
    }
    WebhookOptions& options = feed.webhook_options;
    if (change.body_bytes_max) {
        options.body_bytes_max =
            *change.body_bytes_max == kBodyBytesDefault ? 0 : *change.body_bytes_max;
    }
    options.splits_transactions = change.splits_transactions.value_or(options.splits_transactions);

    WebhookState& state = feed.webhook_state;
    state.lowered_body_bytes = 0;
    forget_old_secrets(state, now_ms);
    const auto kept = std::chrono::ceil<std::chrono::milliseconds>(
        change.keep_old_secret.value_or(kKeepOldSecretDefault));
    const std::uint64_t expires_at_ms = now_ms + static_cast<std::uint64_t>(kept.count());
    const bool is_new_secret = change.secret && *change.secret != webhook.secret;
    if (is_new_secret) {
        std::erase_if(state.old_secrets,
                      [&change](const OldSecret& old) { return old.key == change.secret; });
        Bytes replaced = std::exchange(webhook.secret, *change.secret);
        if (level >= features::kWebhookOptions.level) {
            state.old_secrets.push_back(
                {.key = std::move(replaced), .expires_at_ms = expires_at_ms});
        }
    }
    if (!change.secret && state.old_secrets.empty() &&
        change.keep_old_secret.value_or(Duration()) != Duration()) {
        return {Code::kInvalidArgument,
                "the webhook has no old secret to keep; give the new one with --secret-file"};
    }
    if (change.keep_old_secret) {
        for (OldSecret& old : state.old_secrets) {
            old.expires_at_ms =
                is_new_secret ? std::min(old.expires_at_ms, expires_at_ms) : expires_at_ms;
        }
    }
    forget_old_secrets(state, now_ms);
    if (state.old_secrets.size() > kOldSecretsMax) {
        state.old_secrets.erase(state.old_secrets.begin());
    }
    return {};
}

void forget_old_secrets(WebhookState& state, std::uint64_t now_ms) {
    std::erase_if(state.old_secrets,
                  [now_ms](const OldSecret& old) { return old.expires_at_ms <= now_ms; });
}

std::size_t configured_body_bytes(const FeedRecord& feed) {
    const std::uint64_t bytes = feed.webhook_options.body_bytes_max;
    return bytes != 0 ? bytes : kBodyBytesDefault;
}

std::size_t current_body_bytes(const FeedRecord& feed) {
    const std::uint64_t bytes = feed.webhook_state.lowered_body_bytes;
    return bytes != 0 ? bytes : configured_body_bytes(feed);
}

}  // namespace kvstore::feeds
