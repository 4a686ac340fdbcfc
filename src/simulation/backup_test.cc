// Backups on whole simulated nodes, one directed story for each promise.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "admin/operations/erasure.h"
#include "base/random.h"
#include "kv/lease/leases.h"
#include "kv/past/read_point.h"
#include "kv/testing/hashes.h"
#include "kv/txn/snapshot.h"
#include "simulation/internal/backups/far_store.h"
#include "simulation/internal/transactions/calls.h"

namespace kvstore::simulation {
namespace {

using internal::transactions::Values;
using std::chrono::milliseconds;
using std::chrono::seconds;
using JobKind = backup::BackupRequest::Kind;

// The keyspace `shop` has two shards, which meet at "m". Requests go to the first node that is up.
class SimulatedBackups : public ::testing::Test {
protected:
    void begin(std::uint32_t nodes = 1, std::string key = "") {
        fleet_ = std::make_unique<internal::Fleet>(world_, random_, nodes, /*joiners=*/0);
        store_.serve(*fleet_);
        for (const auto& member : fleet_->members()) {
            member->config.backup = settings_;
        }
        start_all();
        ASSERT_TRUE(run(kv().catalog().create({}, "shop", {.history = history_}, {"m"})).ok());
        recovery_key_ = *run(backups().init({.url = "far", .key = std::move(key)}));
    }
    void start_all() {
        for (const auto& member : fleet_->members()) {
            fleet_->start(*member);
        }
        ASSERT_TRUE(world_.run_until([this] { return fleet_->all_up(); }, seconds(30)));
        world_.run_for(seconds(3));
    }
    void follow(backup::BackupSchedule schedule = {}) {
        ASSERT_TRUE(run(backups().set_schedule(schedule)).ok());
        world_.run_for(seconds(5));
    }

    internal::Member& asked() {
        return **std::ranges::find_if(fleet_->members(), &internal::Member::is_up);
    }
    kv::Kv& kv() { return asked().node->kv(); }
    backup::Service& backups() { return asked().node->backups(); }
    kv::KeyspaceHandle shop() { return kv().keyspaces().find("shop"); }
    template <typename T>
    T run(async::Task<T> task) {
        return world_.block_on(*asked().host, std::move(task));
    }

    Revision write(const mvcc::Operation& operation, const kv::CallContext& context = {}) {
        const mvcc::Command command{.operations = {operation}};
        return run(kv().writes().execute(context, shop(), &command))->revision;
    }
    Revision put(ByteView key, ByteView value) {
        return write({.kind = mvcc::OperationKind::kPut, .key = key, .argument = value});
    }
    void fill(int count, Duration pause = {}) {
        for (int i = 0; i < count; ++i) {
            put((i % 2 == 0 ? "a" : "z") + std::to_string(i), std::to_string(random_.next()));
            world_.run_for(pause);
        }
    }
    Values contents(const std::string& name = "shop") {
        EXPECT_TRUE(run(kv().keyspaces().refresh({})).ok());
        const internal::transactions::Desk desk{.kv = &kv(),
                                                .keyspace = kv().keyspaces().find(name)};
        return desk.keyspace != nullptr ? *run(scan_range(desk, {}, 0)) : Values{{"absent", name}};
    }
    // A time whose restore point shows the present state.
    std::uint64_t mark() {
        world_.run_for(seconds(2));
        return kv().now_ms();
    }

    backup::BackupStatus status() { return *run(backups().status()); }
    backup::BackupJob last_job() {
        for (int look = 0; look < 5'000; ++look) {
            world_.run_for(milliseconds(200));
            if (backup::BackupJob job = status().jobs.front();
                job.state != backup::BackupJob::State::kRunning) {
                return job;
            }
        }
        return {.trouble = Status(Code::kDeadlineExceeded, "it runs for ever")};
    }
    Code job(backup::BackupRequest request) {
        const auto begun = run(backups().begin(std::move(request)));
        ended_ = begun.ok() ? last_job() : backup::BackupJob{.trouble = begun.status()};
        return ended_.trouble.code();
    }
    Values restored(backup::BackupRequest request = {}) {
        request.kind = JobKind::kRestore;
        request.keyspace = "shop";
        request.as = request.replaces ? "shop" : "copy" + std::to_string(++copy_count_);
        return job(request) == Code::kOk ? contents(request.as)
                                         : Values{{"failed", ended_.trouble.to_string()}};
    }
    [[nodiscard]] bool is_stored(ByteView text) const {
        return std::ranges::any_of(
            store_.objects, [text](const auto& object) { return object.second.contains(text); });
    }
    void check_verify_finds_damage(const std::string& key);

    sim::World world_{18};
    Random random_{18};
    internal::backups::FarStore store_{world_, 18};
    std::unique_ptr<internal::Fleet> fleet_;
    backup::Settings settings_{.interval = seconds(2), .object_bytes = 500, .segment_bytes = 500};
    Duration history_ = seconds(2);
    std::string recovery_key_;
    backup::BackupJob ended_;
    int copy_count_ = 0;
};

// Damages one object at a time: a bit, its length, its place, its age or its existence.
void SimulatedBackups::check_verify_finds_damage(const std::string& key) {
    begin(1, key);
    const Bytes first_index = store_.objects.lower_bound("index/")->second;
    fill(20);
    ASSERT_TRUE(run(kv().leases().grant({}, shop(), 1'000'000'000)).ok());
    follow();
    fill(8, milliseconds(500));
    ASSERT_EQ(job({.name = "kept"}), Code::kOk);
    ASSERT_TRUE(run(backups().set_schedule({})).ok());
    ASSERT_EQ(job({.kind = JobKind::kRewrite}), Code::kOk);
    ASSERT_EQ(job({.kind = JobKind::kVerify}), Code::kOk);
    const std::map<std::string, Bytes> whole = store_.objects;
    const std::string spare_index = whole.lower_bound("index/")->first;
    const auto at = [&whole](std::size_t place) {
        return std::next(whole.begin(), static_cast<std::ptrdiff_t>(place % whole.size()));
    };

    for (std::size_t i = 0; i < 2'500; ++i, store_.objects = whole) {
        const std::string name = at(i)->first;
        Bytes& object = store_.objects[name];
        const std::size_t byte = random_.below(object.size());
        switch (random_.below(name == spare_index ? 5 : 6)) {
            case 0: object[byte] = static_cast<char>(object[byte] ^ (1 << random_.below(8))); break;
            case 1: object.resize(byte); break;
            case 2: object += '\0'; break;
            case 3:
                object.swap(store_.objects[at(i + random_.between(1, whole.size() - 1))->first]);
                break;
            case 4:
                object =
                    name.starts_with("index/") ? first_index : at(i + whole.size() - 1)->second;
                break;
            default: store_.objects.erase(name);
        }

        ASSERT_EQ(job({.kind = JobKind::kVerify}), Code::kCorruption) << i << " " << name;
    }
    EXPECT_EQ(job({.kind = JobKind::kVerify}), Code::kOk);
}

TEST_F(SimulatedBackups, VerifyFindsEachDamageOfAPlainRepository) {
    check_verify_finds_damage("");
}

TEST_F(SimulatedBackups, VerifyFindsEachDamageOfAnEncryptedRepository) {
    check_verify_finds_damage("key");
}

TEST_F(SimulatedBackups, ADamagedBackupReplacesNothingAndLeavesNothingBehind) {
    begin();
    fill(100);
    ASSERT_EQ(job({}), Code::kOk);
    put("a", "later");
    const Values before = contents();
    std::prev(store_.objects.lower_bound("base0"))->second.pop_back();

    EXPECT_EQ(job({.kind = JobKind::kRestore, .replaces = true}), Code::kCorruption);

    world_.run_for(seconds(5));
    EXPECT_EQ(contents(), before);
    EXPECT_EQ(kv().keyspaces().list().size(), 2U);
}

TEST_F(SimulatedBackups, ANewBackupNeedsNothingThatTheRepositoryHasLost) {
    begin(1, "key");
    ASSERT_TRUE(run(kv().leases().grant({}, shop(), 1'000'000'000)).ok());
    fill(10);
    follow();
    for (const std::string folder : {"keys", "lists", "base", "log", "cuts"}) {
        fill(20, seconds(1));
        std::erase_if(store_.objects,
                      [&](const auto& object) { return object.first.starts_with(folder); });

        ASSERT_EQ(job({.name = folder, .is_incremental = true}), Code::kOk);

        EXPECT_EQ(restored({.name = folder, .from = {.url = "other", .key = "key"}}), contents());
        EXPECT_EQ(status().trouble.empty(), folder == "keys") << folder;
    }
}

TEST_F(SimulatedBackups, ARepositoryThatWasEmptiedOrFailedAVerifyHealsByItself) {
    begin(1, "key");
    fill(10);
    follow();
    fill(20, seconds(1));

    store_.objects.clear();
    world_.run_for(seconds(15));
    EXPECT_NE(run(backups().list({}))->damage, "");
    EXPECT_EQ(restored({.from = {.url = "other", .key = "key"}}), contents());

    for (auto& [name, object] : store_.objects) {
        object += name.starts_with("base/") ? "x" : "";
    }
    EXPECT_EQ(job({.kind = JobKind::kVerify}), Code::kCorruption);
    world_.run_for(seconds(15));
    EXPECT_EQ(restored(), contents());
}

TEST_F(SimulatedBackups, SlowBasesAndDeletedBackupsLeaveNothingBehind) {
    settings_.rate = 100;
    begin();
    put("a", "first-value");
    follow({.every = seconds(1), .keep = seconds(20)});
    fill(20);
    put("a", "");
    world_.run_for(seconds(100));
    EXPECT_FALSE(is_stored("first-value"));

    ASSERT_TRUE(run(backups().set_schedule({})).ok());
    ASSERT_EQ(job({}), Code::kOk);
    ASSERT_EQ(job({.name = "middle"}), Code::kOk);
    const std::string its_base = std::prev(store_.objects.lower_bound("base0"))->first;
    ASSERT_EQ(job({}), Code::kOk);
    ASSERT_EQ(job({.kind = JobKind::kDelete, .name = "middle"}), Code::kOk);
    EXPECT_FALSE(store_.objects.contains(its_base));
}

TEST_F(SimulatedBackups, RevisionsRiseOverRestoresOfADroppedKeyspace) {
    begin();
    ASSERT_EQ(job({}), Code::kOk);
    Revision last;
    for (int i = 0; i < 2; ++i) {
        ASSERT_TRUE(run(kv().catalog().drop({}, "shop")).ok());
        ASSERT_EQ(restored({.replaces = true}), Values());
        const Revision next = put("a", "1");
        EXPECT_GT(next, std::exchange(last, next));
    }
}

TEST_F(SimulatedBackups, HistoryWaitsWhileTheStoreIsFull) {
    begin();
    follow();
    store_.refusal = Status(Code::kDiskFull, "the store is full");
    fill(20, seconds(1));
    const Values then = contents();
    const std::uint64_t time_ms = mark();
    fill(100, seconds(1));
    EXPECT_NE(status().trouble.find("the store is full"), std::string::npos);

    store_.refusal = {};
    world_.run_for(seconds(10));

    EXPECT_EQ(status().trouble, "");
    EXPECT_EQ(status().gap_count, 0U);
    EXPECT_EQ(restored({.time_ms = time_ms}), then);
}

TEST_F(SimulatedBackups, AGapIsShownAndHealsByANewBase) {
    settings_.hold_bytes_max = 1;
    history_ = seconds(10);
    begin();
    fill(10);
    follow();
    const Values before = contents();
    const std::uint64_t time_ms = mark();
    world_.run_for(seconds(3));
    store_.refusal = Status(Code::kPermissionDenied, "access denied");
    fill(200, seconds(1));

    store_.refusal = {};
    world_.run_for(seconds(20));

    EXPECT_EQ(status().gap_count, 1U);
    const backup::BackupListing listing = *run(backups().list({}));
    EXPECT_EQ(std::ranges::count(listing.spans, "shop", &backup::BackupListing::Span::keyspace), 2);
    EXPECT_EQ(restored({.time_ms = time_ms}), before);
    EXPECT_EQ(job({.kind = JobKind::kVerify, .time_ms = time_ms + 150'000}), Code::kNotFound);
    EXPECT_EQ(restored(), contents());
}

TEST_F(SimulatedBackups, TheMomentsAroundAFlushAndBeforeADropComeBack) {
    history_ = Duration();
    begin();
    follow();
    fill(50);
    const Values full = contents();
    const std::uint64_t full_ms = mark();
    write({.kind = mvcc::OperationKind::kDeleteRange, .argument = "m"});
    write({.kind = mvcc::OperationKind::kDeleteRange, .key = "m"});
    put("after", "1");
    const std::uint64_t flushed_ms = mark();
    world_.run_for(settings_.interval);

    ASSERT_TRUE(run(kv().catalog().drop({}, "shop")).ok());
    world_.run_for(seconds(100));

    EXPECT_EQ(restored({.time_ms = full_ms}), full);
    EXPECT_EQ(restored({.time_ms = flushed_ms}), (Values{{"after", "1"}}));
    EXPECT_EQ(restored(), (Values{{"after", "1"}}));
    EXPECT_EQ(status().gap_count, 0U);
}

TEST_F(SimulatedBackups, HistoryThatReachedOnlyOneShardIsGivenToAll) {
    history_ = Duration();
    begin();
    write({.kind = mvcc::OperationKind::kConfigure, .delta = 60'000});
    follow();

    fill(10, seconds(1));

    EXPECT_EQ(status().gap_count, 0U);
}

async::Task<void> write_both_shards(kv::Kv* kv, kv::KeyspaceHandle keyspace) {
    const mvcc::Command command{.operations = {{.kind = mvcc::OperationKind::kPut, .key = "a"},
                                               {.kind = mvcc::OperationKind::kPut, .key = "z"}}};
    for (;;) {
        static_cast<void>(co_await kv->writes().execute(kv::CallContext(), keyspace, &command));
    }
}

TEST_F(SimulatedBackups, NoCutShowsHalfATransaction) {
    begin(3);
    const ShardId first = shop()->info().shard;
    asked().host->spawn(write_both_shards(&kv(), shop()));

    for (int i = 0; i < 200; ++i) {
        world_.run_for(std::chrono::microseconds(random_.below(10'000)));
        const auto points = run(kv().past().take_cluster_cut({{first, first.next()}}))->front();

        ASSERT_EQ(points[0].revision, points[1].revision);
    }
    EXPECT_EQ(contents().size(), 2U);
}

async::Task<void> write_steadily(kv::Kv* kv, kv::KeyspaceHandle keyspace, Bytes key) {
    for (const mvcc::Command command{
             .operations = {{.kind = mvcc::OperationKind::kPut, .key = key}}};
         ;) {
        static_cast<void>(co_await kv->writes().execute(kv::CallContext(), keyspace, &command));
        co_await kv->env().clock.sleep(milliseconds(12));
    }
}

TEST_F(SimulatedBackups, ManyBusyShardsThatSplitGetFewerRestorePoints) {
    begin();
    std::vector<Bytes> bounds;
    for (int number = 100; number < 170; ++number) {
        bounds.push_back(std::to_string(number));
    }
    const kv::KeyspaceHandle wide = *run(kv().catalog().create({}, "wide", {}, bounds));
    for (const Bytes& key : bounds) {
        asked().host->spawn(write_steadily(&kv(), wide, key));
    }
    follow();
    const auto count_points_of_four_seconds = [this] {
        world_.run_for(seconds(6));
        const std::uint64_t end_ms = kv().now_ms();
        world_.run_for(settings_.interval + seconds(2));
        std::set<std::uint64_t> times;
        for (std::uint64_t at_ms = end_ms - 3'000; at_ms <= end_ms; at_ms += 1'000) {
            EXPECT_EQ(restored({.time_ms = at_ms}), contents());
            times.insert(ended_.time_ms);
        }
        return times.size();
    };
    EXPECT_EQ(count_points_of_four_seconds(), 4U);

    kv::KeyspaceChange change;
    change.splits = true;
    ASSERT_TRUE(run(kv().catalog().change({}, "wide", change)).ok());

    EXPECT_LT(count_points_of_four_seconds(), 4U);
}

async::Task<void> write_shards_in_turn(kv::Kv* kv, kv::KeyspaceHandle keyspace) {
    for (bool is_first = true;; is_first = !is_first) {
        const mvcc::Command command{
            .operations = {{.kind = mvcc::OperationKind::kPut, .key = is_first ? "a" : "z"}}};
        static_cast<void>(co_await kv->writes().execute(kv::CallContext(), keyspace, &command));
    }
}

TEST_F(SimulatedBackups, NoCutShowsAWriteWithoutTheOneBeforeIt) {
    begin(3);
    const ShardId first = shop()->info().shard;
    // The writer is quick, and the two looks of a restore point arrive far apart.
    internal::Member& writer = *fleet_->members()[1];
    for (const std::size_t i : {0U, 1U}) {
        const std::string leader = fleet_->members()[i + 1]->name;
        ASSERT_TRUE(
            run(asked().node->administration().move_leader(first.plus(i), leader, seconds(10)))
                .ok());
    }
    for (const auto& member : fleet_->members()) {
        world_.link(*asked().host, *member->host).latency = {milliseconds(1), milliseconds(40)};
    }
    writer.host->spawn(
        write_shards_in_turn(&writer.node->kv(), writer.node->kv().keyspaces().find("shop")));

    for (int i = 0; i < 100; ++i) {
        world_.run_for(std::chrono::microseconds(random_.below(10'000)));
        const auto points = run(kv().past().take_cluster_cut({{first, first.next()}}))->front();

        ASSERT_LE(points[0].revision.value() - points[1].revision.value(), 1U);
    }
}

TEST_F(SimulatedBackups, RetentionBoundsTheRepositoryAndSparesANamedBackup) {
    begin();
    fill(10);
    const Values named = contents();
    ASSERT_EQ(job({.name = "kept"}), Code::kOk);
    follow({.every = seconds(10), .keep = seconds(20)});
    fill(60, seconds(1));
    const std::size_t object_count = store_.objects.size();
    const std::uint64_t old_ms = mark();

    for (int i = 0; i < 4; ++i) {
        fill(60, seconds(1));
    }

    EXPECT_LT(store_.objects.size(), object_count * 3 / 2);
    EXPECT_EQ(job({.kind = JobKind::kVerify, .time_ms = kv().now_ms() - 19'000}), Code::kOk);
    EXPECT_EQ(job({.kind = JobKind::kVerify, .time_ms = old_ms + 60'000}), Code::kNotFound);
    EXPECT_EQ(restored({.name = "kept"}), named);
    EXPECT_EQ(job({.kind = JobKind::kVerify}), Code::kOk);
}

TEST_F(SimulatedBackups, AClockThatJumpsAYearAheadDeletesNoBackup) {
    begin();
    follow({.every = seconds(5), .keep = seconds(3'600)});
    put("a", "old");
    const std::uint64_t time_ms = mark();
    put("a", "new");

    asked().host->jump_wall_clock(std::chrono::days(365));
    world_.run_for(seconds(30));
    asked().host->jump_wall_clock(-std::chrono::days(365));
    put("a", "newest");
    world_.run_for(seconds(10));

    EXPECT_EQ(restored({.time_ms = time_ms}), (Values{{"a", "old"}}));
    EXPECT_EQ(restored(), (Values{{"a", "newest"}}));
}

TEST_F(SimulatedBackups, AReplacedKeyspaceFoolsNoSessionAndItsKeysStay) {
    begin(3);
    const Revision first = put("a", "saved");
    ASSERT_EQ(job({}), Code::kOk);
    kv::CallContext causal;
    causal.consistency = kv::Consistency::kCausal;
    causal.session = std::make_shared<kv::SessionToken>();
    const Revision lost =
        write({.kind = mvcc::OperationKind::kPut, .key = "a", .argument = "lost"}, causal);
    const std::string shelved = "shop@replaced-" + std::to_string(shop()->info().shard.value());
    EXPECT_EQ(job({.kind = JobKind::kRestore}), Code::kAlreadyExists);

    EXPECT_EQ(restored({.replaces = true}), (Values{{"a", "saved"}}));

    EXPECT_EQ(
        run(kv().reads().get({}, shop(), "a", {}))->value_or(kv::OwnedRecord()).record.mod_revision,
        first);
    EXPECT_FALSE(run(kv().reads().get(causal, shop(), "a", {})).ok());
    EXPECT_EQ(run(kv().reads().get({}, shop(), "a", lost)).status().code(), Code::kCompacted);
    EXPECT_GT(put("b", "new"), lost.plus(1'000'000'000));
    world_.run_for(seconds(5));
    EXPECT_EQ(contents(shelved), (Values{{"a", "lost"}}));
}

TEST_F(SimulatedBackups, ALifetimeEndsWhenItWasToEndAndALeaseGetsItsFullTime) {
    begin();
    const kv::LeaseId lease = *run(kv().leases().grant({}, shop(), 20'000));
    write({.kind = mvcc::OperationKind::kPut, .key = "a", .lease = lease});
    write({.kind = mvcc::OperationKind::kPut, .key = "z", .lease = lease});
    write({.kind = mvcc::OperationKind::kPut,
           .expiry_mode = mvcc::ExpiryMode::kAfter,
           .key = "short",
           .expires_at_ms = 20'000});
    ASSERT_EQ(job({}), Code::kOk);
    world_.run_for(seconds(60));

    EXPECT_EQ(restored(), (Values{{"a", ""}, {"z", ""}}));
    EXPECT_EQ(restored({.keeps_time_left = true}).size(), 3U);
    world_.run_for(seconds(10));
    EXPECT_EQ(contents("copy2").size(), 3U);
    world_.run_for(seconds(15));
    EXPECT_EQ(contents("copy2"), Values());
}

TEST_F(SimulatedBackups, OnlyTheKeysOfTheLastRotationOpenARepository) {
    begin(1, "old");
    put("a", "top-secret");
    ASSERT_EQ(job({}), Code::kOk);
    const std::string old_base = store_.objects.lower_bound("base/")->first;

    const std::string recovery_key = *run(backups().rotate_key({.key = "new"}));
    ASSERT_EQ(job({.kind = JobKind::kRewrite}), Code::kOk);

    EXPECT_FALSE(is_stored("top-secret") || is_stored("shop") || store_.objects.contains(old_base));
    for (const backup::RepositoryLocation& wrong :
         {backup::RepositoryLocation{.url = "other"},
          {.url = "other", .key = "old"},
          {.url = "other", .recovery_key = recovery_key_}}) {
        EXPECT_EQ(job({.kind = JobKind::kVerify, .from = wrong}), Code::kInvalidArgument);
    }
    EXPECT_EQ(restored({.from = {.url = "other", .key = "new"}}), contents());
    EXPECT_EQ(restored({.from = {.url = "other", .recovery_key = recovery_key}}), contents());
}

TEST_F(SimulatedBackups, AnErasedPrefixNeverComesBackAndARewriteRemovesItsBytes) {
    begin();
    put("a", "stays");
    put("person", "top-secret");
    ASSERT_EQ(job({}), Code::kOk);
    const kv::Position now = *run(kv().snapshots().take({}, shop(), "", ""));

    ASSERT_TRUE(run(backups().begin({.kind = JobKind::kRestore})).ok());
    EXPECT_EQ(run(backups().note_erasure("shop", "per", &now)).status().code(), Code::kConflict);
    last_job();
    ASSERT_TRUE(*run(backups().note_erasure("shop", "per", &now)));

    EXPECT_EQ(restored(), (Values{{"a", "stays"}}));
    EXPECT_TRUE(is_stored("top-secret"));
    EXPECT_EQ(job({.kind = JobKind::kRewrite}), Code::kOk);
    EXPECT_FALSE(is_stored("top-secret") || is_stored("person"));
    EXPECT_EQ(job({.kind = JobKind::kVerify}), Code::kOk);
}

TEST_F(SimulatedBackups, AnErasureLeavesNoGapEvenIfTheArchiverChanges) {
    settings_.interval = seconds(10);
    begin();
    follow();
    fill(10);

    ASSERT_TRUE(run(admin::erase_range(&kv(), {}, shop(), "a", "b")).ok());
    put("b", "later");
    follow({.every = seconds(1'000)});

    EXPECT_EQ(status().gap_count, 0U);
    EXPECT_EQ(restored(), contents());
}

TEST_F(SimulatedBackups, AnErasureAndARestoreOutwaitAnArchiverThatHasJustStarted) {
    settings_.interval = seconds(10);
    begin();
    follow();
    for (const bool erases : {true, false}) {
        ASSERT_EQ(job({}), Code::kOk);
        fleet_->crash(asked(), sim::CrashKind::kPowerLoss);
        start_all();
        fill(10);

        ASSERT_TRUE(!erases || run(admin::erase_range(&kv(), {}, shop(), "a", "b")).ok());

        EXPECT_EQ(restored({.time_ms = mark()}), contents());
        EXPECT_EQ(status().gap_count, 0U);
    }
}

TEST_F(SimulatedBackups, ALostIndexSegmentOfANamedBackupDoesNotStopRetention) {
    begin();
    fill(100);
    ASSERT_EQ(job({.name = "old"}), Code::kOk);
    const Values saved = contents();
    follow({.every = seconds(10), .keep = seconds(10)});
    auto lost = store_.objects.extract(store_.objects.lower_bound("cuts/"));
    world_.run_for(seconds(60));
    const std::size_t count = store_.objects.size();

    world_.run_for(seconds(300));

    EXPECT_LT(store_.objects.size(), 2 * count);
    store_.objects.insert(std::move(lost));
    EXPECT_EQ(restored({.name = "old"}), saved);
}

TEST_F(SimulatedBackups, EachJobGoesOnWhenAllNodesLosePowerInAnyPhase) {
    begin(3, "key");
    for (Duration delay = milliseconds(50); delay < seconds(2); delay = delay * 3 / 2) {
        fill(60);
        const Values saved = contents();
        for (const JobKind kind : {JobKind::kCreate, JobKind::kRewrite, JobKind::kRestore}) {
            const bool restores = kind == JobKind::kRestore;
            const backup::BackupRequest request{
                .kind = kind, .keyspace = restores ? "shop" : "", .replaces = restores};
            ASSERT_TRUE(run(backups().begin(request)).ok());
            world_.run_for(delay);
            for (const auto& member : fleet_->members()) {
                fleet_->crash(*member, sim::CrashKind::kPowerLoss);
            }
            start_all();

            ASSERT_EQ(last_job().trouble.message(), "");
            EXPECT_EQ(contents() == saved, kind != JobKind::kRewrite);
            fill(2);
        }
    }
    EXPECT_EQ(job({.kind = JobKind::kVerify}), Code::kOk);
}

class SimulatedBackupsOfHashes : public SimulatedBackups {
protected:
    using HashWrite = kv::testing::HashWrite;

    void put_hash(Bytes key, HashWrite how = HashWrite::kWhole) {
        ASSERT_TRUE(run(kv::testing::put_hash(&kv(), shop(), std::move(key), large_, how)).ok());
    }
    // Null: the restore has failed.
    kv::KeyspaceHandle restore(backup::BackupRequest request = {}) {
        restored(std::move(request));
        world_.run_for(seconds(5));
        return kv().keyspaces().find("copy" + std::to_string(copy_count_));
    }
    bool has_hash(const kv::KeyspaceHandle& keyspace, Bytes key) {
        return *run(kv::testing::load_hash(&kv(), keyspace, std::move(key))) == large_;
    }
    std::set<Bytes> page_owners(const kv::KeyspaceHandle& keyspace) {
        std::set<Bytes> owners;
        const auto pages = run(kv::testing::load_pages(&kv(), keyspace));
        for (const auto& [key, node] : *pages) {
            owners.insert(mvcc::owner_of(key));
        }
        return owners;
    }

    const kv::testing::HashFields large_ = kv::testing::numbered_fields(300, "secret");
};

TEST_F(SimulatedBackupsOfHashes, ARestoreHasThePagesOfItsKeysAndCountsNone) {
    begin();
    put_hash("a-in-base");
    put_hash("b-deleted");
    put_hash("c-staged", HashWrite::kStaged);
    follow();
    put_hash("z-in-changes");
    write({.kind = mvcc::OperationKind::kDelete, .key = "b-deleted"});
    const std::uint64_t time_ms = mark();

    const kv::KeyspaceHandle whole = restore({.time_ms = time_ms});
    ASSERT_NE(whole, nullptr) << ended_.trouble.to_string();
    EXPECT_EQ(ended_.key_count, 2U);
    EXPECT_TRUE(has_hash(whole, "a-in-base") && has_hash(whole, "z-in-changes"));
    EXPECT_EQ(page_owners(whole), (std::set<Bytes>{"a-in-base", "z-in-changes"}));

    const kv::KeyspaceHandle part = restore({.time_ms = time_ms, .prefix = "z"});
    ASSERT_NE(part, nullptr) << ended_.trouble.to_string();
    EXPECT_TRUE(has_hash(part, "z-in-changes"));
    EXPECT_EQ(page_owners(part), std::set<Bytes>{"z-in-changes"});

    EXPECT_EQ(job({.kind = JobKind::kVerify}), Code::kOk);
    EXPECT_EQ(ended_.key_count, 2U + 2U + 1U);  // the two copies are backed up too
}

TEST_F(SimulatedBackupsOfHashes, AnErasureRemovesPagesFromTheShardAndFromEveryRestore) {
    begin();
    follow();
    put_hash("person:1");
    put_hash("person:2", HashWrite::kStaged);
    put_hash("z");
    const std::uint64_t before_ms = mark();

    const auto erased = run(admin::erase_range(&kv(), {}, shop(), "per", "pes"));

    ASSERT_TRUE(erased.ok()) << erased.status().to_string();
    EXPECT_EQ(erased->key_count, 1U);
    EXPECT_EQ(page_owners(shop()), std::set<Bytes>{"z"});
    ASSERT_TRUE(*run(backups().note_erasure("shop", "per", &erased->position)));
    put_hash("person:3");
    const kv::KeyspaceHandle before = restore({.time_ms = before_ms});
    ASSERT_NE(before, nullptr) << ended_.trouble.to_string();
    EXPECT_EQ(page_owners(before), std::set<Bytes>{"z"});

    EXPECT_EQ(job({.kind = JobKind::kRewrite}), Code::kOk);
    EXPECT_FALSE(is_stored("person:1") || is_stored("person:2"));
    const kv::KeyspaceHandle after = restore({.time_ms = mark()});
    ASSERT_NE(after, nullptr) << ended_.trouble.to_string();
    EXPECT_TRUE(has_hash(after, "person:3") && has_hash(after, "z"));
}

}  // namespace
}  // namespace kvstore::simulation
