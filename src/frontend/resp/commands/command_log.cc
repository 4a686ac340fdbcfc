// MONITOR and SLOWLOG, which show the commands of this node's clients.
#include <algorithm>
#include <array>
#include <atomic>
#include <iterator>
#include <optional>
#include <vector>

#include "base/parse.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/command_log/observation.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "redis/arguments.h"
#include "redis/command_text.h"

namespace kvstore::resp {
namespace {

// Every core reports its commands before the client gets OK.
async::Task<Status> start_monitor(AwaitedCall* call) {
    call->hub.monitors().add(*call->session());
    const auto note = [](Hub& hub) {
        hub.note_observers();
    };
    co_await call->hub.call_on_all(note);
    if (call->session() != nullptr) {
        call->hub.monitors().start(*call->session());
    }
    call->reply.ok();
    co_return Status();
}

// Each core keeps this many, and the newest of them all are the node's slow log.
std::size_t slow_count_max(Hub& hub) {
    return hub.configuration().number(kSlowLogLengthParameter);
}

void reply_slow_command(ReplyWriter& reply, const SlowCommand& command) {
    reply.array(6);
    reply.integer(static_cast<std::int64_t>(command.id));
    reply.integer(command.unix_seconds);
    reply.integer(command.duration_us);
    redis::reply_texts(reply, command.arguments);
    reply.bulk(command.address);
    reply.bulk(command.client_name);
}

// Nullopt: the argument is no count.
std::optional<std::size_t> wanted_slow_count(Arguments arguments) {
    const ByteView count = arguments.size() > 2 ? arguments[2] : "10";
    return count == "-1" ? SIZE_MAX : parse_uint64(count);
}

SlowCommand slow_command_of(const access::SlowRequest& request) {
    constexpr std::uint64_t kSecondUs = 1'000'000;
    SlowCommand command{.arguments = {request.operation},
                        .address = "",
                        .client_name = request.user,
                        .began = {},
                        .id = request.ended_us,
                        .unix_seconds = static_cast<std::int64_t>(request.ended_us / kSecondUs),
                        .duration_us = static_cast<std::int64_t>(request.duration_us)};
    if (request.has_key) {
        command.arguments.push_back(request.key + (request.is_truncated ? "..." : ""));
    }
    if (request.pipelined > 1) {
        command.arguments.push_back("(one of " + std::to_string(request.pipelined) +
                                    " pipelined commands)");
    }
    return command;
}

// The newest of one core.
std::vector<SlowCommand> slow_commands_of(Hub& hub, std::size_t count) {
    std::vector<SlowCommand> commands;
    if (hub.slow_log().is_configured()) {
        const std::deque<SlowCommand>& entries = hub.slow_log().entries();
        std::copy_n(entries.begin(), std::min(count, entries.size()), std::back_inserter(commands));
        return commands;
    }
    const std::deque<access::SlowRequest>& requests = hub.access().activity().slow_requests();
    for (std::size_t at = 0; at < std::min(count, requests.size()); ++at) {
        commands.push_back(slow_command_of(requests[at]));
    }
    return commands;
}

async::Task<Status> list_slow_commands(AwaitedCall* call) {
    const std::size_t count =
        std::min(wanted_slow_count(call->arguments()).value_or(0), slow_count_max(call->hub));
    std::vector<std::vector<SlowCommand>> by_core(call->hub.assembly().hubs.size());
    const auto copy = [&by_core, count](Hub& hub) {
        by_core[hub.env().cores.self().value()] = slow_commands_of(hub, count);
    };
    co_await call->hub.call_on_all(copy);
    std::vector<SlowCommand> all;
    for (std::vector<SlowCommand>& entries : by_core) {
        std::ranges::move(entries, std::back_inserter(all));
    }
    std::ranges::sort(all, std::ranges::greater(), &SlowCommand::id);
    all.resize(std::min(count, all.size()));
    // Arguments are keys and values, which `observe` does not cover.
    const bool may_see_data =
        call->hub.access().authorizer().may(call->context, security::Verb::kSecure);
    call->reply.array(all.size());
    for (SlowCommand& command : all) {
        if (!may_see_data && command.arguments.size() > 1) {
            command.arguments.resize(1);
            command.arguments.emplace_back(redis::kRedacted);
        }
        reply_slow_command(call->reply, command);
    }
    co_return Status();
}

Outcome slowlog_get(Call& call) {
    if (call.size() > 3) {
        return call.fail(redis::wrong_arity_text("slowlog|get"));
    }
    return wanted_slow_count(call.arguments())
               ? call.await(list_slow_commands)
               : call.fail("ERR count should be greater than or equal to -1");
}

async::Task<Status> count_slow_commands(AwaitedCall* call) {
    std::atomic<std::size_t> sum = 0;
    const auto count = [&sum](Hub& hub) {
        sum += hub.slow_log().is_configured() ? hub.slow_log().entries().size()
                                              : hub.access().activity().slow_requests().size();
    };
    co_await call->hub.call_on_all(count);
    call->reply.integer(static_cast<std::int64_t>(std::min(sum.load(), slow_count_max(call->hub))));
    co_return Status();
}

void clear_slow_log(Hub& hub, Arguments /*arguments*/) {
    hub.slow_log().clear();
    hub.access().activity().clear_slow_requests();
}

// clang-format off
constexpr auto kSlowlogSubcommands = std::to_array<Subcommand>({
    {"get", -2, on_session<slowlog_get>, "Returns the newest entries; their arguments need the permission secure"},
    {"len", 2, awaited<count_slow_commands>, "Counts the entries"},
    {"reset", 2, awaited<apply_on_all_cores<clear_slow_log>>, "Deletes all entries"},
    kHelp,
});
// clang-format on

}  // namespace

CommandRows command_log_commands() {
    // clang-format off
    return {
        {"monitor", 1, kInstant, kAnyState | kAdministers | kFlagNoMulti, kNoKeys, Permission::kSecure, awaited<start_monitor>,
         "1.0.0", "Streams the commands that this node's Redis clients send"},
        {"slowlog", -2, kInstant, kAnyState | kFlagAdmin, kNoKeys, Permission::kObserve, run_subcommand,
         "2.2.12", "Subcommands for this node's log of slow commands", kSlowlogSubcommands},
    };
    // clang-format on
}

}  // namespace kvstore::resp
