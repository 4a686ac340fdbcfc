#include "feeds/read/copy_versions.h"

#include <algorithm>
#include <utility>

#include "feeds/base/shared.h"
#include "kv/shard/backup_requests.h"
#include "mvcc/internal_operations.h"

namespace kvstore::feeds {
namespace {

constexpr Level kCopyVersionLevel{4};
// The earlier shards may be lost, and must not hold up a reset.
constexpr Duration kEarlierShardsTimeout = std::chrono::seconds(2);

// Returns: a version below that of every later write to the range.
async::Task<Result<Version>> stamp_shards(kv::Kv* kv,
                                          kv::KeyspaceHandle keyspace,
                                          security::KeyRange range) {
    // It changes nothing, but gets a stamp from the shard's clock.
    const mvcc::Command command{.operations = {mvcc::compact_history(Revision())}};
    std::vector<kv::Pending> proposals;
    for (const kv::ShardHandle& shard : keyspace->overlapping(range.from, range.to)) {
        proposals.push_back(kv->shard_client().proposer().propose_own(
            shard->id(), command, kv->deadline_after(kCallTimeout)));
    }
    Status first;
    Version lowest;
    for (const kv::Pending& proposal : proposals) {
        const Result<kv::CommandOutcome> outcome = co_await proposal->done();
        first = first.ok() ? outcome.status() : first;
        if (outcome.ok()) {
            lowest = lowest == Version() ? outcome->stamp : std::min(lowest, outcome->stamp);
        }
    }
    KVSTORE_CO_TRY_OK(first.effect() == Effect::kUnknown
                          ? Status(Code::kUnavailable, std::string(first.message()))
                          : first);
    co_return lowest;
}

// How far the clocks of a position's shards are ahead of the wall clock. Those that are gone or do
// not respond count as 0.
async::Task<std::vector<std::int64_t>> read_clock_offsets(kv::Kv* kv, const kv::Position* at) {
    const kv::CallContext context = kv::internal_call(kv->deadline_after(kEarlierShardsTimeout));
    std::vector<std::int64_t> offsets(std::max<std::size_t>(at->places.size(), 1));
    for (std::size_t i = 0; i < at->places.size(); ++i) {
        const Result<kv::ShardHandle> shard = find_shard(*kv, at->places[i].shard);
        if (shard.ok()) {
            const auto seen =
                co_await kv->shard_client().read(context, *shard, kv::GetShardPoint());
            offsets[i] = seen.ok() ? seen->point.clock_ahead_ms : 0;
        }
    }
    co_return offsets;
}

// Returns: what keeps the versions at `now` above those at `earlier`.
async::Task<std::uint64_t> find_version_shift(kv::Kv* kv,
                                              const FeedPosition* earlier,
                                              const FeedPosition* now) {
    // Within one keyspace, the versions of each key rise already.
    if (earlier->changes.keyspace == now->changes.keyspace) {
        co_return earlier->version_shift;
    }
    const std::vector<std::int64_t> before = co_await read_clock_offsets(kv, &earlier->changes);
    const std::vector<std::int64_t> after = co_await read_clock_offsets(kv, &now->changes);
    const std::int64_t behind_ms = std::ranges::max(before) - std::ranges::min(after);
    // A shard notes its offset only to about a second.
    constexpr std::uint64_t kMarginMs = 1000;
    const std::uint64_t shift_ms =
        behind_ms > 0 ? static_cast<std::uint64_t>(behind_ms) + kMarginMs : 0;
    co_return earlier->version_shift + Version(shift_ms, 0).raw();
}

}  // namespace

async::Task<Result<FeedPosition>> reset_position(kv::Kv* kv,
                                                 FeedDefinition definition,
                                                 const FeedPosition* earlier) {
    const Start start = Start::kClearAndCopy;
    if (kv->level() < kCopyVersionLevel) {
        co_return co_await start_position(kv, std::move(definition), start);
    }
    const kv::Inside inside = kv->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await find_feed_keyspace(kv, definition.keyspace));
    const kv::CallContext context{.deadline = kv->deadline_after(kCallTimeout)};
    const auto stamp = [&] {
        return stamp_shards(kv, keyspace, definition.range());
    };
    // Before the snapshot, so that every change after the snapshot has a higher version.
    KVSTORE_CO_TRY(const Version version,
                   co_await kv->keyspaces().follow_moves(&context, keyspace, stamp));
    KVSTORE_CO_TRY(FeedPosition position, co_await start_position(kv, definition, start));
    if (position.changes.keyspace != keyspace->info().shard) {
        co_return Status(Code::kUnavailable, "the keyspace has just been replaced; try again");
    }
    position.copy_version = version.raw();
    if (earlier != nullptr) {
        position.version_shift = co_await find_version_shift(kv, earlier, &position);
    }
    co_return position;
}

void raise_versions(const FeedPosition& position, bool is_copy, std::vector<Event>& events) {
    if (position.copy_version == 0) {
        return;
    }
    for (Event& event : events) {
        // The clear of a reset comes before the copy, and the changes come after it.
        const std::uint64_t of_copy =
            position.copy_version - (event.type == Event::Type::kClear ? 1 : 0);
        const std::uint64_t lowest = is_copy ? of_copy : position.copy_version + 1;
        if (event.type != Event::Type::kCopied) {
            event.record.version =
                Version(std::max(event.record.version.raw(), lowest) + position.version_shift);
        }
    }
}

}  // namespace kvstore::feeds
