#include "simulation/internal/tables/table_clients.h"

#include <array>
#include <chrono>
#include <set>
#include <string_view>
#include <utility>

#include "kv/tables/queries.h"
#include "kv/tables/table_store.h"
#include "query/plan.h"
#include "query/sql.h"

namespace kvstore::simulation::internal::tables {
namespace {

using std::chrono::milliseconds;
using transactions::border_of;
using transactions::Desk;

constexpr std::uint32_t kShards = 3;
constexpr std::uint64_t kKeysInShard = 30;
constexpr int kWriters = 4;
constexpr int kReaders = 2;

constexpr transactions::Terms kDefine{.name = "define"};
constexpr const char* kTable = "all";
constexpr const char* kSchema =
    R"({"properties":{"n":{"type":"integer"},"g":{"type":"integer"}},"required":["n"]})";
constexpr std::array<std::array<std::string_view, 2>, 3> kIndexes{
    {{"g", "n"}, {"tags", "g"}, {"n", "g"}}};
// Every `n` is new, so with its revision a row stands for one write.
constexpr std::string_view kSelect = "select key, n, g, _revision, _expires_at from \"all\" where ";
constexpr std::array<std::string_view, 9> kConditions{"g = 1",
                                                      "g = 2 or n < 40",
                                                      "g = 0 order by key desc",
                                                      "g >= 0",
                                                      "g in (0, 2) order by n desc",
                                                      "g is null",
                                                      "g > 0 order by g, n",
                                                      "contains(tags, 1)",
                                                      "n > 0 order by n desc"};

// ---- what runs on a node ----

// Bit i of `wanted` is for kIndexes[i].
Status keep_indexes(mvcc::TableDefinitions& tables, std::uint64_t wanted) {
    KVSTORE_TRY_OK(tables.add_table(kTable, "", kSchema));
    for (std::size_t i = 0; i < kIndexes.size(); ++i) {
        query::Index index{.name = "by_" + std::string(kIndexes[i][0])};
        for (const std::string_view field : kIndexes[i]) {
            index.indexed.push_back(query::Field::parse(field).value());
        }
        if (((wanted >> i) & 1U) != 0) {
            KVSTORE_TRY_OK(tables.add_index(kTable, std::move(index)));
        } else if (tables.all.front().find_index(index.name).ok()) {
            KVSTORE_TRY_OK(tables.drop_index(kTable, index.name));
        }
    }
    return {};
}

async::Task<Result<bool>> define(Desk desk, std::uint64_t wanted) {
    const kv::Inside inside = desk.kv->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    if (desk.core != env::kHomeCore ||
        !kv::check_has_tables(*desk.kv, *desk.keyspace, "a table").ok()) {
        co_return Status(Code::kUnavailable, "this core cannot change tables now");
    }
    auto changing = kv::change_tables(
        &desk.kv->shard_client().proposer(),
        desk.keyspace,
        [wanted](mvcc::TableDefinitions& tables) { return keep_indexes(tables, wanted); });
    const Result<kv::TablesHandle> changed = co_await std::move(changing);
    KVSTORE_CO_TRY_OK(changed.status());
    co_return true;
}

enum class Way : std::uint8_t { kScan, kAnyIndex, kOnlyIndex };

using Rows = std::multiset<std::string>;

async::Task<Result<Rows>> read_rows(Desk desk, std::string sql, Way way, std::size_t page_rows) {
    const kv::Inside inside = desk.kv->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    const kv::TablesHandle tables = desk.kv->tables_of(*desk.keyspace);
    if (tables->all.empty()) {
        co_return Status(Code::kUnavailable, "the node does not know the table yet");
    }
    mvcc::QueryTask task{.query = query::parse_sql(sql).value(),
                         .numeric = {{"", tables->all.front().numeric}},
                         .requires_index = way == Way::kOnlyIndex};
    std::vector<query::Index> indexes;
    for (const mvcc::IndexDefinition& index : tables->all.front().indexes) {
        if (way != Way::kScan) {
            task.index_ids.push_back(index.id);
            indexes.push_back(index.index);
        }
    }
    if (const auto plan = query::plan_query(task.query, indexes, {})) {
        task.plan_kind = plan->kind();
    }
    Rows rows;
    for (std::string cursor;;) {
        task.page = query::PageRequest::of(task.query, cursor, page_rows).value();
        auto reading = kv::run_query(
            &desk.kv->shard_client(), desk.context, desk.keyspace, &task, kv::AtRowLimit::kStop);
        KVSTORE_CO_TRY(const kv::QueryResult result, co_await std::move(reading));
        if (result.end != mvcc::QueryOutcome::End::kComplete) {
            co_return Status(Code::kUnavailable, "the index is not ready");
        }
        rows.insert(result.page.rows.begin(), result.page.rows.end());
        cursor = result.page.cursor;
        if (cursor.empty()) {
            co_return rows;
        }
    }
}

auto select(transactions::Caller& caller, std::string sql, Way way) {
    const std::size_t page_rows =
        way != Way::kScan && caller.random().chance(1, 2) ? 9 : query::kPageRowsMax;
    return caller.call({.name = "query"}, read_rows, std::move(sql), way, page_rows);
}

}  // namespace

TableClients::TableClients(sim::World& world, Fleet& fleet, std::uint64_t seed)
    : OwnClients(world, fleet, seed, kShards, programs::kDatabaseKeyspace),
      keyspace_(world, fleet, {transactions::plan_keyspace(programs::kDatabaseKeyspace, kShards)}),
      has_flushes_(caller_.random().chance(1, 2)) {}

void TableClients::start() {
    keyspace_.start();
    caller_.spawn(change_indexes());
    for (int i = 0; i < kWriters + kReaders; ++i) {
        caller_.spawn(i < kWriters ? write() : read());
    }
}

async::Task<void> TableClients::change_indexes() {
    Random& random = caller_.random();
    while (!caller_.is_stopping()) {
        // Each index exists three quarters of the time.
        const std::uint64_t some = random.next();
        const auto reply = co_await caller_.call(kDefine, define, some | random.next());
        has_table_ = has_table_ || reply.result.ok();
        co_await caller_.sleep(
            caller_.some(milliseconds(10), milliseconds(reply.result.ok() ? 1'500 : 100)));
    }
}

// ---- writes ----

Bytes TableClients::choose_key() {
    const Bytes shard = border_of(caller_.any_shard());
    return shard + "/" + std::to_string(caller_.random().below(kKeysInShard));
}

// Some are large, so that a shard is read in several slices.
Bytes TableClients::next_value() {
    Random& random = caller_.random();
    Bytes value = R"({"n":)" + std::to_string(++value_count_);
    if (random.chance(5, 6)) {
        value += R"(,"g":)" + std::to_string(random.below(3));
    }
    value += random.chance(1, 2) ? R"(,"tags":[1,2,1])" : R"(,"tags":[0])";
    return value + R"(,"text":")" + Bytes(random.chance(1, 8) ? 40'000 : 8, 'v') + "\"}";
}

RespCommand TableClients::choose_write() {
    Random& random = caller_.random();
    const Bytes key = choose_key();
    if (has_flushes_ && random.chance(1, 300)) {
        return {"FLUSHDB"};
    }
    switch (random.below(16)) {
        case 0: return {"DEL", key};
        case 1: return {"PEXPIRE", key, std::to_string(random.between(1, 500))};
        case 2: return {"RENAME", key, choose_key()};
        case 3: return {"COPY", key, choose_key(), "REPLACE"};
        case 4: return {"HSET", key, "g", std::to_string(random.below(3))};
        case 5:
        case 6: return {"HSET", key, "n", std::to_string(++value_count_), "g", "1"};
        // These break the schema.
        case 7: return {"SET", key, R"({"g":1})"};
        case 8: return {"HDEL", key, "n"};
        default: return {"SET", key, next_value()};
    }
}

async::Task<void> TableClients::write() {
    programs::RedisClient client(caller_, calls_);
    while (!caller_.is_stopping()) {
        co_await caller_.sleep(caller_.some(milliseconds(1), milliseconds(100)));
        const std::uint64_t dice = caller_.random().below(8);
        if (!has_table_) {
            continue;
        }
        if (dice == 0 && !has_flushes_) {
            co_await find_own_writes(&client);
            continue;
        }
        std::vector<RespCommand> commands;
        if (dice < 2) {
            commands = {{"MULTI"},
                        {"SET", choose_key(), next_value()},
                        {"SET", choose_key(), next_value()},
                        {"EXEC"}};
        } else {
            commands = {choose_write(), choose_write()};
        }
        co_await client.send(std::move(commands));
    }
}

// The keys are new, and no other client writes them.
async::Task<void> TableClients::find_own_writes(programs::RedisClient* client) {
    const std::string number = std::to_string(++value_count_);
    const Bytes value = R"({"g":9,"n":)" + number + "}";
    std::vector<RespCommand> commands{{"MULTI"},
                                      {"SET", border_of(0) + "/own" + number, value},
                                      {"SET", border_of(2) + "/own" + number, value},
                                      {"EXEC"}};
    const programs::Exchange exchange = co_await client->send(std::move(commands));
    if (!exchange.has_no_error() || exchange.replies.back().items.size() != 2) {
        co_return;
    }
    const auto found =
        co_await select(caller_, std::string(kSelect) + "g = 9 and n = " + number, Way::kAnyIndex);
    if (found.result.ok() && found.result->size() != 2) {
        caller_.fail("tables: a query finds " + std::to_string(found.result->size()) +
                     " of the 2 keys that the acknowledged transaction " + number + " wrote");
    }
}

// ---- queries ----

async::Task<void> TableClients::read() {
    while (!caller_.is_stopping()) {
        co_await caller_.sleep(caller_.some(milliseconds(1), milliseconds(400)));
        const std::string_view condition = kConditions[caller_.random().below(kConditions.size())];
        if (has_table_) {
            co_await compare(std::string(kSelect).append(condition), /*requires_index=*/false);
        }
    }
}

async::Task<bool> TableClients::compare(std::string sql, bool requires_index) {
    std::vector<Rows> found;
    for (const Way way :
         {Way::kScan, requires_index ? Way::kOnlyIndex : Way::kAnyIndex, Way::kScan}) {
        auto reply = co_await select(caller_, sql, way);
        if (!reply.result.ok()) {
            co_return false;
        }
        found.push_back(*std::move(reply.result));
    }
    for (const std::string& row : found[0]) {
        // The clocks of two nodes may disagree on whether a key has expired.
        const bool is_unchanged = found[2].contains(row) && row.ends_with(R"("_expires_at":null})");
        if (is_unchanged && found[1].count(row) != 1) {
            std::string text = "tables: the row " + row + " comes ";
            text += std::to_string(found[1].count(row)) + " times by index, for: " + sql;
            caller_.fail(std::move(text));
        }
        if (row.contains(R"("n":null)")) {
            caller_.fail("tables: the row " + row + " breaks the schema");
        }
    }
    co_return true;
}

async::Task<void> TableClients::compare_final_state() {
    for (bool is_done = false; !is_done;) {
        co_await caller_.sleep(Fleet::kLookInterval);
        const auto defined = co_await caller_.call(kDefine, define, UINT64_MAX);
        is_done = defined.result.ok();
    }
    for (std::size_t done = 0; done < kConditions.size();) {
        co_await caller_.sleep(Fleet::kLookInterval);
        const bool has_compared = co_await compare(std::string(kSelect).append(kConditions[done]),
                                                   /*requires_index=*/true);
        done += has_compared ? 1 : 0;
    }
    has_compared_final_state_ = true;
}

std::string TableClients::judge() const {
    return has_compared_final_state_
               ? ""
               : "tables: not every index became ready after everything was healed";
}

}  // namespace kvstore::simulation::internal::tables
