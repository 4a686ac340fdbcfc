#include "kv/programs/fetching_source.h"

#include <algorithm>

#include "async/all_of.h"
#include "base/assert.h"
#include "kv/shard/key_requests.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/field_timers.h"
#include "replication/replica/expiry_times.h"

namespace kvstore::kv {
namespace {

constexpr std::uint64_t kStepsInOneTurn = 1'000'000;

async::Task<void> yield_for_a_turn(async::Scheduler* scheduler) {
    co_await async::next_turn(*scheduler);
}

}  // namespace

KeysByShard group_by_shard(const Keyspace& keyspace, const std::vector<Bytes>& keys) {
    KeysByShard groups;
    for (const Bytes& key : keys) {
        const ShardHandle& shard = keyspace.shard_of(key);
        auto& group = groups[shard->id()];
        group.first = shard;
        group.second.push_back(key);
    }
    return groups;
}

async::Task<Status> FetchingSource::fetch(Reads* reads,
                                          KeyspaceHandle keyspace,
                                          const std::vector<Bytes>* keys) {
    KVSTORE_ASSERT(records_.empty() && keyspace.get() == &keyspace_);
    KVSTORE_CO_TRY_OK(keyspace_.check_not_dropped());
    const KeysByShard groups = group_by_shard(keyspace_, *keys);
    // For keys on other nodes, one moment costs a second round trip.
    const auto is_local = [](const auto& group) {
        return group.second.first->group().has_replica();
    };
    if (groups.size() > 1 && prefers_one_moment && std::ranges::all_of(groups, is_local)) {
        // The limit is for each shard.
        if (const Status read = co_await fetch_together(reads, keyspace, keys);
            read.code() != Code::kTooLarge) {
            co_return read;
        }
    }
    is_of_one_moment_ = groups.size() <= 1;
    std::vector<async::Task<Status>> calls;
    for (const auto& [id, group] : groups) {
        calls.push_back(fetch_together(reads, keyspace, &group.second));
    }
    const auto done = co_await all_of(&reader_.core().env().scheduler, std::move(calls));
    for (const Status& status : done) {
        KVSTORE_CO_TRY_OK(status);
    }
    co_return Status();
}

async::Task<Status> FetchingSource::fetch_together(Reads* reads,
                                                   KeyspaceHandle keyspace,
                                                   const std::vector<Bytes>* keys) {
    KVSTORE_CO_TRY(Records records,
                   co_await reads->get_many(context_, keyspace, *keys, bytes_max()));
    // The read goes on in a new keyspace of the same name.
    KVSTORE_CO_TRY_OK(keyspace_.check_not_dropped());
    for (std::size_t i = 0; i < keys->size(); ++i) {
        const ShardHandle& shard = keyspace_.shard_of((*keys)[i]);
        // The session lacks the revision of a shard that has appeared during the read.
        if (context_.session->seen(shard->id()) != Revision()) {
            confirmed_.insert(shard->id());
        }
        keep(shard, (*keys)[i], std::move(records[i]));
    }
    co_return Status();
}

bool FetchingSource::proves(const std::vector<mvcc::KeyCondition>& conditions) const {
    const auto has_held = [this](const mvcc::KeyCondition& test) {
        const auto found = records_.find(test.key);
        return test.condition.kind == mvcc::ConditionKind::kModRevision &&
               found != records_.end() &&
               test.condition.revision ==
                   (found->second ? found->second->record.mod_revision : Revision());
    };
    return is_of_one_moment_ && !has_listed() && std::ranges::all_of(conditions, has_held);
}

std::size_t FetchingSource::bytes_max() const {
    return std::min(reader_.core().own_host().thresholds().command_bytes_max,
                    mvcc::Workspace::kBytesMax);
}

std::vector<ByteView> FetchingSource::find_hashes_due_by(std::uint64_t date_ms) const {
    std::vector<ByteView> keys;
    for (const auto& [key, found] : records_) {
        if (!found) {
            continue;
        }
        mvcc::Record record = found->record;
        record.value = found->value;
        const std::uint64_t deadline_ms = mvcc::field_deadline_of(record);
        if (deadline_ms != 0 && deadline_ms <= date_ms) {
            keys.push_back(key);
        }
    }
    return keys;
}

void FetchingSource::add_conditions(const std::vector<mvcc::Command>& stages,
                                    mvcc::Command& command) const {
    for (const auto& [id, listed] : listed_) {
        const auto is_there = [&shard = *listed.first](const mvcc::Command& stage) {
            return shard.contains(stage.operations.front().key);
        };
        const auto count = static_cast<std::uint64_t>(std::ranges::count_if(stages, is_there));
        command.conditions.push_back(
            {.key = listed.first->range_start(),
             .condition = {.kind = mvcc::ConditionKind::kShardRevision,
                           .revision = Revision(listed.second.value() + count)}});
    }
}

void FetchingSource::stream_to(Callback<async::Task<Status>(const mvcc::Command* stage)> log) {
    stream_.emplace([this, log = std::move(log)](const mvcc::Command& stage) mutable {
        if (!succeeds(fiber_->await(log(&stage))) || !succeeds(keyspace_.check_not_dropped())) {
            return false;
        }
        const auto listed = listed_.find(keyspace_.shard_of(stage.operations.front().key)->id());
        if (listed != listed_.end()) {
            listed->second.second = listed->second.second.next();
        }
        return true;
    });
}

mvcc::PageStream* FetchingSource::open_stream(ByteView /*owner*/) {
    // A program that shares its batch may be rolled back, so it begins the next one.
    if (step_limit != UINT64_MAX) {
        steps_ = std::max(steps_, step_limit + 1);
        return nullptr;
    }
    is_streaming_ = true;
    return stream_ ? &*stream_ : nullptr;
}

// A copy reads each page once.
void FetchingSource::forget_last_page() {
    if (const auto page = records_.extract(std::exchange(last_page_, {})); !page.empty()) {
        bytes_ -= page.key().size() + (page.mapped() ? page.mapped()->value.size() : 0);
    }
}

bool FetchingSource::fetch_missing(ByteView key) {
    is_of_one_moment_ = false;
    if (!mvcc::is_page_key(key)) {
        has_fetched_late_ = true;
        return succeeds(fiber_->await(fetch_late(key)));
    }
    if (is_streaming_) {
        if (!last_page_.empty()) {
            forget_last_page();
        }
        last_page_ = key;
    }
    if (bytes_ < bytes_max()) {
        if (std::optional<OwnedRecord> page = fiber_->await(prefetcher_.take(key))) {
            bytes_ += key.size() + page->value.size();
            records_.emplace(key, std::move(page));
            return true;
        }
    }
    return succeeds(fiber_->await(fetch_late(key)));
}

storage::Lookup FetchingSource::find(ByteView key, mvcc::Record& record) {
    auto place = records_.find(key);
    if (place == records_.end()) {
        if (!fetch_missing(key)) {
            return storage::Lookup::kMustWait;
        }
        place = records_.find(key);
    }
    const std::optional<OwnedRecord>& found = place->second;
    if (!found) {
        return storage::Lookup::kAbsent;
    }
    record = found->record;
    record.value = found->value;
    return storage::Lookup::kFound;
}

std::optional<std::vector<mvcc::ListedKey>> FetchingSource::list(ByteView from,
                                                                 ByteView to,
                                                                 std::size_t count_max) {
    std::vector<mvcc::ListedKey> keys;
    std::size_t bytes = 0;
    for (const ShardHandle& shard : keyspace_.overlapping(from, to)) {
        mvcc::ScanRequest request{.from = Bytes(from), .to = Bytes(to), .keys_only = true};
        for (bool has_more = true; has_more && keys.size() < count_max;) {
            request.limit = std::min(request.limit, count_max - keys.size());
            std::optional<mvcc::ScanPage> page = scan(shard, request);
            if (!page || !succeeds(make_room(bytes))) {
                return std::nullopt;
            }
            for (mvcc::ScanRow& row : page->rows) {
                bytes += row.key.size() + 1;
                keys.push_back({.key = std::move(row.key), .kind = row.record.kind});
            }
            has_more = page->has_more;
            request.from = std::move(page->next);
        }
    }
    return keys;
}

std::optional<std::uint64_t> FetchingSource::count_keys() {
    std::uint64_t count = 0;
    for (const ShardHandle& shard : keyspace_.overlapping({}, {})) {
        const std::optional<mvcc::ScanPage> page = scan(shard, {.count_only = true});
        if (!page) {
            return std::nullopt;
        }
        count += page->count;
    }
    return count;
}

const mvcc::TableDefinitions* FetchingSource::tables() const {
    return reader_.core().tables_of(keyspace_).get();
}

void FetchingSource::settle_end(mvcc::Operation& operation) {
    if (replication::names_end(operation)) {
        replication::settle_end(operation, now_ms, now_ms, /*ahead_ms=*/0);
    }
}

bool FetchingSource::keep_running(std::uint64_t steps) {
    steps_ += steps;
    if (has_passed_step_limit()) {
        return false;
    }
    if (steps_ < steps_at_yield_ + kStepsInOneTurn) {
        return true;
    }
    steps_at_yield_ = steps_;
    return wait_for(yield_for_a_turn(&reader_.core().env().scheduler));
}

bool FetchingSource::wait_for(async::Task<void> task) {
    fiber_->await(std::move(task));
    return succeeds(reader_.core().enter().status());
}

bool FetchingSource::succeeds(const Status& status) {
    failure_ = failure_.ok() ? status : failure_;
    return failure_.ok();
}

void FetchingSource::keep(const ShardHandle& shard,
                          ByteView key,
                          std::optional<OwnedRecord> record) {
    reader_.cache_reads().note(shard, key);
    bytes_ += key.size() + (record ? record->value.size() : 0);
    records_.try_emplace(Bytes(key), std::move(record));
}

async::Task<Status> FetchingSource::fetch_late(ByteView key) {
    KVSTORE_CO_TRY_OK(keyspace_.check_not_dropped());
    const ShardHandle shard = keyspace_.shard_of(key);
    const std::size_t room = bytes_max() - std::min(bytes_, bytes_max());
    GetKeys lookup{.keys = {Bytes(key)}, .values_bytes_max = room};
    CallContext context = context_;
    if (!confirmed_.insert(shard->id()).second && !confirms_each_read) {
        context.consistency = Consistency::kCausal;
    }
    KVSTORE_CO_TRY(Records records, co_await reader_.read(context, shard, std::move(lookup)));
    keep(shard, key, std::move(records.front()));
    co_return Status();
}

std::optional<mvcc::ScanPage> FetchingSource::scan(const ShardHandle& shard,
                                                   const mvcc::ScanRequest& request) {
    Result<mvcc::ScanPage> page = fiber_->await(reader_.read(context_, shard, ScanRange{request}));
    if (!succeeds(page.status())) {
        return std::nullopt;
    }
    listed_.try_emplace(shard->id(), shard, page->revision);
    return *std::move(page);
}

}  // namespace kvstore::kv
