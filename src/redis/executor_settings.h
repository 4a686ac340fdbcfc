// The options of an Executor. They are plain data, so that settings can be bound to them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/time.h"

namespace kvstore::redis {

// What SCAN with COUNT returns to a script.
enum class ScriptScan : std::uint8_t { kPage, kAll };

struct ExecutorSettings {
    unsigned databases = 16;
    // A script that passes one of these is stopped, and keeps none of its writes.
    Duration script_timeout = std::chrono::seconds(30);
    std::size_t script_bytes_max = 256U << 20U;
    ScriptScan script_scan = ScriptScan::kPage;
};

}  // namespace kvstore::redis
