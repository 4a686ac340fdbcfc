#include "storage/tiered/internal/flusher.h"

#include <utility>

#include "base/landmark.h"
#include "base/log.h"
#include "storage/off_core.h"

namespace kvstore::storage::tiered {
namespace {

// Of the node's budget, changed rows begin a flush at an eighth and stop writes at a quarter.
constexpr std::uint64_t kFlushingDivisor = 8;
constexpr std::uint64_t kStoppingDivisor = 4;
// However short memory is, a flush may reach this part of its usual size: each costs some syncs.
constexpr std::uint64_t kSmallestFlushDivisor = 256;
// However much there is, writes stop at so many usual flushes: a start has to apply them again.
constexpr std::uint64_t kFlushesBehindMax = 4;

// Each try may fill the disk to the brim for a moment.
constexpr unsigned kTendsPerRetry = 5;

}  // namespace

Flusher::Flusher(env::Env& env, Parts parts, const EngineOptions& options, Hooks hooks)
    : env_(env),
      parts_(parts),
      options_(options.cuts),
      evicts_(options.evicts),
      spare_bytes_(options.history.spare_bytes),
      hooks_(std::move(hooks)),
      has_tried_(env.scheduler),
      files_turn_(env.scheduler, 1),
      gate_(env.scheduler) {}

Status Flusher::on_commit(bool has_changed) {
    commit_count_ += has_changed ? 1 : 0;
    KVSTORE_TRY_OK(parts_.files.check());
    freeze_if_due();
    return check_room();
}

bool Flusher::is_due() const {
    const std::uint64_t changed = parts_.changes.open_sizes().changed;
    return is_wanted_ || changed >= options_.changed_bytes ||
           parts_.changes.written_bytes() >= options_.written_bytes ||
           (changed > options_.changed_bytes / kSmallestFlushDivisor &&
            parts_.share.has_changed_beyond(kFlushingDivisor));
}

Status Flusher::check_room() const {
    if (!parts_.changes.has_frozen()) {
        return {};
    }
    const std::uint64_t changed =
        parts_.changes.open_sizes().changed + parts_.changes.frozen_sizes().changed;
    const bool is_full = changed >= kFlushesBehindMax * options_.changed_bytes ||
                         (changed > 2 * options_.changed_bytes / kSmallestFlushDivisor &&
                          parts_.share.has_changed_beyond(kStoppingDivisor));
    if (!is_full) {
        return {};
    }
    if (failure_.ok()) {
        return {Code::kUnavailable, "the shard is waiting for a flush to disk"};
    }
    // An engine that never evicts needs no flush to go on.
    return evicts_
               ? Status(Code::kDiskFull,
                        "the shard's changes cannot be written: " + std::string(failure_.message()))
               : Status();
}

void Flusher::request() {
    is_wanted_ = true;
    freeze_if_due();
}

void Flusher::tend() {
    spare_bytes_ = 0;
    freeze_if_due();
    if (parts_.changes.has_frozen() && ++tended_count_ % kTendsPerRetry == 0) {
        start();
    }
}

void Flusher::freeze_if_due() {
    if (parts_.changes.has_frozen() || parts_.tables.batch_is_open() ||
        commit_count_ == durable_count_ || gate_.is_closing() || !is_due()) {
        return;
    }
    is_wanted_ = false;
    frozen_count_ = commit_count_;
    hooks_.before_state();
    parts_.changes.freeze();
    start();
}

void Flusher::start() {
    if (!is_running_ && !gate_.is_closing()) {
        is_running_ = true;
        gate_.spawn(run());
    }
}

async::Task<void> Flusher::run() {
    while (parts_.changes.has_frozen()) {
        Status outcome = co_await flush_frozen();
        if (!outcome.ok() && failure_.ok() && !gate_.is_closing()) {
            log_warning(
                "a shard's changes could not be flushed; the log is kept until a flush succeeds",
                {{"reason", outcome.to_string()}});
        }
        failure_ = std::move(outcome);
        has_tried_.set();
        if (!failure_.ok()) {
            break;
        }
        durable_count_ = frozen_count_;
        parts_.changes.drop_frozen();
        hooks_.on_flush();
        freeze_if_due();
    }
    is_running_ = false;
}

async::Task<Status> Flusher::flush_frozen() {
    // First, since the caller may be in the middle of a commit.
    for (bool has_more = true; has_more; has_more = parts_.changes.gather_some()) {
        co_await async::next_turn(env_.scheduler);
        if (gate_.is_closing()) {
            co_return engine_closing_status();
        }
    }
    if (spare_bytes_ != 0) {
        const auto space = co_await env_.disk.space();
        if (space.ok() && space->available < parts_.changes.frozen_sizes().changed + spare_bytes_) {
            co_return Status(Code::kDiskFull, "the remaining disk space is reserved for the log");
        }
    }
    co_await files_turn_.acquire();
    Status added = co_await parts_.files.add(parts_.changes.frozen_flush());
    files_turn_.release();
    co_return added;
}

// Requires: a period is frozen.
async::Task<Status> Flusher::next_outcome() {
    if (gate_.is_closing()) {
        co_return engine_closing_status();
    }
    start();
    has_tried_.reset();
    co_await has_tried_;
    co_return failure_;
}

async::Task<Status> Flusher::wait_for_room() {
    const async::GateGuard inside(gate_);
    Status room = check_room();
    for (bool may_try = true; !room.ok() && may_try; room = check_room()) {
        reach(Landmark::kWritesWaitForCut);
        const Status outcome = co_await next_outcome();
        if (gate_.is_closing()) {
            co_return engine_closing_status();
        }
        may_try = outcome.ok();
    }
    KVSTORE_CO_TRY_OK(parts_.files.check());
    co_return room;
}

async::Task<Status> Flusher::persist() {
    const async::GateGuard inside(gate_);
    KVSTORE_CO_TRY_OK(parts_.files.check());
    spare_bytes_ = 0;
    const std::uint64_t wanted = commit_count_;
    // A try that began before the call may fail for a reason that has passed.
    bool may_fail = is_running_;
    for (int pauses = 0; durable_count_ < wanted;) {
        if (!parts_.changes.has_frozen() || frozen_count_ < wanted) {
            request();
        }
        if (parts_.changes.has_frozen()) {
            const Status outcome = co_await next_outcome();
            if (!std::exchange(may_fail, false) && durable_count_ < wanted) {
                KVSTORE_CO_TRY_OK(outcome);
            }
        } else if (gate_.is_closing() || ++pauses > kBatchPausesMax) {
            co_return gate_.is_closing() ? engine_closing_status() : open_batch_status();
        } else {
            co_await env_.clock.sleep(kBatchPause);
        }
    }
    co_return Status();
}

async::Task<Status> Flusher::verify() {
    const async::GateGuard inside(gate_);
    co_await files_turn_.acquire();
    Status verified = co_await parts_.files.verify();
    files_turn_.release();
    co_return verified;
}

async::Task<void> Flusher::close() {
    parts_.files.begin_closing();
    co_await gate_.close();
}

}  // namespace kvstore::storage::tiered
