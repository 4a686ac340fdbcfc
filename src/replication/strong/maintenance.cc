#include "replication/strong/maintenance.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/log.h"
#include "mvcc/history_until_compact.h"
#include "mvcc/internal_operations.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/field_expiry.h"
#include "mvcc/programs/field_timers.h"
#include "replication/programs/followed_lanes.h"
#include "replication/read_view.h"
#include "replication/replica/awaited_proposal.h"
#include "replication/replica/expiry_times.h"
#include "storage/history/change_log.h"

namespace kvstore::replication {
namespace {

// How many keys a search passes that transactions have locked.
constexpr std::size_t kExpirePastLocksMax = 16'384;

// Views `key`.
mvcc::Operation moved_end(const mvcc::DatedKey& key, std::int64_t ahead_ms) {
    const std::int64_t end = static_cast<std::int64_t>(key.wall_ms) + ahead_ms;
    mvcc::Operation operation;
    operation.kind = mvcc::OperationKind::kSetExpiry;
    operation.key = key.key;
    operation.expiry_mode = mvcc::ExpiryMode::kAt;
    operation.expires_at_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(end, 1));
    operation.lease = mvcc::lease_of_wall_time(key.wall_ms);
    operation.condition = {
        .kind = mvcc::ConditionKind::kModRevision, .revision = key.mod_revision, .value = {}};
    return operation;
}

}  // namespace

Maintenance::Maintenance(env::Env& env,
                         RaftGroup& group,
                         MaintenanceOptions options,
                         Callback<void()> tend_ledger,
                         Callback<Revision(std::uint64_t, Revision)> compaction_limit,
                         Callback<mvcc::CacheOptions()> cache_options)
    : env_(env),
      group_(group),
      options_(options),
      tend_ledger_(std::move(tend_ledger)),
      compaction_limit_(std::move(compaction_limit)),
      cache_options_(std::move(cache_options)),
      gate_(env.scheduler),
      cache_(env, group, group.lock_queue(), [&group] { return group.is_leader(); }),
      expiry_nap_(env),
      fields_nap_(env),
      compaction_nap_(env),
      snapshot_nap_(env) {}

void Maintenance::start() {
    gate_.spawn(expire_loop());
    gate_.spawn(compact_loop());
    gate_.spawn(snapshot_loop());
}

async::Task<void> Maintenance::stop() {
    request_stop();
    co_await gate_.close();
    co_await cache_.stop();
}

void Maintenance::request_stop() {
    is_stopping_ = true;
    cache_.request_stop();
    for (Nap* const nap : {&expiry_nap_, &fields_nap_, &compaction_nap_, &snapshot_nap_}) {
        nap->cut_short();
    }
}

void Maintenance::request_snapshot() {
    snapshot_is_wanted_ = true;
    snapshot_nap_.cut_short();
}

async::Task<void> Maintenance::Nap::wait_until(MonotonicTime when) {
    is_over_.reset();
    env::TimerId timer;
    if (when != MonotonicTime::max()) {
        timer = env_.clock.start_timer(when, [this] { is_over_.set(); });
    }
    co_await is_over_;
    env_.clock.cancel_timer(timer);
}

async::Task<bool> Maintenance::pause(Nap* nap, Duration span) {
    MonotonicTime until = env_.clock.now() + span;
    if (group_.activity().slowdown() > 1) {
        until -= until.time_since_epoch() % span;  // so that all idle shards share one wakeup
    }
    if (!is_stopping_) {
        co_await nap->wait_until(until);
    }
    co_return !is_stopping_;
}

async::Task<Status> Maintenance::propose_and_wait(const mvcc::Command* command) {
    AwaitedProposal awaited(env_.scheduler);
    KVSTORE_CO_TRY_OK(group_.propose(*command, &awaited));
    co_return co_await awaited.done();
}

// ---- expiry ----

void Maintenance::notice_activity() {
    if (std::exchange(has_long_pause_, false)) {
        expiry_nap_.cut_short();
    }
}

// Only a write or a new leader gives an idle shard something that expires.
async::Task<bool> Maintenance::pause_while_quiet() {
    const std::uint32_t slowdown = group_.activity().slowdown();
    has_long_pause_ = slowdown > 1 && !group_.shard().ledger().is_loading() &&
                      group_.shard().state().hidden.expiring_count == 0;
    return pause(&expiry_nap_, options_.quiet_interval * (has_long_pause_ ? slowdown : 1));
}

async::Task<void> Maintenance::expire_loop() {
    bool is_due = false;
    while (true) {
        auto pausing = is_due ? pause(&expiry_nap_, options_.expiry_interval) : pause_while_quiet();
        const bool go_on = co_await std::move(pausing);
        has_long_pause_ = false;
        if (!go_on) {
            co_return;
        }
        if (group_.shard().ledger().is_loading()) {
            continue;
        }
        if (group_.shard().cleared_below() != Revision()) {
            compaction_nap_.cut_short();
        }
        if (group_.shard().state().is_superseded) {
            is_due = !group_.shard().ledger().decisions.unsettled().empty() && look_at_ledger();
            continue;
        }
        const mvcc::CacheOptions cache = cache_options_();
        cache_.tick(cache);
        if (group_.is_leader()) {
            co_await keep_time();
        }
        follow_link_rules();
        start_timers();
        const bool may_expire = group_.shard().state().has_expiring_records() && group_.is_leader();
        is_due = look_at_ledger() || may_expire || cache.is_on();
        if (may_expire) {
            co_await expire_all();
        }
    }
}

async::Task<void> Maintenance::expire_all() {
    for (bool more = true; more && !is_stopping_ && group_.is_leader();) {
        follow_link_rules();
        more = co_await expire_some();
        if (more && !is_stopping_) {
            cache_.tick(cache_options_());
            look_at_ledger();  // a lock may be all that keeps these keys from going
            start_timers();
        }
    }
    note_backlog(/*has_pages_to_delete=*/false);
}

// While pages wait to be deleted, large writes may add only half as many as have gone.
void Maintenance::note_backlog(bool has_pages_to_delete) {
    if (!has_pages_to_delete) {
        pages_max_.reset();
        group_.lock_queue().set_deletion_behind(/*is_behind=*/false);
        return;
    }
    const std::uint64_t count = group_.shard().state().hidden.count;
    pages_max_ = pages_max_.value_or(count);
    group_.lock_queue().set_deletion_behind(count > *pages_max_);
}

// The searches start over when a copy may have become writable. A record that was stored expired can
// also be below the floor, so that is lowered now and then.
void Maintenance::follow_link_rules() {
    constexpr Duration kFloorLifetime = std::chrono::minutes(1);
    const mvcc::LinkRules& links = group_.shard().ledger().links;
    if (links.version != expiry_scan_.links.version) {
        expiry_scan_ = {.links = links};
        group_.shard().timer_floor().clear();
    }
    if (expiry_scan_.floor.empty() || env_.clock.now() >= floor_set_at_ + kFloorLifetime) {
        expiry_scan_.floor.clear();
        floor_set_at_ = env_.clock.now();
    }
}

bool Maintenance::look_at_ledger() {
    if (is_stopping_ || !group_.is_leader() || group_.shard().state().is_closed()) {
        return false;
    }
    const bool is_lively = group_.shard().ledger().is_lively();
    tend_ledger_();
    return is_lively;
}

// Proposes the expiry of records that have run out. Returns: whether there may be more.
async::Task<bool> Maintenance::expire_some() {
    // No later than the stamp of the command that will be proposed, which decides.
    const std::uint64_t now = group_.now_ms();
    // Large records come a few at a time, so only an empty answer says that there are no more.
    for (std::size_t count = kExpireBatch; !is_stopping_;) {
        auto find = [now, count, scan = &expiry_scan_](storage::View* view) {
            return mvcc::Shard::expired(view, now, count, scan);
        };
        auto found = co_await read_view<std::vector<mvcc::ExpiredKey>>(&env_, &group_, find);
        if (!found.ok()) {
            if (!is_stopping_) {
                log_warning(
                    "scanning for expired keys failed",
                    {{"shard", group_.id().value()}, {"reason", found.status().to_string()}});
            }
            note_backlog(/*has_pages_to_delete=*/false);
            co_await pause(&expiry_nap_, kAfterFailure);
            co_return false;
        }
        const bool is_full = found->size() == count;
        std::erase_if(*found, [this](const mvcc::ExpiredKey& expired) {
            const auto& parts = group_.shard().ledger().parts;
            return !parts.locks().empty() && parts.is_written(mvcc::owner_of(expired.key));
        });
        if (found->empty() && is_full && count < kExpirePastLocksMax) {
            count *= 2;
            continue;
        }
        if (found->empty() || is_stopping_) {
            co_return false;
        }
        note_backlog(mvcc::is_page_key(found->back().key));
        found->resize(std::min(found->size(), kExpireBatch));
        const Revision before = group_.shard().state().revision;
        const auto page_count = static_cast<std::uint64_t>(
            std::ranges::count_if(*found, mvcc::is_page_key, &mvcc::ExpiredKey::key));
        const Status done = co_await propose_expiry(*std::move(found));
        if (pages_max_) {
            *pages_max_ -= std::min(*pages_max_, page_count / 2);
        }
        const bool has_moved = done.ok() && group_.shard().state().revision != before;
        if (!has_moved || is_full) {
            co_return has_moved;
        }
    }
    co_return false;
}

async::Task<Status> Maintenance::propose_expiry(std::vector<mvcc::ExpiredKey> expired) {
    for (std::size_t next = 0; next < expired.size() && !is_stopping_;) {
        mvcc::Command command;
        for (std::size_t bytes = 0; next < expired.size() && bytes < kExpireBytes; ++next) {
            mvcc::Operation& operation = command.operations.emplace_back();
            operation.kind = mvcc::OperationKind::kExpire;
            operation.key = expired[next].key;
            operation.condition = {.kind = mvcc::ConditionKind::kModRevision,
                                   .revision = expired[next].mod_revision,
                                   .value = {}};
            bytes += operation.key.size();
        }
        KVSTORE_CO_TRY_OK(co_await propose_and_wait(&command));
    }
    co_return Status();
}

// ---- the fields of hashes ----

std::uint64_t Maintenance::date_ms() const {
    return group_.now_ms() - static_cast<std::uint64_t>(group_.ahead_ms());
}

bool Maintenance::may_have_due_fields() {
    return !is_stopping_ && group_.is_leader() &&
           group_.shard().state().hidden.expiring_count > 0 &&
           mvcc::may_be_due(group_.shard().timer_floor(), date_ms());
}

void Maintenance::start_timers() {
    if (!is_expiring_fields_ && may_have_due_fields()) {
        is_expiring_fields_ = true;
        gate_.spawn(expire_fields());
    }
}

// Beside the expiry loop, because a program may wait for locks and for the disk.
async::Task<void> Maintenance::expire_fields() {
    for (bool has_removed = true; has_removed && may_have_due_fields();) {
        has_removed = co_await expire_some_fields();
        co_await async::next_turn(env_.scheduler);
    }
    is_expiring_fields_ = false;
}

async::Task<bool> Maintenance::expire_some_fields() {
    // Starting at the floor skips the timers that were erased. Writes during the scan lower it again.
    const Bytes from = std::exchange(group_.shard().timer_floor(), Bytes(mvcc::kTimersEnd));
    const mvcc::LinkRules links = group_.shard().ledger().links;
    auto find = [&from, &links, date = date_ms()](storage::View* view) {
        return mvcc::read_due_timers(*view, from, date, kExpireBatch, links);
    };
    const auto due = co_await read_view<mvcc::DueTimers>(&env_, &group_, find);
    if (is_stopping_) {
        co_return false;
    }
    Bytes& floor = group_.shard().timer_floor();
    floor = std::min(floor, due.ok() ? due->floor : from);
    if (!due.ok()) {
        log_warning("scanning for expired hash fields failed",
                    {{"shard", group_.id().value()}, {"reason", due.status().to_string()}});
        co_await pause(&fields_nap_, kAfterFailure);
        co_return false;
    }
    Bytes programs;
    for (const Bytes& key : due->keys) {
        if (programs.size() < kExpireBytes && !group_.shard().ledger().parts.is_written(key)) {
            put_length_prefixed(programs, mvcc::kFieldExpiryProgram + key);
        }
    }
    mvcc::Command batch;
    batch.operations.push_back(
        {.kind = mvcc::OperationKind::kRun, .key = kNoFollowedLanes, .argument = programs});
    AwaitedProposal awaited(env_.scheduler);
    if (programs.empty() || !group_.propose(batch, &awaited).ok()) {
        co_return false;
    }
    static_cast<void>(co_await awaited.done());  // after a failure, the timers are still there
    co_return awaited.has_changed();
}

// ---- the wall clock ----

async::Task<void> Maintenance::keep_time() {
    const mvcc::ShardState state = group_.shard().state();
    const auto is_noted = [noted = state.clock_ahead_ms](std::int64_t ahead) {
        const std::int64_t moved = ahead - noted;
        return ahead == 0 ? noted == 0 : moved <= kClockNoiseMs && moved >= -kClockNoiseMs;
    };
    if (is_noted(group_.ahead_ms())) {
        clock_moved_at_.reset();
        co_return;
    }
    const MonotonicTime now = env_.clock.now();
    clock_moved_at_ = clock_moved_at_.value_or(now);
    if (now - *clock_moved_at_ < kClockPatience) {
        co_return;
    }
    const bool has_history = state.history_ms != 0 && state.compacted_revision != state.revision;
    // What is under way was stamped, and may be about to give a key its end.
    const bool is_timeless =
        !state.has_expiring_records() && !has_history && group_.has_nothing_under_way() &&
        !group_.shard().ledger().is_lively() && group_.shard().ledger().requests.empty() &&
        group_.shard().ledger().node_requests.empty();
    if (is_timeless) {
        group_.clock().begin_anew();
    }
    const std::int64_t ahead = is_timeless ? 0 : group_.ahead_ms();
    if (is_noted(ahead)) {
        co_return;
    }
    // First: once the new distance is noted, nobody looks for keys to move.
    const Status done = co_await move_dated(ahead);
    if (!done.ok()) {
        co_return;
    }
    mvcc::Command command{.operations = {mvcc::note_clock_offset(ahead)}};
    static_cast<void>(co_await propose_and_wait(&command));
}

async::Task<Status> Maintenance::move_dated(std::int64_t ahead_ms) {
    const std::int64_t noted_ms = group_.shard().state().clock_ahead_ms;
    for (Bytes from; !is_stopping_;) {
        auto find = [&from](storage::View* view) {
            return mvcc::Shard::dated(view, from, kExpireBatch);
        };
        auto found = co_await read_view<mvcc::DatedKeys>(&env_, &group_, find);
        KVSTORE_CO_TRY(const mvcc::DatedKeys dated, std::move(found));
        for (std::size_t next = 0; next < dated.keys.size() && !is_stopping_;) {
            mvcc::Command command;
            for (std::size_t bytes = 0; next < dated.keys.size() && bytes < kExpireBytes; ++next) {
                const mvcc::DatedKey& key = dated.keys[next];
                const mvcc::Operation moved = moved_end(key, ahead_ms);
                if (moved.expires_at_ms != key.expires_at_ms &&
                    ends_at(key.wall_ms, key.expires_at_ms, noted_ms)) {
                    command.operations.push_back(moved);
                    bytes += key.key.size();
                }
            }
            if (!command.operations.empty()) {
                KVSTORE_CO_TRY_OK(co_await propose_and_wait(&command));
            }
        }
        if (dated.next.empty()) {
            break;
        }
        from = dated.next;
    }
    co_return Status();
}

// ---- history ----

async::Task<void> Maintenance::compact_loop() {
    while (true) {
        const bool go_on = co_await pause(&compaction_nap_, options_.compaction_interval);
        if (!go_on) {
            co_return;
        }
        if (group_.is_leader()) {
            co_await compact_history();
        }
        co_await sweep();
    }
}

async::Task<void> Maintenance::compact_history() {
    std::uint64_t history = group_.shard().state().history_ms;
    Revision last = Revision(UINT64_MAX);
    if (const Revision floor = group_.shard().ledger().read_floor;
        floor != Revision() && std::chrono::milliseconds(history) == mvcc::kHistoryUntilCompact) {
        history = mvcc::kHistoryBelowReadFloor / std::chrono::milliseconds(1);
        last = Revision(floor.value() - 1);
    }
    const std::uint64_t now = group_.now_ms();
    if (history == 0 || history >= now || last <= group_.shard().state().compacted_revision) {
        co_return;
    }
    const storage::ChangeLog* const files = group_.engine().changes();
    const std::uint64_t history_bytes = files != nullptr ? files->size_bytes() : 0;
    auto found = co_await group_.revision_before(now - history);
    if (!found.ok()) {
        if (!is_stopping_) {
            log_warning("scanning for old history failed",
                        {{"shard", group_.id().value()}, {"reason", found.status().to_string()}});
        }
        co_return;
    }
    const Revision until =
        std::min(last, compaction_limit_(history_bytes, found->value_or(Revision())));
    if (until <= group_.shard().state().compacted_revision) {
        co_return;
    }
    mvcc::Command command{.operations = {mvcc::compact_history(until)}};
    const Status done = co_await propose_and_wait(&command);
    if (!done.ok() && !is_stopping_) {
        log_warning("compacting history failed", {{"reason", done.to_string()}});
    }
}

async::Task<void> Maintenance::sweep() {
    // History has to run out also where clients clear the shard faster than it is swept.
    MonotonicTime compact_at = env_.clock.now() + options_.compaction_interval;
    while (!is_stopping_ && group_.health().ok() && group_.shard().has_sweep_due()) {
        if (env_.clock.now() >= compact_at && group_.is_leader()) {
            co_await compact_history();
            compact_at = env_.clock.now() + options_.compaction_interval;
            continue;
        }
        const Status swept = co_await group_.sweep(kSweepBatch);
        if (!swept.ok() && swept.code() != Code::kUnavailable) {
            log_warning("sweeping compacted history failed", {{"reason", swept.to_string()}});
            co_return;
        }
        // Once a turn: user requests go first.
        co_await env_.clock.sleep(std::chrono::milliseconds(swept.ok() ? 1 : 20));
    }
}

// ---- snapshots ----

async::Task<bool> Maintenance::pause_until_snapshot() {
    const MonotonicTime until = options_.snapshot_interval.count() > 0
                                    ? env_.clock.now() + options_.snapshot_interval
                                    : MonotonicTime::max();
    if (!is_stopping_ && !snapshot_is_wanted_) {
        co_await snapshot_nap_.wait_until(until);
    }
    co_return !is_stopping_;
}

async::Task<void> Maintenance::snapshot_loop() {
    while (true) {
        const bool go_on = co_await pause_until_snapshot();
        if (!go_on) {
            co_return;
        }
        const storage::Engine& engine = group_.engine();
        if (!group_.health().ok() || engine.applied_index() == engine.durable_index()) {
            snapshot_is_wanted_ = false;
            continue;
        }
        const Status persisted = co_await group_.persist();
        // Whoever asked meanwhile asks again if this one was not enough.
        snapshot_is_wanted_ = false;
        if (!persisted.ok() && !is_stopping_) {
            log_warning("snapshot failed; the log is kept until one succeeds",
                        {{"shard", group_.id().value()}, {"reason", persisted.to_string()}});
        }
    }
}

}  // namespace kvstore::replication
