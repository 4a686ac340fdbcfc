#include "cli/redis/connection.h"

#include <utility>

#include "async/sync.h"
#include "base/parse.h"
#include "env/duplex_handler.h"
#include "env/timer.h"

namespace kvstore::cli::redis {

// Shared with the handler, which the network may keep after close().
struct Connection::Link {
    explicit Link(async::Scheduler& scheduler) : has_news(scheduler) {}

    env::Connection* stream = nullptr;  // null once it has ended
    Bytes input;
    std::size_t consumed = 0;
    bool is_paused = false;
    std::string end_reason = "the connection was closed";
    async::Event has_news;

    void resume() {
        if (std::exchange(is_paused, false) && stream != nullptr) {
            stream->resume_input();
        }
    }
};

class Connection::Handler final : public env::DuplexHandler {
public:
    explicit Handler(std::shared_ptr<Link> link) : link_(std::move(link)) {}

    void on_input(env::Connection& stream) override {
        constexpr std::size_t kUnreadBytesMax = 32U << 20U;
        link_->input.erase(0, std::exchange(link_->consumed, 0));
        link_->input.append(stream.input());
        stream.consume(stream.input().size());
        if (link_->input.size() > kUnreadBytesMax && !std::exchange(link_->is_paused, true)) {
            stream.pause_input();
        }
        link_->has_news.set();
    }

    void on_input_end(env::Connection& stream) override {
        stream.close(env::Connection::CloseMode::kNow);
    }

    void on_closed(env::Connection& /*stream*/, const Status& reason) override {
        link_->stream = nullptr;
        if (!reason.ok()) {
            link_->end_reason = reason.message();
        }
        link_->has_news.set();
    }

private:
    std::shared_ptr<Link> link_;
};

Connection::Connection(env::Env& env, Server server) : env_(env), server_(std::move(server)) {}

async::Task<Result<Replies>> Connection::exchange(std::uint64_t database,
                                                  const Requests* requests) {
    KVSTORE_CO_TRY_OK(co_await open(database));
    send(requests->bytes);
    co_return co_await read_replies(requests->count);
}

async::Task<Result<Replies>> Connection::call(std::uint64_t database, Requests requests) {
    Backoff backoff(*this);
    while (true) {
        Result<Replies> replies = co_await exchange(database, &requests);
        const Status outcome = replies.ok() ? check(*replies) : replies.status();
        if (outcome.ok()) {
            co_return replies;
        }
        KVSTORE_CO_TRY_OK(co_await backoff.wait(outcome));
    }
}

Status Connection::check(const Replies& replies) const {
    for (const Reply& reply : replies) {
        if (reply.is_error()) {
            return status_of_error(reply.text).with_context(server_.name);
        }
    }
    return {};
}

async::Task<Status> Connection::open(std::uint64_t database) {
    if (!check_open().ok()) {
        KVSTORE_CO_TRY_OK(co_await connect());
    }
    if (database != database_) {
        Requests select = make_request({"SELECT", std::to_string(database)});
        const Status selected = co_await run_setup(std::move(select.bytes));
        if (selected.code() == Code::kOutOfRange) {
            const std::string number = std::to_string(database);
            co_return Status(selected.code(),
                             std::string(selected.message()) + "; create database " + number +
                                 " first, with `kvstore keyspace create redis/" + number +
                                 "`, or raise `databases` if the server is Redis");
        }
        KVSTORE_CO_TRY_OK(selected);
        database_ = database;
    }
    co_return Status();
}

async::Task<Status> Connection::connect() {
    close();
    const auto link = std::make_shared<Link>(env_.scheduler);
    const auto deadline = async::Deadline::after(env_.clock.now(), server_.timeout);
    auto handler = std::make_unique<Handler>(link);
    const auto stream =
        co_await server_.network->connect(server_.address, std::move(handler), deadline);
    KVSTORE_CO_TRY_OK(stream.status().with_context(server_.name));
    link->stream = *stream;
    link_ = link;
    database_ = 0;
    Bytes greeting;
    if (server_.secret) {
        append_auth(greeting, server_.user, *server_.secret);
    } else {
        // Its reply shows whether a login is needed, and whether this is a Redis port at all.
        greeting = make_request({"PING"}).bytes;
    }
    KVSTORE_CO_TRY_OK(co_await run_setup(std::move(greeting)));
    has_connected_ = true;
    co_return Status();
}

async::Task<Status> Connection::run_setup(Bytes command) {
    send(command);
    KVSTORE_CO_TRY(const Replies replies, co_await read_replies(1));
    const Status outcome = check(replies);
    if (!outcome.ok()) {
        close();
    }
    co_return outcome;
}

void Connection::send(ByteView bytes) {
    if (link_ != nullptr && link_->stream != nullptr) {
        link_->stream->output().append(bytes);
        link_->stream->flush_later();
    }
}

async::Task<Result<Replies>> Connection::read_replies(std::size_t count) {
    Replies replies;
    replies.reserve(count);
    Status failure;
    while (replies.size() < count && failure.ok()) {
        // Measuring first saves copying the start of a large reply each time that more arrives.
        const Result<std::size_t> size = redis_protocol::parse_reply(input(), /*reply=*/nullptr);
        if (!size.ok()) {
            failure = Status(Code::kInvalidArgument,
                             server_.name +
                                 " does not answer in the Redis protocol; check the port, and "
                                 "whether it needs TLS");
        } else if (*size > 0) {
            consume(*redis_protocol::parse_reply(input(), &replies.emplace_back()));
        } else {
            failure = co_await wait_for_input(server_.timeout);
        }
    }
    if (!failure.ok()) {
        close();
        co_return failure;
    }
    co_return replies;
}

void Connection::close() {
    if (const std::shared_ptr<Link> link = std::exchange(link_, nullptr);
        link != nullptr && link->stream != nullptr) {
        link->stream->close(env::Connection::CloseMode::kNow);
    }
}

ByteView Connection::input() const {
    return link_ != nullptr ? ByteView(link_->input).substr(link_->consumed) : ByteView();
}

void Connection::consume(std::size_t size) {
    if (size > 0) {
        link_->consumed += size;
    }
    if (link_ != nullptr && input().empty()) {
        link_->resume();
    }
}

Status Connection::check_open() const {
    if (link_ != nullptr && link_->stream != nullptr) {
        return {};
    }
    return {Code::kUnavailable,
            server_.name + ": " + (link_ != nullptr ? link_->end_reason : "not connected")};
}

async::Task<Status> Connection::wait_for_input(Duration timeout) {
    KVSTORE_CO_TRY_OK(check_open());
    const std::shared_ptr<Link> link = link_;
    const std::size_t size = input().size();
    env::Timer timer(env_.clock);
    timer.start(env_.clock.now() + timeout, [&link] { link->has_news.set(); });
    link->has_news.reset();
    link->resume();
    co_await link->has_news;
    if (input().size() > size) {
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(check_open());
    co_return Status(Code::kDeadlineExceeded,
                     server_.name + " has sent nothing for " + format_duration(timeout));
}

async::Task<Status> Backoff::wait(Status why) {
    env::Env& env = connection_.env_;
    if (!retry_) {
        const auto deadline = async::Deadline::after(env.clock.now(), connection_.server_.timeout);
        retry_.emplace(env, env::RetryPolicy{.deadline = deadline});
    }
    const bool is_temporary = connection_.has_connected_ && (why.code() == Code::kUnavailable ||
                                                             why.code() == Code::kDeadlineExceeded);
    const bool tries_again = co_await retry_->wait_if(is_temporary);
    co_return tries_again ? Status() : why;
}

}  // namespace kvstore::cli::redis
