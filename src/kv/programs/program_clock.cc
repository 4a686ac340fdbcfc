#include "kv/programs/program_clock.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "async/all_of.h"
#include "kv/shard/internal/read_lock.h"
#include "kv/shard/internal/read_place.h"

namespace kvstore::kv {

async::Task<Result<std::optional<std::uint64_t>>> ProgramClock::ask_leaders(
    const CallContext* context, KeyspaceHandle keyspace) {
    asked_.clear();
    std::vector<async::Task<Result<std::uint64_t>>> calls;
    for (const Bytes& key : keys_) {
        asked_.insert(keyspace->shard_of(key)->id());
        calls.push_back(ask_leader(context, keyspace, key, Duration::zero()));
    }
    if (calls.empty()) {
        co_return std::optional<std::uint64_t>();
    }
    async::Scheduler* const scheduler = &core_.env().scheduler;
    const auto dates = co_await all_of(scheduler, std::exchange(calls, {}));
    std::uint64_t latest_ms = 0;
    for (const Result<std::uint64_t>& date : dates) {
        KVSTORE_CO_TRY_OK(date.status());
        latest_ms = std::max(latest_ms, *date);
    }
    // The other leaders must reach that time too.
    for (std::size_t i = 0; i < keys_.size(); ++i) {
        if (*dates[i] < latest_ms) {
            const std::chrono::milliseconds lag(latest_ms - *dates[i]);
            calls.push_back(ask_leader(context, keyspace, keys_[i], lag));
        }
    }
    const auto later_dates = co_await all_of(scheduler, std::move(calls));
    for (const Result<std::uint64_t>& date : later_dates) {
        KVSTORE_CO_TRY_OK(date.status());
    }
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    co_return std::optional(latest_ms);
}

bool ProgramClock::was_exact_for(const FetchingSource& source, const Keyspace& keyspace) {
    const std::size_t count = keys_.size();
    // The time may be that of another leader.
    for (const ByteView key : source.find_hashes_due_by(source.now_ms + (2 * kClockMarginMs))) {
        if (asked_.insert(keyspace.shard_of(key)->id()).second) {
            keys_.emplace_back(key);
        }
    }
    return keys_.size() == count;
}

async::Task<Result<std::uint64_t>> ProgramClock::ask_leader(const CallContext* context,
                                                            KeyspaceHandle keyspace,
                                                            ByteView key,
                                                            Duration pause) {
    if (pause > Duration::zero()) {
        co_await core_.env().clock.sleep(pause);
    }
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    const std::uint64_t sent_ms = core_.now_ms();
    const auto ahead_ms = static_cast<std::uint64_t>(keyspace->shard_of(key)->group().ahead_ms());
    const mvcc::Command empty{
        .conditions = {{.key = key, .condition = {.kind = mvcc::ConditionKind::kPresent}}}};
    const auto outcome = co_await writes_.execute_in_keyspace(context, keyspace, &empty);
    // Programs that only read still work then, and the leader takes no renewals either.
    if (outcome.status().code() == Code::kDiskFull) {
        co_return sent_ms;
    }
    KVSTORE_CO_TRY_OK(outcome.ok() ? Status() : as_harmless(outcome.status()));
    // Without a replica, this node does not know how far the shard's time is from the date.
    co_return std::clamp(outcome->stamp.milliseconds() - ahead_ms,
                         sent_ms - kClockMarginMs,
                         std::max(sent_ms, core_.now_ms()) + kClockMarginMs);
}

}  // namespace kvstore::kv
