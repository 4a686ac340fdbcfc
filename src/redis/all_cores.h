// Requests that every core of every node answers: the all-nodes call (cluster/all_nodes.h), which the
// main core of each node passes on to its cores.
//
// Each core starts the requests of one sending core in their order, at most once, and never from
// within a command's handler.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "base/time.h"
#include "cluster/all_nodes.h"
#include "env/env.h"

namespace kvstore::redis {

struct BroadcastResult {
    std::vector<Bytes> responses;   // of all cores, without the empty ones, in no order
    std::size_t missing_nodes = 0;  // see cluster::AllNodesResult::missing
};

// Any core may call it, with its own `env`.
// Suspends: until this node has answered, and until the others have or `timeout` has passed.
async::Task<BroadcastResult> ask_all_cores(cluster::AllNodes* all_nodes,
                                           env::Env* env,
                                           cluster::Subject subject,
                                           Bytes request,
                                           Duration timeout);

// For the handler of such a subject: calls `answer` on each core, and returns the node's response.
// It posts to the cores before it first suspends, which keeps the order of requests.
async::Task<Bytes> answer_on_all_cores(env::Env* main,
                                       Callback<async::Task<Bytes>(env::CoreId core)> answer);

// The response of a node: those of its cores, without the empty ones.
[[nodiscard]] Bytes encode_core_responses(std::span<const Bytes> responses);
// Nullopt: it is malformed. The result views `response`.
[[nodiscard]] std::optional<std::vector<ByteView>> decode_core_responses(ByteView response);

}  // namespace kvstore::redis
