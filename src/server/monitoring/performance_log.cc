#include "server/monitoring/performance_log.h"

#include <chrono>
#include <vector>

#include "base/log.h"
#include "env/cores.h"

namespace kvstore::server {

async::Task<Performance> measure_performance(env::Env* env, const access::AccessByCore* accesses) {
    std::vector<Performance> cores(accesses->size());
    const auto measure = [&cores, accesses](env::CoreId core) {
        const access::Activity& activity = (*accesses)[core.value()]->activity();
        cores[core.value()].reads = activity.totals(kv::RequestKind::kRead);
        cores[core.value()].writes = activity.totals(kv::RequestKind::kWrite);
    };
    co_await env::call_on_all_cores(env, measure);
    Performance all{.at = env->clock.now()};
    for (const Performance& core : cores) {
        all.reads.merge(core.reads);
        all.writes.merge(core.writes);
    }
    co_return all;
}

void log_performance(const Performance& before, const Performance& now) {
    const std::uint64_t entry_count = now.wal.entry_count - before.wal.entry_count;
    const std::uint64_t read_count = now.reads.count - before.reads.count;
    const std::uint64_t write_count = now.writes.count - before.writes.count;
    const metrics::HistogramSnapshot reads = now.reads.nanoseconds.since(before.reads.nanoseconds);
    const metrics::HistogramSnapshot writes =
        now.writes.nanoseconds.since(before.writes.nanoseconds);
    const auto rate =
        [seconds = std::chrono::duration<double>(now.at - before.at).count()](std::uint64_t count) {
            return static_cast<double>(count) / seconds;
        };
    const auto write_line = [&](const auto&... latencies) {
        log_info("performance",
                 {{"writes_per_second", rate(entry_count)},
                  {"log_bytes", now.wal.bytes_written},
                  {"log_syncs", now.wal.sync_count},
                  {"read_requests_per_second", rate(read_count)},
                  {"write_requests_per_second", rate(write_count)},
                  latencies...});
    };
    const LogField read_p99("read_p99_ms", static_cast<double>(reads.quantile(0.99)) / 1e6);
    const LogField write_p99("write_p99_ms", static_cast<double>(writes.quantile(0.99)) / 1e6);
    if (reads.count() > 0 && writes.count() > 0) {
        write_line(read_p99, write_p99);
    } else if (reads.count() > 0) {
        write_line(read_p99);
    } else if (writes.count() > 0) {
        write_line(write_p99);
    } else if (entry_count + read_count + write_count > 0) {
        write_line();
    }
}

}  // namespace kvstore::server
