// Hands what a start finds in the log to the cores that own its groups.
#pragma once

#include <cstddef>
#include <deque>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "base/callback.h"
#include "base/id.h"
#include "env/env.h"
#include "storage/wal/log_items.h"
#include "storage/wal/wal.h"

namespace kvstore::storage {

// Lifetime    finish() before destruction.
// Runs on     The main core. Each visitor is called on its own core, in the order of the log.
// Invariants  at most kWaitingBytesMax, and one read of the log, wait for other cores
class ReplayDealer final : public WalVisitor {
public:
    static constexpr std::size_t kWaitingBytesMax = 16U << 20U;

    // Requires: `visitors` are by core, and only the main core's fails.
    ReplayDealer(env::Env& home,
                 std::vector<WalVisitor*> visitors,
                 Callback<env::CoreId(GroupId)> core_of);

    Status on_entry(const LogEntry& entry) override { return of(entry.group).on_entry(entry); }
    Status on_state(const LogState& state) override { return of(state.group).on_state(state); }
    Status on_start(GroupId group, Term term, Index index) override {
        return of(group).on_start(group, term, index);
    }
    Status on_released(GroupId group, Index last) override {
        return of(group).on_released(group, last);
    }
    Status on_drop(GroupId group) override { return of(group).on_drop(group); }
    async::Task<void> catch_up() override;

    // Suspends: until every visitor has seen all its items.
    async::Task<void> finish() { return send_and_wait(0); }

private:
    WalVisitor& of(GroupId group);
    async::Task<void> send_and_wait(std::size_t waiting_bytes_max);
    async::Task<void> send(env::CoreId core);

    env::Env& env_;
    const std::vector<WalVisitor*> visitors_;
    Callback<env::CoreId(GroupId)> core_of_;
    std::vector<LogItems> gathered_;            // by core
    std::vector<std::deque<LogItems>> unsent_;  // by core; the first is on its way
    std::size_t waiting_bytes_ = 0;
    async::Event shown_;
};

}  // namespace kvstore::storage
