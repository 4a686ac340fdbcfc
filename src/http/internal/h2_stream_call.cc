// A stream as a gRPC call.
#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/parse.h"
#include "http/internal/gzip.h"
#include "http/internal/h2_stream.h"

namespace kvstore::http::internal {
namespace {

// A call waits for room above this.
constexpr std::size_t kUnsentBytesMax = 64U << 10U;
// write_large() copies this much at a time.
constexpr std::size_t kLargePieceBytes = 32U << 10U;
// Uncompressed in one step.
constexpr std::size_t kInflatedStepMin = 4U << 10U;
constexpr std::size_t kInflatedStepMax = 256U << 10U;
// Smaller replies gain nothing, and larger ones would hold the core for long.
constexpr std::size_t kGzippedBytesMin = 1U << 10U;
constexpr std::size_t kGzippedBytesMax = 1U << 20U;

// A call whose client sends nothing for this long is long-lived.
constexpr Duration kShortReadMax = std::chrono::milliseconds(100);

// See H2Connection::note_work().
constexpr std::size_t kWorkOfMessage = 64;
constexpr std::size_t kCopiedPerWork = 8;

CallEnd end_of(const Status& status) {
    return {.code = call_code_of(status), .message = std::string(status.message())};
}

}  // namespace

// ---- input ----

void H2Stream::note_call_headers(MonotonicTime now) {
    if (head_.method != Method::kPost) {
        refuse({Code::kInvalidArgument, "a call needs the method POST"});
    }
    if (const auto timeout = head_.header("grpc-timeout")) {
        if (const auto span = parse_call_timeout(*timeout)) {
            deadline_ = async::Deadline::after(now, *span);
        } else {
            refuse({Code::kInvalidArgument, "grpc-timeout must be digits and one of H M S m u n"});
        }
    }
    const std::string_view type = head_.header("content-type").value_or("");
    if (type.starts_with("application/grpc+") && !is_media_type(type, "application/grpc+proto")) {
        refuse({Code::kUnimplemented, "messages must be protobuf: application/grpc+proto"});
    }
    const std::string_view coding = head_.header("grpc-encoding").value_or("identity");
    is_gzip_ = coding == "gzip";
    if (!is_gzip_ && coding != "identity" && coding != "deflate") {
        refuse({Code::kUnimplemented, "grpc-encoding must be gzip, deflate or identity"});
    }
}

Status H2Stream::too_large(const std::string& size) const {
    return {Code::kTooLarge,
            "the message has " + size + " bytes, and at most " +
                std::to_string(connection_.options().message_bytes_max) +
                " are allowed; send less at once, or test a revision instead of a value"};
}

std::optional<MessagePrefix> H2Stream::find_message() const {
    const auto prefix = parse_prefix(input_.view());
    return prefix && prefix->size <= input_.size() - kPrefixSize ? prefix : std::nullopt;
}

// Checks the next message, and lets the rest of it come.
void H2Stream::look_at_message() {
    const MessagePrefix prefix = parse_prefix(input_.view()).value_or(MessagePrefix());
    if (prefix.form > MessagePrefix::Form::kCompressed) {
        refuse({Code::kInvalidArgument, "a message begins with a byte other than 0 and 1"});
    } else if (prefix.size > connection_.options().message_bytes_max) {
        refuse(too_large(std::to_string(prefix.size)));
    } else if (find_message()) {
        large_ = Large::kNone;
    } else if (prefix.size < H2Session::kStreamWindow || large_ == Large::kAdmitted) {
        give_credit();
    } else if (large_ == Large::kNone) {
        large_ = Large::kQueued;
        connection_.queue_large(id_);
    }
}

void H2Stream::admit() {
    const auto prefix = parse_prefix(input_.view());
    if (large_ != Large::kQueued || !prefix) {
        return;
    }
    if (Status room = head_.make_room(prefix->size); !room.ok()) {
        refuse(std::move(room));
        return;
    }
    large_ = Large::kAdmitted;
    arrived_at_ = connection_.env().clock.now();
    recount();
    wake();
    connection_.session().widen(id_);
    give_credit();
}

async::Task<Result<std::optional<Bytes>>> H2Stream::read() {
    for (const MonotonicTime begin = connection_.env().clock.now();;) {
        KVSTORE_CO_TRY_OK(refusal_);
        KVSTORE_CO_TRY_OK(check_waiting());
        if (const auto prefix = find_message()) {
            if (connection_.has_used_turn()) {
                co_await async::next_turn(connection_.env().scheduler);
                continue;
            }
            Bytes message(input_.view().substr(kPrefixSize, prefix->size));
            input_.drop(kPrefixSize + prefix->size);
            look_at_message();
            recount();
            if (prefix->form == MessagePrefix::Form::kCompressed) {
                KVSTORE_CO_TRY(message, co_await uncompress(std::move(message)));
            }
            connection_.note_work(kWorkOfMessage + message.size());
            co_return std::optional(std::move(message));
        }
        if (has_input_ended_ && input_.size() > 0) {
            co_return Status(Code::kInvalidArgument, "the last message is truncated");
        }
        if (has_input_ended_) {
            co_return std::optional<Bytes>();
        }
        // A large message that stands still keeps others waiting.
        MonotonicTime until = large_ == Large::kAdmitted
                                  ? arrived_at_ + connection_.options().body_timeout
                                  : MonotonicTime::max();
        const bool is_silent = silence_max_ && large_ == Large::kNone;
        until = is_silent ? begin + *silence_max_ : until;
        if (connection_.env().clock.now() < until) {
            until = std::min(until, note_idle_read(begin));
            KVSTORE_CO_TRY_OK(refusal_);
            co_await wait(until);
        } else {
            refuse({Code::kDeadlineExceeded,
                    is_silent ? "no request was received for " + format_duration(*silence_max_)
                              : "the rest of a message did not arrive in time"});
        }
    }
}

// The message of a unary call may arrive a moment after its headers.
// Returns: when to call this again, if the read that began at `begin` still waits.
MonotonicTime H2Stream::note_idle_read(MonotonicTime begin) {
    if (life_ != Life::kShort || input_.size() > 0) {
        return MonotonicTime::max();
    }
    if (!has_responded_ && connection_.env().clock.now() < begin + kShortReadMax) {
        return begin + kShortReadMax;
    }
    static_cast<void>(become_long_lived());  // read() returns the refusal
    return MonotonicTime::max();
}

async::Task<Result<Bytes>> H2Stream::uncompress(Bytes compressed) {
    if (head_.header("grpc-encoding").value_or("identity") == "identity") {
        co_return Status(Code::kInvalidArgument, "a message is compressed without grpc-encoding");
    }
    Inflater inflater(compressed);
    Bytes plain;
    for (;;) {
        const std::size_t step = std::clamp(plain.size(), kInflatedStepMin, kInflatedStepMax);
        connection_.note_work(step / kCopiedPerWork);
        Status room = head_.make_room(step);
        const Result<bool> is_whole = room.ok() ? inflater.step(plain, step) : std::move(room);
        const std::size_t bytes_max = connection_.options().message_bytes_max;
        Status going = is_whole.ok() ? check_waiting() : is_whole.status();
        if (going.ok() && plain.size() > bytes_max) {
            going = too_large("more than " + std::to_string(bytes_max));
        }
        const bool has_ended = !going.ok() || *is_whole;
        inflating_bytes_ = has_ended ? 0 : compressed.size() + plain.size();
        recount();
        KVSTORE_CO_TRY_OK(going);
        if (has_ended) {
            co_return plain;
        }
        while (connection_.has_used_turn() && !is_closed_) {
            co_await async::next_turn(connection_.env().scheduler);
        }
    }
}

// ---- output ----

void H2Stream::write(ByteView message) {
    queue(message);
    connection_.settle();
}

void H2Stream::queue(ByteView message) {
    if (is_closed_) {
        return;
    }
    Bytes& to = postponed_ ? *postponed_ : output_.back();
    if (is_gzip_ && message.size() >= kGzippedBytesMin && message.size() <= kGzippedBytesMax &&
        !connection_.has_used_turn()) {
        connection_.note_work(message.size());
        append_message(to, MessagePrefix::Form::kCompressed, gzip(message));
    } else {
        connection_.note_work(message.size() / kCopiedPerWork);
        append_message(to, MessagePrefix::Form::kPlain, message);
    }
    announce_output();
}

void H2Stream::write_encoded(const MessageEncoder& message) {
    queue(message);
    connection_.settle();
}

void H2Stream::queue(const MessageEncoder& message) {
    // The streams of an evicted connection close only at the end of the iteration.
    if (is_closed_ || !connection_.is_open()) {
        return;
    }
    if (is_gzip_ || postponed_) {
        queue(message.encode());
        return;
    }
    Bytes& to = output_.back();
    const std::size_t size = message.size();
    const std::size_t end = to.size() + kPrefixSize + size;
    to.reserve(end);
    append_prefix(to, {.size = size});
    message.append_to(to);
    KVSTORE_ASSERT(to.size() == end);
    connection_.note_work(size / kCopiedPerWork);
    announce_output();
}

async::Task<Status> H2Stream::write_large(ByteView start, ByteView rest) {
    KVSTORE_ASSERT(!postponed_);
    if (is_closed_) {
        co_return check_waiting();
    }
    append_prefix(output_.back(), {.size = start.size() + rest.size()});
    output_.back() += start;
    postponed_.emplace();
    Status going;
    while (going.ok() && rest.size() > kLargePieceBytes) {
        connection_.note_work(kLargePieceBytes / kCopiedPerWork);
        output_.back() += rest.substr(0, kLargePieceBytes);
        rest.remove_prefix(kLargePieceBytes);
        announce_output();
        connection_.settle();
        going = co_await wait_for_room();
    }
    // After half a message, the client would report damage instead of the call's status.
    const Bytes postponed = std::exchange(postponed_, std::nullopt).value_or(Bytes());
    if (!is_closed_) {
        output_.back().append(rest).append(postponed);
    }
    announce_output();
    connection_.settle();
    co_return going;
}

void H2Stream::announce_output() {
    recount();
    if (is_closed_) {
        return;
    }
    if (std::exchange(has_responded_, true)) {
        connection_.session().resume(id_);
    } else if (is_gzip_) {
        connection_.session().respond(id_, kResponseHead, H2Session::Body::kFollows);
    } else {
        connection_.session().respond_to_call(id_);
    }
}

async::Task<Status> H2Stream::wait_for_room() {
    env::Clock& clock = connection_.env().clock;
    MonotonicTime until = MonotonicTime::max();
    for (std::size_t unsent = SIZE_MAX;;) {
        KVSTORE_CO_TRY_OK(check_waiting());
        if (silence_max_ && std::exchange(unsent, output_.size()) > output_.size()) {
            until = clock.now() + *silence_max_;
        }
        if (output_.size() > kUnsentBytesMax && silence_max_ && clock.now() >= until) {
            co_return Status(Code::kDeadlineExceeded,
                             "no reply was read for " + format_duration(*silence_max_));
        }
        if (output_.size() > kUnsentBytesMax) {
            co_await wait(until);
        } else if (connection_.has_used_turn()) {
            co_await async::next_turn(connection_.env().scheduler);
        } else {
            co_return Status();
        }
    }
}

async::Task<Status> H2Stream::pause(Duration span) {
    KVSTORE_CO_TRY_OK(check_waiting());
    KVSTORE_CO_TRY_OK(become_long_lived());
    co_return co_await sleep(span);
}

async::Task<Status> H2Stream::sleep(Duration span) {
    env::Clock& clock = connection_.env().clock;
    for (const MonotonicTime until = clock.now() + span;;) {
        KVSTORE_CO_TRY_OK(check_waiting());
        if (std::exchange(is_nudged_, false) || clock.now() >= until) {
            co_return Status();
        }
        co_await wait(until);
    }
}

void H2Stream::nudge() {
    is_nudged_ = true;
    wake();
}

void H2Stream::hold(std::size_t bytes) {
    held_bytes_ = bytes;
    recount();
}

void H2Stream::hold_shared(std::size_t bytes) {
    feed_bytes_ = bytes;
    recount();
    connection_.settle();
}

void H2Stream::finish(CallEnd end) {
    if (end.code == CallCode::kResourceExhausted) {
        connection_.note_work(H2Connection::kTurnWork);  // it may have built much, and sent nothing
    }
    if (is_closed_) {
        return;
    }
    end_ = std::move(end);
    input_.clear();
    large_ = Large::kNone;
    recount();
    // next_piece() is called only while the window is open, which trailers need not wait for.
    answer_ = output_.size() > 0 ? Answer::kWritten : Answer::kEnded;
    if (answer_ == Answer::kEnded) {
        send_end();
    }
}

// As trailers, or as the only headers of a call without a reply.
void H2Stream::send_end() {
    const bool has_succeeded = has_responded_ && end_.code == CallCode::kOk;
    if (has_succeeded && head_.trailers.empty()) {
        connection_.session().send_ok_trailers(id_);
        return;
    }
    const std::string code = std::to_string(static_cast<unsigned>(end_.code));
    const std::string text = encode_status_text(end_.message);
    std::string details = base64_encode(end_.details);
    details.resize(details.find_last_not_of('=') + 1);
    std::vector<Field> fields(kResponseHead.begin(),
                              has_responded_ ? kResponseHead.begin() : kResponseHead.end() - 1);
    fields.emplace_back("grpc-status", code);
    if (has_succeeded) {
        fields.insert(fields.end(), head_.trailers.begin(), head_.trailers.end());
    }
    if (!text.empty()) {
        fields.emplace_back("grpc-message", text);
    }
    if (!details.empty()) {
        fields.emplace_back("grpc-status-details-bin", details);
    }
    if (has_responded_) {
        connection_.session().send_trailers(id_, fields);
    } else {
        connection_.session().respond(id_, fields, H2Session::Body::kNone);
    }
}

// ---- the call ----

std::optional<ByteView> H2Stream::find_only_message() const {
    const auto prefix = find_message();
    const bool is_only = is_call_ && has_input_ended_ && refusal_.ok() && prefix &&
                         prefix->form == MessagePrefix::Form::kPlain &&
                         kPrefixSize + prefix->size == input_.size() && check_waiting().ok();
    return is_only ? std::optional(input_.view().substr(kPrefixSize)) : std::nullopt;
}

bool H2Stream::try_begin_call() {
    CallService* const calls = connection_.service().calls();
    const auto message = find_only_message();
    if (!message || calls == nullptr || !calls->try_begin(head_, *message, deadline_, *this)) {
        return false;
    }
    connection_.note_work(message->size());
    return true;
}

void H2Stream::set(UnaryEnd end) {
    if (end.end.code == CallCode::kOk) {
        queue(end.reply);
    }
    finish(std::move(end.end));
    connection_.update_account();
    end_pending();
}

void H2Stream::reply(const MessageEncoder& message) {
    queue(message);
    finish({});
    connection_.update_account();
    end_pending();
}

async::Task<void> H2Stream::serve_call() {
    // Clients connect as soon as the port is open, and most starts are over in a moment.
    constexpr Duration kStartPause = std::chrono::milliseconds(20);
    constexpr int kStartPausesMax = 150;
    for (int pauses = 0; pauses < kStartPausesMax && connection_.service().calls() == nullptr;
         ++pauses) {
        if (const Status paused = co_await sleep(kStartPause); !paused.ok()) {
            break;
        }
    }
    CallService* const calls = connection_.service().calls();
    if (!refusal_.ok()) {
        finish(calls != nullptr ? calls->refuse(refusal_) : end_of(refusal_));
    } else if (calls == nullptr) {
        finish(
            end_of({Code::kUnavailable, "the node is not ready yet; see /readyz for the reason"}));
    } else {
        CallEnd end = co_await calls->call(this);
        hold(0);
        // A service may have replaced the reason with a general text.
        if (life_ == Life::kRefused && end.code == CallCode::kResourceExhausted) {
            end.message = refusal_.message();
        }
        finish(std::move(end));
    }
}

}  // namespace kvstore::http::internal
