#include "backup/internal/loader.h"

#include <algorithm>
#include <utility>

#include "base/upgrade/feature.h"
#include "collection/restored_header.h"
#include "kv/catalog/restores.h"
#include "kv/shard/backup_requests.h"
#include "mvcc/cache/cache_rows.h"
#include "mvcc/internal_operations.h"
#include "mvcc/page_key.h"

namespace kvstore::backup {
namespace {

// Other shards of the core wait while one command is applied.
constexpr std::size_t kLoadRowsMax = 1'000;
constexpr std::size_t kLoadBytes = 256U << 10U;
constexpr std::size_t kLoadsAtOnce = 64;

}  // namespace

Loader::Loader(kv::Kv& kv, StepRunner& steps, JobRecord& record, Goal goal)
    : kv_(kv),
      steps_(steps),
      record_(record),
      goal_(std::move(goal)),
      prefix_(record.job.request.prefix),
      later_ms_(record.job.request.keeps_time_left
                    ? static_cast<std::int64_t>(record.restore.began_ms - record.job.time_ms)
                    : 0),
      sending_(kv.env().scheduler, goal_.keyspace->is_quorum() ? 1 : kLoadsAtOnce) {}

void Loader::take(const mvcc::PackedRow& row, const ErasedKeys& erased) {
    const bool is_page = mvcc::is_page_key(row.key);
    const bool is_wanted =
        is_page ? mvcc::owner_of(row.key).starts_with(prefix_) : row.key.starts_with(prefix_);
    if (!is_wanted || erased.contains(row)) {
        return;
    }
    mvcc::Record record = mvcc::decode_record(row.record).value_or(mvcc::Record());
    // A stamp from a clock that was ahead would stop the time of the new shard.
    record.version = std::min(record.version, began_);
    if (is_page && record.expires_at_ms != 0) {
        // A drop marker. No staged write continues in the new keyspace, so its pages can go at once.
        record.expires_at_ms = 1;
    } else if (record.expires_at_ms != 0) {
        const std::uint64_t end_ms = record.expires_at_ms + static_cast<std::uint64_t>(later_ms_) -
                                     static_cast<std::uint64_t>(goal_.clock_ahead_ms);
        const bool has_wrapped = later_ms_ < goal_.clock_ahead_ms && end_ms > record.expires_at_ms;
        record.expires_at_ms = has_wrapped ? 1 : std::clamp<std::uint64_t>(end_ms, 1, INT64_MAX);
        if (later_ms_ != 0 && mvcc::wall_time_of(record.lease) != 0) {
            record.lease = mvcc::lease_of_wall_time(0);
        }
    }
    if (batches_.empty() || batch_rows_ == kLoadRowsMax || batches_.back().size() >= kLoadBytes) {
        batches_.emplace_back();
        batch_rows_ = 0;
    }
    mvcc::pack_record(batches_.back(), row.key, record);
    digest_ += mvcc::digest_of(row.key, record);
    cache_bytes_ += mvcc::cache_bytes_of(row.key, record);
    ++batch_rows_;
    key_count_ += is_page ? 0U : 1U;
    has_collections_ = has_collections_ || record.kind != mvcc::ValueKind::kString;
    has_level_4_header_ =
        has_level_4_header_ || (mvcc::pages_id_of(record) != 0 &&
                                collection::header_of_level_3(record.value) != record.value);
}

Status Loader::check_level() const {
    if (has_level_4_header_) {
        KVSTORE_TRY_OK(check_feature(
            {.name = "restoring these large collections", .level = Level{4}}, kv_.level()));
    }
    if (!has_collections_) {
        return {};
    }
    return kv_.programs().check_supported(*goal_.keyspace, "restoring collections");
}

async::Task<Status> Loader::put_leaderless(const std::vector<mvcc::Operation>* writes) {
    const kv::CallContext context{.deadline = steps_.deadline()};
    KVSTORE_CO_TRY(const kv::BatchOutcome outcome,
                   co_await kv_.writes().execute_batch(context, goal_.keyspace, writes));
    for (const Result<kv::OperationOutcome>& put : outcome.operations) {
        KVSTORE_CO_TRY_OK(put.status());
        if (put->code != Code::kOk) {
            co_return Status(put->code, "the quorum keyspace refused a key");
        }
    }
    co_return Status();
}

async::Task<Status> Loader::send(Bytes batch) {
    KVSTORE_CO_TRY(const std::vector<mvcc::PackedRow> rows, mvcc::unpack_rows(batch));
    std::vector<mvcc::Operation> operations;
    operations.reserve(rows.size());
    for (const mvcc::PackedRow& row : rows) {
        operations.push_back(
            {.kind = mvcc::OperationKind::kLoad, .key = row.key, .argument = row.record});
    }
    if (goal_.keyspace->is_quorum()) {
        for (mvcc::Operation& put : operations) {
            const mvcc::Record record = mvcc::decode_record(put.argument).value_or(mvcc::Record());
            put.kind = mvcc::OperationKind::kPut;
            put.argument = record.value;
            put.expires_at_ms = record.expires_at_ms;
            put.expiry_mode =
                record.expires_at_ms != 0 ? mvcc::ExpiryMode::kAt : mvcc::ExpiryMode::kClear;
        }
        co_return co_await steps_.retry(&Loader::put_leaderless, this, &operations);
    }
    const auto load = [&] {
        return kv_.restores().execute(goal_.keyspace, goal_.shard, operations);
    };
    const Result<std::int64_t> loaded = co_await steps_.retry(load);
    co_return loaded.status();
}

async::Task<void> Loader::send_in_turn(Bytes batch, std::multiset<std::uint64_t>::iterator step) {
    const Status sent = co_await send(std::move(batch));
    if (sent.ok()) {
        unsent_steps_.erase(step);
    }
    failure_ = failure_.ok() ? sent : failure_;
    sending_.release();
}

// The merge runs ahead of the shard by kLoadsAtOnce commands, so that both are always at work.
async::Task<Status> Loader::send_all(Merge* merge) {
    RestoreProgress& progress = record_.restore;
    const std::uint64_t bytes_before = record_.job.bytes_done;
    const std::uint64_t first_step = goal_.keyspace->is_quorum() ? 0 : progress.steps_done;
    async::Gate sends(kv_.env().scheduler);
    for (std::uint64_t step = 0; failure_.ok() && !merge->is_done(); ++step) {
        progress.steps_done =
            std::max(first_step, unsent_steps_.empty() ? step : *unsent_steps_.begin());
        Merge::Sink sink = [this](const mvcc::PackedRow& row, std::uint64_t shard) {
            take(row, goal_.erased.at(shard));
        };
        const Status merged = co_await merge->step(std::move(sink));
        failure_ = failure_.ok() ? merged : failure_;
        failure_ = failure_.ok() ? check_level() : failure_;
        for (Bytes& batch : std::exchange(batches_, {})) {
            if (step < first_step || !failure_.ok()) {
                break;
            }
            const bool goes_alone = batch.size() > 2 * kLoadBytes;
            co_await sending_.acquire();
            auto sending = send_in_turn(std::move(batch), unsent_steps_.insert(step));
            if (goes_alone) {
                co_await std::move(sending);
            } else {
                sends.spawn(std::move(sending));
            }
        }
        record_.job.key_count = progress.keys_done + key_count_;
        record_.job.bytes_done = bytes_before + merge->bytes_read();
    }
    co_await sends.close();
    co_return failure_;
}

async::Task<Status> Loader::compare_digest() {
    const auto look = [this] {
        return kv_.shard_client().read(
            kv::internal_call(steps_.deadline()), goal_.shard, kv::GetShardPoint());
    };
    KVSTORE_CO_TRY(const auto seen, co_await steps_.retry(look));
    if (seen.point.digest != digest_) {
        co_return Status(Code::kConflict,
                         "keyspace '" + goal_.keyspace->info().name +
                             "' does not match the backup; it was written to or erased during the "
                             "restore. Restore again");
    }
    co_return Status();
}

// A cache exceeds its limit by at most a tenth, so a limit that is further below the data was set
// after the data was written.
async::Task<Status> Loader::remove_later_cache_limit() {
    const std::uint64_t limit = goal_.uncertain_cache_bytes_max;
    if (limit == 0 || cache_bytes_ <= limit + (limit / 10)) {
        co_return Status();
    }
    kv::KeyspaceChange change;
    change.cache_bytes_max = 0;
    change.cache_policy = mvcc::CachePolicy::kNoEviction;
    const auto turn_off = [&] {
        return kv_.catalog().change(kv::CallContext(), goal_.keyspace->info().name, change);
    };
    const Result<kv::KeyspaceInfo> changed = co_await steps_.retry(turn_off);
    co_return changed.status();
}

async::Task<Status> Loader::fill(Merge* merge) {
    RestoreProgress& progress = record_.restore;
    const bool is_strong = !goal_.keyspace->is_quorum();
    if (is_strong) {
        const auto begin = [&] {
            return kv_.restores().execute(
                goal_.keyspace, goal_.shard, {mvcc::begin_load(progress.first_revision)});
        };
        KVSTORE_CO_TRY(const std::int64_t stamp, co_await steps_.retry(begin));
        began_ = Version(static_cast<std::uint64_t>(stamp));
    }
    const bool is_resumed = progress.steps_done != 0;
    const std::uint64_t bytes_before = record_.job.bytes_done;
    KVSTORE_CO_TRY_OK(co_await send_all(merge));
    if (is_strong) {
        const Status same = co_await compare_digest();
        // The skipped steps may have been those of another full backup. Loading a row again is
        // harmless.
        if (same.code() == Code::kConflict && is_resumed) {
            progress.steps_done = 0;
            record_.job.bytes_done = bytes_before;
            co_return Status();
        }
        KVSTORE_CO_TRY_OK(same);
        KVSTORE_CO_TRY_OK(co_await remove_later_cache_limit());
    }
    progress.steps_done = 0;
    progress.keys_done += key_count_;
    ++progress.shards_done;
    co_return Status();
}

}  // namespace kvstore::backup
