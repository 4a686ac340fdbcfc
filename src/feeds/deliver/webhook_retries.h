// What a webhook does after each response: when it sends again, and how much.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/status.h"
#include "base/time.h"
#include "feeds/deliver/webhook_queue.h"
#include "http/message.h"

namespace kvstore::feeds {

inline constexpr Duration kRetryAfterMax = std::chrono::minutes(10);

// Returns: the pause that the header Retry-After asks for, in seconds or as a date; else zero.
[[nodiscard]] Duration read_retry_after(const http::Headers& headers, WallTime now);

// A failed request is sent again unchanged. If its content may be the cause and it keeps failing,
// it is halved until one batch is left, which an operator can skip.
//
// Never  Does I/O.
class WebhookRetries {
public:
    struct Step {
        enum class Action : std::uint8_t {
            kRepeat,     // send the same request
            kPackAgain,  // the limit of bytes has fallen; this is no failure of the feed
            kReadAgain,  // the limit of events has fallen; start a new reader
        };

        Action action = Action::kRepeat;
        Duration pause{};
    };

    // Forgets what status 413 has shown, and the growth of the pauses.
    void configure(std::size_t body_bytes, bool splits_transactions);
    [[nodiscard]] RequestLimits limits() const;

    // Returns: the pause before the next request.
    [[nodiscard]] Duration note_success(const WebhookRequest& request);
    // `status` is that of the response, or the error of http::Client. `random` spreads the pauses.
    [[nodiscard]] Step note_failure(const WebhookRequest& request,
                                    const Result<unsigned>& status,
                                    std::uint64_t random);

private:
    RequestLimits limits_;
    // So many of the next events were in a request that was halved. `limits_.events` is lower until
    // they are delivered.
    std::size_t suspect_count_ = 0;
    // Of the request that has just failed, so that a new reader forms it again. 0: there is none.
    std::size_t failed_event_count_ = 0;
    unsigned failure_count_ = 0;  // since the last success, of those that the content may cause
    Duration pause_{};            // the bound of the last pause after a failure
    Duration spacing_{};          // between accepted requests, while the receiver recovers
};

}  // namespace kvstore::feeds
