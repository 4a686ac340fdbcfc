// Serves the files of the web console. They hold no data, so they need no login.
#pragma once

#include <string_view>

#include "http/message.h"

namespace kvstore::console {

inline constexpr std::string_view kFilesPrefix = "/console/";

// Returns: false if the request is for no file of the console.
bool try_serve_file(const http::Request& request, http::Response& response);

// Whether a request for `/` comes from a browser. All others are health probes.
[[nodiscard]] bool asks_for_page(const http::Request& request);

// Replaces the body of a response for `/` with the page, and keeps its status.
void put_page(http::Response& response);

}  // namespace kvstore::console
