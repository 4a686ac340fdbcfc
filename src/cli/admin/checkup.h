// What all nodes of a cluster say about themselves, for `doctor` and `debug zip`.
#pragma once

#include <string>

#include <boost/json/object.hpp>

#include "admin/monitor/diagnosis.h"
#include "async/task.h"
#include "base/status.h"
#include "cli/client/client_command.h"

namespace kvstore::cli {

using admin::Checkup;
using admin::NodeCheckup;
using admin::Symptom;

// Lines for a terminal.
[[nodiscard]] std::string symptom_text(const Symptom& symptom);

// Asks the endpoints, and then all other members. Goes on without nodes that are away.
// Errors: no endpoint answers at all; kUnauthenticated, kPermissionDenied.
async::Task<Result<Checkup>> examine_cluster(ClientSession* session);

// Errors: those of ApiClient::call().
async::Task<Result<std::string>> load_node_text(ClientSession* session,
                                                env::Address node,
                                                std::string path);
async::Task<Result<boost::json::object>> load_node_json(ClientSession* session,
                                                        env::Address node,
                                                        std::string path);

}  // namespace kvstore::cli
