#include "feeds/deliver/webhook.h"

#include <algorithm>
#include <utility>

#include "base/build_info.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/reason.h"
#include "crypto/digest.h"
#include "env/retry.h"
#include "feeds/base/outbound.h"
#include "feeds/read/subscription.h"

namespace kvstore::feeds {
namespace {

constexpr DeliverySize kRequestSize{.events = 500, .bytes = 1U << 20U};
constexpr Duration kRequestTimeout = std::chrono::seconds(15);
constexpr Duration kSaveInterval = std::chrono::seconds(1);
constexpr env::RetryPolicy kWebhookRetries{.pause_first = std::chrono::seconds(1),
                                           .pause_max = std::chrono::minutes(1)};
// After so many refusals of a request, its batches are sent one by one, to find the bad one.
constexpr unsigned kRefusalsMax = 2;
constexpr unsigned kGoneStatus = 410;
constexpr std::uint64_t kRetryAfterSecondsMax = 600;

kv::CallContext context_of(security::Proof sender) {
    // A new password does not end the webhooks of its user.
    if (sender.is_of_user()) {
        sender = {.kind = security::Proof::Kind::kCertificate, .name = sender.name};
    } else if (sender.is_of_ldap()) {
        sender.mark.resize(security::kLdapIdBytes);
        sender.ends_ms = 0;
    }
    auto caller = std::make_shared<security::Caller>();
    caller->origin.protocol = "webhook";
    caller->origin.tls.emplace();  // it has no connection, so a demand for TLS does not concern it
    caller->proof = std::move(sender);
    return {.caller = std::move(caller)};
}

// One epoch of a webhook's feed. One request is under way at a time.
class WebhookSender {
public:
    // `*singly` counts the batches that are still to be sent one by one.
    WebhookSender(Shared& shared, Stop& stop, std::size_t& singly)
        : shared_(shared),
          stop_(stop),
          singly_(singly),
          signal_(shared.env()),
          listener_(stop, [this] { signal_.notify(); }) {}

    // Returns: ok if it is stopped, or is to start again at once.
    async::Task<Status> run(FeedRecord feed);
    [[nodiscard]] bool has_delivered() const { return has_delivered_; }

private:
    [[nodiscard]] std::string body_of(const Delivery& delivery, const std::string& position) const;
    // Returns: the HTTP status.
    async::Task<Result<unsigned>> post(const std::string* body, const std::string* position);
    // Returns: false: start again, and send the batches one by one.
    async::Task<Result<bool>> deliver(const Delivery* delivery);
    async::Task<Status> save(Status failure, std::optional<RefusedBatch> refused, bool pauses);

    Shared& shared_;
    Stop& stop_;
    std::size_t& singly_;
    Signal signal_;
    Stop::Listener listener_;
    std::unique_ptr<Outbound> receiver_;
    std::unique_ptr<Subscription> subscription_;
    Bytes key_;
    std::string unsaved_;     // the position behind the last delivery
    std::string first_;       // the position before the request under way
    Duration retry_after_{};  // as the last response has asked
    bool has_failure_ = false;
    bool has_delivered_ = false;
};

std::string WebhookSender::body_of(const Delivery& delivery, const std::string& position) const {
    std::string body = R"({"feed":")" + subscription_->feed().name + R"(","position":")" +
                       position + R"(","batches":[)";
    bool is_first = true;
    for (const Event& event : delivery.events) {
        body += is_first ? R"({"events":[)" : ",";
        append_json(body, event, subscription_->site(), shared_.kv.now_ms());
        is_first = event.is_last_of_batch;
        body += is_first ? "]}," : "";
    }
    body.back() = ']';
    return body + '}';
}

async::Task<Result<unsigned>> WebhookSender::post(const std::string* body,
                                                  const std::string* position) {
    // The same for each retry of a request.
    const std::string id = "msg_" + std::to_string(hash64(*position, hash64(first_)));
    const std::uint64_t seconds = shared_.kv.now_ms() / 1000;
    http::ClientRequest request{
        .method = http::Method::kPost,
        .target = receiver_->url().target,
        .headers = {{"Content-Type", "application/json"},
                    {"User-Agent", "kvstore/" + std::string(build_info().version)},
                    {"webhook-id", id},
                    {"webhook-timestamp", std::to_string(seconds)},
                    {"webhook-signature", webhook_signature(key_, id, seconds, *body)}},
        .body = *body};
    KVSTORE_CO_TRY(const http::Response response,
                   co_await receiver_->request(std::move(request), kRequestTimeout));
    const auto asked =
        parse_uint64(http::find_header(response.headers, "Retry-After").value_or(""));
    retry_after_ = std::chrono::seconds(std::min(asked.value_or(0), kRetryAfterSecondsMax));
    co_return response.status;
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
        return {};
    };
    const auto saved = co_await shared_.rows.update(subscription_->feed().name, std::move(store));
    co_return saved.status();
}

async::Task<Result<bool>> WebhookSender::deliver(const Delivery* delivery) {
    const std::string position = subscription_->position().text();
    const std::string body = body_of(*delivery, position);
    const auto batch_count = static_cast<std::size_t>(
        std::ranges::count(delivery->events, true, &Event::is_last_of_batch));
    const bool is_divisible = singly_ == 0 && delivery->events.size() > 1;
    env::Retry retry(shared_.env(), kWebhookRetries);
    for (unsigned refusals = 0;;) {
        const Result<unsigned> status = co_await post(&body, &position);
        if (status.ok() && *status / 100 == 2) {
            unsaved_ = first_ = position;
            has_delivered_ = true;
            singly_ -= std::min(singly_, batch_count);
            co_return true;
        }
        if (stop_.is_requested()) {
            co_return false;
        }
        const bool is_gone = status.ok() && *status == kGoneStatus;
        const bool is_redirect = status.ok() && *status / 100 == 3;
        const Status failure =
            status.ok()
                ? Status(Code::kUnavailable,
                         "the receiver responded with HTTP status " + std::to_string(*status) +
                             (is_gone ? ", which pauses the feed" : "") +
                             (is_redirect ? "; redirects are not followed" : ""))
                : status.status().with_context(status.status().reason() ==
                                                       Reason::kPeerCertificateRefused
                                                   ? "a private CA needs --webhook-cacert"
                                                   : "calling the receiver");
        // These two ask for fewer requests, not for smaller ones.
        refusals += !status.ok() || (*status != 429 && *status != 503) ? 1U : 0U;
        std::optional<RefusedBatch> refused;
        if (!is_divisible) {
            refused = {.behind = position,
                       .event_count = delivery->events.size(),
                       .first_key = Bytes(delivery->events.front().key.substr(0, kPrefixBytesMax))};
        }
        KVSTORE_CO_TRY_OK(co_await save(failure, std::move(refused), is_gone));
        if (is_divisible && refusals >= kRefusalsMax) {
            singly_ = delivery->events.size();
            co_return false;
        }
        const MonotonicTime until = shared_.env().clock.now() +
                                    std::max(retry.take_pause().value_or(kWebhookRetries.pause_max),
                                             std::exchange(retry_after_, {}));
        do {
            co_await signal_.wait(Subscription::kCheckInterval);
            KVSTORE_CO_TRY_OK(subscription_->check());
        } while (shared_.env().clock.now() < until && !stop_.is_requested());
    }
}

async::Task<Status> WebhookSender::run(FeedRecord feed) {
    const Destination webhook = feed.definition.webhook.value_or(Destination());
    KVSTORE_CO_TRY_OK(check_webhook(shared_.settings, webhook));
    key_ = webhook.secret;
    // The body of a response is not needed, but has to be read.
    const http::ClientOptions options{.body_bytes_max = 1U << 20U,
                                      .time_of_a_byte = std::chrono::microseconds(10)};
    KVSTORE_CO_TRY(receiver_, co_await Outbound::open(&shared_, webhook, options, &stop_));
    Callback<void()> on_ready = [this] {
        signal_.notify();
    };
    const ReadRequest request{.name = feed.name, .role = ReadRequest::Role::kWebhook};
    auto opening = Subscription::open(
        &shared_, &shared_.access, context_of(feed.sender), request, std::move(on_ready));
    KVSTORE_CO_TRY(subscription_, co_await std::move(opening));
    if (subscription_->feed().definition != feed.definition) {
        co_return Status();
    }
    has_failure_ = !subscription_->feed().failure.ok();
    first_ = subscription_->feed().position;
    env::Clock& clock = shared_.env().clock;
    for (MonotonicTime saved_at; !stop_.is_requested();) {
        Delivery delivery;
        const DeliverySize size = singly_ > 0 ? DeliverySize{.events = 1} : kRequestSize;
        KVSTORE_CO_TRY(const bool has_read, co_await subscription_->next(&delivery, size));
        if (!delivery.events.empty()) {
            KVSTORE_CO_TRY(const bool is_delivered, co_await deliver(&delivery));
            if (!is_delivered) {
                break;
            }
        }
        singly_ = delivery.has_caught_up ? 0 : singly_;
        const bool has_recovered = has_failure_ && (!unsaved_.empty() || delivery.has_caught_up);
        if (has_recovered || (!unsaved_.empty() && clock.now() >= saved_at + kSaveInterval)) {
            saved_at = clock.now();
            KVSTORE_CO_TRY_OK(co_await save(Status(), std::nullopt, /*pauses=*/false));
        }
        if (!has_read) {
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
                      "whsec_$(openssl rand -base64 32)`");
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

async::Task<void> send_webhook(Shared* shared, std::string name, Stop* stop) {
    std::optional<env::Retry> retry;
    for (std::size_t singly = 0; !stop->is_requested();) {
        const Result<FeedRecord> feed = shared->rows.known().load<FeedRecord>(name);
        WebhookSender sender(*shared, *stop, singly);
        Status ended = feed.status();
        if (feed.ok()) {
            ended = co_await sender.run(*feed);
        }
        if (!retry || sender.has_delivered()) {
            retry.emplace(shared->env(),
                          env::RetryPolicy{.pause_first = std::chrono::milliseconds(200),
                                           .pause_max = std::chrono::seconds(5)});
        }
        if (ended.ok() || stop->is_requested()) {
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
        co_await stop->sleep(&shared->env(), retry->take_pause().value_or(kSaveInterval));
    }
}

}  // namespace kvstore::feeds
