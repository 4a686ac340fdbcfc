#include "kv/programs/program_lines.h"

#include <algorithm>
#include <set>
#include <span>
#include <utility>

#include "base/hash.h"

namespace kvstore::kv {
namespace {

// Of a program with more keys, only the first choose its line.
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
ProgramLine& ProgramLines::choose_line(const std::vector<std::uint64_t>& names,
                                       std::uint64_t shards) {
    for (const std::uint64_t name : names) {
        const auto use = uses_.find(name);
        if (use != uses_.end() && (name == names.front() || use->second.line->shards == shards)) {
            return *use->second.line;
        }
    }
    const auto shortest = std::ranges::min_element(
        lines_, {}, [](const auto& line) { return line->programs.size(); });
    if (shortest == lines_.end() || (!(*shortest)->programs.empty() && lines_.size() < kLinesMax)) {
        return *lines_.emplace_back(std::make_unique<ProgramLine>());
    }
    return **shortest;
}

async::Task<Result<Bytes>> ProgramLines::run(ProgramRunner* runner,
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
    ProgramLine& line = choose_line(names, shards);
    for (const std::uint64_t name : names) {
        ++uses_.try_emplace(name, Use{.line = &line}).first->second.count;
    }
    line.programs.push_back(&queued);
    if (line.programs.size() == 1) {
        line.shards = shards;
        async::spawn(run_across_shards(&reader_, &writes_, &line, &contended_));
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
