// endpoint health and endpoint status: ask each endpoint separately.
#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <boost/json/array.hpp>

#include "base/parse.h"
#include "cli/admin/commands.h"
#include "cli/admin/response.h"
#include "cli/admin/wait_flag.h"
#include "cli/terminal/output.h"
#include "cli/terminal/text_table.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

// One endpoint's response.
struct Probe {
    std::string endpoint;
    Result<http::Response> answer;
    Duration took{};
};

// Asks each endpoint separately, in order.
async::Task<std::vector<Probe>> ask_endpoints(ClientSession* session,
                                              std::vector<env::Address> endpoints,
                                              std::string path) {
    std::vector<Probe> probes;
    for (const env::Address& endpoint : endpoints) {
        http::Client client(
            session->env, endpoint, {.authorization = session->api.options().authorization});
        const http::ClientRequest request{.target = path};
        const MonotonicTime begun = session->env.clock.now();
        const auto deadline = async::Deadline::after(begun, session->api.read_timeout());
        auto answer = co_await client.request(request, deadline);
        const Duration took = session->env.clock.now() - begun;
        probes.push_back(
            {.endpoint = endpoint.to_string(), .answer = std::move(answer), .took = took});
    }
    co_return probes;
}

bool is_healthy(const Probe& probe) {
    return probe.answer.ok() && probe.answer->status == 200;
}

std::string in_one_line(std::string text) {
    std::ranges::replace(text, '\n', ' ');
    text.erase(text.find_last_not_of(' ') + 1);
    return text;
}

// What is wrong, in one line.
std::string trouble_of(const Probe& probe) {
    if (!probe.answer.ok()) {
        return probe.answer.status().to_string();
    }
    return is_healthy(probe) ? "" : in_one_line(probe.answer->body);
}

// A node that is ready may still report warnings.
std::string warning_of(const Probe& probe) {
    constexpr std::string_view kReady = "ready\n";
    std::string text = is_healthy(probe) ? probe.answer->body : "";
    if (text.ends_with(kReady)) {
        text.resize(text.size() - kReady.size());
    }
    return in_one_line(std::move(text));
}

// An unreachable node takes precedence over an unhealthy one.
ExitCode exit_code_of(const std::vector<Probe>& all) {
    ExitCode code = ExitCode::kOk;
    for (const Probe& probe : all) {
        if (!probe.answer.ok()) {
            return client_exit_code(probe.answer.status());
        }
        code = is_healthy(probe) ? code : ExitCode::kError;
    }
    return code;
}

std::string milliseconds_text(Duration span) {
    return std::to_string(std::chrono::duration_cast<std::chrono::milliseconds>(span).count()) +
           "ms";
}

json::object status_of(const Probe& probe) {
    return parse_object(is_healthy(probe) ? probe.answer->body : "").value_or(json::object());
}

// Nodes of two clusters are each healthy, and show different data.
std::string several_clusters_warning(const std::vector<Probe>& statuses) {
    std::map<std::string, std::vector<std::string>> clusters;
    for (const Probe& probe : statuses) {
        if (const std::string id = text_of(status_of(probe), "cluster_id"); !id.empty()) {
            clusters[id].push_back(probe.endpoint);
        }
    }
    if (clusters.size() < 2) {
        return {};
    }
    std::string text = "kvstore: the endpoints belong to different clusters, and share no data:\n";
    for (const auto& [id, endpoints] : clusters) {
        text += "  " + id + ": " + joined(endpoints, ",") + "\n";
    }
    return text +
           "  to add a node to a cluster, start it with an empty data directory and --join\n";
}

PollTask poll_health(ClientSession* session) {
    const std::vector<env::Address>& endpoints = session->api.options().endpoints;
    const std::vector<Probe> all = co_await ask_endpoints(session, endpoints, "/readyz");
    std::vector<env::Address> healthy;
    std::vector<std::string> unhealthy;
    for (std::size_t i = 0; i < all.size(); ++i) {
        if (is_healthy(all[i])) {
            healthy.push_back(endpoints[i]);
        } else {
            unhealthy.push_back(all[i].endpoint + " is not ready");
        }
    }
    std::string warning;
    if (healthy.size() > 1) {
        const std::vector<Probe> statuses = co_await ask_endpoints(session, healthy, "/v1/status");
        warning = several_clusters_warning(statuses);
    }
    TextTable table({"ENDPOINT", "HEALTHY", "TOOK", "ERROR", "WARNING"});
    json::array list;
    for (const Probe& probe : all) {
        table.add({probe.endpoint,
                   is_healthy(probe) ? "true" : "false",
                   milliseconds_text(probe.took),
                   or_dash(trouble_of(probe)),
                   or_dash(warning_of(probe))});
        list.push_back(json::object{{"endpoint", probe.endpoint},
                                    {"healthy", is_healthy(probe)},
                                    {"took", milliseconds_text(probe.took)},
                                    {"error", trouble_of(probe)},
                                    {"warning", warning_of(probe)}});
    }
    const json::object answer{{"endpoints", std::move(list)}};
    co_return PollResult{.answer = answer,
                         .text = table.text(),
                         .pending = joined(unhealthy, "; "),
                         .warning = warning,
                         .code = exit_code_of(all)};
}

CommandTask show_endpoints(ClientSession* session) {
    const std::vector<env::Address>& endpoints = session->api.options().endpoints;
    const std::vector<Probe> all = co_await ask_endpoints(session, endpoints, "/v1/status");
    write_error(several_clusters_warning(all));
    TextTable table({"ENDPOINT", "ID", "NAME", "VERSION", "UPTIME", "SHARDS", "LEADERS", "ERROR"});
    json::array list;
    for (const Probe& probe : all) {
        const json::object status = status_of(probe);
        const std::vector<const json::object*> shards = items_of(status, "shards");
        const auto leads = std::ranges::count_if(shards, [&](const json::object* shard) {
            return text_of(*shard, "leader") == text_of(status, "node_number");
        });
        table.add({probe.endpoint,
                   or_dash(text_of(status, "node_number")),
                   or_dash(text_of(status, "node_id")),
                   or_dash(text_of(status, "version")),
                   format_duration(std::chrono::seconds(number_of(status, "uptime_seconds"))),
                   std::to_string(shards.size()),
                   std::to_string(leads),
                   or_dash(trouble_of(probe))});
        list.push_back(json::object{
            {"endpoint", probe.endpoint}, {"status", status}, {"error", trouble_of(probe)}});
    }
    const json::object answer{{"endpoints", std::move(list)}};
    print_text_or_json(*session, answer, table.text());
    co_return exit_code_of(all);
}

}  // namespace

Commands endpoint_commands() {
    return {
        {.words = "endpoint",
         .group = CommandGroup::kDiagnostics,
         .summary = "Check the health of each endpoint",
         // A container's health check inherits the environment of its server.
         .flags = {{"probe",
                    "",
                    "use plain HTTP without a login, ignoring the environment and saved contexts"}},
         .description = "Queries each address in --endpoints separately."},
        {.words = "endpoint health",
         .summary = "Check whether each endpoint is ready",
         .flags = {{"wait",
                    "TIME",
                    "wait until every endpoint is ready; exit with 4 after this time"}},
         .description = "Shows whether each endpoint is ready to serve requests. Exits with 4 if "
                        "one is unreachable, and with 1 if one is not ready.",
         .examples = {{"Check two nodes.", "kvstore endpoint health --endpoints n1:8080,n2:8080"},
                      {"Run as a container health check.", "kvstore endpoint health --probe"}},
         .handler = with_client<run_polling<poll_health>>()},
        {.words = "endpoint status",
         .summary = "Show the version and shards of each endpoint",
         .description = "Shows each endpoint's node, version, uptime, and number of shards and "
                        "leaders. Exits with 4 if one is unreachable, and with 1 if one refuses.",
         .examples = {{"Compare two nodes.",
                       "kvstore endpoint status --endpoints n1:8080,n2:8080"}},
         .handler = with_client<show_endpoints>()},
    };
}

}  // namespace kvstore::cli
