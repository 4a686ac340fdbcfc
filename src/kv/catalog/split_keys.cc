#include "kv/catalog/split_keys.h"

#include <algorithm>
#include <utility>

#include "kv/shard/history_requests.h"
#include "kv/shard/replica_requests.h"
#include "mvcc/split/measure.h"

namespace kvstore::kv {

namespace {

constexpr std::uint64_t kSampledRequests = 512;
constexpr double kSideShareMin = 0.25;
constexpr double kCrossingShareMax = 0.1;

std::string same_prefix_text() {
    return "begin with the same " + std::to_string(mvcc::kSampleBytesMax) + " bytes";
}

// The history is the sample, so writes pay nothing for it. It takes only revisions above `*seen`,
// and raises that.
async::Task<Result<std::vector<RequestKeys>>> sample_writes(ShardClient* reader,
                                                            ShardHandle shard,
                                                            Revision* seen) {
    const async::Deadline deadline = reader->core().deadline_after(std::chrono::seconds(3));
    KVSTORE_CO_TRY(const auto now,
                   co_await reader->read(internal_call(deadline), shard, GetRevisions()));
    const Revision oldest = std::max(now.compacted, std::exchange(*seen, now.revision));
    if (now.revision == now.compacted) {
        co_return Status(
            Code::kOutOfRange,
            "the keyspace keeps no history, from which a split by load chooses its key");
    }
    if (now.revision <= oldest) {
        co_return Status(Code::kConflict, "the writes have stopped");
    }
    const std::uint64_t count = std::min(kSampledRequests, now.revision.value() - oldest.value());
    const ReadChanges newest{.after = Revision(now.revision.value() - count),
                             .strings = only_strings(reader->core().level())};
    KVSTORE_CO_TRY(const auto changes,
                   co_await reader->read(internal_call(deadline), shard, newest));
    std::vector<RequestKeys> commands;
    Revision last;
    for (const mvcc::Change& change : changes) {
        if (change.kind != mvcc::Change::Kind::kPut && change.kind != mvcc::Change::Kind::kDelete) {
            continue;
        }
        // One revision may hold the unrelated programs of a batch.
        const std::optional<mvcc::Record> record = mvcc::decode_record(change.stored_record);
        const bool is_of_program = record && record->kind != mvcc::ValueKind::kString;
        if (std::exchange(last, change.revision) != change.revision || is_of_program) {
            commands.emplace_back();
        }
        commands.back().push_back(mvcc::owner_of(change.key));
    }
    co_return commands;
}

async::Task<Result<std::vector<RequestKeys>>> sample_reads(replication::ReplicaLifecycle* host,
                                                           ShardId shard,
                                                           std::uint64_t interval) {
    std::vector<Bytes> keys;
    KVSTORE_CO_TRY_OK(co_await host->sample_reads(shard, interval, &keys));
    std::vector<RequestKeys> reads(keys.size());
    for (std::size_t i = 0; i < keys.size(); ++i) {
        reads[i].push_back(std::move(keys[i]));
    }
    co_return reads;
}

}  // namespace

Result<Bytes> choose_key_for_load(const std::vector<RequestKeys>& earlier,
                                  const std::vector<RequestKeys>& later) {
    // Fewer would often fall on one side by chance.
    constexpr std::size_t kLaterRequestsMin = 16;
    if (later.size() < kLaterRequestsMin) {
        return Status(Code::kUnavailable, "it takes 16 requests a second to choose a key");
    }
    std::vector<Bytes> samples;
    for (const RequestKeys& keys : earlier) {
        samples.insert(samples.end(), keys.begin(), keys.end());
    }
    const std::optional<Bytes> key = mvcc::choose_split_key(std::move(samples), kSideShareMin);
    if (!key) {
        return Status(Code::kOutOfRange,
                      "most requests go to one key, or to keys that " + same_prefix_text());
    }
    double lower = 0;
    double upper = 0;
    double crossing = 0;
    for (const RequestKeys& keys : later) {
        const auto below =
            std::ranges::count_if(keys, [&key](const Bytes& one) { return one < *key; });
        ++(below == 0 ? upper : below == std::ssize(keys) ? lower : crossing);
    }
    if (crossing > kCrossingShareMax * static_cast<double>(later.size())) {
        return Status(Code::kOutOfRange, "a split would divide many commands between two shards");
    }
    if (std::min(lower, upper) <= kSideShareMin * static_cast<double>(later.size())) {
        return Status(Code::kOutOfRange,
                      "the keys in use keep rising or falling, so one half would get all requests");
    }
    return *key;
}

async::Task<Result<Bytes>> find_key_for_writes(ShardClient* reader, ShardHandle shard) {
    Revision seen;
    KVSTORE_CO_TRY(const auto earlier, co_await sample_writes(reader, shard, &seen));
    co_await reader->core().env().clock.sleep(std::chrono::seconds(1));
    KVSTORE_CO_TRY(const auto later, co_await sample_writes(reader, shard, &seen));
    co_return choose_key_for_load(earlier, later);
}

async::Task<Result<Bytes>> find_key_for_reads(replication::ReplicaLifecycle* host,
                                              ShardId shard,
                                              std::uint64_t reads_per_second) {
    const std::uint64_t interval = 1 + (reads_per_second / kSampledRequests);
    KVSTORE_CO_TRY(const auto earlier, co_await sample_reads(host, shard, interval));
    KVSTORE_CO_TRY(const auto later, co_await sample_reads(host, shard, interval));
    co_return choose_key_for_load(earlier, later);
}

async::Task<Result<Bytes>> find_key_for_size(replication::ReplicaLifecycle* host, ShardId shard) {
    mvcc::Measurement measured;
    KVSTORE_CO_TRY_OK(co_await host->measure_shard(shard, &measured));
    if (!measured.middle) {
        co_return Status(Code::kOutOfRange,
                         "one key or collection holds nearly all of its data, or the keys " +
                             same_prefix_text() + " and need `kvstore shard split`");
    }
    co_return *std::move(measured.middle);
}

}  // namespace kvstore::kv
