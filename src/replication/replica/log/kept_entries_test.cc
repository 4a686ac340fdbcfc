#include "replication/replica/log/kept_entries.h"

#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/log.h"
#include "sim/world.h"

namespace kvstore::replication {
namespace {

using std::chrono::seconds;

constexpr std::size_t kSize = 100'000;

raft::Entry entry(std::uint64_t index, std::uint64_t term, std::size_t size = kSize) {
    return {.term = Term(term),
            .index = Index(index),
            .data = raft::Payload::copy_of(std::to_string(index) + std::string(size, 'x'))};
}

class KeptEntriesTest : public ::testing::Test {
protected:
    KeptEntriesTest() {
        set_log_level(LogLevel::kOff);
        kept_ = std::make_unique<KeptEntries>(
            machine_.env(), "shards/7/kept", budget_, [this] { ++loaded_; });
    }
    ~KeptEntriesTest() override {
        world_.block_on(machine_, end(kept_.get()));
        kept_.reset();
        EXPECT_EQ(budget_.bytes.value(), 0U);
        EXPECT_EQ(budget_.unwritten.value(), 0U);
        set_log_level(LogLevel::kInfo);
    }
    static async::Task<bool> end(KeptEntries* kept) {
        co_await kept->stop();
        co_return true;
    }
    // Entries from 11 to `last`, of term 3 from 41 on.
    void push_to(std::uint64_t last) {
        for (std::uint64_t index = 11; index <= last; ++index) {
            kept_->push(entry(index, index > 40 ? 3 : 2), Term(index > 41 ? 3 : 2));
            world_.run_for(std::chrono::milliseconds(10));
        }
    }
    // Everything from `low` on, however often it has to be asked for.
    std::vector<raft::Entry> read_from(std::uint64_t low) {
        std::vector<raft::Entry> all;
        Index next(low);
        while (!kept_->empty() && next <= kept_->last_index()) {
            const int before = loaded_;
            const auto answer = kept_->entries(next, kept_->last_index().next(), 3 * kSize, all);
            if (answer == raft::LogAnswer::kNotLoaded) {
                EXPECT_TRUE(world_.run_until([&] { return loaded_ > before; }, seconds(5)));
            } else {
                next = all.back().index.next();
            }
        }
        return all;
    }
    std::size_t file_count() {
        const auto files = world_.block_on(machine_, machine_.env().disk.list("shards/7/kept"));
        return files.ok() ? files->size() : 0;
    }

    sim::World world_{1};
    sim::Host& machine_ = world_.add_host("n1");
    KeptBudget budget_{.unwritten_max = 10 * kSize};
    int loaded_ = 0;
    std::unique_ptr<KeptEntries> kept_;
};

TEST_F(KeptEntriesTest, GivesBackWhatItWasGivenFromAnyPlace) {
    push_to(150);
    EXPECT_GT(file_count(), 10U);

    for (const std::uint64_t low : {11U, 12U, 75U, 150U}) {
        const std::vector<raft::Entry> entries = read_from(low);
        ASSERT_EQ(entries.size(), 151 - low);
        for (std::uint64_t index = low; index <= 150; ++index) {
            EXPECT_EQ(entries[index - low], entry(index, index > 40 ? 3 : 2));
        }
    }
    EXPECT_GT(loaded_, 0);
}

TEST_F(KeptEntriesTest, KnowsEveryTermWithoutReading) {
    push_to(60);

    EXPECT_EQ(kept_->term(Index(9)), std::nullopt);
    EXPECT_EQ(kept_->term(Index(10)), Term(2)) << "before the first";
    EXPECT_EQ(kept_->term(Index(40)), Term(2));
    EXPECT_EQ(kept_->term(Index(41)), Term(3));
    EXPECT_EQ(kept_->term(Index(60)), Term(3));
    EXPECT_EQ(kept_->term(Index(61)), std::nullopt);
    EXPECT_EQ(loaded_, 0);
}

TEST_F(KeptEntriesTest, WritesNothingWhileMemoryHasRoom) {
    budget_.unwritten_max = 1'000 * kSize;
    push_to(150);

    EXPECT_EQ(read_from(11).size(), 140U);
    EXPECT_EQ(file_count(), 0U);
    EXPECT_EQ(loaded_, 0);
}

TEST_F(KeptEntriesTest, LetsGoOfWhatNobodyNeeds) {
    push_to(150);
    const std::size_t before = file_count();

    kept_->release(Index(100));
    world_.run_for(seconds(1));
    EXPECT_GT(kept_->first_index(), Index(80));
    EXPECT_LE(kept_->first_index(), Index(101));
    EXPECT_LT(file_count(), before / 2);
    EXPECT_EQ(read_from(101).size(), 50U);

    kept_->release(Index(150));
    world_.run_for(seconds(1));
    EXPECT_TRUE(kept_->empty());
    EXPECT_EQ(file_count(), 0U);
}

TEST_F(KeptEntriesTest, GivesAllUpAboveItsBoundAndBeginsAgain) {
    budget_.bytes_max = 50 * kSize;
    push_to(59);
    ASSERT_EQ(kept_->first_index(), Index(11));

    push_to(0);
    kept_->push(entry(60, 3, 2 * kSize), Term(3));
    EXPECT_TRUE(kept_->empty());
    EXPECT_EQ(budget_.bytes.value(), 0U);

    kept_->push(entry(90, 4), Term(3));
    EXPECT_EQ(kept_->first_index(), Index(90));
    EXPECT_EQ(read_from(90).size(), 1U);
}

// As when the replica was sent a state itself, and leads later.
TEST_F(KeptEntriesTest, WritesOnAfterItsFolderWasTakenAway) {
    push_to(150);
    kept_->clear();
    world_.run_for(seconds(1));
    ASSERT_TRUE(world_.block_on(machine_, machine_.env().disk.remove("shards/7/kept")).ok());

    push_to(150);

    EXPECT_GT(file_count(), 10U);
    EXPECT_EQ(read_from(11).size(), 140U);
}

TEST_F(KeptEntriesTest, GivesAllUpWhenAFileIsDamagedOrGone) {
    for (const bool is_gone : {false, true}) {
        push_to(150);
        const auto files = world_.block_on(machine_, machine_.env().disk.list("shards/7/kept"));
        ASSERT_TRUE(files.ok());
        for (const env::DirectoryEntry& file : *files) {
            const std::string path = "shards/7/kept/" + file.name;
            ASSERT_TRUE(world_.block_on(machine_, machine_.env().disk.remove(path)).ok());
            if (!is_gone) {
                ASSERT_TRUE(
                    world_
                        .block_on(machine_,
                                  env::write_file_atomically(&machine_.env().disk, path, "rubbish"))
                        .ok());
            }
        }

        EXPECT_TRUE(read_from(11).empty());
        EXPECT_TRUE(kept_->empty());
        EXPECT_EQ(budget_.bytes.value(), 0U);
    }
}

}  // namespace
}  // namespace kvstore::replication
