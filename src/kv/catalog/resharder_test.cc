// Splits and merges on one node. The simulator's workloads `splits*` have clusters and faults.
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>

#include "base/fields.h"
#include "base/random.h"
#include "kv/catalog/split_keys.h"
#include "kv/planted_bugs.h"
#include "kv/shard/key_requests.h"
#include "kv/testing/three_shards_fixture.h"
#include "mvcc/internal_operations.h"
#include "mvcc/planted_bugs.h"
#include "replication/planted_bugs.h"
#include "storage/planted_bugs.h"

namespace kvstore::kv {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;
using testing::put_of;

// The keyspace begins with three shards, and was set to split afterwards.
class Resharding : public testing::ThreeShardsFixture {
protected:
    using Values = std::map<Bytes, Bytes>;

    Resharding() : ThreeShardsFixture(KeyspaceOptions()) {
        wait_for_shard_levels();
        set_splits(/*splits=*/true);
    }

    void set_splits(bool splits) {
        KeyspaceChange change;
        change.splits = splits;
        KVSTORE_ASSERT(run(kv_->catalog().change({}, "parts", change)).ok());
    }

    void use_new_keyspace(const std::string& name, Duration history = std::chrono::minutes(10)) {
        const KeyspaceOptions options{.history = history, .splits = true};
        keyspace_ = *run(kv_->catalog().create({}, name, options, std::vector<Bytes>()));
        wait_for_shard_levels();
        values_.clear();
    }
    void restart(bool loses_power) {
        const std::string name = std::exchange(keyspace_, nullptr)->info().name;
        if (loses_power) {
            crash();
            must_open();
        } else {
            reopen();
        }
        keyspace_ = kv_->keyspaces().find(name);
    }
    void pass(Duration span) {
        world_.run_until([] { return false; }, span);
    }

    // Splits at `key`, or merges there if a shard begins at it.
    static async::Task<void> change_bound(Kv* kv,
                                          KeyspaceHandle keyspace,
                                          Bytes key,
                                          std::optional<Status>* outcome) {
        Resharder& resharder = kv->catalog().resharder();
        const async::Deadline deadline = kv->deadline_after(seconds(20));
        auto change = keyspace->shard_of(key)->range_start() == key
                          ? resharder.merge_at(keyspace, key, deadline)
                          : resharder.split_at(keyspace, key, deadline);
        *outcome = co_await std::move(change);
    }
    void begin_change(ByteView key) {
        outcome_.reset();
        machine_.spawn(change_bound(kv_.get(), keyspace_, Bytes(key), &outcome_));
    }
    Status change(ByteView key) {
        begin_change(key);
        world_.run_until([this] { return outcome_.has_value(); }, seconds(30));
        return outcome_.value_or(Status(Code::kInternal, "no outcome"));
    }

    static Bytes key_of(std::uint64_t number) { return "key" + std::to_string(100 + number); }
    void fill(std::uint64_t count, std::size_t value_bytes = 10) {
        for (std::uint64_t number = 0; number < count; ++number) {
            put(key_of(number), values_[key_of(number)] = Bytes(value_bytes, 'v'));
        }
    }

    // Compares the keys with `values_`, and each replica's digest and counts with its rows.
    Status check_keys(const Position* at = nullptr) {
        Values found;
        for (mvcc::ScanRequest request;;) {
            KVSTORE_TRY(const mvcc::ScanPage page,
                        run(kv_->reads().scan({.at = at}, keyspace_, request)));
            for (const mvcc::ScanRow& row : page.rows) {
                found.emplace(row.key, row.value);
            }
            if (!page.has_more) {
                break;
            }
            request.from = page.next;
        }
        KVSTORE_TRY(const std::uint64_t count, run(kv_->reads().count_keys({}, keyspace_)));
        if (found != values_ || (at == nullptr && count != values_.size())) {
            return {Code::kInternal, "the keys differ from those that were written"};
        }
        for (const ShardHandle& shard : keyspace_->all_shards()) {
            auto* const group =
                dynamic_cast<replication::LocalGroup*>(host_->find_group(shard->id()));
            KVSTORE_TRY_OK(mvcc::Shard::verify(group->shard().view().get()));
        }
        return {};
    }

    // A position, and each key's changes after it. A delete is "-".
    using Resumption = std::pair<Position, Values>;

    // The changes from the position up to now. Adds each further position to `passed`.
    Result<Values> changes_since(const Position& position,
                                 std::vector<Resumption>* passed = nullptr) {
        KVSTORE_TRY(auto watch,
                    run(kv_->watches().open({}, keyspace_, {.position = position}, [] {})));
        KVSTORE_TRY(const Position goal, run(kv_->snapshots().take({}, keyspace_, {}, {})));
        on_core([&] { watch->add_mark(goal, 1); });
        std::vector<Resumption> all{{position, {}}};
        WatchBatch batch;
        Result<bool> taken = false;
        for (int idle = 0; taken.ok() && !batch.mark && idle < 1'000; idle += *taken ? 0 : 1) {
            batch.clear();
            pass(milliseconds(1));
            on_core([&] { taken = watch->take(batch); });
            for (const WatchEvent& event : batch.events) {
                for (auto& [from, changes] : all) {
                    changes[Bytes(event.key)] +=
                        event.kind == mvcc::Change::Kind::kPut ? event.record.value : "-";
                }
            }
            if (!taken.ok()) {
                break;
            }
            if (passed != nullptr && watch->position().text() != all.back().first.text()) {
                all.emplace_back(*Position::parse(watch->position().text()), Values());
            }
        }
        on_core([&] { watch.reset(); });
        KVSTORE_TRY_OK(taken.status());
        if (passed != nullptr) {
            passed->assign(all.begin() + 1, all.end());
        }
        return all.front().second;
    }

    // Requires: check_random_changes() has run.
    void check_every_position() {
        std::vector<Resumption> passed;
        ASSERT_EQ(*changes_since(watched_.front().first, &passed), watched_.front().second);
        EXPECT_GT(passed.size(), 100U);
        for (const auto& [position, changes] : passed) {
            const Result<Values> resumed = changes_since(position);
            ASSERT_TRUE(resumed.ok()) << position.text() << ": " << resumed.status().to_string();
            ASSERT_EQ(*resumed, changes) << position.text();
        }
    }

    Status write_one(Random& random) {
        const Bytes key = key_of(random.below(40));
        const Bytes value = std::to_string(random.below(1'000)) + ",";
        mvcc::Operation operation = put_of(key, value);
        if (values_.contains(key) && random.chance(1, 4)) {
            operation = testing::operation_of(mvcc::OperationKind::kDelete, key);
            values_.erase(key);
        } else {
            operation.expiry_mode =
                random.chance(1, 3) ? mvcc::ExpiryMode::kAt : mvcc::ExpiryMode::kClear;
            operation.expires_at_ms = now_ms() + 3'600'000;
            values_[key] = value;
        }
        for (auto& [position, changes] : watched_) {
            changes[key] += values_.contains(key) ? value : "-";
        }
        KVSTORE_TRY(const CommandOutcome outcome, execute(operation));
        return outcome.revision > std::exchange(revisions_[key], outcome.revision)
                   ? Status()
                   : Status(Code::kInternal, "the revision of a key fell");
    }

    // Writes during splits and merges. Then reads the present, each snapshot, and a watch from each.
    Status check_random_changes(std::uint64_t seed) {
        use_new_keyspace("random" + std::to_string(seed));
        Random random(seed);
        watched_.clear();
        revisions_.clear();
        std::vector<Values> states;
        for (int round = 0; round < 10; ++round) {
            KVSTORE_TRY(const Position position, run(kv_->snapshots().take({}, keyspace_, {}, {})));
            watched_.emplace_back(position, Values());
            states.push_back(values_);
            const std::vector<ShardHandle>& shards = keyspace_->shards();
            begin_change(shards.size() > 2 ? Bytes(shards[random.between(1, 2)]->range_start())
                                           : key_of(random.between(1, 39)));
            Status written;
            while (!outcome_ && written.ok()) {
                written = write_one(random);
            }
            world_.run_until([this] { return outcome_.has_value(); }, seconds(30));
            KVSTORE_TRY_OK(written);
            KVSTORE_TRY_OK(outcome_.value_or(Status()));
            KVSTORE_TRY_OK(check_keys());
            if (random.chance(1, 4)) {
                restart(random.chance(1, 2));
            }
        }
        for (std::size_t at = 0; at < states.size(); ++at) {
            values_ = states[at];
            KVSTORE_TRY_OK(check_keys(&watched_[at].first));
            KVSTORE_TRY(const Values changes, changes_since(watched_[at].first));
            KVSTORE_TRY_OK(changes == watched_[at].second
                               ? Status()
                               : Status(Code::kInternal, "a watch got other changes"));
        }
        return {};
    }

    // How often a request with one id is done, if it is sent again after a split and a merge.
    Bytes count_repeats() {
        const CallContext context{.request = {.high = now_ms() << 16U, .low = 1}};
        const mvcc::Operation increment{
            .kind = mvcc::OperationKind::kIncrement, .key = "k", .delta = 1};
        for (const ByteView bound : {"j", "j", "h"}) {
            EXPECT_TRUE(execute(increment, context).ok());
            EXPECT_TRUE(change(bound).ok());
        }
        EXPECT_TRUE(execute(increment, context).ok());
        return value("k").value_or("");
    }

    // Ties keys on both sides of later bounds to a lease. Returns: how many leases are then listed.
    std::size_t split_lease() {
        lease_ = *run(kv_->leases().grant({}, keyspace_, 20'000));
        for (const ByteView key : {"a", "c", "i", "k", "z"}) {
            mvcc::Operation operation = put_of(key, "leased");
            operation.lease = lease_;
            EXPECT_TRUE(execute(operation).ok());
        }
        for (const ByteView bound : {"b", "j", "x"}) {
            EXPECT_TRUE(change(bound).ok());
        }
        return run(kv_->leases().list({}, keyspace_, 0))->size();
    }

    // Returns: whether the merged shard begins at the revision of its upper parent, which was ahead.
    bool merge_keeps_revision() {
        const Revision written = execute(put_of("k", "v"))->revision;
        EXPECT_TRUE(change("h").ok());
        return keyspace_->shard_of("k")->group().revision() == written;
    }

    // As a node does that has not learned of the split.
    Code read_from_closed_parent() {
        const ShardHandle parent = keyspace_->shard_of("k");
        EXPECT_TRUE(change("j").ok());
        put("k", "new");
        const CallContext context;
        Bytes key = "k";
        return run(kv_->shard_client().read(context, parent, GetKey{.key = key})).status().code();
    }

    Status split_over_prepared_part() {
        prepare(1, "k");
        commit(1, "a");
        return change("j");
    }

    Result<CommandOutcome> propose_to(ShardId id, const mvcc::Operation& operation) {
        const mvcc::Command command{.operations = {operation}};
        return run(await_own(kv_.get(), id, &command));
    }

    static async::Task<Status> propose_both(Kv* kv,
                                            ShardId id,
                                            mvcc::Operation first,
                                            mvcc::Operation second) {
        auto& proposer = kv->transactions().proposer();
        const async::Deadline never = async::Deadline::never();
        const Pending earlier = proposer.propose_own(id, {.operations = {first}}, never);
        const Pending later = proposer.propose_own(id, {.operations = {second}}, never);
        KVSTORE_CO_TRY_OK((co_await earlier->done()).status());
        co_return (co_await later->done()).status();
    }

    // Announces a split of an empty shard, or a merge if `bound` is empty. Returns: its close.
    mvcc::Operation announce(ByteView key, ByteView bound) {
        static const Bytes kNoSums = encode_fields(mvcc::RecordSums());
        const auto announced =
            propose_to(shard(key), {.kind = mvcc::OperationKind::kAnnounceSplit, .key = bound});
        return {.kind = mvcc::OperationKind::kClose,
                .argument = kNoSums,
                .delta = announced->operations.at(0).number};
    }

    // The write enters the log before the close is applied.
    Code write_behind_close() {
        const mvcc::Operation closing = announce("k", "j");
        return run(propose_both(kv_.get(), shard("k"), closing, put_of("k", "v"))).code();
    }

    // A leader has measured the empty shard, and its close comes after the next announcement.
    Status close_with_old_sums() {
        const mvcc::Operation closing = announce("k", "j");
        put("k", values_["k"] = "v");
        announce("k", "j");
        EXPECT_TRUE(propose_to(shard("k"), closing).ok());
        pass(seconds(10));
        return check_keys();
    }

    // Returns: the value that the transaction writes in its other shard.
    std::optional<Bytes> retire_deciding_shard() {
        prepare(1, "k");
        commit(1, "a");
        EXPECT_TRUE(change("b").ok());
        const async::Deadline deadline = kv_->deadline_after(seconds(60));
        EXPECT_EQ(run(kv_->catalog().resharder().retire_parents(keyspace_, deadline)).to_string(),
                  "ok");
        pass(seconds(10));
        return value("k");
    }

    // Only the lower shard of a merge is closed. Returns: the outcome of a later write to it.
    Status close_half_of_merge() {
        EXPECT_TRUE(propose_to(shard("a"), announce("a", "")).ok());
        pass(seconds(10));
        return execute(put_of("a", "v")).status();
    }

    // Returns: whether the upper child's files still hold the lower one's rows after an erasure.
    bool sibling_keeps_rows() {
        put("i", "erased");
        EXPECT_TRUE(change("j").ok());
        auto* const upper = dynamic_cast<replication::LocalGroup*>(host_->find_group(shard("k")));
        storage::Engine& engine = upper->shard().engine();
        EXPECT_TRUE(engine.statistics().has_foreign_rows);
        EXPECT_TRUE(run(engine.scrub()).ok());
        return engine.statistics().has_foreign_rows;
    }

    // Returns: what a restart leaves of a key that a child has overwritten.
    std::optional<Bytes> restart_child() {
        put("k", "old");
        EXPECT_TRUE(change("j").ok());
        put("k", "new");
        restart(/*loses_power=*/false);
        pass(seconds(2));
        return value("k");
    }

    // Each power loss comes later than the one before, until two changes were faster.
    Status lose_power_during_changes() {
        use_new_keyspace("crashing", Duration());
        fill(20);
        std::size_t interrupted = 0;
        std::size_t done_count = 0;
        for (int us = 0; done_count < 2 && us < 1'000'000; us += 500) {
            const std::size_t before = keyspace_->shards().size();
            begin_change(key_of(10));
            pass(std::chrono::microseconds(us));
            interrupted += keyspace_->has_closing_shard() ? 1U : 0U;
            const bool was_done = outcome_.has_value();
            done_count += was_done ? 1U : 0U;
            keyspace_ = nullptr;
            crash();
            KVSTORE_TRY_OK(open());
            keyspace_ = kv_->keyspaces().find("crashing");
            pass(seconds(7));
            const std::string when = "after " + std::to_string(us) + " us";
            if (keyspace_->has_closing_shard() ||
                (was_done && keyspace_->shards().size() == before)) {
                return {Code::kInternal, "not finished " + when};
            }
            KVSTORE_TRY_OK(check_keys().with_context(when));
            fill(20, static_cast<std::size_t>(us / 1'000));
        }
        EXPECT_EQ(done_count, 2U);
        EXPECT_GT(interrupted, 2U);
        return {};
    }

    Values values_;
    LeaseId lease_ = 0;
    std::optional<Status> outcome_;

private:
    std::vector<Resumption> watched_;
    std::map<Bytes, Revision> revisions_;
};

TEST_F(Resharding, KeysSnapshotsAndWatchesSurviveRandomSplitsAndMerges) {
    for (std::uint64_t seed = 1; seed <= 4; ++seed) {
        ASSERT_EQ(check_random_changes(seed).to_string(), "ok") << seed;
    }
}

TEST_F(Resharding, AWatchResumesFromEveryPositionThatItPassed) {
    ASSERT_EQ(check_random_changes(5).to_string(), "ok");
    check_every_position();
}

TEST_F(Resharding, AChildKeepsItsOwnWritesOverARestart) {
    EXPECT_EQ(restart_child(), "new");
}

TEST_F(Resharding, AnErasureWaitsUntilTheSiblingHasTrimmedItsFiles) {
    EXPECT_FALSE(sibling_keeps_rows());
}

TEST_F(Resharding, APowerLossAtAnyMomentLosesNoKeyAndTheChangeIsFinished) {
    EXPECT_EQ(lose_power_during_changes().to_string(), "ok");
}

// A drop closes the shards first, and may be slow to remove the keyspace's record.
TEST_F(Resharding, ACallThatMeetsADropIsNotToldOfASplit) {
    use_new_keyspace("dropped");
    ASSERT_TRUE(execute(mvcc::set_history("", mvcc::kClosingHistoryMs)).ok());
    const MonotonicTime began = world_.now();

    EXPECT_EQ(execute(put_of("k", "v")).status().code(), Code::kNotFound);
    EXPECT_EQ(get("k").status().code(), Code::kNotFound);
    EXPECT_LT(world_.now() - began, seconds(1));
}

TEST_F(Resharding, AClosedParentTakesNoWrite) {
    EXPECT_EQ(write_behind_close(), Code::kMoved);
}

TEST_F(Resharding, ACloseForAnEarlierAnnouncementIsRefused) {
    EXPECT_EQ(close_with_old_sums().to_string(), "ok");
}

TEST_F(Resharding, AParentStaysUntilItsDecisionsAreSettled) {
    EXPECT_EQ(retire_deciding_shard(), "1");
}

TEST_F(Resharding, AClosedShardGetsAChildWithoutItsPartner) {
    EXPECT_EQ(close_half_of_merge().to_string(), "ok");
}

TEST_F(Resharding, AMergedShardContinuesTheHigherRevision) {
    EXPECT_TRUE(merge_keeps_revision());
}

TEST_F(Resharding, AClosedParentAnswersNoReadOfThePresent) {
    EXPECT_EQ(read_from_closed_parent(), Code::kMoved);
}

TEST_F(Resharding, ARequestIdIsKnownToTheChildren) {
    EXPECT_EQ(count_repeats(), "1");
}

TEST_F(Resharding, ALeaseKeepsOneHomeAndEndsAllItsKeys) {
    EXPECT_EQ(split_lease(), 1U);
    ASSERT_TRUE(change("h").ok());
    pass(seconds(15));
    EXPECT_EQ(*run(kv_->leases().keep({}, keyspace_, {lease_})),
              std::vector<std::uint64_t>{20'000});
    pass(seconds(15));
    EXPECT_EQ(keys({}), "a c i k z");

    pass(seconds(10));

    EXPECT_EQ(keys({}), "");
}

TEST_F(Resharding, ACommittedPartIsSettledBeforeItsShardCloses) {
    ASSERT_TRUE(split_over_prepared_part().ok());

    EXPECT_EQ(value("k"), "1");
}

TEST_F(Resharding, ASplitOutlastsTransactionsThatOverlap) {
    prepare(1, "k");
    begin_change("j");
    // Those that come between two attempts to close are prepared, and hold their keys for a second.
    for (std::uint64_t number = 2; number < 50; ++number) {
        const Bytes key = key_of(number);
        const mvcc::Command command{
            .operations = {put_of(key, "v")},
            .control = mvcc::Control{.step = mvcc::Step::kPrepare,
                                     .id = id_of(number),
                                     .deciding = shard("a"),
                                     .timeout_ms = mvcc::Ledger::kTimeoutMs}};
        static_cast<void>(run(await_own(kv_.get(), shard(key), &command)));
        world_.run_for(std::chrono::milliseconds(20));
    }

    world_.run_until([this] { return outcome_.has_value(); }, seconds(30));

    EXPECT_TRUE(outcome_.value_or(Status(Code::kInternal, "no outcome")).ok());
}

TEST_F(Resharding, ALargeShardSplitsAndSmallIdleOnesMergeAgain) {
    options_.sizing = {
        .split_bytes = 100'000, .merge_idle_time = seconds(20), .parent_lifetime = seconds(1)};
    restart(/*loses_power=*/false);
    use_new_keyspace("growing", Duration());
    fill(300, 1'000);
    pass(seconds(60));
    const std::uint64_t layout = keyspace_->layout();
    EXPECT_THAT(keyspace_->shards().size(), ::testing::AllOf(::testing::Ge(4U), ::testing::Le(8U)));
    pass(seconds(60));
    EXPECT_EQ(keyspace_->layout(), layout) << "it splits and merges in turn";
    EXPECT_EQ(check_keys().to_string(), "ok");

    fill(300, 1);
    ASSERT_TRUE(run(host_->persist_all()).ok());
    pass(seconds(200));

    EXPECT_LT(keyspace_->shards().size(), 4U);
    EXPECT_TRUE(keyspace_->closed_shards().empty());
    EXPECT_EQ(check_keys().to_string(), "ok");
}

TEST_F(Resharding, ABurstBelowTheLimitIsNotSplitForItsHistory) {
    options_.sizing = {.split_bytes = 4U << 20U};
    restart(/*loses_power=*/false);
    use_new_keyspace("burst");

    fill(30, 100'000);
    ASSERT_TRUE(run(host_->persist_all()).ok());
    pass(seconds(20));

    EXPECT_EQ(keyspace_->shards().size(), 1U);
}

TEST_F(Resharding, AClosedParentGivesUpItsMemory) {
    use_new_keyspace("resident");
    fill(800, 10'000);
    const ShardId parent = keyspace_->shards().front()->id();

    ASSERT_TRUE(change(key_of(400)).ok());
    pass(seconds(10));

    auto* const group = dynamic_cast<replication::LocalGroup*>(host_->find_group(parent));
    mvcc::Record record;
    on_core(
        [&] { EXPECT_EQ(group->shard().find(key_of(7), 0, &record), storage::Lookup::kMustWait); });
    EXPECT_EQ(check_keys().to_string(), "ok");
}

TEST_F(Resharding, OneLargeKeyIsNotSplitAndTheRecordSaysWhy) {
    options_.sizing = {.split_bytes = 100'000};
    restart(/*loses_power=*/false);
    use_new_keyspace("large");
    put("a", "small");
    put("b", Bytes(300'000, 'v'));

    pass(seconds(10));

    ASSERT_EQ(keyspace_->shards().size(), 1U);
    EXPECT_THAT(keyspace_->shards().front()->resharding().refusal, HasSubstr("one key"));
}

TEST_F(Resharding, TheOldestParentsGoEarlyWhenTheyTakeTooMuchSpace) {
    options_.sizing = {.parent_lifetime = seconds(1), .parent_bytes_max = 100'000};
    restart(/*loses_power=*/false);
    use_new_keyspace("large");
    fill(100, 1'000);
    ASSERT_TRUE(change(key_of(95)).ok());
    pass(seconds(10));
    ASSERT_TRUE(change(key_of(97)).ok());

    pass(seconds(10));

    ASSERT_EQ(keyspace_->closed_shards().size(), 1U);
    EXPECT_EQ(keyspace_->closed_shards().front()->range_start(), key_of(95));
}

TEST_F(Resharding, ASplitWaitsForADeleteOfAllKeys) {
    use_new_keyspace("cleared");
    fill(100);
    ASSERT_TRUE(run(kv_->writes().delete_range({}, keyspace_, {}, {})).ok());

    EXPECT_EQ(change("m").to_string(), "ok");
}

TEST_F(Resharding, CachesAndTheMemoryEngineDoNotSplit) {
    KeyspaceChange change;
    change.cache_bytes_max = 1'000'000;
    EXPECT_THAT(run(kv_->catalog().change({}, "parts", change)).status().message(),
                HasSubstr("cache mode"));
    change = {};
    change.splits = true;
    EXPECT_THAT(run(kv_->catalog().change({}, "default", change)).status().message(),
                HasSubstr("engine lsm"));
}

TEST_F(Resharding, RefusesWrongKeysAndKeyspacesThatDoNotSplit) {
    Resharder& resharder = kv_->catalog().resharder();
    const async::Deadline never = async::Deadline::never();

    EXPECT_EQ(run(resharder.split_at(keyspace_, "h", never)).code(), Code::kAlreadyExists);
    EXPECT_EQ(run(resharder.split_at(keyspace_, "", never)).code(), Code::kInvalidArgument);
    EXPECT_EQ(run(resharder.split_at(keyspace_, Bytes(mvcc::kPagePrefix) + "k", never)).code(),
              Code::kInvalidArgument);
    EXPECT_THAT(run(resharder.merge_at(keyspace_, "i", never)).message(),
                HasSubstr("no shard begins"));
    EXPECT_THAT(run(resharder.split_at(kv_->keyspaces().default_keyspace(), "k", never)).message(),
                HasSubstr("engine lsm"));
    set_splits(/*splits=*/false);
    EXPECT_THAT(run(resharder.split_at(keyspace_, "k", never)).message(),
                HasSubstr("--split auto"));
}

TEST_F(Resharding, TurningSplitsOffCancelsARequest) {
    const async::Deadline soon = kv_->deadline_after(milliseconds(5));
    ASSERT_FALSE(run(kv_->catalog().resharder().split_at(keyspace_, "j", soon)).ok());
    set_splits(/*splits=*/false);
    ASSERT_EQ(keyspace_->shard_of("j")->resharding().request, cluster::ReshardRequest::kSplit);
    pass(seconds(2));

    set_splits(/*splits=*/true);
    pass(seconds(10));

    EXPECT_EQ(keyspace_->shards().size(), 3U);
}

#if defined(KVSTORE_PLANTED_BUGS)
TEST_F(Resharding, PlantedBugsAreCaught) {
    std::uint64_t seed = 0;
    for (const PlantedBug bug : {bugs::kSplitLinksWithoutFlush,
                                 bugs::kSplitCursorIgnoresBounds,
                                 bugs::kSplitSumsSkipWrites,
                                 bugs::kSplitWatchSkipsParent,
                                 bugs::kSplitPublishesEarly,
                                 bugs::kMergeWatchEntersEarly,
                                 bugs::kSplitRetiresEarly}) {
        const ScopedPlantedBug planted(bug);
        bool is_caught = false;
        for (int tries = 0; tries < 5 && !is_caught; ++tries) {
            is_caught = !check_random_changes(++seed).ok();
        }
        EXPECT_TRUE(is_caught) << bug.name();
    }
}

TEST_F(Resharding, AMergeThatTakesOneRevisionIsCaught) {
    const ScopedPlantedBug planted(bugs::kMergeTakesOneRevision);
    EXPECT_FALSE(merge_keeps_revision());
}

TEST_F(Resharding, ACloseOverAPreparedPartIsCaught) {
    const ScopedPlantedBug planted(bugs::kSplitClosesOverPart);

    ASSERT_TRUE(split_over_prepared_part().ok());
    pass(seconds(10));

    EXPECT_NE(value("k"), "1") << "half of the transaction is lost";
}

TEST_F(Resharding, AParentThatServesReadsIsCaught) {
    const ScopedPlantedBug planted(bugs::kSplitParentServesReads);
    EXPECT_EQ(read_from_closed_parent(), Code::kOk);
}

TEST_F(Resharding, AParentThatTakesWritesIsCaught) {
    const ScopedPlantedBug planted(bugs::kSplitParentTakesWrites);
    EXPECT_EQ(write_behind_close(), Code::kOk);
}

TEST_F(Resharding, ACloseWithOldSumsIsCaught) {
    const ScopedPlantedBug planted(bugs::kSplitClosesWithOldSums);
    EXPECT_FALSE(close_with_old_sums().ok());
}

TEST_F(Resharding, ARemovedDecisionIsCaught) {
    const ScopedPlantedBug planted(bugs::kSplitRetiresUnsettled);
    EXPECT_NE(retire_deciding_shard(), "1");
}

TEST_F(Resharding, AClosedShardWithoutAChildIsCaught) {
    const ScopedPlantedBug planted(bugs::kMergeWaitsForPartner);
    EXPECT_FALSE(close_half_of_merge().ok());
}

TEST_F(Resharding, AShardFileBeforeTheLinksIsCaught) {
    const ScopedPlantedBug planted(bugs::kSplitRecordsBeforeLinks);
    EXPECT_FALSE(lose_power_during_changes().ok());
}

TEST_F(Resharding, LinkingAtEachStartIsCaught) {
    const ScopedPlantedBug planted(bugs::kSplitLinksAtEachStart);
    EXPECT_EQ(restart_child(), "old");
}

TEST_F(Resharding, AnErasureThatSkipsTheSiblingIsCaught) {
    const ScopedPlantedBug planted(bugs::kSplitErasureSkipsSibling);
    EXPECT_TRUE(sibling_keeps_rows());
}

TEST_F(Resharding, ChildrenWithoutRequestIdsAreCaught) {
    const ScopedPlantedBug planted(bugs::kSplitDropsRequests);
    EXPECT_NE(count_repeats(), "1");
}

TEST_F(Resharding, ALeaseWithTwoHomesIsCaught) {
    const ScopedPlantedBug planted(bugs::kSplitLeaseHasTwoHomes);
    EXPECT_NE(split_lease(), 1U);
}
#endif

std::vector<RequestKeys> writes_to(std::uint64_t first, std::uint64_t count) {
    std::vector<RequestKeys> commands;
    commands.reserve(400);
    for (std::uint64_t at = 0; at < 400; ++at) {
        commands.push_back({std::to_string(first + (at % count))});
    }
    return commands;
}

TEST(KeyForLoad, DividesSteadyWritesAndNamesTheReasonForOthers) {
    const std::vector<RequestKeys> pairs(400, {"1000", "1199"});

    EXPECT_EQ(*choose_key_for_load(writes_to(1'000, 200), writes_to(1'000, 200)), "11");
    EXPECT_THAT(choose_key_for_load(writes_to(1'000, 1), writes_to(1'000, 1)).status().message(),
                HasSubstr("one key"));
    EXPECT_THAT(
        choose_key_for_load(writes_to(1'000, 400), writes_to(1'400, 400)).status().message(),
        HasSubstr("rising"));
    EXPECT_THAT(choose_key_for_load(writes_to(1'000, 200), pairs).status().message(),
                HasSubstr("many commands"));
}

}  // namespace
}  // namespace kvstore::kv
