// Turns rows of the admin operation table (admin/operation.h) into commands.
#pragma once

#include <span>
#include <string_view>

#include "admin/operation.h"
#include "cli/admin/response.h"

namespace kvstore::cli {

// Adds a command for each operation whose words are not in `commands` yet, and any
// missing parent. The path field is its argument, and the other fields are its flags.
void add_operation_commands(std::span<const admin::Operation> operations, Commands& commands);

// The command of the operation `name`, with another handler. Requires: there is such an operation.
[[nodiscard]] Command operation_command(std::string_view name, CommandHandler handler);

// The HTTP request for a command line. A field named `keyspace` uses the shared flag
// --keyspace, whose resolved value is `keyspace`.
// Errors: kInvalidArgument: a required flag is missing, or a value has the wrong type.
Result<http::ClientRequest> operation_request(const admin::Operation& operation,
                                              const Arguments& arguments,
                                              std::string_view keyspace);

// Calls the operation that has the words of the session's command, and prints its response.
// Requires: there is such an operation.
CommandTask run_operation(ClientSession* session, ResponseText text);

// The handler of a command that only calls its operation and prints the response.
template <ResponseText Text, const ClientTraits& Traits = kDefaultTraits>
[[nodiscard]] CommandHandler with_operation() {
    constexpr ClientFunction kRun = [](ClientSession* session) {
        return run_operation(session, Text);
    };
    return with_client<kRun, Traits>();
}

}  // namespace kvstore::cli
