// The options of the Redis front end that are plain data, so that settings can be bound to them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/time.h"
#include "frontend/resp/event_classes.h"
#include "redis/executor_settings.h"

namespace kvstore::resp {

// Where CONFIG SET changes notify-keyspace-events.
enum class ConfigScope : std::uint8_t { kNode, kCluster };

// Whether the commands of a pipeline may wait for earlier ones of other shards.
enum class PipelineOrder : std::uint8_t { kStrict, kShard };

struct Settings : redis::ExecutorSettings {
    std::size_t connections_max = 10'000;  // a node sets it from `limits.*`
    // How many commands of one connection may wait for their outcome, and the bytes of their
    // requests and expected replies. Beyond it, no more commands start until some are answered.
    std::size_t commands_waiting_max = 16'384;
    std::size_t waiting_bytes_max = 64U << 20U;
    // Of one request; a longer one ends the connection.
    std::size_t request_bytes_max = 1U << 30U;
    // From the first byte of a request to its last one, and a second more for every
    // kRequestBytesPerSecond that have come; a slower one ends the connection. Between requests a
    // connection may stay as long as it likes. A node sets it from `limits.*`.
    Duration request_timeout = std::chrono::seconds(60);
    static constexpr std::size_t kRequestBytesPerSecond = 16U << 10U;
    // How long stop() waits until clients have been answered and have taken it.
    Duration stop_timeout = std::chrono::seconds(5);
    // The first value of notify-keyspace-events.
    EventClasses keyspace_events;
    ConfigScope config_scope = ConfigScope::kNode;
    PipelineOrder pipeline_order = PipelineOrder::kStrict;
};

}  // namespace kvstore::resp
