// Runs of keys and overwrites in place, in one table. row_reader_test.cc has the real threads.
#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>
#include <sys/mman.h>

#include "base/assert.h"
#include "base/callback.h"
#include "base/random.h"
#include "storage/memory/table.h"
#include "storage/memory/table_set.h"
#include "storage/planted_bugs.h"

namespace kvstore::storage::memory {
namespace {

// Tries the guess first. Returns: a null view for an absent key.
ByteView find_like_engine(MemoryTable& table, ByteView key) {
    ByteView value;
    static_cast<void>(table.find_hinted(key, &value) || table.find(key, &value));
    return value;
}

// Returns: false, with nothing changed, if the table does not allow it.
bool find_and_overwrite(MemoryTable& table, ByteView key, ByteView value) {
    static_cast<void>(find_like_engine(table, key));
    const bool is_allowed = table.can_overwrite(key, value.size());
    if (is_allowed) {
        const std::size_t head_size = std::min<std::size_t>(value.size(), 8);
        table.overwrite(value.substr(0, head_size), value.substr(head_size));
    }
    return is_allowed;
}

// Uses no guess, and does not count as the last find. Returns: a null view for an absent key.
ByteView peek_value(const MemoryTable& table, ByteView key) {
    ByteView value;
    static_cast<void>(table.find(key, &value));
    return value;
}

class TableOverwrite : public ::testing::Test {
protected:
    EpochDomain epochs_;
    MemoryTable table_{&epochs_, MemoryTable::Access::kHashedAndOrdered, /*hash_seed=*/5};
};

// The rows of one size lie side by side, and each gets another new size.
TEST_F(TableOverwrite, StaysInsideItsSlotAtEverySize) {
    constexpr std::size_t kRowCount = 41;
    using Sizes = std::pair<std::size_t, std::size_t>;
    for (const auto& [first, last] : {Sizes(20, 290), Sizes(1000, 1060), Sizes(8170, 8200)}) {
        for (std::size_t size = first; size <= last; ++size) {
            std::map<Bytes, Bytes> expected;
            for (std::size_t i = 0; i < kRowCount; ++i) {
                const Bytes key = std::to_string(100 + i);
                table_.put(key, expected[key] = Bytes(size, 'o'), {});
            }

            std::size_t new_size = size - (kRowCount / 2);
            for (auto& [key, value] : expected) {
                const Bytes changed(new_size++, 'n');
                const bool is_overwritten = find_and_overwrite(table_, key, changed);
                value = is_overwritten ? changed : value;
                if (changed.size() == size && size >= 32) {
                    ASSERT_TRUE(is_overwritten) << size;
                }
            }

            for (const auto& [key, value] : expected) {
                ASSERT_TRUE(peek_value(table_, key) == value) << size << " " << key;
            }
            table_.check();
            table_.erase_range({}, {});
            table_.reclaim(epochs_.advance());
        }
    }
}

TEST_F(TableOverwrite, IsRefusedUnlessTheKeyWasFoundLastAndIsStillInThatEntry) {
    const Bytes value(100, 'v');
    table_.put("a", value, {});
    table_.put("b", value, {});
    EXPECT_FALSE(table_.can_overwrite("b", value.size()));

    ASSERT_TRUE(table_.find_entry("a"));
    EXPECT_TRUE(table_.can_overwrite("a", value.size()));
    EXPECT_FALSE(table_.can_overwrite("b", value.size()));
    EXPECT_FALSE(table_.can_overwrite("a", value.size() / 2)) << "it would waste the slot";

    table_.put("a", value, {});
    EXPECT_FALSE(table_.can_overwrite("a", value.size()));

    ASSERT_TRUE(table_.find_entry("a"));
    table_.erase("a");
    EXPECT_FALSE(table_.can_overwrite("a", value.size()));
}

TEST_F(TableOverwrite, AGuessDoesNotOutliveItsEntry) {
    const std::array<ByteView, 4> keys = {"replaced", "erased", "reused", "replaced"};
    for (const ByteView key : keys) {
        table_.put(key, Bytes(100, 'o'), {});
    }
    table_.reclaim(epochs_.advance());
    const char* const slot = peek_value(table_, "reused").data();
    table_.hint_all(keys);

    table_.erase("reused");
    table_.reclaim(epochs_.advance());
    table_.put("tenant", Bytes(100, 't'), {});
    ASSERT_TRUE(peek_value(table_, "tenant").data() == slot);
    table_.put("replaced", "new", {});
    table_.erase("erased");

    EXPECT_EQ(find_like_engine(table_, "replaced"), "new");
    EXPECT_EQ(find_like_engine(table_, "erased").data(), nullptr);
    EXPECT_FALSE(find_and_overwrite(table_, "reused", Bytes(100, 'n')));
    EXPECT_EQ(find_like_engine(table_, "replaced"), "new");
    EXPECT_EQ(peek_value(table_, "tenant"), Bytes(100, 't'));
}

// ---- against a model ----

// Most calls concern the keys of the last hint_all(), so they meet its guesses.
class OverwriteTrial {
public:
    explicit OverwriteTrial(std::uint64_t seed)
        : random_(seed), table_(&epochs_, MemoryTable::Access::kHashedAndOrdered, seed) {}

    void step() {
        const std::uint64_t kind = random_.below(100);
        if (kind < 10) {
            hinted_ = any_run();
            next_hinted_ = 0;
            table_.hint_all(std::vector<ByteView>(hinted_.begin(), hinted_.end()));
        } else if (kind < 15) {
            find_run();
        } else if (kind < 70) {
            const bool is_in_order = next_hinted_ < hinted_.size() && random_.chance(4, 5);
            replace(is_in_order ? hinted_[next_hinted_] : any_key());
        } else {
            disturb();
        }
    }

    void expect_all_rows() {
        table_.check();
        MemoryTable::Cursor cursor(&table_);
        cursor.seek({});
        for (const auto& [key, value] : model_) {
            ASSERT_TRUE(cursor.valid() && cursor.key() == key && cursor.value() == value) << key;
            cursor.next();
        }
        EXPECT_FALSE(cursor.valid());
    }

    [[nodiscard]] std::size_t overwrite_count() const { return overwrite_count_; }
    [[nodiscard]] std::size_t evacuated_count() const { return evacuated_count_; }

private:
    // The empty key, and keys whose size takes one byte and two.
    Bytes any_key() {
        if (!hinted_.empty() && random_.chance(1, 2)) {
            return hinted_[random_.below(hinted_.size())];
        }
        const std::uint64_t number = random_.below(300);
        return number == 0 ? Bytes() : std::to_string(number) + Bytes(number % 7 * 22, 'k');
    }

    std::vector<Bytes> any_run() {
        std::vector<Bytes> keys(random_.below(kRunKeysMax + 1));
        for (std::size_t i = 0; i < keys.size(); ++i) {
            keys[i] = i > 0 && random_.chance(1, 5) ? keys[random_.below(i)] : any_key();
        }
        return keys;
    }

    // Near the old size, or near one at which the layout or the kind of slot changes.
    Bytes any_value(const Bytes& key) {
        static constexpr std::array<std::size_t, 8> kSizes = {
            0, 127, 127, 245, 1015, 7500, 8180, 16'383};
        const auto old = model_.find(key);
        std::size_t size = old != model_.end() && random_.chance(4, 5)
                               ? old->second.size()
                               : kSizes[random_.below(kSizes.size())];
        size += random_.below(13);
        size -= std::min<std::size_t>(size, 6);
        Bytes value = std::to_string(++value_count_);
        value.resize(size, static_cast<char>('a' + (value_count_ % 26)));
        return value;
    }

    // A null view stands for an absent key.
    [[nodiscard]] bool agrees(const Bytes& key, ByteView value) const {
        const auto row = model_.find(key);
        return row == model_.end() ? value.data() == nullptr
                                   : value.data() != nullptr && value == row->second;
    }

    void find_run() {
        const std::vector<Bytes> keys = any_run();
        std::vector<ByteView> values(keys.size(), "stale");
        table_.find_all(std::vector<ByteView>(keys.begin(), keys.end()), values);
        for (std::size_t i = 0; i < keys.size(); ++i) {
            EXPECT_TRUE(agrees(keys[i], values[i])) << keys[i];
        }
    }

    // Now and then another call comes after the find, or a second write follows without one.
    void replace(const Bytes& found_key) {
        ++next_hinted_;
        ASSERT_TRUE(agrees(found_key, find_like_engine(table_, found_key))) << found_key;
        do {
            if (random_.chance(1, 5)) {
                disturb();
            }
            overwrite_or_put(random_.chance(1, 10) ? any_key() : found_key);
        } while (random_.chance(1, 4));
    }

    void overwrite_or_put(const Bytes& key) {
        const Bytes value = any_value(key);
        const ByteView head = ByteView(value).substr(0, random_.below(value.size() + 1));
        const ByteView tail = ByteView(value).substr(head.size());
        if (table_.can_overwrite(key, value.size())) {
            const ByteView old = table_.found_entry().value;
            ASSERT_TRUE(agrees(key, old)) << key;
            table_.overwrite(head, tail);
            ASSERT_TRUE(peek_value(table_, key).data() == old.data()) << key;
            ++overwrite_count_;
        } else {
            table_.put(key, head, tail);
        }
        model_[key] = value;
        ASSERT_TRUE(agrees(key, peek_value(table_, key))) << key;
    }

    void disturb() {
        const Bytes key = any_key();
        const std::uint64_t kind = random_.below(100);
        if (kind < 35) {
            const Bytes value = any_value(key);
            EXPECT_EQ(table_.put(key, value, {}), model_.insert_or_assign(key, value).second);
        } else if (kind < 65) {
            EXPECT_EQ(table_.erase(key), model_.erase(key) == 1);
        } else if (kind < 67) {
            const Bytes end = key + '\xff';
            table_.erase_range(key, end);
            model_.erase(model_.lower_bound(key), model_.lower_bound(end));
        } else if (kind < 92) {
            table_.reclaim(epochs_.advance());
        } else {
            move_some();
        }
    }

    void move_some() {
        if (!move_from_) {
            evacuated_count_ += table_.arena().begin_evacuation();
        }
        move_from_ = table_.move_entries(move_from_.value_or(Bytes()), 100);
        if (!move_from_) {
            table_.arena().end_evacuation();
        }
    }

    Random random_;
    EpochDomain epochs_;
    MemoryTable table_;
    std::map<Bytes, Bytes> model_;
    std::vector<Bytes> hinted_;
    std::size_t next_hinted_ = 0;
    std::optional<Bytes> move_from_;  // nullopt: no evacuation is under way
    std::uint64_t value_count_ = 0;
    std::size_t overwrite_count_ = 0;
    std::size_t evacuated_count_ = 0;
};

TEST(TableOverwriteModel, RunsAndOverwritesAgreeWithAnOrderedMap) {
    std::size_t overwrite_count = 0;
    std::size_t evacuated_count = 0;
    for (std::uint64_t seed = 1; seed <= 6; ++seed) {
        SCOPED_TRACE(seed);
        OverwriteTrial trial(seed);
        for (int step = 1; step <= 5'000 && !HasFailure(); ++step) {
            trial.step();
            if (step % 250 == 0) {
                trial.expect_all_rows();
            }
        }
        overwrite_count += trial.overwrite_count();
        evacuated_count += trial.evacuated_count();
    }

    EXPECT_GT(overwrite_count, 1'000U);
    EXPECT_GT(evacuated_count, 0U);
}

// ---- a read and an overwrite that interrupt each other ----

constexpr std::size_t kSystemPageSize = 4096;

struct Interruption {
    char* page;
    Callback<void()> action;
};
// NOLINTNEXTLINE(*-non-const-global-variables): a signal handler has no other way to its state
std::atomic<Interruption*> pending_interruption = nullptr;

void run_interruption(int /*signal*/) {
    Interruption* const interruption = pending_interruption.exchange(nullptr);
    KVSTORE_ASSERT(interruption != nullptr);
    KVSTORE_ASSERT(mprotect(interruption->page, kSystemPageSize, PROT_READ | PROT_WRITE) == 0);
    interruption->action();
}

// One row lies in two pages of memory, and the second is protected. The first access to that page
// faults, and the signal handler plays the other core. So the order never depends on a scheduler.
class InterruptedOverwrite : public ::testing::Test {
protected:
    void SetUp() override {
        tables_.put(Table::kCurrent, "key", old_, {});
        seen_.reserve(old_.size());  // a signal handler must not allocate
        const ByteView value = peek_value(tables_.rows(Table::kCurrent), "key");
        // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): the arena is writable
        char* const end = const_cast<char*>(value.data()) + value.size();
        page_ = end - (reinterpret_cast<std::uintptr_t>(end) % kSystemPageSize);
        if (mprotect(page_, kSystemPageSize, PROT_READ | PROT_WRITE) != 0) {
            GTEST_SKIP() << "a row fits into one page of this system";
        }
    }

    void read_within_overwrite() {
        interrupt([this] { overwrite_row(); }, [this] { read_row(); });
    }
    void overwrite_within_read() {
        interrupt([this] { read_row(); }, [this] { overwrite_row(); });
    }
    void read_row() { found_ = reader_->find("key", &seen_); }
    [[nodiscard]] bool is_torn() const {
        return found_ == Lookup::kFound && seen_ != old_ && seen_ != new_;
    }

    const Bytes old_ = Bytes(8000, 'o');
    const Bytes new_ = Bytes(7900, 'n');
    Lookup found_ = Lookup::kAbsent;
    Bytes seen_;

private:
    void overwrite_row() {
        KVSTORE_ASSERT(find_and_overwrite(tables_.unobserved(Table::kCurrent), "key", new_));
    }

    void interrupt(Callback<void()> outer, Callback<void()> inner) {
        Interruption interruption{.page = page_, .action = std::move(inner)};
        pending_interruption = &interruption;
        struct sigaction handling = {};
        struct sigaction before = {};
        handling.sa_handler = run_interruption;
        KVSTORE_ASSERT(sigaction(SIGSEGV, &handling, &before) == 0);
        KVSTORE_ASSERT(mprotect(page_, kSystemPageSize, PROT_NONE) == 0);
        outer();
        KVSTORE_ASSERT(sigaction(SIGSEGV, &before, nullptr) == 0);
        EXPECT_TRUE(pending_interruption.exchange(nullptr) == nullptr) << "it was not interrupted";
    }

    TableSet tables_;
    std::unique_ptr<RowReader> reader_ = tables_.add_reader();
    char* page_ = nullptr;
};

TEST_F(InterruptedOverwrite, AReaderGivesUpWhileTheWriterStandsInTheMiddle) {
    read_within_overwrite();
    EXPECT_EQ(found_, Lookup::kMustWait);

    read_row();
    EXPECT_EQ(found_, Lookup::kFound);
    EXPECT_TRUE(seen_ == new_);
}

TEST_F(InterruptedOverwrite, AReaderCopiesAgainWhenTheWriterOvertakesIt) {
    overwrite_within_read();

    EXPECT_EQ(found_, Lookup::kFound);
    EXPECT_TRUE(seen_ == new_);
}

#ifdef KVSTORE_PLANTED_BUGS

TEST_F(InterruptedOverwrite, ThePlantedBugShowsAHalfWrittenRow) {
    const ScopedPlantedBug planted(bugs::kMemoryReadsTornRow);

    read_within_overwrite();

    EXPECT_TRUE(is_torn());
}

TEST_F(InterruptedOverwrite, ThePlantedBugKeepsAnOvertakenCopy) {
    const ScopedPlantedBug planted(bugs::kMemoryReadsTornRow);

    overwrite_within_read();

    EXPECT_TRUE(is_torn());
}

#endif

}  // namespace
}  // namespace kvstore::storage::memory
