#include "feeds/deliver/webhook.h"

#include <algorithm>
#include <utility>

#include "base/build_info.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/reason.h"
#include "base/upgrade/feature.h"
#include "crypto/digest.h"
#include "env/retry.h"
#include "feeds/base/outbound.h"
#include "feeds/deliver/feed_logins.h"
#include "feeds/deliver/webhook_change.h"
#include "feeds/deliver/webhook_retries.h"
#include "feeds/read/subscription.h"

namespace kvstore::feeds {
namespace {

constexpr Duration kRequestTimeout = std::chrono::seconds(15);
constexpr Duration kSaveInterval = std::chrono::seconds(1);
constexpr unsigned kGoneStatus = 410;
constexpr unsigned kTooLargeStatus = 413;

kv::CallContext context_of(const security::Credential& sender) {
    auto caller = std::make_shared<security::Caller>();
    caller->origin.protocol = "webhook";
    caller->origin.tls.emplace();  // it has no connection, so a demand for TLS does not concern it
    caller->credential = lasting_credential(sender);
    return {.caller = std::move(caller)};
}

Status failure_of(const FeedRecord& feed,
                  const WebhookRequest& request,
                  const Result<unsigned>& status) {
    if (!status.ok()) {
        const bool is_untrusted = status.status().reason() == Reason::kPeerCertificateRefused;
        return status.status().with_context(is_untrusted ? "a private CA needs --webhook-cacert"
                                                         : "calling the receiver");
    }
    std::string message = "the receiver responded with HTTP status " + std::to_string(*status);
    if (*status == kGoneStatus) {
        message += ", which pauses the feed";
    } else if (*status / 100 == 3) {
        message += "; redirects are not followed, so change the URL with `kvstore feed resume " +
                   feed.name + " --webhook URL`";
    } else if (*status == kTooLargeStatus) {
        message += " to a body of " + std::to_string(request.body.size()) +
                   " bytes; raise its limit, or run `kvstore feed " +
                   (request.event_count > 1 && !request.can_shrink
                        ? "resume " + feed.name + " --large-transactions split`"
                        : "skip " + feed.name + "`");
    }
    return {Code::kUnavailable, std::move(message)};
}

// What a webhook keeps from one epoch of its feed to the next.
struct WebhookMemory {
    WebhookRetries retries;
    std::optional<std::uint64_t> epoch;  // of the last reader
};

// One epoch of a webhook's feed. One request is under way at a time.
class WebhookSender {
public:
    WebhookSender(Shared& shared, env::Worker& stop, WebhookMemory& memory)
        : shared_(shared),
          stop_(stop),
          memory_(memory),
          signal_(shared.env()),
          listener_(stop, [this] { signal_.notify(); }) {}

    // Returns: ok if it is stopped, or is to start again at once.
    async::Task<Status> run(FeedRecord feed);
    [[nodiscard]] bool has_delivered() const { return has_delivered_; }

private:
    // Returns: false: the feed has changed meanwhile.
    async::Task<Result<bool>> open(const FeedRecord* feed);
    // Reads until a request is full. Returns: false: there is nothing more to read now.
    async::Task<Result<bool>> fill(WebhookQueue* queue);
    void enqueue(const Delivery& delivery, QueuedBatch pattern, WebhookQueue& queue) const;
    // Returns: the HTTP status.
    async::Task<Result<unsigned>> post(const WebhookRequest* request);
    // Sends the next request, and retries it. Returns: false: start again with a new reader.
    async::Task<Result<bool>> deliver(WebhookQueue* queue);
    async::Task<Status> wait(Duration span);
    async::Task<Status> save(Status failure, std::optional<RefusedBatch> refused, bool pauses);

    Shared& shared_;
    env::Worker& stop_;
    WebhookMemory& memory_;
    env::Signal signal_;
    env::Worker::StopListener listener_;
    std::unique_ptr<Outbound> receiver_;
    std::unique_ptr<Subscription> subscription_;
    std::string unsaved_;     // the position of the last accepted request
    Duration retry_after_{};  // as the last response has asked
    bool has_failure_ = false;
    bool has_caught_up_ = false;
    bool has_delivered_ = false;
};

void WebhookSender::enqueue(const Delivery& delivery,
                            QueuedBatch pattern,
                            WebhookQueue& queue) const {
    const std::string behind = std::exchange(pattern.behind, {});
    QueuedBatch batch = pattern;
    for (const Event& event : delivery.events) {
        if (batch.events.empty()) {
            batch.first_key = event.key.substr(0, kPrefixBytesMax);
        }
        append_json(batch.events.emplace_back(), event, subscription_->site(), shared_.kv.now_ms());
        const bool is_last = &event == &delivery.events.back();
        if (is_last) {
            batch.behind = behind;
        }
        if (is_last || event.is_last_of_batch) {
            queue.push(std::exchange(batch, pattern));
        }
    }
}

async::Task<Result<bool>> WebhookSender::fill(WebhookQueue* queue) {
    constexpr std::size_t kReadsMax = 2 * kRequestEventsMax;  // some have no events
    const RequestLimits limits = memory_.retries.limits();
    FeedPosition position = subscription_->position();
    for (std::size_t reads = 0; reads < kReadsMax && !queue->is_full(limits); ++reads) {
        // Transactions are read one by one, so that a request can end behind any of them. Half of
        // the body is left for the encoding of a piece, which is cut if that is not enough.
        const bool is_piece = position.copy_from || !position.differences.empty();
        const DeliverySize size{.events = is_piece ? limits.events : 1,
                                .bytes = limits.body_bytes / 2};
        Delivery delivery;
        KVSTORE_CO_TRY(const bool has_read, co_await subscription_->next(&delivery, size));
        position = subscription_->position();
        has_caught_up_ = has_caught_up_ || delivery.has_caught_up;
        if (!delivery.events.empty()) {
            enqueue(delivery,
                    {.behind = position.text(),
                     .is_transaction = !is_piece,
                     .is_smallest = size.events == 1 || delivery.events.size() == 1},
                    *queue);
        }
        if (!has_read) {
            co_return false;
        }
    }
    co_return true;
}

async::Task<Result<unsigned>> WebhookSender::post(const WebhookRequest* request) {
    const FeedRecord& feed = subscription_->feed();
    const std::uint64_t now_ms = shared_.kv.now_ms();
    const auto sign = [&](ByteView key) {
        return webhook_signature(key, request->id, now_ms / 1000, request->body);
    };
    std::string signatures = sign(feed.definition.webhook.value_or(Destination()).secret);
    for (const OldSecret& old : feed.webhook_state.old_secrets) {
        signatures += now_ms < old.expires_at_ms ? " " + sign(old.key) : "";
    }
    http::ClientRequest message{
        .method = http::Method::kPost,
        .target = receiver_->url().target,
        .headers = {{"Content-Type", "application/json"},
                    {"User-Agent", "kvstore/" + std::string(build_info().version)},
                    {"webhook-id", request->id},
                    {"webhook-timestamp", std::to_string(now_ms / 1000)},
                    {"webhook-signature", std::move(signatures)}},
        .body = request->body};
    retry_after_ = {};
    KVSTORE_CO_TRY(const http::Response response,
                   co_await receiver_->request(std::move(message), kRequestTimeout));
    retry_after_ = read_retry_after(response.headers, shared_.env().clock.wall_now());
    co_return response.status;
}

async::Task<Status> WebhookSender::wait(Duration span) {
    env::Clock& clock = shared_.env().clock;
    const MonotonicTime until = clock.now() + span;
    while (clock.now() < until && !stop_.is_stopping()) {
        co_await signal_.wait(std::min(until - clock.now(), Subscription::kCheckInterval));
        KVSTORE_CO_TRY_OK(subscription_->check());
    }
    co_return Status();
}

async::Task<Status> WebhookSender::save(Status failure,
                                        std::optional<RefusedBatch> refused,
                                        bool pauses) {
    const std::string position = std::exchange(unsaved_, {});
    has_failure_ = !failure.ok();
    Callback<Status(FeedRecord&)> store = [&](FeedRecord& feed) -> Status {
        const std::uint64_t epoch = subscription_->feed().epoch;
        KVSTORE_TRY_OK(acknowledge(feed, epoch, position.empty() ? feed.position : position));
        feed.failure = failure;
        feed.refused = refused;
        feed.is_paused = feed.is_paused || pauses;
        const std::size_t body_bytes = memory_.retries.limits().body_bytes;
        if (body_bytes < configured_body_bytes(feed) &&
            shared_.kv.level() >= features::kWebhookOptions.level) {
            feed.webhook_state.lowered_body_bytes = body_bytes;
        }
        forget_old_secrets(feed.webhook_state, shared_.kv.now_ms());
        return {};
    };
    const auto saved = co_await shared_.rows.update(subscription_->feed().name, std::move(store));
    co_return saved.status();
}

async::Task<Result<bool>> WebhookSender::deliver(WebhookQueue* queue) {
    using Action = WebhookRetries::Step::Action;
    WebhookRetries& retries = memory_.retries;
    const WebhookRequest request = queue->pack(retries.limits());
    while (!stop_.is_stopping()) {
        KVSTORE_CO_TRY_OK(subscription_->check());
        const Result<unsigned> status = co_await post(&request);
        if (status.ok() && *status / 100 == 2) {
            queue->pop(request.event_count);
            unsaved_ = queue->position();
            has_delivered_ = true;
            const Duration spacing = retries.note_success(request);
            if (has_failure_) {
                KVSTORE_CO_TRY_OK(co_await save(Status(), std::nullopt, /*pauses=*/false));
            }
            KVSTORE_CO_TRY_OK(co_await wait(spacing));
            co_return true;
        }
        if (stop_.is_stopping()) {
            break;
        }
        const auto step = retries.note_failure(request, status, shared_.env().entropy.next());
        if (step.action == Action::kPackAgain) {
            log_info("a webhook's receiver needs smaller requests",
                     {{"feed", subscription_->feed().name},
                      {"body_bytes_max", retries.limits().body_bytes}});
        } else {
            const bool is_gone = status.ok() && *status == kGoneStatus;
            const Status failure = failure_of(subscription_->feed(), request, status);
            KVSTORE_CO_TRY_OK(co_await save(failure, request.skippable, is_gone));
        }
        KVSTORE_CO_TRY_OK(co_await wait(std::max(step.pause, retry_after_)));
        if (step.action != Action::kRepeat) {
            co_return step.action == Action::kPackAgain;
        }
    }
    co_return false;
}

async::Task<Result<bool>> WebhookSender::open(const FeedRecord* feed) {
    const Destination webhook = feed->definition.webhook.value_or(Destination());
    KVSTORE_CO_TRY_OK(check_webhook(shared_.settings, webhook));
    // The body of a response is read only so that the connection can be used again.
    const http::ClientOptions options{.body_bytes_max = 64U << 10U,
                                      .time_of_a_byte = std::chrono::microseconds(10),
                                      .needs_only_head = true};
    KVSTORE_CO_TRY(receiver_, co_await Outbound::open(&shared_, webhook, options, &stop_));
    Callback<void()> on_ready = [this] {
        signal_.notify();
    };
    const ReadRequest request{.name = feed->name, .role = ReadRequest::Role::kWebhook};
    auto opening = Subscription::open(
        &shared_, &shared_.access, context_of(feed->sender), request, std::move(on_ready));
    KVSTORE_CO_TRY(subscription_, co_await std::move(opening));
    const FeedRecord& opened = subscription_->feed();
    if (opened.definition != feed->definition ||
        encode_fields(opened.sender) != encode_fields(feed->sender)) {
        co_return false;
    }
    // An epoch in between is that of `feed resume`, or of another node.
    if (std::exchange(memory_.epoch, opened.epoch) != opened.epoch - 1) {
        memory_.retries.configure(current_body_bytes(opened),
                                  opened.webhook_options.splits_transactions);
    }
    has_failure_ = !opened.failure.ok();
    co_return true;
}

async::Task<Status> WebhookSender::run(FeedRecord feed) {
    KVSTORE_CO_TRY(bool goes_on, co_await open(&feed));
    WebhookQueue queue(feed.name, subscription_->feed().position);
    env::Clock& clock = shared_.env().clock;
    for (MonotonicTime saved_at; goes_on && !stop_.is_stopping();) {
        KVSTORE_CO_TRY(const bool has_more, co_await fill(&queue));
        const bool is_idle = queue.is_empty();
        if (!is_idle) {
            KVSTORE_CO_TRY(goes_on, co_await deliver(&queue));
        }
        const bool has_recovered = has_failure_ && is_idle && has_caught_up_;
        if (has_recovered || (!unsaved_.empty() && clock.now() >= saved_at + kSaveInterval)) {
            saved_at = clock.now();
            KVSTORE_CO_TRY_OK(co_await save(Status(), std::nullopt, /*pauses=*/false));
        }
        if (is_idle && !has_more) {
            co_await signal_.wait(Subscription::kCheckInterval);
        }
        co_await async::next_turn(shared_.env().scheduler);
    }
    if (unsaved_.empty()) {
        co_return Status();
    }
    co_return co_await save(Status(), std::nullopt, /*pauses=*/false);
}

}  // namespace

Result<Bytes> parse_webhook_secret(std::string_view text) {
    constexpr std::string_view kPrefix = "whsec_";
    constexpr std::size_t kKeyBytesMin = 16;
    const std::optional<Bytes> key =
        base64_decode(text.substr(text.starts_with(kPrefix) ? kPrefix.size() : 0));
    // Those libraries do not read the alphabet for URLs.
    if (!key || key->size() < kKeyBytesMin ||
        text.find_first_of("-_", kPrefix.size()) != text.npos) {
        return Status(Code::kInvalidArgument,
                      "a webhook needs a secret of at least 16 bytes as whsec_ and base64, without "
                      "quotes or other text; make one with `echo "
                      "whsec_$(openssl rand -base64 32)`, and give it with --secret-file");
    }
    return *key;
}

std::string webhook_signature(ByteView key,
                              std::string_view id,
                              std::uint64_t seconds,
                              ByteView body) {
    Bytes message = Bytes(id) + '.' + std::to_string(seconds) + '.';
    message += body;
    return "v1," + base64_encode(crypto::hmac_sha256(key, message));
}

Status check_webhook(const Settings& settings, const Destination& webhook) {
    KVSTORE_TRY(const http::Url url, check_destination(webhook, "webhook"));
    if (!is_allowed_host(settings.allowed_hosts, url.address)) {
        return {Code::kInvalidArgument,
                "the server may not call " + url.address.to_string() +
                    "; add it to the setting feeds.allowed_hosts on every node"};
    }
    return {};
}

async::Task<void> send_webhook(Shared* shared, std::string name, env::Worker* stop) {
    std::optional<env::Retry> retry;
    for (WebhookMemory memory; !stop->is_stopping();) {
        const Result<FeedRecord> feed = shared->rows.known().load<FeedRecord>(name);
        WebhookSender sender(*shared, *stop, memory);
        Status ended = feed.status();
        if (feed.ok()) {
            ended = co_await sender.run(*feed);
            ended = explain_sender_refusal(*feed, ended);
        }
        if (!retry || sender.has_delivered()) {
            retry.emplace(shared->env(),
                          env::RetryPolicy{.pause_first = std::chrono::milliseconds(200),
                                           .pause_max = std::chrono::seconds(5)});
        }
        if (ended.ok() || stop->is_stopping()) {
            continue;
        }
        // The feed's state already explains a conflict or a loss.
        if (feed.ok() && ended.code() != Code::kConflict && ended.code() != Code::kCompacted &&
            ended.message() != feed->failure.message()) {
            log_warning("a webhook cannot be sent",
                        {{"feed", name}, {"reason", ended.to_string()}});
            Callback<Status(FeedRecord&)> note = [&ended](FeedRecord& now) {
                now.failure = ended;
                return Status();
            };
            static_cast<void>(co_await shared->rows.update(name, std::move(note)));
        }
        co_await stop->sleep(retry->take_pause().value_or(kSaveInterval));
    }
}

}  // namespace kvstore::feeds
