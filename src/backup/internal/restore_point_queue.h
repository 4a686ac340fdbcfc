// Takes a restore point each second, and keeps it in memory until a round archives it.
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "backup/format/catalog.h"
#include "backup/internal/archive.h"

namespace kvstore::backup {

struct PendingPoint {
    struct Keyspace {
        std::string name;
        ShardId id;
        std::vector<ShardId> shards{};         // in the order of their keys
        std::vector<kv::ShardPoint> points{};  // of those; none: it did not answer

        // A change of the option that was cut short has reached only some shards.
        [[nodiscard]] bool has_history() const {
            return std::ranges::all_of(points, &kv::ShardPoint::has_history);
        }
    };

    std::uint64_t time_ms = 0;
    MonotonicTime began{};
    std::vector<Keyspace> keyspaces{};
    std::shared_ptr<const Catalog> catalog{};
};

// Lifetime    Within its archive. It takes restore points before that is open, too.
// Runs on     The main core.
// Invariants  the waiting restore points are in the order in which they began
class RestorePointQueue : ArchivePart {
public:
    explicit RestorePointQueue(Archive& archive) : ArchivePart(archive) {}

    // Suspends: until the archive is stopped.
    async::Task<Status> run();
    // Takes the next restore point without waiting for its time.
    void request_point() { wants_point_ = true; }
    // Turns history on for the keyspaces that had none at the last restore point.
    async::Task<void> lend_history();
    // Whether clients write a lot.
    [[nodiscard]] bool is_busy() const { return is_busy_; }

    // Starts the next round without waiting for its time.
    void request_round() { wants_round_ = true; }
    // Returns: whether a round is due, which the caller then runs.
    bool try_begin_round();
    // Removes the oldest restore points. Requires: not empty().
    std::vector<PendingPoint> take_for_round();
    [[nodiscard]] bool empty() const { return pending_.empty(); }

private:
    [[nodiscard]] Duration time_between_points() const;
    async::Task<Status> take_point();
    std::shared_ptr<const Catalog> read_catalog();
    void keep_point(PendingPoint restore_point);

    std::deque<PendingPoint> pending_;
    std::uint64_t waiting_changes_ = 0;
    MonotonicTime next_round_at_{};
    bool wants_point_ = false;
    bool wants_round_ = true;

    // As of the last restore point.
    MonotonicTime last_point_began_;
    std::shared_ptr<const Catalog> catalog_ = std::make_shared<const Catalog>();
    std::map<ShardId, Revision> last_revisions_;
    std::set<ShardId> without_history_;  // keyspaces
    std::size_t busy_shard_count_ = 0;   // of keyspaces that split
    bool is_busy_ = false;
};

}  // namespace kvstore::backup
