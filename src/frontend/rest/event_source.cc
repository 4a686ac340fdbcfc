#include "frontend/rest/event_source.h"

namespace kvstore::rest {

std::string event_opening(std::string_view event, bool is_websocket) {
    if (is_websocket) {
        return R"({"event":")" + std::string(event) + R"(",)";
    }
    // Changes have no name, so that they reach `onmessage` of a browser's EventSource.
    return event == "change" ? "data: {" : "event: " + std::string(event) + "\ndata: {";
}

// The id comes last, since some clients note it before the event is whole.
std::string event_closing(const std::string& position, bool is_websocket) {
    const std::string member = R"("position":")" + position + R"("})";
    return is_websocket ? member : member + "\nid: " + position + "\n\n";
}

http::Response event_stream(std::shared_ptr<http::Feed> feed) {
    // Without the second header, nginx holds events back.
    return {.content_type = std::string(kEventStreamType),
            .headers = {{"Cache-Control", "no-store"}, {"X-Accel-Buffering", "no"}},
            .feed = std::move(feed)};
}

bool is_from_event_source(const http::Request& request) {
    return request.method == http::Method::kGet && !request.is_websocket &&
           (request.path.starts_with(kWatchPrefix) ||
            (request.path.starts_with(kFeedsPrefix) &&
             request.path.ends_with(kFeedEventsSuffix))) &&
           request.header("Accept").value_or("").contains(kEventStreamType);
}

void invite_reconnect(http::Response& response) {
    if (response.status != 429 && response.status != 503 && response.status != 504) {
        return;
    }
    std::erase(response.body, '\n');
    // The event has no ID, so the client keeps its last position.
    response.body = "retry: 1000\nevent: end\ndata: " + response.body + "\n\n";
    response.status = 200;
    response.content_type = kEventStreamType;
    response.headers = {{"Cache-Control", "no-store"}};
}

}  // namespace kvstore::rest
