#include "simulation/internal/resp_link.h"

#include <utility>

#include "async/sync.h"
#include "env/timer.h"

namespace kvstore::simulation::internal {
namespace {

using Replies = std::vector<redis_protocol::Reply>;
using Waiting = async::OneShot<Result<Replies>>;

Bytes encode(const std::vector<Bytes>& words) {
    Bytes bytes = "*" + std::to_string(words.size()) + "\r\n";
    for (const Bytes& word : words) {
        bytes += "$" + std::to_string(word.size()) + "\r\n" + word + "\r\n";
    }
    return bytes;
}

}  // namespace

// One connection and the reply that is awaited on it. Shared with the handler, since either may go
// first.
class RespLink::Line {
public:
    explicit Line(env::Clock& clock) : clock_(clock) {}

    void attach(env::Connection* connection) { connection_ = has_ended_ ? nullptr : connection; }
    [[nodiscard]] bool is_open() const { return connection_ != nullptr; }

    // `skipped` replies come before the `count` that are waited for.
    void begin(const Bytes& request,
               std::size_t skipped,
               std::size_t count,
               Waiting* waiting,
               async::Deadline deadline) {
        waiting_ = waiting;
        skipped_ = skipped;
        count_ = count;
        replies_.clear();
        connection_->output() += request;
        connection_->flush_later();
        timer_.start(deadline.at, [this] {
            break_off(Status(Code::kDeadlineExceeded, Effect::kUnknown, "no reply in time"));
        });
    }

    void on_input() {
        while (connection_ != nullptr && !connection_->input().empty()) {
            redis_protocol::Reply reply;
            const auto used = redis_protocol::parse_reply(
                connection_->input(), &reply, redis_protocol::kNoLimits);
            if (!used.ok() || (waiting_ == nullptr && *used > 0)) {
                break_off(Status(Code::kUnavailable, Effect::kUnknown, "an unexpected reply"));
                return;
            }
            if (*used == 0) {
                return;
            }
            connection_->consume(*used);
            take(std::move(reply));
        }
    }

    void on_closed() {
        connection_ = nullptr;
        has_ended_ = true;
        finish(Status(Code::kUnavailable, Effect::kUnknown, "the connection closed"));
    }

    void close() {
        if (connection_ != nullptr) {
            std::exchange(connection_, nullptr)->close(env::Connection::CloseMode::kNow);
        }
    }

private:
    void take(redis_protocol::Reply reply) {
        if (skipped_ > 0) {
            --skipped_;
            return;
        }
        replies_.push_back(std::move(reply));
        if (replies_.size() == count_) {
            finish(std::move(replies_));
        }
    }

    void break_off(const Status& why) {
        finish(why);
        close();
    }

    void finish(Result<Replies> result) {
        timer_.cancel();
        if (waiting_ != nullptr) {
            std::exchange(waiting_, nullptr)->set(std::move(result));
        }
    }

    env::Clock& clock_;
    env::Connection* connection_ = nullptr;
    Waiting* waiting_ = nullptr;
    std::size_t skipped_ = 0;
    std::size_t count_ = 0;
    Replies replies_;
    env::Timer timer_{clock_};
    bool has_ended_ = false;
};

class RespLink::Handler final : public env::ConnectionHandler {
public:
    explicit Handler(std::shared_ptr<Line> line) : line_(std::move(line)) {}
    void on_input(env::Connection& /*connection*/) override { line_->on_input(); }
    void on_closed(env::Connection& /*connection*/, const Status& /*reason*/) override {
        line_->on_closed();
    }

private:
    std::shared_ptr<Line> line_;
};

RespLink::RespLink(env::Env& env, env::Address server) : env_(env), server_(std::move(server)) {}

RespLink::~RespLink() {
    if (line_ != nullptr) {
        line_->close();
    }
}

bool RespLink::is_open() const {
    return line_ != nullptr && line_->is_open();
}

async::Task<Result<std::vector<redis_protocol::Reply>>> RespLink::call(
    std::vector<RespCommand> commands,
    std::vector<RespCommand> greeting,
    async::Deadline deadline) {
    Bytes request;
    std::size_t skipped = 0;
    if (!is_open()) {
        line_ = std::make_shared<Line>(env_.clock);
        auto connected =
            co_await env_.network.connect(server_, std::make_unique<Handler>(line_), deadline);
        if (!connected.ok()) {
            const Status why = connected.status();
            co_return Status(why.code(), std::string(why.message()));
        }
        line_->attach(*connected);
        if (!line_->is_open()) {
            co_return Status(Code::kUnavailable, "the server closed the connection at once");
        }
        skipped = greeting.size();
        for (const RespCommand& command : greeting) {
            request += encode(command);
        }
    }
    for (const RespCommand& command : commands) {
        request += encode(command);
    }
    Waiting waiting(env_.scheduler);
    line_->begin(request, skipped, commands.size(), &waiting, deadline);
    co_return co_await waiting;
}

}  // namespace kvstore::simulation::internal
