// The families of operations, and what their files share. Each has a file in operations/.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "admin/dispatch.h"
#include "admin/security_service.h"

namespace kvstore::admin {

std::vector<Operation> activity_operations();
std::vector<Operation> backup_operations();
std::vector<Operation> certificate_operations();
std::vector<Operation> cluster_operations();
std::vector<Operation> erasure_operations();
std::vector<Operation> feed_operations();
std::vector<Operation> impact_operations();
std::vector<Operation> keyspace_operations();
std::vector<Operation> link_operations();
std::vector<Operation> monitoring_operations();
std::vector<Operation> node_operations();
std::vector<Operation> report_operations();
std::vector<Operation> security_operations();
std::vector<Operation> snapshot_operations();
std::vector<Operation> table_operations();
std::vector<Operation> tuning_operations();
std::vector<Operation> user_operations();

inline constexpr std::array kFamilies{activity_operations,
                                      backup_operations,
                                      certificate_operations,
                                      cluster_operations,
                                      erasure_operations,
                                      feed_operations,
                                      impact_operations,
                                      keyspace_operations,
                                      link_operations,
                                      monitoring_operations,
                                      node_operations,
                                      report_operations,
                                      security_operations,
                                      snapshot_operations,
                                      table_operations,
                                      tuning_operations,
                                      user_operations};

namespace json = boost::json;
using enum Permission;
using enum Field::Type;
using enum Field::Place;

// For routes that were released before unknown names were refused.
inline constexpr HttpOptions kLenient{.ignores_unknown = true};
inline constexpr HttpOptions kOwnNames{.has_own_names = true};

constexpr Field required(Field field) {
    field.is_required = true;
    return field;
}

// A duration above 0 and up to 100 years.
constexpr Field span_field(std::string_view name, std::string_view help) {
    constexpr std::uint64_t kCenturyMs = 3'155'695'200'000;
    return {.name = name, .type = kDuration, .help = help, .min = 1, .max = kCenturyMs};
}

inline Status bad_request(std::string message) {
    return {Code::kInvalidArgument, std::move(message)};
}

template <typename Item, typename ToJson>
json::array array_of(const std::vector<Item>& items, ToJson to_json) {
    json::array all;
    for (const Item& item : items) {
        all.emplace_back(to_json(item));
    }
    return all;
}

inline json::array numbers_of(const std::vector<NodeId>& nodes) {
    return array_of(nodes, [](NodeId node) { return node.value(); });
}

inline SecurityService security_of(const Call& call) {
    return {call.services().access, &call.services(), call.context()};
}

// Changes the access rules, if the caller has `secure`, and audits it as `action`.
// Returns: `body`, and which nodes have the change.
Reply change_rules(Call* call, std::string action, access::RulesEdit edit, json::object body);

// Adds the member `tls`, once the nodes have their certificates or after `wait`.
async::Task<void> add_certificates(Call* call, json::object* body, Duration wait);
inline constexpr Duration kCertificateWait = std::chrono::seconds(5);

}  // namespace kvstore::admin
