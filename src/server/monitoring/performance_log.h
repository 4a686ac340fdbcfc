// The log line "performance".
#pragma once

#include "access/access.h"
#include "async/task.h"
#include "base/time.h"
#include "kv/types/request_meter.h"
#include "storage/wal/wal.h"

namespace kvstore::server {

// What a node has done from its start until `at`.
struct Performance {
    MonotonicTime at;
    kv::RequestTotals reads{};
    kv::RequestTotals writes{};
    storage::WalStatistics wal{};
};

// Of all protocols and cores. It leaves `wal` empty.
async::Task<Performance> measure_performance(env::Env* env, const access::AccessByCore* accesses);

// Logs nothing about an idle interval, and no p99 of reads or writes if none was timed.
void log_performance(const Performance& before, const Performance& now);

}  // namespace kvstore::server
