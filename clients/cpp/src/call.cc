#include "call.h"

#include <utility>

#include "engine.h"

namespace kvstore::detail {

Call::Call(Engine& engine, Request request, OnEnd on_end)
    : engine_(engine),
      request_(std::move(request)),
      on_end_(std::move(on_end)),
      timer_(engine.loop()) {}

void Call::begin(std::uint64_t number) {
    number_ = number;
    if (request_.stop.stop_possible()) {
        on_stop_.emplace(request_.stop, [&engine = engine_, number] { engine.cancel(number); });
    }
    set_timer(request_.deadline, &Call::on_deadline);
    if (request_.stream) {
        request_.stream->send(request_.body);
        request_.stream->on_answer = [this] {
            on_answer();
        };
        if (request_.stream->has_answer()) {
            on_answer();
        }
    } else if (request_.is_urgent) {
        attempt();
    }
}

void Call::set_timer(Time time, void (Call::*action)()) {
    action_ = time < request_.deadline ? action : &Call::on_deadline;
    timer_.set(std::min(time, request_.deadline), [this] { (this->*action_)(); });
}

void Call::attempt() {
    constexpr std::size_t kTriedMax = 8;
    destination_ = find_destination();
    const auto pick =
        Clock::now() < request_.deadline ? engine_.pool().pick(tried_, destination_) : std::nullopt;
    if (!pick) {
        set_timer(repeat_until(), &Call::on_deadline);
        engine_.wait_for_connection(number_);
        return;
    }
    Header& header = request_.header;
    if (attempts_++ == 0) {
        header.keyspace = engine_.settings().options.keyspace;
        // The admin API has no request IDs.
        owns_id_ = request_.is_write && request_.method != Method::kInvoke &&
                   header.request_id.empty() && engine_.takes_ids();
        if (owns_id_) {
            header.request_id = engine_.new_request_id();
        }
        if (request_.session) {
            request_.session->fill(header);
        }
    }
    if (tried_.size() == kTriedMax) {
        tried_.erase(tried_.begin());
    }
    tried_.push_back(pick->node);
    ++pick->node->running_attempts;
    sent_at_ = Clock::now();
    stream_ = std::make_shared<Stream>(
        request_.method, request_.flow, envelop(request_.method, header, request_.body));
    stream_->on_answer = [this] {
        on_answer();
    };
    if (destination_.asks) {
        stream_->hint.emplace();
    }
    pick->connection->open(
        stream_, request_.flow == Flow::kOnce ? std::optional(request_.deadline) : std::nullopt);
    listen();
}

// Only the first attempt has one.
Destination Call::find_destination() {
    if (attempts_ > 0 || request_.keys.first.empty()) {
        return {};
    }
    const Consistency level = request_.header.consistency;
    const bool is_weak = level >= Consistency::kCausal && level <= Consistency::kOne;
    const Access read = is_weak ? Access::kWeakRead : Access::kRead;
    return engine_.pool().routes().find(
        Clock::now(), request_.keys, request_.is_write ? Access::kWrite : read);
}

bool Call::can_repeat_blindly() const {
    return !request_.is_write || !request_.header.request_id.empty();
}

// The server forgets request ids, so a write in doubt is not repeated for long.
Time Call::repeat_until() const {
    return doubt_since_ ? *doubt_since_ + engine_.settings().limits.repeat_writes : Time::max();
}

// An attempt gets a third of the time that is left, so a hung node cannot take all of it.
void Call::listen() {
    const Time now = Clock::now();
    const Duration share = std::max<Duration>((request_.deadline - now) / 3, Milliseconds(250));
    moved_bytes_ = stream_->moved_bytes();
    set_timer(can_repeat_blindly() ? now + share : request_.deadline, &Call::on_slow);
}

void Call::on_slow() {
    // A large value on a slow line would never arrive if it began anew each time.
    constexpr std::size_t kProgressBytes = 64U << 10U;
    if (stream_->moved_bytes() > moved_bytes_ + kProgressBytes) {
        listen();
        return;
    }
    stream_->suspect();
    const bool was_sent = stream_->moved_bytes() > 0;
    has_lost_reply_ = has_lost_reply_ || was_sent;
    on_fault({.code = Code::kDeadlineExceeded,
              .message = "request timed out",
              .may_be_done = was_sent,
              .may_pass = true});
}

void Call::on_answer() {
    Reply reply;
    std::optional<Fault> fault = (stream_ ? stream_ : request_.stream)->take(reply);
    if (fault) {
        has_lost_reply_ = has_lost_reply_ || fault->may_be_done;
    } else {
        if (request_.session) {
            request_.session->replace(request_.header.sessions, reply.session);
        }
        fault = request_.judge ? request_.judge(reply) : std::nullopt;
    }
    if (fault) {
        on_fault(*std::move(fault));
        return;
    }
    if (stream_) {
        tried_.back()->note_success();
        --tried_.back()->running_attempts;
        if (stream_->hint) {
            engine_.pool().learn(*tried_.back(), destination_, *stream_->hint);
        }
    }
    if (has_dropped_id_) {
        engine_.note_ids_refused();
    }
    end(std::move(reply));
}

void Call::on_fault(Fault fault) {
    if (stream_ && fault.may_pass && fault.code != Code::kBusy) {
        tried_.back()->note_failure(fault.message);
        engine_.doubt_members();
    } else if (stream_) {
        tried_.back()->note_success();
    }
    end_attempt();
    if (fault.server_ms) {
        engine_.set_server_time(*fault.server_ms);
        // The user may be asking about an earlier call, which the server has forgotten.
        if (!owns_id_ && !request_.stream && fault.message.contains("too old")) {
            fault.may_be_done = has_lost_reply_ = true;
        }
    }
    if (fault.is_verdict) {
        doubt_since_.reset();
    } else if (request_.is_write && fault.may_be_done && !doubt_since_) {
        doubt_since_ = Clock::now();
    }
    fault_ = std::move(fault);
    const bool can_repeat = !request_.stream && (!doubt_since_ || can_repeat_blindly());
    if (can_repeat && try_to_mend(*fault_)) {
        attempt();
    } else if (can_repeat && fault_->may_pass) {
        const Duration pause = attempts_ == 1 ? Duration() : backoff(attempts_ - 2);
        set_timer(Clock::now() + std::max<Duration>(pause, fault_->pause), &Call::repeat);
    } else {
        fail(fault_->error());
    }
}

// Removes the cause of a refusal, once for each cause.
bool Call::try_to_mend(const Fault& fault) {
    if (fault.code == Code::kUnauthenticated) {
        return !std::exchange(has_renewed_token_, true) && engine_.try_to_renew_token();
    }
    if (!owns_id_ || doubt_since_) {
        return false;
    }
    if (fault.server_ms && !std::exchange(has_set_clock_, true)) {
        request_.header.request_id = engine_.new_request_id();
        return true;
    }
    if (fault.code == Code::kUnsupported) {
        request_.header.request_id.clear();
        owns_id_ = false;
        has_dropped_id_ = true;
    }
    return has_dropped_id_;
}

void Call::repeat() {
    if (Clock::now() >= repeat_until()) {
        on_deadline();
    } else if (engine_.try_to_spend_repeat()) {
        attempt();
    } else {
        set_timer(Clock::now() + backoff(3), &Call::repeat);
    }
}

void Call::on_deadline() {
    const std::string spent = std::to_string((Clock::now() - began_at_) / Milliseconds(1)) + " ms";
    if (needs_place() && !has_place) {
        abort(Code::kBusy,
              "the client's limit of 1,000 calls or 64 MiB in flight blocked the call for " +
                  spent + "; make fewer calls at once");
    } else if (fault_ && fault_->code == Code::kBusy) {
        abort(Code::kBusy, "still rejected after " + spent + ": " + fault_->message);
    } else if (request_.stream) {
        abort(Code::kDeadlineExceeded, "no response within " + spent);
    } else if (stream_ || (fault_ && fault_->code == Code::kDeadlineExceeded)) {
        if (stream_) {
            stream_->suspect();
            tried_.back()->note_failure("request timed out");
        }
        abort(Code::kDeadlineExceeded,
              "the call was sent, but got no response within " + spent + engine_.pool().problems());
    } else {
        const std::string problems = engine_.pool().problems();
        abort(Code::kUnavailable,
              "no node accepted the call within " + spent +
                  (problems.empty() && fault_ ? "; " + fault_->message : problems));
    }
}

void Call::abort(Code code, const std::string& why) {
    if (request_.is_write && (request_.stream || (stream_ && stream_->moved_bytes() > 0))) {
        has_lost_reply_ = true;
        doubt_since_ = Clock::now();
    }
    end_attempt();
    fault_.reset();
    fail({.code = code, .message = why});
}

void Call::end_attempt() {
    if (stream_) {
        --tried_.back()->running_attempts;
        std::exchange(stream_, {})->cancel();
    }
}

Error Call::with_context(Error error) const {
    error.request_id = request_.header.request_id;
    error.node = tried_.empty() ? "" : tried_.back()->label;
    error.attempts = attempts_;
    return error;
}

void Call::fail(Error error) {
    const std::string& user = engine_.settings().options.user;
    if (error.code == Code::kUnauthenticated && !user.empty()) {
        error.message += " (user '" + user + "')";
    }
    error = with_context(std::move(error));
    end(doubt_since_ ? unknown_outcome(std::move(error)) : std::move(error));
}

void Call::end(Result<Reply> reply) {
    const std::shared_ptr<Call> self = engine_.retire(number_);
    timer_.cancel();
    on_stop_.reset();
    if (request_.stream) {
        request_.stream->on_answer = nullptr;
    }
    std::exchange(on_end_,
                  {})({.reply = std::move(reply),
                       .fault = std::move(fault_),
                       .has_lost_reply = has_lost_reply_,
                       .sent_at = sent_at_,
                       .context = with_context({}),
                       .sessions = std::move(request_.header.sessions),
                       .stream = request_.flow != Flow::kOnce ? std::move(stream_) : nullptr});
}

}  // namespace kvstore::detail
