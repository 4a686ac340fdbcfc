// Places on the Earth in a sorted set. A member's score is its position, as Redis encodes it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/callback.h"
#include "collection/sorted_set.h"

namespace kvstore::collection::geo {

// In degrees.
struct Point {
    double longitude = 0;
    double latitude = 0;
};

inline constexpr double kLongitudeMax = 180;
inline constexpr double kLatitudeMax = 85.05112878;

[[nodiscard]] bool is_valid(Point point);
// Interleaves 26 bits of each coordinate. Requires: is_valid(point).
[[nodiscard]] double score_of(Point point);
// The center of the score's cell. Any score gives a valid point.
[[nodiscard]] Point point_of(double score);
// The standard geohash of 11 characters. Requires: is_valid(point).
[[nodiscard]] std::string geohash_of(Point point);
// On a sphere.
[[nodiscard]] double distance_m(Point from, Point to);

// A circle or a box. Requires: the center is valid, and no length is negative or NaN.
struct Area {
    enum class Shape : std::uint8_t { kCircle, kBox };

    // From the center; nullopt: the point is outside.
    [[nodiscard]] std::optional<double> find_distance_m(Point point) const;

    Point center;
    Shape shape = Shape::kCircle;
    // From the center to the edge. In a circle, both are the radius.
    double half_width_m = 0;
    double half_height_m = 0;
};

// Visits all members in `area` and some near it, each once, until `visitor` returns false.
// It reads nine cells around the center at most, each about as large as the area.
void visit_near(SortedSet& set, const Area& area, Callback<bool(Scored member)> visitor);

}  // namespace kvstore::collection::geo
