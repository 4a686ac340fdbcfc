#include "admin/monitor/advice.h"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <vector>

#include "base/parse.h"
#include "base/text/ascii.h"
#include "query/plan.h"

namespace kvstore::admin {
namespace {

std::string rounded_text(double number) {
    return std::to_string(std::llround(number));
}

std::string percent_text(std::uint64_t part, std::uint64_t whole) {
    return rounded_text(100 * static_cast<double>(part) / static_cast<double>(whole)) + " %";
}

}  // namespace

std::optional<Advice> advise_memory(const std::string& node,
                                    const storage::MemoryForecast& forecast) {
    constexpr std::uint64_t kReadsEachHourMin = 10 * 3600;
    constexpr std::uint64_t kMiB = 1U << 20U;
    const std::uint64_t reads = forecast.reads_each_hour;
    if (reads < kReadsEachHourMin || forecast.misses_each_hour * 50 <= reads ||
        forecast.wanted_bytes <= forecast.budget_bytes) {
        return std::nullopt;
    }
    const std::uint64_t unit = forecast.wanted_bytes > 4096 * kMiB ? 1024 * kMiB : kMiB;
    const std::string size = format_size((forecast.wanted_bytes + unit - 1) / unit * unit);
    return Advice{.kind = "memory",
                  .subject = "node " + node,
                  .evidence = percent_text(std::min(forecast.misses_each_hour, reads), reads) +
                              " of " + std::to_string(reads / 3600) +
                              " reads a second miss its memory of " +
                              format_size(forecast.budget_bytes) + "; the model predicts " +
                              percent_text(forecast.predicted_misses_each_hour, reads),
                  .action = "for 99 % hits, restart it with lsm.memory_bytes at " + size +
                            ", if the machine has twice that much"};
}

std::optional<Advice> advise_index(const std::string& keyspace,
                                   const access::QueryShape& shape,
                                   std::span<const mvcc::IndexDefinition> indexes) {
    constexpr std::uint64_t kRunsMin = 2;
    constexpr std::uint64_t kRowsReadMin = 1000;
    if (shape.table.empty() || shape.suggestion.empty() || shape.count < kRunsMin ||
        shape.rows_read / shape.count < kRowsReadMin) {
        return std::nullopt;
    }
    const auto serves = [&shape](const mvcc::IndexDefinition& each) {
        return (query::quoted_fields(each.index) + ",").starts_with(shape.suggestion + ",");
    };
    if (std::ranges::any_of(indexes, serves)) {
        return std::nullopt;
    }
    constexpr std::size_t kNameBytesMax = 64 - mvcc::kIndexesMax;
    std::string name = ("by_" + shape.suggestion).substr(0, kNameBytesMax);
    std::ranges::replace_if(
        name, [](unsigned char each) { return each >= 0x80 || std::isalnum(each) == 0; }, '_');
    while (std::ranges::count(indexes, name, [](const auto& each) { return each.index.name; }) !=
           0) {
        name += '2';
    }
    return Advice{.kind = "index",
                  .subject = "keyspace " + keyspace,
                  .evidence = "`" + shape.text + "` ran " + std::to_string(shape.count) +
                              " times, and on average read " +
                              std::to_string(shape.rows_read / shape.count) + " keys in " +
                              std::to_string(shape.total_us / shape.count / 1000) + " ms",
                  .action = "add an index",
                  .command = "kvstore index create --keyspace=" + keyspace + " " + shape.table +
                             " " + name + " " + single_quoted(shape.suggestion)};
}

std::optional<Advice> advise_compression(const std::string& keyspace,
                                         const CompressionSample& sample) {
    constexpr double kSavingMin = 0.25;
    const double saving = 1 - (sample.dictionary_share / sample.current_share);
    // Otherwise most of the bytes are in larger or less compressible rows than the sample's.
    const bool is_typical =
        2 * sample.mean_row_bytes * sample.current_share >= sample.mean_stored_row_bytes;
    if (saving < kSavingMin || !is_typical) {
        return std::nullopt;
    }
    return Advice{
        .kind = "compression",
        .subject = "keyspace " + keyspace,
        .evidence = std::to_string(sample.plain_bytes / 1024) + " KiB of its first keys are " +
                    rounded_text(100 * saving) + " % smaller with zstd-dict than with " +
                    std::string(name_of(sample.current)),
        .action = "use zstd-dict, unless a read from disk must not take about 10 microseconds more",
        .command = "kvstore keyspace change " + keyspace + " --compression zstd-dict"};
}

// Merges make the use rise and fall. The median of the slopes between all pairs of steps follows
// neither those nor a single import.
std::optional<Advice> advise_disk(const std::string& node,
                                  std::span<const float> used_percents,
                                  std::uint64_t step_ms) {
    constexpr double kHoursMin = 2;
    constexpr double kDaysMax = 30;
    std::vector<std::size_t> known;
    std::vector<double> slopes;
    for (std::size_t step = 0; step < used_percents.size(); ++step) {
        if (!std::isnan(used_percents[step])) {
            for (const std::size_t earlier : known) {
                slopes.push_back(static_cast<double>(used_percents[step] - used_percents[earlier]) /
                                 static_cast<double>(step - earlier));
            }
            known.push_back(step);
        }
    }
    const double step_hours = static_cast<double>(step_ms) / 3'600'000;
    const double hours = static_cast<double>(known.size()) * step_hours;
    if (slopes.empty() || hours < kHoursMin) {
        return std::nullopt;
    }
    const auto median = slopes.begin() + static_cast<std::ptrdiff_t>(slopes.size() / 2);
    std::ranges::nth_element(slopes, median);
    const double percent_a_day = *median * 24 / step_hours;
    const double used = used_percents[known.back()];
    if (percent_a_day <= 0 || 100 - used > percent_a_day * kDaysMax) {
        return std::nullopt;
    }
    const double days = (100 - used) / percent_a_day;
    return Advice{
        .kind = "disk",
        .subject = "node " + node,
        .evidence = "its disk is " + rounded_text(used) + " % full; at the growth of the last " +
                    rounded_text(hours) + " hours it is full in " +
                    (days < 2 ? rounded_text(24 * days) + " hours" : rounded_text(days) + " days"),
        .action = "enlarge the disk, add nodes, or keep less history"};
}

}  // namespace kvstore::admin
