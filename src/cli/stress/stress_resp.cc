#include <deque>
#include <memory>
#include <optional>
#include <utility>

#include "async/sync.h"
#include "cli/redis/protocol.h"
#include "cli/stress/stress_load.h"
#include "env/timer.h"
#include "security/caller.h"

namespace kvstore::cli {
namespace {

using redis::append_bulk;

// 0: the first reply is incomplete or malformed.
std::size_t reply_size(ByteView input) {
    const Result<std::size_t> size = redis_protocol::parse_reply(input, /*reply=*/nullptr);
    return size.ok() ? *size : 0;
}

Status status_of_reply(ByteView reply) {
    return reply.starts_with('-') ? redis::status_of_error(reply.substr(1, reply.size() - 3))
                                  : Status();
}

// One client: keeps `pipeline` commands on their way until the feed ends, then closes.
class LoadConnection final : public env::ConnectionHandler {
public:
    LoadConnection(StressFeed& feed,
                   const StressRun& run,
                   std::uint64_t pipeline,
                   async::Gate& gate)
        : feed_(feed), run_(run), pipeline_(pipeline), gate_(gate) {}

    // Gives the connection up when no reply has come since the last look.
    void watch(env::Clock& clock, env::Connection& connection) {
        if (!timer_) {
            timer_.emplace(clock);
        }
        timer_->start(clock.now() + StressServer::kAnswerTimeout, [this, &clock, &connection] {
            if (std::exchange(has_heard_, false)) {
                watch(clock, connection);
            } else {
                is_late_ = true;
                connection.close(env::Connection::CloseMode::kNow);
            }
        });
    }

    void begin(env::Connection& connection, std::string_view authorization) {
        is_logging_in_ = !authorization.empty();
        if (is_logging_in_) {
            const security::Credentials login = security::parse_authorization(authorization);
            redis::append_auth(connection.output(), login.user, login.secret);
            connection.flush_later();
        } else {
            send(connection);
        }
    }

    void send(env::Connection& connection) {
        StressRun::Operation operation;
        while (waiting_.size() < pipeline_ && feed_.begin(&operation)) {
            const std::string key = run_.key(operation.key);
            waiting_.push_back({operation, stopwatch_nanoseconds()});
            Bytes& output = connection.output();
            output += operation.is_read ? "*2\r\n$3\r\nGET\r\n" : "*3\r\n$3\r\nSET\r\n";
            append_bulk(output, key);
            if (!operation.is_read) {
                append_bulk(output, run_.value());
            }
        }
        connection.flush_later();
        if (waiting_.empty()) {
            connection.close(env::Connection::CloseMode::kAfterFlush);
        }
    }

    void on_input(env::Connection& connection) override {
        has_heard_ = true;
        if (is_logging_in_) {
            take_login(connection);
            return;
        }
        std::size_t used = 0;
        while (!waiting_.empty()) {
            const ByteView rest = connection.input().substr(used);
            const std::size_t size = reply_size(rest);
            if (size == 0) {
                break;
            }
            const Waiting done = waiting_.front();
            waiting_.pop_front();
            feed_.end(done.operation, done.began_ns, status_of_reply(rest.substr(0, size)));
            used += size;
        }
        if (used > 0) {
            connection.consume(used);
            send(connection);
        }
    }

    void on_closed(env::Connection& /*connection*/, const Status& reason) override {
        timer_.reset();
        const std::string words =
            reason.ok() ? "the server closed the connection" : reason.to_string();
        const Status why(Code::kUnavailable, is_late_ ? "timed out waiting for a reply" : words);
        if (StressRun::Operation first; is_logging_in_ && feed_.begin(&first)) {
            feed_.end(first, 0, login_.ok() ? why : login_);
        }
        for (const Waiting& left : waiting_) {
            feed_.end(left.operation, left.began_ns, why);
        }
        waiting_.clear();
        gate_.leave();
    }

private:
    struct Waiting {
        StressRun::Operation operation;
        std::uint64_t began_ns;
    };

    void take_login(env::Connection& connection) {
        const std::size_t size = reply_size(connection.input());
        if (size == 0) {
            return;
        }
        login_ = status_of_reply(connection.input().substr(0, size));
        connection.consume(size);
        is_logging_in_ = !login_.ok();
        if (login_.ok()) {
            send(connection);
        } else {
            connection.close(env::Connection::CloseMode::kNow);
        }
    }

    StressFeed& feed_;
    const StressRun& run_;
    std::uint64_t pipeline_;
    async::Gate& gate_;
    std::deque<Waiting> waiting_;
    std::optional<env::Timer> timer_;
    Status login_;
    bool is_logging_in_ = false;
    bool has_heard_ = false;
    bool is_late_ = false;
};

}  // namespace

async::Task<Status> drive_resp(env::Env* env,
                               StressServer server,
                               const StressRun* run,
                               StressFeed* feed) {
    async::Gate gate(env->scheduler);
    Status failure;
    for (std::uint64_t i = 0; i < server.connections; ++i) {
        if (!gate.try_enter()) {
            break;
        }
        auto handler = std::make_unique<LoadConnection>(*feed, *run, server.pipeline, gate);
        LoadConnection* const load = handler.get();
        const auto deadline =
            async::Deadline::after(env->clock.now(), StressServer::kConnectTimeout);
        auto connected =
            co_await env->network.connect(server.address, std::move(handler), deadline);
        if (!connected.ok()) {
            gate.leave();
            failure = connected.status();
            break;
        }
        load->watch(env->clock, **connected);
        load->begin(**connected, server.authorization);
    }
    co_await gate.close();
    co_return failure;
}

}  // namespace kvstore::cli
