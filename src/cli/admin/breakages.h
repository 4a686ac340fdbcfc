// Prints the feeds and links that a command breaks.
#pragma once

#include <string>
#include <string_view>

#include <boost/json/object.hpp>

#include "cli/client/security_calls.h"

namespace kvstore::cli {

inline constexpr FlagSpec kImpactFlag{
    .name = "dry-run", .value = "", .help = "only list the feeds and links that this would break"};

// Two lines for each element of the member `breaks` (feeds/deliver/impact.h). Empty if it has none.
//
//     warning: this breaks feed 'orders': its keyspace is dropped
//       to fix it, run `kvstore feed drop orders`
//
// `cause` replaces the word "this".
[[nodiscard]] std::string breakages_text(const boost::json::object& response,
                                         const std::string& cause = "this");

// For GET /v1/impact. `target` may be empty.
[[nodiscard]] http::ClientRequest impact_request(std::string_view action, std::string_view target);

// Returns: kOk.
ExitCode print_dry_run(const ClientSession& session, boost::json::object response);

// Sends `request`, prints its `breaks` as warnings, and then runs `change`. A failure of the request
// does not stop the command, since an older server cannot answer.
// With --dry-run it prints the response or returns its error, and never starts `change`.
CommandTask run_with_impact(ClientSession* session,
                            http::ClientRequest request,
                            CommandTask change);

}  // namespace kvstore::cli
