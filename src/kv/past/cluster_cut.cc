// One moment of many shards, most of which are quiet.
//
// A shard that shows the same revision twice, without a lock, stood still in between. The others
// are busy. Between those two looks a single busy shard is looked at once, and several are held.

#include "async/all_of.h"
#include "kv/past/read_point.h"
#include "kv/shard/backup_requests.h"
#include "kv/shard/internal/read_lock.h"

namespace kvstore::kv {
namespace {

constexpr Duration kCutStepTimeout = std::chrono::seconds(2);
// Then all shards count as busy.
constexpr int kCutTriesWithQuiet = 4;

class ClusterCut {
public:
    ClusterCut(ShardClient& reader, const std::vector<std::vector<ShardId>>& keyspaces)
        : reader_(reader), keyspace_count_(keyspaces.size()) {
        for (std::size_t i = 0; i < keyspaces.size(); ++i) {
            for (const ShardId id : keyspaces[i]) {
                shards_.push_back({.keyspace = i, .id = id});
            }
        }
    }

    async::Task<Status> take() {
        co_await look_at_quiet();
        const TransactionRetry retry(reader_.proposer(), step_deadline());
        for (int round = 1;; ++round) {
            KVSTORE_CO_TRY_OK(co_await fix_busy(&retry));
            const bool stood_still = co_await look_at_quiet();
            if (stood_still) {
                co_return Status();
            }
            for (Watched& shard : shards_) {
                shard.is_busy = shard.is_busy || round == kCutTriesWithQuiet;
            }
        }
    }

    [[nodiscard]] std::vector<std::vector<ShardPoint>> points() const {
        std::vector<std::vector<ShardPoint>> all(keyspace_count_);
        for (const Watched& shard : shards_) {
            all[shard.keyspace].push_back(shard.point);
        }
        return all;
    }

private:
    struct Watched {
        std::size_t keyspace = 0;
        ShardId id;
        ShardPoint point{};
        bool was_seen = false;
        bool is_busy = false;
    };

    [[nodiscard]] async::Deadline step_deadline() const {
        return reader_.core().deadline_after(kCutStepTimeout);
    }

    std::vector<Watched*> those(bool is_busy) {
        std::vector<Watched*> found;
        for (Watched& shard : shards_) {
            if (shard.is_busy == is_busy) {
                found.push_back(&shard);
            }
        }
        return found;
    }

    // Leaves out the keyspaces that do not answer. Returns: whether no shard has turned out busy.
    async::Task<bool> look_at_quiet() {
        const std::vector<Watched*> quiet = those(/*is_busy=*/false);
        std::vector<async::Task<Result<GetShardPoint::Response>>> looks;
        looks.reserve(quiet.size());
        for (const Watched* const shard : quiet) {
            looks.push_back(
                reader_.read(internal_call(step_deadline()), shard->id, GetShardPoint()));
        }
        const auto seen = co_await async::all_of(&reader_.core().env().scheduler, std::move(looks));
        std::vector<bool> is_silent(keyspace_count_);
        bool stood_still = true;
        for (std::size_t i = 0; i < quiet.size(); ++i) {
            Watched& shard = *quiet[i];
            if (!seen[i].ok()) {
                is_silent[shard.keyspace] = true;
                continue;
            }
            shard.is_busy = seen[i]->is_unsettled ||
                            (shard.was_seen && shard.point.revision != seen[i]->point.revision);
            shard.point = seen[i]->point;
            shard.was_seen = true;
            stood_still = stood_still && !shard.is_busy;
        }
        std::erase_if(shards_, [&](const Watched& shard) { return is_silent[shard.keyspace]; });
        co_return stood_still;
    }

    async::Task<Status> fix_busy(const TransactionRetry* retry) {
        const std::vector<Watched*> busy = those(/*is_busy=*/true);
        if (busy.size() == 1) {
            KVSTORE_CO_TRY(const auto seen,
                           co_await reader_.read(
                               internal_call(step_deadline()), busy[0]->id, GetShardPoint()));
            busy[0]->point = seen.point;
            if (!seen.is_unsettled) {
                co_return Status();
            }
        }
        if (busy.empty()) {
            co_return Status();
        }
        ReadLock read_lock(reader_.proposer(), *retry, step_deadline());
        for (const Watched* const shard : busy) {
            read_lock.add_whole(shard->id);
        }
        KVSTORE_CO_TRY(const std::vector<Revision> revisions, co_await read_lock.wait());
        const bool has_held = co_await read_lock.release();
        if (!has_held || read_lock.digests().size() != busy.size()) {
            co_return Status(Code::kLocked, "the shards could not be locked at the same time");
        }
        for (std::size_t i = 0; i < busy.size(); ++i) {
            busy[i]->point.revision = revisions[i];
            busy[i]->point.digest = read_lock.digests()[i];
        }
        co_return Status();
    }

    ShardClient& reader_;
    std::size_t keyspace_count_;
    std::vector<Watched> shards_;
};

}  // namespace

async::Task<Result<std::vector<std::vector<ShardPoint>>>> Past::take_cluster_cut(
    std::vector<std::vector<ShardId>> keyspaces) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    ClusterCut cut(reader_, keyspaces);
    KVSTORE_CO_TRY_OK(co_await cut.take());
    co_return cut.points();
}

}  // namespace kvstore::kv
