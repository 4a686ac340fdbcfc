// One core's way into the node's audit log.
#pragma once

#include <cstdint>
#include <utility>

#include "base/time.h"
#include "env/env.h"
#include "security/audit_log.h"
#include "security/caller.h"

namespace kvstore::access {

class PolicySync;

// Adds the time and the caller to an event, and sends it to the main core.
//
// Runs on  One core.
class AuditSink {
public:
    // A flood of refusals must not push older lines out of the log at once.
    static constexpr std::uint64_t kRefusalsPerSecondMax = 50;

    explicit AuditSink(env::Env& env) : env_(env) {}

    // Null, as at first: the cluster is open, and events are discarded.
    void connect(PolicySync* destination) { destination_ = destination; }

    // `caller` may be null.
    void record(const security::Caller* caller, security::AuditEvent event);
    // Refusals beyond kRefusalsPerSecondMax are only counted.
    void record_refusal(const security::Caller* caller, security::AuditEvent event);
    // For refusals that were dropped before they reached this core.
    void count_dropped(std::uint64_t count) { dropped_count_ += count; }
    [[nodiscard]] std::uint64_t take_dropped_count() { return std::exchange(dropped_count_, 0); }

private:
    env::Env& env_;
    PolicySync* destination_ = nullptr;  // belongs to the main core
    MonotonicTime second_start_{};
    std::uint64_t refusal_count_ = 0;  // since `second_start_`
    std::uint64_t dropped_count_ = 0;
};

}  // namespace kvstore::access
