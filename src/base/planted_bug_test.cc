#include "base/planted_bug.h"

#include <string>

#include <gtest/gtest.h>

namespace kvstore {
namespace {

constexpr PlantedBug kFirstBug{"skips-sync"};
constexpr PlantedBug kSecondBug{"sync-skips"};

TEST(PlantedBug, IsIdentifiedByItsName) {
    const std::string name(kFirstBug.name());

    EXPECT_EQ(PlantedBug(name).id(), kFirstBug.id());
    EXPECT_NE(kSecondBug.id(), kFirstBug.id());
}

#ifdef KVSTORE_PLANTED_BUGS

TEST(PlantedBug, OneIsPlantedAtATimeAndOnlyWithinItsScope) {
    EXPECT_FALSE(planted_bug(kFirstBug));
    {
        const ScopedPlantedBug bug(kFirstBug);
        EXPECT_TRUE(planted_bug(kFirstBug));
        EXPECT_FALSE(planted_bug(kSecondBug));
    }
    EXPECT_FALSE(planted_bug(kFirstBug));
}

#endif

}  // namespace
}  // namespace kvstore
