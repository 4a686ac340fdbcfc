// What the commands for security, users, roles, keys and audit share.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include <boost/json/object.hpp>

#include "cli/client/client_command.h"

namespace kvstore::cli {

inline constexpr FlagSpec kDataDirFlag{
    .name = "data-dir",
    .value = "DIR",
    .help = "act as administrator of the node that uses this directory, without a password"};
// A change waits for nodes that are cut off.
inline constexpr Duration kRulesTimeout = std::chrono::seconds(45);

using JsonAnswer = async::Task<Result<boost::json::object>>;

JsonAnswer call_admin_api(ClientSession* session,
                          http::Method method,
                          std::string path,
                          const boost::json::object& body = {});
// A client with the session's login, for one node.
[[nodiscard]] ApiClient client_of_node(const ClientSession& session, const env::Address& node);

// Prints `text`, or the answer as JSON. Returns: kOk.
ExitCode print_text_or_json(const ClientSession& session,
                            const boost::json::object& answer,
                            const std::string& text);
// "on 3 of 3 nodes", and what holds on the others.
[[nodiscard]] std::string spread_text(const boost::json::object& answer);
// Makes a change, and prints "`done` on 3 of 3 nodes" and any secret that the answer shows once.
CommandTask run_change(ClientSession* session, JsonAnswer change, std::string done);

// The text `name`, safe for a terminal; empty when there is none.
[[nodiscard]] std::string shown_member(const boost::json::object& from, std::string_view name);
// "2026-01-31 12:00:00 UTC".
[[nodiscard]] std::string utc_text(std::int64_t unix_ms);

}  // namespace kvstore::cli
