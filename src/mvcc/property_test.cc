// Random commands against the plain model: everything that can be read must agree at every revision
// that is retained, whatever batches, sweeps and restarts come between.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "mvcc/testing/find_as_of.h"
#include "mvcc/testing/model.h"
#include "mvcc/testing/random_commands.h"
#include "mvcc/testing/shard_fixture.h"

namespace kvstore::mvcc {
namespace {

using testing::as_model;
using testing::Commands;
using testing::expected_rows;
using testing::Model;
using testing::ModelRecord;
using testing::Outcome;
using testing::ShardFixture;

void expect_told(const Outcome& outcome, const std::vector<Model::Told>& told) {
    ASSERT_EQ(outcome.operations.size(), told.size());
    for (std::size_t i = 0; i < told.size(); ++i) {
        const OperationResult& result = outcome.operations[i].result;
        EXPECT_EQ(result.code, told[i].code);
        EXPECT_EQ(result.changed, told[i].changed);
        EXPECT_EQ(result.number, told[i].number);
    }
}

// All rows of a range, page by page.
std::vector<std::pair<Bytes, ModelRecord>> scan_all(ShardFixture& fixture,
                                                    ScanRequest request,
                                                    Random& random) {
    std::vector<std::pair<Bytes, ModelRecord>> rows;
    for (;;) {
        request.limit = 1 + random.below(4);
        const auto page = fixture.scan(request);
        EXPECT_TRUE(page.ok());
        EXPECT_EQ(page->count, page->rows.size());
        for (const ScanRow& row : page->rows) {
            rows.emplace_back(row.key, as_model(row.record, row.value));
        }
        if (!page->has_more) {
            return rows;
        }
        EXPECT_EQ(page->rows.size(), request.limit);
        (request.reverse ? request.to : request.from) = page->next;
    }
}

void expect_past_equal(ShardFixture& fixture, const Model& model) {
    for (std::uint64_t revision = model.compacted(); revision <= model.revision(); ++revision) {
        const Model::Map& then = model.at(revision);
        const auto view = fixture.shard().view();
        Bytes unused;
        EXPECT_EQ(testing::find_as_of(view.get(), "a", Revision(revision), &unused)->has_value(),
                  then.contains("a"));
        for (const auto& [key, record] : then) {
            Bytes value;
            const auto found = testing::find_as_of(view.get(), key, Revision(revision), &value);
            ASSERT_TRUE(found.ok()) << found.status().to_string();
            ASSERT_TRUE(found->has_value()) << revision;
            EXPECT_TRUE(as_model(**found, value) == record) << revision;
        }
    }
}

void expect_scans_equal(ShardFixture& fixture, const Model& model, Random& random) {
    for (int i = 0; i < 8; ++i) {
        ScanRequest request;
        request.reverse = random.chance(1, 2);
        request.from = random.chance(1, 2) ? Bytes() : Bytes("a");
        request.to = random.chance(1, 2) ? Bytes() : Bytes("b");
        request.now_ms = model.stamp() >> 16U;
        const std::uint64_t revision =
            model.compacted() + random.below(model.revision() - model.compacted() + 1);
        request.as_of = random.chance(2, 3) ? Revision(revision) : Revision();
        const Model::Map& map =
            request.as_of == Revision() ? model.now() : model.at(request.as_of.value());
        const auto expected = expected_rows(map, request);
        EXPECT_TRUE(scan_all(fixture, request, random) == expected);
        request.count_only = true;
        EXPECT_EQ(fixture.scan(request)->count, expected.size());
    }
}

// A log replayed from any point must lead from the past to the present.
void expect_changes_lead_on(ShardFixture& fixture, const Model& model) {
    const auto view = fixture.shard().view();
    EXPECT_EQ(Shard::changes(view.get(), Revision(model.compacted()), 100).status().code(),
              Code::kCompacted);
    Model::Map map = model.at(model.compacted());
    for (Revision from(model.compacted() + 1); from <= Revision(model.revision());) {
        const auto changes = Shard::changes(view.get(), from, 200);
        if (changes.status().code() == Code::kUnavailable &&
            from <= fixture.shard().cleared_below()) {
            map = model.at(from.value());
            from = from.next();
            continue;
        }
        ASSERT_TRUE(changes.ok());
        ASSERT_FALSE(changes->empty());
        EXPECT_EQ(changes->front().revision, from);
        for (const Change& change : *changes) {
            if (change.kind == Change::Kind::kPut) {
                const auto record = decode_record(change.stored_record);
                ASSERT_TRUE(record);
                map[change.key] = as_model(*record, record->value);
            } else {
                EXPECT_EQ(map.erase(change.key), 1U);
            }
        }
        from = changes->back().revision.next();
        EXPECT_TRUE(map == model.at(changes->back().revision.value()));
    }
}

void expect_equal(ShardFixture& fixture, const Model& model, Random& random) {
    ASSERT_EQ(fixture.state().revision.value(), model.revision());
    ASSERT_EQ(fixture.state().compacted_revision.value(), model.compacted());
    ASSERT_EQ(fixture.state().last_stamp.raw(), model.stamp());
    const Status verified = fixture.verify();
    ASSERT_TRUE(verified.ok()) << verified.to_string();
    expect_past_equal(fixture, model);
    expect_scans_equal(fixture, model, random);
    expect_changes_lead_on(fixture, model);
}

// Takes one step of a sweep, so that commands come between a slice's plan and its writes.
void step_sweep(Shard& shard, std::shared_ptr<SweepSlice>& slice, Random& random) {
    if (slice != nullptr) {
        shard.end_sweep(std::exchange(slice, nullptr));
    } else if (shard.has_sweep_unwritten() || !shard.has_sweep_due()) {
        return;
    } else if (random.chance(1, 2)) {
        ASSERT_TRUE(shard.sweep_compacted(1 + random.below(4)).ok());
    } else {
        slice = shard.begin_sweep(1 + random.below(60));
        ASSERT_TRUE(Shard::plan_sweep(shard.view().get(), slice.get()).ok());
    }
}

void run_against_model(std::uint64_t seed, std::uint64_t history_ms, int command_count) {
    SCOPED_TRACE(seed);
    Random random(seed);
    Commands commands(seed + 1);
    Model model(history_ms);
    ShardFixture fixture(history_ms);
    std::shared_ptr<SweepSlice> slice;
    if (seed % 4 != 0) {
        const Operation rise{.kind = OperationKind::kRaiseLevel, .delta = kNewestLevel.value()};
        fixture.run_plain_in_batch(Version(1, 0), rise);
    }
    for (int i = 0; i < command_count && !::testing::Test::HasFailure(); ++i) {
        const Command command = commands.next(model);
        bool held = false;
        const auto told = model.apply(command, &held);
        // A shard without a log is given plain operations, and must come to the same state.
        const bool is_plain = command.conditions.empty() && command.operations.size() == 1 &&
                              command.stamp != Version() && random.chance(1, 2);
        const Outcome outcome =
            is_plain ? fixture.run_plain_in_batch(command.stamp, command.operations.front())
                     : fixture.run_in_batch(command);
        EXPECT_EQ(outcome.command.conditions_held, held);
        expect_told(outcome, told);
        if (random.chance(1, 3)) {
            step_sweep(fixture.shard(), slice, random);
        }
        if (random.chance(1, 3)) {
            ASSERT_TRUE(fixture.shard().finish_batch().ok());
            fixture.engine().set_resident(random.chance(1, 2));
            if (random.chance(1, 20)) {
                fixture.reopen();
                slice.reset();
            }
        }
        if (random.chance(1, 12)) {
            expect_equal(fixture, model, random);
        }
    }
    ASSERT_TRUE(fixture.shard().finish_batch().ok());
    expect_equal(fixture, model, random);
    fixture.reopen();
    fixture.sweep();
    expect_equal(fixture, model, random);
}

TEST(ShardProperty, AgreesWithThePlainModelAtEveryRevision) {
    for (std::uint64_t seed = 1; seed <= 120; ++seed) {
        run_against_model(seed, 1000, 250);
    }
}

TEST(ShardProperty, AgreesWithThePlainModelWithoutHistory) {
    for (std::uint64_t seed = 1001; seed <= 1010; ++seed) {
        run_against_model(seed, 0, 250);
    }
}

}  // namespace
}  // namespace kvstore::mvcc
