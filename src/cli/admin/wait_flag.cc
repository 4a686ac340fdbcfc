#include "cli/admin/wait_flag.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/parse.h"
#include "cli/client/security_calls.h"
#include "cli/terminal/output.h"

namespace kvstore::cli {
namespace {

constexpr Duration kPollInterval = std::chrono::milliseconds(200);

bool needs_another_poll(const Result<PollResult>& result, Code retried) {
    if (result.ok()) {
        return !result->pending.empty();
    }
    const Status why = result.status();
    return why.effect() == Effect::kNone &&
           (why.code() == retried || client_exit_code(why) == ExitCode::kUnavailable);
}

ExitCode print_poll_result(const ClientSession& session, const Result<PollResult>& result) {
    if (!result.ok()) {
        return report_failure(session, result.status());
    }
    write_error(result->warning);
    print_answer(session, result->answer, result->text);
    return result->code;
}

}  // namespace

Result<Duration> read_wait_flag(const Arguments& arguments, Duration fallback) {
    const auto text = arguments.value("wait");
    if (!text) {
        return fallback;
    }
    const std::optional<Duration> wait = parse_duration(*text);
    if (!wait || *wait < Duration(0)) {
        return usage_error("--wait must be a time such as 30s, not '" + *text + "'");
    }
    return *wait;
}

CommandTask poll_and_print(ClientSession* session, PollFunction attempt, Code retried) {
    const Result<Duration> wait = read_wait_flag(session->arguments, Duration(0));
    if (!wait.ok()) {
        co_return report_usage(*session, wait.status().message());
    }
    const MonotonicTime start = session->env.clock.now();
    for (;;) {
        const Result<PollResult> result = co_await attempt(session);
        if (*wait == Duration(0) || !needs_another_poll(result, retried)) {
            co_return print_poll_result(*session, result);
        }
        const Duration left = *wait - (session->env.clock.now() - start);
        if (left <= Duration(0)) {
            print_poll_result(*session, result);
            write_error("kvstore " + std::string(session->command) + ": timed out after " +
                        format_duration(*wait) + (result.ok() ? ": " + result->pending : "") +
                        "\n  --wait allows more time\n");
            co_return ExitCode::kUnavailable;
        }
        co_await session->env.clock.sleep(std::min(kPollInterval, left));
    }
}

}  // namespace kvstore::cli
