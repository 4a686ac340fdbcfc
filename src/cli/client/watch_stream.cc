#include "cli/client/watch_stream.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <boost/json/array.hpp>

namespace kvstore::cli {

namespace json = boost::json;

WatchStream::WatchStream(env::Env& env, const ApiOptions& api, WatchOptions options)
    : client_(env, api), options_(std::move(options)) {}

http::ClientRequest WatchStream::request() const {
    const bool is_feed = !options_.feed.empty();
    Target target = is_feed ? Target("/v1/feeds/" + http::percent_encode(options_.feed) + "/events")
                            : client_.target("/v1/watch/" + http::percent_encode(options_.key));
    if (!options_.is_prefix && !is_feed) {
        target.add("exact", "true");
    }
    if (options_.epoch != 0) {
        target.add("epoch", std::to_string(options_.epoch));
    }
    if (!options_.position.empty()) {
        target.add("position", options_.position);
    } else if (options_.after_revision) {
        target.add("after_revision", std::to_string(*options_.after_revision));
    }
    return {.target = target.text(), .headers = {{"Accept", "text/event-stream"}}};
}

void WatchStream::reset_attempts() {
    const RetryOptions retry{
        .mode = RetryMode::kFastFailover,
        .kind = RequestKind::kRead,
        .timeout = has_begun_ ? Duration(std::chrono::years(100)) : client_.options().timeout};
    attempts_ =
        std::make_unique<Attempts>(client_.env(), retry, client_.options().endpoints.size());
}

async::Task<Status> WatchStream::open() {
    if (preferred_) {
        client_.move_to(*preferred_);
        preferred_.reset();
    }
    const async::Deadline deadline{
        std::min(attempts_->next_deadline().at, client_.env().clock.now() + kSilenceMax)};
    KVSTORE_CO_TRY(const http::Response head, co_await client_.open_stream(request(), deadline));
    if (!head.content_type.starts_with("text/event-stream")) {
        co_return Status(Code::kInternal, "the response is not an event stream; check --endpoints");
    }
    reader_.emplace();
    co_return Status();
}

Result<json::object> WatchStream::accept(const ServerEvent& event) {
    std::optional<json::object> parsed = parse_object(event.data);
    if (!parsed) {
        return Status(Code::kInternal, "the server sent an event that is not a JSON object");
    }
    json::object& message = *parsed;
    if (event.name == "end") {
        http::Response problem;
        problem.status = static_cast<unsigned>(number_of(message, "status"));
        problem.body = event.data;
        return status_of_answer(problem);
    }
    const auto position = bytes_of(message, "position");
    if (!position) {
        return Status(Code::kInternal, "the server sent an event without a position");
    }
    options_.position = *position;
    if (message.contains("epoch")) {
        options_.epoch = static_cast<std::uint64_t>(number_of(message, "epoch"));
    }
    // A node may report "ready" and end the stream at once, repeatedly. That needs backoff too.
    if (!std::exchange(has_begun_, true) || event.name != "ready") {
        reset_attempts();
    }
    message.emplace("events", json::array());
    return std::move(message);
}

async::Task<Result<json::object>> WatchStream::receive() {
    if (!reader_) {
        KVSTORE_CO_TRY_OK(co_await open());
    }
    for (;;) {
        KVSTORE_CO_TRY(const auto event, reader_->take());
        if (event) {
            co_return accept(*event);
        }
        const async::Deadline deadline{
            std::min(attempts_->deadline().at, client_.env().clock.now() + kSilenceMax)};
        KVSTORE_CO_TRY(const Bytes piece, co_await client_.read_stream(deadline));
        reader_->add(piece);
    }
}

async::Task<Result<json::object>> WatchStream::next() {
    if (!has_begun_) {
        reset_attempts();
    }
    for (bool has_reported = false;;) {
        auto message = co_await receive();
        if (message.ok()) {
            co_return message;
        }
        // A partial event is dropped with its stream; the next stream sends it again.
        reader_.reset();
        KVSTORE_CO_TRY_OK(co_await client_.fail_over(attempts_.get(), message.status()));
        if (has_begun_ && attempts_->failed_rounds() > 1 && on_outage_ &&
            !std::exchange(has_reported, true)) {
            on_outage_(attempts_->error());
        }
    }
}

void WatchStream::restart() {
    reader_.reset();
    options_.position.clear();
    options_.after_revision.reset();
}

void WatchStream::prefer(std::size_t endpoint) {
    if (endpoint != client_.endpoint()) {
        preferred_ = endpoint;
        client_.disconnect();
    }
}

}  // namespace kvstore::cli
