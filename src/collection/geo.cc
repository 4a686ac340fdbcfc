// A grid of n bits divides each axis into 2^n cells. The scores of one cell share their first 2n
// bits, so they are one range of the sorted set.
//
// Clients compare scores and distances with those of Redis, which depend on the constants and on
// the order of the floating-point operations here.
#include "collection/geo.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <numbers>
#include <string_view>
#include <utility>
#include <vector>

namespace kvstore::collection::geo {
namespace {

constexpr int kAxisBits = 26;
constexpr double kEarthRadiusM = 6372797.560856;
constexpr double kRadiansPerDegree = std::numbers::pi / 180;

// The cell of a coordinate. `limit` itself is in an extra cell, with the number 2^bits.
std::int64_t cell_on_axis(double degrees, double limit, int bits) {
    return static_cast<std::int64_t>(std::floor(std::ldexp((degrees + limit) / (2 * limit), bits)));
}

double center_on_axis(std::uint64_t cell, double limit) {
    const auto edge = [limit](std::uint64_t number) {
        return -limit + (std::ldexp(static_cast<double>(number), -kAxisBits) * (2 * limit));
    };
    return std::min((edge(cell) + edge(cell + 1)) / 2, limit);
}

// Moves bit i to bit 2i.
std::uint64_t spread_bits(std::int64_t cell) {
    std::uint64_t spread = 0;
    for (unsigned bit = 0; bit <= kAxisBits; ++bit) {
        spread |= (static_cast<std::uint64_t>(cell) >> bit & 1U) << (2 * bit);
    }
    return spread;
}

// Moves bit 2i to bit i.
std::uint64_t even_bits(std::uint64_t bits) {
    std::uint64_t packed = 0;
    for (unsigned bit = 0; bit < 32; ++bit) {
        packed |= (bits >> (2 * bit) & 1U) << bit;
    }
    return packed;
}

std::uint64_t interleave(std::int64_t column, std::int64_t row) {
    return spread_bits(column) << 1U | spread_bits(row);
}

std::uint64_t encode_point(Point point, double latitude_max) {
    return interleave(cell_on_axis(point.longitude, kLongitudeMax, kAxisBits),
                      cell_on_axis(point.latitude, latitude_max, kAxisBits));
}

double north_south_distance_m(Point from, Point to) {
    return kEarthRadiusM *
           std::abs((to.latitude * kRadiansPerDegree) - (from.latitude * kRadiansPerDegree));
}

// How far an area reaches from its center, in degrees.
Point reach_of(const Area& area) {
    constexpr double kRoundingMargin = 1e-9;
    const double latitude = (area.half_height_m / kEarthRadiusM / kRadiansPerDegree);
    // Meridians are closest at the area's edge towards a pole.
    const double polar = std::min(std::abs(area.center.latitude) + latitude, kLatitudeMax);
    const double angle = std::min(area.half_width_m / kEarthRadiusM, std::numbers::pi);
    const double sine = std::min(std::sin(angle / 2) / std::cos(polar * kRadiansPerDegree), 1.0);
    return {.longitude = (2 * std::asin(sine) / kRadiansPerDegree) + kRoundingMargin,
            .latitude = latitude + kRoundingMargin};
}

// The cells of one axis that an area touches. Columns continue beyond 180 degrees.
struct Span {
    [[nodiscard]] bool is_around_center() const {
        return first >= center - 1 && last <= center + 1;
    }
    [[nodiscard]] bool contains(std::int64_t cell) const { return cell >= first && cell <= last; }

    std::int64_t first = 0;
    std::int64_t center = 0;
    std::int64_t last = 0;
};

struct Cover {
    Cover(const Area& area, int its_bits) : bits(its_bits), size(std::int64_t{1} << its_bits) {
        const Point reach = reach_of(area);
        const auto column = [&](double offset) {
            return cell_on_axis(area.center.longitude + offset, kLongitudeMax, bits);
        };
        const auto row = [&](double offset) {
            const double latitude =
                std::clamp(area.center.latitude + offset, -kLatitudeMax, kLatitudeMax);
            return std::min(cell_on_axis(latitude, kLatitudeMax, bits), size - 1);
        };
        columns = {.first = column(-reach.longitude),
                   .center = std::min(column(0), size - 1),
                   .last = column(reach.longitude)};
        rows = {.first = row(-reach.latitude), .center = row(0), .last = row(reach.latitude)};
    }

    int bits;
    std::int64_t size;
    Span columns;
    Span rows;
};

// A grid in which the center's cell and its neighbours cover the area. The first guess is that of
// Redis, so that unsorted results usually have the same order.
Cover cover_of(const Area& area) {
    constexpr double kHalfEquatorM = 20037726.37;
    // Scores in the extra column are above 2^53, where a double cannot tell the finest rows apart.
    constexpr int kBitsMax = kAxisBits - 1;
    const double radius_m = area.shape == Area::Shape::kBox
                                ? std::hypot(area.half_width_m, area.half_height_m)
                                : area.half_width_m;
    const double latitude = std::abs(area.center.latitude);
    int doublings = 0;
    while (doublings <= kAxisBits + 2 && std::ldexp(radius_m, doublings) < kHalfEquatorM) {
        ++doublings;
    }
    const int guess = doublings - 1 - (latitude > 66 ? 1 : 0) - (latitude > 80 ? 1 : 0);
    Cover cover(area, std::clamp(guess, 1, kBitsMax));
    while (cover.bits > 1 && !(cover.columns.is_around_center() && cover.rows.is_around_center())) {
        cover = Cover(area, cover.bits - 1);
    }
    return cover;
}

std::vector<std::uint64_t> cells_of(const Cover& cover) {
    // East and north of the center.
    constexpr auto kNeighbours = std::to_array<std::pair<int, int>>(
        {{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}});
    // The last cell of an axis brings the extra one with it.
    const auto last_with = [&cover](std::int64_t cell) {
        return cell == cover.size - 1 ? cover.size : cell;
    };
    std::vector<std::uint64_t> cells;
    for (const auto& [east, north] : kNeighbours) {
        const std::int64_t column = (cover.columns.center + east + cover.size) % cover.size;
        const std::int64_t row = cover.rows.center + north;
        if (!cover.columns.contains(cover.columns.center + east) || !cover.rows.contains(row) ||
            std::ranges::find(cells, interleave(column, row)) != cells.end()) {
            continue;
        }
        for (std::int64_t x = column; x <= last_with(column); ++x) {
            for (std::int64_t y = row; y <= last_with(row); ++y) {
                cells.push_back(interleave(x, y));
            }
        }
    }
    return cells;
}

}  // namespace

bool is_valid(Point point) {
    return std::abs(point.longitude) <= kLongitudeMax && std::abs(point.latitude) <= kLatitudeMax;
}

double score_of(Point point) {
    return static_cast<double>(encode_point(point, kLatitudeMax));
}

Point point_of(double score) {
    const auto bits =
        static_cast<std::uint64_t>(std::abs(score) < 0x1p63 ? static_cast<std::int64_t>(score) : 0);
    return {.longitude = center_on_axis(even_bits(bits >> 1U), kLongitudeMax),
            .latitude = center_on_axis(even_bits(bits), kLatitudeMax)};
}

std::string geohash_of(Point point) {
    constexpr std::string_view kDigits = "0123456789bcdefghjkmnpqrstuvwxyz";
    constexpr unsigned kDigitBits = 5;
    const std::uint64_t bits = encode_point(point, /*latitude_max=*/90);
    std::string text;
    for (unsigned left = 2 * kAxisBits; left >= kDigitBits; left -= kDigitBits) {
        text += kDigits[(bits >> (left - kDigitBits)) % kDigits.size()];
    }
    return text + '0';  // Redis does not use the last two bits
}

// The haversine formula.
double distance_m(Point from, Point to) {
    const double east =
        std::sin(((to.longitude * kRadiansPerDegree) - (from.longitude * kRadiansPerDegree)) / 2);
    if (east == 0) {
        return north_south_distance_m(from, to);
    }
    const double from_latitude = from.latitude * kRadiansPerDegree;
    const double to_latitude = to.latitude * kRadiansPerDegree;
    const double north = std::sin((to_latitude - from_latitude) / 2);
    const double haversine =
        (north * north) + (std::cos(from_latitude) * std::cos(to_latitude) * east * east);
    return 2 * kEarthRadiusM * std::asin(std::sqrt(std::min(haversine, 1.0)));
}

std::optional<double> Area::find_distance_m(Point point) const {
    if (shape == Shape::kCircle) {
        const double distance = distance_m(center, point);
        return distance <= half_width_m ? std::optional(distance) : std::nullopt;
    }
    // The width counts at the point's own latitude.
    const Point abreast{.longitude = center.longitude, .latitude = point.latitude};
    if (north_south_distance_m(point, center) > half_height_m ||
        distance_m(point, abreast) > half_width_m) {
        return std::nullopt;
    }
    return distance_m(center, point);
}

void visit_near(SortedSet& set, const Area& area, Callback<bool(Scored member)> visitor) {
    const Cover cover = cover_of(area);
    const auto rank_of_cell = [&](std::uint64_t cell) {
        const double score = std::ldexp(static_cast<double>(cell), 2 * (kAxisBits - cover.bits));
        return set.count_up_to_score(score, Bound::kExclusive);
    };
    bool goes_on = true;
    for (const std::uint64_t cell : cells_of(cover)) {
        const std::uint64_t first = rank_of_cell(cell);
        const std::uint64_t end = std::max(first, rank_of_cell(cell + 1));
        set.visit({.first = first, .count = end - first}, Direction::kForward, [&](Scored member) {
            goes_on = visitor(member);
            return goes_on;
        });
        if (!goes_on) {
            return;
        }
    }
}

}  // namespace kvstore::collection::geo
