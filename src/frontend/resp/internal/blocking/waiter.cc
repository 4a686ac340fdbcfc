#include "frontend/resp/internal/blocking/waiter.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/internal/tracking/tracker.h"
#include "frontend/resp/planted_bugs.h"
#include "frontend/resp/slot_program.h"

namespace kvstore::resp {
namespace {

constexpr Duration kFailedAttemptPause = std::chrono::milliseconds(50);

bool is_temporary_refusal(const Status& why) {
    return why.effect() == Effect::kNone &&
           (kv::is_outage(why) || why.code() == Code::kLocked || why.code() == Code::kOverloaded);
}

}  // namespace

Waiter::Waiter(Slot& slot, const redis::WaitRule& rule)
    : slot_(slot),
      hub_(slot.session->hub()),
      database_(slot.session->client().database),
      changed_(hub_.env().scheduler),
      timeout_(hub_.env().clock) {
    Session& client = session();
    client.use_waiter(this);
    is_tracked_ = client.tracker() != nullptr && client.tracker()->tracks_reads();
    const Arguments keys = slot.arguments.views().subspan(rule.first_key, rule.key_count);
    // The keys are stored again in the queues.
    client.pipeline().hold(slot,
                           (2 * slot.arguments.byte_count()) +
                               (keys.size() * (WaitQueues::kPlaceBytes + rule.group.size())));
    if (client.has_input_ended() || client.is_evicted()) {
        stop(Stop::kDisconnect);
        return;
    }
    // It joins before the first attempt, so that it misses no change after that.
    places_ = hub_.wait_queues().join(*this, rule, keys);
    if (rule.timeout > Duration::zero()) {
        timeout_.start(hub_.env().clock.now() + rule.timeout, [this] { stop(Stop::kTimeout); });
    }
}

Session& Waiter::session() const {
    return *slot_.session;
}

async::Task<void> Waiter::run(Slot* slot, redis::WaitRule rule) {
    Waiter waiter(*slot, rule);
    const Status failure = co_await waiter.keep_trying();
    waiter.end(failure);
}

void Waiter::wake() {
    is_woken_ = true;
    changed_.set();
}

void Waiter::wake_as_last(std::size_t next_count) {
    // Otherwise it belongs to an earlier round, which has its own last waiter.
    if (!is_woken_ && !is_trying_) {
        next_count_ = next_count;
    }
    wake();
}

void Waiter::stop(Stop why) {
    stop_ = std::max(stop_.value_or(why), why);
    // However short the timeout is, the command gets an element that is already there.
    if (is_trying_ && (is_retry_ || why == Stop::kDisconnect)) {
        slot_.program().is_withdrawn = true;
    }
    changed_.set();
}

bool Waiter::is_paused() const {
    return hub_.pause() == Pause::kAll ||
           (hub_.pause() == Pause::kWrites && slot_.spec->has(kFlagWrite));
}

// The change that has woken it has also taken its key out of the tracking table.
void Waiter::track_keys_again() const {
    if (Tracker* const tracker = session().tracker();
        tracker != nullptr && is_tracked_ && is_retry_) {
        tracker->track_keys(*slot_.spec, slot_.arguments.views());
    }
}

async::Task<Status> Waiter::keep_trying() {
    while (!stop_) {
        if (is_retry_ && (!is_woken_ || is_paused())) {
            changed_.reset();
            co_await changed_;
            continue;
        }
        const bool was_woken = std::exchange(is_woken_, false);
        track_keys_again();
        is_trying_ = true;
        const Status tried = co_await slot_.program().attempt(
            is_retry_ ? SlotProgram::Attempt::kRetry : SlotProgram::Attempt::kFirst);
        is_trying_ = false;
        if (is_retry_ && is_temporary_refusal(tried)) {
            block();
            co_await hub_.env().clock.sleep(kFailedAttemptPause);
            // The next waiter may not need the shard that has failed.
            hub_.wait_queues().move_to_end(places_);
            WaitQueues::wake_first(places_, /*leaving=*/nullptr, /*count=*/1);
        } else if (tried.ok() && redis::is_null_reply(slot_.reply)) {
            slot_.reply.clear();
            block();
        } else {
            is_woken_ = is_woken_ || was_woken;
            if (stop_ == Stop::kTimeout && planted_bug(bugs::kBlockedPopDropsLateReply)) {
                slot_.reply.clear();
            }
            co_return tried;
        }
    }
    co_return Status();
}

void Waiter::block() {
    next_count_ = 1;
    if (!stop_) {
        is_retry_ = true;
        hub_.wait_queues().watch(database_);
        session().on_blocked();
    }
}

void Waiter::end(const Status& failure) {
    if (is_woken_) {
        WaitQueues::wake_first(places_, this, next_count_);
    }
    if (!places_.empty()) {
        hub_.wait_queues().leave(database_, places_);
    }
    if (slot_.session != nullptr) {
        session().use_waiter(/*waiter=*/nullptr);
        session().client().last_used_ms = hub_.turn_ms();
    }
    if (!failure.ok()) {
        slot_.on_failed(failure);
        return;
    }
    if (slot_.reply.empty() && stop_ == Stop::kTimeout) {
        slot_.answer.reply.null_array();
    } else if (slot_.reply.empty() && stop_ == Stop::kUnblock) {
        slot_.answer.reply.error("UNBLOCKED client unblocked via CLIENT UNBLOCK");
    } else if (slot_.reply.empty() && slot_.session != nullptr) {
        session().close_after_replies();
    }
    slot_.finish();
}

}  // namespace kvstore::resp
