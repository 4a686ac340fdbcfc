// Commands on places, which are the members of a sorted set.
#include "collection/geo.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "mvcc/float_text.h"
#include "redis/arguments.h"
#include "redis/commands/collections/families.h"
#include "redis/commands/collections/scored_members.h"
#include "redis/commands/collections/sort_in_passes.h"
#include "redis/programs/collection_call.h"

namespace kvstore::redis {
namespace {

namespace geo = collection::geo;

// ---- numbers ----
// After a wrong argument, the error is the reply, and the result is a harmless one.

std::string fixed_point_text(double number, int decimals) {
    std::array<char, 330> room;  // NOLINT(*-member-init): the largest double has 309 digits
    return {room.data(),
            std::to_chars(
                room.data(), room.data() + room.size(), number, std::chars_format::fixed, decimals)
                .ptr};
}

double take_geo_number(CollectionCall& call, std::size_t at, std::string_view error) {
    const std::optional<double> number = mvcc::parse_double(call[at]);
    if (!number) {
        call.fail(error);
    }
    return number.value_or(0);
}

geo::Point take_point(CollectionCall& call, std::size_t at) {
    constexpr std::string_view kNotAFloat = "ERR value is not a valid float";
    const geo::Point point{.longitude = take_geo_number(call, at, kNotAFloat),
                           .latitude = take_geo_number(call, at + 1, kNotAFloat)};
    if (geo::is_valid(point)) {
        return point;
    }
    call.fail("ERR invalid longitude,latitude pair " + fixed_point_text(point.longitude, 6) + "," +
              fixed_point_text(point.latitude, 6));
    return {};
}

double take_unit_m(CollectionCall& call, std::size_t at) {
    const std::optional<double> meters =
        find_word<double>(call[at], {{"m", 1.0}, {"km", 1000.0}, {"ft", 0.3048}, {"mi", 1609.34}});
    if (!meters) {
        call.fail("ERR unsupported unit provided. please use M, KM, FT, MI");
    }
    return meters.value_or(1);
}

void reply_distance(ReplyWriter& reply, double distance) {
    reply.bulk(fixed_point_text(distance, 4));
}

void reply_point(ReplyWriter& reply, geo::Point point) {
    reply.array(2);
    reply.real(point.longitude);
    reply.real(point.latitude);
}

// ---- single members ----

void geoadd(CollectionCall& call) {
    bool only_adds = false;
    bool only_updates = false;
    bool counts_updates = false;
    std::size_t first = 2;
    for (; first < call.size(); ++first) {
        if (equals_ignoring_case(call[first], "nx")) {
            only_adds = true;
        } else if (equals_ignoring_case(call[first], "xx")) {
            only_updates = true;
        } else if (equals_ignoring_case(call[first], "ch")) {
            counts_updates = true;
        } else {
            break;
        }
    }
    if (first == call.size() || (call.size() - first) % 3 != 0 || (only_adds && only_updates)) {
        call.fail(kSyntaxError);
    }
    std::vector<collection::Scored> places;
    for (std::size_t at = first; at < call.size() && call.keep_running(); at += 3) {
        places.push_back({.member = call[at + 2], .score = geo::score_of(take_point(call, at))});
        if (call.is_ok() && !call.check_size(call[at + 2])) {
            return;
        }
    }
    const OpenSortedSet set = call.open_sorted_set(call[1], Use::kWrite);
    std::uint64_t added = 0;
    std::uint64_t updated = 0;
    for (std::size_t i = 0; i < places.size() && call.keep_running(); ++i) {
        const std::optional<double> old = set->find(places[i].member);
        if (old ? !only_adds && *old != places[i].score : !only_updates) {
            set->put(places[i], old);
            ++(old ? updated : added);
        }
    }
    if (added + updated > 0) {
        call.store(set, collection::Event::kZadd);
    }
    call.integer(added + (counts_updates ? updated : 0));
}

void geopos(CollectionCall& call) {
    const OpenSortedSet set = call.open_sorted_set(call[1], Use::kRead);
    call.reply().array(call.size() - 2);
    for (std::size_t at = 2; at < call.size() && call.keep_running(); ++at) {
        const std::optional<double> score = set->find(call[at]);
        score ? reply_point(call.reply(), geo::point_of(*score)) : call.reply().null_array();
    }
}

void geohash(CollectionCall& call) {
    const OpenSortedSet set = call.open_sorted_set(call[1], Use::kRead);
    call.reply().array(call.size() - 2);
    for (std::size_t at = 2; at < call.size() && call.keep_running(); ++at) {
        const std::optional<double> score = set->find(call[at]);
        score ? call.reply().bulk(geo::geohash_of(geo::point_of(*score))) : call.reply().null();
    }
}

void geodist(CollectionCall& call) {
    if (call.size() > 5) {
        call.fail(kSyntaxError);
    }
    const double unit_m = call.size() == 5 ? take_unit_m(call, 4) : 1;
    const OpenSortedSet set = call.open_sorted_set(call[1], Use::kRead);
    const std::optional<double> from = set->find(call[2]);
    const std::optional<double> to = set->find(call[3]);
    if (from && to) {
        reply_distance(call.reply(),
                       geo::distance_m(geo::point_of(*from), geo::point_of(*to)) / unit_m);
    } else {
        call.reply().null();
    }
}

// ---- searches ----

enum class GeoSyntax : std::uint8_t { kRadius, kRadiusByMember, kSearch };

class GeoSearch {
public:
    // With GeoSyntax::kSearch, a command that may store always does, and names its target first.
    GeoSearch(CollectionCall& call, GeoSyntax syntax, bool may_store)
        : call_(call),
          syntax_(syntax),
          may_store_(may_store),
          key_at_(syntax == GeoSyntax::kSearch && may_store ? 2 : 1),
          set_(call.open_sorted_set(call[key_at_], Use::kRead)) {}

    void run() {
        for (std::size_t at = take_fixed_arguments(); at < call_.size() && call_.is_ok();) {
            const std::size_t taken = take_option(at);
            if (taken == 0) {
                call_.fail(kSyntaxError);
            }
            at += taken;
        }
        check_options();
        if (call_.is_ok()) {
            target_ ? store() : reply();
        }
    }

private:
    enum class Center : std::uint8_t { kNone, kPoint, kMember };
    enum class Order : std::uint8_t { kNone, kNearestFirst, kFarthestFirst };
    using TakeHit = Callback<bool(collection::Scored place, double distance_m)>;

    // Returns: the position of the first option.
    std::size_t take_fixed_arguments() {
        if (syntax_ == GeoSyntax::kSearch) {
            target_ = may_store_ ? std::optional(call_[1]) : std::nullopt;
            return key_at_ + 1;
        }
        if (syntax_ == GeoSyntax::kRadius) {
            area_.center = take_point(call_, 2);
            take_circle(4);
            return 6;
        }
        if (set_->size() > 0) {  // Redis checks neither argument of an absent key
            take_member(2);
            take_circle(3);
        }
        return 5;
    }

    void take_member(std::size_t at) {
        if (const std::optional<double> score = set_->find(call_[at])) {
            area_.center = geo::point_of(*score);
        } else if (set_->size() > 0) {
            call_.fail("ERR could not decode requested zset member");
        }
    }

    void take_circle(std::size_t at) {
        const double radius = take_geo_number(call_, at, "ERR need numeric radius");
        if (radius < 0) {
            call_.fail("ERR radius cannot be negative");
        }
        unit_m_ = take_unit_m(call_, at + 1);
        area_.half_width_m = area_.half_height_m = radius * unit_m_;
        has_shape_ = true;
    }

    void take_box(std::size_t at) {
        const double width = take_geo_number(call_, at, "ERR need numeric width");
        const double height = take_geo_number(call_, at + 1, "ERR need numeric height");
        if (width < 0 || height < 0) {
            call_.fail("ERR height or width cannot be negative");
        }
        unit_m_ = take_unit_m(call_, at + 2);
        area_.shape = geo::Area::Shape::kBox;
        area_.half_width_m = width * unit_m_ / 2;
        area_.half_height_m = height * unit_m_ / 2;
        has_shape_ = true;
    }

    // These two return how many arguments they have taken; 0: the option is not allowed.

    std::size_t take_option(std::size_t at) {
        for (const auto& [name, flag] : {std::pair("withdist", &with_distance_),
                                         std::pair("withhash", &with_hash_),
                                         std::pair("withcoord", &with_point_),
                                         std::pair("any", &takes_any_)}) {
            if (call_.is_option(at, name)) {
                *flag = true;
                return 1;
            }
        }
        if (call_.is_option(at, "asc") || call_.is_option(at, "desc")) {
            order_ = call_.is_option(at, "asc") ? Order::kNearestFirst : Order::kFarthestFirst;
            return 1;
        }
        if (call_.is_option(at, "count", 1)) {
            const std::int64_t count = call_.integer_at(at + 1).value_or(0);
            if (count < 1) {
                call_.fail("ERR COUNT must be > 0");
            }
            count_ = static_cast<std::size_t>(count);
            return 2;
        }
        if (syntax_ == GeoSyntax::kSearch) {
            return take_search_option(at);
        }
        if (may_store_ &&
            (call_.is_option(at, "store", 1) || call_.is_option(at, "storedist", 1))) {
            target_ = call_[at + 1];
            stores_distance_ = call_.is_option(at, "storedist");
            return 2;
        }
        return 0;
    }

    std::size_t take_search_option(std::size_t at) {
        const bool is_box = area_.shape == geo::Area::Shape::kBox;
        if (may_store_ && call_.is_option(at, "storedist")) {
            stores_distance_ = true;
            return 1;
        }
        if (call_.is_option(at, "frommember", 1) && center_ != Center::kPoint) {
            center_ = Center::kMember;
            take_member(at + 1);
            return 2;
        }
        if (call_.is_option(at, "fromlonlat", 2) && center_ != Center::kMember) {
            center_ = Center::kPoint;
            area_.center = take_point(call_, at + 1);
            return 3;
        }
        if (call_.is_option(at, "byradius", 2) && !is_box) {
            take_circle(at + 1);
            return 3;
        }
        if (call_.is_option(at, "bybox", 3) && (is_box || !has_shape_)) {
            take_box(at + 1);
            return 4;
        }
        return 0;
    }

    [[nodiscard]] std::size_t detail_count() const {
        return (with_distance_ ? 1U : 0U) + (with_hash_ ? 1U : 0U) + (with_point_ ? 1U : 0U);
    }

    void check_options() {
        const bool is_search = syntax_ == GeoSyntax::kSearch;
        if (target_ && detail_count() > 0) {
            call_.fail(
                std::string(is_search ? "ERR GEOSEARCHSTORE" : "ERR STORE option in GEORADIUS") +
                " is not compatible with WITHDIST, WITHHASH and WITHCOORD options");
        } else if (is_search && center_ == Center::kNone) {
            call_.fail("ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for " +
                       std::string(call_[0]));
        } else if (is_search && !has_shape_) {
            call_.fail("ERR exactly one of BYRADIUS and BYBOX can be specified for " +
                       std::string(call_[0]));
        } else if (takes_any_ && !count_) {
            call_.fail("ERR the ANY argument requires COUNT argument");
        }
    }

    // Shows the places in the area until `visitor` returns false.
    void visit_area(TakeHit visitor) {
        std::size_t count = 0;
        geo::visit_near(*set_, area_, [&](collection::Scored place) {
            const std::optional<double> distance =
                area_.find_distance_m(geo::point_of(place.score));
            if (!distance) {
                return call_.keep_running();
            }
            return visitor(place, *distance) && !(takes_any_ && ++count == count_);
        });
    }

    // The same for those of the result, in its order.
    void visit_hits(TakeHit visitor) {
        if (order_ == Order::kNone && (!count_ || takes_any_)) {
            visit_area(std::move(visitor));
            return;
        }
        const auto produce = [this](TakeSortItem& take) {
            Bytes payload;
            visit_area([&](collection::Scored place, double distance_m) {
                payload.clear();
                put_fixed(payload, std::bit_cast<std::uint64_t>(place.score));
                return take({.weight = distance_m, .payload = payload.append(place.member)});
            });
        };
        const auto direction = order_ == Order::kFarthestFirst ? collection::Direction::kBackward
                                                               : collection::Direction::kForward;
        sort_in_passes(call_,
                       direction,
                       {.count = count_.value_or(SIZE_MAX)},
                       produce,
                       [&](const SortItem& item) {
                           const auto score =
                               std::bit_cast<double>(Decoder(item.payload).fixed<std::uint64_t>());
                           return visitor(
                               {.member = item.payload.substr(sizeof(score)), .score = score},
                               item.weight);
                       });
    }

    void reply() {
        ReplyWriter& reply = call_.reply();
        const std::size_t begin = reply.bytes().size();
        std::size_t count = 0;
        visit_hits([&](collection::Scored place, double distance_m) {
            ++count;
            if (detail_count() > 0) {
                reply.array(1 + detail_count());
            }
            reply.bulk(place.member);
            if (with_distance_) {
                reply_distance(reply, distance_m / unit_m_);
            }
            if (with_hash_) {
                reply.integer(static_cast<std::int64_t>(place.score));  // it is within a cell
            }
            if (with_point_) {
                reply_point(reply, geo::point_of(place.score));
            }
            return call_.keep_running();
        });
        Bytes head;
        ReplyWriter(head, reply.protocol(), /*errors=*/nullptr).array(count);
        reply.bytes().insert(begin, head);
    }

    void store() {
        const OpenSortedSet target = call_.open_sorted_set(*target_, Use::kReplace);
        const auto event = syntax_ == GeoSyntax::kSearch ? collection::Event::kGeosearchstore
                                                         : collection::Event::kGeoradiusstore;
        const std::uint64_t count_max =
            std::min<std::uint64_t>(set_->size(), count_.value_or(SIZE_MAX));
        // Without COUNT, the order has no effect on the result.
        order_ = count_ ? order_ : Order::kNone;
        ScoredMembers::store(call_, target, event, count_max, [this](ScoredMembers& members) {
            visit_hits([&](collection::Scored place, double distance_m) {
                place.score = stores_distance_ ? distance_m / unit_m_ : place.score;
                return members.wants(place.member) ? members.add(place) : call_.keep_running();
            });
        });
    }

    CollectionCall& call_;
    const GeoSyntax syntax_;
    const bool may_store_;
    const std::size_t key_at_;
    const OpenSortedSet set_;

    geo::Area area_;
    Center center_ = Center::kNone;
    bool has_shape_ = false;
    double unit_m_ = 1;
    Order order_ = Order::kNone;
    std::optional<std::size_t> count_;
    bool takes_any_ = false;
    bool with_distance_ = false;
    bool with_hash_ = false;
    bool with_point_ = false;
    std::optional<ByteView> target_;
    bool stores_distance_ = false;
};

template <GeoSyntax Syntax, bool MayStore>
void geo_search(CollectionCall& call) {
    GeoSearch(call, Syntax, MayStore).run();
}

// The last STORE or STOREDIST counts. No other option has a word as its value.
KeyRun find_georadius_target(Arguments arguments) {
    KeyRun target;
    for (std::size_t at = 5; at + 1 < arguments.size(); ++at) {
        if (equals_ignoring_case(arguments[at], "store") ||
            equals_ignoring_case(arguments[at], "storedist")) {
            target = {.first = ++at, .count = 1};
        }
    }
    return target;
}

}  // namespace

CommandRows geo_commands() {
    using enum GeoSyntax;
    constexpr KeySpec kKeyAndTarget{
        .first = 1, .last = 1, .step = 1, .find = find_georadius_target};
    // clang-format off
    return {
        {"geoadd", -5, kWrite, kSlowAdd, kOneKey, Permission::kKeys, on_collections<geoadd>,
         "3.2.0", "Adds places to a sorted set, or changes their positions"},
        {"geodist", -4, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<geodist>,
         "3.2.0", "Measures the distance between two places"},
        {"geohash", -2, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<geohash>,
         "3.2.0", "Reads the positions of places as geohashes"},
        {"geopos", -2, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<geopos>,
         "3.2.0", "Reads the positions of places as longitude and latitude"},
        {"georadius", -6, kWrite, kSlowAdd, kKeyAndTarget, Permission::kKeys, on_collections<geo_search<kRadius, true>>,
         "3.2.0", "Finds the places in a circle around a position, and optionally stores them"},
        {"georadius_ro", -6, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<geo_search<kRadius, false>>,
         "3.2.10", "As GEORADIUS, but cannot store"},
        {"georadiusbymember", -5, kWrite, kSlowAdd, kKeyAndTarget, Permission::kKeys, on_collections<geo_search<kRadiusByMember, true>>,
         "3.2.0", "As GEORADIUS, around a place"},
        {"georadiusbymember_ro", -5, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<geo_search<kRadiusByMember, false>>,
         "3.2.10", "As GEORADIUSBYMEMBER, but cannot store"},
        {"geosearch", -7, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<geo_search<kSearch, false>>,
         "6.2.0", "Finds the places in a circle or a box"},
        {"geosearchstore", -8, kWrite, kSlowAdd, kTwoKeys, Permission::kKeys, on_collections<geo_search<kSearch, true>>,
         "6.2.0", "Replaces a key with the result of GEOSEARCH"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
