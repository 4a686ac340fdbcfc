#include "cli/admin/backup_job.h"

#include <algorithm>
#include <csignal>
#include <optional>
#include <utility>

#include <boost/json/serialize.hpp>

#include "cli/admin/backup_text.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "posix/runtime.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr Duration kFirstPause = std::chrono::milliseconds(20);
constexpr Duration kPauseMax = std::chrono::milliseconds(250);

bool is_running(const json::object& job) {
    return shown_member(job, "state") == "running";
}

Progress progress_of(const json::object& job) {
    return {.item_count = static_cast<std::uint64_t>(number_of(job, "keys")),
            .byte_count = static_cast<std::uint64_t>(number_of(job, "bytes_done")),
            .bytes_total = static_cast<std::uint64_t>(number_of(job, "bytes_total"))};
}

JsonAnswer look_at_job(ApiClient* client, std::string id) {
    const Target target{std::string(kBackupPath)};
    KVSTORE_CO_TRY(const json::object status,
                   co_await client->read(target, RetryMode::kFastFailover));
    for (const json::object* const job : items_of(status, "jobs")) {
        if (shown_member(*job, "id") == id) {
            co_return *job;
        }
    }
    co_return Status(Code::kNotFound, "the cluster no longer lists job " + id);
}

async::Task<Status> watch_job(env::Clock* clock, ApiClient* client, json::object* job) {
    const MonotonicTime start = clock->now();
    std::optional<ProgressBar> bar(start);
    std::string told;
    for (Duration pause = kFirstPause; is_running(*job); pause = std::min(2 * pause, kPauseMax)) {
        if (const std::string trouble = job_trouble_text(*job);
            !trouble.empty() && trouble != told) {
            bar.emplace(start);  // ends its line
            write_error("waiting: " + trouble + "\n");
            told = trouble;
        }
        bar->show(clock->now(), progress_of(*job));
        co_await client->pause_until(clock->now() + pause);
        KVSTORE_CO_TRY(*job, co_await look_at_job(client, shown_member(*job, "id")));
    }
    co_return Status();
}

}  // namespace

async::Task<json::object> follow_job(ClientSession* session, json::object job) {
    ApiClient& client = session->api;
    (void)session->runtime.on_signal(SIGINT, [&client] { client.cancel(); });
    const Status watched = co_await watch_job(&session->env.clock, &client, &job);
    (void)session->runtime.on_signal(SIGINT, [] {});
    if (!watched.ok() && !client.is_stopped()) {
        write_error("kvstore " + std::string(session->command) + ": " + watched.to_string() + "\n");
    }
    co_return job;
}

JsonAnswer run_job(ClientSession* session, std::string path, json::object order) {
    // Not sent again after a lost answer: a restore that has ended meanwhile would be done twice.
    auto job = co_await call_admin_api(session, http::Method::kPost, std::move(path), order);
    if (!job.ok()) {
        co_return job.status().effect() == Effect::kNone
            ? job.status()
            : job.status().with_context("`kvstore backup status` shows whether the job started");
    }
    json::object ended = co_await follow_job(session, *job);
    // Only the first response has it.
    if (const json::value* const breaks = job->if_contains("breaks")) {
        ended["breaks"] = *breaks;
    }
    co_return ended;
}

ExitCode report_job(const ClientSession& session, const json::object& job) {
    const std::string state = shown_member(job, "state");
    if (state == "done") {
        return ExitCode::kOk;
    }
    if (is_running(job)) {
        write_error(
            "The job is still running. Follow it with `kvstore backup status --follow`, or stop it "
            "with `kvstore backup cancel`.\n");
        return ExitCode::kUnavailable;
    }
    const std::string lead = "kvstore " + std::string(session.command) + ": ";
    const json::value* const trouble = job.if_contains("trouble");
    if (state != "failed" || trouble == nullptr || !trouble->is_object()) {
        write_error(lead + "the job is " + state + "\n");
        return ExitCode::kError;
    }
    write_error(lead + job_trouble_text(job) + "\n");
    http::Response problem;
    problem.status = static_cast<unsigned>(number_of(trouble->as_object(), "status"));
    problem.body = json::serialize(*trouble);
    const Status why = status_of_answer(problem);
    return why.code() == Code::kInvalidArgument ? ExitCode::kUsage : client_exit_code(why);
}

}  // namespace kvstore::cli
