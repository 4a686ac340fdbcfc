#include "services/point_in_time.h"

#include <map>
#include <memory>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/random.h"
#include "base/time_text.h"
#include "kv/programs/past_collection.h"
#include "kv/testing/hashes.h"
#include "kv/testing/three_shards_fixture.h"

namespace kvstore::services {
namespace {

using std::chrono_literals::operator""h;
using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;
using Contents = std::map<Bytes, Bytes>;

class KvPast : public kv::testing::KvFixture {
protected:
    KvPast() {
        options_.level = kNewestLevel;
        options_.limits.scan_rows_max = 3;
        must_open();
        access_ = std::make_unique<access::Access>(*kv_);
        std::vector<Bytes> split_at{"h", "p"};
        keyspace_ =
            *run(kv_->catalog().create({}, "past", memory_options(30s), std::move(split_at)));
    }

    PointInTime past() { return {*access_, {}, keyspace_}; }
    std::uint64_t pass_time() {
        world_.run_for(5ms);
        const std::uint64_t time = now_ms();
        world_.run_for(5ms);
        return time;
    }
    // Until new shards keep their history in files, and cleared keys are swept.
    void let_settle() { world_.run_for(6s); }
    Status look_at(std::uint64_t time) {
        return run(past().find_read_point("", "", time)).status();
    }

    Contents contents_at(std::uint64_t time, mvcc::ScanRequest range = {}) {
        const kv::ReadPoint moment = *run(past().find_read_point("", "", time));
        Contents contents;
        for (bool has_more = true; has_more;) {
            const mvcc::ScanPage page = *run(past().scan(&moment, range));
            for (const mvcc::ScanRow& row : page.rows) {
                EXPECT_TRUE(contents.emplace(row.key, row.value).second);
            }
            has_more = page.has_more;
            (range.reverse ? range.to : range.from) = page.next;
        }
        EXPECT_EQ(run(past().scan(&moment, {.count_only = true}))->count, contents.size());
        return contents;
    }

    // Returns: how many keys it wrote.
    std::uint64_t undo(const UndoOrder& order, Duration pause = {}) {
        PastCursor cursor = *run(past().begin_undo(order));
        for (std::uint64_t count = 0;; world_.run_for(pause)) {
            const UndoStep step = *run(past().undo(order, &cursor));
            count += step.back_count + step.removed_count;
            if (!step.next) {
                return count;
            }
            cursor.next = *step.next;
            cursor = *PastCursor::parse(cursor.text());
        }
    }

    void put_for(ByteView key, std::uint64_t ms, kv::LeaseId lease = 0) {
        mvcc::Operation operation = kv::testing::put_of(key, "1");
        operation.expiry_mode = ms != 0 ? mvcc::ExpiryMode::kAfter : mvcc::ExpiryMode::kClear;
        operation.expires_at_ms = ms;
        operation.lease = lease;
        done(operation);
    }
    void delete_all() { ASSERT_TRUE(run(kv_->writes().delete_range({}, keyspace_, "", "")).ok()); }

    std::unique_ptr<access::Access> access_;
};

// Keeps every state of the keyspace.
class KvPastModel : public KvPast, public ::testing::WithParamInterface<unsigned> {
protected:
    static constexpr std::size_t kWriteCount = 40;

    KvPastModel() {
        let_settle();
        for (Contents contents; states_.size() < kWriteCount;) {
            if (!states_.empty()) {
                write_something(contents);
            }
            times_.push_back(pass_time());
            states_.push_back(contents);
        }
    }

    Bytes any_key() { return {static_cast<char>('a' + random_.below(26))}; }
    void write_something(Contents& contents) {
        const Bytes key = any_key();
        const Bytes other = any_key();
        const Bytes value = std::to_string(states_.size());
        const std::uint64_t choice = random_.below(20);
        if (choice == 0) {
            delete_all();
            contents.clear();
        } else if (choice < 7) {
            erase(key);
            contents.erase(key);
        } else {
            const mvcc::Command both{
                .operations = {kv::testing::put_of(key, value), kv::testing::put_of(other, value)}};
            ASSERT_TRUE(execute(both).ok());
            contents[key] = contents[other] = value;
        }
    }
    // Empty: absent.
    [[nodiscard]] Bytes value_in(std::size_t state, const Bytes& key) const {
        return states_[state].contains(key) ? states_[state].at(key) : "";
    }

    Random random_{GetParam()};
    std::vector<std::uint64_t> times_;
    std::vector<Contents> states_;
};
INSTANTIATE_TEST_SUITE_P(Seeds, KvPastModel, ::testing::Range(1U, 9U));

TEST_P(KvPastModel, EveryTimeShowsItsState) {
    for (std::size_t i = 0; i < kWriteCount; ++i) {
        EXPECT_EQ(contents_at(times_[i], {.reverse = i % 2 == 1}), states_[i]) << i;
        const Bytes key = any_key();
        EXPECT_EQ(run(past().get(key, times_[i]))->value_or(kv::OwnedRecord()).value,
                  value_in(i, key));
    }
}

TEST_P(KvPastModel, AnUndoWithoutAnEndOnlyAddsMissingKeys) {
    const std::size_t to = random_.below(kWriteCount / 2);
    Contents expected = states_.back();
    expected.insert(states_[to].begin(), states_[to].end());

    undo({.prefix = "", .to_ms = times_[to]});

    EXPECT_EQ(contents_at(pass_time()), expected);
}

TEST_P(KvPastModel, AnUndoLeavesEveryKeyThatChangedAfterItsEnd) {
    const std::size_t to = random_.below(kWriteCount / 2);
    const std::size_t until = (kWriteCount / 2) + random_.below(kWriteCount / 2);
    Contents expected;
    for (Bytes key = "a"; key <= "z"; ++key[0]) {
        std::size_t source = to;
        for (std::size_t i = until; i < kWriteCount; ++i) {
            source = value_in(i, key) != value_in(until, key) ? kWriteCount - 1 : source;
        }
        if (states_[source].contains(key)) {
            expected[key] = value_in(source, key);
        }
    }
    UndoOrder order{
        .prefix = "", .to_ms = times_[to], .until_ms = times_[until], .is_dry_run = true};

    let_settle();
    const std::uint64_t announced = undo(order);
    order.is_dry_run = false;

    EXPECT_EQ(undo(order), announced);
    EXPECT_EQ(contents_at(pass_time()), expected);
    delete_all();
    let_settle();
    EXPECT_EQ(undo(order), 0U);
}

TEST_F(KvPast, AKeyIsAbsentFromItsEndOn) {
    put_for("a", 33);
    const std::uint64_t end = (*get("a"))->record.expires_at_ms;
    world_.run_for(2s);

    EXPECT_EQ(contents_at(end - 1).size(), 1U);
    EXPECT_EQ(contents_at(end).size(), 0U);
}

TEST_F(KvPast, AnUndoKeepsEndsAndLivingLeases) {
    const kv::LeaseId living = *run(kv_->leases().grant({}, keyspace_, 60'000));
    put_for("brief", 2000);
    put_for("long", 60'000);
    put_for("tied", 0, living);
    put_for("untied", 0, *run(kv_->leases().grant({}, keyspace_, 2000)));
    const std::uint64_t end = (*get("long"))->record.expires_at_ms;
    const std::uint64_t before = pass_time();
    delete_all();
    world_.run_for(4s);

    EXPECT_EQ(undo({.prefix = "", .to_ms = before}), 2U);

    EXPECT_EQ((*get("long"))->record.expires_at_ms, end);
    EXPECT_EQ((*get("tied"))->record.lease, living);
}

// The parameter: whether the history is in files already, or still in the tables.
class KvPastEnds : public KvPast, public ::testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(InFiles, KvPastEnds, ::testing::Bool());

TEST_P(KvPastEnds, AnUndoBringsBackKeysThatExpiredAndLeavesThoseThatWereDeleted) {
    if (GetParam()) {
        let_settle();
    }
    for (const char* key : {"deleted", "expired", "renamed", "tied", "tied-deleted"}) {
        put(key, "good");
    }
    const std::uint64_t before = pass_time();
    const kv::LeaseId lease = *run(kv_->leases().grant({}, keyspace_, 3000));
    for (const char* key : {"deleted", "expired", "renamed"}) {
        put_for(key, 3000);
    }
    put_for("tied", 0, lease);
    put_for("tied-deleted", 0, lease);
    const std::uint64_t after = pass_time();
    erase("deleted");
    erase("tied-deleted");
    done({.kind = mvcc::OperationKind::kMove, .key = "renamed", .argument = "renamed2"});
    let_settle();

    undo({.prefix = "", .to_ms = before, .until_ms = after});

    EXPECT_EQ(contents_at(pass_time()), (Contents{{"expired", "good"}, {"tied", "good"}}));
}

TEST_F(KvPast, AnUndoLeavesAKeyWithATtlThatWasFlushedAfterItsEnd) {
    let_settle();
    put("a", "good");
    const std::uint64_t before = pass_time();
    put_for("a", 3000);
    const std::uint64_t after = pass_time();
    delete_all();
    let_settle();

    EXPECT_EQ(undo({.prefix = "", .to_ms = before, .until_ms = after}), 0U);
}

TEST_F(KvPast, HistoryReachesBackToTheLastCompactedChangeAlsoAfterARestart) {
    let_settle();
    put("a", "1");
    const std::uint64_t lost = pass_time();
    put("a", "2");
    const std::uint64_t written = (*get("a"))->record.version.milliseconds();
    world_.run_for(45s);
    keyspace_ = nullptr;
    reopen();
    access_ = std::make_unique<access::Access>(*kv_);
    keyspace_ = kv_->keyspaces().find("past");
    erase("a");

    EXPECT_EQ(contents_at(written), (Contents{{"a", "2"}}));
    EXPECT_THAT(look_at(lost).to_string(), ::testing::HasSubstr("back to " + format_time(written)));
}

TEST_F(KvPast, ATimeWithoutHistoryIsRefusedAlsoWhenHistoryIsOnAgain) {
    keyspace_ = create("bare", 0s);
    let_settle();
    put("a", "1");
    const std::uint64_t lost = pass_time();
    put("a", "2");
    kv::KeyspaceChange change;
    change.history = 1h;
    ASSERT_TRUE(run(kv_->catalog().change({}, "bare", change)).ok());
    const std::uint64_t kept = pass_time();
    erase("a");

    EXPECT_EQ(look_at(lost).code(), Code::kCompacted);
    EXPECT_EQ(contents_at(kept), (Contents{{"a", "2"}}));
}

TEST_F(KvPast, HistoryWaitsForASlowUndoAndThenGoes) {
    for (const char* key : {"a", "b", "c", "d", "z"}) {
        put(key, "1");
    }
    const std::uint64_t before = pass_time();
    delete_all();

    EXPECT_EQ(undo({.prefix = "", .to_ms = before}, 60s), 5U);

    world_.run_for(320s);
    EXPECT_EQ(look_at(before).code(), Code::kCompacted);
}

class KvAcross : public kv::testing::ThreeShardsFixture {
protected:
    std::uint64_t pass_time() {
        world_.run_for(5ms);
        const std::uint64_t time = now_ms();
        world_.run_for(5ms);
        return time;
    }
    // As "a=1 z=1 ", read in pages of one row.
    std::string shown_at(std::uint64_t time, mvcc::ScanRequest range = {}) {
        access::Access access(*kv_);
        PointInTime past(access, {}, keyspace_);
        const kv::ReadPoint moment = *run(past.find_read_point(range.from, range.to, time));
        range.limit = 1;
        for (std::string text;;) {
            const mvcc::ScanPage page = *run(past.scan(&moment, range));
            text += page.rows.empty() ? "" : page.rows[0].key + "=" + page.rows[0].value + " ";
            if (!page.has_more) {
                return text;
            }
            (range.reverse ? range.to : range.from) = page.next;
        }
    }
};

TEST_F(KvAcross, AReadByTimeShowsATransactionWholeFromItsCommitOn) {
    put("y", "old");
    prepare(1, "z");
    prepare(1, "i");
    const std::uint64_t undecided = pass_time();
    commit(1, "a");
    const std::uint64_t unsettled = pass_time();
    put("y", "later");
    settle(1, "z");  // and "i" is left to the recovery

    EXPECT_EQ(shown_at(undecided), "y=old ");
    EXPECT_EQ(shown_at(unsettled), "a=1 i=1 y=old z=1 ");
    EXPECT_EQ(shown_at(unsettled, {.reverse = true}), "z=1 y=old i=1 a=1 ");
    EXPECT_EQ(shown_at(unsettled, {.from = "z"}), "z=1 ");
}

// A scan returns three rows here, so a hash of 2,000 fields takes several steps of an undo.
class KvPastHashes : public KvPast {
protected:
    KvPastHashes() { let_settle(); }

    void put_hash(Bytes key, const kv::testing::HashFields& fields) {
        ASSERT_TRUE(run(kv::testing::put_hash(kv_.get(), keyspace_, std::move(key), fields)).ok());
    }
    kv::testing::HashFields hash(Bytes key) {
        return *run(kv::testing::load_hash(kv_.get(), keyspace_, std::move(key)));
    }
    std::size_t page_count() { return run(kv::testing::load_pages(kv_.get(), keyspace_))->size(); }

    const kv::testing::HashFields small_ = kv::testing::numbered_fields(2, "old");
    const kv::testing::HashFields large_ = kv::testing::numbered_fields(2'000, Bytes(40, 'v'));
};

TEST_F(KvPastHashes, AnUndoRestoresDeletedAndOverwrittenHashesOnce) {
    put_hash("a", small_);
    put_hash("i", large_);
    put_hash("j", large_);
    put("k", "text");
    const std::size_t pages_before = page_count();
    UndoOrder order{.prefix = "", .to_ms = pass_time(), .is_dry_run = true};
    put("a", "wrong");
    erase("i");
    put_hash("j", kv::testing::numbered_fields(500, "wrong"));
    put_hash("k", large_);
    order.until_ms = pass_time();
    let_settle();

    EXPECT_EQ(undo(order), 4U);
    EXPECT_EQ(value("i"), std::nullopt);
    order.is_dry_run = false;
    EXPECT_EQ(undo(order), 4U);

    let_settle();
    EXPECT_EQ(hash("a"), small_);
    EXPECT_EQ(hash("i"), large_);
    EXPECT_EQ(hash("j"), large_);
    EXPECT_EQ(value("k"), "text");
    EXPECT_EQ(page_count(), pages_before);
    const PastCursor cursor = *run(past().begin_undo(order));
    const UndoStep again = *run(past().undo(order, &cursor));
    EXPECT_EQ(again.back_count + again.left_count, 0U);
}

TEST_F(KvPastHashes, AnUndoRestoresAHashAfterADeleteOfAllKeys) {
    put_hash("i", large_);
    const UndoOrder order{.prefix = "", .to_ms = pass_time()};
    delete_all();

    EXPECT_EQ(undo(order), 1U);

    let_settle();
    EXPECT_EQ(hash("i"), large_);
}

TEST_F(KvPastHashes, AStepThatEndsWithinAHashLeavesLaterKeysToTheNextAndMayBeRepeated) {
    put_hash("i", large_);
    put("j", "old");
    const std::size_t pages_before = page_count();
    const UndoOrder order{.prefix = "", .to_ms = pass_time()};
    erase("i");
    put("j", "new");
    let_settle();
    PastCursor cursor = *run(past().begin_undo(order));

    UndoStep step = *run(past().undo(order, &cursor));
    ASSERT_TRUE(step.next.has_value());
    EXPECT_EQ(step.back_count + step.left_count + step.seen_count, 0U);
    EXPECT_EQ(value("i"), std::nullopt);
    cursor.next = *step.next;
    for (int tries = 0; step.next && tries < 10; ++tries) {
        step = *run(past().undo(order, &cursor));
    }

    EXPECT_EQ(step.back_count, 1U);
    EXPECT_EQ(step.left_keys, std::vector<Bytes>{"j"});
    EXPECT_EQ(hash("i"), large_);
    EXPECT_EQ(page_count(), pages_before);
}

TEST_F(KvPastHashes, AKeyThatIsWrittenDuringTheCopyKeepsItsValueAndNoPageStays) {
    put_hash("i", large_);
    const mvcc::ScanRow old = scan({})->rows.front();
    erase("i");
    kv::PastCollection copy(kv_->shard_client(),
                            kv_->writes(),
                            {},
                            {.keyspace = keyspace_,
                             .past = &old,
                             .as_of = old.record.mod_revision,
                             .replaced = Revision()});
    ASSERT_EQ(*run(copy.step()), kv::PastCollection::Progress::kUnderWay);

    put("i", "new");

    EXPECT_EQ(*run(copy.step()), kv::PastCollection::Progress::kKeyChanged);
    let_settle();
    EXPECT_EQ(value("i"), "new");
    EXPECT_EQ(page_count(), 0U);
}

TEST_F(KvPastHashes, ACopyWhosePagesWereDeletedWritesNoHeader) {
    put_hash("i", large_);
    const mvcc::ScanRow old = scan({})->rows.front();
    erase("i");
    kv::PastCollection copy(kv_->shard_client(),
                            kv_->writes(),
                            {},
                            {.keyspace = keyspace_,
                             .past = &old,
                             .as_of = old.record.mod_revision,
                             .replaced = Revision()});
    ASSERT_EQ(*run(copy.step()), kv::PastCollection::Progress::kUnderWay);

    delete_all();

    EXPECT_EQ(run(copy.step()).status().code(), Code::kUnavailable);
}

}  // namespace
}  // namespace kvstore::services
