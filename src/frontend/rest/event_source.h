// The messages of watches and feeds, and temporary errors for clients of server-sent events.
//
// An EventSource gives up for good on any status other than 200, but reconnects when a stream
// ends. So it gets a temporary error as a stream with one `end` event.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "http/message.h"

namespace kvstore::rest {

inline constexpr std::string_view kWatchPrefix = "/v1/watch/";
inline constexpr std::string_view kFeedsPrefix = "/v1/feeds/";
inline constexpr std::string_view kFeedEventsSuffix = "/events";
inline constexpr std::string_view kEventStreamType = "text/event-stream";

// A message up to its first member. Over a WebSocket it is bare JSON, which names its event.
[[nodiscard]] std::string event_opening(std::string_view event, bool is_websocket);
// Its last member, and its end.
[[nodiscard]] std::string event_closing(const std::string& position, bool is_websocket);
[[nodiscard]] http::Response event_stream(std::shared_ptr<http::Feed> feed);

// Whether the request asks for a watch or a feed, and accepts `text/event-stream`.
[[nodiscard]] bool is_from_event_source(const http::Request& request);

// Turns a problem with the status 429, 503 or 504 into such a stream. Leaves other responses alone.
void invite_reconnect(http::Response& response);

}  // namespace kvstore::rest
