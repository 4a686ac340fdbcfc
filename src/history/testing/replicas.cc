#include "history/testing/replicas.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/parse.h"

namespace kvstore::history::testing {
namespace {

constexpr std::string_view kCounterKey = "n";
constexpr std::string_view kListKey = "l";

class Replicas {
public:
    Replicas(const ReplicaOptions& options, Random& random) : options_(options), random_(random) {}

    History run() {
        ask();
        write();
        read();
        return std::move(history_);
    }

private:
    // A state that a key was in.
    struct Version {
        MonotonicTime since;
        Revision revision;
        MaybeValue value;
        bool is_removal = false;
    };
    using Versions = std::vector<Version>;

    static MonotonicTime moment(std::uint64_t time) {
        return MonotonicTime(Duration(static_cast<std::int64_t>(time)));
    }

    void ask() {
        std::vector<std::uint64_t> free_at(options_.clients);
        for (std::size_t i = 0; i < options_.operations; ++i) {
            const std::uint64_t client = random_.below(options_.clients);
            Operation operation = question(i);
            operation.client = ClientId(client);
            const std::uint64_t called = free_at[client] + 1 + random_.below(20);
            const std::uint64_t effect = called + random_.below(20);
            free_at[client] = effect + random_.below(20);
            operation.called = moment(called);
            operation.returned = moment(free_at[client]);
            operation.outcome = operation.kind != OperationKind::kRead && random_.chance(1, 6)
                                    ? Outcome::kUnknown
                                    : Outcome::kOk;
            effects_.push_back(moment(effect));
            history_.push_back(std::move(operation));
        }
        settle(history_, options_.patience);
        for (std::size_t i = 0; i < history_.size(); ++i) {
            if (history_[i].outcome == Outcome::kUnknown) {
                const auto room =
                    static_cast<std::uint64_t>((history_[i].settled - effects_[i]).count());
                effects_[i] += Duration(static_cast<std::int64_t>(random_.below(room + 1)));
            }
        }
    }

    Operation question(std::size_t number) {
        Operation operation;
        const std::uint64_t dice = random_.below(10);
        const bool is_read = random_.chance(1, 2);
        if (dice < 2) {
            operation.key = kCounterKey;
            operation.kind = is_read ? OperationKind::kRead : OperationKind::kIncrement;
            operation.delta = is_read ? 0 : static_cast<std::int64_t>(random_.between(1, 3));
        } else if (dice < 4) {
            operation.key = kListKey;
            operation.kind = is_read ? OperationKind::kRead : OperationKind::kAppend;
        } else {
            operation.key = "k" + std::to_string(random_.below(options_.keys));
            operation.kind = is_read                ? OperationKind::kRead
                             : random_.chance(1, 5) ? OperationKind::kDelete
                                                    : OperationKind::kWrite;
        }
        if (operation.kind == OperationKind::kWrite || operation.kind == OperationKind::kAppend) {
            operation.argument = "v" + std::to_string(number) + ";";
        }
        if (is_read) {
            operation.consistency = static_cast<Consistency>(random_.below(4));
        }
        if (options_.names_shard) {
            operation.shard = 1;
        }
        return operation;
    }

    void write() {
        std::vector<std::size_t> order;
        for (std::size_t i = 0; i < history_.size(); ++i) {
            const bool never = history_[i].outcome == Outcome::kUnknown && random_.chance(1, 3);
            if (history_[i].kind != OperationKind::kRead && !never) {
                order.push_back(i);
            }
        }
        std::ranges::sort(order, {}, [this](std::size_t i) { return std::pair(effects_[i], i); });
        for (const std::size_t place : order) {
            Operation& operation = history_[place];
            Versions& versions = keys_[operation.key];
            const MaybeValue before = versions.empty() ? MaybeValue() : versions.back().value;
            const bool is_removal = operation.kind == OperationKind::kDelete;
            const bool is_answered = operation.outcome == Outcome::kOk;
            if (is_removal && !before) {
                tokens_[place] = is_answered ? newest_ : Revision();
                continue;
            }
            newest_ = Revision(newest_.value() + random_.between(1, 2));
            versions.push_back({.since = effects_[place],
                                .revision = newest_,
                                .value = after(operation, before),
                                .is_removal = is_removal});
            if (is_answered) {
                tokens_[place] = newest_;
                operation.revision = is_removal ? std::nullopt : std::optional(newest_);
            }
        }
    }

    static MaybeValue after(const Operation& operation, const MaybeValue& before) {
        switch (operation.kind) {
            case OperationKind::kIncrement:
                return std::to_string(parse_int64(before.value_or("0")).value_or(0) +
                                      operation.delta);
            case OperationKind::kAppend: return before.value_or("") + *operation.argument;
            default: return operation.argument;
        }
    }

    // Each replica shows a state of the whole shard, at some moment that its level allows.
    void read() {
        std::vector<std::size_t> order;
        order.reserve(history_.size());
        for (std::size_t i = 0; i < history_.size(); ++i) {
            order.push_back(i);
        }
        sort_by_call(history_, order);
        std::map<ClientId, Revision> known;
        for (const std::size_t place : order) {
            Operation& operation = history_[place];
            Revision& seen = known[operation.client];
            if (operation.kind == OperationKind::kRead) {
                show(operation, effects_[place], seen);
            }
            // A session knows of deletions, too.
            seen = std::max({seen, tokens_[place], operation.revision.value_or(Revision())});
        }
    }

    void show(Operation& read, MonotonicTime effect, Revision known) {
        MonotonicTime least = effect;
        switch (*read.consistency) {
            case Consistency::kLinearizable: break;
            case Consistency::kBounded: least = read.called - options_.staleness_max; break;
            case Consistency::kCausal:
            case Consistency::kEventual: least = options_.patience.known_at(read.called); break;
        }
        least = std::max(least, MonotonicTime());
        const auto room = static_cast<std::uint64_t>((effect - least).count());
        MonotonicTime at = least + Duration(static_cast<std::int64_t>(random_.below(room + 1)));
        if (*read.consistency == Consistency::kCausal) {
            at = std::max(at, reached(known));
        }
        read.observed = MaybeValue();
        for (const Version& version : keys_[read.key]) {
            if (version.since <= at) {
                read.observed = version.value;
                read.revision = version.is_removal ? std::nullopt : std::optional(version.revision);
            }
        }
    }

    // When the shard was at the revision.
    MonotonicTime reached(Revision revision) const {
        MonotonicTime at;
        for (const auto& [key, versions] : keys_) {
            for (const Version& version : versions) {
                if (version.revision <= revision) {
                    at = std::max(at, version.since);
                }
            }
        }
        return at;
    }

    const ReplicaOptions& options_;
    Random& random_;
    History history_;
    std::vector<MonotonicTime> effects_;
    std::map<Bytes, Versions> keys_;
    std::map<std::size_t, Revision> tokens_;  // of what an operation did
    Revision newest_;
};

bool is_weak_read(const Operation& operation) {
    return operation.kind == OperationKind::kRead &&
           operation.consistency != Consistency::kLinearizable;
}

// Some operation for which `is_suitable` holds.
template <typename Predicate>
std::optional<std::size_t> choose(const History& history, Random& random, Predicate is_suitable) {
    std::vector<std::size_t> suitable;
    for (std::size_t i = 0; i < history.size(); ++i) {
        if (is_suitable(history[i])) {
            suitable.push_back(i);
        }
    }
    return suitable.empty() ? std::nullopt : std::optional(suitable[random.below(suitable.size())]);
}

bool show_future(History& history, Random& random) {
    for (std::size_t tries = 0; tries < 100; ++tries) {
        Operation& read = history[random.below(history.size())];
        const Operation& write = history[random.below(history.size())];
        if (is_weak_read(read) && write.kind == OperationKind::kWrite && write.key == read.key &&
            write.called > read.returned) {
            read.observed = write.argument;
            read.revision.reset();
            return true;
        }
    }
    return false;
}

bool change_revision(History& history, Random& random, std::uint64_t back) {
    const auto wrote = [](const Operation& operation) {
        return operation.kind == OperationKind::kWrite && operation.revision.has_value();
    };
    const auto earlier = choose(history, random, wrote);
    if (!earlier || history[*earlier].revision->value() <= back) {
        return false;
    }
    const auto later = choose(history, random, [&](const Operation& operation) {
        return wrote(operation) && operation.called > history[*earlier].returned;
    });
    if (!later) {
        return false;
    }
    history[*later].revision = Revision(history[*earlier].revision->value() - back);
    return true;
}

bool show_old_sum(History& history, Random& random) {
    const auto read = choose(history, random, [](const Operation& operation) {
        return is_weak_read(operation) && operation.key == kCounterKey;
    });
    if (!read) {
        return false;
    }
    Operation& operation = history[*read];
    const bool is_known = std::ranges::any_of(history, [&](const Operation& other) {
        return other.kind == OperationKind::kIncrement && other.outcome == Outcome::kOk &&
               other.returned < operation.called;
    });
    operation.consistency = Consistency::kBounded;
    operation.staleness_max = Duration(0);
    operation.observed = MaybeValue();
    operation.revision.reset();
    return is_known;
}

}  // namespace

History replicated(const ReplicaOptions& options, Random& random) {
    return Replicas(options, random).run();
}

bool tell(Lie lie, History& history, Random& random) {
    switch (lie) {
        case Lie::kGarbage: {
            const auto read = choose(history, random, is_weak_read);
            if (read) {
                history[*read].observed = MaybeValue("GARBAGE");
            }
            return read.has_value();
        }
        case Lie::kFuture: return show_future(history, random);
        case Lie::kRevisionTwice: return change_revision(history, random, 0);
        case Lie::kRevisionBack: return change_revision(history, random, 1);
        case Lie::kOldSum: return show_old_sum(history, random);
        case Lie::kCount: break;
    }
    return false;
}

}  // namespace kvstore::history::testing
