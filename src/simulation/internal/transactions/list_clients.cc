#include "simulation/internal/transactions/list_clients.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/parse.h"

namespace kvstore::simulation::internal::transactions {
namespace {

using history::List;
using history::ListStep;
using history::Outcome;

constexpr std::uint64_t kListsInShard = 2;
// Then the clients turn to new keys. So lists stay short, and keys keep appearing in ranges.
constexpr std::uint64_t kAppendsInGroup = 50;

Bytes stored_list(const List& list) {
    Bytes value;
    for (const std::uint64_t element : list) {
        value += std::to_string(element) + ",";
    }
    return value;
}

List list_in(const Values& values, const Bytes& key) {
    const auto found = values.find(key);
    return found == values.end() ? List() : parse_list(found->second);
}

std::vector<mvcc::Operation> operations_of(const std::vector<ListStep>& steps,
                                           OwnedCommand& owner) {
    std::vector<mvcc::Operation> operations;
    operations.reserve(steps.size());
    for (const ListStep& step : steps) {
        operations.push_back(step.appended ? owner.operation(mvcc::OperationKind::kAppend,
                                                             step.key,
                                                             stored_list({*step.appended}))
                                           : owner.operation(mvcc::OperationKind::kGet, step.key));
    }
    return operations;
}

void take_results(const kv::CommandOutcome& outcome, std::vector<ListStep>& steps) {
    for (std::size_t i = 0; i < steps.size(); ++i) {
        if (const auto& record = outcome.operations[i].previous; record && !steps[i].appended) {
            steps[i].seen = parse_list(record->value);
        }
    }
}

history::Call with_outcome(history::Call call, Outcome outcome) {
    call.outcome = outcome;
    return call;
}

async::Task<Result<Values>> get_key(Desk desk,
                                    Bytes key,
                                    std::shared_ptr<kv::SessionToken> session) {
    if (session != nullptr) {
        desk.context.consistency = kv::Consistency::kCausal;
        desk.context.session = std::move(session);
    }
    KVSTORE_CO_TRY(const auto record,
                   co_await desk.kv->reads().get(desk.context, desk.keyspace, key, Revision()));
    co_return record ? Values{{key, record->value}} : Values();
}

class LaneWrite final : public replication::Proposal {
public:
    explicit LaneWrite(async::Scheduler& scheduler) : told(scheduler) {}
    virtual ~LaneWrite() = default;

    void on_operation(std::size_t /*at*/, const mvcc::OperationResult& /*result*/) override {}
    void on_command(const mvcc::CommandResult& result) override { told.set(result.revision); }
    void on_failed(const Status& why) override { told.set(why); }

    async::OneShot<Result<Revision>> told;
};

// Each operation of `owned` is a command. Requires: they were in one shard before any split.
async::Task<Result<std::vector<Outcome>>> submit_in_lane(Desk desk,
                                                         CommandRef owned,
                                                         std::uint16_t lane) {
    std::deque<LaneWrite> writes;
    for (const mvcc::Operation& operation : owned->command.operations) {
        LaneWrite& write = writes.emplace_back(desk.kv->env().scheduler);
        write.lane = lane;
        if (const Status taken = desk.kv->admission().submit(*desk.keyspace, operation, &write);
            !taken.ok()) {
            write.on_failed(taken);
        }
    }
    std::vector<Outcome> outcomes;
    // A keyspace that splits keeps the order of writes only for each key.
    std::map<ByteView, Revision> last;
    bool is_in_order = true;
    for (std::size_t i = 0; i < writes.size(); ++i) {
        const Result<Revision> told = co_await writes[i].told;
        outcomes.push_back(outcome_of(told.status()));
        if (told.ok()) {
            const ByteView key = owned->command.operations[i].key;
            Revision& before = last[desk.keyspace->may_have_split() ? key : ByteView()];
            is_in_order = std::exchange(before, *told) <= *told && is_in_order;
        }
    }
    if (!is_in_order) {
        co_return oddity("a write has passed an earlier one of its lane");
    }
    co_return outcomes;
}

}  // namespace

List parse_list(ByteView value) {
    List list;
    while (!value.empty()) {
        const std::size_t end = std::min(value.find(','), value.size() - 1);
        list.push_back(value[end] == ',' ? parse_uint64(value.substr(0, end)).value_or(0) : 0);
        value.remove_prefix(end + 1);
    }
    return list;
}

// ---- what to do ----

std::uint64_t ListClients::group() const {
    return element_count_ / kAppendsInGroup;
}

std::vector<Bytes> ListClients::keys_in(std::uint64_t first, std::uint64_t last) const {
    std::vector<Bytes> keys;
    for (std::uint64_t shard = first; shard <= last; ++shard) {
        for (std::uint64_t number = 0; number < kListsInShard; ++number) {
            keys.push_back(key_of(shard, Family::kList, group(), number));
        }
    }
    return keys;
}

KeyRange ListClients::range_in(std::uint64_t first, std::uint64_t last) const {
    return {prefix_of(first, Family::kList, group()),
            prefix_of(last, Family::kList, group()) + "~"};
}

Bytes ListClients::any_key() {
    const std::uint64_t shard = caller_.any_shard();
    return key_of(shard, Family::kList, group(), caller_.random().below(kListsInShard));
}

ListStep ListClients::new_append(Bytes key) {
    return {.key = std::move(key), .appended = ++element_count_};
}

ListClients::Steps ListClients::draw_steps() {
    Steps steps;
    for (std::uint64_t left = caller_.random().between(1, 5); left > 0; --left) {
        Bytes key = any_key();
        steps.push_back(caller_.random().chance(3, 5) ? new_append(std::move(key))
                                                      : ListStep{.key = std::move(key)});
    }
    return steps;
}

ListClients::Steps ListClients::reads_of(const std::vector<Bytes>& keys, const Values& seen) {
    Steps steps;
    for (const Bytes& key : keys) {
        steps.push_back({.key = key, .seen = list_in(seen, key)});
    }
    return steps;
}

void ListClients::record(history::Call call, Steps steps) {
    for (const ListStep& step : steps) {
        if (call.is_ok() && step.appended) {
            known_[step.key].push_back(*step.appended);
        } else if (call.is_ok()) {
            known_[step.key] = step.seen;
        }
    }
    transactions_.push_back({call, std::move(steps)});
}

// ---- doing it ----

async::Task<void> ListClients::transact() {
    const auto owned = std::make_shared<OwnedCommand>();
    Steps steps = draw_steps();
    Steps other_steps;
    std::optional<ListStep> expected;
    if (caller_.random().chance(1, 3)) {
        const Bytes key = any_key();
        expected = {.key = key, .seen = known_[key]};
        const auto kind =
            expected->seen.empty() ? mvcc::ConditionKind::kAbsent : mvcc::ConditionKind::kValue;
        owned->command.conditions.push_back(
            {owned->keep(key), {.kind = kind, .value = owned->keep(stored_list(expected->seen))}});
        other_steps = draw_steps();
        other_steps.insert(other_steps.begin(), {.key = key});
    }
    owned->command.operations = operations_of(steps, *owned);
    owned->command.else_operations = operations_of(other_steps, *owned);
    if (caller_.random().chance(1, 6)) {
        owned->session = std::make_shared<kv::SessionToken>();
    }
    const auto done = co_await execute(&caller_, owned);
    if (!done.result.ok()) {
        record(done.call, std::move(steps));
        record(done.call, std::move(other_steps));
        co_return;
    }
    if (!done.result->conditions_held) {
        steps.swap(other_steps);
    }
    take_results(*done.result, steps);
    if (expected && done.result->conditions_held) {
        steps.insert(steps.begin(), *expected);
    } else if (expected && steps.front().seen == expected->seen) {
        caller_.fail("a command " + history::call_text(done.call) + " denies a condition on " +
                     expected->key + ", and shows that it holds");
    }
    record(with_outcome(done.call, Outcome::kFailed), std::move(other_steps));
    record(done.call, steps);
    if (owned->session != nullptr) {
        co_await read_in_session(owned->session, std::move(steps));
    }
}

// The session has seen every part of its transaction, on whichever replica it reads.
async::Task<void> ListClients::read_in_session(std::shared_ptr<kv::SessionToken> session,
                                               Steps written) {
    const ListStep& step = written.back();
    if (!step.appended) {
        co_return;
    }
    const Terms terms{.name = "a causal read"};
    const auto read = co_await caller_.call(terms, get_key, step.key, std::move(session));
    if (read.result.ok() &&
        std::ranges::count(list_in(*read.result, step.key), *step.appended) == 0) {
        caller_.fail("a causal read of " + step.key + " " + history::call_text(read.call) +
                     " lacks " + std::to_string(*step.appended) + ", which its session appended");
    }
}

// It rewrites lists that it has read: by their keys, or as ranges, in which they may be absent.
async::Task<void> ListClients::interact() {
    Random& random = caller_.random();
    Dialogue dialogue;
    std::vector<Bytes> keys;
    if (random.chance(1, 2)) {
        keys = some_of(random, keys_in(0, caller_.shards() - 1), random.between(1, 4));
        dialogue.keys = keys;
    } else if (random.chance(1, 8)) {
        const std::uint64_t first = random.below(caller_.shards() - 1);
        keys = keys_in(first, first + 1);
        dialogue.ranges = {range_in(first, first + 1)};
    } else {
        const std::set<std::uint64_t> shards{caller_.any_shard(), caller_.any_shard()};
        for (const std::uint64_t shard : shards) {
            std::ranges::move(keys_in(shard, shard), std::back_inserter(keys));
            dialogue.ranges.push_back(range_in(shard, shard));
        }
    }
    Steps appends;
    for (Bytes& key : some_of(random, keys, random.between(1, 2))) {
        appends.push_back(new_append(std::move(key)));
    }
    dialogue.decide = [appends](const Values& seen) {
        Dialogue::Writes writes;
        for (const ListStep& step : appends) {
            writes[step.key] = stored_list(list_in(seen, step.key)) + stored_list({*step.appended});
        }
        return writes;
    };
    const auto done = co_await transactions::interact(&caller_, std::move(dialogue));
    if (!done.result.ok()) {
        record(done.call, std::move(appends));
        co_return;
    }
    Steps steps = reads_of(keys, done.result->seen);
    if (!done.result->committed.ok()) {
        record(done.call, steps);
    }
    steps.insert(steps.end(), appends.begin(), appends.end());
    record(with_outcome(done.call, outcome_of(done.result->committed)), std::move(steps));
}

async::Task<void> ListClients::append() {
    const auto owned = std::make_shared<OwnedCommand>();
    Steps steps{new_append(any_key())};
    owned->command.operations = operations_of(steps, *owned);
    const auto done = co_await execute(&caller_, owned);
    record(done.call, std::move(steps));
}

async::Task<void> ListClients::burst() {
    Random& random = caller_.random();
    const std::uint64_t shard = caller_.any_shard();
    const std::vector<Bytes> keys = keys_in(shard, shard);
    Steps steps;
    for (std::uint64_t left = random.between(2, 6); left > 0; --left) {
        steps.push_back(new_append(keys[random.below(keys.size())]));
    }
    const auto owned = std::make_shared<OwnedCommand>();
    owned->command.operations = operations_of(steps, *owned);
    // Submitted writes have no deadline.
    const Terms terms{.name = "a burst", .may_be_hasty = false};
    const auto lane = static_cast<std::uint16_t>(random.between(1, 3));
    const auto done = co_await caller_.call(terms, submit_in_lane, owned, lane);
    for (std::size_t i = 0; i < steps.size(); ++i) {
        record(done.result.ok() ? with_outcome(done.call, (*done.result)[i]) : done.call,
               {steps[i]});
    }
}

async::Task<void> ListClients::read() {
    Random& random = caller_.random();
    const std::uint64_t way = random.below(5);
    const std::uint64_t shard = caller_.any_shard();
    std::vector<Bytes> keys =
        way == 0
            ? keys_in(shard, shard)
            : some_of(random, keys_in(0, caller_.shards() - 1), way < 3 ? 1 : random.between(2, 8));
    auto reading = way == 0
                       ? caller_.call({.name = "a scan"}, scan_range, range_in(shard, shard), 0)
                   : way < 3 ? caller_.call({.name = "a read"}, get_key, keys.front(), nullptr)
                             : read_together(&caller_, keys);
    const auto done = co_await std::move(reading);
    if (!done.result.ok()) {
        co_return;
    }
    if (way != 0 || !caller_.may_split()) {
        record(done.call, reads_of(keys, *done.result));
        co_return;
    }
    // A scan is of one moment only within each shard.
    for (const Bytes& key : keys) {
        record(done.call, reads_of({key}, *done.result));
    }
}

// ---- the end ----

history::CheckReport ListClients::judge(const Reply<Values>& end) const {
    std::set<Bytes> keys;
    for (const history::ListTransaction& transaction : transactions_) {
        for (const ListStep& step : transaction.steps) {
            keys.insert(step.key);
        }
    }
    std::vector<history::ListTransaction> all = transactions_;
    // One key at a time, which keeps explanations short.
    for (const Bytes& key : keys) {
        all.push_back({end.call, reads_of({key}, *end.result)});
    }
    history::CheckReport report = history::check_list_append(all);
    // All at once, which finds half a transaction that was never acknowledged.
    all.push_back({end.call, reads_of({keys.begin(), keys.end()}, *end.result)});
    return report.violation_count > 0 ? report : history::check_list_append(all);
}

std::vector<history::Commit> ListClients::commits(const Reply<Values>& end) const {
    std::vector<history::Commit> commits;
    for (const auto& [call, steps] : transactions_) {
        std::map<Bytes, std::uint64_t> lengths;
        for (const ListStep& step : steps) {
            const List list = step.appended ? list_in(*end.result, step.key) : List();
            if (const auto at = std::ranges::find(list, step.appended.value_or(0));
                at != list.end()) {
                lengths[step.key] = static_cast<std::uint64_t>(at - list.begin()) + 1;
            }
        }
        history::Commit& commit = commits.emplace_back();
        commit.earliest = call.called;
        commit.latest = call.is_ok() ? call.returned : end.call.returned;
        for (const auto& [key, length] : lengths) {
            commit.changes.push_back({.key = key, .order = length});
        }
    }
    return commits;
}

}  // namespace kvstore::simulation::internal::transactions
