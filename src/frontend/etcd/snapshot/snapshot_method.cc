// Maintenance/Snapshot: the keyspace at one revision, as a file that etcd restores.
#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/clean_text.h"
#include "base/log.h"
#include "base/parse.h"
#include "crypto/digest.h"
#include "frontend/etcd/internal/methods.h"
#include "frontend/etcd/internal/range.h"
#include "frontend/etcd/snapshot/snapshot_writer.h"

namespace kvstore::etcd {
namespace {

// Of one read, and of the work between two yields.
constexpr std::size_t kStepRows = 1000;
constexpr std::size_t kStepBytes = 1U << 20U;
// Of the records that are read before any of them is sent.
constexpr std::size_t kBatchRows = 16'000;
constexpr std::size_t kBatchBytes = 4U << 20U;
// Reading so many revisions costs about as much as a seek in the history.
constexpr std::int64_t kRevisionGapMax = 500;
// As in etcd.
constexpr std::size_t kBlobBytes = 32U << 10U;
constexpr std::size_t kQuotedKeyBytes = 100;
constexpr Duration kWatchCheckInterval = std::chrono::seconds(1);

std::int64_t seconds_rounded_up(std::uint64_t ms) {
    return static_cast<std::int64_t>(std::max<std::uint64_t>((ms + 999) / 1000, 1));
}

Done yield_core(Call* call) {
    KVSTORE_CO_TRY_OK(co_await call->exchange().wait_for_room());
    co_await async::next_turn(call->env().scheduler);
    co_return Status();
}

// Reads the changes of some revisions, in their order.
// Errors: kCompacted; those of a watch.
class HistoryReader {
public:
    explicit HistoryReader(Call& call) : call_(call) {}

    // Requires: the shard has `last`.
    Done open(Revision first, Revision last) {
        kv::WatchRequest request{.after = Revision(first.value() - 1), .known = last};
        KVSTORE_CO_TRY(watch_, co_await call_.open_watch(std::move(request)));
        watch_->add_mark(
            {.keyspace = call_.shard(), .places = {{.shard = call_.shard(), .revision = last}}}, 0);
        co_return Status();
    }

    // Replaces `batch` with the next revision that has changes. After `last`, it has no events.
    Done next(kv::WatchBatch* batch) {
        for (;;) {
            KVSTORE_CO_TRY(const bool has_taken, watch_->take(*batch));
            if (has_taken) {
                co_return Status();
            }
            KVSTORE_CO_TRY_OK(co_await call_.exchange().pause(kWatchCheckInterval));
            co_await async::next_turn(call_.env().scheduler);
        }
    }

private:
    Call& call_;
    std::unique_ptr<kv::Watch> watch_;
};

// The keys that a revision has deleted and not put again, as views into `batch`.
// Returns: nullopt: the history does not name them.
async::Task<Result<std::optional<std::set<ByteView>>>> load_deleted_keys(Call* call,
                                                                         Revision revision,
                                                                         kv::WatchBatch* batch) {
    HistoryReader history(*call);
    Status loaded = co_await history.open(revision, revision);
    if (loaded.ok()) {
        loaded = co_await history.next(batch);
    }
    std::optional<std::set<ByteView>> keys;
    if (loaded.code() == Code::kCompacted) {
        co_return keys;
    }
    KVSTORE_CO_TRY_OK(loaded);
    keys.emplace();
    for (std::size_t i = 0; keys && i < batch->events.size(); ++i) {
        const kv::WatchEvent& event = batch->events[i];
        if (event.kind == mvcc::Change::Kind::kClear) {
            keys.reset();
        } else if (event.kind == mvcc::Change::Kind::kPut) {
            keys->erase(event.key);
        } else if (!event.key.empty()) {
            keys->insert(event.key);
        }
        if ((i + 1) % kStepRows == 0) {
            KVSTORE_CO_TRY_OK(co_await yield_core(call));
        }
    }
    co_return keys;
}

// The next records of a file.
//
// Each is read in the cheapest way that still has it: from the present, from the history at its own
// revision, or by a scan of the past. That scan searches all that was written since the snapshot.
class RecordBatch {
public:
    RecordBatch(Call& call, Snapshot& snapshot, const std::deque<SnapshotWriter::Row>& missing)
        : call_(call), snapshot_(snapshot) {
        for (auto row = missing.begin();
             row != missing.end() && slots_.size() < kBatchRows && bytes_ < kBatchBytes;
             ++row) {
            slots_.push_back({.row = *row, .record = std::nullopt});
            bytes_ += row->bytes;
        }
    }

    [[nodiscard]] std::size_t size() const { return slots_.size(); }
    [[nodiscard]] std::size_t memory_bytes() const { return bytes_ + (size() * sizeof(Slot)); }

    Done load() {
        for (std::size_t next = 0; next < slots_.size();) {
            const std::size_t first = next;
            for (std::size_t bytes = 0;
                 next < slots_.size() && next - first < kStepRows && bytes < kStepBytes;
                 ++next) {
                bytes += slots_[next].row.bytes;
            }
            KVSTORE_CO_TRY_OK(co_await load_unchanged(first, next));
            KVSTORE_CO_TRY_OK(co_await yield_core(&call_));
        }
        for (std::size_t next = 0; next < changed_.size();) {
            const Result<std::size_t> end = co_await load_puts(next);
            KVSTORE_CO_TRY_OK(end.status().code() == Code::kCompacted ? Status() : end.status());
            next = end.ok() ? *end : changed_.size();
        }
        std::erase_if(changed_, [](const Slot* slot) { return slot->record.has_value(); });
        std::ranges::sort(changed_, {}, [](const Slot* slot) { return slot->row.rank; });
        for (std::size_t next = 0; next < changed_.size();) {
            KVSTORE_CO_TRY(next, co_await scan_past(next));
        }
        co_return Status();
    }

    // Requires: load() has succeeded.
    mvccpb::KeyValue take(std::size_t index) {
        Slot& slot = slots_[index];
        mvccpb::KeyValue record;
        put_record(Bytes(slot.row.key), std::move(slot.record->value), slot.record->record, record);
        return record;
    }

private:
    struct Slot {
        SnapshotWriter::Row row;
        std::optional<kv::OwnedRecord> record;
    };

    // Any replica will do, because a record's revision shows whether it is the right one.
    Done load_unchanged(std::size_t first, std::size_t end) {
        std::vector<Bytes> keys;
        std::size_t bytes_max = kStepBytes;
        for (std::size_t i = first; i < end; ++i) {
            keys.emplace_back(slots_[i].row.key);
            bytes_max += slots_[i].row.bytes;
        }
        const auto read = [&](kv::CallContext step) {
            return call_.access().get_many(std::move(step), call_.keyspace(), keys, bytes_max);
        };
        Result<kv::Records> found = co_await call_.retry(read, kv::Consistency::kEventual);
        // The values may have grown since.
        KVSTORE_CO_TRY_OK(found.status().code() == Code::kTooLarge ? Status() : found.status());
        for (std::size_t i = first; i < end; ++i) {
            Slot& slot = slots_[i];
            if (found.ok() && (*found)[i - first] &&
                number_of((*found)[i - first]->record.mod_revision) == slot.row.revision) {
                slot.record = std::move((*found)[i - first]);
            } else {
                changed_.push_back(&slot);
            }
        }
        co_return Status();
    }

    // Looks for the put of the changed record at `first`, and for those that closely follow it.
    // Returns: the first that it has not looked for.
    async::Task<Result<std::size_t>> load_puts(std::size_t first) {
        std::map<ByteView, Slot*> wanted{{changed_[first]->row.key, changed_[first]}};
        std::size_t end = first + 1;
        for (; end < changed_.size() &&
               changed_[end]->row.revision - changed_[end - 1]->row.revision <= kRevisionGapMax;
             ++end) {
            wanted.emplace(changed_[end]->row.key, changed_[end]);
        }
        HistoryReader history(call_);
        KVSTORE_CO_TRY_OK(co_await history.open(revision_of(changed_[first]->row.revision),
                                                revision_of(changed_[end - 1]->row.revision)));
        kv::WatchBatch batch;
        for (std::size_t count = 0; !batch.mark;) {
            KVSTORE_CO_TRY_OK(co_await history.next(&batch));
            // The last put of a key in its revision counts.
            for (const kv::WatchEvent& event : batch.events) {
                const auto found = wanted.find(event.key);
                if (found != wanted.end() && event.kind == mvcc::Change::Kind::kPut &&
                    number_of(event.record.mod_revision) == found->second->row.revision) {
                    found->second->record = kv::OwnedRecord::copy_of(event.record);
                }
            }
            if (count += batch.events.size(); count >= kStepRows) {
                count = 0;
                KVSTORE_CO_TRY_OK(co_await yield_core(&call_));
            }
        }
        co_return end;
    }

    // Reads the changed key at `first`, and with the same scan those that are near it.
    // Returns: the first that is left.
    async::Task<Result<std::size_t>> scan_past(std::size_t first) {
        std::size_t last = first;
        while (last + 1 < changed_.size() &&
               changed_[last + 1]->row.rank - changed_[first]->row.rank < kStepRows) {
            ++last;
        }
        mvcc::ScanRequest request{.from = Bytes(changed_[first]->row.key),
                                  .to = Bytes(changed_[last]->row.key) + '\0',
                                  .limit = kStepRows,
                                  .bytes_max = kStepBytes};
        KVSTORE_CO_TRY(mvcc::ScanPage page, co_await snapshot_.scan(std::move(request)));
        std::size_t next = first;
        for (mvcc::ScanRow& row : page.rows) {
            if (next <= last && row.key == changed_[next]->row.key) {
                kv::OwnedRecord& record = changed_[next++]->record.emplace();
                record.value = std::move(row.value);
                record.record = row.record;
            }
        }
        if (next == first) {
            co_return Status(Code::kInternal,
                             "a key is missing in a second read; run `kvstore doctor`");
        }
        co_return next;
    }

    Call& call_;
    Snapshot& snapshot_;
    std::vector<Slot> slots_;
    std::size_t bytes_ = 0;
    std::vector<Slot*> changed_;
};

// Lifetime  In the frame of its call.
class SnapshotStream {
public:
    SnapshotStream(Call& call, Revision revision) : call_(call), snapshot_(call, revision) {}

    Done run() {
        KVSTORE_CO_TRY_OK(co_await begin());
        KVSTORE_CO_TRY_OK(co_await add_leases());
        KVSTORE_CO_TRY_OK(co_await add_records());
        while (!writer_->plan_some()) {
            KVSTORE_CO_TRY_OK(co_await yield_core(&call_));
        }
        const std::size_t key_count = writer_->missing().size();
        unsent_bytes_ = writer_->file_bytes();
        while (!writer_->missing().empty()) {
            KVSTORE_CO_TRY_OK(co_await send_batch());
        }
        for (bool is_complete = false; !is_complete;) {
            is_complete = writer_->finish_some();
            KVSTORE_CO_TRY_OK(co_await send_output());
        }
        KVSTORE_ASSERT(unsent_bytes_ == 0);
        send_blob(hash_.finish());
        log_info("sent an etcd snapshot, which has no users or roles",
                 {{"revision", revision_.value()},
                  {"keys", key_count},
                  {"bytes", writer_->file_bytes()}});
        co_return Status();
    }

private:
    // A watch of the restored store may begin at the file's revision, and must not miss a delete.
    // If those are not known, the file gets one more revision, so that such a watch is compacted.
    Done begin() {
        kv::WatchBatch changes;
        KVSTORE_CO_TRY(const auto deleted,
                       co_await load_deleted_keys(&call_, snapshot_.revision(), &changes));
        revision_ = deleted ? snapshot_.revision() : snapshot_.revision().next();
        writer_.emplace(number_of(revision_));
        if (deleted) {
            for (const ByteView key : *deleted) {
                writer_->add_delete(key);
            }
        }
        co_return hold(0);
    }

    // Leases have no history, so these are a little newer than the keys.
    Done add_leases() {
        for (kv::LeaseId after = 0;;) {
            const auto list = [&](kv::CallContext step) {
                return call_.access().leases().list(std::move(step), call_.keyspace(), after);
            };
            KVSTORE_CO_TRY(const std::vector<kv::LeaseInfo> leases, co_await call_.retry(list));
            if (leases.empty()) {
                co_return Status();
            }
            for (const kv::LeaseInfo& each : leases) {
                writer_->add_lease(etcd_id_of(each.lease), seconds_rounded_up(each.ttl_ms));
            }
            after = leases.back().lease;
            KVSTORE_CO_TRY_OK(hold(0));
            KVSTORE_CO_TRY_OK(co_await yield_core(&call_));
        }
    }

    Done add_records() {
        // etcd has no empty key.
        mvcc::ScanRequest next{.from = Bytes(1, '\0'), .limit = kStepRows, .bytes_max = kStepBytes};
        for (bool has_more = true; has_more;) {
            KVSTORE_CO_TRY(mvcc::ScanPage page, co_await snapshot_.scan(next));
            // A scan skips the keys that the caller may no longer read.
            KVSTORE_CO_TRY_OK(call_.check(Verb::kRead, KeyRange()));
            for (mvcc::ScanRow& row : page.rows) {
                KVSTORE_CO_TRY_OK(add_record(std::move(row)));
            }
            KVSTORE_CO_TRY_OK(hold(0));
            has_more = page.has_more;
            next.from = std::move(page.next);
        }
        co_return Status();
    }

    Status add_record(mvcc::ScanRow row) {
        if (mvcc::is_collection(row.record.kind)) {
            return {Code::kWrongType,
                    "key '" + clean_text(ByteView(row.key).substr(0, kQuotedKeyBytes)) +
                        "' is a Redis " + std::string(mvcc::kind_name(row.record.kind)) +
                        ", which a snapshot of etcd cannot hold; delete it, or use `kvstore "
                        "backup`"};
        }
        mvccpb::KeyValue record;
        put_record(std::move(row.key), std::move(row.value), row.record, record);
        if (const std::uint64_t end_ms = row.record.expires_at_ms;
            end_ms != 0 && record.lease() == 0) {
            const std::uint64_t left_ms = end_ms - std::min(end_ms, began_ms_);
            record.set_lease(writer_->lease_for_ttl(seconds_rounded_up(left_ms)));
        }
        writer_->add_record(record);
        return {};
    }

    Done send_batch() {
        RecordBatch batch(call_, snapshot_, writer_->missing());
        KVSTORE_CO_TRY_OK(hold(batch.memory_bytes()));
        KVSTORE_CO_TRY_OK(co_await batch.load());
        for (std::size_t i = 0; i < batch.size();) {
            for (std::size_t bytes = 0; i < batch.size() && bytes < 4 * kBlobBytes; ++i) {
                bytes += writer_->missing().front().bytes;
                KVSTORE_CO_TRY_OK(writer_->write_record(batch.take(i)));
            }
            KVSTORE_CO_TRY_OK(co_await send_output());
        }
        co_return Status();
    }

    Done send_output() {
        const Bytes output = writer_->take_output();
        for (std::size_t at = 0; at < output.size(); at += kBlobBytes) {
            const ByteView blob = ByteView(output).substr(at, kBlobBytes);
            hash_.add(blob);
            unsent_bytes_ -= blob.size();
            send_blob(blob);
            KVSTORE_CO_TRY_OK(co_await yield_core(&call_));
        }
        co_return Status();
    }

    void send_blob(ByteView blob) {
        pb::SnapshotResponse response;
        call_.put_header(revision_, *response.mutable_header());
        response.set_remaining_bytes(unsent_bytes_);
        response.set_blob(blob.data(), blob.size());
        response.set_version(std::string(kEtcdVersion));
        call_.exchange().write(response.SerializeAsString());
    }

    // Counts the writer and `other_bytes` in the budget for clients.
    Status hold(std::size_t other_bytes) {
        const std::size_t bytes = writer_->memory_bytes() + other_bytes;
        const std::size_t before = std::exchange(held_bytes_, bytes);
        const Status room = call_.exchange().head().make_room(bytes - std::min(bytes, before));
        if (!room.ok()) {
            return {Code::kOutOfRange,
                    "the snapshot keeps all keys in memory, and the budget for clients has no room "
                    "for " +
                        format_size(bytes) + "; try again, or raise --limits-client-bytes-max"};
        }
        call_.exchange().keep(bytes);
        return {};
    }

    Call& call_;
    Snapshot snapshot_;
    Revision revision_;  // of the file
    const std::uint64_t began_ms_ = call_.access().now_ms();
    std::optional<SnapshotWriter> writer_;
    crypto::Sha256 hash_;
    std::uint64_t unsent_bytes_ = 0;
    std::size_t held_bytes_ = 0;
};

}  // namespace

Done stream_snapshot(Call* call) {
    pb::SnapshotRequest request;
    KVSTORE_CO_TRY_OK(co_await call->read_only(&request));
    KVSTORE_CO_TRY_OK(call->check(Verb::kRead, KeyRange()));
    KVSTORE_CO_TRY_OK(call->access().authorizer().authorize_action(
        call->context(), Verb::kBackup, "etcd Snapshot"));
    KVSTORE_CO_TRY(const kv::ReplicaStatus status,
                   co_await call->load_status(kv::Consistency::kLinearizable));
    SnapshotStream stream(*call, std::max(status.revision, Revision(1)));
    Status sent = co_await stream.run();
    if (sent.code() == Code::kCompacted) {
        co_return Status(Code::kOutOfRange,
                         "revision " + std::to_string(status.revision.value()) +
                             " has been compacted before its snapshot was complete; try again, or "
                             "give the keyspace a longer history");
    }
    co_return sent;
}

}  // namespace kvstore::etcd
