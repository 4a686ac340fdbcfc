// Answers HTTP clients at every moment of a node's life: its services while it serves, and before
// and behind them answers about its health. A probe that finds nobody takes the node for dead, and
// restarts one that only waits for others.
#pragma once

#include <array>
#include <cstddef>
#include <string>
#include <string_view>

#include "async/task.h"
#include "base/time.h"
#include "env/clock.h"
#include "http/message.h"
#include "http/server.h"

namespace kvstore::server {

// Lifetime  Outlives the HTTP server.
// Runs on   One core.
class FrontDoor final : public http::Service {
public:
    // How long a request waits for a node that is starting.
    static constexpr Duration kStartWait = std::chrono::seconds(3);

    explicit FrontDoor(env::Clock& clock) : clock_(clock) {}

    // Names the node's work before it serves; /readyz shows it.
    void set_doing(std::string_view doing) { doing_ = doing; }
    // From now on these answer. Requires: they outlive the HTTP server.
    void open(http::Service& service, http::CallService* calls = nullptr) {
        service_ = &service;
        calls_ = calls;
    }
    // Tries try_handle(), then handle(), as the HTTP server does.
    async::Task<http::Response> respond(http::Request request);
    // Asks as a balancer does.
    async::Task<http::Response> readiness();
    async::Task<bool> is_ready();

    // How long a node that stops is to serve on, for those who ask /readyz regularly to learn of it
    // before its ports close. 0: nobody does.
    [[nodiscard]] Duration notice() const;

    bool try_begin_request(const http::Request& request, http::Responder& responder) override {
        return service_ != nullptr && service_->try_begin_request(request, responder);
    }
    bool try_handle(const http::Request& request, http::Response& response) override;
    async::Task<http::Response> handle(http::Request request) override;
    http::Response refuse(unsigned status, std::string_view why) override;
    http::CallService* calls() override { return calls_; }

private:
    async::Task<http::Response> handle_root(http::Request request);
    async::Task<http::Response> pass_on(http::Request&& request);  // no coroutine
    async::Task<http::Response> pass_on_after_start(http::Request request);
    [[nodiscard]] http::Response answer(const http::Request& request) const;

    env::Clock& clock_;
    http::Service* service_ = nullptr;  // null: not yet
    http::CallService* calls_ = nullptr;
    std::string doing_ = "it is starting";
    std::array<MonotonicTime, 3> asked_;  // the last questions for /readyz, the newest first
    std::size_t asked_count_ = 0;
};

}  // namespace kvstore::server
