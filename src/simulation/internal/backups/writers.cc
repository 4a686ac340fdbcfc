#include "simulation/internal/backups/writers.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>

#include "base/parse.h"

namespace kvstore::simulation::internal::backups {
namespace {

// "b/2.", before a digit or before kStepName.
Bytes prefix_of_writer(std::uint64_t shard, std::size_t writer) {
    return transactions::border_of(shard) + "/" + std::to_string(writer) + ".";
}
constexpr const char* kStepName = "step";

}  // namespace

void Writers::start(std::size_t count, bool deletes_ranges) {
    deletes_ranges_ = deletes_ranges;
    while (steps_.size() < count) {
        steps_.emplace_back(1);
        caller_.spawn(write(steps_.size() - 1));
    }
}

void Writers::touch(std::size_t writer, std::uint64_t shard, transactions::OwnedCommand& owned) {
    using enum mvcc::OperationKind;
    transactions::Values& state = steps_[writer].back().after;
    const Bytes number = std::to_string(steps_[writer].size() - 1);
    const Bytes prefix = prefix_of_writer(shard, writer);
    const Bytes step_key = prefix + kStepName;
    mvcc::Condition unchanged{.kind = mvcc::ConditionKind::kAbsent};
    if (state.contains(step_key)) {
        unchanged = {.kind = mvcc::ConditionKind::kValue, .value = owned.keep(state[step_key])};
    }
    owned.command.conditions.push_back({.key = owned.keep(step_key), .condition = unchanged});
    owned.add(kPut, step_key, state[step_key] = number);

    const Bytes key = prefix + std::to_string(caller_.random().below(10));
    const std::uint64_t dice = caller_.random().below(12);
    if (dice < 7) {
        owned.add(kPut, key, state[key] = number + Bytes(caller_.random().below(100), '.'));
    } else if (dice < 9) {
        state[key] += number;
        owned.add(kAppend, key, number);
    } else if (dice < 11 || owned.command.conditions.size() > 1 || !deletes_ranges_) {
        state.erase(key);
        owned.add(kDelete, key);
    } else {
        state.erase(state.lower_bound(key), state.lower_bound(step_key));
        owned.add(kDeleteRange, key, step_key);
    }
}

// A rush of steps has no pauses, so that some restore points meet several busy shards.
async::Task<void> Writers::write(std::size_t writer) {
    using std::chrono::milliseconds;
    std::vector<Step>& steps = steps_[writer];
    while (!caller_.is_stopping()) {
        if (caller_.random().chance(1, 8)) {
            co_await caller_.sleep(caller_.some(Duration(), milliseconds(600)));
        }
        steps.push_back({.after = steps.back().after, .called = caller_.stamp()});
        const auto owned = std::make_shared<transactions::OwnedCommand>();
        const std::uint64_t shard = caller_.any_shard();
        touch(writer, shard, *owned);
        if (caller_.random().chance(1, 4) &&
            owned->command.operations.back().kind != mvcc::OperationKind::kDeleteRange) {
            touch(writer, (shard + 1) % caller_.shards(), *owned);
        }
        for (;;) {
            const auto reply = co_await transactions::execute(&caller_, owned);
            if (reply.result.ok()) {
                break;
            }
            co_await caller_.sleep(Fleet::kLookInterval);
        }
        steps.back().returned = caller_.stamp();
    }
}

std::string Writers::judge(const transactions::Values& copy,
                           MonotonicTime earliest,
                           MonotonicTime latest) const {
    transactions::Values expected;
    std::string reached = "steps";
    for (std::size_t writer = 0; writer < steps_.size(); ++writer) {
        const std::vector<Step>& steps = steps_[writer];
        std::size_t last = 0;
        for (std::uint64_t shard = 0; shard < caller_.shards(); ++shard) {
            const auto found = copy.find(prefix_of_writer(shard, writer) + kStepName);
            const auto number = found != copy.end() ? parse_uint64(found->second) : 0;
            last = std::clamp<std::size_t>(number.value_or(0), last, steps.size() - 1);
        }
        reached += " " + std::to_string(last);
        expected.insert(steps[last].after.begin(), steps[last].after.end());
        earliest = std::max(earliest, steps[last].called);
        latest = last + 1 < steps.size() ? std::min(latest, steps[last + 1].returned) : latest;
    }
    if (copy != expected) {
        const auto [ours, theirs] = std::ranges::mismatch(copy, expected);
        return "it differs from " + reached + " near key " +
               (ours != copy.end() ? ours->first : theirs->first);
    }
    return earliest <= latest
               ? ""
               : "it shows " + reached + ", which matches no state in that time range";
}

}  // namespace kvstore::simulation::internal::backups
