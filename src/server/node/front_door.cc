#include "server/node/front_door.h"

#include <algorithm>
#include <utility>

#include "frontend/console/files.h"
#include "frontend/rest/event_source.h"

namespace kvstore::server {
namespace {

// Containers are often killed ten seconds after they were asked to stop.
constexpr Duration kNoticeMax = std::chrono::seconds(5);

http::Response text(unsigned status, std::string body) {
    return {.status = status, .content_type = "text/plain; charset=utf-8", .body = std::move(body)};
}

bool asks_for_life(const http::Request& request) {
    return request.path == "/livez" || request.path == "/healthz" || request.path == "/startupz";
}

}  // namespace

Duration FrontDoor::notice() const {
    if (asked_count_ < asked_.size()) {
        return {};
    }
    const Duration pause = std::max(asked_[0] - asked_[1], asked_[1] - asked_[2]);
    const bool goes_on = clock_.now() - asked_[0] <= 2 * pause;
    return goes_on ? std::min(2 * pause, kNoticeMax) : Duration();
}

bool FrontDoor::try_handle(const http::Request& request, http::Response& response) {
    if (request.path.starts_with(console::kFilesPrefix) &&
        console::try_serve_file(request, response)) {
        return true;
    }
    if (request.path == "/readyz") {
        std::shift_right(asked_.begin(), asked_.end(), 1);
        asked_[0] = clock_.now();
        ++asked_count_;
    }
    if (service_ != nullptr) {
        return service_->try_handle(request, response);
    }
    if (!asks_for_life(request) && request.path != "/readyz") {
        return false;
    }
    response = answer(request);
    return true;
}

async::Task<http::Response> FrontDoor::handle(http::Request request) {
    return request.path == "/" ? handle_root(std::move(request)) : pass_on(std::move(request));
}

// The status is that of a health probe, also for a browser.
async::Task<http::Response> FrontDoor::handle_root(http::Request request) {
    const bool is_for_page = console::asks_for_page(request);
    http::Response response = co_await pass_on(std::move(request));
    if (is_for_page) {
        console::put_page(response);
    }
    response.headers.emplace_back("Vary", "Accept");
    co_return response;
}

async::Task<http::Response> FrontDoor::pass_on(http::Request&& request) {
    return service_ != nullptr ? service_->handle(std::move(request))
                               : pass_on_after_start(std::move(request));
}

// Scripts wait for the port and then send requests. Most starts are over in a moment.
async::Task<http::Response> FrontDoor::pass_on_after_start(http::Request request) {
    const MonotonicTime until = clock_.now() + kStartWait;
    while (service_ == nullptr && clock_.now() < until) {
        co_await clock_.sleep(std::chrono::milliseconds(10));
    }
    if (service_ == nullptr) {
        co_return answer(request);
    }
    if (http::Response response; service_->try_handle(request, response)) {
        co_return response;
    }
    co_return co_await service_->handle(std::move(request));
}

async::Task<http::Response> FrontDoor::respond(http::Request request) {
    if (http::Response response; try_handle(request, response)) {
        co_return response;
    }
    co_return co_await handle(std::move(request));
}

async::Task<http::Response> FrontDoor::readiness() {
    http::Request request;
    request.path = "/readyz";
    return respond(std::move(request));
}

async::Task<bool> FrontDoor::is_ready() {
    const http::Response response = co_await readiness();
    co_return response.status == 200;
}

http::Response FrontDoor::refuse(unsigned status, std::string_view why) {
    return service_ != nullptr ? service_->refuse(status, why) : text(status, std::string(why));
}

http::Response FrontDoor::answer(const http::Request& request) const {
    if (asks_for_life(request)) {
        return text(200, "ok\n");
    }
    if (request.path == "/readyz") {
        return text(503, "[-]serving not yet: " + doing_ + "\nnot ready\n");
    }
    http::Response response = text(503,
                                   R"({"type":"about:blank","title":"unavailable","status":503,)"
                                   R"("detail":"the node does not serve yet: )" +
                                       doing_ + R"(","effect":"none"})" + "\n");
    response.content_type = "application/problem+json";
    response.headers.emplace_back("Retry-After", "1");
    if (rest::is_from_event_source(request)) {
        rest::invite_reconnect(response);
    }
    return response;
}

}  // namespace kvstore::server
