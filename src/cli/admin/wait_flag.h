// The flag --wait, and commands that repeat a request until the cluster reaches a state.
#pragma once

#include <string>

#include <boost/json/object.hpp>

#include "cli/client/client_command.h"

namespace kvstore::cli {

// Errors: kInvalidArgument.
Result<Duration> read_wait_flag(const Arguments& arguments, Duration fallback);

// What one attempt found. Only the last attempt is printed.
struct PollResult {
    boost::json::object answer;
    std::string text;
    std::string pending{};          // what --wait still waits for; empty: nothing
    std::string warning{};          // for stderr
    ExitCode code = ExitCode::kOk;  // unless --wait times out
};

using PollTask = async::Task<Result<PollResult>>;
using PollFunction = PollTask (*)(ClientSession* session);

struct PollOptions {
    Code retried = Code::kUnavailable;  // an error that is retried too
    // Called after such an error. Returns: whether waiting is useless. Null: it never is.
    async::Task<bool> (*is_final)(ClientSession* session) = nullptr;
    bool tolerates_bad_time = false;  // warn and do not wait, instead of a usage error
};

// Calls `attempt` once, or with --wait until nothing is pending, and prints the result. With
// --wait it also retries while the cluster is unavailable, and sets the client's read deadline.
// It never interrupts a write, and never retries one that may have had an effect.
// Returns: kUnavailable if the time ran out.
CommandTask poll_and_print(ClientSession* session, PollFunction attempt, PollOptions options);

template <PollFunction Attempt, PollOptions Options = PollOptions{}>
CommandTask run_polling(ClientSession* session) {
    return poll_and_print(session, Attempt, Options);
}

}  // namespace kvstore::cli
