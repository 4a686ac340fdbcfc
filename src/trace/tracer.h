// Chooses the requests of a node that are traced, and keeps their spans until they are sent.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/random.h"
#include "base/time.h"
#include "env/env.h"
#include "metrics/registry.h"
#include "trace/span.h"

namespace kvstore::trace {

struct TracerOptions {
    double sample_ratio = 0;       // of requests without a parent
    std::size_t spans_max = 8192;  // that wait on one core
    // Nanoseconds since 1970. Null: the env's clock, which stands still during a turn.
    std::uint64_t (*read_clock)() = nullptr;
};

// Lifetime  Outlives its spans and contexts.
// Runs on   Any core, with that core's env. Cores share only the count of dropped spans.
class Tracer {
public:
    Tracer(env::Env& home, TracerOptions options, metrics::Registry& registry);

    // The parent of a request's span; empty when it is not traced. A caller's choice is final.
    [[nodiscard]] Context sample(env::Env& env, const std::optional<Parent>& parent);

    // Never 0.
    [[nodiscard]] std::uint64_t draw_id(env::Env& env);
    [[nodiscard]] std::uint64_t now_ns(env::Env& env) const;

    // Also logs a request that has failed or was slow, at most once a second.
    void add(env::Env& env, SpanRecord span);
    [[nodiscard]] std::vector<SpanRecord> take(env::Env& env);
    void count_dropped(std::size_t count) { dropped_.add_from_any_thread(count); }

private:
    struct alignas(64) Lane {
        Random random;
        std::vector<SpanRecord> ended{};
        MonotonicTime quiet_until{};
    };

    Lane& lane_of(env::Env& env) { return lanes_[env.cores.self().value()]; }
    void log_request(env::Env& env, const SpanRecord& span);

    const TracerOptions options_;
    metrics::Counter& dropped_;
    std::vector<Lane> lanes_;  // by core
};

}  // namespace kvstore::trace
