#include "simulation/internal/programs/queue_clients.h"

#include <array>
#include <chrono>
#include <utility>
#include <vector>

namespace kvstore::simulation::internal::programs {
namespace {

// Keys change after so many pushes, so that a pop with an unknown outcome excuses few losses.
constexpr std::size_t kPushesOfGeneration = 12;
// In seconds. The short ones end while a pop is under way.
constexpr std::array kPopTimeouts{"0.001", "0.01", "0.05", "0.2"};
constexpr Duration kPushDelayMax = std::chrono::milliseconds(50);
constexpr std::array kBlockTimeoutsMs{"1", "10", "50", "200"};

constexpr const char* kEntriesThatAreNotPending = R"(
local names = {}
for _, entry in ipairs(redis.call('XRANGE', KEYS[1], '-', '+')) do
    local pending = redis.pcall('XPENDING', KEYS[1], 'workers', entry[1], entry[1], 1)
    if #pending == 0 then names[#names + 1] = entry[2][2] end
end
return names)";

// The value in a reply of XREADGROUP with one entry.
const Bytes& last_text_of(const redis_protocol::Reply& reply) {
    const redis_protocol::Reply* last = &reply;
    while (!last->items.empty()) {
        last = &last->items.back();
    }
    return last->text;
}

}  // namespace

Bytes QueueClients::choose_queue(Kind kind) {
    constexpr std::array kFamilies{"/list", "/sorted", "/stream", "/source", "/target"};
    Bytes key = transactions::border_of(caller_.any_shard()) +
                kFamilies[static_cast<std::size_t>(kind)] +
                std::to_string(elements_.size() / kPushesOfGeneration);
    queues_[key].kind = kind;
    return key;
}

async::Task<void> QueueClients::act_once(RedisClient* client) {
    const auto kind = static_cast<Kind>(caller_.random().below(4));
    async::Task<void> step = caller_.random().chance(1, 2) ? push(client, kind)
                             : kind == Kind::kStream       ? read_in_group(client)
                                                           : pop(client, kind);
    co_await std::move(step);
}

async::Task<void> QueueClients::push(RedisClient* client, Kind kind) {
    co_await caller_.sleep(caller_.some(Duration(0), kPushDelayMax));
    const Bytes key = choose_queue(kind);
    const Bytes name = "job" + std::to_string(elements_.size());
    elements_[name].key = key;
    std::vector<RespCommand> commands(1);
    switch (kind) {
        case Kind::kSortedSet: commands[0] = {"ZADD", key, "1", name}; break;
        case Kind::kStream: commands[0] = {"XADD", key, "*", "name", name}; break;
        default: commands[0] = {"LPUSH", key, name};
    }
    const Exchange exchange = co_await client->send(std::move(commands));
    elements_[name].push = exchange.call_of(0).outcome;
}

async::Task<void> QueueClients::pop(RedisClient* client, Kind kind) {
    const bool moves = kind == Kind::kMoveSource;
    const Bytes first = choose_queue(kind);
    const Bytes second = choose_queue(moves ? Kind::kMoveTarget : kind);
    const char* const pop_name = kind == Kind::kList ? "BRPOP" : "BZPOPMIN";
    std::vector<RespCommand> commands(1);
    commands[0] = {moves ? "BRPOPLPUSH" : pop_name,
                   first,
                   second,
                   kPopTimeouts[caller_.random().below(kPopTimeouts.size())]};
    const Exchange exchange = co_await client->send(std::move(commands));
    if (exchange.call_of(0).outcome == history::Outcome::kUnknown) {
        ++queues_[first].unknown_pops;
        queues_[second].unknown_pops += second != first ? 1U : 0U;
    }
    if (!exchange.has_no_error() ||
        exchange.replies[0].kind == redis_protocol::Reply::Kind::kNull) {
        co_return;
    }
    const redis_protocol::Reply& reply = exchange.replies[0];
    note_delivery(first, reply.items.size() > 1 ? reply.items[1].text : reply.text);
}

async::Task<void> QueueClients::read_in_group(RedisClient* client) {
    const Bytes key = choose_queue(Kind::kStream);
    const char* const timeout = kBlockTimeoutsMs[caller_.random().below(kBlockTimeoutsMs.size())];
    std::vector<RespCommand> commands(2);
    commands[0] = {"XGROUP", "CREATE", key, "workers", "0", "MKSTREAM"};
    commands[1] = {"XREADGROUP", "GROUP", "workers", "one", "COUNT", "1", "BLOCK", timeout};
    commands[1].insert(commands[1].end(), {"STREAMS", key, ">"});
    const Exchange exchange = co_await client->send(std::move(commands));
    const history::Outcome outcome = exchange.call_of(1).outcome;
    if (outcome == history::Outcome::kUnknown) {
        ++queues_[key].unknown_pops;
    } else if (outcome == history::Outcome::kOk && !exchange.replies[1].items.empty()) {
        note_delivery(key, last_text_of(exchange.replies[1]));
    }
}

void QueueClients::note_delivery(const Bytes& key, const Bytes& name) {
    if (const auto element = elements_.find(name); element != elements_.end()) {
        ++element->second.deliveries;
    } else {
        caller_.fail("queues: '" + name + "' was popped from '" + key + "', but never pushed");
    }
}

// A late move may still take effect, so the targets are read last.
async::Task<bool> QueueClients::read_final_state(RedisClient* client) {
    std::vector<Bytes> keys;
    for (const bool is_target : {false, true}) {
        for (const auto& [key, queue] : queues_) {
            if ((queue.kind == Kind::kMoveTarget) == is_target) {
                keys.push_back(key);
            }
        }
    }
    for (const Bytes& key : keys) {
        std::vector<RespCommand> one(1);
        switch (queues_[key].kind) {
            case Kind::kSortedSet: one[0] = {"ZRANGE", key, "0", "-1"}; break;
            case Kind::kStream: one[0] = {"EVAL", kEntriesThatAreNotPending, "1", key}; break;
            default: one[0] = {"LRANGE", key, "0", "-1"};
        }
        const Exchange exchange = co_await client->send(std::move(one));
        if (!exchange.has_no_error()) {
            co_return false;
        }
        std::multiset<Bytes>& at_end = queues_[key].at_end;
        at_end.clear();
        for (const redis_protocol::Reply& item : exchange.replies[0].items) {
            at_end.insert(item.text);
        }
    }
    co_return true;
}

// `missing` counts by key the acknowledged elements that have gone without a delivery.
std::string QueueClients::judge_element(const Bytes& name,
                                        const std::multiset<Bytes>& moved,
                                        std::map<Bytes, std::size_t>& missing) const {
    const Element& element = elements_.at(name);
    const Queue& queue = queues_.at(element.key);
    const std::size_t queued = queue.at_end.count(name);
    const std::size_t seen = element.deliveries + queued;
    const bool is_acknowledged = element.push == history::Outcome::kOk;
    if (seen > 1 || moved.count(name) > 1) {
        return "exists twice";
    }
    if (seen > 0 && element.push == history::Outcome::kFailed) {
        return "exists, although its push has failed";
    }
    if (queue.kind == Kind::kMoveSource && (is_acknowledged || seen > 0) && queued == 0 &&
        !moved.contains(name)) {
        return "is in neither the source nor a target";
    }
    if (is_acknowledged && seen == 0 && ++missing[element.key] > queue.unknown_pops) {
        return "was acknowledged, but is neither delivered nor queued";
    }
    return {};
}

std::string QueueClients::judge() const {
    std::multiset<Bytes> moved;
    for (const auto& [key, queue] : queues_) {
        if (queue.kind == Kind::kMoveTarget) {
            moved.insert(queue.at_end.begin(), queue.at_end.end());
        }
    }
    std::map<Bytes, std::size_t> missing;
    for (const auto& [name, element] : elements_) {
        if (const std::string found = judge_element(name, moved, missing); !found.empty()) {
            return ("queues: '" + name)
                .append("' of '")
                .append(element.key)
                .append("' ")
                .append(found);
        }
    }
    return {};
}

}  // namespace kvstore::simulation::internal::programs
