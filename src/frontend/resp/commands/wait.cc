// WAIT and WAITAOF: how many replicas hold what the connection wrote.
//
// A write is answered when a majority of its shard's voters has it, so there is nothing to wait for
// before some replicas have it; WAIT is for those who want more, or want to know. It asks the
// leader of every shard that the connection has touched who holds all that was applied by then, and
// answers the smallest count: others are counted, the leader is not.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/parse.h"
#include "env/clock.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "redis/arguments.h"

namespace kvstore::resp {
namespace {

// A leader is asked for so long at once, so that a connection that closes is noticed.
constexpr Duration kSlice = std::chrono::milliseconds(500);
constexpr Duration kPause = std::chrono::milliseconds(50);

// Those with writes of the connection; of one that has none, those that it would write to.
std::vector<kv::ShardHandle> shards_of(access::Access& access,
                                       const kv::CallContext& context,
                                       const kv::KeyspaceHandle& selected) {
    std::vector<kv::ShardHandle> shards;
    for (const kv::KeyspaceInfo& info : access.keyspaces()) {
        const kv::KeyspaceHandle keyspace = access.find_keyspace(info.name);
        if (keyspace == nullptr || !keyspace->has(kv::Capability::kShardLog)) {
            continue;
        }
        for (const kv::ShardHandle& shard : keyspace->all_shards()) {
            if (context.session->seen(shard->id()) > Revision() ||
                context.session->has_forgotten(shard->id())) {
                shards.push_back(shard);
            }
        }
    }
    return shards.empty() ? std::vector<kv::ShardHandle>(selected->shards()) : shards;
}

bool is_unheard(const AwaitedCall& call) {
    return call.session() == nullptr || call.session()->has_input_ended();
}

// Returns: how many hold it; what is certain, while the leader cannot be asked.
async::Task<std::uint64_t> wait_for(AwaitedCall* call,
                                    kv::ShardHandle shard,
                                    std::uint64_t wanted,
                                    MonotonicTime end) {
    access::Access& access = call->hub.access();
    const std::uint64_t certain = access.certain_holders(shard->id());
    std::uint64_t count = certain;
    kv::CountReplicas question;
    question.wanted = wanted;
    for (;;) {
        const MonotonicTime now = access.env().clock.now();
        question.wait = std::clamp(end - now, Duration(0), kSlice);
        const auto told = co_await access.count_replicas(shard, question);
        if (told.ok()) {
            question.index = told->index;
            count = std::max(certain, told->count);
        }
        const Duration left = end - access.env().clock.now();
        if (count >= wanted || left <= Duration(0) || is_unheard(*call) || shard->is_gone()) {
            co_return count;
        }
        if (!told.ok()) {
            co_await access.env().clock.sleep(std::min(left, kPause));
        }
    }
}

// Both commands end with the number of replicas and the timeout.
async::Task<std::int64_t> count_replicas(AwaitedCall* call) {
    const Arguments numbers = call->arguments().last(2);
    const std::int64_t replicas = parse_int64(numbers[0]).value_or(0);
    const auto timeout = std::chrono::milliseconds(parse_int64(numbers[1]).value_or(0));
    const MonotonicTime now = call->hub.access().env().clock.now();
    const bool is_forever =
        timeout.count() == 0 || timeout >= std::chrono::duration_cast<std::chrono::milliseconds>(
                                               MonotonicTime::max() - now);
    const MonotonicTime end = is_forever ? MonotonicTime::max() : now + timeout;
    const auto wanted = static_cast<std::uint64_t>(std::max<std::int64_t>(replicas, 0));
    const std::vector<kv::ShardHandle> shards =
        shards_of(call->hub.access(), call->context, call->keyspace);
    std::optional<std::uint64_t> least;
    for (std::size_t i = 0; i < shards.size(); ++i) {
        const std::uint64_t count = co_await wait_for(call, shards[i], wanted, end);
        least = std::min(least.value_or(count), count);
    }
    co_return static_cast<std::int64_t>(least.value_or(0));
}

// Within a transaction nothing waits; its own writes are told when they are on a majority.
std::int64_t count_certain(Call& call) {
    std::optional<std::uint64_t> least;
    for (const kv::ShardHandle& shard : call.keyspace()->shards()) {
        const std::uint64_t certain = call.access().certain_holders(shard->id());
        least = std::min(least.value_or(certain), certain);
    }
    return static_cast<std::int64_t>(least.value_or(0));
}

// Returns: the error for its timeout or its database, or an empty string.
std::string find_wait_error(Call& call) {
    const auto timeout = parse_int64(call.arguments().back());
    if (!timeout) {
        return "ERR timeout is not an integer or out of range";
    }
    if (*timeout < 0) {
        return "ERR timeout is negative";
    }
    const Status has_log = call.keyspace()->require(
        kv::Capability::kShardLog, redis::upper_case(call.name()), "CLIENT CONSISTENCY all");
    return has_log.ok() ? std::string() : redis::error_text(has_log);
}

async::Task<Status> wait_for_replicas(AwaitedCall* call) {
    const std::int64_t count = co_await count_replicas(call);
    call->reply.integer(count);
    co_return Status();
}

Outcome wait_command(Call& call) {
    if (!parse_int64(call[1])) {
        return call.fail(redis::kNotAnInteger);
    }
    if (const std::string error = find_wait_error(call); !error.empty()) {
        return call.fail(error);
    }
    return call.is_in_transaction() ? call.integer(count_certain(call))
                                    : call.await(wait_for_replicas);
}

Outcome reply_synced(ReplyWriter& reply, std::int64_t local, std::int64_t replicas) {
    reply.array(2);
    reply.integer(local);
    reply.integer(replicas);
    return Outcome::kReplied;
}

async::Task<Status> wait_for_synced_replicas(AwaitedCall* call) {
    const std::int64_t count = co_await count_replicas(call);
    reply_synced(call->reply, 1, count);
    co_return Status();
}

// With durability `always`, a replica holds only what it has synced, so this is WAIT. With the other
// settings no node reports its syncs.
Outcome waitaof_command(Call& call) {
    const auto local = parse_int64(call[1]);
    const auto replicas = parse_int64(call[2]);
    if (!local || *local < 0 || *local > 1) {
        return call.fail(local ? "ERR value is out of range, value must between 0 and 1"
                               : redis::kNotAnInteger);
    }
    if (!replicas || *replicas < 0) {
        return call.fail("ERR value is out of range, must be positive");
    }
    if (const std::string error = find_wait_error(call); !error.empty()) {
        return call.fail(error);
    }
    if (const std::string& durability = call.hub().options().durability; durability != "always") {
        return *local == 0 && *replicas == 0
                   ? reply_synced(call.reply(), 0, 0)
                   : call.fail("ERR WAITAOF cannot be used with durability " + durability +
                               "; start the nodes with --durability always, or use WAIT");
    }
    return call.is_in_transaction() ? reply_synced(call.reply(), 1, count_certain(call))
                                    : call.await(wait_for_synced_replicas);
}

}  // namespace

CommandRows wait_commands() {
    // clang-format off
    return {
        {"wait", 3, kInstant, kFlagNoscript | kFlagBlocks, kNoKeys, Permission::kLogin, on_session<wait_command>,
         "3.0.0", "Blocks until enough followers hold this connection's writes, and returns their number"},
        {"waitaof", 4, kInstant, kFlagNoscript | kFlagBlocks, kNoKeys, Permission::kLogin, on_session<waitaof_command>,
         "7.2.0", "As WAIT, and confirms that the writes are synced to disk"},
    };
    // clang-format on
}

}  // namespace kvstore::resp
