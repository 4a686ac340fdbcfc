// What all commands that talk to a server share: their flags, their session, their errors.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "async/task.h"
#include "cli/client/api_client.h"
#include "cli/terminal/arguments.h"
#include "cli/terminal/command.h"
#include "cli/terminal/exit_code.h"

namespace kvstore::posix {
class Runtime;
}  // namespace kvstore::posix

namespace kvstore::cli {

enum class OutputFormat : std::uint8_t { kPlain, kTable, kJson, kOwn };

// Lifetime  On the stack of the command.
struct ClientSession {
    posix::Runtime& runtime;
    env::Env& env;
    ApiClient api;
    Arguments arguments;
    OutputFormat format = OutputFormat::kPlain;
    std::string_view command;  // the first word, for messages
    const Command& row;
    bool allows_grpc = false;  // --protocol is auto

    [[nodiscard]] const std::string& word(std::size_t at) const { return arguments.words()[at]; }
};

// What a command exits with, or an error that run_client_command() passes to report_failure().
using CommandTask = async::Task<Result<ExitCode>>;
using ClientFunction = CommandTask (*)(ClientSession* session);

struct ClientTraits {
    Duration timeout{};  // without --command-timeout; 0: the usual one
    // Whether --user means something other than the login in this call. Null: never.
    bool (*owns_user_flag)(const Arguments& arguments) = nullptr;
    std::string_view own_format{};  // a further value of -o
};
inline constexpr ClientTraits kDefaultTraits{};

// A flag of commands that only read.
inline constexpr FlagSpec kConsistencyFlag{
    .name = "consistency",
    .value = "LEVEL",
    .help =
        "linearizable, causal, bounded or eventual (works without a majority); in a quorum "
        "keyspace one, quorum or all [linearizable, or quorum]",
    .choices = "linearizable|causal|bounded|eventual|one|quorum|all"};

inline constexpr FlagSpec kWriteLevelFlag{
    .name = "consistency",
    .value = "LEVEL",
    .help = "replicas that must confirm in a quorum keyspace: one, quorum or all [quorum]",
    .choices = "one|quorum|all"};

// Builds the session from the client flags and calls `run`. Does not connect yet.
ExitCode run_client_command(const Invocation& invocation,
                            ClientFunction run,
                            const ClientTraits& traits = {});

// --endpoints (or --url), --keyspace and the login, or their environment variables, or the defaults.
// Errors: kInvalidArgument.
Result<ApiOptions> read_api_options(const Arguments& arguments);
// Whether endpoints, TLS or a context were named. A context that is only found does not count.
[[nodiscard]] bool asks_for_server(const Arguments& arguments);
[[nodiscard]] std::span<const FlagSpec> common_flags();

// The handler of a command that talks to a server.
template <ClientFunction Run, const ClientTraits& Traits = kDefaultTraits>
[[nodiscard]] CommandHandler with_client() {
    return {.run = [](const Invocation& call) { return run_client_command(call, Run, Traits); },
            .shared_flags = common_flags()};
}

// Prints what went wrong, where and how to repair it. Returns: what to exit with.
ExitCode report_failure(const ClientSession& session, const Status& why);
// Prints what is wrong with the command line. Returns: kUsage.
ExitCode report_usage(const ClientSession& session, std::string_view why);

// "1h", "90s", or a bare number of seconds; at least 1, rounded up to whole seconds.
// Errors: kInvalidArgument.
Result<std::uint64_t> parse_ttl(std::string_view text);

}  // namespace kvstore::cli
