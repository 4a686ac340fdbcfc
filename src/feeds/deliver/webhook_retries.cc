#include "feeds/deliver/webhook_retries.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "base/parse.h"
#include "http/message.h"

namespace kvstore::feeds {
namespace {

constexpr Duration kRetryPauseFirst = std::chrono::seconds(1);
constexpr Duration kRetryPauseMax = std::chrono::minutes(1);
constexpr Duration kSpacingFirst = std::chrono::milliseconds(500);
constexpr Duration kSpacingMin = std::chrono::milliseconds(10);

struct FailureKind {
    unsigned halves_after = 0;  // so many failures; 0: the content is not the cause
    bool is_overload = false;
};

// New requests have new ids. That is harmless after a refusal, but after the other failures the
// receiver may have processed the request.
FailureKind failure_kind_of(const Result<unsigned>& status) {
    constexpr FailureKind kRefusal{.halves_after = 2};
    constexpr FailureKind kCrash{.halves_after = 5};
    constexpr FailureKind kTimeout{.halves_after = 10, .is_overload = true};
    if (!status.ok()) {
        if (status.status().effect() == Effect::kNone) {
            return {};
        }
        return status.status().code() == Code::kDeadlineExceeded ? kTimeout : kCrash;
    }
    switch (*status) {
        case 410: return {};
        case 429:
        case 503: return {.is_overload = true};
        case 408:
        case 502:
        case 504: return kTimeout;
        default: return *status >= 500 ? kCrash : kRefusal;
    }
}

}  // namespace

Duration read_retry_after(const http::Headers& headers, WallTime now) {
    using std::chrono::seconds;
    constexpr seconds kMax = std::chrono::duration_cast<seconds>(kRetryAfterMax);
    const std::string_view text = http::find_header(headers, "Retry-After").value_or("");
    if (const std::optional<std::uint64_t> count = parse_uint64(text)) {
        return seconds(std::min<std::uint64_t>(*count, kMax.count()));
    }
    const std::optional<WallTime> date = http::parse_http_date(text);
    if (!date) {
        return {};
    }
    // The date is by the receiver's clock, which may differ from ours.
    const WallTime sent =
        http::parse_http_date(http::find_header(headers, "Date").value_or("")).value_or(now);
    const seconds span = std::chrono::floor<seconds>(date->time_since_epoch()) -
                         std::chrono::floor<seconds>(sent.time_since_epoch());
    return std::clamp(span, seconds(), kMax);
}

void WebhookRetries::configure(std::size_t body_bytes, bool splits_transactions) {
    limits_.body_bytes = body_bytes;
    limits_.splits_transactions = splits_transactions;
    pause_ = {};
}

RequestLimits WebhookRetries::limits() const {
    RequestLimits limits = limits_;
    if (failed_event_count_ != 0) {
        limits.events = std::min(limits.events, failed_event_count_);
    }
    return limits;
}

Duration WebhookRetries::note_success(const WebhookRequest& request) {
    suspect_count_ -= std::min(suspect_count_, request.event_count);
    if (suspect_count_ == 0) {
        limits_.events = kRequestEventsMax;
    }
    failed_event_count_ = 0;
    failure_count_ = 0;
    pause_ = {};
    spacing_ = spacing_ / 2 < kSpacingMin ? Duration() : spacing_ / 2;
    return spacing_;
}

WebhookRetries::Step WebhookRetries::note_failure(const WebhookRequest& request,
                                                  const Result<unsigned>& status,
                                                  std::uint64_t random) {
    if (status.ok() && *status == 413 && request.can_shrink &&
        request.body.size() > kBodyBytesMin && limits_.body_bytes > kBodyBytesMin) {
        limits_.body_bytes =
            std::max(std::min(limits_.body_bytes, request.body.size()) / 2, kBodyBytesMin);
        return {.action = Step::Action::kPackAgain};
    }
    const FailureKind kind = failure_kind_of(status);
    failed_event_count_ = request.event_count;
    failure_count_ += kind.halves_after != 0 ? 1U : 0U;
    spacing_ = kind.is_overload ? 2 * kSpacingFirst : spacing_;
    Step step;
    // While a request is being halved, one failure is enough.
    if (!request.skippable && kind.halves_after != 0 &&
        (failure_count_ >= kind.halves_after || suspect_count_ != 0)) {
        suspect_count_ = request.batch_event_count;
        limits_.events = std::max<std::size_t>(std::min(limits_.events, suspect_count_) / 2, 1);
        failed_event_count_ = 0;
        pause_ = kind.is_overload ? pause_ : Duration();
        step.action = Step::Action::kReadAgain;
    }
    pause_ = std::clamp(2 * pause_, kRetryPauseFirst, kRetryPauseMax);
    const auto half = static_cast<std::uint64_t>(pause_.count() / 2);
    step.pause = Duration(static_cast<Duration::rep>(half + (random % (half + 1))));
    return step;
}

}  // namespace kvstore::feeds
