#include "kv/programs/cross_shard_queues.h"

#include <algorithm>
#include <set>
#include <span>
#include <utility>

#include "base/hash.h"

namespace kvstore::kv {
namespace {

// Of a program with more keys, only the first choose its queue.
constexpr std::size_t kLineKeysMax = 32;

std::uint64_t hash_of_shards(const Keyspace& keyspace, const std::vector<Bytes>& keys) {
    if (keyspace.is_dropped()) {
        return 0;
    }
    std::set<ShardId> shards;
    for (const Bytes& key : keys) {
        shards.insert(keyspace.shard_of(key)->id());
    }
    std::uint64_t hash = 0;
    for (const ShardId shard : shards) {
        hash = mix64(hash + shard.value());
    }
    return hash;
}

}  // namespace

// The first name is the sender's.
CrossShardQueue& CrossShardQueues::choose_queue(const std::vector<std::uint64_t>& names,
                                                std::uint64_t shards) {
    for (const std::uint64_t name : names) {
        const auto use = uses_.find(name);
        if (use != uses_.end() && (name == names.front() || use->second.queue->shards == shards)) {
            return *use->second.queue;
        }
    }
    const auto shortest = std::ranges::min_element(
        queues_, {}, [](const auto& queue) { return queue->programs.size(); });
    if (shortest == queues_.end() ||
        (!(*shortest)->programs.empty() && queues_.size() < kQueuesMax)) {
        return *queues_.emplace_back(std::make_unique<CrossShardQueue>());
    }
    return **shortest;
}

async::Task<Result<Bytes>> CrossShardQueues::run(ProgramRunner* runner,
                                                 KeyspaceHandle keyspace,
                                                 const ProgramCall* call) {
    CoreContext& core = reader_.core();
    std::vector<Bytes> keys = call->named_keys();
    const std::uint64_t shards = hash_of_shards(*keyspace, keys);
    QueuedProgram queued{.keyspace = std::move(keyspace),
                         .runner = runner,
                         .call = call,
                         .keys = std::move(keys),
                         .shards = shards,
                         .reply = async::OneShot<Result<Bytes>>(core.env().scheduler),
                         .runs_alone = call->runs_alone || call->program_trace.is_set()};
    std::vector<std::uint64_t> names{mix64(call->sender)};
    const std::size_t key_count = std::min(queued.keys.size(), kLineKeysMax);
    for (const Bytes& key : std::span(queued.keys).first(key_count)) {
        names.push_back(hash_of_key(*queued.keyspace, key) ^ shards);
    }
    CrossShardQueue& queue = choose_queue(names, shards);
    for (const std::uint64_t name : names) {
        ++uses_.try_emplace(name, Use{.queue = &queue}).first->second.count;
    }
    queue.programs.push_back(&queued);
    if (queue.programs.size() == 1) {
        queue.shards = shards;
        async::spawn(run_across_shards(&reader_, &reads_, &writes_, &queue, &contended_));
    }
    Result<Bytes> reply = co_await queued.reply;
    for (const std::uint64_t name : names) {
        if (const auto use = uses_.find(name); --use->second.count == 0) {
            uses_.erase(use);
        }
    }
    co_return reply;
}

}  // namespace kvstore::kv
