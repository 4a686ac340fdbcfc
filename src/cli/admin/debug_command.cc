// `kvstore debug zip`, which writes a support bundle.
//
// Texts enter it by lists of allowed fields, so a field that is added to an answer stays out.
#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <cstdio>
#include <system_error>
#include <utility>

#include <unistd.h>

#include "base/build_info.h"
#include "base/parse.h"
#include "base/time_text.h"
#include "cli/admin/checkup.h"
#include "cli/admin/commands.h"
#include "cli/admin/zip_writer.h"
#include "cli/client/security_calls.h"
#include "cli/terminal/output.h"
#include "cli/terminal/shown_text.h"
#include "posix/private_files.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

// Among the texts that this withholds are the bounds of shards, digests and reasons.
json::object shareable_part(json::object answer) {
    constexpr auto kAllowed = std::to_array<std::string_view>({"node_id",
                                                               "cluster_id",
                                                               "version",
                                                               "durability",
                                                               "peer",
                                                               "http",
                                                               "grpc",
                                                               "resp",
                                                               "keyspace",
                                                               "name",
                                                               "state",
                                                               "liveness",
                                                               "role",
                                                               "zone",
                                                               "disk",
                                                               "clock"});
    json::value whole = std::move(answer);
    std::vector<std::pair<std::string_view, json::value*>> left{{"", &whole}};
    while (!left.empty()) {
        const auto [name, value] = left.back();
        left.pop_back();
        if (value->is_object()) {
            for (auto& member : value->as_object()) {
                left.emplace_back(member.key(), &member.value());
            }
        } else if (value->is_array()) {
            for (json::value& item : value->as_array()) {
                left.emplace_back(name, &item);
            }
        } else if (value->is_string() && std::ranges::find(kAllowed, name) == kAllowed.end() &&
                   (name != "health" || value->as_string() != "ok")) {
            *value = "(withheld)";
        }
    }
    return std::move(whole.as_object());
}

// The number keeps names apart that differ only in letters which no path should have.
std::string bundle_folder(const Checkup& checkup, std::size_t at) {
    std::string name = checkup.nodes[at].name.substr(0, 100);
    std::ranges::replace_if(
        name, [](unsigned char c) { return std::isalnum(c) == 0 && c != '-'; }, '_');
    return "nodes/" + std::to_string(at + 1) + "-" + name + "/";
}

class BundleWriter {
public:
    explicit BundleWriter(ClientSession& session)
        : session_(session), now_(session.env.clock.wall_now()), zip_(now_) {}

    async::Task<void> add_cluster(const Checkup* checkup) {
        std::string findings;
        for (Symptom& symptom : admin::diagnose(*checkup, now_)) {
            symptom.detail.clear();
            findings += symptom_text(symptom);
        }
        zip_.add("doctor.txt", findings);
        add_answer("members.json", checkup->members);
        Result<json::object> shards = Status(Code::kUnavailable, "no node responds");
        for (const NodeCheckup& node : checkup->nodes) {
            if (node.trouble.ok() && !shards.ok()) {
                shards = co_await load_node_json(&session_, node.address, "/v1/cluster/shards");
            }
        }
        add_answer("shards.json", shards);
    }

    async::Task<void> add_node(const NodeCheckup* node, std::string folder) {
        std::string checks;
        for (const admin::ReadyLine& line : admin::split_readiness(node->readiness)) {
            checks.append({'[', line.mark, ']'}).append(line.check).append("\n");
        }
        if (!checks.empty()) {
            zip_.add(folder + "readyz.txt", checks);
        }
        if (!note_outcome(folder, node->trouble)) {
            co_return;
        }
        add_answer(folder + "status.json", node->status);
        zip_.add(folder + "metrics-1.txt", node->metrics_text);
        const auto metrics = co_await load_node_text(&session_, node->address, "/metrics");
        if (note_outcome(folder + "metrics-2.txt", metrics.status())) {
            zip_.add(folder + "metrics-2.txt", *metrics);
        }
        // The node has applied its own lists to this one.
        auto report = co_await load_node_json(&session_, node->address, "/v1/debug");
        if (note_outcome(folder + "{settings.json,log.jsonl}", report.status())) {
            zip_.add(folder + "log.jsonl", bytes_of(*report, "log").value_or(""));
            report->erase("log");
            zip_.add(folder + "settings.json", json_line(*report));
        }
    }

    // Names the missing parts on stderr. Returns: the archive.
    Bytes finish(Duration interval) {
        zip_.add("manifest.json",
                 json_line({{"made", format_time(to_unix_ms(now_))},
                            {"version", build_info().version},
                            {"metrics_interval", format_duration(interval)},
                            {"withheld", "keys, values, secrets and the texts of errors"},
                            {"missing", json::array(missing_.begin(), missing_.end())}}));
        for (const std::string& missing : missing_) {
            write_error("kvstore debug: left out " + shown_text(missing) + "\n");
        }
        return zip_.finish();
    }

private:
    // Returns: whether the part has come.
    bool note_outcome(const std::string& part, const Status& outcome) {
        if (!outcome.ok()) {
            missing_.push_back(part + ": " + std::string(code_name(outcome.code())));
        }
        return outcome.ok();
    }

    void add_answer(const std::string& file, const Result<json::object>& answer) {
        if (note_outcome(file, answer.status())) {
            zip_.add(file, json_line(shareable_part(*answer)));
        }
    }

    ClientSession& session_;
    WallTime now_;
    ZipWriter zip_;
    std::vector<std::string> missing_;
};

// Never replaces a file, and leaves none that is cut short.
ExitCode save_bundle(const ClientSession& session, ByteView archive) {
    const std::string& path = session.word(0);
    posix::make_new_files_private();
    std::FILE* const file = std::fopen(path.c_str(), "wbx");
    const bool is_written =
        file != nullptr && std::fwrite(archive.data(), 1, archive.size(), file) == archive.size();
    if (file == nullptr || std::fclose(file) != 0 || !is_written) {
        const std::string why = std::generic_category().message(errno);
        if (file != nullptr) {
            static_cast<void>(std::remove(path.c_str()));
        }
        write_error("kvstore debug: cannot write " + shown_text(path) + ": " + why +
                    "; choose another file, or - for the standard output\n");
        return ExitCode::kError;
    }
    return print_text_or_json(
        session,
        {{"file", path}, {"bytes", archive.size()}},
        "wrote " + shown_text(path) + " (" + format_size(archive.size()) + ")\n");
}

CommandTask run_debug(ClientSession* session) {
    const auto interval = parse_duration(session->arguments.value("interval").value_or("10s"));
    const bool is_piped = session->word(0) == "-";
    if (!interval || *interval < Duration() || *interval > std::chrono::hours(1)) {
        co_return report_usage(*session, "--interval must be a time between 0 and 1h, such as 10s");
    }
    if (is_piped ? ::isatty(STDOUT_FILENO) == 1 : ::access(session->word(0).c_str(), F_OK) == 0) {
        co_return report_usage(
            *session,
            is_piped ? "cannot write an archive to a terminal; redirect the output to a file"
                     : shown_text(session->word(0)) + " already exists; choose another file");
    }
    KVSTORE_CO_TRY(const Checkup checkup, co_await examine_cluster(session));
    BundleWriter writer(*session);
    co_await session->env.clock.sleep(*interval);  // between the two samples of the metrics
    for (std::size_t at = 0; at < checkup.nodes.size(); ++at) {
        co_await writer.add_node(&checkup.nodes[at], bundle_folder(checkup, at));
    }
    co_await writer.add_cluster(&checkup);
    const Bytes archive = writer.finish(*interval);
    if (is_piped) {
        co_return write_output(archive) ? ExitCode::kOk : ExitCode::kError;
    }
    co_return save_bundle(*session, archive);
}

}  // namespace

Commands debug_commands() {
    return {
        {.words = "debug",
         .group = CommandGroup::kDiagnostics,
         .summary = "Collect a support bundle",
         .description = "Collects information for a bug report."},
        {.words = "debug zip",
         .summary = "Write a support bundle to a ZIP file",
         .arguments = "FILE",
         .flags = {{"interval", "TIME", "time between the two samples of the metrics [10s]"}},
         .description = "Writes the status, metrics, settings and recent log lines of every node "
                        "to a new file. The bundle contains no keys, values or secrets. Use - as "
                        "FILE to write to stdout.",
         .examples = {{"Collect a bundle.", "kvstore debug zip bundle.zip"}},
         .handler = with_client<run_debug>()},
    };
}

}  // namespace kvstore::cli
