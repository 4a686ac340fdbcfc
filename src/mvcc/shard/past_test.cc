// A shard on the memory engine and a simulated disk, with tiny history files, against the model.
#include "mvcc/shard/past.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/log.h"
#include "base/random.h"
#include "mvcc/testing/random_commands.h"
#include "sim/world.h"
#include "storage/engines.h"
#include "storage/history/change_log.h"
#include "storage/planted_bugs.h"

namespace kvstore::mvcc {
namespace {

using PastRows = std::vector<std::pair<Bytes, testing::ModelRecord>>;

class FiledShard final : private ViewRunner {
public:
    static constexpr const char* kFolder = "engine/history";

    FiledShard(std::uint64_t seed, std::uint64_t file_bytes, std::uint64_t budget_bytes = 1U << 30U)
        : FiledShard(seed, storage::HistoryOptions::with_files_of(file_bytes), budget_bytes) {}
    FiledShard(std::uint64_t seed,
               storage::HistoryOptions history,
               std::uint64_t budget_bytes = 1U << 30U)
        : world(seed),
          budget_bytes_(budget_bytes),
          options_{.shard = ShardId(1), .history = history} {
        set_log_level(LogLevel::kOff);
        options_.cuts = storage::CutOptions::with_cuts_of(budget_bytes);
        options_.find_compression = std::make_shared<storage::CompressionFinder>(
            [this] { return std::optional(compression); });
        open();
    }
    FiledShard(const FiledShard&) = delete;
    FiledShard& operator=(const FiledShard&) = delete;
    virtual ~FiledShard() {
        EXPECT_TRUE(wait(engine->close()).ok());
        set_log_level(LogLevel::kInfo);
    }

    template <typename T>
    T wait(async::Task<T> task) {
        return world.block_on(host, std::move(task));
    }
    void apply(const Command& command) {
        Bytes encoded;
        encode_command(command, encoded);
        log_.push_back(encoded);
        ASSERT_TRUE(wait(replay()).ok());
        if (command.operations.size() != 1 ||
            command.operations[0].kind != OperationKind::kRaiseLevel) {
            bool held = false;
            model.apply(command, &held);
        }
    }
    void rise() {
        // The model is given the stamp alone.
        const Version stamp(model.stamp() + 1);
        apply(
            {.stamp = stamp,
             .operations = {{.kind = OperationKind::kRaiseLevel, .delta = kNewestLevel.value()}}});
        bool held = false;
        model.apply({.stamp = stamp}, &held);
    }
    void put(ByteView key, ByteView value, std::uint64_t at_ms = 1'000'000) {
        apply({.stamp = Version(at_ms, 0),
               .operations = {{.kind = OperationKind::kPut, .key = key, .argument = value}}});
        commit();
    }
    void commit() { ASSERT_TRUE(wait(shard->finish_batch_when_ready()).ok()); }
    void settle() { world.run_for(std::chrono::seconds(1)); }
    void lose_power() {
        world.crash(host);
        sim::bury(std::move(shard));
        sim::bury(std::move(engine));
        world.restart(host);
        open();
    }
    // Through the rows of a state, into an empty engine in another folder.
    void move_to(std::string folder) {
        commit();
        auto to = wait(storage::open_engine(&host.env(), folder, options_)).value();
        auto source = engine->changes()->with_files(engine->snapshot_source());
        for (auto rows = wait(source->next(100)).value(); !rows.empty();
             rows = wait(source->next(100)).value()) {
            for (const storage::SnapshotSource::Row& row : rows) {
                if (row.table == storage::Table::kHistory) {
                    EXPECT_TRUE(wait(to->changes()->receive(row.key, row.value)).ok());
                } else {
                    to->put(row.table, row.key, row.value);
                }
            }
        }
        EXPECT_TRUE(wait(to->commit_when_ready(source->applied_index())).ok() &&
                    wait(to->persist()).ok());
        source.reset();
        EXPECT_TRUE(wait(to->close()).ok());
        folder_ = std::move(folder);
        lose_power();
    }

    Result<PastRows> scan(ScanRequest request) {
        Past past(*shard, *this);
        PastRows rows;
        for (bool has_more = true; has_more;) {
            KVSTORE_TRY(const ScanPage page, wait(past.scan(request)));
            EXPECT_LE(page.rows.size(), request.limit);
            for (const ScanRow& row : page.rows) {
                rows.emplace_back(row.key, testing::as_model(row.record, row.value));
            }
            has_more = page.has_more;
            (request.reverse ? request.to : request.from) = page.next;
        }
        return rows;
    }
    Past past() { return {*shard, *this}; }
    std::vector<env::DirectoryEntry> files() { return wait(host.env().disk.list(kFolder)).value(); }

    storage::Compression compression = storage::Compression::kDefault;
    sim::World world;
    sim::Host& host = world.add_host("n1");
    std::unique_ptr<storage::Engine> engine;
    std::unique_ptr<Shard> shard;
    testing::Model model{1000};

private:
    async::Task<Status> run(Work work) override { co_return work(shard->view().get()); }
    [[nodiscard]] Status check() const override { return {}; }
    async::Task<Status> replay() {
        while (shard->applied_index().value() < log_.size()) {
            const Index applied = shard->applied_index();
            KVSTORE_CO_TRY_OK(
                shard->apply(applied.next(), log_[applied.value()], /*sink=*/nullptr));
            while (shard->is_in_command()) {
                KVSTORE_CO_TRY_OK(co_await shard->apply_slice());
            }
        }
        co_return Status();
    }
    void open() {
        options_.memory = storage::make_shared_memory(budget_bytes_);
        engine = wait(storage::open_engine(&host.env(), folder_, options_)).value();
        auto opened = wait(Shard::open(engine.get(), 1000));
        ASSERT_TRUE(opened.ok()) << opened.status().to_string();
        shard = std::move(opened).value();
        shard->delete_in_slices({.count_max = 2});
        ASSERT_TRUE(wait(replay()).ok());
    }

    std::uint64_t budget_bytes_;
    storage::EngineOptions options_;
    std::string folder_ = "engine";
    std::vector<Bytes> log_;
};

void expect_filed_scans(FiledShard& filed, Random& random) {
    const testing::Model& model = filed.model;
    for (int i = 0; i < 8 && model.revision() > 0; ++i) {
        const std::uint64_t at =
            random.between(std::max<std::uint64_t>(model.compacted(), 1), model.revision());
        ScanRequest request{.from = random.chance(1, 2) ? "" : "a",
                            .to = random.chance(1, 2) ? "" : "b",
                            .reverse = random.chance(1, 2),
                            .keys_only = random.chance(1, 4),
                            .limit = 1 + random.below(6),
                            .bytes_max = random.chance(1, 2) ? random.below(100) : 10'000,
                            .as_of = Revision(at)};
        if (random.chance(1, 4)) {
            request.to = request.from + '\0';
        }
        PastRows expected = testing::expected_rows(model.at(at), request);
        for (auto& [key, record] : expected) {
            record.value = request.keys_only ? Bytes() : record.value;
        }
        const Result<PastRows> rows = filed.scan(request);
        ASSERT_TRUE(rows.ok()) << at << " " << rows.status().to_string();
        ASSERT_TRUE(*rows == expected) << at;
        request.count_only = true;
        Past past = filed.past();
        EXPECT_EQ(filed.wait(past.scan(request))->count, expected.size());
    }
}

void expect_previous(const Change& change, const testing::Model::Map& before) {
    const std::optional<Record> previous = decode_record(change.previous);
    const bool had_record = change.kind != Change::Kind::kClear && before.contains(change.key);
    ASSERT_EQ(previous.has_value(), had_record) << change.revision.value();
    EXPECT_TRUE(!previous || testing::as_model(*previous, previous->value) == before.at(change.key))
        << change.revision.value();
}

void expect_filed_changes(FiledShard& filed, Random& random) {
    const testing::Model& model = filed.model;
    Past past = filed.past();
    EXPECT_EQ(filed.wait(past.changes(Revision(model.compacted()), 1)).status().code(),
              Code::kCompacted);
    testing::Model::Map map = model.at(model.compacted());
    std::vector<std::uint64_t> times;
    for (Revision from(model.compacted() + 1); from <= Revision(model.revision());) {
        const Previous previous = random.chance(1, 2) ? Previous::kInclude : Previous::kOmit;
        const auto changes = filed.wait(past.changes(from, random.below(400), previous));
        ASSERT_TRUE(changes.ok() && !changes->empty()) << changes.status().to_string();
        for (const Change& change : *changes) {
            const Record record = decode_record(change.stored_record).value();
            if (change.number == 0) {
                ASSERT_EQ(change.revision, std::exchange(from, from.next()));
                times.push_back(record.version.milliseconds());
            }
            expect_previous(change, previous == Previous::kInclude ? map : testing::Model::Map());
            if (change.kind == Change::Kind::kPut) {
                map[change.key] = testing::as_model(record, record.value);
            } else if (change.kind == Change::Kind::kClear) {
                map.clear();
            } else {
                EXPECT_EQ(map.erase(change.key), 1U);
            }
        }
        ASSERT_TRUE(map == model.at(changes->back().revision.value()));
    }
    if (!times.empty()) {
        const std::uint64_t time = times[random.below(times.size())];
        const auto older =
            static_cast<std::uint64_t>(std::ranges::lower_bound(times, time) - times.begin());
        EXPECT_EQ(filed.wait(past.revision_before(time)).value(),
                  older == 0 ? std::nullopt : std::optional(Revision(model.compacted() + older)));
    }
}

async::Task<bool> tend(storage::Engine* engine) {
    engine->tend();
    engine->changes()->tend();
    co_return true;
}

void disturb(FiledShard& filed, Random& random, int step) {
    if (random.chance(1, 4) && filed.shard->has_sweep_due()) {
        ASSERT_TRUE(filed.shard->sweep_compacted(1 + random.below(4)).ok());
    }
    if (random.chance(1, 2)) {
        filed.commit();
        filed.world.run_for(std::chrono::microseconds(random.below(3000)));
    }
    if (random.chance(1, 20)) {
        filed.commit();
        ASSERT_TRUE(filed.wait(filed.engine->persist()).ok());
    }
    if (random.chance(1, 10)) {
        filed.world.block_on(filed.host, tend(filed.engine.get()));
    }
    if (random.chance(1, 30)) {
        filed.lose_power();
    }
    if (random.chance(1, 100)) {
        filed.move_to("engine" + std::to_string(step));
    }
}

// It begins with history in the tables, and changes over at some step.
void run_filed_against_model(std::uint64_t seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    testing::Commands commands(seed + 1);
    FiledShard filed(seed, std::uint64_t{64} << random.below(7), std::uint64_t{1024} << (seed % 8));
    filed.compression = seed % 3 == 0 ? storage::Compression::kZstd : filed.compression;
    const auto rise_at = static_cast<int>(random.chance(1, 2) ? 0 : random.below(100));
    for (int step = 0; step < 300 && !::testing::Test::HasFailure(); ++step) {
        if (step == rise_at) {
            filed.rise();
        }
        filed.apply(commands.next(filed.model));
        disturb(filed, random, step);
        ASSERT_EQ(filed.shard->retained_from().value(), filed.model.compacted()) << step;
        if (random.chance(1, 10)) {
            expect_filed_scans(filed, random);
            expect_filed_changes(filed, random);
            ASSERT_TRUE(Shard::verify(filed.shard->view().get()).ok());
            ASSERT_TRUE(filed.wait(filed.engine->changes()->verify()).ok());
        }
    }
}

TEST(FiledPast, AgreesWithThePlainModelThroughPowerLossesAndMoves) {
    for (std::uint64_t seed = 1; seed <= 150 && !HasFailure(); ++seed) {
        run_filed_against_model(seed);
    }
}

// Small changes of three values, between whole writes of another key.
void change_large_values(FiledShard& filed, Random& random, std::size_t size) {
    using enum OperationKind;
    constexpr std::array<ByteView, 3> kKeys{"", "a", "b"};
    constexpr std::array kKinds{kSetRange, kSetRange, kAppend, kSetExpiry, kPut};
    Command command{.stamp = Version(1'000'000, 0)};
    std::deque<Bytes> texts;
    for (std::uint64_t left = random.chance(1, 5) ? random.between(2, 4) : 1; left > 0; --left) {
        Operation operation{.kind = kKinds.at(random.below(kKinds.size())),
                            .key = kKeys.at(random.below(kKeys.size()))};
        Bytes& text = texts.emplace_back(std::to_string(random.below(1000)));
        const auto old = filed.model.now().find(Bytes(operation.key));
        if (old == filed.model.now().end() || random.chance(1, 50)) {
            operation.kind = random.chance(1, 4) ? kDelete : kPut;
            text.assign(size, text[0]);
        } else if (operation.kind == kPut) {
            text = Bytes(old->second.value).replace(random.below(old->second.value.size()), 1, "p");
        }
        operation.argument = text;
        operation.delta = static_cast<std::int64_t>(random.below(size + 5));
        operation.expiry_mode = static_cast<ExpiryMode>(random.below(3));
        operation.expires_at_ms = 2'000'000 + random.below(1000);
        command.operations.push_back(operation);
    }
    if (random.chance(1, 3)) {
        command.operations.push_back({.kind = kPut, .key = "other", .argument = texts.front()});
    }
    if (random.chance(1, 100)) {
        const auto upto = static_cast<std::int64_t>(random.below(filed.model.revision() + 1));
        command.operations = {{.kind = kCompact, .delta = upto}};
    }
    filed.apply(command);
}

void run_patches_against_model(std::uint64_t seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    FiledShard filed(
        seed, std::uint64_t{1024} << random.below(8), std::uint64_t{4096} << (seed % 8));
    const std::size_t size = random.between(100, 1000);
    filed.rise();
    for (int step = 0; step < 200 && !::testing::Test::HasFailure(); ++step) {
        change_large_values(filed, random, size);
        disturb(filed, random, step);
        if (random.chance(1, 20)) {
            expect_filed_scans(filed, random);
            expect_filed_changes(filed, random);
            ASSERT_TRUE(Shard::verify(filed.shard->view().get()).ok());
        }
    }
}

TEST(PatchedPast, AgreesWithThePlainModelThroughPowerLossesAndMoves) {
    for (std::uint64_t seed = 1; seed <= 60 && !HasFailure(); ++seed) {
        run_patches_against_model(seed);
    }
}

// With the sizes of a real node.
class PatchedMegabyte : public ::testing::Test {
protected:
    static constexpr std::size_t kSize = 1'000'000;

    PatchedMegabyte() {
        filed_.rise();
        filed_.put("big", Bytes(kSize, 'v'));
    }
    // Without the model, which would keep every value.
    void apply(const Operation& operation, int count = 1) {
        for (int i = 0; i < count; ++i) {
            Operation each = operation;
            each.delta = std::int64_t{7} * i;
            each.expires_at_ms += static_cast<std::uint64_t>(i);
            Bytes encoded;
            encode_command({.stamp = Version(1'000'000, 0), .operations = {each}}, encoded);
            const Index index = filed_.shard->applied_index().next();
            ASSERT_TRUE(filed_.shard->apply(index, encoded, /*sink=*/nullptr).ok());
            filed_.commit();
        }
    }
    [[nodiscard]] storage::ChangeLog& log() const { return *filed_.engine->changes(); }
    Bytes value_at(Revision at) { return filed_.scan({.as_of = at}).value().at(0).second.value; }

    FiledShard filed_{1, storage::HistoryOptions()};
    const Operation set_range_{.kind = OperationKind::kSetRange,
                               .expiry_mode = ExpiryMode::kKeep,
                               .key = "big",
                               .argument = "x"};
    const Operation set_expiry_{.kind = OperationKind::kSetExpiry,
                                .expiry_mode = ExpiryMode::kAt,
                                .key = "big",
                                .expires_at_ms = 2'000'000};
};

TEST_F(PatchedMegabyte, SmallChangesAndNewExpiriesStoreNoValue) {
    const std::uint64_t before = log().size_bytes();

    apply(set_range_, 20);
    apply(set_expiry_, 20);
    apply({.kind = OperationKind::kAppend, .key = "big", .argument = "tail"}, 20);

    EXPECT_LT(log().size_bytes() - before, 60U * 100);
    EXPECT_EQ(std::ranges::count(value_at(Revision(11)), 'x'), 10);
    EXPECT_TRUE(value_at(Revision(42)).ends_with("vtail"));
    EXPECT_TRUE(Shard::verify(filed_.shard->view().get()).ok());
}

TEST_F(PatchedMegabyte, AReadOfChangesStopsAtItsLimitOfWholeBytes) {
    apply(set_expiry_, 20);

    Past past = filed_.past();
    const auto changes = filed_.wait(past.changes(Revision(2), 2 * kSize));

    ASSERT_TRUE(changes.ok());
    EXPECT_EQ(changes->size(), 2U);
    EXPECT_EQ(decode_record(changes->back().stored_record).value().value.size(), kSize);
}

TEST_F(PatchedMegabyte, AReaderOfOtherKeysRebuildsNoString) {
    apply(set_range_, 20);

    Past past = filed_.past();
    const WantedStrings others{.ranges = {{.from = "a", .to = "big"}, {.from = "c", .to = ""}}};
    const auto changes = filed_.wait(past.changes(Revision(2), kSize, Previous::kInclude, &others));

    ASSERT_EQ(changes.value().size(), 20U);
    const Record last = decode_record(changes->back().stored_record).value();
    EXPECT_EQ(last.version_count, 21U);
    EXPECT_EQ(last.value, "");
    EXPECT_TRUE(changes->back().lacks_value);
    EXPECT_LT(log().read_counts().file_bytes, kSize / 100);
}

TEST_F(PatchedMegabyte, AReaderThatFollowsTheChangesReadsTheWholeValueOnce) {
    Past past = filed_.past();
    for (std::uint64_t revision = 2; revision < 20; ++revision) {
        apply(set_range_);
        ASSERT_EQ(filed_.wait(past.changes(Revision(revision), kSize)).value().size(), 1U);
    }

    EXPECT_LT(log().read_counts().file_bytes, 2 * kSize);
}

// The values need most of the cache, and the second reader is behind the first.
TEST_F(PatchedMegabyte, ReadersOfManyKeysReadEachWholeValueOnce) {
    constexpr std::uint64_t kKeys = 5;
    constexpr std::uint64_t kRounds = 8;
    log().limit_memory(12 * kSize);
    for (std::uint64_t i = 0; i < kKeys; ++i) {
        filed_.put(std::to_string(i), Bytes(kSize, 'v'));
    }
    const Revision first = filed_.shard->state().revision.next();
    Past past = filed_.past();
    std::uint64_t before = 0;
    for (std::uint64_t i = 0; i < kKeys * kRounds; ++i) {
        const Bytes key = std::to_string(i % kKeys);
        Operation write = set_range_;
        write.key = key;
        apply(write);
        before = i == kKeys * kRounds / 2 ? log().read_counts().file_bytes : before;
        ASSERT_EQ(filed_.wait(past.changes(first.plus(i), kSize)).value().size(), 1U);
        if (i >= 2 * kKeys) {
            const auto late = filed_.wait(past.changes(first.plus(i - (2 * kKeys)), kSize / 2));
            ASSERT_TRUE(
                decode_record(late.value().at(0).stored_record).value().value.starts_with("xv"));
        }
    }

    EXPECT_LT(log().read_counts().file_bytes - before, kSize);
}

TEST_F(PatchedMegabyte, ARecordOfAnyChainIsRebuiltFromABoundedNumberOfBytes) {
    constexpr std::size_t kSmall = 8'000;
    filed_.put("big", Bytes(kSmall, 'v'));
    const Bytes filler(1'000, 'f');
    for (int i = 0; i < 30; ++i) {
        apply(set_range_);
        apply({.kind = OperationKind::kPut, .key = "other", .argument = filler}, 70);
    }
    apply(set_range_);
    const std::uint64_t before = log().read_counts().file_bytes;

    Past past = filed_.past();
    ASSERT_TRUE(filed_.wait(past.changes(filed_.shard->state().revision, kSmall)).ok());

    EXPECT_LT(log().read_counts().file_bytes - before, 40 * kSmall);
}

#if defined(KVSTORE_PLANTED_BUGS)

TEST_F(PatchedMegabyte, APatchOnAnOlderBaseIsCaught) {
    const ScopedPlantedBug planted(bugs::kHistorySkipsPatch);

    apply(set_range_, 20);

    EXPECT_NE(std::ranges::count(value_at(Revision(11)), 'x'), 10);
}

#endif

TEST(FiledPast, StoresWholeValuesBelowTheLevelOfPatches) {
    FiledShard filed(1, storage::HistoryOptions());
    filed.apply({.operations = {{.kind = OperationKind::kRaiseLevel, .delta = 3}}});
    filed.put("big", Bytes(10'000, 'v'));

    filed.apply({.operations = {{.kind = OperationKind::kAppend, .key = "big", .argument = "x"}}});
    filed.commit();

    EXPECT_GT(filed.engine->changes()->size_bytes(), 20'000U);
}

// 200 changes of ten keys, in about ten files.
class FiledHistoryOfTenKeys : public ::testing::Test {
protected:
    FiledHistoryOfTenKeys() {
        filed_.rise();
        write(200);
        EXPECT_TRUE(filed_.wait(filed_.engine->persist()).ok());
    }
    void write(int count) {
        for (int i = 0; i < count; ++i) {
            filed_.put("k" + std::to_string(i % 10),
                       "value " + std::to_string(filed_.model.revision()));
            filed_.settle();
        }
    }
    // Returns: the oldest revision that is shown. Each is shown rightly or refused.
    std::uint64_t read_all() {
        std::uint64_t oldest = 0;
        for (std::uint64_t at = filed_.model.revision(); at > 0; --at) {
            const ScanRequest request{.as_of = Revision(at)};
            const Result<PastRows> rows = filed_.scan(request);
            if (rows.ok()) {
                EXPECT_TRUE(*rows == testing::expected_rows(filed_.model.at(at), request)) << at;
                oldest = at;
            } else {
                EXPECT_EQ(rows.status().code(), Code::kCompacted) << rows.status().to_string();
            }
        }
        return oldest;
    }
    void flip(const std::string& name, std::uint64_t place) {
        const env::OpenOptions writing;
        const auto file = filed_
                              .wait(filed_.host.env().disk.open(
                                  std::string(FiledShard::kFolder) + "/" + name, writing))
                              .value();
        const std::uint64_t offset = place % filed_.wait(file->size()).value();
        Bytes byte = filed_.wait(file->read(offset, 1)).value();
        byte[0] = static_cast<char>(byte[0] ^ 0x10);
        ASSERT_TRUE(filed_.wait(file->write_durable(offset, byte)).ok());
    }

    FiledShard filed_{1, 1024};
};

TEST_F(FiledHistoryOfTenKeys, ADamagedFileCostsOlderHistoryAndNothingElse) {
    flip(storage::history::change_file_name(3), 500);
    EXPECT_EQ(filed_.wait(filed_.engine->changes()->verify()).code(), Code::kCorruption);

    const std::uint64_t oldest = read_all();
    write(20);

    EXPECT_GT(oldest, 20U);
    EXPECT_LT(oldest, 120U);
    EXPECT_EQ(read_all(), filed_.shard->retained_from().value());
    EXPECT_TRUE(filed_.wait(filed_.engine->changes()->verify()).ok()) << "the file is gone";
}

class CompressedHistory : public FiledHistoryOfTenKeys {
protected:
    void compress() {
        filed_.compression = storage::Compression::kZstdDictionary;
        const std::uint64_t plain_size = size();
        for (int round = 0; round < 2; ++round) {
            filed_.world.block_on(filed_.host, tend(filed_.engine.get()));
            filed_.settle();
        }
        ASSERT_LT(size(), plain_size);
    }
    std::uint64_t size() { return filed_.engine->changes()->size_bytes(); }
};

TEST_F(CompressedHistory, IsSmallerAndReadsAsBeforeAlsoOnAnotherReplica) {
    const std::uint64_t plain_size = size();

    compress();

    EXPECT_LT(size(), plain_size * 3 / 4);
    EXPECT_EQ(read_all(), 1U);
    filed_.move_to("other");
    EXPECT_EQ(read_all(), 1U);
}

TEST_F(CompressedHistory, GrowsAgainWhereTheEngineIsBehindItAfterAPowerLoss) {
    write(100);
    compress();
    ASSERT_TRUE(filed_.wait(filed_.host.env().disk.sync_directory(FiledShard::kFolder)).ok());

    filed_.lose_power();
    write(30);
    compress();

    EXPECT_EQ(read_all(), 1U);
    EXPECT_TRUE(filed_.wait(filed_.engine->changes()->verify()).ok());
}

TEST_F(CompressedHistory, NeverGivesWrongRowsWhereverItIsDamaged) {
    compress();
    const std::string name = storage::history::change_file_name(3);
    std::size_t reported_count = 0;
    for (std::uint64_t place = 0; place < 300; ++place) {
        flip(name, place);
        const Status verified = filed_.wait(filed_.engine->changes()->verify());
        EXPECT_TRUE(verified.ok() || verified.code() == Code::kCorruption) << place;
        reported_count += verified.ok() ? 0U : 1U;
        flip(name, place);
    }
    flip(name, 100);

    EXPECT_GT(reported_count, 290U);
    EXPECT_GT(read_all(), 20U);
}

TEST_F(FiledHistoryOfTenKeys, ADamagedIndexIsRecreated) {
    ASSERT_EQ(read_all(), 1U);

    for (std::uint64_t place = 0; place < 200; place += 17) {
        flip(storage::history::change_file_name(3) + ".index", place);
        EXPECT_EQ(read_all(), 1U);
    }
}

TEST_F(FiledHistoryOfTenKeys, AMissingFileIsFoundAtTheStart) {
    const std::string third =
        std::string(FiledShard::kFolder) + "/" + storage::history::change_file_name(3);
    ASSERT_TRUE(filed_.wait(filed_.host.env().disk.remove(third)).ok());
    ASSERT_TRUE(filed_.wait(filed_.host.env().disk.sync_directory(FiledShard::kFolder)).ok());

    filed_.lose_power();

    const std::uint64_t oldest = filed_.shard->retained_from().value();
    EXPECT_GT(oldest, 20U);
    EXPECT_EQ(read_all(), oldest);
}

TEST_F(FiledHistoryOfTenKeys, ADiskThatRefusesWritesForAWhileCostsNothing) {
    filed_.host.disk_faults().is_read_only = true;
    write(50);
    EXPECT_EQ(read_all(), 1U);
    filed_.host.disk_faults().is_read_only = false;
    ASSERT_TRUE(filed_.wait(filed_.engine->persist()).ok());

    filed_.lose_power();
    write(1);

    EXPECT_EQ(read_all(), 1U);
}

TEST(FiledPast, AStartLeavesTheLastFreeSpaceToTheLog) {
    constexpr std::uint64_t kFileBytes = 4U << 20U;
    FiledShard filed(1, kFileBytes);
    filed.rise();
    const auto space = [&filed] {
        return filed.wait(filed.host.env().disk.space()).value();
    };
    filed.host.disk_faults().capacity = space().total - space().available + (kFileBytes / 4);

    filed.put("a", Bytes(kFileBytes / 8, 'v'));
    filed.settle();
    EXPECT_EQ(space().available, kFileBytes / 4);

    filed.engine->changes()->tend();
    filed.settle();
    EXPECT_LE(space().available, kFileBytes / 8);
}

TEST_F(FiledHistoryOfTenKeys, CompactionOfEverythingRemovesEveryFileAndRow) {
    ASSERT_EQ(read_all(), 1U);

    filed_.apply(
        {.stamp = Version(1, 0), .operations = {{.kind = OperationKind::kCompact, .delta = 200}}});
    filed_.commit();
    filed_.settle();

    EXPECT_TRUE(filed_.files().empty());
    const auto view = filed_.shard->view();
    const auto rows = view->cursor(storage::Table::kMeta);
    rows->seek("history/");
    EXPECT_FALSE(rows->valid() && rows->key().starts_with("history/"));
}

TEST_F(FiledHistoryOfTenKeys, AViewAloneRefusesThePast) {
    const ScanRequest request{.as_of = Revision(5)};

    EXPECT_EQ(Shard::scan(filed_.shard->view().get(), request).status().code(),
              Code::kUnimplemented);
}

}  // namespace
}  // namespace kvstore::mvcc
