// A server for tests of clients. It answers with the bytes that a test has queued.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/env.h"

namespace kvstore::http {

// A request counts as soon as its head has come.
class ScriptedServer {
public:
    static constexpr const char* kHangUp = "<hang up>";  // at the end of an answer

    ScriptedServer(env::Env& env, const env::Address& address)
        : listener_(*env.network.listen(address, [this](env::Connection& connection) {
              ++connection_count;
              newest_ = &connection;
              return std::make_unique<Line>(*this);
          })) {}

    // Requires: the newest connection is open.
    void send_more(ByteView bytes) {
        newest_->output() += bytes;
        newest_->flush_later();
    }

    std::deque<Bytes> answers;    // empty: requests get none
    std::vector<Bytes> requests;  // each with the body of the one before it in front
    std::size_t connection_count = 0;

private:
    class Line final : public env::ConnectionHandler {
    public:
        explicit Line(ScriptedServer& server) : server_(server) {}

        void on_input(env::Connection& connection) override {
            const std::size_t end = connection.input().find("\r\n\r\n");
            if (end == ByteView::npos) {
                return;
            }
            server_.requests.emplace_back(connection.input().substr(0, end + 2));
            connection.consume(end + 4);
            if (server_.answers.empty()) {
                return;
            }
            const Bytes answer = std::move(server_.answers.front());
            server_.answers.pop_front();
            connection.output() += answer.substr(0, answer.find(kHangUp));
            connection.flush_later();
            if (answer.ends_with(kHangUp)) {
                connection.close(env::Connection::CloseMode::kAfterFlush);
            }
        }
        void on_closed(env::Connection& /*connection*/, const Status& /*reason*/) override {}

    private:
        ScriptedServer& server_;
    };

    env::Connection* newest_ = nullptr;
    std::unique_ptr<env::Listener> listener_;
};

}  // namespace kvstore::http
