#include "cli/client/time_flag.h"

#include <cstdlib>
#include <ctime>

#include "base/time_text.h"
#include "cli/client/security_calls.h"

namespace kvstore::cli {
namespace {

std::chrono::seconds local_zone(std::chrono::sys_seconds moment) {
    const std::time_t seconds = moment.time_since_epoch().count();
    std::tm parts{};
    ::localtime_r(&seconds, &parts);
    return std::chrono::seconds(parts.tm_gmtoff);
}

// The C library takes an unknown name for UTC, and calls the zone after the name's beginning.
Status check_zone_is_known() {
    const char* const variable = std::getenv("TZ");
    std::string_view name = variable != nullptr ? variable : "";
    name.remove_prefix(name.starts_with(':') ? 1 : 0);
    ::tzset();
    const std::string shown = ::tzname[0];
    if (::timezone == 0 && name.starts_with(shown + "/")) {
        return usage_error(
            "TZ names a time zone that this machine does not know; correct it, or install tzdata");
    }
    return {};
}

}  // namespace

async::Task<Result<std::string>> read_time_flag(ClientSession* session, std::string flag) {
    const std::optional<std::string> text = session->arguments.value(flag);
    if (!text) {
        co_return std::string();
    }
    KVSTORE_CO_TRY_OK(check_zone_is_known());
    const auto clock = co_await call_admin_api(session, http::Method::kGet, "/v1/time");
    if (clock.status().code() == Code::kNotFound) {
        co_return Status(Code::kUnimplemented, "the server is too old for --" + flag);
    }
    KVSTORE_CO_TRY_OK(clock.status());
    const auto now_ms = static_cast<std::uint64_t>(number_of(*clock, "now_ms"));
    const Result<std::uint64_t> time_ms = parse_past_time(*text, now_ms, local_zone);
    KVSTORE_CO_TRY_OK(time_ms.status().with_context("--" + flag));
    co_return format_time(*time_ms, local_zone);
}

ExitCode report_flag_failure(const ClientSession& session, const Status& why) {
    return why.code() == Code::kInvalidArgument ? report_usage(session, why.message())
                                                : report_failure(session, why);
}

std::string local_time_text(std::int64_t time_ms) {
    return format_time(static_cast<std::uint64_t>(time_ms), local_zone);
}

}  // namespace kvstore::cli
