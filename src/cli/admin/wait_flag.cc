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
    print_text_or_json(session, result->answer, result->text);
    return result->code;
}

bool is_poll_cut_short(const Result<PollResult>& result) {
    return result.status().code() == Code::kDeadlineExceeded;
}

void print_poll_timeout(const ClientSession& session,
                        Duration wait,
                        const Result<PollResult>& result) {
    std::string reason = result.ok() ? ": " + result->pending : "";
    if (is_poll_cut_short(result)) {
        reason = ": " + std::string(result.status().message());
    } else {
        print_poll_result(session, result);
    }
    write_error("kvstore " + std::string(session.command) + ": timed out after " +
                format_duration(wait) + reason + "\n  --wait allows more time\n");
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

CommandTask poll_and_print(ClientSession* session, PollFunction attempt, PollOptions options) {
    const Result<Duration> wait = read_wait_flag(session->arguments, Duration(0));
    if (!wait.ok()) {
        if (!options.tolerates_bad_time) {
            co_return report_usage(*session, wait.status().message());
        }
        write_error("warning: " + std::string(wait.status().message()) + "; not waiting\n");
    }
    if (!wait.ok() || *wait == Duration(0)) {
        const Result<PollResult> result = co_await attempt(session);
        co_return print_poll_result(*session, result);
    }
    const MonotonicTime start = session->env.clock.now();
    const MonotonicTime end = start + std::min(*wait, MonotonicTime::max() - start);
    session->api.set_read_deadline(end);
    for (std::optional<Result<PollResult>> previous;;) {
        const Result<PollResult> result = co_await attempt(session);
        bool is_final = !needs_another_poll(result, options.retried);
        if (!is_final && options.is_final != nullptr && result.status().code() == options.retried) {
            is_final = co_await options.is_final(session);
        }
        if (is_final) {
            co_return print_poll_result(*session, result);
        }
        const Duration left = end - session->env.clock.now();
        if (left <= Duration(0)) {
            // An attempt that was cut short says less than the one before it.
            print_poll_timeout(
                *session, *wait, is_poll_cut_short(result) ? previous.value_or(result) : result);
            co_return ExitCode::kUnavailable;
        }
        previous = result;
        co_await session->env.clock.sleep(std::min(kPollInterval, left));
    }
}

}  // namespace kvstore::cli
