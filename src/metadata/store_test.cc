#include "metadata/store.h"

#include <deque>
#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/world.h"

namespace kvstore::metadata {
namespace {

using ::testing::ElementsAre;

// Rows in a map. `before_write` plays the other nodes.
class MapStore final : public Store {
public:
    using Store::Store;

    async::Task<Result<SystemRows>> read(async::Deadline /*deadline*/) override {
        co_return SystemRows{.version = {}, .rows = {rows.begin(), rows.end()}};
    }
    std::optional<SystemRows> read_local(MapVersion /*known*/) override { return std::nullopt; }
    [[nodiscard]] bool is_leader() const override { return true; }

    std::map<Bytes, Bytes> rows;
    Callback<void()> before_write = [] {
    };
    std::deque<Status> responses;  // replace those of the next successful writes
    int write_count = 0;

private:
    async::Task<Status> write(std::vector<Change> changes,
                              async::Deadline /*deadline*/,
                              Durability /*durability*/) override {
        ++write_count;
        before_write();
        for (const Change& change : changes) {
            const auto found = rows.find(change.key);
            if (change.expected !=
                (found != rows.end() ? std::optional(found->second) : std::nullopt)) {
                co_return conflict_status();
            }
        }
        for (const Change& change : changes) {
            rows.erase(change.key);
            if (change.value) {
                rows[change.key] = *change.value;
            }
        }
        Status response;
        if (!responses.empty()) {
            response = responses.front();
            responses.pop_front();
        }
        co_return response;
    }
    Result<std::shared_ptr<const SystemRows>> adopt(SystemRows newest) override {
        return std::make_shared<const SystemRows>(std::move(newest));
    }
};

Status copy_a_to_b(Transaction& transaction) {
    transaction.set("b", transaction.find("a"));
    return {};
}

class MetadataUpdate : public ::testing::Test {
protected:
    Status update(Edit edit, UpdateOptions options = {}) {
        return world_.block_on(host_, store_.update(std::move(edit), std::move(options)));
    }
    Status copy(UpdateOptions options = {}) {
        return update([](Transaction& rows) { return copy_a_to_b(rows); }, std::move(options));
    }

    const Status lost_{Code::kUnavailable, Effect::kUnknown, "the response was lost"};
    sim::World world_{1};
    sim::Host& host_ = world_.add_host("n1");
    MapStore store_{host_.env()};
};

TEST_F(MetadataUpdate, StartsAgainIfARowThatItOnlyReadHasChanged) {
    store_.rows["a"] = "old";
    store_.before_write = [this] {
        store_.rows["a"] = "new";
    };

    ASSERT_TRUE(copy().ok());

    EXPECT_EQ(store_.rows["b"], "new");
    EXPECT_EQ(store_.write_count, 2);
}

TEST_F(MetadataUpdate, WritesNothingForAnEditThatChangesNothingOrFails) {
    const Status refused = update([](Transaction& rows) {
        rows.set("a", "1");
        return Status(Code::kConflict, "refused");
    });

    EXPECT_EQ(refused.message(), "refused");
    EXPECT_TRUE(copy().ok());
    EXPECT_EQ(store_.write_count, 0);
}

TEST_F(MetadataUpdate, GivesTheCallersErrorWhenConflictsOutlastTheTimeout) {
    store_.rows["a"] = "1";
    store_.before_write = [this] {
        store_.rows["a"] += "1";
    };
    const MonotonicTime began = world_.now();

    const Status status = copy({.on_contention = Status(Code::kLocked, "busy")});

    EXPECT_EQ(status.code(), Code::kLocked);
    EXPECT_EQ(status.effect(), Effect::kNone);
    EXPECT_LE(world_.now() - began, kDefaultTimeout);
}

TEST_F(MetadataUpdate, EndsAtItsDeadlineAlthoughTheTimeoutIsLonger) {
    store_.rows["a"] = "1";
    store_.before_write = [this] {
        store_.rows["a"] += "1";
    };
    const auto deadline = async::Deadline::after(host_.env().clock.now(), std::chrono::seconds(1));

    EXPECT_EQ(copy({.deadline = deadline}).code(), Code::kConflict);

    EXPECT_GT(store_.write_count, 1);
    EXPECT_FALSE(deadline.has_passed(host_.env().clock.now()));
}

TEST_F(MetadataUpdate, RetriesAnUnknownOutcomeOnlyIfTheEditIsIdempotent) {
    store_.rows["a"] = "1";
    store_.responses = {lost_};
    EXPECT_EQ(copy().effect(), Effect::kUnknown);

    store_.rows["a"] = "2";
    store_.responses = {lost_};
    EXPECT_TRUE(copy({.is_idempotent = true}).ok());
    EXPECT_EQ(store_.write_count, 2);
}

TEST_F(MetadataUpdate, KeepsAnUnknownEffectWhenALaterAttemptIsRefused) {
    store_.responses = {lost_};

    const Status status = update(
        [](Transaction& rows) {
            const bool exists = rows.find("a").has_value();
            rows.set("a", "1");
            return exists ? Status(Code::kAlreadyExists, "exists") : Status();
        },
        {.is_idempotent = true});

    EXPECT_EQ(status.code(), Code::kAlreadyExists);
    EXPECT_EQ(status.effect(), Effect::kUnknown);
}

TEST_F(MetadataUpdate, RunsTheEditAgainAfterItsWriteOrWhenItIsStale) {
    std::vector<Bytes> seen;

    const Status status = update(
        [&seen](Transaction& rows) {
            seen.push_back(rows.find("a").value_or("absent"));
            if (seen.size() == 1) {
                rows.mark_stale();
            }
            rows.set("a", "1");
            return Status();
        },
        {.after_write = AfterWrite::kEditAgain});

    EXPECT_TRUE(status.ok());
    EXPECT_THAT(seen, ElementsAre("absent", "absent", "1"));
}

TEST(MetadataTransaction, ListsItsOwnChangesAndTakesBackAFailedEdit) {
    const SystemRows rows{.version = {}, .rows = {{"p/1", "a"}, {"p/2", "b"}, {"q", "c"}}};
    Transaction transaction(rows);
    transaction.set("p/1", std::nullopt);
    transaction.insert("p/3", "d");
    Edit failing = [](Transaction& inner) {
        inner.set("p/2", "x");
        inner.set("p/3", std::nullopt);
        return Status(Code::kInvalidArgument, "no");
    };

    EXPECT_FALSE(transaction.apply(failing).ok());

    EXPECT_THAT(transaction.list("p/"), ElementsAre("b", "d"));
}

TEST(MetadataTransaction, ReplacesOnlyTheRowsThatDiffer) {
    const SystemRows rows{.version = {}, .rows = {{"p/1", "a"}, {"p/2", "b"}, {"p/3", "c"}}};
    Transaction transaction(rows);

    transaction.replace_all(rows.with_prefix("p/"), {{"p/2", "b"}, {"p/3", "x"}, {"p/4", "d"}});

    EXPECT_THAT(transaction.list("p/"), ElementsAre("b", "x", "d"));
    EXPECT_EQ(transaction.changes().size(), 3U);
}

}  // namespace
}  // namespace kvstore::metadata
