// The sample data of `kvstore demo` in the keyspace `default`.
#pragma once

#include <string>
#include <vector>

#include <boost/json/object.hpp>

#include "async/task.h"
#include "base/status.h"
#include "cli/client/api_client.h"

namespace kvstore::cli {

// A request that is safe to repeat.
struct SetupStep {
    SetupStep(http::Method method, std::string target, const boost::json::object& body);

    http::ClientRequest request;
};

// Sends the steps in order, with retries. A step whose object exists already counts as done.
// Errors: that of the first step that fails. The later steps are not sent.
async::Task<Status> run_setup(ApiClient* api, std::vector<SetupStep> steps);

// Writes some strings and the table `planets`, unless the sample is there already, so a user's
// changes in a directory given with `--data` are kept.
async::Task<Status> load_sample(ApiClient* api);

}  // namespace kvstore::cli
