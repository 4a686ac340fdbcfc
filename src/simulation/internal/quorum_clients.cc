#include "simulation/internal/quorum_clients.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "base/log.h"
#include "base/parse.h"
#include "base/random.h"
#include "env/on_core.h"
#include "kv/quorum/ring_status.h"
#include "simulation/internal/judgement.h"

namespace kvstore::simulation::internal {
namespace {

constexpr std::string_view kRingKeyspace = "leaderless";
// The registers change after so many operations, which keeps the search for an order short.
constexpr std::size_t kOperationsOfRegisters = 60;

KeyspacePlan plan_ring(Random& random) {
    constexpr std::array<std::pair<std::uint32_t, std::uint32_t>, 5> kQuorums{
        {{0, 0}, {0, 0}, {0, 0}, {1, 3}, {2, 3}}};
    const auto [r, w] = kQuorums.at(random.below(kQuorums.size()));
    return {.name = std::string(kRingKeyspace),
            .split_at = {},
            .quorum =
                quorum::Settings{.r = r,
                                 .w = w,
                                 .virtual_nodes = static_cast<std::uint32_t>(random.between(1, 4)),
                                 .slices = static_cast<std::uint32_t>(random.between(1, 2)),
                                 .grace_ms = random.between(1'000, 8'000)}};
}

struct KeyRequest {
    mvcc::OperationKind kind = mvcc::OperationKind::kGet;
    Bytes key{};
    Bytes value{};
    kv::Consistency level = kv::Consistency::kLinearizable;
    std::shared_ptr<kv::SessionToken> session{};
};

async::Task<Result<history::MaybeValue>> request_key(transactions::Desk desk, KeyRequest request) {
    desk.context.consistency = request.level;
    desk.context.session = request.session;
    if (request.kind == mvcc::OperationKind::kGet) {
        KVSTORE_CO_TRY(
            const auto found,
            co_await desk.kv->reads().get(desk.context, desk.keyspace, request.key, Revision()));
        co_return found ? history::MaybeValue(found->value) : std::nullopt;
    }
    const mvcc::Command command{
        .operations = {
            {.kind = request.kind, .key = request.key, .argument = request.value, .delta = 1}}};
    const auto outcome = co_await desk.kv->writes().execute(desk.context, desk.keyspace, &command);
    KVSTORE_CO_TRY_OK(outcome.status());
    co_return history::MaybeValue();
}

async::Task<Result<kv::RingFacts>> request_ring(transactions::Desk desk) {
    return env::on_core(
        &desk.kv->env(),
        env::kHomeCore,
        kv::describe_ring(&desk.kv->home(), desk.context, std::string(kRingKeyspace)));
}

std::string find_unsettled(const kv::RingFacts& ring) {
    for (const kv::RingNodeFacts& node : ring.nodes) {
        if (node.state != "up" || !node.hints.empty() || node.stand_in_rows > 0) {
            return node.name + " is " + std::string(node.state) + ", or keeps rows for others";
        }
    }
    if (ring.moving_partitions > 0) {
        return "partitions are moving";
    }
    return ring.differing_partitions > 0 ? "partitions differ" : "";
}

constexpr transactions::Terms kQuorumTerms{.name = "a call of a quorum keyspace"};
constexpr transactions::Terms kLastTerms{.name = "a last read", .may_be_hasty = false};

}  // namespace

QuorumClients::QuorumClients(sim::World& world, Fleet& fleet, std::uint64_t seed)
    : OwnClients(world, fleet, seed, /*shards=*/1, kRingKeyspace),
      keyspace_(world, fleet, {plan_ring(caller_.random())}) {
    if (caller_.random().chance(1, 3)) {
        for (const std::unique_ptr<Member>& member : fleet.members()) {
            member->config.host.quorum.hints_max = 4;
        }
    }
}

void QuorumClients::start() {
    keyspace_.start();
    for (std::uint64_t left = caller_.random().between(3, 6); left > 0; --left) {
        caller_.spawn(act());
    }
}

// All clients act in the same short rushes, so that their calls overlap.
async::Task<void> QuorumClients::act() {
    using enum history::OperationKind;
    constexpr Duration kBeat = std::chrono::milliseconds(400);
    constexpr std::array kKinds{kRead, kRead, kRead, kRead, kWrite, kWrite, kDelete};
    Random& random = caller_.random();
    while (!caller_.is_stopping()) {
        co_await caller_.sleep(kBeat - (caller_.stamp().time_since_epoch() % kBeat));
        for (int i = 0; i < 4 && has_begun() && !caller_.is_stopping(); ++i) {
            const std::uint64_t dice = random.below(kKinds.size() + 3);
            const std::uint64_t age = registers_.size() / kOperationsOfRegisters;
            if (dice < kKinds.size()) {
                co_await use_register(key_name(kRegister, age, random.below(3)), kKinds.at(dice));
            } else if (dice > kKinds.size()) {
                co_await use_counter(key_name(kCounter, 0, dice), random.chance(2, 3));
            } else {
                co_await write_weakly();
            }
        }
    }
}

async::Task<void> QuorumClients::use_register(Bytes key, history::OperationKind kind) {
    history::Operation operation;
    operation.kind = kind;
    operation.key = key;
    KeyRequest request{.key = std::move(key)};
    request.level = caller_.random().chance(1, 10) ? kv::Consistency::kAll : request.level;
    if (kind == history::OperationKind::kWrite) {
        request.kind = mvcc::OperationKind::kPut;
        operation.argument = request.value = std::to_string(++write_count_);
    } else if (kind == history::OperationKind::kDelete) {
        request.kind = mvcc::OperationKind::kDelete;
    }
    const auto reply = co_await caller_.call(kQuorumTerms, request_key, std::move(request));
    operation.client = history::ClientId(registers_.size());
    operation.outcome = reply.call.outcome;
    operation.called = reply.call.called;
    operation.returned = reply.call.returned;
    if (kind == history::OperationKind::kRead && reply.result.ok()) {
        operation.observed = *reply.result;
    }
    log_info("simulation: register",
             {{"key", operation.key},
              {"what", history::operation_text(operation)},
              {"call", history::call_text(reply.call)}});
    registers_.push_back(std::move(operation));
}

async::Task<void> QuorumClients::use_counter(Bytes key, bool adds) {
    const std::int64_t least = counters_[key].done;
    counters_[key].possible += adds ? 1 : 0;
    const KeyRequest request{
        .kind = adds ? mvcc::OperationKind::kIncrement : mvcc::OperationKind::kGet, .key = key};
    const auto reply = co_await caller_.call(kQuorumTerms, request_key, request);
    Counter& counter = counters_[key];
    if (adds) {
        counter.done += reply.call.is_ok() ? 1 : 0;
        counter.possible -= reply.call.is_failed() ? 1 : 0;
    } else if (reply.result.ok()) {
        const std::int64_t sum = parse_int64(reply.result->value_or("0")).value_or(-1);
        if (sum < least || sum > counter.possible) {
            caller_.fail("counter '" + key + "' is " + std::to_string(sum) + ", not " +
                         std::to_string(least) + " to " + std::to_string(counter.possible));
        }
    }
}

async::Task<void> QuorumClients::write_weakly() {
    KeyRequest request{.kind = mvcc::OperationKind::kPut,
                       .key = key_name(kCrowd, 0, ++write_count_),
                       .level = kv::Consistency::kCausal,
                       .session = std::make_shared<kv::SessionToken>()};
    const auto written = co_await caller_.call(kQuorumTerms, request_key, request);
    if (!written.result.ok()) {
        co_return;
    }
    weak_keys_.push_back(request.key);
    request.kind = mvcc::OperationKind::kGet;
    const auto read = co_await caller_.call(kQuorumTerms, request_key, request);
    if (read.result.ok() && !read.result->has_value()) {
        caller_.fail("a session does not see its own write of '" + request.key + "'");
    }
}

async::Task<void> QuorumClients::read_the_end() {
    // A node that is dead for good keeps the ring from settling.
    bool has_lost_node = false;
    while (!unsettled_.empty() && !has_lost_node) {
        co_await caller_.sleep(3 * Fleet::kLookInterval);
        const auto ring = co_await caller_.call(kLastTerms, request_ring);
        has_lost_node =
            ring.result.ok() &&
            std::ranges::any_of(ring.result->nodes, [this](const kv::RingNodeFacts& node) {
                return std::ranges::find(caller_.fleet().members(), node.name, &Member::name) ==
                       caller_.fleet().members().end();
            });
        unsettled_ =
            ring.result.ok() ? find_unsettled(*ring.result) : ring.result.status().to_string();
    }
    unsettled_.clear();
    std::set<Bytes> keys;
    for (const history::Operation& operation : registers_) {
        keys.insert(operation.key);
    }
    for (const Bytes& key : keys) {
        co_await use_register(key, history::OperationKind::kRead);
    }
    for (const auto& [key, counter] : counters_) {
        co_await use_counter(key, /*adds=*/false);
    }
    // A write at `one` goes with the only disk that has it.
    if (has_lost_node || std::ranges::any_of(caller_.fleet().members(), [](const auto& member) {
            return member->is_damaged;
        })) {
        co_return;
    }
    for (const Bytes& key : weak_keys_) {
        const KeyRequest request{.key = key, .level = kv::Consistency::kEventual};
        const auto read = co_await caller_.call(kLastTerms, request_key, request);
        if (read.result.ok() && !read.result->has_value()) {
            caller_.fail("'" + key + "' was written at consistency level one, and is lost");
        }
    }
}

std::string QuorumClients::judge() const {
    if (!unsettled_.empty() || !is_idle()) {
        return "the ring did not settle after everything was healed: " + unsettled_;
    }
    return judge_registers(registers_);
}

}  // namespace kvstore::simulation::internal
