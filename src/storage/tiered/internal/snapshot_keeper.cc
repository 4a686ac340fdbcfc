#include "storage/tiered/internal/snapshot_keeper.h"

#include <utility>

#include "env/device_failure.h"
#include "storage/off_core.h"

namespace kvstore::storage::tiered {
namespace {

class RowSkipper final : public SnapshotVisitor {
public:
    Status on_row(Table /*table*/, ByteView /*key*/, ByteView /*value*/) override { return {}; }
};

}  // namespace

SnapshotKeeper::SnapshotKeeper(env::Env& env,
                               std::string directory,
                               memory::TableSet& tables,
                               SnapshotInfo newest,
                               BeforeState before_state)
    : env_(env),
      directory_(std::move(directory)),
      tables_(tables),
      newest_(std::move(newest)),
      before_state_(std::move(before_state)),
      turn_(env.scheduler, 1),
      gate_(env.scheduler) {}

async::Task<Status> SnapshotKeeper::persist() {
    const async::GateGuard inside(gate_);
    const std::uint64_t wanted = commit_count_;
    co_await turn_.acquire();
    Status written;
    if (durable_count_ < wanted) {
        written = co_await write();
    }
    turn_.release();
    co_return written;
}

async::Task<Status> SnapshotKeeper::write() {
    for (int pauses = 0; tables_.batch_is_open() && !gate_.is_closing(); ++pauses) {
        if (pauses == kBatchPausesMax) {
            co_return open_batch_status();
        }
        // A busy shard commits at the end of each turn, and begins a batch before any timer.
        if (pauses % 2 == 0) {
            co_await async::yield(env_.scheduler);
        } else {
            co_await env_.clock.sleep(kBatchPause);
        }
    }
    if (gate_.is_closing()) {
        co_return engine_closing_status();
    }
    before_state_();
    memory::MemorySnapshotSource source(&tables_, &side_bytes_);
    const std::uint64_t count = commit_count_;
    writing_ = &source;
    auto written = co_await write_snapshot(&env_, directory_, newest_.shard, &source, 0);
    writing_ = nullptr;
    if (!written.ok()) {
        co_return env::device_failure(written.status());
    }
    newest_ = *std::move(written);
    durable_count_ = count;
    co_return Status();
}

async::Task<Status> SnapshotKeeper::verify() {
    const async::GateGuard inside(gate_);
    co_await turn_.acquire();
    RowSkipper skipper;
    const auto read = co_await load_newest_snapshot(
        &env_, directory_, newest_.shard, newest_.bytes > 0, &skipper);
    turn_.release();
    co_return read.status();
}

async::Task<void> SnapshotKeeper::close() {
    if (writing_ != nullptr) {
        writing_->cancel();
    }
    co_await gate_.close();
}

}  // namespace kvstore::storage::tiered
