#include "redis/strings/hyperloglog.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "script/interpreter.h"

namespace kvstore::redis {
namespace {

// Its length varies, so that the hash meets every tail.
Bytes hll_element(std::size_t number) {
    return std::to_string(number) + Bytes(number % 19, 'x');
}

void add_hll_elements(Bytes& value, std::size_t from, std::size_t to) {
    std::vector<Bytes> elements;
    for (std::size_t number = from; number < to; ++number) {
        elements.push_back(hll_element(number));
    }
    const std::vector<ByteView> views(elements.begin(), elements.end());
    value = edit_hyperloglog(value, views).value().applied_to(value);
}

Bytes hll_of_range(std::size_t from, std::size_t to) {
    Bytes value = HyperLogLog().encode();
    add_hll_elements(value, from, to);
    return value;
}

Bytes sparse_hll(ByteView runs) {
    return HyperLogLog().encode().substr(0, 16) + Bytes(runs);
}

TEST(HyperLogLogs, HaveTheBytesAndCountsOfRedis) {
    struct Recorded {
        std::size_t elements;
        std::int64_t count;
        std::size_t size;
        std::string_view sha1;
    };
    // PFCOUNT, STRLEN and the value after PFADD of the first elements, on Redis 7.0.15.
    constexpr auto kRecorded = std::to_array<Recorded>({
        {0, 0, 18, "e2c2a4d6f667db2d3180523f3c7a9bda5a4db0fc"},
        {1, 1, 21, "120dd8713612b3f707ebf840484a86f59ff70a64"},
        {3, 3, 27, "f98c237f2906f7659f5339b9bd3a4b8031203afc"},
        {100, 100, 293, "7ded873288b8e6c9337886549c881908ea4d99eb"},
        {1000, 1007, 1918, "cfe621d4ac4be8176aa18ae00847c71dba4306b5"},
        {1600, 1611, 2890, "608e995762e5200f7794105436e3044870fd240e"},
        {1700, 1717, 12304, "9fe4b36ad2b2a9924eafa7ac5a64505c1c7baa5a"},
        {5000, 5046, 12304, "36910b8446f136ec17601bc08c50cf28bb3eb5ec"},
        {40000, 40192, 12304, "74e24eb7aebbf24b2836335343b128c123348412"},
        {100000, 100439, 12304, "128921871d6aadb1ef74bae05dd12b4b0be6d9de"},
    });
    Bytes value = HyperLogLog().encode();
    std::size_t added = 0;

    for (const Recorded& recorded : kRecorded) {
        add_hll_elements(value, added, recorded.elements);
        added = recorded.elements;

        EXPECT_EQ(count_hyperloglog(value), recorded.count) << added;
        EXPECT_EQ(value.size(), recorded.size) << added;
        EXPECT_EQ(script::sha1_hex(value), recorded.sha1) << added;
    }
}

TEST(HyperLogLogs, AUnionEqualsTheValueOfAllElements) {
    Random random(1);
    for (int round = 0; round < 20; ++round) {
        const std::size_t size = random.below(round % 2 == 0 ? 500 : 6000);
        const std::size_t cut = random.below(size + 1);
        HyperLogLog both;

        ASSERT_TRUE(both.merge(hll_of_range(0, cut)));
        ASSERT_TRUE(both.merge(hll_of_range(cut / 2, size)));

        EXPECT_EQ(both.encode(), hll_of_range(0, size)) << size;
    }
}

TEST(HyperLogLogs, EditsGiveTheBytesAndCountsOfAllRegisters) {
    Random random(1);
    Bytes value(kEmptyHyperLogLog);
    HyperLogLog registers;

    for (int round = 0; round < 600; ++round) {
        const std::size_t from = random.below(20'000);
        const std::size_t to = from + random.below(12);
        add_hll_elements(value, from, to);
        for (std::size_t number = from; number < to; ++number) {
            registers.add(hll_element(number));
        }

        ASSERT_EQ(value, registers.encode()) << round;
        ASSERT_EQ(count_hyperloglog(value), registers.estimate()) << round;
    }
    EXPECT_EQ(value.size(), 12'304U);
}

TEST(HyperLogLogs, AnElementChangesTwoBytesOfADenseValue) {
    const std::array<ByteView, 1> added{"new"};
    const Bytes dense = hll_of_range(0, 5000);

    HyperLogLogEdit edit = edit_hyperloglog(dense, added).value();

    EXPECT_EQ(edit.bytes.size(), 2U);
    EXPECT_EQ(edit_hyperloglog(std::move(edit).applied_to(dense), added).value().bytes, "");
}

TEST(HyperLogLogs, ACachedCountHoldsUntilARegisterChanges) {
    for (const std::size_t size : {10U, 5000U}) {
        Bytes value = hll_of_range(0, size).replace(8, 8, Bytes("\x07\0\0\0\0\0\0\0", 8));

        add_hll_elements(value, 0, size);
        EXPECT_EQ(count_hyperloglog(value), 7);
        add_hll_elements(value, size, size + 10);
        EXPECT_EQ(value, hll_of_range(0, size + 10));
    }
}

TEST(HyperLogLogs, RunsMustCoverExactlyAllRegisters) {
    const std::array<ByteView, 1> elements{"a"};
    for (const ByteView runs :
         {"", "\x7f", "\x7f\xfe", "\x7f\xff\x80", "\x7f\xfe\x81", "\x7f\xff\x7f\xff"}) {
        const Bytes value = sparse_hll(runs);

        EXPECT_EQ(count_hyperloglog(value), std::nullopt);
        EXPECT_FALSE(edit_hyperloglog(value, elements).has_value());
    }
    EXPECT_EQ(count_hyperloglog(sparse_hll("\x7f\xfe\x80")), 1);
}

TEST(HyperLogLogs, OtherStringsAreNotTakenForOne) {
    const Bytes dense = hll_of_range(0, 5000);
    EXPECT_TRUE(is_hyperloglog(dense));
    for (const Bytes& other : {Bytes("HYLL"),
                               dense + "x",
                               dense.substr(0, 100),
                               "h" + dense.substr(1),
                               "HYLL\x02" + dense.substr(5)}) {
        EXPECT_FALSE(is_hyperloglog(other));
    }
}

TEST(HyperLogLogs, ImpossibleRegistersGiveTheHighestCount) {
    Bytes value = hll_of_range(0, 5000);
    std::fill(value.begin() + 16, value.end(), '\xff');

    EXPECT_EQ(count_hyperloglog(value), INT64_MAX);
}

}  // namespace
}  // namespace kvstore::redis
