#include "cli/admin/checkup.h"

#include <algorithm>
#include <utility>

#include "async/all_of.h"
#include "cli/admin/response.h"
#include "cli/terminal/shown_text.h"
#include "metrics/text.h"

namespace kvstore::cli {
namespace {

async::Task<Status> question_node(ClientSession* session, NodeCheckup* node) {
    // ApiClient would take the 503 of a node that is not ready for an error.
    http::Client client(session->env, node->address);
    const http::ClientRequest request{.target = "/readyz?verbose"};
    const auto deadline =
        async::Deadline::after(session->env.clock.now(), session->api.options().timeout);
    const auto ready = co_await client.request(request, deadline);
    KVSTORE_CO_TRY_OK(ready.status());
    node->readiness = admin::split_readiness(ready->body).empty() ? "" : ready->body;
    KVSTORE_CO_TRY(node->status, co_await load_node_json(session, node->address, "/v1/status"));
    KVSTORE_CO_TRY(node->metrics_text, co_await load_node_text(session, node->address, "/metrics"));
    node->metrics = metrics::parse_text(node->metrics_text);
    co_return Status();
}

async::Task<NodeCheckup> examine_endpoint(ClientSession* session, env::Address address) {
    NodeCheckup node{.name = address.to_string(), .address = std::move(address)};
    node.trouble = co_await question_node(session, &node);
    node.name = bytes_of(node.status, "node_id").value_or(node.name);
    co_return node;
}

Result<env::Address> http_address_of(const boost::json::object& member) {
    return env::Address::parse(bytes_of(object_of(member, "addresses"), "http").value_or(""));
}

async::Task<NodeCheckup> examine_member(ClientSession* session, const boost::json::object* member) {
    const Result<env::Address> address = http_address_of(*member);
    NodeCheckup absent{.name = bytes_of(*member, "name").value_or(""), .trouble = address.status()};
    if (!address.ok()) {
        co_return absent;
    }
    NodeCheckup node = co_await examine_endpoint(session, *address);
    if (!node.status.empty() && node.name != absent.name) {
        absent.trouble = {Code::kConflict, "a different node responds at " + address->to_string()};
        co_return absent;
    }
    node.name = absent.name;
    co_return node;
}

async::Task<void> add_other_members(ClientSession* session, Checkup* checkup) {
    std::vector<async::Task<NodeCheckup>> asked;
    for (const boost::json::object* member : items_of(*checkup->members, "members")) {
        const Bytes name = bytes_of(*member, "name").value_or("");
        const Result<env::Address> address = http_address_of(*member);
        const auto known = std::ranges::find_if(checkup->nodes, [&](const NodeCheckup& node) {
            return node.name == name || (address.ok() && node.name == address->to_string());
        });
        if (known != checkup->nodes.end()) {
            known->name = name;
        } else if (bytes_of(*member, "liveness") != "unknown") {
            asked.push_back(examine_member(session, member));
        }
    }
    auto others = co_await async::all_of(&session->env.scheduler, std::move(asked));
    std::ranges::move(others, std::back_inserter(checkup->nodes));
}

}  // namespace

std::string symptom_text(const Symptom& symptom) {
    const std::string indent(9, ' ');
    std::string text(symptom.weight_name());
    text.resize(indent.size(), ' ');
    text += symptom.node.empty() ? "" : shown_text(symptom.node) + ": ";
    text += shown_text(symptom.what) + "\n";
    text += symptom.detail.empty() ? "" : indent + shown_text(symptom.detail) + "\n";
    return text + indent + "-> " + symptom.advice + "\n";
}

async::Task<Result<std::string>> load_node_text(ClientSession* session,
                                                env::Address node,
                                                std::string path) {
    ApiClient client = client_of_node(*session, node);
    const http::ClientRequest request{.target = std::move(path)};
    KVSTORE_CO_TRY(http::Response answer, co_await client.call(request));
    co_return std::move(answer.body);
}

async::Task<Result<boost::json::object>> load_node_json(ClientSession* session,
                                                        env::Address node,
                                                        std::string path) {
    ApiClient client = client_of_node(*session, node);
    const http::ClientRequest request{.target = std::move(path)};
    co_return co_await client.call_json(request);
}

async::Task<Result<Checkup>> examine_cluster(ClientSession* session) {
    std::vector<async::Task<NodeCheckup>> asked;
    for (const env::Address& endpoint : session->api.options().endpoints) {
        asked.push_back(examine_endpoint(session, endpoint));
    }
    Checkup checkup;
    checkup.nodes = co_await async::all_of(&session->env.scheduler, std::move(asked));
    const auto tells_something = [](const NodeCheckup& node) {
        return node.trouble.ok() ||
               (!node.readiness.empty() && client_exit_code(node.trouble) != ExitCode::kDenied);
    };
    if (std::ranges::none_of(checkup.nodes, tells_something)) {
        co_return checkup.nodes.front().trouble;
    }
    for (const NodeCheckup& node : checkup.nodes) {
        if (node.trouble.ok() && !checkup.members.ok()) {
            checkup.members = co_await load_node_json(session, node.address, "/v1/cluster/members");
        }
    }
    if (checkup.members.ok()) {
        co_await add_other_members(session, &checkup);
    }
    std::ranges::sort(checkup.nodes, {}, &NodeCheckup::name);
    co_return checkup;
}

}  // namespace kvstore::cli
