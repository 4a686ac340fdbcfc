// Reads of the past with and without the cache: equal answers, and work that ignores the backlog.
#include "storage/history/read_cache.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "sim/world.h"
#include "storage/engines.h"
#include "storage/history/change_log.h"

namespace kvstore::storage::history {
namespace {

using FoundRows = std::vector<std::pair<Bytes, Bytes>>;

Bytes padded_key(std::uint64_t number) {
    const std::string digits = std::to_string(number);
    return "key:" + std::string(8 - digits.size(), '0') + digits;
}

// The change log of an engine that holds nothing else.
class WrittenLog {
public:
    explicit WrittenLog(HistoryOptions history) {
        EngineOptions options{.shard = ShardId(1), .history = history};
        options.memory = make_shared_memory(1U << 30U);
        engine_ = wait(open_engine(&host_.env(), "engine", options)).value();
    }
    WrittenLog(const WrittenLog&) = delete;
    WrittenLog& operator=(const WrittenLog&) = delete;
    ~WrittenLog() { EXPECT_TRUE(wait(engine_->close()).ok()); }

    template <typename T>
    T wait(async::Task<T> task) {
        return world_.block_on(host_, std::move(task));
    }
    ChangeLog& log() { return *engine_->changes(); }
    [[nodiscard]] Revision revision() const { return revision_; }

    // One revision.
    void write(const std::vector<Bytes>& keys, std::size_t value_size) {
        revision_ = revision_.next();
        for (const Bytes& key : keys) {
            Bytes value = std::to_string(++write_count_);
            value.resize(value.size() + value_size, 'v');
            auto& [born, record] = current_[key];
            log().append({.kind = 1,
                          .revision = revision_,
                          .time_ms = 1,
                          .key = key,
                          .head = value,
                          .tail = {},
                          .born = born,
                          .replaced_size = record.size(),
                          .replaced = record});
            born = revision_;
            record = std::move(value);
        }
        if (revision_.value() % 16 == 0) {
            wait(end_piece());
        }
    }
    void pass(Duration span) {
        wait(tend());
        world_.run_for(span);
    }
    FoundRows find(const PastQuery& query) {
        Callback<Status()> go_on = [] {
            return Status();
        };
        FoundRows rows;
        auto found = wait(log().find_past(query, query.at, std::move(go_on)));
        for (PastRow& row : found.value()) {
            rows.emplace_back(std::move(row.key), std::move(row.record));
        }
        return rows;
    }
    // In bytes of files. A lifetime costs about as much as 64 of them.
    std::uint64_t work() {
        return log().read_counts().file_bytes + (64 * log().read_counts().lifetimes);
    }

private:
    async::Task<bool> end_piece() {
        log().end_piece();
        co_await log().wait_for_room();
        co_return true;
    }
    async::Task<bool> tend() {
        log().tend();
        co_return true;
    }

    sim::World world_{1};
    sim::Host& host_ = world_.add_host("n1");
    std::unique_ptr<Engine> engine_;
    std::map<Bytes, std::pair<Revision, Bytes>> current_;
    Revision revision_;
    std::uint64_t write_count_ = 0;
};

PastQuery draw_past_query(Random& random, Revision at, std::uint64_t key_count) {
    PastQuery query{.at = at,
                    .from = padded_key(random.below(key_count)),
                    .to = random.chance(1, 3) ? Bytes() : padded_key(random.below(key_count + 1)),
                    .is_reverse = random.chance(1, 4),
                    .count_max = 1 + random.below(20),
                    .bytes_max = random.chance(1, 4) ? random.below(500) : 100'000,
                    .head_bytes_max = 4,
                    .has_heads_only = random.chance(1, 4)};
    query.to = random.chance(1, 5) ? query.from + '\0' : query.to;
    return query;
}

void compare_with_plain_scan(std::uint64_t seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    HistoryOptions options = HistoryOptions::with_files_of(std::uint64_t{2048} << random.below(8));
    options.span_bytes = 256U << random.below(3);
    options.read_cache_bytes = std::uint64_t{2048} << random.below(10);
    WrittenLog cached(options);
    options.read_cache_bytes = 0;
    WrittenLog plain(options);
    const std::uint64_t key_count = 1 + random.below(random.chance(1, 3) ? 4 : 300);
    for (int step = 0; step < 25 && !::testing::Test::HasFailure(); ++step) {
        for (std::uint64_t i = 1 + random.below(150); i > 0; --i) {
            const std::vector keys{padded_key(random.below(key_count)),
                                   padded_key(random.below(key_count))};
            const std::size_t size = random.below(60);
            cached.write(keys, size);
            plain.write(keys, size);
        }
        const std::uint64_t floor = cached.log().floor().value();
        const Revision at(random.between(floor, cached.revision().value()));
        PastQuery query = draw_past_query(random, at, key_count);
        for (int i = 0; i < 12; ++i) {
            const FoundRows rows = plain.find(query);
            ASSERT_EQ(cached.find(query), rows) << step;
            // Mostly the next page, as a scan asks for it.
            if (rows.size() > 1 && !query.is_reverse) {
                query.from = rows.back().first;
            } else {
                query = draw_past_query(random, query.at.plus(random.below(2)), key_count);
            }
        }
        const Duration span = std::chrono::seconds(random.chance(1, 10) ? 20 : 0);
        const Revision raised(random.chance(1, 10) ? at.value() / 2 : 0);
        for (WrittenLog* const each : {&cached, &plain}) {
            each->log().raise_floor(raised);
            each->pass(span);
        }
    }
}

TEST(HistoryReadCache, AnswersAsThePlainScanDoes) {
    for (std::uint64_t seed = 1; seed <= 20 && !HasFailure(); ++seed) {
        compare_with_plain_scan(seed);
    }
}

HistoryOptions small_files() {
    HistoryOptions options = HistoryOptions::with_files_of(1U << 20U);
    options.span_bytes = 4096;
    return options;
}

TEST(HistoryMemory, OfABacklogIsKeptForTheNextOneAndThenReturned) {
    WrittenLog written(HistoryOptions::with_files_of(4U << 20U));
    std::uint64_t key_count = 0;
    const auto write_backlog = [&] {
        for (int revision = 0; revision < 16; ++revision) {
            std::vector<Bytes> keys(100);
            std::ranges::generate(keys, [&] { return padded_key(key_count++); });
            written.write(keys, 1000);
        }
        return written.log().memory_bytes();
    };
    const auto pass_seconds = [&](int count) {
        for (; count > 0; --count) {
            written.pass(std::chrono::seconds(1));
        }
        return written.log().memory_bytes();
    };

    const std::uint64_t peak = write_backlog();
    EXPECT_GT(pass_seconds(2), peak * 9 / 10);
    EXPECT_LT(write_backlog(), peak * 12 / 10);

    EXPECT_LT(pass_seconds(7), peak / 10);
    EXPECT_TRUE(written.wait(written.log().verify()).ok());
}

// Reads a collection of three pages at each of 600 revisions that have changed one page.
std::uint64_t work_of_events(HistoryOptions options, int backlog) {
    constexpr std::uint64_t kCollections = 20;
    WrittenLog written(options);
    Random random(1);
    const auto change = [&] {
        const std::uint64_t collection = random.below(kCollections);
        written.write({padded_key((3 * collection) + random.below(3))}, 100);
        return collection;
    };
    for (std::uint64_t page = 0; page < 3 * kCollections; ++page) {
        written.write({padded_key(page)}, 100);
    }
    std::vector<PastQuery> events;
    while (events.size() < 600) {
        const std::uint64_t first = 3 * change();
        events.push_back(
            {.at = written.revision(), .from = padded_key(first), .to = padded_key(first + 3)});
    }
    for (int i = 0; i < backlog; ++i) {
        change();
    }
    written.pass(std::chrono::seconds(1));
    // The first reads build the indexes, in one pass over the backlog.
    for (std::size_t i = 0; i < 3; ++i) {
        written.find(events[i]);
    }
    const std::uint64_t before = written.work();
    for (std::size_t i = 3; i < (options.read_cache_bytes != 0 ? events.size() : 9); ++i) {
        written.find(events[i]);
    }
    return (written.work() - before) / (options.read_cache_bytes != 0 ? events.size() - 3 : 6);
}

TEST(HistoryReadCache, AnEventCostsTheSameBehindAnyBacklog) {
    const std::uint64_t without = work_of_events(small_files(), 0);
    EXPECT_LE(work_of_events(small_files(), 5'000), without * 3 / 2);
    EXPECT_LE(work_of_events(small_files(), 100'000), without * 3 / 2);
    HistoryOptions plain = small_files();
    plain.read_cache_bytes = 0;
    EXPECT_GE(work_of_events(plain, 5'000), without * 20);
}

// All keys are overwritten in a random order, so each page has records all over the files.
std::uint64_t work_of_copy(HistoryOptions options, int backlog) {
    constexpr std::uint64_t kKeys = 5'000;
    WrittenLog written(options);
    Random random(1);
    for (std::uint64_t key = 0; key < kKeys; ++key) {
        written.write({padded_key(key * 1'237 % kKeys)}, 50);
    }
    const Revision at = written.revision();
    for (int i = 0; i < backlog; ++i) {
        written.write({padded_key(random.below(kKeys))}, 50);
    }
    written.pass(std::chrono::seconds(1));
    std::uint64_t before = 0;
    for (std::uint64_t key = 0; key < kKeys; key += 100) {
        before = key == 300 ? written.work() : before;
        written.find({.at = at, .from = padded_key(key), .to = padded_key(key + 100)});
    }
    return written.work() - before;
}

TEST(HistoryReadCache, AScanOfOldRecordsCostsTheSameBehindAnyBacklog) {
    // Enough to overwrite nearly all keys.
    const std::uint64_t behind_few = work_of_copy(small_files(), 20'000);
    EXPECT_LE(work_of_copy(small_files(), 200'000), behind_few * 3 / 2);
    HistoryOptions plain = small_files();
    plain.read_cache_bytes = 0;
    EXPECT_GE(work_of_copy(plain, 20'000), behind_few * 5);
}

TEST(HistoryReadCache, StaysWithinItsLimit) {
    HistoryOptions options = small_files();
    options.read_cache_bytes = 128U << 10U;
    WrittenLog written(options);
    Random random(1);
    for (int i = 0; i < 20'000; ++i) {
        written.write({padded_key(random.below(5'000))}, 50);
    }
    written.pass(std::chrono::seconds(20));
    const std::uint64_t idle = written.log().memory_bytes();

    std::uint64_t highest = 0;
    for (int i = 0; i < 40; ++i) {
        written.find(draw_past_query(random, Revision(10'000), 5'000));
        highest = std::max(highest, written.log().memory_bytes());
    }

    EXPECT_GT(highest, idle);
    EXPECT_LE(highest, idle + options.read_cache_bytes);
}

TEST(HistoryReadCache, OnlyRepeatedReadsFillItAndItGoesWhenTheyEnd) {
    WrittenLog written(small_files());
    for (std::uint64_t i = 0; i < 4'000; ++i) {
        written.write({padded_key(i % 2'000)}, 50);
    }
    const auto idle_bytes = [&written] {
        for (int i = 0; i < 4; ++i) {
            written.pass(std::chrono::seconds(20));
        }
        return written.log().memory_bytes();
    };
    const std::uint64_t idle = idle_bytes();
    const PastQuery query{.at = Revision(2'000), .from = "none", .to = "nothing"};
    written.find(query);
    EXPECT_EQ(written.log().memory_bytes(), idle);
    written.find(query);
    EXPECT_GT(written.log().memory_bytes(), idle + 10'000);
    EXPECT_EQ(idle_bytes(), idle);
}

}  // namespace
}  // namespace kvstore::storage::history
