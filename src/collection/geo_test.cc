#include "collection/geo.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "collection/testing/stored.h"

namespace kvstore::collection::geo {
namespace {

// From -1 to 1.
double signed_fraction(Random& random) {
    return (static_cast<double>(random.below(2'000'001)) / 1e6) - 1;
}

// Often on an edge of the map, or near it.
Point random_center(Random& random) {
    const auto on_axis = [&random](double limit) {
        const double fraction = signed_fraction(random);
        const double margin = random.chance(1, 2) ? 0 : std::abs(fraction) / 100;
        return limit * (random.chance(1, 4) ? std::copysign(1 - margin, fraction) : fraction);
    };
    return {.longitude = on_axis(kLongitudeMax), .latitude = on_axis(kLatitudeMax)};
}

// Within about `meters` of the center in each direction, and further along a high latitude.
Point random_neighbour(Random& random, Point center, double meters) {
    const double degrees = meters / 111'000;
    const double east = degrees * signed_fraction(random) * (random.chance(1, 2) ? 1 : 12);
    const double north = degrees * signed_fraction(random);
    return {.longitude = std::remainder(center.longitude + (random.chance(1, 20) ? 0 : east), 360),
            .latitude = std::clamp(center.latitude + north, -kLatitudeMax, kLatitudeMax)};
}

testing::Stored<SortedSet> set_of_places(const std::vector<Point>& points) {
    std::vector<Bytes> names(points.size());
    std::vector<Scored> places;
    for (std::size_t i = 0; i < points.size(); ++i) {
        names[i] = std::to_string(i);
        places.push_back({.member = names[i], .score = score_of(points[i])});
    }
    testing::Stored<SortedSet> stored;
    stored.change([&](SortedSet& set) { set.assign(places, [] { return true; }); });
    return stored;
}

// The numbers are the replies of Redis 7.0.15.
TEST(Geo, ComputesWhatRedisDoes) {
    const double palermo = score_of({.longitude = 13.361389, .latitude = 38.115556});
    const double catania = score_of({.longitude = 15.087269, .latitude = 37.502669});

    EXPECT_EQ(palermo, 3479099956230698.0);
    EXPECT_EQ(point_of(palermo).longitude, 13.36138933897018433);
    EXPECT_EQ(point_of(palermo).latitude, 38.11555639549629859);
    EXPECT_EQ(geohash_of(point_of(palermo)), "sqc8b49rny0");
    EXPECT_EQ(distance_m({.longitude = 15, .latitude = 37}, point_of(catania)) / 1000,
              56.441257870158204);
    EXPECT_EQ(score_of({.longitude = 180, .latitude = kLatitudeMax}), 13510798882111488.0);
}

TEST(Geo, AnyScoreIsAValidPoint) {
    for (const double score : {-1.0, 0.5, 9e15, 1e30, -std::numeric_limits<double>::infinity()}) {
        EXPECT_TRUE(is_valid(point_of(score))) << score;
    }
}

TEST(Geo, ASearchFindsWhatBruteForceFinds) {
    std::size_t found_count = 0;
    for (std::uint64_t seed = testing::first_seed(); seed < testing::first_seed() + 600; ++seed) {
        SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed));
        Random random(seed);
        const double meters = std::pow(10, 3.3 + (4.3 * signed_fraction(random)));
        const bool is_box = random.chance(1, 2);
        const Area area{
            .center = random_center(random),
            .shape = is_box ? Area::Shape::kBox : Area::Shape::kCircle,
            .half_width_m = meters,
            .half_height_m = meters * (is_box ? std::pow(8, signed_fraction(random)) : 1)};
        std::vector<Point> points(50);
        std::ranges::generate(points,
                              [&] { return random_neighbour(random, area.center, meters); });
        testing::Stored<SortedSet> stored = set_of_places(points);
        SortedSet set = stored.open();
        const auto collect_in = [&area](std::vector<Bytes>& names) {
            return [&area, &names](Scored place) {
                if (area.find_distance_m(point_of(place.score))) {
                    names.emplace_back(place.member);
                }
                return true;
            };
        };
        std::vector<Bytes> expected;
        std::vector<Bytes> found;

        set.visit({.count = set.size()}, Direction::kForward, collect_in(expected));
        visit_near(set, area, collect_in(found));

        std::ranges::sort(expected);
        std::ranges::sort(found);
        ASSERT_EQ(found, expected);
        found_count += found.size();
    }
    EXPECT_GT(found_count, 5000U);
}

TEST(Geo, ASearchReadsOnlyNearbyPages) {
    Random random(testing::first_seed());
    const Point center{.longitude = 5, .latitude = 52};
    std::vector<Point> points(5000);
    std::ranges::generate(points, [&] { return random_neighbour(random, center, 300'000); });
    testing::Stored<SortedSet> stored = set_of_places(points);
    stored.pages.calls = {};
    SortedSet set = stored.open();
    std::size_t visited = 0;

    visit_near(set,
               {.center = center, .half_width_m = 10'000, .half_height_m = 10'000},
               [&visited](Scored /*place*/) { return ++visited > 0; });

    EXPECT_GT(visited, 0U);
    EXPECT_LT(visited, 100U);
    EXPECT_LT(stored.pages.calls.reads, 25U);
}

}  // namespace
}  // namespace kvstore::collection::geo
