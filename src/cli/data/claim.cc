#include "cli/data/claim.h"

#include <algorithm>
#include <utility>

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>

#include "cli/client/lease_calls.h"
#include "cli/terminal/shown_text.h"
#include "http/json.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

// This many leases may expire before the key is acquired.
constexpr int kLateLeasesMax = 3;

std::uint64_t revision_in(const json::object& from, std::string_view name = "mod_revision") {
    return static_cast<std::uint64_t>(number_of(from, name));
}

http::ClientRequest take_request(const ApiClient& api,
                                 const ClaimOptions& options,
                                 const std::string& lease) {
    json::object absent{{"present", false}};
    json::object put{{"op", "put"}, {"lease", lease}};
    json::object get{{"op", "get"}};
    http::put_bytes(put, "value", options.value);
    json::object body;
    for (const auto& [name, item] : {std::pair("conditions", &absent),
                                     std::pair("operations", &put),
                                     std::pair("otherwise", &get)}) {
        http::put_bytes(*item, "key", options.key);
        body[name].emplace_array().emplace_back(*item);
    }
    return api.post_request("/v1/transaction", body);
}

}  // namespace

Claim::Claim(env::Env& env, const ApiOptions& api, ClaimOptions options)
    : env_(env),
      options_(std::move(options)),
      writer_(env, api),
      reader_(env, api),
      releaser_(env, api),
      watch_(env, api, {.key = options_.key}),
      timer_(env.clock),
      gate_(env.scheduler),
      has_ended_(env.scheduler) {}

posix::Allowance Claim::allowance() const {
    return {.term_at = kept_at_ + (options_.ttl / 4 * 3),
            .kill_at = kept_at_ + (options_.ttl / 10 * 9)};
}

async::Task<Status> Claim::renew(Duration span) {
    const auto kept = co_await renew_lease(&writer_, lease_, span);
    if (kept.ok()) {
        kept_at_ = writer_.sent_at();
    }
    co_return kept.status();
}

// A waiter has no lease, so there is nothing to keep alive while it waits.
async::Task<Result<std::optional<json::object>>> Claim::try_to_take() {
    // A retried grant returns the lease that the first attempt made.
    kept_at_ = env_.clock.boot_now();
    KVSTORE_CO_TRY(const auto lease, co_await grant_lease(&writer_, options_.ttl));
    KVSTORE_CO_TRY(lease_, parse_lease_id(bytes_of(lease, "lease").value_or("")));
    const http::ClientRequest take = take_request(writer_, options_, lease_);
    KVSTORE_CO_TRY(const auto answer, co_await writer_.call_json(take, kLeaseWrite));
    const auto results = items_of(answer, "results");
    if (results.size() != 1 || !truth_of(*results.front(), "ok")) {
        co_return Status(Code::kInternal, "cannot acquire the key: " + json::serialize(answer));
    }
    if (!truth_of(answer, "conditions_held")) {
        // If this fails, a lease without keys expires.
        (void)co_await revoke_lease(&writer_, std::exchange(lease_, ""));
        co_return std::optional(*results.front());
    }
    if (env_.clock.boot_now() - kept_at_ > options_.ttl / 4) {
        KVSTORE_CO_TRY_OK(co_await renew(writer_.options().timeout));
    }
    if (env_.clock.boot_now() >= allowance().term_at) {
        co_return Status(Code::kNoLease, "the responses arrived too late");
    }
    token_ = revision_in(*results.front(), "revision");
    co_return std::optional<json::object>();
}

// Also returns when changes were missed, since one may have been the deletion.
async::Task<Status> Claim::wait_for_deletion(std::uint64_t revision) {
    for (;;) {
        const auto message = co_await watch_.next();
        if (message.status().code() == Code::kCompacted) {
            watch_.restart();
            const auto ready = co_await watch_.next();
            co_return ready.status();
        }
        KVSTORE_CO_TRY_OK(message.status());
        for (const json::object* event : items_of(*message, "events")) {
            const std::uint64_t at = revision_in(*event);
            if (bytes_of(*event, "type") != "put" && (at == 0 || at > revision)) {
                co_return Status();
            }
        }
    }
}

async::Task<Result<std::uint64_t>> Claim::acquire(Callback<void(const Bytes&)> on_wait) {
    const MonotonicTime begin = env_.clock.now();
    const auto ready = co_await watch_.next();
    KVSTORE_CO_TRY_OK(ready.status());
    writer_.move_to(watch_.endpoint());
    for (int late_count = 0; late_count < kLateLeasesMax;) {
        const auto other = co_await try_to_take();
        if (other.status().code() == Code::kNoLease) {
            ++late_count;
            continue;
        }
        KVSTORE_CO_TRY_OK(other.status());
        if (!other->has_value()) {
            co_return token_;
        }
        late_count = 0;
        const Bytes holder = bytes_of(**other, "value").value_or("");
        if (options_.wait) {
            const Duration span = std::min<Duration>(*options_.wait, std::chrono::years(100));
            timer_.start(begin + span, [this, holder] {
                end(Status(Code::kConflict,
                           shown_text(options_.key) + " is held by " + shown_text(holder) +
                               "; --wait allows more time"));
            });
        }
        on_wait(holder);
        const Status waited = co_await wait_for_deletion(revision_in(**other));
        timer_.cancel();
        KVSTORE_CO_TRY_OK(end_.ok() ? waited : end_);
    }
    co_return Status(Code::kUnavailable,
                     "the lease expired before the key was acquired; use a longer --ttl");
}

async::Task<void> Claim::keep_lease(Callback<void()> on_kept) {
    while (!has_ended_.is_set()) {
        // Timers stand still while the machine sleeps, so the pause is made of short ones.
        const Duration pause = kept_at_ + (options_.ttl / 4) - env_.clock.boot_now();
        if (pause > Duration::zero()) {
            const Duration step = std::min<Duration>(pause, std::chrono::seconds(1));
            co_await writer_.pause_until(env_.clock.now() + step);
            continue;
        }
        const std::size_t endpoint = writer_.endpoint();
        const Duration left = allowance().term_at - env_.clock.boot_now();
        Status kept(Code::kUnavailable, "this process was suspended");
        if (left > Duration::zero()) {
            kept = co_await renew(left);
        }
        if (kept.code() == Code::kNoLease) {
            end(Status(Code::kConflict, "its lease was revoked"));
        } else if (!kept.ok()) {
            end(Status(is_temporary(kept) ? Code::kUnavailable : kept.code(),
                       "its lease could not be renewed in time: " + std::string(kept.message())));
        } else if (!has_ended_.is_set()) {
            on_kept();
            if (writer_.endpoint() != endpoint) {
                watch_.prefer(writer_.endpoint());
            }
        }
    }
}

async::Task<Status> Claim::wait_for_change() {
    const Status deleted(Code::kConflict, "the key was deleted");
    const Status overwritten(Code::kConflict, "the key was overwritten");
    // The watch is older than our put, so it may first tell of earlier holders.
    bool is_behind_put = false;
    for (;;) {
        const auto message = co_await watch_.next();
        if (message.status().code() == Code::kCompacted) {
            watch_.restart();
            const auto ready = co_await watch_.next();
            KVSTORE_CO_TRY_OK(ready.status());
            reader_.move_to(watch_.endpoint());
            KVSTORE_CO_TRY(const auto record,
                           co_await reader_.get_record(
                               options_.key, watch_.position(), RetryMode::kFastFailover));
            if (!record || revision_in(*record) != token_) {
                co_return record ? overwritten : deleted;
            }
            is_behind_put = true;
            continue;
        }
        KVSTORE_CO_TRY_OK(message.status());
        for (const json::object* event : items_of(*message, "events")) {
            if (is_behind_put || revision_in(*event) > token_) {
                co_return bytes_of(*event, "type") == "put" ? overwritten : deleted;
            }
            is_behind_put = revision_in(*event) == token_;
        }
    }
}

async::Task<void> Claim::watch_key() {
    Status why = co_await wait_for_change();
    end(std::move(why));
}

async::Task<Status> Claim::hold(Callback<void()> on_kept) {
    KVSTORE_ASSERT(token_ != 0);
    gate_.spawn(keep_lease(std::move(on_kept)));
    gate_.spawn(watch_key());
    co_await has_ended_;
    co_return end_;
}

void Claim::end(Status why) {
    if (!has_ended_.is_set()) {
        end_ = std::move(why);
        has_ended_.set();
        writer_.cancel();
        reader_.cancel();
        watch_.cancel();
    }
}

void Claim::interrupt() {
    end(Status());
    if (is_releasing_) {
        releaser_.cancel();
    }
}

async::Task<Status> Claim::release() {
    end(Status());
    is_releasing_ = true;
    Status revoked;
    const Duration left = kept_at_ + options_.ttl - env_.clock.boot_now();
    if (!lease_.empty() && left > Duration::zero()) {
        // Trying for longer than the lease lives gains nothing.
        timer_.start(env_.clock.now() + left, [this] { releaser_.cancel(); });
        releaser_.move_to(writer_.endpoint());
        revoked = co_await revoke_lease(&releaser_, lease_);
    }
    timer_.cancel();
    co_await gate_.close();
    co_return revoked.code() == Code::kNoLease ? Status() : revoked;
}

}  // namespace kvstore::cli
