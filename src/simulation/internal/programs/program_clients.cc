#include "simulation/internal/programs/program_clients.h"

#include <algorithm>
#include <limits>
#include <string_view>
#include <utility>

#include "base/parse.h"
#include "history/checks/counters.h"
#include "history/checks/linearizability.h"

namespace kvstore::simulation::internal::programs {
namespace {

using history::OperationKind;
using transactions::border_of;

// Keys change after so many operations, which keeps the checkers' work small.
constexpr std::size_t kStepsOfGeneration = 40;
constexpr std::uint64_t kKeysInShard = 2;
constexpr std::uint32_t kQueueClients = 3;
constexpr const char* kBalance = "balance";

// ---- scripts ----

constexpr const char* kGetString = "return redis.call('GET', KEYS[1])";
constexpr const char* kGetField = "return redis.call('HGET', KEYS[1], ARGV[1])";
constexpr const char* kSwapString = R"(-- swap
local old = redis.call('GET', KEYS[1])
redis.call('SET', KEYS[1], ARGV[1])
return old)";
// Adds ARGV[2] to the field ARGV[1], or to the string if that is empty. ARGV[3] makes it slow.
constexpr const char* kAdd = R"(-- add
local key, field = KEYS[1], ARGV[1]
local old
if field == '' then old = redis.call('GET', key) else old = redis.call('HGET', key, field) end
for i = 1, tonumber(ARGV[3]) do end
local sum = (old or 0) + ARGV[2]
if field == '' then redis.call('SET', key, sum) else redis.call('HSET', key, field, sum) end
return sum)";
// The second account may be declared or not.
constexpr const char* kTransfer = R"(-- transfer
local old = redis.call('HGET', KEYS[1], 'balance') or 0
redis.call('HSET', KEYS[1], 'balance', old - ARGV[1])
return redis.call('HINCRBY', KEYS[2] or ARGV[2], 'balance', ARGV[1]))";
constexpr const char* kAudit = R"(-- audit
local balances = {}
for i, key in ipairs(ARGV) do balances[i] = redis.call('HGET', key, 'balance') end
return balances)";
// The same as a long program, whose view must outlive the writes of other clients.
constexpr const char* kLongAudit = R"(-- long audit
local balances = {}
for i, key in ipairs(ARGV) do
  balances[i] = redis.call('HGET', key, 'balance')
  if i == 1 then for j = 1, 4100000 do end end
end
return balances)";
// Reads a hash's header long before its pages.
constexpr const char* kLongKeys = R"(-- long keys
if redis.call('TYPE', KEYS[1]).ok ~= 'hash' then return {} end
for i = 1, 4100000 do end
return redis.call('HKEYS', KEYS[1]))";
// Leaves the hash as it was, with other pages.
constexpr const char* kMoveAndReturn = R"(-- move and return
if redis.call('EXISTS', KEYS[1]) == 0 then return 0 end
redis.call('RENAME', KEYS[1], KEYS[2])
redis.call('RENAME', KEYS[2], KEYS[1])
return 1)";
// Leaves the elements 1 to ARGV[2]. About 30 of them need pages.
constexpr const char* kResize = R"(-- resize
local key, is_set, size = KEYS[1], ARGV[1] == 'set', tonumber(ARGV[2])
local padding, value = string.rep('.', 60), string.rep('v', tonumber(ARGV[3]))
if redis.call('TYPE', key).ok == 'string' then redis.call('DEL', key) end
local old_size = redis.call(is_set and 'SCARD' or 'HLEN', key)
local changed = 0
for i = old_size + 1, size do
  changed = changed + (is_set and redis.call('SADD', key, i .. padding)
                              or redis.call('HSET', key, i .. padding, value))
end
for i = size + 1, old_size do
  changed = changed + redis.call(is_set and 'SREM' or 'HDEL', key, i .. padding)
end
if changed ~= math.abs(size - old_size) then
  return redis.error_reply('BROKEN ' .. changed .. ' changes from ' .. old_size .. ' to ' .. size)
end
return changed)";

// Fills a sorted set and trims so much of it that pages are dropped. Those of the last trim may remain.
constexpr const char* kFillAndTrim = R"(-- fill and trim
local key, first = KEYS[1], tonumber(ARGV[1])
local words, size = {}, redis.call('ZCARD', key)
for i = 0, 1499 do words[2 * i + 1], words[2 * i + 2] = i, i end
local added = redis.call('ZADD', key, unpack(words))
local removed = redis.call('ZREMRANGEBYRANK', key, first, first + 1399)
if (size ~= 0 and size ~= 100) or added ~= 1500 - size or removed ~= 1400
    or redis.call('ZSCORE', key, first + 1300) then
  return redis.error_reply('BROKEN ' .. added .. ' added to ' .. size .. ', ' .. removed .. ' removed')
end
return removed)";

// ---- keys ----

// "b/account1". Each shard has the keys of one letter.
Bytes key_in(std::uint64_t shard, std::string_view family, std::uint64_t number) {
    return border_of(shard) + "/" + Bytes(family) + std::to_string(number);
}

std::vector<Bytes> all_keys(std::uint64_t shards, std::string_view family) {
    std::vector<Bytes> keys;
    keys.reserve(shards * kKeysInShard);
    for (std::uint64_t i = 0; i < shards * kKeysInShard; ++i) {
        keys.push_back(key_in(i / kKeysInShard, family, i % kKeysInShard));
    }
    return keys;
}

// ---- replies ----

// A value that is not a number spoils the sum.
std::int64_t balance_in(const redis_protocol::Reply& reply) {
    return parse_int64(value_in(reply).value_or("0"))
        .value_or(std::numeric_limits<std::int32_t>::max());
}

bool has_elements_from_one(const redis_protocol::Reply& list) {
    std::vector<std::uint64_t> numbers;
    numbers.reserve(list.items.size());
    for (const redis_protocol::Reply& item : list.items) {
        numbers.push_back(parse_uint64(item.text.substr(0, item.text.find('.'))).value_or(0));
    }
    std::ranges::sort(numbers);
    for (std::size_t i = 0; i < numbers.size(); ++i) {
        if (numbers[i] != i + 1) {
            return false;
        }
    }
    return list.kind == redis_protocol::Reply::Kind::kArray;
}

std::string first_violation(std::string_view what,
                            const history::CheckReport& report,
                            const history::History& operations = {}) {
    if (report.violations.empty()) {
        return {};
    }
    const history::Violation& violation = report.violations.front();
    std::string text = "programs: " + std::string(what) + " '" + violation.key + "': ";
    text += violation.reason;
    for (const std::size_t at : violation.window) {
        if (at < operations.size()) {
            text += "\n  " + history::moment_text(operations[at].called) + " to " +
                    history::moment_text(operations[at].returned) + ": " +
                    history::operation_text(operations[at]);
        }
    }
    return text;
}

}  // namespace

ProgramClients::ProgramClients(sim::World& world, Fleet& fleet, const ProgramPlan& plan)
    : OwnClients(world, fleet, plan.seed, plan.shards, kDatabaseKeyspace),
      plan_(plan),
      keyspace_(world, fleet, {transactions::plan_keyspace(kDatabaseKeyspace, plan.shards)}) {}

void ProgramClients::start() {
    keyspace_.start();
    for (std::uint32_t i = 0; i < plan_.clients; ++i) {
        caller_.spawn(act(Role::kPrograms));
    }
    for (std::uint32_t i = 0; i < kQueueClients; ++i) {
        caller_.spawn(act(Role::kQueues));
    }
}

// All clients act at the same moments, so that their calls overlap.
async::Task<void> ProgramClients::act(Role role) {
    RedisClient client(caller_, calls_);
    while (!caller_.is_stopping()) {
        co_await caller_.sleep(plan_.beat - (caller_.stamp().time_since_epoch() % plan_.beat));
        for (int i = 0; i < 3 && has_begun() && !caller_.is_stopping(); ++i) {
            auto step = role == Role::kQueues ? queues_.act_once(&client) : act_once(&client);
            co_await std::move(step);
        }
    }
}

async::Task<void> ProgramClients::act_once(RedisClient* client) {
    Random& random = caller_.random();
    const std::uint64_t dice = random.below(16);
    if (dice < 2) {
        co_await transfer(client);
    } else if (dice < 3) {
        co_await transfer_watching(client);
    } else if (dice < 5) {
        co_await audit(client);
    } else if (dice < 6) {
        co_await read_own_writes(client);
    } else if (dice < 7) {
        co_await read_collection(client, choose_collection(random.chance(1, 2)));
    } else {
        std::vector<Step> steps(random.chance(1, 3) ? random.between(2, 6) : 1);
        for (Step& step : steps) {
            const std::uint64_t kind = random.below(10);
            if (kind < 6) {
                step = kind < 4 ? choose_counter_step() : choose_register_step();
            } else {
                step.command = kind < 7 ? choose_account_change() : choose_collection_change();
            }
        }
        co_await run_steps(client, std::move(steps));
    }
}

// ---- counters and registers ----

// Returns: whether all have succeeded.
async::Task<bool> ProgramClients::run_steps(RedisClient* client, std::vector<Step> steps) {
    std::vector<RespCommand> commands(steps.size());
    std::ranges::transform(steps, commands.begin(), &Step::command);
    const Exchange exchange = co_await client->send(std::move(commands));
    for (std::size_t i = 0; i < steps.size(); ++i) {
        if (steps[i].history == nullptr) {
            continue;
        }
        const history::Call call = exchange.call_of(i);
        history::Operation& operation = steps[i].history->emplace_back(steps[i].operation);
        const bool is_read = operation.kind == OperationKind::kRead;
        operation.client = history::ClientId(steps[i].history->size());
        operation.outcome = is_read && !call.is_ok() ? history::Outcome::kFailed : call.outcome;
        operation.called = call.called;
        operation.returned = call.returned;
        if (call.is_ok() && exchange.replies[i].kind == redis_protocol::Reply::Kind::kNumber) {
            operation.number = exchange.replies[i].number;
        } else if (call.is_ok() && steps[i].command.front() != "SET") {
            operation.observed = value_in(exchange.replies[i]);
        }
    }
    co_return exchange.has_no_error();
}

ProgramClients::Step ProgramClients::read_step(const Counter& counter, bool uses_script) {
    Step step{.command = {}, .operation = {}, .history = &counter_history_};
    step.operation.key = counter.key + " " + counter.field;
    if (uses_script) {
        step.command = {"EVAL",
                        counter.field.empty() ? kGetString : kGetField,
                        "1",
                        counter.key,
                        counter.field};
    } else {
        step.command = counter.field.empty() ? RespCommand{"GET", counter.key}
                                             : RespCommand{"HGET", counter.key, counter.field};
    }
    return step;
}

ProgramClients::Step ProgramClients::choose_counter_step() {
    Random& random = caller_.random();
    const std::uint64_t generation = counter_history_.size() / kStepsOfGeneration;
    const Counter counter =
        random.chance(1, 3)
            ? Counter{.key = key_in(caller_.any_shard(), "counter", generation), .field = {}}
            : Counter{.key = choose_account(), .field = "counter" + std::to_string(generation)};
    Step step = read_step(counter, random.chance(1, 2));
    counters_.try_emplace(step.operation.key, counter);
    if (random.chance(1, 3)) {
        return step;
    }
    step.operation.kind = OperationKind::kIncrement;
    step.operation.delta = static_cast<std::int64_t>(random.between(1, 1'000));
    const Bytes delta = std::to_string(step.operation.delta);
    if (random.chance(1, 2)) {
        // A few more steps than a leader runs without a fiber.
        const char* const steps = random.chance(1, 40) ? "2100000" : "0";
        step.command = {"EVAL", kAdd, "1", counter.key, counter.field, delta, steps};
    } else {
        step.command = counter.field.empty()
                           ? RespCommand{"INCRBY", counter.key, delta}
                           : RespCommand{"HINCRBY", counter.key, counter.field, delta};
    }
    return step;
}

ProgramClients::Step ProgramClients::choose_register_step() {
    const Bytes key =
        key_in(caller_.any_shard(), "register", register_history_.size() / kStepsOfGeneration);
    const Bytes value = std::to_string(++value_count_);
    Step step{.command = {}, .operation = {}, .history = &register_history_};
    step.operation.key = key;
    switch (const std::uint64_t dice = caller_.random().below(8)) {
        case 0: step.command = {"GET", key}; break;
        case 1:
        case 2: step.command = {"EVAL", kGetString, "1", key}; break;
        case 3:
            step.command = {"DEL", key};
            step.operation.kind = OperationKind::kDelete;
            break;
        case 4:
            step.command = {"EXPIRE", key, "1000000000"};
            step.history = nullptr;
            break;
        default:
            step.command = dice == 5 ? RespCommand{"SET", key, value}
                                     : RespCommand{"EVAL", kSwapString, "1", key, value};
            step.operation.kind = OperationKind::kWrite;
            step.operation.argument = value;
    }
    return step;
}

// On a new key, which no late write of an earlier pipeline can change.
async::Task<void> ProgramClients::read_own_writes(RedisClient* client) {
    const Bytes key = key_in(caller_.any_shard(), "pipeline", ++value_count_);
    std::vector<RespCommand> commands{{"SET", key, "first"},
                                      {"EVAL", kGetString, "1", key},
                                      {"EVAL", kSwapString, "1", key, "second"},
                                      {"GET", key},
                                      {"SET", key, "third"},
                                      {"EVAL", kGetString, "1", key}};
    const std::vector<Bytes> expected{"OK", "first", "first", "second", "OK", "third"};
    commands.resize(2 * caller_.random().between(1, 3));
    const Exchange exchange = co_await client->send(std::move(commands));
    for (std::size_t i = 0; exchange.has_no_error() && i < exchange.replies.size(); ++i) {
        if (exchange.replies[i].text != expected[i]) {
            caller_.fail("programs: reply " + std::to_string(i + 1) + " of the pipeline on '" +
                         key + "' is '" + exchange.replies[i].text + "', not '" + expected[i] +
                         "'");
        }
    }
}

// ---- accounts ----

Bytes ProgramClients::choose_account() {
    const std::uint64_t shard = caller_.any_shard();
    return key_in(shard, "account", caller_.random().below(kKeysInShard));
}

// Keeps the balance and the counters, and changes where they are stored.
RespCommand ProgramClients::choose_account_change() {
    const Bytes key = choose_account();
    const std::uint64_t dice = caller_.random().below(6);
    if (dice < 2) {
        return {"EVAL", kMoveAndReturn, "2", key, key_in(caller_.any_shard(), "spare", 0)};
    }
    const bool grows = dice < 5;
    RespCommand command{grows ? "HSET" : "HDEL", key};
    for (int i = 0; i < 40; ++i) {
        command.push_back("filler" + std::to_string(i));
        if (grows) {
            command.emplace_back(60, 'v');
        }
    }
    return command;
}

async::Task<void> ProgramClients::transfer(RedisClient* client) {
    const Bytes from = choose_account();
    const Bytes to = choose_account();
    const Bytes amount = std::to_string(caller_.random().between(1, 1'000'000));
    std::vector<RespCommand> commands;
    switch (caller_.random().below(3)) {
        case 0: commands.push_back({"EVAL", kTransfer, "2", from, to, amount}); break;
        case 1: commands.push_back({"EVAL", kTransfer, "1", from, amount, to}); break;
        default:
            commands = {{"MULTI"},
                        {"HINCRBY", from, kBalance, "-" + amount},
                        {"HINCRBY", to, kBalance, amount},
                        {"EXEC"}};
    }
    co_await client->send(std::move(commands));
}

// Swaps two balances, which is right only if neither has changed since it was read.
async::Task<void> ProgramClients::transfer_watching(RedisClient* client) {
    const Bytes one = choose_account();
    const Bytes other = choose_account();
    std::vector<RespCommand> reads{
        {"WATCH", one, other}, {"HGET", one, kBalance}, {"HGET", other, kBalance}};
    const Exchange read = co_await client->send(std::move(reads));
    if (!read.has_no_error()) {
        client->disconnect();  // the keys may be watched
        co_return;
    }
    std::vector<RespCommand> writes{
        {"MULTI"},
        {"HSET", one, kBalance, std::to_string(balance_in(read.replies[2]))},
        {"HSET", other, kBalance, std::to_string(balance_in(read.replies[1]))},
        {"EXEC"}};
    co_await client->send_on_same_connection(std::move(writes));
}

async::Task<bool> ProgramClients::audit(RedisClient* client) {
    const std::vector<Bytes> keys = all_keys(plan_.shards, "account");
    RespCommand script{"EVAL", caller_.random().chance(1, 6) ? kLongAudit : kAudit, "0"};
    std::vector<RespCommand> commands(1, RespCommand(1, "MULTI"));
    for (const Bytes& key : keys) {
        script.push_back(key);
        commands.push_back({"HGET", key, kBalance});
    }
    commands.emplace_back(1, "EXEC");
    if (caller_.random().chance(1, 2)) {
        commands.assign(1, script);
    }
    const Exchange exchange = co_await client->send(std::move(commands));
    if (!exchange.has_no_error()) {
        co_return false;
    }
    const std::vector<redis_protocol::Reply>& balances = exchange.replies.back().items;
    if (balances.size() != keys.size()) {
        caller_.fail("programs: an audit has " + std::to_string(balances.size()) + " balances");
        co_return false;
    }
    history::Audit& seen = audits_.emplace_back();
    seen.call = exchange.call;
    for (std::size_t i = 0; i < keys.size(); ++i) {
        seen.balances.emplace(keys[i], balance_in(balances[i]));
    }
    co_return true;
}

// ---- collections ----

Bytes ProgramClients::choose_collection(bool is_set) {
    const std::uint64_t shard = caller_.any_shard();
    return key_in(shard, is_set ? "set" : "hash", caller_.random().below(kKeysInShard));
}

RespCommand ProgramClients::choose_collection_change() {
    Random& random = caller_.random();
    const bool is_set = random.chance(1, 2);
    const Bytes key = choose_collection(is_set);
    if (!is_set && plan_.has_staged_write && random.chance(1, 8) &&
        !std::exchange(has_staged_, true)) {
        return {"EVAL", kResize, "1", key, "hash", "300", "12000"};
    }
    switch (random.below(12)) {
        case 0: return {"RENAME", key, choose_collection(is_set)};
        case 1: return {"COPY", key, choose_collection(is_set), "REPLACE"};
        case 2: return {"DEL", key};
        case 3: return {"SET", key, "a string"};
        case 4: return {"PEXPIRE", key, std::to_string(random.between(1, 500))};
        default: break;
    }
    const std::uint64_t number = random.below(100);
    const Bytes size = std::to_string(number);
    if (number % 8 == 0) {
        return {"EVAL", kFillAndTrim, "1", key.substr(0, key.find('/')) + "/trimmed", size};
    }
    return {"EVAL", kResize, "1", key, is_set ? "set" : "hash", size, "8"};
}

// Returns: whether it has seen what the key holds.
async::Task<bool> ProgramClients::read_collection(RedisClient* client, Bytes key) {
    const bool is_set = key.contains("/set");
    std::vector<RespCommand> commands(1, RespCommand{is_set ? "SMEMBERS" : "HKEYS", key});
    if (!is_set && caller_.random().chance(1, 6)) {
        commands.front() = {"EVAL", kLongKeys, "1", key};
    }
    const Exchange exchange = co_await client->send(std::move(commands));
    if (!exchange.has_no_error()) {
        co_return exchange.call.is_ok() && exchange.replies[0].text.starts_with("WRONGTYPE");
    }
    if (!has_elements_from_one(exchange.replies[0])) {
        caller_.fail("programs: the elements of '" + key + "' are not 1 to " +
                     std::to_string(exchange.replies[0].items.size()));
    }
    co_return true;
}

// ---- the end ----

async::Task<void> ProgramClients::read_final_state() {
    RedisClient client(caller_, calls_);
    std::vector<Step> reads;
    reads.reserve(counters_.size());
    for (const auto& [name, counter] : counters_) {
        reads.push_back(read_step(counter, /*uses_script=*/false));
    }
    std::vector<Bytes> collections = all_keys(plan_.shards, "hash");
    for (Bytes& key : all_keys(plan_.shards, "set")) {
        collections.push_back(std::move(key));
    }
    for (bool is_done = false; !is_done;) {
        client.disconnect();
        co_await caller_.sleep(Fleet::kLookInterval);
        is_done = co_await audit(&client);
        if (is_done && !reads.empty()) {
            is_done = co_await run_steps(&client, reads);
        }
        for (std::size_t i = 0; is_done && i < collections.size(); ++i) {
            is_done = co_await read_collection(&client, collections[i]);
        }
        if (is_done) {
            is_done = co_await queues_.read_final_state(&client);
        }
    }
    has_read_final_state_ = true;
}

std::string ProgramClients::judge() const {
    for (const std::string& found :
         {first_violation("counter", history::check_counters(counter_history_), counter_history_),
          first_violation(
              "register", history::check_linearizability(register_history_), register_history_),
          first_violation("accounts", history::check_bank(audits_, 0))}) {
        if (!found.empty()) {
            return found;
        }
    }
    return has_read_final_state_
               ? queues_.judge()
               : "programs: not every key could be read after everything was healed";
}

}  // namespace kvstore::simulation::internal::programs
