#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cmath>
#include <utility>

#include "base/text/ascii.h"
#include "query/formula/functions.h"
#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

namespace chrono = std::chrono;
using Instant = chrono::sys_time<chrono::milliseconds>;

constexpr Instant kFirstInstant = chrono::sys_days(chrono::year(0) / 1 / 1);
constexpr Instant kEndOfInstants = chrono::sys_days(chrono::year(10'000) / 1 / 1);
constexpr std::size_t kFormatBytesMax = 1024;

constexpr auto kUnitsInMs = std::to_array<std::pair<std::string_view, std::int64_t>>({
    {"second", 1000},
    {"minute", 60'000},
    {"hour", 3'600'000},
    {"day", 86'400'000},
    {"week", 604'800'000},
});

std::optional<std::int64_t> unit_in_ms(std::string_view unit) {
    const auto* const found =
        std::ranges::find(kUnitsInMs, unit, &decltype(kUnitsInMs)::value_type::first);
    return found != kUnitsInMs.end() ? std::optional(found->second) : std::nullopt;
}

std::optional<Instant> instant_after(Instant start, double offset_ms) {
    if (!(std::abs(offset_ms) < 1e15)) {
        return std::nullopt;
    }
    const Instant moved = start + chrono::milliseconds(std::llround(offset_ms));
    return moved >= kFirstInstant && moved < kEndOfInstants ? std::optional(moved) : std::nullopt;
}

// Reads YYYY-MM-DD[(T| )HH:MM[:SS[.F]][ ][Z|(+|-)HH[[:]MM]]].
class IsoReader {
public:
    explicit IsoReader(std::string_view text) : rest_(text) {}

    std::optional<Instant> read() {
        const int year = number(4, 9999);
        const int month = accept("-") ? number(2, 12) : 0;
        const chrono::year_month_day date =
            chrono::year(year) / month / (accept("-") ? number(2, 31) : 0);
        const int time_ms = accept("T ") ? read_time_ms() : 0;
        return is_ok_ && rest_.empty() && date.ok() ? instant_after(chrono::sys_days(date), time_ms)
                                                    : std::nullopt;
    }

private:
    bool accept(std::string_view choices) {
        const bool is_found = !rest_.empty() && choices.contains(rest_.front());
        rest_.remove_prefix(is_found ? 1 : 0);
        return is_found;
    }
    [[nodiscard]] bool is_at_digit() const { return !rest_.empty() && is_digit(rest_.front()); }
    int number(std::size_t digits, int most) {
        int value = 0;
        for (; digits > 0 && is_at_digit(); --digits, rest_.remove_prefix(1)) {
            value = (value * 10) + (rest_.front() - '0');
        }
        is_ok_ = is_ok_ && digits == 0 && value <= most;
        return value;
    }
    int read_time_ms() {
        int time_ms = number(2, 23) * 3'600'000;
        is_ok_ = accept(":") && is_ok_;
        time_ms += number(2, 59) * 60'000;
        time_ms += accept(":") ? number(2, 60) * 1000 : 0;
        if (accept(".")) {
            for (int scale = 100; is_at_digit(); scale /= 10) {
                time_ms += scale * number(1, 9);
            }
        }
        accept(" ");
        const int sign = rest_.starts_with('-') ? -1 : 1;
        if (!accept("Zz") && accept("+-")) {
            time_ms -= sign * number(2, 23) * 3'600'000;
            time_ms -= accept(":") || is_at_digit() ? sign * number(2, 59) * 60'000 : 0;
        }
        return time_ms;
    }

    std::string_view rest_;
    bool is_ok_ = true;
};

struct CivilTime {
    explicit CivilTime(Instant time)
        : days(chrono::floor<chrono::days>(time)),
          date(days),
          year(static_cast<int>(date.year())),
          month(static_cast<int>(static_cast<unsigned>(date.month()))),
          day(static_cast<int>(static_cast<unsigned>(date.day()))),
          day_of_week(static_cast<int>(chrono::weekday(days).c_encoding())),
          day_of_year((days - chrono::sys_days(date.year() / 1 / 1)).count() + 1),
          time_ms((time - days).count()),
          unix_seconds(chrono::floor<chrono::seconds>(time).time_since_epoch().count()) {}

    [[nodiscard]] int days_since_monday() const { return (day_of_week + 6) % 7; }
    [[nodiscard]] std::optional<std::int64_t> part(std::string_view unit) const {
        for (const auto& [name, value] :
             std::initializer_list<std::pair<const char*, std::int64_t>>{
                 {"year", year},
                 {"quarter", (month + 2) / 3},
                 {"month", month},
                 {"day", day},
                 {"hour", time_ms / 3'600'000},
                 {"minute", time_ms / 60'000 % 60},
                 {"second", time_ms / 1000 % 60},
                 {"dow", day_of_week},
                 {"doy", day_of_year},
                 {"epoch", unix_seconds}}) {
            if (unit == name) {
                return value;
            }
        }
        return std::nullopt;
    }

    chrono::sys_days days;
    chrono::year_month_day date;
    int year;
    int month;
    int day;
    int day_of_week;  // 0: Sunday
    std::int64_t day_of_year;
    std::int64_t time_ms;
    std::int64_t unix_seconds;
};

// A week starts on Monday.
std::optional<Instant> start_of(Instant time, std::string_view unit) {
    const CivilTime civil(time);
    if (unit == "week") {
        return instant_after(civil.days, -86'400'000.0 * civil.days_since_monday());
    }
    if (const std::optional<std::int64_t> size = unit_in_ms(unit)) {
        return time - chrono::milliseconds(civil.time_ms % *size);
    }
    for (const auto& [name, months] :
         {std::pair("month", 1), std::pair("quarter", 3), std::pair("year", 12)}) {
        if (unit == name) {
            const int month = civil.month - ((civil.month - 1) % months);
            return chrono::sys_days(civil.date.year() / month / 1);
        }
    }
    return std::nullopt;
}

// A day beyond the end of the new month runs into the next one.
std::optional<Instant> months_after(Instant time, double count) {
    const CivilTime civil(time);
    const double months = (civil.year * 12) + (civil.month - 1) + count;
    if (months != std::trunc(months) || months < 0 || months >= 120'000) {
        return std::nullopt;
    }
    const auto whole = static_cast<int>(months);
    const chrono::sys_days first(chrono::year(whole / 12) / ((whole % 12) + 1) / 1);
    return instant_after(first + chrono::days(civil.day - 1), static_cast<double>(civil.time_ms));
}

std::optional<Instant> modified(Instant time, std::string_view modifier) {
    constexpr std::string_view kStartOf = "start of ";
    if (modifier.starts_with(kStartOf)) {
        return start_of(time, modifier.substr(kStartOf.size()));
    }
    modifier.remove_prefix(modifier.starts_with('+') ? 1 : 0);
    double count = 0;
    const auto [end, error] = std::from_chars(modifier.begin(), modifier.end(), count);
    std::string_view unit(end, modifier.end());
    if (error != std::errc() || !unit.starts_with(' ')) {
        return std::nullopt;
    }
    unit.remove_suffix(unit.ends_with('s') ? 1 : 0);
    unit.remove_prefix(1);
    if (unit == "month" || unit == "year") {
        return months_after(time, unit == "year" ? count * 12 : count);
    }
    const std::optional<std::int64_t> size = unit_in_ms(unit);
    return size ? instant_after(time, count * static_cast<double>(*size)) : std::nullopt;
}

// A date and its modifiers.
std::optional<Instant> instant_of(std::span<const Bytes> operands) {
    std::optional<Instant> time;
    if (tag_of(operands[0]) == Tag::kString) {
        time = IsoReader(string_of(operands[0])).read();
    }
    for (const Bytes& operand : operands.subspan(1)) {
        const std::string modifier =
            tag_of(operand) == Tag::kString ? lower_text(string_of(operand)) : "";
        if (modifier == "unixepoch" && &operand == &operands[1] &&
            tag_of(operands[0]) == Tag::kNumber) {
            const Number seconds = number_of(operands[0]);
            time = instant_after(
                {},
                1000 * (seconds.integer ? static_cast<double>(*seconds.integer) : seconds.real));
        } else if (time) {
            time = modified(*time, modifier);
        }
    }
    return time;
}

std::optional<std::string> formatted(const CivilTime& civil, std::string_view format);

std::optional<std::string> formatted_part(const CivilTime& civil, char letter) {
    switch (letter) {
        case 'Y': return with_zeros(civil.year, 4);
        case 'm': return with_zeros(civil.month, 2);
        case 'd': return with_zeros(civil.day, 2);
        case 'H': return with_zeros(civil.time_ms / 3'600'000, 2);
        case 'M': return with_zeros(civil.time_ms / 60'000 % 60, 2);
        case 'S': return with_zeros(civil.time_ms / 1000 % 60, 2);
        case 'f':
            return with_zeros(civil.time_ms / 1000 % 60, 2) + '.' +
                   with_zeros(civil.time_ms % 1000, 3);
        case 'j': return with_zeros(civil.day_of_year, 3);
        case 'w': return std::to_string(civil.day_of_week);
        case 'W': return with_zeros((civil.day_of_year + 6 - civil.days_since_monday()) / 7, 2);
        case 's': return std::to_string(civil.unix_seconds);
        case 'F': return formatted(civil, "%Y-%m-%d");
        case 'T': return formatted(civil, "%H:%M:%S");
        case '%': return "%";
        default: return std::nullopt;
    }
}

std::optional<std::string> formatted(const CivilTime& civil, std::string_view format) {
    std::string text;
    for (std::size_t at = 0; at < format.size(); ++at) {
        if (format[at] != '%') {
            text += format[at];
        } else if (const auto part =
                       ++at < format.size() ? formatted_part(civil, format[at]) : std::nullopt) {
            text += *part;
        } else {
            return std::nullopt;
        }
    }
    return text;
}

Bytes date_result(std::optional<Instant> time, std::string_view format) {
    const auto text = time ? formatted(CivilTime(*time), format) : std::nullopt;
    return text ? text_value(*text) : Bytes();
}

Bytes part_result(Instant time, std::string_view unit) {
    const std::optional<std::int64_t> part = CivilTime(time).part(unit);
    return part ? integer_value(*part) : Bytes();
}

}  // namespace

Bytes compute_date(Operation operation, std::span<const Bytes> operands) {
    // A format or a unit comes before the date.
    std::string first;
    if (operation >= Operation::kStrftime) {
        if (tag_of(operands[0]) != Tag::kString || operands[0].size() > kFormatBytesMax) {
            return {};
        }
        first = string_of(operands[0]);
        operands = operands.subspan(1);
    }
    const std::optional<Instant> time = instant_of(operands);
    if (!time) {
        return {};
    }
    switch (operation) {
        case Operation::kDate: return date_result(time, "%F");
        case Operation::kTime: return date_result(time, "%T");
        case Operation::kDatetime: return date_result(time, "%F %T");
        case Operation::kStrftime: return date_result(time, first);
        case Operation::kUnixepoch: return part_result(*time, "epoch");
        case Operation::kDatePart: return part_result(*time, lower_text(first));
        case Operation::kDateTrunc: {
            const std::string unit = lower_text(first);
            const bool has_time = unit == "hour" || unit == "minute" || unit == "second";
            return date_result(start_of(*time, unit), has_time ? "%F %T" : "%F");
        }
        default: break;
    }
    constexpr std::int64_t kJulianMsOf1970 = 210'866'760'000'000;
    Bytes days;
    put_double(
        days, static_cast<double>(time->time_since_epoch().count() + kJulianMsOf1970) / 86'400'000);
    return days;
}

std::string iso_time(std::uint64_t time_ms) {
    const Instant time = instant_after({}, static_cast<double>(time_ms)).value_or(Instant());
    return formatted(CivilTime(time), "%FT%TZ").value_or("");
}

}  // namespace kvstore::query
