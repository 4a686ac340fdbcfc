#include "replication/host/node_log.h"

#include <string>
#include <utility>

#include "base/assert.h"
#include "base/log.h"
#include "replication/host/status_tasks.h"

namespace kvstore::replication {

async::Task<Status> NodeLog::open(storage::WalVisitor* visitor) {
    KVSTORE_ASSERT(wal_ == nullptr);
    const std::string folder(kWalFolder);
    KVSTORE_CO_TRY(wal_, co_await storage::Wal::open(&env_, folder, settings_.wal, visitor));
    co_return Status();
}

void NodeLog::share() {
    KVSTORE_ASSERT(wal_ != nullptr && ports_ == nullptr);
    ports_ = std::make_unique<storage::LogPorts>(env_, *wal_, settings_.wal);
}

storage::Wal* NodeLog::wal_of(env::CoreId core) {
    return core == env::kHomeCore ? wal() : &ports_->of(core);
}

void NodeLog::tick(bool is_full) {
    const bool was_full = std::exchange(is_full_, is_full);
    if (is_full && !was_full) {
        log_warning(
            "the disk has no space for the log; this node refuses writes and transfers its "
            "leaderships until space is freed",
            {{"node_number", settings_.self.value()}});
    } else if (was_full && !is_full) {
        log_info("the disk has space for the log again", {{"node_number", settings_.self.value()}});
    }
    check_progress();
}

void NodeLog::check_progress() {
    constexpr Duration kHungAfter = std::chrono::seconds(3);  // more than a busy disk takes
    const MonotonicTime now = env_.clock.now();
    const std::uint64_t done = wal_->durable_write();
    const bool is_writing = wal_->gathering_write() > done + 1 && !wal_->is_stalled();
    if (!is_writing || done != durable_write_) {
        durable_write_ = done;
        progress_at_ = now;
    }
    const bool was_hung = std::exchange(is_hung_, is_writing && now - progress_at_ >= kHungAfter);
    if (is_hung_ && !was_hung) {
        log_warning(
            "the disk does not respond; writes to the log wait, and other nodes take over; check "
            "the disk",
            {{"node_number", settings_.self.value()}});
    } else if (was_hung && !is_hung_) {
        log_info("the disk responds again", {{"node_number", settings_.self.value()}});
    }
}

// The shard to persist is the one that keeps the oldest segment, however little it has written
// since: a busy shard persisting again and again would free nothing.
std::optional<NodeLog::Laggard> NodeLog::find_laggard() const {
    constexpr std::uint64_t kVeryLongFactor = 4;
    const std::uint64_t segment_count = statistics().segment_count;
    if (segment_count <= settings_.log_segments_max) {
        return std::nullopt;
    }
    const std::optional<GroupId> group = wal_->find_laggard();
    if (!group) {
        return std::nullopt;
    }
    return Laggard{.shard = ShardId(group->value()),
                   .is_very_long = segment_count > kVeryLongFactor * settings_.log_segments_max};
}

async::Task<Status> NodeLog::renew() {
    const async::GateGuard guard(calls_);
    if (!guard.is_inside() || !may_renew_) {
        co_return stopping_status();
    }
    KVSTORE_CO_TRY(const auto entries, co_await env_.disk.list(""));
    for (const env::DirectoryEntry& entry : entries) {
        if (entry.name.starts_with("wal-damaged-")) {
            co_return Status(Code::kConflict,
                             entry.name + " in the data directory is an old log; remove it");
        }
    }
    co_return wal_ ? co_await wal_->begin_new_files() : Status();
}

Result<bool> NodeLog::has_old_files() const {
    if (!may_renew_) {
        return stopping_status();
    }
    return wal_ && wal_->has_old_files();
}

}  // namespace kvstore::replication
