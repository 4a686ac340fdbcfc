// report.
#include <chrono>

#include "cli/client/security_calls.h"
#include "cli/tables/commands.h"
#include "cli/tables/report_text.h"

namespace kvstore::cli {
namespace {

// A report takes up to four queries.
constexpr ClientTraits kReportTraits{.timeout = std::chrono::seconds(130), .own_format = "html"};

CommandTask run_report(ClientSession* session) {
    Target target("/v1/report");
    target.add("keyspace", session->api.options().keyspace);
    if (const std::string prefix = session->arguments.value("prefix").value_or("");
        !prefix.empty()) {
        target.add("prefix", prefix);
    }
    const http::ClientRequest request{.target = target.text()};
    KVSTORE_CO_TRY(const boost::json::object report, co_await session->api.call_json(request));
    const bool is_html = session->format == OutputFormat::kOwn;
    co_return print_text_or_json(
        *session, report, is_html ? report_html(report) : report_text(report));
}

}  // namespace

Commands report_commands() {
    return {
        {.words = "report",
         .group = CommandGroup::kDiagnostics,
         .summary = "Show what the keys are like, and how they are used",
         .flags = {{"prefix", "PREFIX", "only keys with this prefix"},
                   {"json", "", "same as -o json"}},
         .description =
             "Shows keys and bytes by prefix, the largest and hottest keys, TTLs, slow queries "
             "and unused indexes of one keyspace. With -o html it writes one page with charts.",
         .examples = {{"Look at the prefixes below user:.", "kvstore report --prefix user:"},
                      {"Write a page.", "kvstore report -o html > report.html"}},
         .handler = with_client<run_report, kReportTraits>()},
    };
}

}  // namespace kvstore::cli
