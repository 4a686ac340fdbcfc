// Prints the JSON responses of admin operations.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <boost/json/object.hpp>

#include "cli/client/security_calls.h"

namespace kvstore::cli {

// For commands that change the security policy.
inline constexpr ClientTraits kPolicyTraits{.timeout = kRulesTimeout};

using ResponseText = std::string (*)(const boost::json::object& response);

// Waits for `request`, and prints its JSON, or what `text` makes of it.
CommandTask print_response(ClientSession* session, JsonAnswer request, ResponseText text);

// Any response: a line for each member, and a table for each array of objects. "OK" if it is empty.
[[nodiscard]] std::string default_text(const boost::json::object& response);

// The member `name` of any type, safe for a terminal. Empty if it is absent.
[[nodiscard]] std::string text_of(const boost::json::object& from, std::string_view name);
// The same for each element of the array `name`.
[[nodiscard]] std::vector<std::string> texts_of(const boost::json::object& from,
                                                std::string_view name);
// The member `name` with its fraction; 0 if it is not a number.
[[nodiscard]] double amount_of(const boost::json::object& from, std::string_view name);
// The member `name` as a number of bytes: "64 MiB".
[[nodiscard]] std::string size_of(const boost::json::object& from, std::string_view name);
// Empty if the member `name` is not an object.
[[nodiscard]] boost::json::object object_of(const boost::json::object& from, std::string_view name);
// "-" for an empty cell, so that scripts can split a table's columns.
[[nodiscard]] std::string or_dash(std::string text);

}  // namespace kvstore::cli
