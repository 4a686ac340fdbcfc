#include "cli/admin/breakages.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "cli/terminal/output.h"

namespace kvstore::cli {

std::string breakages_text(const boost::json::object& response, const std::string& cause) {
    std::string text;
    for (const boost::json::object* const broken : items_of(response, "breaks")) {
        text += "warning: " + cause + (truth_of(*broken, "certain") ? " breaks " : " may break ") +
                shown_member(*broken, "kind") + " '" + shown_member(*broken, "name") +
                "': " + shown_member(*broken, "reason") + "\n  to fix it, " +
                shown_member(*broken, "remedy") + "\n";
    }
    return text;
}

http::ClientRequest impact_request(std::string_view action, std::string_view target) {
    Target path("/v1/impact");
    path.add("action", action);
    if (!target.empty()) {
        path.add("target", target);
    }
    return {.target = path.text()};
}

ExitCode print_dry_run(const ClientSession& session, boost::json::object response) {
    const std::string text = breakages_text(response, "the command");
    response["dry_run"] = true;
    return print_text_or_json(
        session,
        response,
        (text.empty() ? "No feed or link would break.\n" : text) + "Nothing was changed.\n");
}

CommandTask run_with_impact(ClientSession* session,
                            http::ClientRequest request,
                            CommandTask change) {
    constexpr Duration kWarningTimeout = std::chrono::seconds(10);
    const bool is_dry_run = session->arguments.has("dry-run");
    const Duration timeout = session->api.options().timeout;
    const RetryOptions retry{.timeout =
                                 is_dry_run ? timeout : std::min(timeout / 2, kWarningTimeout)};
    Result<boost::json::object> response =
        co_await session->api.call_json(std::move(request), retry);
    if (is_dry_run) {
        KVSTORE_CO_TRY_OK(response.status());
        co_return print_dry_run(*session, *std::move(response));
    }
    if (response.ok()) {
        write_error(breakages_text(*response));
    }
    co_return co_await std::move(change);
}

}  // namespace kvstore::cli
