#include "cli/tables/report_text.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <vector>

#include "base/parse.h"
#include "base/text/ascii.h"
#include "base/time_text.h"
#include "cli/admin/response.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shown_text.h"
#include "cli/terminal/text_table.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

struct Section {
    void add(std::vector<std::string> cells, double bar = 0) {
        rows.push_back(std::move(cells));
        bars.push_back(bar);
    }

    std::string title;
    std::vector<std::string> columns;
    std::string chart{};  // what the bars show; empty: there are none
    std::vector<std::vector<std::string>> rows{};
    std::vector<double> bars{};
};

std::string whole_text(const json::object& from, std::string_view name, double divisor = 1) {
    return with_thousands(
        static_cast<std::uint64_t>(std::llround(amount_of(from, name) / divisor)));
}

// "512 B", "1.5 MiB".
std::string bytes_text(const json::object& from, std::string_view name) {
    auto tenths = 10 * amount_of(from, name);
    for (const char* const unit : {" B", " KiB", " MiB", " GiB"}) {
        if (tenths < 10'240) {
            const auto rounded = std::llround(tenths);
            return std::to_string(rounded / 10) +
                   (rounded % 10 != 0 ? "." + std::to_string(rounded % 10) : "") + unit;
        }
        tenths /= 1024;
    }
    return std::to_string(std::llround(tenths / 10)) + " TiB";
}

std::string name_text(const json::object& from, std::string_view name) {
    const Bytes bytes = bytes_of(from, name).value_or("");
    return bytes.empty() ? "(none)"
                         : shown_text(bytes) + (truth_of(from, "truncated") ? "..." : "");
}

std::string ttl_text(const json::object& item) {
    constexpr std::int64_t kDay = 86'400;
    const std::int64_t seconds = number_of(item, "up_to_seconds");
    if (seconds > 365 * kDay) {
        return "more than a year";
    }
    return "up to " + (seconds >= kDay ? std::to_string(seconds / kDay) + "d"
                                       : format_duration(std::chrono::seconds(seconds)));
}

void add_totals(Section& section, std::string name, const json::object& item) {
    section.add({std::move(name),
                 whole_text(item, "keys"),
                 bytes_text(item, "bytes"),
                 whole_text(item, "keys_without_ttl")},
                amount_of(item, section.chart));
}

Section totals_section(std::string title, std::string first, std::string chart) {
    return {.title = std::move(title),
            .columns = {std::move(first), "KEYS", "BYTES", "WITHOUT-TTL"},
            .chart = std::move(chart)};
}

std::vector<Section> key_sections(const json::object& report) {
    Section prefixes = totals_section("Prefixes", "PREFIX", "bytes");
    for (const json::object* const item : items_of(report, "prefixes")) {
        add_totals(prefixes, name_text(*item, "prefix"), *item);
    }
    if (const json::object others = object_of(report, "other_prefixes");
        number_of(others, "count") > 0) {
        add_totals(prefixes, "(" + whole_text(others, "count") + " others)", others);
    }
    Section types = totals_section("Types", "TYPE", "keys");
    for (const json::object* const item : items_of(report, "types")) {
        add_totals(types, text_of(*item, "type"), *item);
    }
    Section sizes = totals_section("Sizes of values", "SIZE", "keys");
    for (const json::object* const item : items_of(report, "sizes")) {
        add_totals(sizes, "up to " + bytes_text(*item, "up_to_bytes"), *item);
    }
    Section ttls{.title = "Time to live", .columns = {"TTL", "KEYS", "BYTES"}, .chart = "keys"};
    for (const json::object* const item : items_of(report, "ttls")) {
        ttls.add({ttl_text(*item), whole_text(*item, "keys"), bytes_text(*item, "bytes")},
                 amount_of(*item, "keys"));
    }
    Section largest{.title = "Largest strings", .columns = {"KEY", "BYTES"}, .chart = "bytes"};
    for (const json::object* const item : items_of(report, "largest")) {
        largest.add({name_text(*item, "key"), bytes_text(*item, "bytes")},
                    amount_of(*item, "bytes"));
    }
    Section longest{.title = "Largest collections",
                    .columns = {"KEY", "TYPE", "ELEMENTS", "BYTES"},
                    .chart = "elements"};
    for (const json::object* const item : items_of(report, "longest")) {
        longest.add({name_text(*item, "key"),
                     text_of(*item, "type"),
                     whole_text(*item, "length"),
                     bytes_text(*item, "bytes")},
                    amount_of(*item, "length"));
    }
    return {prefixes, types, sizes, ttls, largest, longest};
}

std::vector<Section> sections_of(const json::object& report) {
    std::vector<Section> sections = key_sections(report);
    if (!report.contains("queries")) {
        return sections;
    }
    Section hot{.title = "Hottest keys of the last 5 minutes (sampled)",
                .columns = {"KEY", "READS/S", "WRITES/S"},
                .chart = "requests"};
    for (const json::object* const item : items_of(report, "hot_keys")) {
        hot.add({name_text(*item, "key"),
                 whole_text(*item, "reads_per_second"),
                 whole_text(*item, "writes_per_second")},
                amount_of(*item, "reads_per_second") + amount_of(*item, "writes_per_second"));
    }
    Section queries{
        .title = "Queries that took the most time",
        .columns = {"RUNS", "TOTAL-MS", "SLOWEST-MS", "KEYS-READ", "INDEX", "WOULD-HELP", "QUERY"},
        .chart = "time"};
    for (const json::object* const item : items_of(report, "queries")) {
        queries.add({whole_text(*item, "count"),
                     whole_text(*item, "total_us", 1000),
                     whole_text(*item, "slowest_us", 1000),
                     whole_text(*item, "rows_read"),
                     or_dash(text_of(*item, "index")),
                     or_dash(text_of(*item, "suggested_index")),
                     text_of(*item, "query")},
                    amount_of(*item, "total_us"));
    }
    Section unused{.title = "Indexes that no query has used since the nodes started",
                   .columns = {"TABLE", "INDEX"}};
    for (const json::object* const item : items_of(report, "unused_indexes")) {
        unused.add({text_of(*item, "table"), text_of(*item, "name")});
    }
    sections.insert(sections.end(), {hot, queries, unused});
    return sections;
}

std::string title_of(const json::object& report) {
    const bool has_prefix = !bytes_of(report, "prefix").value_or("").empty();
    return "Keyspace " + text_of(report, "keyspace") +
           (has_prefix ? ", prefix " + name_text(report, "prefix") : "");
}

std::vector<std::string> summary_of(const json::object& report) {
    std::vector<std::string> lines{
        whole_text(report, "keys") + " keys with " + bytes_text(report, "bytes") +
        " of values at " + format_time(static_cast<std::uint64_t>(number_of(report, "at_ms"))) +
        "; " + whole_text(report, "keys_without_ttl") + " have no TTL."};
    if (truth_of(report, "sampled")) {
        lines.emplace_back(
            "These figures are a sample: only the first keys of each shard were read "
            "(query.rows_max).");
    }
    if (!report.contains("queries")) {
        lines.emplace_back("Hot keys, queries and unused indexes need the permission `observe`.");
    }
    if (const auto missing = texts_of(report, "missing"); !missing.empty()) {
        lines.push_back("Hot keys, queries and unused indexes lack the data of " +
                        joined(missing, ", ") + ".");
    }
    return lines;
}

std::string element(std::string_view tag, std::string_view text) {
    std::string html = "<" + std::string(tag) + ">";
    for (const char c : text) {
        const bool is_special = std::string_view("&<>\"'").contains(c);
        html += is_special ? "&#" + std::to_string(int{c}) + ";" : std::string(1, c);
    }
    return html + "</" + std::string(tag) + ">";
}

std::string section_html(const Section& section) {
    std::string html = element("h2", section.title);
    if (section.rows.empty()) {
        return html + "<p>None.</p>\n";
    }
    html += "<table><tr>";
    for (const std::string& column : section.columns) {
        html += element("th", column);
    }
    html +=
        section.chart.empty() ? "</tr>\n" : element("th", upper_case(section.chart)) + "</tr>\n";
    const double longest = std::max(std::ranges::max(section.bars), 1e-9);
    for (std::size_t i = 0; i < section.rows.size(); ++i) {
        html += "<tr>";
        for (const std::string& cell : section.rows[i]) {
            html += element("td", cell);
        }
        if (!section.chart.empty()) {
            html += R"(<td class="chart"><div style="width:)" +
                    std::to_string(std::lround(std::ceil(100 * section.bars[i] / longest))) +
                    R"(%"></div></td>)";
        }
        html += "</tr>\n";
    }
    return html + "</table>\n";
}

}  // namespace

std::string report_text(const json::object& report) {
    std::string text = title_of(report) + "\n" + joined(summary_of(report), "\n") + "\n";
    for (const Section& section : sections_of(report)) {
        TextTable table(section.columns);
        for (const std::vector<std::string>& row : section.rows) {
            table.add(row);
        }
        text += "\n" + section.title + (section.rows.empty() ? ": none\n" : "\n" + table.text());
    }
    return text;
}

std::string report_html(const json::object& report) {
    std::string html = R"(<!doctype html>
<html lang="en"><head><meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<style>
:root { color-scheme: light dark; font: 15px/1.5 system-ui, sans-serif; }
body { max-width: 64rem; margin: 2rem auto; padding: 0 1rem; }
h2 { margin: 2rem 0 .5rem; font-size: 1.1rem; }
table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums; }
th { font-size: .75rem; text-align: left; }
th, td { padding: .25rem 1rem .25rem 0; border-bottom: 1px solid #8884; overflow-wrap: anywhere; }
.chart { width: 30%; }
.chart div { height: .8rem; border-radius: 2px; background: #3b7dd8; print-color-adjust: exact; }
</style>
)";
    html +=
        element("title", title_of(report)) + "</head><body>\n" + element("h1", title_of(report));
    for (const std::string& line : summary_of(report)) {
        html += element("p", line);
    }
    for (const Section& section : sections_of(report)) {
        html += section_html(section);
    }
    return html + "</body></html>\n";
}

}  // namespace kvstore::cli
