#include "base/time_text.h"

#include <algorithm>
#include <optional>
#include <set>

#include "base/clean_text.h"
#include "base/parse.h"
#include "base/text/ascii.h"
#include "base/time.h"

namespace kvstore {
namespace {

namespace chrono = std::chrono;
using std::chrono_literals::operator""h;
using std::chrono_literals::operator""min;
using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;

constexpr std::size_t kTextBytesMax = 64;
constexpr chrono::milliseconds kClocksDiffer = 500ms;

Status no_time() {
    return {Code::kInvalidArgument,
            "is not a valid time; use '10m ago', '2026-12-18 14:05:00', 2026-12-18T14:05:00Z (as "
            "`date -Iseconds` does) or a Unix time"};
}

// Takes text from the front, and remembers whether something that had to come did not.
class Scanner {
public:
    explicit Scanner(std::string_view text) : rest_(text) {}

    bool take(std::string_view word) {
        const bool is_there = rest_.starts_with(word);
        rest_.remove_prefix(is_there ? word.size() : 0);
        return is_there;
    }
    void expect(std::string_view word) { is_ok_ = take(word) && is_ok_; }
    [[nodiscard]] std::size_t digit_count() const {
        return std::min(rest_.find_first_not_of("0123456789"), rest_.size());
    }
    std::int64_t number(std::size_t digits, std::int64_t most) {
        is_ok_ = is_ok_ && digit_count() >= digits;
        std::int64_t value = 0;
        for (; is_ok_ && digits > 0; --digits, rest_.remove_prefix(1)) {
            value = (value * 10) + (rest_.front() - '0');
        }
        is_ok_ = is_ok_ && value <= most;
        return value;
    }
    chrono::milliseconds fraction() {
        if (!take(".") && !take(",")) {
            return 0ms;
        }
        std::int64_t ms = 100 * number(1, 9);
        for (std::int64_t weight = 10; is_ok_ && digit_count() > 0; weight /= 10) {
            ms += weight * number(1, 9);
        }
        return chrono::milliseconds(ms);
    }
    [[nodiscard]] bool is_done() const { return is_ok_ && rest_.empty(); }

private:
    std::string_view rest_;
    bool is_ok_ = true;
};

chrono::year_month_day take_date(Scanner& text) {
    const chrono::year year(static_cast<int>(text.number(4, 9999)));
    text.expect("-");
    const chrono::month month(static_cast<unsigned>(text.number(2, 12)));
    text.expect("-");
    const chrono::day day(static_cast<unsigned>(text.number(2, 31)));
    if (!text.take("T") && !text.take("t")) {
        text.expect(" ");
    }
    return year / month / day;
}

chrono::milliseconds take_time_of_day(Scanner& text) {
    chrono::milliseconds time = chrono::hours(text.number(text.digit_count() == 1 ? 1 : 2, 23));
    text.expect(":");
    time += chrono::minutes(text.number(2, 59));
    if (text.take(":")) {
        time += chrono::seconds(text.number(2, 59));
        time += text.fraction();
    }
    return time;
}

std::optional<chrono::seconds> take_offset(Scanner& text) {
    text.take(" ");
    if (text.take("Z") || text.take("z") || text.take("UTC")) {
        return 0s;
    }
    const bool is_behind = text.take("-");
    if (!is_behind && !text.take("+")) {
        return std::nullopt;
    }
    chrono::seconds offset = chrono::hours(text.number(2, 23));
    if (text.take(":") || text.digit_count() != 0) {
        offset += chrono::minutes(text.number(2, 59));
    }
    return is_behind ? -offset : offset;
}

chrono::seconds offset_at(TimeZone zone, WallTime moment) {
    return zone != nullptr ? zone(chrono::floor<chrono::seconds>(moment)) : 0s;
}

// The moment at which the zone's clocks showed `shown`.
Result<WallTime> find_in_zone(WallTime shown, TimeZone zone) {
    std::set<WallTime> moments;
    for (const chrono::hours distance : {-24h, 0h, 24h}) {
        const chrono::seconds offset = offset_at(zone, shown + distance);
        if (offset_at(zone, shown - offset) == offset) {
            moments.insert(shown - offset);
        }
    }
    if (moments.empty()) {
        return Status(Code::kInvalidArgument, "was skipped when the clocks were put forward");
    }
    if (moments.size() > 1) {
        return Status(Code::kInvalidArgument,
                      "occurred twice when the clocks were put back; use '" +
                          format_time(to_unix_ms(*moments.begin()), zone) + "' or '" +
                          format_time(to_unix_ms(*moments.rbegin()), zone) + "'");
    }
    return *moments.begin();
}

Result<WallTime> parse_calendar_time(Scanner text, WallTime now, TimeZone zone) {
    const auto date = text.digit_count() == 4 ? std::optional(take_date(text)) : std::nullopt;
    const chrono::milliseconds time = take_time_of_day(text);
    const std::optional<chrono::seconds> offset = take_offset(text);
    if (!text.is_done()) {
        return no_time();
    }
    if (date && !date->ok()) {
        return Status(Code::kInvalidArgument, "is a date that does not exist");
    }
    if (!offset && zone == nullptr) {
        return Status(Code::kInvalidArgument,
                      "has no time zone; add Z, or an offset such as -05:00");
    }
    const auto today = chrono::floor<chrono::days>(now + offset.value_or(offset_at(zone, now)));
    const WallTime shown = (date ? chrono::sys_days(*date) : today) + time;
    return offset ? Result<WallTime>(shown - *offset) : find_in_zone(shown, zone);
}

// Rewrites "Fri Dec 18 14:05:00 UTC 2026", as `date` prints it. Returns any other text as it is.
std::string with_year_first(std::string_view text) {
    constexpr std::string_view kMonths = " Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec ";
    constexpr std::string_view kShortest = "Fri Dec 18 14:05:00 2026";
    const bool has_shape = text.size() >= kShortest.size() && text[3] == ' ';
    const std::size_t month = has_shape ? kMonths.find(text.substr(3, 5)) : std::string_view::npos;
    if (month == std::string_view::npos) {
        return std::string(text);
    }
    std::string rest(text.substr(8, text.rfind(' ') - 8));
    if (rest.starts_with(' ')) {
        rest[0] = '0';
    }
    return std::string(text.substr(text.rfind(' ') + 1)) + "-" +
           with_zeros(static_cast<std::int64_t>(month / 4) + 1, 2) + "-" + rest;
}

// Also "15 seconds" and "9 s".
std::optional<Duration> parse_spoken_span(std::string_view text) {
    const std::size_t blank = text.find(' ');
    const std::string_view unit = blank != std::string_view::npos ? text.substr(blank + 1) : "";
    for (const std::string_view word : {"seconds", "minutes", "hours", "days", "weeks", "years"}) {
        if (!unit.empty() && word.starts_with(unit)) {
            return parse_duration(std::string(text.substr(0, blank)) + word.front());
        }
    }
    return parse_duration(text);
}

Result<WallTime> parse_any_time(std::string_view text, WallTime now, TimeZone zone) {
    constexpr std::string_view kAgo = " ago";
    if (text == "now") {
        return now;
    }
    const auto span =
        parse_spoken_span(text.substr(0, text.size() - (text.ends_with(kAgo) ? kAgo.size() : 0)));
    if (span && text != "0") {
        return now - chrono::ceil<chrono::milliseconds>(*span);
    }
    // A shorter number is more likely a revision, or a span without its unit.
    Scanner scanner(text);
    const std::size_t digits = scanner.digit_count();
    if (digits != 10 && digits != 13) {
        return parse_calendar_time(scanner, now, zone);
    }
    const std::int64_t count = scanner.number(digits, INT64_MAX);
    const WallTime time(digits == 13 ? chrono::milliseconds(count)
                                     : chrono::seconds(count) + scanner.fraction());
    return scanner.is_done() ? Result<WallTime>(time) : no_time();
}

}  // namespace

Result<std::uint64_t> parse_past_time(std::string_view text, std::uint64_t now_ms, TimeZone zone) {
    const auto refuse = [text](std::string_view why) {
        return Status(Code::kInvalidArgument,
                      "'" + clean_text(text.substr(0, kTextBytesMax)) + "' " + std::string(why));
    };
    const Result<WallTime> time = parse_any_time(with_year_first(text), from_unix_ms(now_ms), zone);
    if (!time.ok()) {
        return refuse(time.status().message());
    }
    if (*time > from_unix_ms(now_ms) + kClocksDiffer) {
        return refuse("is in the future; the server's clock shows " + format_time(now_ms, zone));
    }
    if (to_unix_ms(*time) == 0) {
        return refuse("is too long ago");
    }
    return to_unix_ms(*time);
}

std::string format_time(std::uint64_t time_ms, TimeZone zone) {
    const auto offset = chrono::floor<chrono::minutes>(offset_at(zone, from_unix_ms(time_ms)));
    const WallTime shown = from_unix_ms(time_ms) + offset;
    const chrono::sys_days day = chrono::floor<chrono::days>(shown);
    const chrono::year_month_day date(day);
    const chrono::hh_mm_ss time(shown - day);
    std::string text = with_zeros(static_cast<int>(date.year()), 2) + "-" +
                       with_zeros(static_cast<unsigned>(date.month()), 2) + "-" +
                       with_zeros(static_cast<unsigned>(date.day()), 2) + " " +
                       with_zeros(time.hours().count(), 2) + ":" +
                       with_zeros(time.minutes().count(), 2) + ":" +
                       with_zeros(time.seconds().count(), 2);
    if (time.subseconds() != 0ms) {
        text += "." + with_zeros(time.subseconds().count(), 3);
    }
    if (offset == 0min) {
        return text + " UTC";
    }
    const std::int64_t minutes = chrono::abs(offset).count();
    return text + (offset < 0min ? " -" : " +") + with_zeros(minutes / 60, 2) + ":" +
           with_zeros(minutes % 60, 2);
}

}  // namespace kvstore
