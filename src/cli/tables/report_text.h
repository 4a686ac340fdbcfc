// The response of GET /v1/report, for a terminal and for a browser.
#pragma once

#include <string>

#include <boost/json/object.hpp>

namespace kvstore::cli {

[[nodiscard]] std::string report_text(const boost::json::object& report);
// One page with charts. It has no script, and loads nothing.
[[nodiscard]] std::string report_html(const boost::json::object& report);

}  // namespace kvstore::cli
