#include "kv/programs/program_clock.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>
#include <vector>

#include "async/all_of.h"
#include "kv/shard/internal/read_lock.h"
#include "kv/shard/internal/read_place.h"
#include "kv/shard/replica_requests.h"
#include "replication/refusals.h"

namespace kvstore::kv {
namespace {

// The date may be that of another leader.
constexpr std::uint64_t kNearDeadlineMs = 2 * kClockMarginMs;

struct LeaderClock {
    ByteView key;               // of its shard
    std::uint64_t date_ms = 0;  // 0: not asked yet
    Status refusal{};           // of its log
};

// Asks the leader for its date, once that should have reached `earliest_ms`.
async::Task<Status> ask_leader(ShardClient* reader,
                               Writes* writes,
                               const CallContext* context,
                               KeyspaceHandle keyspace,
                               LeaderClock* leader,
                               std::uint64_t earliest_ms) {
    CoreContext* const core = &reader->core();
    if (leader->date_ms != 0) {
        co_await core->env().clock.sleep(std::chrono::milliseconds(earliest_ms - leader->date_ms));
    }
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    const std::uint64_t sent_ms = core->now_ms();
    const std::int64_t ahead_ms = keyspace->shard_of(leader->key)->group().ahead_ms();
    const mvcc::Command empty{
        .conditions = {{.key = leader->key, .condition = {.kind = mvcc::ConditionKind::kPresent}}}};
    const auto outcome = co_await writes->execute_in_keyspace(context, keyspace, &empty);
    std::uint64_t told_ms = 0;
    if (outcome.ok()) {
        told_ms = outcome->stamp.milliseconds() - static_cast<std::uint64_t>(ahead_ms);
    } else if (replication::is_refused_by_log(outcome.status()) &&
               core->level() >= kLeaderDateLevel) {
        leader->refusal = outcome.status();
        KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
        auto asked = reader->read(*context, keyspace->shard_of(leader->key), GetLeaderDate());
        KVSTORE_CO_TRY(told_ms, co_await std::move(asked));
    } else {
        co_return as_harmless(outcome.status());
    }
    // Without a replica, this node does not know how far the shard's time is from the date.
    leader->date_ms = std::clamp(
        told_ms, sent_ms - kClockMarginMs, std::max(sent_ms, core->now_ms()) + kClockMarginMs);
    co_return Status();
}

}  // namespace

bool has_near_deadline(const FetchingSource& source, std::uint64_t date_ms) {
    return !source.find_hashes_due_by(date_ms + kNearDeadlineMs).empty();
}

async::Task<Result<ProgramDate>> choose_program_date(ShardClient* reader,
                                                     Writes* writes,
                                                     const CallContext* context,
                                                     KeyspaceHandle keyspace,
                                                     const FetchingSource* source) {
    CoreContext* const core = &reader->core();
    std::map<ShardId, LeaderClock> leaders;
    std::uint64_t date_ms = core->now_ms();
    // The first round finds the latest date. In the second, the other leaders reach it.
    for (const bool is_first : {true, false}) {
        KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
        for (const ByteView key : source->find_hashes_due_by(date_ms + kNearDeadlineMs)) {
            leaders.try_emplace(keyspace->shard_of(key)->id(), LeaderClock{.key = key});
        }
        std::vector<async::Task<Status>> calls;
        for (auto& [id, leader] : leaders) {
            if (leader.date_ms < date_ms) {
                calls.push_back(ask_leader(reader, writes, context, keyspace, &leader, date_ms));
            }
        }
        if (calls.empty()) {
            break;
        }
        const auto asked = co_await all_of(&core->env().scheduler, std::move(calls));
        for (const Status& status : asked) {
            KVSTORE_CO_TRY_OK(status);
        }
        if (is_first) {
            date_ms = 0;
            for (const auto& [id, leader] : leaders) {
                date_ms = std::max(date_ms, leader.date_ms);
            }
        }
    }
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    ProgramDate chosen{.date_ms = date_ms};
    for (const auto& [id, leader] : leaders) {
        chosen.write_refusal = leader.refusal.ok() ? chosen.write_refusal : leader.refusal;
    }
    co_return chosen;
}

}  // namespace kvstore::kv
