// Workspaces, their plans and the pending table, against a shard that applies what they log.
#include "mvcc/programs/workspace.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "collection/table.h"
#include "mvcc/edit.h"
#include "mvcc/planted_bugs.h"
#include "mvcc/programs/field_expiry.h"
#include "mvcc/programs/field_timers.h"
#include "mvcc/programs/revision_break.h"
#include "mvcc/shard/pending_table.h"
#include "mvcc/testing/shard_fixture.h"

namespace kvstore::mvcc {
namespace {

// A shard, under a pending table if there is one.
class ShardRecords final : public RecordSource {
public:
    explicit ShardRecords(testing::ShardFixture& fixture) : fixture_(fixture) {}
    virtual ~ShardRecords() = default;

    storage::Lookup find(ByteView key, Record& record) override {
        using Answer = PendingTable::Answer;
        ++lookup_count;
        switch (pending != nullptr ? pending->find(key, record) : Answer::kUnchanged) {
            case Answer::kFound: return storage::Lookup::kFound;
            case Answer::kAbsent: return storage::Lookup::kAbsent;
            case Answer::kUnknown: return storage::Lookup::kMustWait;
            case Answer::kUnchanged: break;
        }
        return fixture_.shard().find(key, /*now_ms=*/0, &record);
    }
    [[nodiscard]] bool is_whole_keyspace() const override { return true; }
    bool keep_running(std::uint64_t /*steps*/) override { return true; }

    std::unique_ptr<PendingTable> pending;
    std::size_t lookup_count = 0;

private:
    testing::ShardFixture& fixture_;
};

class ProgramShard : public ::testing::Test, protected testing::ShardFixture {
protected:
    static constexpr std::array<ByteView, 4> kKeys{"a", "b", "c", "d"};
    static constexpr collection::NodeSizes kSizes{.page_max = 64, .root_leaf_max = 96};

    ProgramShard() {
        run_one({.kind = OperationKind::kRaiseLevel, .delta = kCollectionLevel.value()});
    }

    std::unique_ptr<Workspace> begin() {
        auto workspace = std::make_unique<Workspace>(
            source_,
            Workspace::Setting{.now_ms = now_ms(), .seed = random_.next(), .level = state().level});
        workspace->begin_program();
        return workspace;
    }
    // Returns: whether its conditions held.
    bool commit(const Command& command) {
        const testing::Outcome outcome = run(command);
        EXPECT_TRUE(outcome.refusal.ok()) << outcome.refusal.to_string();
        for (const testing::Outcome::Told& told : outcome.operations) {
            EXPECT_EQ(told.result.code, Code::kOk);
        }
        return outcome.command.conditions_held;
    }
    bool commit(const Workspace& workspace) {
        CommitPlan plan = workspace.plan(Workspace::Stages::kNone);
        if (state().level < kRevisionBreakLevel) {
            remove_revision_breaks(plan.command);
        }
        return commit(plan.command);
    }

    // Sets the fields `from` to `to` (exclusive), or deletes them if `text` is empty. A key of
    // another kind is replaced.
    static void change_hash(Workspace& workspace,
                            ByteView key,
                            std::uint64_t from,
                            std::uint64_t to,
                            ByteView text,
                            std::uint64_t deadline_ms = 0) {
        using Header = Workspace::Header;
        constexpr auto kEvent = collection::Event::kHset;
        const std::optional<Record> old = workspace.find(key);
        const bool is_hash = old && old->kind == ValueKind::kHash;
        const Bytes header(is_hash ? old->value : ByteView());
        WorkspacePages pages(workspace, key);
        collection::Table table(header, pages, kSizes);
        for (std::uint64_t i = from; i < to; ++i) {
            text.empty() ? table.erase(std::to_string(i))
                         : table.put(std::to_string(i), text, deadline_ms);
        }
        const bool is_empty = table.size() == 0;
        const bool extends = is_hash && workspace.can_extend(key, kEvent);
        workspace.put_header(key,
                             ValueKind::kHash,
                             table.finish(kEvent, extends),
                             extends ? Header::kExtends : Header::kUpdates,
                             table.log());
        EXPECT_FALSE(table.has_failed());
        if (is_empty) {
            workspace.apply({.kind = OperationKind::kDelete, .key = key});
        }
    }
    void store_hash(ByteView key, std::uint64_t size, ByteView text) {
        const auto workspace = begin();
        change_hash(*workspace, key, 0, size, text);
        ASSERT_TRUE(commit(*workspace));
    }

    // All that a program can see.
    static std::string describe(Workspace& workspace) {
        std::string text;
        for (const ByteView key : kKeys) {
            const std::optional<Record> record = workspace.find(key);
            if (!record) {
                continue;
            }
            text += Bytes(key) + " until " + std::to_string(record->expires_at_ms) + ":";
            const Bytes stored(record->value);
            if (record->kind == ValueKind::kString) {
                text += stored + "\n";
                continue;
            }
            WorkspacePages pages(workspace, key);
            collection::Table table(stored, pages, kSizes);
            table.visit([&text](collection::Element element) {
                text += " " + Bytes(element.name) + "=" + Bytes(element.value);
                return true;
            });
            text += table.has_failed() ? " damaged\n" : "\n";
        }
        return text;
    }
    std::string describe() { return describe(*begin()); }

    ByteView any_key() { return kKeys.at(random_.below(kKeys.size())); }
    // Its argument lasts until the next call.
    Operation any_operation() {
        using enum OperationKind;
        constexpr std::array kKinds{
            kPut, kPut, kAppend, kSetRange, kIncrement, kDelete, kSetExpiry, kMove, kCopy};
        Operation operation{.kind = kKinds.at(random_.below(kKinds.size())), .key = any_key()};
        text_.assign(random_.between(1, 40), static_cast<char>('1' + random_.below(2)));
        const bool has_two_keys = operation.kind == kMove || operation.kind == kCopy;
        operation.argument = has_two_keys ? any_key() : ByteView(text_);
        if (operation.kind == kSetRange || operation.kind == kIncrement) {
            operation.delta = static_cast<std::int64_t>(random_.below(50));
        }
        if (operation.kind == kSetExpiry || (operation.kind == kPut && random_.chance(1, 4))) {
            operation.expiry_mode = ExpiryMode::kAt;
            operation.expires_at_ms = now_ms() + random_.below(3'000);
        }
        return operation;
    }
    void write_at_random(Workspace& workspace) {
        for (std::uint64_t left = random_.between(1, 4); left > 0; --left) {
            if (random_.chance(1, 2)) {
                workspace.apply(any_operation());
                continue;
            }
            const ByteView key = any_key();
            const std::uint64_t from = random_.below(20);
            const std::uint64_t to = from + random_.below(30);
            const Bytes text(random_.chance(1, 3) ? 0 : random_.between(1, 20), 'v');
            // With deadlines, verify() also checks the timers after each kind of write.
            change_hash(workspace, key, from, to, text, from % 2 == 0 ? 0 : now_ms() + to);
        }
    }

    // As a leader does, in small batches, until that changes nothing.
    void expire() {
        for (Revision before; before != revision();) {
            before = revision();
            const auto expired = Shard::expired(shard().view().get(), now_ms(), 7);
            ASSERT_TRUE(expired.ok());
            Command command;
            for (const ExpiredKey& key : *expired) {
                command.operations.push_back({.kind = OperationKind::kExpire,
                                              .key = key.key,
                                              .condition = {.kind = ConditionKind::kModRevision,
                                                            .revision = key.mod_revision}});
            }
            if (!command.operations.empty()) {
                run(command);
            }
        }
    }
    std::string damage() {
        const Status verified = verify();
        return verified.ok() ? "" : verified.to_string();
    }

    Random random_{1};
    ShardRecords source_{*this};

private:
    Bytes text_;
};

// ---- field expiry ----

class FieldExpiry : public ProgramShard {
protected:
    void store_fields(ByteView key,
                      std::uint64_t from,
                      std::uint64_t to,
                      std::uint64_t deadline_ms) {
        const auto workspace = begin();
        change_hash(*workspace, key, from, to, "v", deadline_ms);
        ASSERT_TRUE(commit(*workspace));
    }
    DueTimers due_at(std::uint64_t date_ms) {
        return *read_due_timers(*shard().view(), {}, date_ms, 10);
    }
    // Returns: the fields that remain.
    std::uint64_t remove_due(ByteView key) {
        const auto workspace = begin();
        remove_due_fields(*workspace, key);
        EXPECT_TRUE(!workspace->has_writes() || commit(*workspace));
        return collection::length_of(workspace->find(key).value_or(Record()).value);
    }
};

TEST_F(FieldExpiry, ATimerHasTheEarliestDeadlineAndFollowsItsHash) {
    store_fields("a", 0, 50, 300);
    store_fields("a", 7, 8, 100);
    store_fields("b", 0, 1, 200);
    EXPECT_EQ(due_at(99).keys, std::vector<Bytes>());
    EXPECT_EQ(due_at(200).keys, (std::vector<Bytes>{"a", "b"}));

    const auto workspace = begin();
    workspace->apply({.kind = OperationKind::kMove, .key = "a", .argument = "c"});
    workspace->apply({.kind = OperationKind::kPut, .key = "b", .argument = "string"});
    ASSERT_TRUE(commit(*workspace));
    EXPECT_EQ(due_at(100).keys, std::vector<Bytes>{"c"});

    store_fields("c", 0, 50, 0);
    EXPECT_EQ(due_at(1000).floor, kTimersEnd);
    EXPECT_EQ(damage(), "");
}

TEST_F(FieldExpiry, ANewTimerLowersTheFloor) {
    shard().timer_floor() = kTimersEnd;

    store_fields("a", 0, 1, 100);

    EXPECT_FALSE(may_be_due(shard().timer_floor(), 99));
    EXPECT_TRUE(may_be_due(shard().timer_floor(), 100));
}

TEST_F(FieldExpiry, TimersAreNotExpiringKeys) {
    store_fields("a", 0, 1, 100);

    EXPECT_TRUE(Shard::expired(shard().view().get(), now_ms(), 10)->empty());
    EXPECT_TRUE(Shard::dated(shard().view().get(), {}, 10)->keys.empty());
    EXPECT_EQ(shard().state().expiring_key_count, 0U);
}

TEST_F(FieldExpiry, RemovesDueFieldsInBoundedSteps) {
    store_fields("a", 0, kRemovedFieldsMax + 10, 1);
    store_fields("a", 1000, 1003, now_ms() + 1'000'000);

    EXPECT_EQ(remove_due("a"), 13U);
    EXPECT_EQ(remove_due("a"), 3U);

    const Revision before = revision();
    EXPECT_EQ(remove_due("a"), 3U);
    EXPECT_EQ(revision(), before);
    EXPECT_EQ(due_at(now_ms()).keys, std::vector<Bytes>());
    EXPECT_EQ(damage(), "");
}

TEST_F(FieldExpiry, DeletesAHashAtOnceIfAllItsFieldsAreDue) {
    store_fields("a", 0, 2 * kRemovedFieldsMax, 1);

    EXPECT_EQ(remove_due("a"), 0U);
    expire();

    EXPECT_EQ(shard().state().record_count(), 0U);
    EXPECT_EQ(damage(), "");
}

TEST_F(FieldExpiry, VerificationFindsAMissingTimer) {
    store_fields("a", 0, 1, 100);

    engine().rows(storage::Table::kExpiry).clear();

    EXPECT_NE(damage().find("no timer"), std::string::npos);
}

// ---- plans and savepoints ----

using ProgramWorkspace = ProgramShard;

// Each round is a batch of random programs, some of which are rolled back.
TEST_F(ProgramWorkspace, ItsPlanLeavesTheShardAsTheProgramsSawIt) {
    for (int round = 0; round < 800 && !HasFailure(); ++round) {
        SCOPED_TRACE(round);
        if (round == 400) {
            run_one({.kind = OperationKind::kRaiseLevel, .delta = kRevisionBreakLevel.value()});
        }
        const auto workspace = begin();
        for (std::uint64_t left = random_.between(1, 4); left > 0; --left) {
            workspace->begin_program();
            // Only then, since other programs should also write keys that were not read yet.
            const bool rolls_back = random_.chance(1, 4);
            const std::string before = rolls_back ? describe(*workspace) : "";
            write_at_random(*workspace);
            if (random_.chance(1, 30)) {
                workspace->erase_all();
                write_at_random(*workspace);
            }
            if (rolls_back) {
                workspace->roll_back();
                ASSERT_EQ(describe(*workspace), before);
            }
        }
        const std::string seen = describe(*workspace);
        ASSERT_EQ(seen.find("damaged"), std::string::npos) << seen;

        ASSERT_TRUE(commit(*workspace));

        ASSERT_EQ(describe(), seen);
        if (round % 8 == 0) {
            ASSERT_EQ(damage(), "");
            set_now_ms(now_ms() + 1'000);
            compact(revision());
            sweep();
            expire();
            const auto timers = read_due_timers(*shard().view(), {}, INT64_MAX, kKeys.size());
            ASSERT_EQ(state().hidden.expiring_count, timers->keys.size());
        }
    }
}

TEST_F(ProgramWorkspace, NoWriteMergesIntoAnEarlierRevision) {
    const auto workspace = begin();
    change_hash(*workspace, "a", 0, 50, "first");
    workspace->begin_program();
    workspace->apply({.kind = OperationKind::kPut, .key = "b"});
    workspace->begin_program();
    change_hash(*workspace, "a", 0, 50, "second");
    run_one({.kind = OperationKind::kRaiseLevel, .delta = kRevisionBreakLevel.value()});
    const Revision before = revision();

    ASSERT_TRUE(commit(*workspace));

    EXPECT_EQ(begin()->find("b").value().mod_revision, before.next());
    EXPECT_EQ(begin()->find("a").value().mod_revision, before.next().next());
    EXPECT_EQ(damage(), "");
}

TEST_F(ProgramWorkspace, ARevisionBreakNeedsLevelFour) {
    const Command command{
        .operations = {
            {.kind = OperationKind::kEdit, .key = "a", .delta = Edit().pack() | kRevisionBreak}}};
    const Revision before = revision();

    run(command);

    EXPECT_EQ(level_of(command), Level(4));
    EXPECT_EQ(revision(), before);
}

TEST_F(ProgramWorkspace, ARolledBackProgramKeepsOnlyItsConditions) {
    const auto workspace = begin();
    change_hash(*workspace, "a", 0, 50, "value");
    workspace->roll_back();

    const CommitPlan plan = workspace->plan(Workspace::Stages::kNone);

    EXPECT_TRUE(plan.command.operations.empty());
    EXPECT_EQ(plan.command.conditions.size(), 1U);
}

TEST_F(ProgramWorkspace, LogsOnlyTheBytesThatHaveChanged) {
    put("a", Bytes(10'000, 'v'));
    const auto workspace = begin();
    workspace->apply(
        {.kind = OperationKind::kSetRange, .key = "a", .argument = "x", .delta = 5'000});

    const CommitPlan plan = workspace->plan(Workspace::Stages::kNone);

    ASSERT_EQ(plan.command.operations.size(), 1U);
    EXPECT_LE(plan.command.operations[0].argument.size(), 16U);
}

class PatchedString : public ProgramShard {
protected:
    PatchedString() {
        run_one({.kind = OperationKind::kRaiseLevel, .delta = kPatchLevel.value()});
        put("a", value_);
    }
    static void write(Workspace& workspace, const std::vector<StringPart>& parts) {
        workspace.overwrite_string("a", parts, Change::Cause::kSetBit);
    }
    void overwrite(Workspace& workspace, std::size_t offset) {
        write(workspace, {{.offset = offset, .bytes = "x"}});
        value_.resize(std::max(value_.size(), offset + 1));
        value_[offset] = 'x';
    }
    void expect_stored() {
        EXPECT_TRUE(begin()->find("a").value().value == value_);
        EXPECT_EQ(damage(), "");
    }

    Bytes value_ = Bytes(1'000'000, 'v');
};

TEST_F(PatchedString, ScatteredChangesLogTheirBytesAndCopyTheValueOnce) {
    const auto workspace = begin();
    for (std::size_t offset = 0; offset < 1'000'100; offset += 1'999) {
        overwrite(*workspace, offset);
    }
    overwrite(*workspace, 1'000'010);

    Bytes logged;
    encode_command(workspace->plan(Workspace::Stages::kNone).command, logged);

    EXPECT_LT(logged.size(), 20'000U);
    EXPECT_LT(workspace->byte_count(), 1'300'000U);
    ASSERT_TRUE(commit(*workspace));
    expect_stored();
}

TEST_F(PatchedString, DistantPartsAreOneWriteThatLogsOnlyThem) {
    const auto workspace = begin();
    write(*workspace,
          {{.offset = 1, .bytes = "a"},
           {.offset = 999'999, .bytes = "bc"},
           {.offset = 1'000'003, .bytes = "d"}});
    value_.replace(1, 1, "a").replace(999'999, 1, "bc").append(2, '\0').append("d");

    const CommitPlan plan = workspace->plan(Workspace::Stages::kNone);

    ASSERT_EQ(plan.command.operations.size(), 1U);
    EXPECT_LT(plan.command.operations[0].argument.size(), 20U);
    EXPECT_EQ(level_of(plan.command), kPatchLevel);
    ASSERT_TRUE(commit(*workspace));
    expect_stored();
}

TEST_F(PatchedString, VeryManyChangesInOneProgramMergeInBoundedMemory) {
    const auto workspace = begin();
    for (std::size_t offset = 0; offset < 1'000'000; offset += 10) {
        overwrite(*workspace, offset);
    }

    EXPECT_LT(workspace->byte_count(), 6'000'000U);
    ASSERT_TRUE(commit(*workspace));
    expect_stored();
}

TEST_F(PatchedString, ARollBackRestoresWhatTheEarlierProgramsLeft) {
    const auto workspace = begin();
    overwrite(*workspace, 5);
    workspace->begin_program();
    write(*workspace, {{.offset = 4, .bytes = "three"}, {.offset = 1'000'001, .bytes = "z"}});
    workspace->apply({.kind = OperationKind::kAppend, .key = "a", .argument = "more"});

    workspace->roll_back();

    EXPECT_TRUE(workspace->find("a").value().value == value_);
    ASSERT_TRUE(commit(*workspace));
    expect_stored();
}

TEST_F(PatchedString, ARollBackOfTheFirstChangeRestoresTheValueThatWasRead) {
    const auto workspace = begin();
    write(*workspace, {{.offset = 4, .bytes = "three"}, {.offset = 3'000'000, .bytes = "z"}});

    workspace->roll_back();

    EXPECT_TRUE(workspace->find("a").value().value == value_);
    workspace->begin_program();
    overwrite(*workspace, 7);
    ASSERT_TRUE(commit(*workspace));
    expect_stored();
}

TEST_F(PatchedString, IsNotCopiedIntoThePendingTable) {
    value_.resize(5'000'000, 'v');
    put("a", value_);
    auto workspace = begin();
    overwrite(*workspace, 5);
    const void* const written = workspace->find("a").value().value.data();
    PendingTable pending(shard());

    pending.note(std::move(workspace));

    Record record;
    ASSERT_EQ(pending.find("a", record), PendingTable::Answer::kFound);
    EXPECT_TRUE(record.value == value_);
    EXPECT_EQ(static_cast<const void*>(record.value.data()), written);
}

TEST_F(PatchedString, IsNotChangedAfterAnotherWrite) {
    const auto workspace = begin();
    write(*workspace, {{.offset = 4, .bytes = "x"}});
    value_.back() = 'w';
    put("a", value_);

    EXPECT_FALSE(commit(*workspace));
    expect_stored();
}

TEST_F(ProgramWorkspace, LogsAChangeAtTheFrontAndOneInTheTrailerWithoutWhatLiesBetween) {
    Bytes body;
    while (body.size() < 400) {
        body += std::to_string(random_.next());
    }
    put("a", "head" + body + "trailer 1");
    const Bytes changed = "head, longer" + body + "trailer 2";
    const auto workspace = begin();
    workspace->update_string("a", changed, Change::Cause::kNone);

    const CommitPlan plan = workspace->plan(Workspace::Stages::kNone);

    ASSERT_EQ(plan.command.operations.size(), 1U);
    EXPECT_LE(plan.command.operations[0].argument.size(), 48U);
    ASSERT_TRUE(commit(plan.command));
    EXPECT_EQ(value("a"), changed);
}

TEST_F(ProgramWorkspace, ReadsEachPageOnceUpToALimit) {
    store_hash("a", 50, "1111");
    store_hash("b", 40, Bytes(100'000, 'v'));
    const auto count_lookups = [this](Workspace& workspace, ByteView key) {
        const std::size_t before = source_.lookup_count;
        WorkspacePages pages(workspace, key);
        collection::Table table(workspace.find(key).value().value, pages, kSizes);
        table.visit([](collection::Element /*element*/) { return true; });
        return source_.lookup_count - before;
    };
    const auto workspace = begin();

    EXPECT_GT(count_lookups(*workspace, "a"), 5U);
    EXPECT_EQ(count_lookups(*workspace, "a"), 0U);
    EXPECT_GT(count_lookups(*workspace, "b"), 40U);
    EXPECT_GT(count_lookups(*workspace, "b"), 15U) << "it would keep all of a large collection";
}

TEST_F(ProgramWorkspace, APageOfAnEarlierProgramIsNotCopiedAndOutlastsItsNextWrites) {
    constexpr collection::PageAddress kPage{.id = 7, .number = 1};
    const Bytes first(100, '1');
    const auto workspace = begin();
    workspace->add_page("a", kPage, first);
    EXPECT_FALSE(workspace->read_page("a", kPage).value().is_kept);
    workspace->begin_program();

    const Workspace::Page page = workspace->read_page("a", kPage).value();
    workspace->write_page("a", kPage, Bytes(100, '2'));
    workspace->write_page("a", kPage, Bytes(100, '3'));

    EXPECT_TRUE(page.is_kept);
    EXPECT_EQ(page.node, first);
}

TEST_F(ProgramWorkspace, KeepsPagesWithOneAddressAndOtherOwnersApart) {
    constexpr collection::PageAddress kPage{.id = 7, .number = 1};
    // The third is the second as it stands in a page key.
    const std::array owners{Bytes("abc"), Bytes("a\0", 2), Bytes("a\0\xff", 3), Bytes("abd")};
    const auto workspace = begin();

    for (const Bytes& owner : owners) {
        workspace->add_page(owner, kPage, owner);
    }

    for (const Bytes& owner : owners) {
        EXPECT_EQ(workspace->read_page(owner, kPage).value().node, owner);
    }
}

// ---- conditions ----

class ProgramConditions : public ProgramShard {
protected:
    // Returns: whether a program that has read "a" still commits after `change`.
    bool commits_after(Callback<void()> change) {
        const auto workspace = begin();
        static_cast<void>(workspace->find("a"));
        workspace->apply({.kind = OperationKind::kPut, .key = "b", .argument = "copy"});
        change();
        return commit(*workspace);
    }
    // Only the change tag of the header tells of it.
    bool commits_after_a_change_in_a_page() {
        store_hash("a", 50, "1111");
        store_hash("a", 1, "2222");
        return commits_after([this] { store_hash("a", 1, "3333"); });
    }
    bool holds(Condition condition) {
        return commit(Command{.conditions = {{.key = "a", .condition = condition}}});
    }
};

TEST_F(ProgramConditions, FailWhenAKeyThatWasOnlyReadChanges) {
    EXPECT_FALSE(commits_after([this] { put("a", "1"); }));
    EXPECT_FALSE(commits_after([this] { put("a", "2"); }));
    EXPECT_FALSE(commits_after([this] { put_until("a", "2", now_ms() + 5); }));
    EXPECT_FALSE(commits_after([this] { erase("a"); }));
    EXPECT_EQ(value("b"), std::nullopt);
}

TEST_F(ProgramConditions, FailWhenAPageChanges) {
    EXPECT_FALSE(commits_after_a_change_in_a_page());
}

TEST_F(ProgramConditions, HoldWhenTheSameValueIsWrittenAgain) {
    put("a", "1");

    EXPECT_TRUE(commits_after([this] { put("a", "1"); }));
}

TEST_F(ProgramConditions, HoldForAnExpiredRecordUntilItIsDeleted) {
    put_until("a", "1", now_ms() + 5);
    EXPECT_TRUE(commits_after([this] { set_now_ms(now_ms() + 10); }));

    put_until("a", "1", now_ms() + 5);
    EXPECT_FALSE(commits_after([this] {
        set_now_ms(now_ms() + 10);
        expire();
    }));
}

TEST_F(ProgramConditions, FailWhenAWatchedKeyIsWrittenWithTheSameValue) {
    put("a", "1");
    const auto workspace = begin();
    ASSERT_TRUE(workspace->is_unchanged("a", revision()));

    put("a", "1");

    EXPECT_FALSE(commit(*workspace));
}

TEST_F(ProgramConditions, AShardRevisionFailsAfterAnyWrite) {
    const Condition unchanged{.kind = ConditionKind::kShardRevision, .revision = revision()};
    EXPECT_TRUE(holds(unchanged));

    put("other", "1");

    EXPECT_FALSE(holds(unchanged));
}

TEST_F(ProgramConditions, AbsentOrValueNotRefusesACollection) {
    const Condition differs{.kind = ConditionKind::kAbsentOrValueNot, .value = "1"};
    EXPECT_TRUE(holds(differs));
    put("a", "1");
    EXPECT_FALSE(holds(differs));
    put("a", "2");
    EXPECT_TRUE(holds(differs));
    store_hash("a", 1, "v");
    EXPECT_EQ(run({.conditions = {{.key = "a", .condition = differs}}}).refusal.code(),
              Code::kWrongType);
}

TEST_F(ProgramConditions, AnEditThatDoesNotFitItsRecordIsRefused) {
    put("a", "12345");
    for (const Edit edit : {Edit{.front = 3, .back = 3},
                            Edit{.has_trailer = true, .front = 1},
                            Edit{.kind = ValueKind::kPage},
                            Edit{.kind = static_cast<ValueKind>(7)},
                            Edit{.cause = static_cast<Change::Cause>(15)},
                            Edit{.cause = static_cast<Change::Cause>(31)},
                            Edit{.cause = Change::Cause::kMovedFrom}}) {
        const auto told = run_one({.kind = OperationKind::kEdit, .key = "a", .delta = edit.pack()});

        EXPECT_EQ(told.result.code, Code::kInvalidArgument);
        EXPECT_EQ(value("a"), "12345");
    }
}

// ---- drop markers ----

using DropMarker = ProgramShard;

TEST_F(DropMarker, RemovesThePagesHoweverTheCollectionEnds) {
    for (const Operation& end :
         {Operation{.kind = OperationKind::kDelete, .key = "a"},
          Operation{.kind = OperationKind::kPut, .key = "a", .argument = "string"},
          Operation{.kind = OperationKind::kDeleteRange, .key = "a", .argument = "b"},
          Operation{.kind = OperationKind::kSetExpiry,
                    .expiry_mode = ExpiryMode::kAt,
                    .key = "a",
                    .expires_at_ms = now_ms() + 35}}) {
        store_hash("a", 50, "value");
        ASSERT_GT(state().hidden.count, 7U);
        ASSERT_EQ(state().key_count, 1U);

        run(end);
        EXPECT_EQ(damage(), "");
        set_now_ms(now_ms() + 10);
        reopen();
        expire();

        EXPECT_EQ(state().hidden, HiddenCounts());
        EXPECT_EQ(damage(), "");
    }
}

TEST_F(DropMarker, SparesANewCollectionUnderTheSameKey) {
    store_hash("a", 50, "old");
    erase("a");
    store_hash("a", 50, "new");
    const std::string before = describe();

    expire();

    EXPECT_EQ(describe(), before);
    EXPECT_EQ(state().hidden.expiring_count, 0U);
    EXPECT_EQ(damage(), "");
}

// ---- staged writes ----

// The stages of a new hash of about 1.5 MB are applied, and its last command is not.
class StagedWrite : public ProgramShard {
protected:
    static constexpr std::uint64_t kAfterTheTimeoutMs = 11 * 60'000;

    void SetUp() override {
        change_hash(*workspace_, "a", 0, 150, Bytes(10'000, 'v'));
        plan_ = workspace_->plan(Workspace::Stages::kAllowed);
        ASSERT_GT(plan_.stages.size(), 1U);
        for (Command& stage : plan_.stages) {
            Operation& marker = stage.operations.front();
            marker.expiry_mode = ExpiryMode::kAt;  // as the leader does
            marker.expires_at_ms += now_ms();
            ASSERT_TRUE(commit(stage));
            ASSERT_EQ(damage(), "");
        }
    }

    std::unique_ptr<Workspace> workspace_ = begin();
    CommitPlan plan_;
};

TEST_F(StagedWrite, AppearsWithItsLastCommand) {
    expire();
    EXPECT_EQ(describe(), "");

    ASSERT_TRUE(commit(plan_.command));

    EXPECT_TRUE(describe() == describe(*workspace_));
    EXPECT_EQ(plan_.command.operations.size(), 2U);
    EXPECT_EQ(state().hidden.expiring_count, 0U);
    EXPECT_EQ(damage(), "");
}

TEST_F(StagedWrite, LeavesNothingAndCannotEndAfterItsTimeout) {
    set_now_ms(now_ms() + kAfterTheTimeoutMs);
    EXPECT_FALSE(commit(plan_.stages.back()));
    EXPECT_FALSE(commit(plan_.command));

    expire();

    EXPECT_EQ(state().record_count(), 0U);
}

TEST_F(StagedWrite, KeepsItsPagesWhileItsLastCommandIsPrepared) {
    Control control{
        .step = Step::kPrepare, .id = {.coordinator = 1, .number = 1}, .deciding = ShardId(9)};
    plan_.command.control = control;
    ASSERT_TRUE(commit(plan_.command));

    set_now_ms(now_ms() + kAfterTheTimeoutMs);
    expire();
    control.step = Step::kSettle;
    ASSERT_TRUE(commit(Command{.control = control}));

    EXPECT_EQ(damage(), "");
    EXPECT_TRUE(describe() == describe(*workspace_));
}

// ---- the pending table ----

// A leader whose proposed entries wait in `log_`.
class ProgramPendingTable : public ProgramShard {
protected:
    ProgramPendingTable() { source_.pending = std::make_unique<PendingTable>(shard()); }

    PendingTable& pending() { return *source_.pending; }
    void place(Command command) {
        command.stamp = Version(now_ms(), 0);
        encode_command(command, log_.emplace_back());
        pending().on_placed(Index(shard().applied_index().value() + log_.size()));
    }
    void apply_next() {
        Command command;
        ASSERT_TRUE(decode_command(log_.front(), command).ok());
        EXPECT_TRUE(run(command).command.conditions_held);
        log_.pop_front();
        pending().on_applied(shard().applied_index());
    }
    PendingTable::Answer answer_for(ByteView key) {
        Record record;
        return pending().find(key, record);
    }

    std::deque<Bytes> log_;
};

TEST_F(ProgramPendingTable, PredictsWhatPlainWritesAndProgramsLeave) {
    for (int round = 0; round < 200 && !HasFailure(); ++round) {
        SCOPED_TRACE(round);
        for (std::uint64_t left = random_.between(1, 8); left > 0; --left) {
            if (random_.chance(1, 2)) {
                const Operation operation = any_operation();
                ASSERT_TRUE(pending().note(operation, now_ms()));
                place({.operations = {operation}});
            } else {
                auto workspace = begin();
                write_at_random(*workspace);
                ASSERT_FALSE(workspace->has_stopped());
                const CommitPlan plan = workspace->plan(Workspace::Stages::kNone);
                pending().note(std::move(workspace));  // it keeps what the plan views
                place(plan.command);
            }
            if (random_.chance(1, 4)) {
                apply_next();
            }
        }
        const std::string predicted = describe();

        while (!log_.empty() && !HasFailure()) {
            apply_next();
        }

        for (const ByteView key : kKeys) {
            ASSERT_EQ(answer_for(key), PendingTable::Answer::kUnchanged);
        }
        ASSERT_EQ(describe(), predicted);
        set_now_ms(now_ms() + 500);
    }
    EXPECT_EQ(damage(), "");
}

TEST_F(ProgramPendingTable, DoesNotKnowTheKeysOfAConditionalCommandUntilItIsApplied) {
    const Command command{
        .conditions = {{.key = "c", .condition = {.kind = ConditionKind::kAbsent}}},
        .operations = {{.kind = OperationKind::kPut, .key = "a"}},
        .else_operations = {{.kind = OperationKind::kDelete, .key = "b"}}};
    ASSERT_TRUE(pending().note(command));
    place(command);
    EXPECT_EQ(answer_for("a"), PendingTable::Answer::kUnknown);
    EXPECT_EQ(answer_for("b"), PendingTable::Answer::kUnknown);
    EXPECT_EQ(answer_for("c"), PendingTable::Answer::kUnchanged);

    apply_next();

    EXPECT_EQ(answer_for("a"), PendingTable::Answer::kUnchanged);
}

TEST_F(ProgramPendingTable, CannotFollowADeleteOfARange) {
    EXPECT_FALSE(pending().note(Operation{.kind = OperationKind::kDeleteRange}, now_ms()));
}

#if defined(KVSTORE_PLANTED_BUGS)

TEST_F(ProgramConditions, AMissingConditionOnAReadIsCaught) {
    const ScopedPlantedBug planted(bugs::kProgramSkipsReadConditions);

    EXPECT_TRUE(commits_after([this] { put("a", "1"); }));
}

TEST_F(ProgramConditions, AChangeTagThatStaysIsCaught) {
    const ScopedPlantedBug planted(bugs::kPagesKeepChangeTag);

    EXPECT_TRUE(commits_after_a_change_in_a_page());
}

TEST_F(ProgramPendingTable, AWrongPredictionFailsTheConditionsOfItsReader) {
    const ScopedPlantedBug planted(bugs::kProgramMispredicts);
    const Operation write{.kind = OperationKind::kPut, .key = "a", .argument = "1"};
    int wrong_count = 0;
    for (int i = 0; i < 4; ++i) {
        ASSERT_TRUE(pending().note(write, now_ms()));
        place({.operations = {write}});
        const auto reader = begin();
        const bool is_right = reader->find("a").value_or(Record()).value == "1";
        wrong_count += is_right ? 0 : 1;

        apply_next();

        EXPECT_EQ(commit(*reader), is_right);
    }
    EXPECT_EQ(wrong_count, 1);
}

TEST_F(DropMarker, VerifyFindsPagesWithoutOne) {
    const ScopedPlantedBug planted(bugs::kPagesLackDropMarker);
    store_hash("a", 50, "value");

    erase("a");

    EXPECT_NE(damage().find("pages without a drop marker"), std::string::npos);
}

#endif

}  // namespace
}  // namespace kvstore::mvcc
