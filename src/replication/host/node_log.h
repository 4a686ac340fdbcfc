// The write-ahead log that all cores of a node share.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "async/sync.h"
#include "async/task.h"
#include "base/status.h"
#include "env/env.h"
#include "replication/host.h"
#include "storage/wal/log_ports.h"

namespace kvstore::replication {

inline constexpr std::string_view kWalFolder = "wal";

// Lifetime    Owned by the main core's ReplicaSet, which closes `calls` and then stops wal().
// Runs on     The main core.
// Invariants  it is opened at most once, and shared only after that
class NodeLog {
public:
    // The shard that keeps the oldest segment of a log that is too long.
    struct Laggard {
        ShardId shard;
        bool is_very_long = false;  // too long to keep the entries of fenced replicas
    };

    NodeLog(env::Env& env, const HostSettings& settings, async::Gate& calls)
        : env_(env), settings_(settings), calls_(calls) {}

    // Replays the log into `visitor`. Errors: as storage::Wal::open().
    async::Task<Status> open(storage::WalVisitor* visitor);
    // Gives the other cores their ports.
    void share();
    [[nodiscard]] storage::Wal* wal() const { return wal_.get(); }  // null until it is open
    // Any core may ask, but only `core` may use the result. Requires: share(), unless it is home.
    [[nodiscard]] storage::Wal* wal_of(env::CoreId core);

    // Logs when the disk fills up, hangs or recovers. Requires: the groups use the log.
    void tick(bool is_full);
    [[nodiscard]] bool is_full() const { return is_full_; }  // as of the last tick
    // Whether a write has not ended for seconds. A disk that hangs reports no error.
    [[nodiscard]] bool is_hung() const { return is_hung_; }
    [[nodiscard]] storage::WalStatistics statistics() const {
        return wal_ ? wal_->statistics() : storage::WalStatistics{};
    }
    [[nodiscard]] std::optional<Laggard> find_laggard() const;

    // As HomeWal::begin_new_files() and has_old_files().
    // Errors: kUnavailable: after cancel_renewals(). kConflict: a damaged log was kept for people.
    async::Task<Status> renew();
    [[nodiscard]] Result<bool> has_old_files() const;
    void cancel_renewals() { may_renew_ = false; }

private:
    void check_progress();

    env::Env& env_;
    const HostSettings& settings_;
    async::Gate& calls_;
    std::unique_ptr<storage::HomeWal> wal_;
    std::unique_ptr<storage::LogPorts> ports_;  // null: no other core writes
    std::uint64_t durable_write_ = 0;
    MonotonicTime progress_at_;  // when the log was last idle, or had ended a write
    bool is_hung_ = false;
    bool is_full_ = false;
    bool may_renew_ = true;
};

}  // namespace kvstore::replication
