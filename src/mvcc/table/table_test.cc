// Tables on one shard: index entries under random commands, scans in slices, and schemas.
#include "collection/table.h"

#include <deque>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/fields.h"
#include "base/random.h"
#include "base/reason.h"
#include "mvcc/cache/shard_cache.h"
#include "mvcc/edit.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/planted_bugs.h"
#include "mvcc/table/query_scan.h"
#include "mvcc/testing/shard_fixture.h"
#include "query/sql.h"

namespace kvstore::mvcc {
namespace {

using enum OperationKind;
using Phase = IndexState::Phase;
using ::testing::HasSubstr;

query::Index index_of(std::string name, const std::vector<std::string>& paths) {
    query::Index index{.name = std::move(name)};
    for (const std::string& path : paths) {
        index.indexed.push_back(query::Field::parse(path).value());
    }
    return index;
}

// A shard with the table "t" of the keys "t:...".
class TableShard : public testing::ShardFixture {
public:
    explicit TableShard(std::uint64_t seed = 1, std::string schema = "") : random_(seed) {
        run_one({.kind = kRaiseLevel, .delta = 3});
        publish(tables_.add_table("t", "t:", std::move(schema)));
    }

    void toggle_index(const query::Index& index) {
        const bool exists = tables_.all.front().find_index(index.name).ok();
        publish(exists ? tables_.drop_index("t", index.name) : tables_.add_index("t", index));
    }
    [[nodiscard]] IndexStates states() { return IndexStates::read(*shard().view()).value(); }

    // One step for each index, as the leader takes them. Returns: whether there was any.
    bool work_on_indexes(std::size_t step_keys) {
        bool has_worked = false;
        for (const IndexState& state : states().all) {
            has_worked = has_worked || state.phase != Phase::kReady || state.needs_build();
            if (state.needs_build()) {
                build(state, step_keys);
            } else if (state.phase == Phase::kDropped) {
                sweep_entries(state, step_keys);
            }
        }
        return has_worked;
    }

    void write_at_random(std::uint64_t key_count) {
        texts_.clear();
        set_now_ms(now_ms() + random_.below(3));
        Command command;
        for (std::uint64_t left = random_.between(1, 3); left > 0; --left) {
            command.operations.push_back(choose_operation(key_count));
        }
        run(std::move(command));
    }

    // `between` runs between two slices, or between a slice's view and the records it replaces.
    template <typename Between>
    QueryOutcome query(const std::string& sql, bool may_use_index, Between between) {
        QueryTask task{.query = query::parse_sql(sql).value(), .from = "t:", .to = "t;"};
        for (const IndexDefinition& index : tables_.all.front().indexes) {
            if (may_use_index) {
                task.index_ids.push_back(index.id);
            }
        }
        const auto scan = QueryScan::create(task, ReadTime{.now_ms = now_ms()});
        const auto recorder = shard().ledger().recorders.add({.from = task.from, .to = task.to});
        while (!scan->is_done()) {
            EXPECT_TRUE(
                scan->read_slice(*shard().view(), revision(), shard().cleared_below()).ok());
            recorder->moment = scan->moment();
            between();
            EXPECT_TRUE(scan->add_replaced(recorder->take()).ok());
        }
        return scan->take_outcome();
    }
    QueryOutcome query(const std::string& sql, bool may_use_index) {
        return query(sql, may_use_index, [] {});
    }

    Random& random() { return random_; }
    // Large values make a scan take more slices.
    void pad_values(std::size_t size) { padding_.assign(size, ' '); }

private:
    void publish(const Status& changed) {
        ASSERT_TRUE(changed.ok()) << changed.to_string();
        ++tables_.version;
        const Bytes fields = encode_fields(tables_);
        run_one({.kind = kSetOption, .key = kTablesOption, .argument = fields});
    }

    void build(const IndexState& state, std::size_t step_keys) {
        const auto id = static_cast<std::int64_t>(state.definition.id);
        // Expired records have entries too.
        const auto rows = scan({.from = state.next, .to = "t;", .limit = step_keys + 1})->rows;
        for (std::size_t i = 0; i < std::min(step_keys, rows.size()); ++i) {
            run_one({.kind = kBuildIndex, .key = rows[i].key, .delta = id});
        }
        const Bytes next = rows.size() > step_keys ? rows.back().key : Bytes();
        run_one({.kind = kAdvanceIndex,
                 .key = state.next,
                 .argument = next,
                 .delta = state.advance_id()});
    }

    void sweep_entries(const IndexState& state, std::size_t step_keys) {
        Bytes lookups;
        for (const auto& [row, key] : engine().rows(storage::Table::kLookup)) {
            if (row.starts_with(lookup_prefix(state.definition.id)) && step_keys > 0) {
                --step_keys;
                put_length_prefixed(lookups, row);
            }
        }
        run_one({.kind = kSweepIndex,
                 .argument = lookups,
                 .delta = static_cast<std::int64_t>(state.definition.id)});
    }

    ByteView choose_key(std::uint64_t key_count) {
        const Bytes prefix = random_.chance(1, 10) ? "u:" : "t:";
        return texts_.emplace_back(prefix + std::to_string(random_.below(key_count)));
    }

    ByteView choose_value() {
        const std::string a = std::to_string(random_.below(4));
        const std::string b = std::to_string(random_.below(100));
        switch (random_.below(11)) {
            case 0: return "no JSON";
            case 1: return texts_.emplace_back(R"({"b":)" + b + "}");
            case 2: return texts_.emplace_back(R"({"a":[1,)" + a + R"(],"b":)" + b + "}");
            case 3: return texts_.emplace_back(R"({"a":1,"b":")" + Bytes(300, 'x') + b + "\"}");
            case 4: return texts_.emplace_back(R"({"c":"\ud83d","a":)" + a + R"(,"b":)" + b + "}");
            case 5: return texts_.emplace_back(R"({"a":)" + a + R"(,"b":1e999})");
            case 6: return R"({"c":NaN})";
            default: return texts_.emplace_back(R"({"a":)" + a + R"(,"b":)" + b + "}");
        }
    }

    Operation choose_operation(std::uint64_t key_count) {
        const ByteView key = choose_key(key_count);
        const std::uint64_t soon = now_ms() + random_.below(40);
        switch (random_.below(12)) {
            case 0: return {.kind = kDelete, .key = key};
            case 1: return {.kind = kMove, .key = key, .argument = choose_key(key_count)};
            case 2: return {.kind = kCopy, .key = key, .argument = choose_key(key_count)};
            case 3: return {.kind = kAppend, .key = key, .argument = " "};
            case 4: return {.kind = kSetRange, .key = key, .argument = "3", .delta = 5};
            case 5:
                return {.kind = kSetExpiry,
                        .expiry_mode = ExpiryMode::kAt,
                        .key = key,
                        .expires_at_ms = soon};
            case 6:
                return {.kind = kDeleteRange,
                        .key = key,
                        .argument = texts_.emplace_back(Bytes(key) + "2")};
            default:
                return {.kind = kPut,
                        .key = key,
                        .argument = texts_.emplace_back(Bytes(choose_value()) + padding_)};
        }
    }

    Random random_;
    TableDefinitions tables_;
    std::deque<Bytes> texts_;
    Bytes padding_;
};

constexpr std::array kQueries{"select * from t where a = 1",
                              "select * from t where a in (0, 2) order by b desc",
                              "select * from t where contains(a, 2)",
                              "select * from t where b >= 0 order by b",
                              "select * from t where a is null"};

// Returns: what went wrong; empty: nothing.
std::string follow_random_commands(std::uint64_t seed, std::uint64_t* indexed_count) {
    TableShard shard(seed);
    const std::array indexes{index_of("by_a", {"a", "b"}), index_of("by_b", {"b"})};
    for (int step = 0; step < 300; ++step) {
        const std::uint64_t dice = shard.random().below(100);
        if (step % 100 == 99 && seed % 4 != 0) {
            shard.run_one({.kind = kRaiseLevel, .delta = kCompleteIndexLevel.value()});
        } else if (dice < 4) {
            shard.toggle_index(indexes.at(dice % 2));
        } else if (dice < 5) {
            shard.erase_range("", "");
        } else if (dice < 7) {
            shard.reopen();
        } else if (dice < 35) {
            shard.work_on_indexes(6);
        } else {
            shard.write_at_random(25);
        }
        if (const Status verified = shard.verify(); !verified.ok()) {
            return verified.to_string();
        }
        const std::string sql = kQueries.at(shard.random().below(kQueries.size()));
        const QueryOutcome by_index = shard.query(sql, /*may_use_index=*/true);
        *indexed_count += by_index.index_id != 0 && !by_index.partial.rows.empty() ? 1U : 0U;
        if (by_index.partial.rows != shard.query(sql, /*may_use_index=*/false).partial.rows) {
            return "the index differs from a scan for: " + sql;
        }
    }
    return "";
}

TEST(TableIndexes, FollowRandomCommandsWhileTheyAreBuiltAndDropped) {
    std::uint64_t indexed_count = 0;
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        ASSERT_EQ(follow_random_commands(seed, &indexed_count), "") << "seed " << seed;
    }
    EXPECT_GT(indexed_count, 300U);
}

void count_all(TableShard& shard, CacheUsage& usage) {
    while (!usage.is_complete()) {
        const Bytes from = usage.begin_slice();
        const auto slice = read_cache_rows(*shard.shard().view(), CacheRowKind::kAllRecords, from);
        usage.end_slice(&slice.value());
    }
}

TEST(TableIndexes, CountTowardsTheLimitOfACache) {
    TableShard shard;
    const auto cache = std::make_shared<ShardCache>();
    cache->on_usage_change = [] {
    };
    shard.shard().set_cache(cache);
    shard.put("t:long", R"({"a":[1,2,3,4,5,6,7,8,9]})");
    count_all(shard, cache->usage);
    const std::uint64_t plain_bytes = cache->usage.stored_bytes();

    shard.toggle_index(index_of("by_a", {"a"}));
    count_all(shard, cache->usage);
    EXPECT_GT(cache->usage.stored_bytes(), plain_bytes + (10 * 60));

    for (int step = 0; step < 500; ++step) {
        if (step % 50 == 0) {
            shard.toggle_index(index_of("by_b", {"b"}));
        }
        count_all(shard, cache->usage);
        shard.write_at_random(25);
        shard.work_on_indexes(2);
        CacheUsage again;
        count_all(shard, again);
        ASSERT_EQ(cache->usage.stored_bytes(), again.stored_bytes()) << "step " << step;
    }
}

TEST(TableIndexes, ADroppedIndexLeavesNoRow) {
    TableShard shard;
    shard.toggle_index(index_of("by_a", {"a"}));
    shard.put("t:1", R"({"a":[1,2,3]})");
    ASSERT_EQ(shard.engine().rows(storage::Table::kLookup).size(), 4U);

    shard.toggle_index(index_of("by_a", {"a"}));
    while (shard.work_on_indexes(1)) {
    }

    EXPECT_TRUE(shard.engine().rows(storage::Table::kLookup).empty());
    EXPECT_TRUE(shard.states().all.empty());
}

TEST(TableIndexes, BoundTheBytesThatTheArraysOfOneRecordAdd) {
    TableShard shard;
    shard.toggle_index(index_of("by_a", {"a"}));
    std::string value = R"({"a":[0)";
    for (int item = 1; item < 200; ++item) {
        value += "," + std::to_string(item);
    }

    shard.put("t:" + Bytes(1'000, 'k'), value + "]}");

    EXPECT_EQ(shard.engine().rows(storage::Table::kLookup).size(), 2U);
    const QueryOutcome found =
        shard.query("select key from t where contains(a, 7)", /*may_use_index=*/true);
    EXPECT_TRUE(found.index_id != 0 && found.partial.rows.size() == 1);
}

TEST(TableIndexes, VerifyFindsAMissingAndAnExtraEntry) {
    TableShard shard;
    shard.toggle_index(index_of("by_a", {"a"}));
    shard.put("t:1", R"({"a":1})");
    auto& rows = shard.engine().rows(storage::Table::kLookup);

    rows.emplace(rows.begin()->first + "x", "t:1");
    EXPECT_THAT(shard.verify().message(), HasSubstr("2 found, 1 expected"));
    rows.erase(rows.begin());
    EXPECT_THAT(shard.verify().message(), HasSubstr("index 'by_a' lacks an entry"));
}

Phase phase_after_merge(Phase left, std::optional<Phase> right) {
    IndexStates states{.all = {{.definition = {.id = 1}, .phase = left}}};
    states.merge(right ? IndexStates{.all = {{.definition = {.id = 1}, .phase = *right}}}
                       : IndexStates());
    return states.all.front().phase;
}

TEST(TableIndexes, AreReadyAfterAMergeOnlyIfTheyWereInBothParents) {
    EXPECT_EQ(phase_after_merge(Phase::kReady, Phase::kReady), Phase::kReady);
    EXPECT_EQ(phase_after_merge(Phase::kReady, Phase::kBuilding), Phase::kBuilding);
    EXPECT_EQ(phase_after_merge(Phase::kReady, std::nullopt), Phase::kBuilding);
    EXPECT_EQ(phase_after_merge(Phase::kDropped, Phase::kReady), Phase::kDropped);
}

// Returns: how many queries gave other rows than those of the moment at which they began.
int count_mixed_results(std::uint64_t seed) {
    constexpr std::uint64_t kKeys = 400;
    TableShard shard(seed);
    shard.pad_values(64U << 10U);
    shard.toggle_index(index_of("by_a", {"a", "b"}));
    shard.toggle_index(index_of("by_b", {"b"}));
    for (int i = 0; i < 400; ++i) {
        shard.write_at_random(kKeys);
    }
    int count = 0;
    for (const char* const sql : kQueries) {
        for (const bool may_use_index : {false, true}) {
            if (seed > 1 && may_use_index) {
                shard.run_one({.kind = kRaiseLevel, .delta = kCompleteIndexLevel.value()});
            }
            const auto expected = shard.query(sql, /*may_use_index=*/false).partial.rows;
            const auto found = shard.query(sql, may_use_index, [&shard] {
                shard.work_on_indexes(5);
                for (int i = 0; i < 10; ++i) {
                    shard.write_at_random(kKeys);
                }
            });
            count += found.partial.rows == expected ? 0 : 1;
        }
    }
    return count;
}

TEST(QueryScan, ShowsOneMomentWhileWritesGoOnBetweenItsSlices) {
    for (std::uint64_t seed = 1; seed <= 3; ++seed) {
        EXPECT_EQ(count_mixed_results(seed), 0) << "seed " << seed;
    }
}

TEST(TableIndexes, WarnUntilARebuildWhichIgnoresOlderSteps) {
    TableShard shard;
    shard.toggle_index(index_of("by_a", {"a"}));
    for (int i = 0; i < 300; ++i) {
        shard.put("t:" + std::to_string(i), R"({"a":1,"c":"\ud83d"})");
    }
    const IndexStates old = shard.states();
    shard.run_one({.kind = kRaiseLevel, .delta = kCompleteIndexLevel.value()});
    shard.run_one({.kind = kAdvanceIndex, .key = "t:", .delta = old.all.front().advance_id()});
    EXPECT_TRUE(
        shard.query(kQueries[0], /*may_use_index=*/true).partial.counts.omissions.is_unchecked);

    while (shard.work_on_indexes(100)) {
    }

    const query::Partial found = shard.query(kQueries[0], /*may_use_index=*/true).partial;
    EXPECT_EQ(found.rows.size(), 300U);
    EXPECT_FALSE(found.counts.omissions.is_unchecked);
    IndexStates merged = shard.states();
    merged.merge(old);
    EXPECT_TRUE(merged.all.front().needs_build());
}

TEST(TableRows, LackTheFieldsOfAHashThatAreDue) {
    LoadedPages none;
    collection::Table hash({}, none);
    hash.put("due", "x", /*deadline_ms=*/10);
    hash.put("later", "y", /*deadline_ms=*/11);
    const Bytes header = hash.finish(collection::Event::kNone, /*keeps_events=*/false);
    Record record;
    record.kind = ValueKind::kHash;
    record.value = header;
    RowReader reader;
    query::Row row{.now_ms = 10};

    reader.read(row, record, {}, {.pages = &none});

    ASSERT_TRUE(row.object);
    EXPECT_FALSE(row.object->find("due"));
    EXPECT_TRUE(row.object->find("later"));
}

// Sets fields of a hash in one command, with pages even in a table, as a link does.
class PagedHashWrite final : public collection::Pages {
public:
    PagedHashWrite(TableShard& shard, Bytes key) : shard_(shard), key_(std::move(key)) {}
    virtual ~PagedHashWrite() = default;

    void set(std::string_view names, const Bytes& value) {
        const Bytes header = shard_.value(key_).value_or("");
        collection::Table hash(header, *this);
        for (const char name : names) {
            hash.put(Bytes(1, name), value);
        }
        Bytes finished = hash.finish(collection::Event::kNone, /*keeps_events=*/false);
        written_[key_] = std::move(finished);
        Command command;
        for (const auto& [key, node] : written_) {
            const Edit edit{.kind = key == key_ ? ValueKind::kHash : ValueKind::kPage,
                            .is_erase = node.empty()};
            command.operations.push_back(
                {.kind = kEdit, .key = key, .argument = node, .delta = edit.pack()});
        }
        shard_.run(std::move(command));
    }

private:
    [[nodiscard]] Bytes key_of(collection::PageAddress page) const {
        Bytes key;
        make_page_key(key_, page, key);
        return key;
    }
    std::optional<ByteView> read(collection::PageAddress page, unsigned slot) override {
        const auto own = written_.find(key_of(page));
        const auto view = shard_.shard().view();
        StoredPages stored(*view, key_);
        return copies_.keep(slot, own != written_.end() ? own->second : *stored.read(page, slot));
    }
    void write(collection::PageAddress page, ByteView node) override {
        written_[key_of(page)] = node;
    }
    void add(collection::PageAddress page, ByteView node) override { write(page, node); }
    void erase(collection::PageAddress page) override { write(page, {}); }
    std::uint64_t random() override { return shard_.random().below(UINT32_MAX); }

    TableShard& shard_;
    const Bytes key_;
    std::map<Bytes, Bytes> written_;
    PageCopies copies_;
};

TEST(QueryScan, ShowsOneMomentOfHashesWithPages) {
    constexpr std::size_t kHashes = 40;
    constexpr std::size_t kFieldBytes = 20'000;
    for (const bool may_use_index : {false, true}) {
        TableShard shard;
        shard.run_one({.kind = kRaiseLevel, .delta = kCompleteIndexLevel.value()});
        shard.toggle_index(index_of("by_a", {"a"}));
        for (std::size_t i = 0; i < kHashes; ++i) {
            PagedHashWrite(shard, "t:" + std::to_string(i))
                .set("abcdefgh", Bytes(kFieldBytes, 'o'));
        }
        std::size_t slices = 0;
        const auto change_all = [&] {
            const Bytes name(1, static_cast<char>('a' + (slices++ % 3)));
            shard.run_one({.kind = kDelete, .key = "t:9"});
            for (std::size_t i = 0; i < kHashes; ++i) {
                PagedHashWrite(shard, "t:" + std::to_string(i)).set(name, Bytes(kFieldBytes, 'n'));
            }
        };

        const QueryOutcome found = shard.query(
            "select * from t where a > 'o' and b > 'o' and c > 'o'", may_use_index, change_all);

        EXPECT_EQ(found.partial.rows.size(), kHashes);
        EXPECT_EQ(found.partial.counts.read, kHashes);
        EXPECT_EQ(found.index_id != 0, may_use_index);
        EXPECT_GT(slices, 2U);
    }
}

#if defined(KVSTORE_PLANTED_BUGS)

TEST(TableBugs, AreCaught) {
    {
        const ScopedPlantedBug planted(bugs::kQueryIgnoresChanges);
        EXPECT_GT(count_mixed_results(1), 0);
    }
    {
        const ScopedPlantedBug planted(bugs::kIndexMergeKeepsReady);
        EXPECT_EQ(phase_after_merge(Phase::kReady, Phase::kBuilding), Phase::kReady);
    }
    const ScopedPlantedBug planted(bugs::kIndexOmitsNewEntry);
    std::uint64_t indexed_count = 0;
    EXPECT_THAT(follow_random_commands(1, &indexed_count), HasSubstr("lacks an entry"));
}

#endif

constexpr const char* kSchema = R"({"properties":{"a":{"enum":[0,1,2]}},"required":["b"]})";

TEST(TableSchemas, HoldForEveryCommandAndARefusedOneChangesNothing) {
    const query::Schema schema = query::Schema::compile(kSchema).value();
    query::JsonParser parser;
    TableShard shard(7, kSchema);
    std::size_t checked_count = 0;
    for (int step = 0; step < 3'000; ++step) {
        shard.write_at_random(8);
        const ScanPage page = shard.scan({.from = "t:", .to = "t;"}).value();
        for (const auto& row : page.rows) {
            const Result<query::Json> value = parser.parse(row.value);
            ASSERT_TRUE(value.ok() && schema.check(*value, row.value.size()).ok()) << row.value;
            ++checked_count;
        }
    }
    EXPECT_GT(checked_count, 3'000U);

    const Revision before = shard.revision();
    const testing::Outcome outcome =
        shard.run(Command{.operations = {{.kind = kPut, .key = "u:new", .argument = "{}"},
                                         {.kind = kCopy, .key = "u:new", .argument = "t:new"}}});
    EXPECT_EQ(outcome.refusal.reason(), Reason::kSchemaViolation);
    EXPECT_EQ(shard.revision(), before);
    EXPECT_EQ(shard.value("u:new"), std::nullopt);
}

TEST(TableSchemas, JudgeOnlyTheLastValueOfAKey) {
    TableShard shard(1, kSchema);

    const testing::Outcome outcome =
        shard.run(Command{.operations = {{.kind = kPut, .key = "t:1", .argument = "text"},
                                         {.kind = kPut, .key = "t:1", .argument = R"({"b":1})"}}});

    EXPECT_TRUE(outcome.refusal.ok());
    EXPECT_EQ(shard.value("t:1"), R"({"b":1})");
    EXPECT_THAT(shard.run({.kind = kAppend, .key = "t:1", .argument = " "}).refusal.message(),
                HasSubstr("allows no APPEND"));
}

TEST(TableDefinitions, RefuseOverlappingPrefixesAndRebuildWhatASchemaChanges) {
    TableDefinitions tables;
    ASSERT_TRUE(tables.add_table("orders", "order:", "").ok());
    ASSERT_TRUE(tables.add_index("orders", index_of("by_total", {"total"})).ok());
    ASSERT_TRUE(tables.add_index("orders", index_of("by_status", {"status"})).ok());

    EXPECT_TRUE(tables.add_table("orders", "order:", "").ok());
    EXPECT_FALSE(TableDefinitions(tables).add_table("old", "order:old:", "").ok());
    EXPECT_FALSE(TableDefinitions(tables).add_table("all", "", "").ok());
    ASSERT_TRUE(tables.set_schema("orders", R"({"properties":{"total":{"type":"number"}}})").ok());
    EXPECT_EQ(tables.all.front().find_index("by_total").value()->id, 3U);
    EXPECT_EQ(tables.all.front().find_index("by_status").value()->id, 2U);
}

TEST(TableDefinitions, KeepTheFormatOfLevel3UnlessATableNeedsMore) {
    const std::string schema = R"({"properties":{"on":{"type":"boolean"}}})";
    TableDefinitions tables;
    ASSERT_TRUE(tables.add_table("a", "a:", "", {.level = kExtendedTablesLevel}).ok());
    ASSERT_TRUE(tables.add_table("t", "t:", schema).ok());
    ASSERT_TRUE(tables.add_index("t", index_of("by_on", {"on"})).ok());
    Bytes released;
    field_list(tables.version, tables.last_index_id, tables.all)(released);

    EXPECT_EQ(encode_fields(tables), released);
    EXPECT_TRUE(tables.check_level(kTablesLevel).ok());
    EXPECT_TRUE(TableDefinitions::decode(released)->all.back().numeric.empty());

    ASSERT_TRUE(tables.set_schema("t", schema, kExtendedTablesLevel).ok());
    ASSERT_TRUE(tables.add_table("u", "u:", "", {.delimiter = ":"}).ok());
    const TableDefinitions decoded = TableDefinitions::decode(encode_fields(tables)).value();

    EXPECT_EQ(decoded.all[1].indexes.front().id, 2U);
    EXPECT_EQ(decoded.all[1].numeric, std::vector{query::boolean_entry("on")});
    EXPECT_NE(decoded.find_by_key("u:1"), nullptr);
    EXPECT_EQ(decoded.find_by_key("u:1:roles"), nullptr);
    EXPECT_THAT(decoded.check_level(kTablesLevel).message(), HasSubstr("cluster version 4"));
}

TEST(TableDefinitions, UseTheUnicodePropertiesThatWereStoredWithTheSchema) {
    const std::string schema = R"({"properties":{"a":{"pattern":"^\\p{Lu}$"}}})";
    TableDefinitions tables;
    ASSERT_TRUE(tables.add_table("t", "t:", schema, {.level = kExtendedTablesLevel}).ok());
    ASSERT_EQ(tables.all.front().unicode.known.size(), 1U);
    // As if the accepting node had another version of Unicode.
    tables.all.front().unicode.known.front().second = {{'x', 'x'}};

    const TableDefinitions decoded = TableDefinitions::decode(encode_fields(tables)).value();

    const auto accepts = [&decoded](std::string_view text) {
        query::JsonParser parser;
        return decoded.all.front().schema->check(*parser.parse(text), text.size()).ok();
    };
    EXPECT_TRUE(accepts(R"({"a":"x"})"));
    EXPECT_FALSE(accepts(R"({"a":"A"})"));
}

TEST(TableDefinitions, OfLevel4DoNothingInAShardBelowIt) {
    TableShard shard(1, R"({"properties":{"a":{"pattern":"x"}}})");

    EXPECT_EQ(shard.shard().ledger().tables.version, 0U);
}

}  // namespace
}  // namespace kvstore::mvcc
