#include "cli/admin/backup_text.h"

#include <algorithm>
#include <map>
#include <vector>

#include "cli/admin/response.h"
#include "cli/client/time_flag.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/text_table.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

std::string time_of(const json::object& from, std::string_view name) {
    return local_time_text(number_of(from, name));
}

std::string recent_text(std::int64_t time_ms, std::int64_t now_ms) {
    constexpr std::int64_t kRecentSeconds = 120;
    const std::int64_t seconds = std::max<std::int64_t>(now_ms - time_ms, 0) / 1000;
    return seconds < kRecentSeconds ? std::to_string(seconds) + " s ago" : local_time_text(time_ms);
}

std::string gaps_text(std::int64_t count) {
    return count == 0 ? "no gap" : std::to_string(count) + (count == 1 ? " gap" : " gaps");
}

// `text` behind `lead`, or nothing.
std::string led(const std::string& lead, const std::string& text) {
    return text.empty() ? "" : lead + text;
}

std::string spans_text(const std::vector<const json::object*>& spans, std::int64_t now_ms) {
    const json::object& last = *spans.back();
    const std::string reach = "from " + time_of(*spans.front(), "from_ms") + " to " +
                              recent_text(number_of(last, "to_ms"), now_ms);
    if (std::ranges::all_of(spans,
                            [](const auto* span) { return truth_of(*span, "bases_only"); })) {
        return "restorable to full backups only, " + reach;
    }
    std::string text = "restorable " + reach + ", " + gaps_text(std::ssize(spans) - 1);
    for (std::size_t i = 1; i < spans.size(); ++i) {
        text += "\n  gap from " + time_of(*spans[i - 1], "to_ms") + " to " +
                time_of(*spans[i], "from_ms") + led(": ", shown_member(*spans[i - 1], "end"));
    }
    return text + led("\n  range ends because: ", shown_member(last, "end"));
}

std::string job_line(const json::object& job) {
    std::string text = shown_member(job, "kind") + led(" ", shown_member(job, "name")) +
                       led(" of ", shown_member(job, "keyspace")) +
                       led(" as ", shown_member(job, "as")) + ": " + shown_member(job, "state");
    if (const auto keys = static_cast<std::uint64_t>(number_of(job, "keys"));
        keys != 0 ||
        (shown_member(job, "kind") == "restore" && shown_member(job, "state") == "done")) {
        text += ", " + with_thousands(keys) + (keys == 1 ? " key" : " keys");
    }
    if (number_of(job, "bytes_done") != 0) {
        text += ", " + size_of(job, "bytes_done");
    }
    return text + (number_of(job, "time_ms") != 0 ? ", as of " + time_of(job, "time_ms") : "");
}

}  // namespace

std::string schedule_text(const json::object& schedule) {
    return "changes archived continuously, a full backup every " + shown_member(schedule, "every") +
           ", kept for " + shown_member(schedule, "keep");
}

std::string job_trouble_text(const json::object& job) {
    return shown_member(object_of(job, "trouble"), "detail");
}

std::string job_text(const json::object& job) {
    std::string text = job_line(job) + "\n";
    for (const std::string& note : texts_of(job, "notes")) {
        text += "  " + note + "\n";
    }
    return text;
}

std::string backup_status_text(const json::object& status) {
    const std::string url = shown_member(status, "url");
    TextTable table(
        {"repository",
         url.empty() ? "none; `kvstore backup init` creates one"
                     : url + (truth_of(status, "encrypted") ? ", encrypted" : ", not encrypted")});
    if (const json::object schedule = object_of(status, "schedule"); !schedule.empty()) {
        table.add({"archiving", schedule_text(schedule)});
    } else if (!url.empty()) {
        table.add({"archiving", "off; `kvstore backup start` turns it on"});
    }
    if (const std::int64_t archived = number_of(status, "archived_ms")) {
        table.add({"archived", "up to " + recent_text(archived, number_of(status, "now_ms"))});
    }
    if (const std::int64_t gaps = number_of(status, "gaps")) {
        table.add(
            {"lost history",
             gaps_text(gaps) + " since `init`; `kvstore backup list` shows what can be restored"});
    }
    if (const std::string trouble = shown_member(status, "trouble"); !trouble.empty()) {
        table.add({"trouble", trouble});
    }
    for (const json::object* const job : items_of(status, "jobs")) {
        table.add({"job " + shown_member(*job, "id"),
                   job_line(*job) + led("; ", job_trouble_text(*job))});
    }
    return table.text();
}

std::string backup_list_text(const json::object& listing) {
    std::map<std::string, std::vector<const json::object*>> keyspaces;
    for (const json::object* const span : items_of(listing, "spans")) {
        keyspaces[shown_member(*span, "keyspace")].push_back(span);
    }
    std::string text = keyspaces.empty()
                           ? "nothing is restorable yet; `kvstore backup create` takes a backup\n"
                           : "";
    for (const auto& [name, spans] : keyspaces) {
        text += name + ": " + spans_text(spans, number_of(listing, "now_ms")) + "\n";
    }
    for (const json::object* const named : items_of(listing, "named")) {
        text +=
            "backup " + shown_member(*named, "name") + " of " + time_of(*named, "time_ms") + "\n";
    }
    return text + size_of(listing, "bytes") + " of data in the repository" +
           led("\ndamaged: ", shown_member(listing, "damage")) + "\n";
}

}  // namespace kvstore::cli
