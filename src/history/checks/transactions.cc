#include "history/checks/transactions.h"

#include <algorithm>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "history/internal/order_graph.h"

namespace kvstore::history {
namespace {

using internal::OrderGraph;
using Node = OrderGraph::Node;

constexpr std::size_t kNoCommand = std::numeric_limits<std::size_t>::max();
// Edges that are drawn one by one where a chain would hold the command itself. What is left out
// may hide a circle and never makes one.
constexpr std::size_t kSingleEdgesMax = 64;

struct Command {
    std::vector<std::size_t> places;
    // All that its operations span; the end of time where one is of unknown outcome.
    MonotonicTime called = MonotonicTime::max();
    MonotonicTime returned = MonotonicTime::min();
    Node node = 0;
    bool took_effect = false;  // it was answered, or somebody saw what it wrote
};

bool is_mere_condition(const Operation& operation) {
    return operation.kind == OperationKind::kCompareAndSet &&
           operation.argument == operation.expected;
}

// What the operation leaves, where it changes the key and that can be told.
std::optional<MaybeValue> written_by(const Operation& operation) {
    if (!may_have_effect(operation) || is_mere_condition(operation)) {
        return std::nullopt;
    }
    return operation.argument;
}

// What a linearizable answer says of the key.
std::optional<MaybeValue> seen_by(const Operation& operation, Consistency fallback) {
    if (operation.outcome != Outcome::kOk) {
        return std::nullopt;
    }
    if (operation.kind == OperationKind::kCompareAndSet && operation.is_matched) {
        return operation.expected;
    }
    const bool is_weak = operation.kind == OperationKind::kRead &&
                         operation.consistency.value_or(fallback) != Consistency::kLinearizable;
    return is_weak ? std::nullopt : operation.observed;
}

class TransactionCheck {
public:
    TransactionCheck(const History& history, Consistency fallback, CheckReport& report)
        : history_(history),
          fallback_(fallback),
          report_(report),
          command_of_(history.size(), kNoCommand) {}

    void run() {
        join_named();
        join_conditions();
        std::set<ByteView> keys;
        for (const Command& command : commands_) {
            if (command.places.size() > 1) {
                report_.operation_count += command.places.size();
                for (const std::size_t place : command.places) {
                    keys.insert(history_[place].key);
                }
            }
        }
        if (keys.empty()) {
            return;
        }
        report_.key_count += keys.size();
        std::vector<KeyFacts> facts;
        for (const KeyOperations& key : partition_by_key(history_)) {
            if (keys.contains(key.key) && is_plain(key)) {
                facts.push_back(gather(key));
            }
        }
        // Only now is it known which commands took effect.
        for (const KeyFacts& key : facts) {
            draw_key(key);
        }
        draw_time();
        find_circles();
    }

private:
    struct KeyFacts {
        std::vector<std::size_t> writers;  // places
        bool may_be_removed = false;
        // Who saw the first absence, and who saw the value of whom: commands.
        std::vector<std::size_t> first_readers;
        std::vector<std::pair<std::size_t, std::size_t>> reads;
    };

    // A writer of one key that took effect.
    struct Writer {
        std::size_t command;
        MonotonicTime called;
        MonotonicTime returned;
    };
    struct Chains {
        std::vector<Writer> by_call;
        std::vector<Node> from;  // each stands before its writer and all behind it
        std::vector<Writer> by_return;
        std::vector<Node> until;  // each stands behind its writer and all before it
        // Where a command stands in the two.
        std::unordered_map<std::size_t, std::size_t> call_places;
        std::unordered_map<std::size_t, std::size_t> return_places;

        // `otherwise` where it is none of those from `first` on.
        static std::size_t find(const std::unordered_map<std::size_t, std::size_t>& places,
                                std::size_t command,
                                std::size_t first,
                                std::size_t otherwise) {
            const auto at = places.find(command);
            return at != places.end() && at->second >= first ? at->second : otherwise;
        }
    };

    // ---- who belongs together ----

    void put(std::size_t place, std::size_t command) {
        const Operation& operation = history_[place];
        Command& joined = commands_[command];
        joined.places.push_back(place);
        joined.took_effect = joined.took_effect || operation.outcome == Outcome::kOk;
        joined.called = std::min(joined.called, operation.called);
        joined.returned = std::max(
            joined.returned,
            operation.outcome == Outcome::kUnknown ? MonotonicTime::max() : operation.returned);
        command_of_[place] = command;
    }

    std::size_t add_command() {
        commands_.emplace_back().node = graph_.add_node();
        return commands_.size() - 1;
    }

    std::size_t command_of(std::size_t place) {
        if (command_of_[place] == kNoCommand) {
            put(place, add_command());
        }
        return command_of_[place];
    }

    void join_named() {
        std::map<std::pair<ClientId, std::uint64_t>, std::size_t> named;
        for (std::size_t place = 0; place < history_.size(); ++place) {
            const Operation& operation = history_[place];
            if (!operation.transaction) {
                continue;
            }
            const auto [at, is_new] =
                named.try_emplace(std::pair(operation.client, *operation.transaction), 0);
            if (is_new) {
                at->second = add_command();
            }
            put(place, at->second);
        }
    }

    void join_conditions() {
        using Span = std::tuple<ClientId, MonotonicTime, MonotonicTime>;
        const auto span_of = [](const Operation& operation) {
            return Span(operation.client, operation.called, operation.returned);
        };
        const auto is_free = [](const Operation& operation) {
            return operation.outcome == Outcome::kOk && !operation.transaction;
        };
        std::map<Span, std::size_t> spans;
        for (const Operation& operation : history_) {
            if (is_free(operation) && is_mere_condition(operation)) {
                spans.emplace(span_of(operation), kNoCommand);
            }
        }
        for (std::size_t place = 0; !spans.empty() && place < history_.size(); ++place) {
            const Operation& operation = history_[place];
            const auto at = spans.find(span_of(operation));
            if (!is_free(operation) || at == spans.end()) {
                continue;
            }
            if (at->second == kNoCommand) {
                at->second = add_command();
            }
            put(place, at->second);
        }
    }

    // ---- what a key says ----

    // Of keys that are only written, compared and read, each command with one operation on them.
    [[nodiscard]] bool is_plain(const KeyOperations& key) {
        std::set<std::size_t> commands;
        return std::ranges::all_of(key.places, [&](std::size_t place) {
            const Operation& operation = history_[place];
            const bool is_value = operation.kind != OperationKind::kIncrement &&
                                  operation.kind != OperationKind::kAppend;
            return operation.outcome == Outcome::kFailed ||
                   ((is_value || !may_have_effect(operation)) &&
                    commands.insert(command_of(place)).second);
        });
    }

    KeyFacts gather(const KeyOperations& key) {
        KeyFacts facts;
        // Whoever may have written a value; the first absence has no writer.
        std::unordered_map<Bytes, std::vector<std::size_t>> by_value;
        for (const std::size_t place : key.places) {
            if (const auto value = written_by(history_[place])) {
                facts.writers.push_back(place);
                facts.may_be_removed = facts.may_be_removed || !*value;
                if (*value) {
                    by_value[**value].push_back(command_of(place));
                }
            }
        }
        for (const std::size_t place : key.places) {
            const auto seen = seen_by(history_[place], fallback_);
            if (seen && !*seen) {
                facts.first_readers.push_back(command_of(place));
            }
            const auto by = seen && *seen ? by_value.find(**seen) : by_value.end();
            if (by != by_value.end() && by->second.size() == 1) {
                facts.reads.emplace_back(command_of(place), by->second.front());
                commands_[by->second.front()].took_effect = true;
            }
        }
        return facts;
    }

    void draw_key(const KeyFacts& key) {
        Chains chains;
        for (const std::size_t place : key.writers) {
            const std::size_t command = command_of(place);
            const Operation& operation = history_[place];
            if (commands_[command].took_effect) {
                chains.by_call.push_back({.command = command,
                                          .called = operation.called,
                                          .returned = operation.outcome == Outcome::kOk
                                                          ? operation.returned
                                                          : MonotonicTime::max()});
            }
        }
        link(chains);
        for (const std::size_t reader : key.first_readers) {
            if (!key.may_be_removed) {
                draw_after(chains, reader, MonotonicTime::min());
            }
        }
        for (const auto& [reader, writer] : key.reads) {
            draw_read(chains, reader, writer);
        }
    }

    void link(Chains& chains) {
        chains.by_return = chains.by_call;
        std::ranges::sort(chains.by_return, {}, &Writer::returned);
        for (std::size_t i = 0; i < chains.by_call.size(); ++i) {
            chains.from.push_back(graph_.add_node());
            chains.until.push_back(graph_.add_node());
            chains.call_places.emplace(chains.by_call[i].command, i);
            chains.return_places.emplace(chains.by_return[i].command, i);
        }
        for (std::size_t i = 0; i < chains.by_call.size(); ++i) {
            graph_.add_edge(chains.from[i], commands_[chains.by_call[i].command].node);
            graph_.add_edge(commands_[chains.by_return[i].command].node, chains.until[i]);
            if (i > 0) {
                graph_.add_edge(chains.from[i - 1], chains.from[i]);
                graph_.add_edge(chains.until[i - 1], chains.until[i]);
            }
        }
    }

    void draw(std::size_t before, std::size_t after) {
        if (before != after) {
            graph_.add_edge(commands_[before].node, commands_[after].node);
        }
    }

    void draw_read(const Chains& chains, std::size_t reader, std::size_t writer) {
        draw(writer, reader);
        if (reader == writer) {
            return;
        }
        draw_after(chains, reader, commands_[writer].returned);
        draw_before(chains, reader, writer);
    }

    // Whoever wrote after the value was there wrote after the reader.
    void draw_after(const Chains& chains, std::size_t reader, MonotonicTime written) {
        const std::vector<Writer>& all = chains.by_call;
        const bool is_first = written == MonotonicTime::min();
        const auto first = static_cast<std::size_t>(
            (is_first ? all.begin() : std::ranges::upper_bound(all, written, {}, &Writer::called)) -
            all.begin());
        const std::size_t own = Chains::find(chains.call_places, reader, first, all.size());
        if (own == all.size()) {
            draw_to_chain(chains, reader, first);
            return;
        }
        for (std::size_t at = own; at > first && own - at < kSingleEdgesMax; --at) {
            draw(reader, all[at - 1].command);
        }
        draw_to_chain(chains, reader, own + 1);
    }

    void draw_to_chain(const Chains& chains, std::size_t reader, std::size_t first) {
        if (first < chains.from.size()) {
            graph_.add_edge(commands_[reader].node, chains.from[first]);
        }
    }

    // Whoever had written before the reader began wrote before the value that it saw.
    void draw_before(const Chains& chains, std::size_t reader, std::size_t writer) {
        const std::vector<Writer>& all = chains.by_return;
        const auto behind = static_cast<std::size_t>(
            std::ranges::lower_bound(all, commands_[reader].called, {}, &Writer::returned) -
            all.begin());
        const std::size_t own =
            std::min(Chains::find(chains.return_places, writer, 0, behind), behind);
        if (own > 0) {
            graph_.add_edge(chains.until[own - 1], commands_[writer].node);
        }
        for (std::size_t at = own; at < behind && at - own < kSingleEdgesMax; ++at) {
            draw(all[at].command, writer);
        }
    }

    // ---- time ----

    void draw_time() {
        using Event = std::tuple<MonotonicTime, bool, std::size_t>;  // true: a return
        std::vector<Event> events;
        for (std::size_t i = 0; i < commands_.size(); ++i) {
            events.emplace_back(commands_[i].called, false, i);
            if (commands_[i].returned != MonotonicTime::max()) {
                events.emplace_back(commands_[i].returned, true, i);
            }
        }
        std::ranges::sort(events);
        std::optional<Node> now;
        for (const auto& [time, is_return, command] : events) {
            if (!is_return) {
                if (now) {
                    graph_.add_edge(*now, commands_[command].node);
                }
                continue;
            }
            const Node next = graph_.add_node();
            if (now) {
                graph_.add_edge(*now, next);
            }
            graph_.add_edge(commands_[command].node, next);
            now = next;
        }
    }

    // ---- circles ----

    void find_circles() {
        const std::vector<std::uint32_t> components = graph_.components();
        std::vector<std::uint32_t> sizes(components.size());
        for (const std::uint32_t component : components) {
            ++sizes[component];
        }
        std::map<Node, std::size_t> command_at;
        for (std::size_t i = 0; i < commands_.size(); ++i) {
            command_at.emplace(commands_[i].node, i);
        }
        std::set<std::uint32_t> told;
        for (const Command& command : commands_) {
            const std::uint32_t component = components[command.node];
            if (command.places.size() < 2 || sizes[component] < 2 ||
                !told.insert(component).second) {
                continue;
            }
            std::vector<std::size_t> window;
            for (const Node node : graph_.find_circle(command.node)) {
                if (const auto at = command_at.find(node); at != command_at.end()) {
                    const std::vector<std::size_t>& places = commands_[at->second].places;
                    window.insert(window.end(), places.begin(), places.end());
                }
            }
            complain(command, std::move(window));
        }
    }

    void complain(const Command& command, std::vector<std::size_t> window) {
        Violation violation;
        violation.key = history_[command.places.front()].key;
        violation.culprit = command.places.front();
        violation.reason =
            "these operations form a cycle, given that each transaction is atomic: each of them "
            "must have come before the next, and the last before the first";
        sort_by_call(history_, window);
        violation.window = std::move(window);
        report_.add(std::move(violation));
    }

    const History& history_;
    Consistency fallback_;
    CheckReport& report_;
    std::vector<std::size_t> command_of_;
    std::vector<Command> commands_;
    OrderGraph graph_;
};

}  // namespace

CheckReport check_transactions(const History& history, Consistency fallback) {
    CheckReport report;
    TransactionCheck(history, fallback, report).run();
    return report;
}

}  // namespace kvstore::history
