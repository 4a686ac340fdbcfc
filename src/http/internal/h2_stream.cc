// What all streams do, and plain requests.
#include "http/internal/h2_stream.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/assert.h"
#include "base/parse.h"

namespace kvstore::http::internal {
namespace {

// HTTP/2 counts so much more for each header.
constexpr std::size_t kFieldOverhead = 32;
constexpr std::size_t kStreamOverhead = 1024;
constexpr std::size_t kUsualHeaderCount = 8;
// A smaller answer is sent without asking the budget first.
constexpr std::size_t kAskedAnswerBytes = 1U << 20U;

Method method_named(std::string_view name) {
    using enum Method;
    for (const Method method : {kPost, kGet, kHead, kPut, kDelete, kPatch, kOptions}) {
        if (method_name(method) == name) {
            return method;
        }
    }
    return kOther;
}

unsigned refusal_status(const Status& why) {
    switch (why.code()) {
        case Code::kInvalidArgument: return 400;
        case Code::kDeadlineExceeded: return 408;
        case Code::kTooLarge: return 413;
        default: return 503;
    }
}

}  // namespace

H2Stream::H2Stream(H2Connection& connection, StreamId id, Request head)
    : connection_(connection), id_(id), head_(std::move(head)) {
    head_.headers.reserve(kUsualHeaderCount);
}

// ---- input ----

void H2Stream::take_header(Field field) {
    const auto [name, value] = field;
    if (name == "content-type") {
        is_call_ = is_call_type(value);
    }
    const std::size_t bytes_max = connection_.options().header_bytes_max;
    const std::size_t bytes = head_bytes_ + name.size() + value.size() + kFieldOverhead;
    if (bytes > bytes_max) {
        has_large_head_ = true;
        refuse({Code::kTooLarge, "the headers have more than " + format_size(bytes_max)});
    }
    if (!refusal_.ok()) {
        return;
    }
    head_bytes_ = bytes;
    if (name == ":method") {
        head_.method = method_named(value);
    } else if (name == ":path") {
        if (!parse_target(value, head_)) {
            head_.path.clear();
        }
    } else if (name == ":authority") {
        head_.headers.emplace_back("host", value);
    } else if (!name.starts_with(':')) {
        head_.headers.emplace_back(name, value);
    }
}

void H2Stream::resolve_client(const ClientResolver& resolver, const env::Connection& connection) {
    head_.peer = resolver.resolve(connection, head_.headers);
}

void H2Stream::end_headers(MonotonicTime now) {
    has_headers_ = true;
    recount();
    if (head_.path.empty()) {
        refuse({Code::kInvalidArgument, "malformed request target"});
    }
    if (is_call_) {
        note_call_headers(now);
    }
}

void H2Stream::take_data(ByteView data) {
    if (!refusal_.ok() || answer_ != Answer::kOpen) {
        return;
    }
    owed_bytes_ += data.size();
    input_.back().append(data);
    if (large_ == Large::kAdmitted) {
        arrived_at_ = connection_.env().clock.now();
    }
    if (is_call_) {
        look_at_message();
    }
    recount();
    wake();
}

void H2Stream::end_input() {
    has_input_ended_ = true;
    wake();
}

void H2Stream::refuse(Status why) {
    if (refusal_.ok()) {
        connection_.count_refusal();
        refusal_ = std::move(why);
        input_.clear();
        large_ = Large::kNone;
        recount();
        wake();
    }
}

Status H2Stream::become_long_lived() {
    if (life_ == Life::kShort) {
        Status added = connection_.add_long_lived();
        life_ = added.ok() ? Life::kLong : Life::kRefused;
        if (!added.ok()) {
            refuse(std::move(added));
        }
    }
    return life_ == Life::kRefused ? refusal_ : Status();
}

void H2Stream::give_credit() {
    if (owed_bytes_ > 0 && !has_input_ended_ && !is_closed_) {
        connection_.session().credit(id_, std::exchange(owed_bytes_, 0));
    }
}

void H2Stream::on_closed() {
    is_closed_ = true;
    if (life_ == Life::kLong) {
        connection_.remove_long_lived();
    }
    input_.clear();
    output_.clear();
    large_ = Large::kNone;
    recount();
    wake();
}

void H2Stream::recount() {
    const auto prefix = large_ == Large::kAdmitted ? parse_prefix(input_.view()) : std::nullopt;
    const StreamSizes now{
        .input =
            is_closed_ ? 0 : kStreamOverhead + head_bytes_ + input_.memory_bytes() + feed_bytes_,
        .output = output_.memory_bytes() + (postponed_ ? postponed_->size() : 0),
        .admitted = prefix ? prefix->size : 0,
        .held = held_bytes_ + inflating_bytes_,
        .kept = std::min(kept_bytes_, held_bytes_)};
    connection_.recount(std::exchange(sizes_, now), now);
}

// ---- waiting ----

Status H2Stream::check_waiting() const {
    if (is_closed_) {
        return {Code::kUnavailable, "the client has cancelled the call"};
    }
    if (connection_.is_draining()) {
        return {Code::kUnavailable, "the server is stopping"};
    }
    if (deadline_.at != MonotonicTime::max() &&
        deadline_.has_passed(connection_.env().clock.now())) {
        return {Code::kDeadlineExceeded, "the deadline has passed"};
    }
    return {};
}

async::Task<void> H2Stream::wait(MonotonicTime until) {
    auto* const place = std::ranges::find(waiters_, nullptr);
    KVSTORE_ASSERT(place != waiters_.end());
    async::OneShot<bool> woken(connection_.env().scheduler);
    env::Timer timer(connection_.env().clock);
    until = std::min(until, deadline_.at);
    if (until != MonotonicTime::max()) {
        timer.start(until, [this] { wake(); });
    }
    *place = &woken;
    connection_.settle();
    co_await woken;
}

void H2Stream::wake() {
    for (async::OneShot<bool>*& waiter : waiters_) {
        if (waiter != nullptr) {
            std::exchange(waiter, nullptr)->set(/*value=*/true);
        }
    }
}

// ---- output ----

H2Events::Piece H2Stream::next_piece(std::size_t size_max) {
    const std::size_t size = std::min(output_.size(), size_max);
    if (output_.size() > size || answer_ != Answer::kWritten) {
        return {.size = size, .next = H2Events::Next::kMore, .ready_bytes = output_.size()};
    }
    if (!is_call_) {
        return {.size = size, .next = H2Events::Next::kEnd};
    }
    send_end();
    return {.size = size, .next = H2Events::Next::kTrailers};
}

void H2Stream::give(std::size_t size, Bytes& to) {
    KVSTORE_ASSERT(size <= output_.size());
    to.append(output_.view().substr(0, size));
    output_.drop_piece(size);
    recount();
    wake();
}

// ---- the service ----

void H2Stream::begin(const std::shared_ptr<H2Stream>& self) {
    stage_ = Stage::kPending;
    if (is_call_ ? !try_begin_call() : !try_begin_plain()) {
        stage_ = Stage::kDeclined;
    } else if (stage_ == Stage::kPending) {
        self_ = self;
    }
}

void H2Stream::end_pending() {
    KVSTORE_ASSERT(stage_ == Stage::kPending);
    stage_ = Stage::kAnswered;
    if (self_ != nullptr) {
        connection_.end_pending(std::move(self_));
    }
}

async::Task<void> H2Stream::serve() {
    return is_call_ ? serve_call() : serve_plain();
}

// ---- plain requests ----

bool H2Stream::try_begin_plain() {
    return has_input_ended_ && input_.size() == 0 && refusal_.ok() &&
           connection_.service().try_begin_request(head_, *this);
}

void H2Stream::respond(Response response) {
    KVSTORE_ASSERT(response.feed == nullptr);
    if (connection_.is_open()) {
        refuse_if_too_large(response);
        send_plain(std::move(response));
        connection_.update_account();
    }
    end_pending();
}

async::Task<Status> H2Stream::wait_for_body() {
    const ServerOptions& options = connection_.options();
    const MonotonicTime begin = connection_.env().clock.now();
    for (bool is_first = true;; is_first = false) {
        KVSTORE_CO_TRY_OK(refusal_);
        if (input_.size() > options.body_bytes_max) {
            co_return Status(Code::kTooLarge,
                             "the body has more than " + format_size(options.body_bytes_max));
        }
        if (has_input_ended_ && !is_closed_) {
            co_return Status();
        }
        const std::chrono::seconds earned(input_.size() / ServerOptions::kBodyBytesPerSecond);
        deadline_ = async::Deadline::after(begin, options.body_timeout + earned);
        KVSTORE_CO_TRY_OK(check_waiting());
        KVSTORE_CO_TRY_OK(head_.make_room(H2Session::kWideWindow));
        // HTTP has no other expectation than 100-continue.
        if (is_first && input_.size() == 0 && head_.header("expect")) {
            connection_.session().ask_for_body(id_);
        }
        if (input_.size() >= H2Session::kStreamWindow / 2) {
            connection_.session().widen(id_);
        }
        give_credit();
        co_await wait(MonotonicTime::max());
    }
}

async::Task<void> H2Stream::serve_plain() {
    Service& service = connection_.service();
    if (Status arrived = co_await wait_for_body(); !arrived.ok()) {
        if (!is_closed_) {
            refuse(std::move(arrived));
            const unsigned status = has_large_head_ ? 431 : refusal_status(refusal_);
            send_plain(service.refuse(status, refusal_.message()));
        }
        co_return;
    }
    Request request = head_;
    request.requester = this;
    request.body = std::exchange(input_.back(), {});
    hold(request.body.size());
    Response response;
    if (!service.try_handle(request, response)) {
        response = co_await service.handle(std::move(request));
    }
    hold(0);
    refuse_if_too_large(response);
    std::shared_ptr<Feed> feed = response.feed;
    send_plain(std::move(response));
    if (!is_closed_ && answer_ == Answer::kOpen) {
        co_await serve_feed(std::move(feed));
    }
}

// The answer to a write is always sent, since a refusal would say that nothing was done.
void H2Stream::refuse_if_too_large(Response& response) {
    if (head_.method == Method::kGet && response.body.size() > kAskedAnswerBytes) {
        if (const Status room = head_.make_room(response.body.size()); !room.ok()) {
            connection_.count_refusal();
            response = connection_.service().refuse(503, room.message());
        }
    }
}

void H2Stream::send_plain(Response response) {
    if (is_closed_) {
        return;
    }
    connection_.note_work(response.body.size());
    const std::string status = std::to_string(response.status);
    const std::string length = std::to_string(response.body.size());
    const bool may_have_body =
        response.status != 204 && response.status != 304 && response.feed == nullptr;
    std::vector<Field> fields{{":status", status}, {"x-content-type-options", "nosniff"}};
    if (!response.content_type.empty()) {
        fields.emplace_back("content-type", response.content_type);
    }
    if (may_have_body) {
        fields.emplace_back("content-length", length);
    }
    fields.insert(fields.end(), response.headers.begin(), response.headers.end());
    if (may_have_body && head_.method != Method::kHead) {
        output_.back() = std::move(response.body);
    }
    const bool goes_on = response.feed != nullptr && head_.method != Method::kHead;
    answer_ = goes_on ? Answer::kOpen : Answer::kWritten;
    recount();
    using enum H2Session::Body;
    connection_.session().respond(id_, fields, goes_on || output_.size() > 0 ? kFollows : kNone);
}

}  // namespace kvstore::http::internal
