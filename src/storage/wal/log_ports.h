// Lets the groups of other cores use the main core's log.
//
// A port gathers what its core appends in a turn, and posts it to the main core as one batch. The main core copies the
// items into the record that it gathers, so one write of the disk serves all cores and no file knows
// about them. When that write is done, the batch goes back and the port tells its groups.
//
// A port decides by itself whether an entry finds room, from numbers that home publishes. Those
// may be a moment old. The main core takes whatever a port has accepted, and at worst waits for the disk.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/status.h"
#include "env/env.h"
#include "storage/wal/wal.h"

namespace kvstore::storage {

// Lifetime  Ends before the log. Stop every port, then the log, and wait for all cores
//           (env::wait_for_all_cores()) before destruction.
// Runs on   The main core, but for of().
class LogPorts final : private WalWatcher {
public:
    LogPorts(env::Env& home, HomeWal& log, const WalOptions& options);
    LogPorts(const LogPorts&) = delete;
    LogPorts& operator=(const LogPorts&) = delete;
    virtual ~LogPorts();

    // Any core may ask, but only `core` may use the result. The main core gets the log itself.
    // A port's stop() returns once home has all its items; the log's stop() writes them.
    [[nodiscard]] Wal& of(env::CoreId core) const;

private:
    struct Batch;
    class Port;
    class Desk;

    // The main core writes, ports read.
    struct alignas(64) Published {
        std::atomic<std::uint64_t> room = UINT64_MAX;
        std::atomic<bool> is_stalled = false;
        std::atomic<bool> is_backed_up = false;
    };

    void on_log_changed() override;
    void on_log_failed(const Status& why) override;
    void publish();

    env::Env& env_;
    HomeWal& log_;
    std::vector<std::unique_ptr<Desk>> desks_;  // by core, less one
    Published published_;
};

}  // namespace kvstore::storage
