// Hit rates of the cache's policies under a skewed load, beside exact LRU and LFU.
#include "mvcc/cache/victim_picker.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <tuple>
#include <vector>

#include <gtest/gtest.h>

#include "base/hash.h"

namespace kvstore::mvcc {
namespace {

constexpr std::size_t kSkewedKeyCount = 10'000;
constexpr std::size_t kCachedKeyCount = 1000;
constexpr std::size_t kWarmUpRequests = 40'000;
constexpr std::size_t kMeasuredRequests = 10'000;
constexpr std::uint64_t kLoadBeginsMs = 1'700'000'000'000;

// Zipf's law. The popular keys are neighbours, which is the worst case for a walk in key order.
const std::vector<std::size_t>& skewed_requests() {
    static const std::vector<std::size_t> kRequests = [] {
        std::vector<double> sums;
        double sum = 0;
        for (std::size_t rank = 1; rank <= kSkewedKeyCount; ++rank) {
            sum += 1 / static_cast<double>(rank);
            sums.push_back(sum);
        }
        Random random(1);
        std::vector<std::size_t> keys(kWarmUpRequests + kMeasuredRequests);
        for (std::size_t& key : keys) {
            key = static_cast<std::size_t>(std::ranges::lower_bound(sums, random.real() * sum) -
                                           sums.begin());
        }
        return keys;
    }();
    return kRequests;
}

// In per cent. `is_hit(number, key)` serves a request, and caches the key after a miss.
template <typename Serve>
double measure_hit_rate(Serve is_hit) {
    double hits = 0;
    for (std::size_t number = 0; number < skewed_requests().size(); ++number) {
        hits += is_hit(number, skewed_requests()[number]) && number >= kWarmUpRequests ? 1 : 0;
    }
    return 100 * hits / kMeasuredRequests;
}

double exact_hit_rate(CachePolicy policy) {
    using Entry = std::tuple<std::size_t, std::size_t, std::size_t>;  // uses, time, key
    std::set<Entry> cached;
    std::vector<Entry> entries(kSkewedKeyCount);
    return measure_hit_rate([&](std::size_t number, std::size_t key) {
        const bool is_hit = cached.erase(entries[key]) > 0;
        if (cached.size() == kCachedKeyCount) {
            cached.erase(cached.begin());
        }
        const std::size_t uses = is_hit && is_lfu(policy) ? std::get<0>(entries[key]) + 1 : 0;
        entries[key] = {uses, number + 1, key};
        cached.insert(entries[key]);
        return is_hit;
    });
}

// Ten requests a millisecond. Reads reach the leader every 10 ms.
class ModelCache {
public:
    explicit ModelCache(CachePolicy policy) : picker_(policy, kLoadBeginsMs, 1) {}

    void change_leader() {
        reads_ = ReadTable();
        picker_ = VictimPicker(picker_.policy(), now_ms_, 2);
        next_ = 0;
    }

    bool serve(std::size_t number, std::size_t key) {
        now_ms_ = kLoadBeginsMs + (number / 10);
        if (number % 100 == 0) {
            using Keep = ReadTable::Keep;
            const Keep keep = is_lfu(picker_.policy()) ? Keep::kFrequent : Keep::kRecent;
            reads_.add(unsent_, now_ms_, count_, keep);
            unsent_.clear();
        }
        if (written_ms_[key] != 0) {
            unsent_.push_back(mix64(key + 1));
            return true;
        }
        written_ms_[key] = now_ms_;
        for (++count_; count_ > kCachedKeyCount;) {
            visit_next();
        }
        return false;
    }

private:
    void visit_next() {
        if (written_ms_[next_] != 0) {
            Record record;
            record.version = Version(written_ms_[next_], 0);
            record.version_count = 1;
            if (picker_.should_evict(record, reads_.find(mix64(next_ + 1), now_ms_), now_ms_)) {
                written_ms_[next_] = 0;
                --count_;
            }
        }
        if (++next_ == kSkewedKeyCount) {
            next_ = 0;
            picker_.end_pass();
        }
    }

    VictimPicker picker_;
    ReadTable reads_;
    std::vector<std::uint64_t> written_ms_ = std::vector<std::uint64_t>(kSkewedKeyCount);
    std::vector<std::uint64_t> unsent_;
    std::uint64_t now_ms_ = kLoadBeginsMs;
    std::size_t count_ = 0;
    std::size_t next_ = 0;
};

TEST(CacheVictimPicker, NearlyMatchesTheExactPolicyAlsoRightAfterALeaderChange) {
    for (const CachePolicy policy : {CachePolicy::kAllKeysLru, CachePolicy::kAllKeysLfu}) {
        ModelCache steady(policy);
        ModelCache changed(policy);

        const double exact = exact_hit_rate(policy);
        const double of_steady = measure_hit_rate(
            [&](std::size_t number, std::size_t key) { return steady.serve(number, key); });
        const double of_changed = measure_hit_rate([&](std::size_t number, std::size_t key) {
            if (number == kWarmUpRequests) {
                changed.change_leader();
            }
            return changed.serve(number, key);
        });

        EXPECT_GT(of_steady, exact - 1) << name_of(policy);
        // Redis' sampled LFU is itself 0.4 to 0.8 points below the exact one.
        EXPECT_GT(of_changed, exact - (is_lfu(policy) ? 3.4 : 2)) << name_of(policy);
    }
}

// Returns: the keys, of 0 to 79, that a second pass evicts. `describe` fills in a key's record.
template <typename Describe>
std::vector<std::uint64_t> second_pass_victims(CachePolicy policy, Describe describe) {
    VictimPicker picker(policy, 0, 1);
    std::vector<std::uint64_t> victims;
    for (int pass = 0; pass < 2; ++pass) {
        for (std::uint64_t key = 0; key < 80; ++key) {
            Record record;
            record.version = Version(kLoadBeginsMs, 0);
            describe(key, record);
            if (picker.should_evict(record, {}, kLoadBeginsMs)) {
                victims.push_back(key);
            }
        }
        EXPECT_TRUE(picker.end_pass());
    }
    EXPECT_FALSE(picker.end_pass());
    return victims;
}

TEST(CacheVictimPicker, EvictsTheKeysThatExpireFirst) {
    const auto victims =
        second_pass_victims(CachePolicy::kVolatileTtl, [](std::uint64_t key, Record& record) {
            record.expires_at_ms = kLoadBeginsMs + 100 - key;
        });

    ASSERT_GE(victims.size(), 10U);
    EXPECT_EQ(victims.front(), 80 - victims.size());
}

TEST(CacheVictimPicker, CountsOverwritesAsUses) {
    const auto victims = second_pass_victims(
        CachePolicy::kAllKeysLfu,
        [](std::uint64_t key, Record& record) { record.version_count = key + 1; });

    ASSERT_GE(victims.size(), 10U);
    EXPECT_EQ(victims.back(), victims.size() - 1);
}

}  // namespace
}  // namespace kvstore::mvcc
