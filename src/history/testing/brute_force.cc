#include "history/testing/brute_force.h"

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/parse.h"

namespace kvstore::history::testing {
namespace {

bool told(const std::optional<std::int64_t>& number, std::int64_t actual) {
    return !number || *number == actual;
}

// Does `operation` to `value`. Returns: false where its answer is not the one it would have got.
bool apply(const Operation& operation, MaybeValue& value) {
    const bool is_known = operation.outcome == Outcome::kOk;
    if (is_known && operation.observed && *operation.observed != value) {
        return false;
    }
    switch (operation.kind) {
        case OperationKind::kRead: return true;
        case OperationKind::kWrite: value = operation.argument; return true;
        case OperationKind::kDelete: {
            const std::int64_t deleted = value.has_value() ? 1 : 0;
            value.reset();
            return told(operation.number, deleted);
        }
        case OperationKind::kCompareAndSet: {
            const bool matches = value == operation.expected;
            if (matches) {
                value = operation.argument;
            }
            return !is_known || operation.is_matched == matches;
        }
        case OperationKind::kIncrement: {
            const auto before = value ? parse_int64(*value) : std::optional<std::int64_t>(0);
            if (!before) {
                return !is_known;
            }
            value = std::to_string(*before + operation.delta);
            return told(operation.number, *before + operation.delta);
        }
        case OperationKind::kAppend:
            value = value.value_or("") + *operation.argument;
            return told(operation.number, static_cast<std::int64_t>(value->size()));
    }
    return false;
}

struct Trial {
    const History& history;
    std::uint64_t placed = 0;  // one bit for each operation
    std::set<std::pair<std::uint64_t, MaybeValue>> failed;

    [[nodiscard]] bool is_placed(std::size_t at) const { return ((placed >> at) & 1U) != 0; }

    [[nodiscard]] bool may_be_next(std::size_t at) const {
        for (std::size_t other = 0; other < history.size(); ++other) {
            if (!is_placed(other) && history[other].outcome == Outcome::kOk &&
                history[other].returned < history[at].called) {
                return false;
            }
            const bool is_too_late = history[at].outcome == Outcome::kUnknown &&
                                     history[at].settled < history[other].called;
            if (is_placed(other) && is_too_late) {
                return false;
            }
        }
        return true;
    }

    bool has_order(const MaybeValue& value) {
        if (failed.contains({placed, value})) {
            return false;
        }
        bool is_complete = true;
        for (std::size_t at = 0; at < history.size(); ++at) {
            if (is_placed(at) || history[at].outcome == Outcome::kFailed) {
                continue;
            }
            is_complete = is_complete && history[at].outcome == Outcome::kUnknown;
            MaybeValue after = value;
            if (!may_be_next(at) || !apply(history[at], after)) {
                continue;
            }
            placed ^= std::uint64_t{1} << at;
            const bool found = has_order(after);
            placed ^= std::uint64_t{1} << at;
            if (found) {
                return true;
            }
        }
        if (!is_complete) {
            failed.emplace(placed, value);
        }
        return is_complete;
    }
};

// Commands of one or more operations, each on its own key, one at a time.
struct CommandTrial {
    const History& history;
    std::vector<std::vector<std::size_t>> commands;
    std::vector<bool> is_placed;

    [[nodiscard]] bool is_unknown(std::size_t command) const {
        return history[commands[command].front()].outcome == Outcome::kUnknown;
    }
    // All operations of a command have one span here.
    [[nodiscard]] bool may_be_next(std::size_t command) const {
        for (std::size_t other = 0; other < commands.size(); ++other) {
            if (!is_placed[other] && !is_unknown(other) &&
                history[commands[other].front()].returned <
                    history[commands[command].front()].called) {
                return false;
            }
        }
        return true;
    }

    bool has_order(const std::map<Bytes, MaybeValue>& values) {
        bool is_complete = true;
        for (std::size_t command = 0; command < commands.size(); ++command) {
            if (is_placed[command]) {
                continue;
            }
            is_complete = is_complete && is_unknown(command);
            std::map<Bytes, MaybeValue> after = values;
            if (!may_be_next(command) || !apply_all(commands[command], after)) {
                continue;
            }
            is_placed[command] = true;
            const bool found = has_order(after);
            is_placed[command] = false;
            if (found) {
                return true;
            }
        }
        return is_complete;
    }

    [[nodiscard]] bool apply_all(const std::vector<std::size_t>& places,
                                 std::map<Bytes, MaybeValue>& values) const {
        for (const std::size_t place : places) {
            if (!apply(history[place], values[history[place].key])) {
                return false;
            }
        }
        return true;
    }
};

}  // namespace

bool are_transactions_serial_by_brute_force(const History& history) {
    std::map<std::pair<ClientId, std::uint64_t>, std::vector<std::size_t>> joined;
    std::vector<std::vector<std::size_t>> commands;
    for (std::size_t place = 0; place < history.size(); ++place) {
        const Operation& operation = history[place];
        if (operation.transaction) {
            joined[{operation.client, *operation.transaction}].push_back(place);
        } else {
            commands.push_back({place});
        }
    }
    for (auto& [name, places] : joined) {
        commands.push_back(std::move(places));
    }
    const std::size_t count = commands.size();
    CommandTrial trial{
        .history = history, .commands = std::move(commands), .is_placed = std::vector<bool>(count)};
    return trial.has_order({});
}

bool is_linearizable_by_brute_force(const History& history) {
    KVSTORE_ASSERT(history.size() <= 64);
    Trial trial{.history = history, .failed = {}};
    return trial.has_order(std::nullopt);
}

}  // namespace kvstore::history::testing
