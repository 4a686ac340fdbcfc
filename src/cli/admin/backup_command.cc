// backup, save-to-file and load-from-file.
#include <algorithm>
#include <set>
#include <utility>

#include "cli/admin/backup_job.h"
#include "cli/admin/backup_text.h"
#include "cli/admin/breakages.h"
#include "cli/admin/commands.h"
#include "cli/admin/response.h"
#include "cli/client/time_flag.h"
#include "cli/terminal/input.h"
#include "cli/terminal/output.h"
#include "http/json.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr ClientTraits kBackupTraits{.timeout = std::chrono::minutes(2)};

constexpr FlagSpec kAsFlag{"as", "NAME", "restore the keyspace under this name"};
constexpr FlagSpec kPrefixFlag{"prefix", "TEXT", "restore only the keys with this prefix"};
constexpr FlagSpec kReplaceFlag{"replace", "", "replace an existing keyspace"};
constexpr FlagSpec kKeepTimeLeftFlag{
    "keep-time-left", "", "give keys the TTL that they had left, not their old expiry time"};
constexpr FlagSpec kFromFlag{"from", "URL", "use this repository instead of the cluster's own"};
constexpr FlagSpec kKeyFlag{
    "key", "SOURCE", "where the nodes find the encryption key, such as file:PATH"};
constexpr FlagSpec kRecoveryKeyFlag{
    "recovery-key-file", "FILE", "local file that contains the recovery key; - is stdin"};

struct Request {
    ClientSession* session;
    std::string path;
    json::object body;

    [[nodiscard]] JsonAnswer post() const {
        return call_admin_api(session, http::Method::kPost, path, body);
    }
    [[nodiscard]] JsonAnswer ask_status() const {
        return call_admin_api(session, http::Method::kGet, std::string(kBackupPath));
    }
};

ExitCode print_job(const ClientSession& session, const json::object& job) {
    print_text_or_json(session, job, job_text(job));
    return report_job(session, job);
}

std::string recovery_key_text(const json::object& answer) {
    const std::string key = shown_member(answer, "recovery_key");
    return key.empty() ? ""
                       : "  recovery key  " + key +
                             "\n  It is shown once. Keep it outside the cluster: it decrypts the "
                             "backups if the encryption key is lost.\n";
}

CommandTask do_job(Request request) {
    KVSTORE_CO_TRY(const auto job, co_await run_job(request.session, request.path, request.body));
    co_return print_job(*request.session, job);
}

CommandTask restore(Request request) {
    const bool is_dry_run = request.body.erase("dry_run") != 0;
    if (!request.body.contains("users_only")) {
        const Bytes keyspace =
            bytes_of(request.body, request.body.contains("as") ? "as" : "keyspace").value_or("");
        const http::ClientRequest check =
            impact_request(request.body.contains("replace") ? "replace" : "restore", keyspace);
        co_return co_await run_with_impact(request.session, check, do_job(request));
    }
    if (is_dry_run) {
        co_return print_dry_run(*request.session, {{"breaks", json::array()}});
    }
    co_return co_await do_job(std::move(request));
}

CommandTask init(Request request) {
    KVSTORE_CO_TRY(const auto answer, co_await request.post());
    co_return print_text_or_json(
        *request.session,
        answer,
        "backups go to " + shown_member(request.body, "url") +
            (shown_member(request.body, "key").contains(':') ? ", encrypted" : ", not encrypted") +
            "; `kvstore backup start` starts continuous backups\n" + recovery_key_text(answer));
}

CommandTask start(Request request) {
    KVSTORE_CO_TRY(const auto answer, co_await request.post());
    co_return print_text_or_json(
        *request.session, answer, "archiving is on: " + schedule_text(answer) + "\n");
}

CommandTask stop(Request request) {
    KVSTORE_CO_TRY(const auto answer, co_await request.post());
    co_return print_text_or_json(
        *request.session, answer, "archiving is off; existing backups are kept\n");
}

CommandTask list(Request request) {
    co_return co_await print_response(request.session, request.post(), backup_list_text);
}

CommandTask show_status(Request request) {
    KVSTORE_CO_TRY(const auto status, co_await request.ask_status());
    const std::vector<const json::object*> jobs = items_of(status, "jobs");
    if (!request.body.contains("follow") || jobs.empty()) {
        co_return print_text_or_json(*request.session, status, backup_status_text(status));
    }
    const json::object job = co_await follow_job(request.session, *jobs.front());
    co_return print_job(*request.session, job);
}

// The recovery key is printed before the long work, which may fail.
CommandTask rotate_key(Request request) {
    const bool rewrites = request.body.erase("rewrite") != 0;
    KVSTORE_CO_TRY(const auto answer, co_await request.post());
    print_text_or_json(*request.session,
                       answer,
                       "new objects get a new key\n" +
                           (answer.empty() ? "  the recovery key that you provided is still valid\n"
                                           : recovery_key_text(answer)));
    if (!rewrites) {
        co_return ExitCode::kOk;
    }
    request.path = std::string(kBackupPath) + "/rewrite";
    request.body.clear();
    co_return co_await do_job(std::move(request));
}

CommandTask cancel(Request request) {
    KVSTORE_CO_TRY(const auto status, co_await request.ask_status());
    for (const json::object* const job : items_of(status, "jobs")) {
        if (shown_member(*job, "state") == "running") {
            request.body["id"] = shown_member(*job, "id");
        }
    }
    if (request.body.empty()) {
        co_return print_text_or_json(*request.session, request.body, "no job is running\n");
    }
    const auto cancelled = co_await request.post();
    KVSTORE_CO_TRY_OK(cancelled.status());
    co_return print_text_or_json(*request.session,
                                 request.body,
                                 "job " + shown_member(request.body, "id") + " is cancelled\n");
}

// The file may be the saved output of `backup init`. Without a key as that prints it, the server gets
// all lines but comments.
Result<std::string> read_recovery_key(const std::string& path) {
    constexpr std::size_t kPrintedSize = 71;
    constexpr std::size_t kTextBytesMax = 16U << 10U;
    constexpr std::string_view kKeyCharacters = "0123456789abcdefABCDEF-";
    KVSTORE_TRY(LineReader reader, LineReader::open(path));
    std::string typed;
    std::set<std::string> printed;
    while (typed.size() < kTextBytesMax) {
        KVSTORE_TRY(const std::optional<std::string> line, reader.next());
        if (!line) {
            break;
        }
        const std::string text = (line->starts_with('#') ? "" : *line) + " ";
        typed += text;
        for (std::size_t at = 0, end = 0; at < text.size(); at = end + 1) {
            end = text.find_first_not_of(kKeyCharacters, at);
            if (end - at == kPrintedSize) {
                printed.insert(text.substr(at, kPrintedSize));
            }
        }
    }
    if (printed.size() > 1 || typed.empty()) {
        return usage_error(path + " must contain one recovery key, from the most recent rotation");
    }
    return printed.empty() ? typed : *printed.begin();
}

// Each flag becomes the member of its name.
async::Task<Status> add_flag(Request* request, FlagSpec flag) {
    std::string member(flag.name);
    std::ranges::replace(member, '-', '_');
    std::string value = request->session->arguments.value(flag.name).value_or("");
    if (flag.value.empty()) {
        request->body[member] = true;
        co_return Status();
    }
    if (flag.name == "at" || flag.name == "to-time") {
        KVSTORE_CO_TRY(value, co_await read_time_flag(request->session, std::string(flag.name)));
    } else if (flag.name == "recovery-key-file") {
        member = "recovery_key";
        KVSTORE_CO_TRY(value, read_recovery_key(value));
    }
    http::put_bytes(request->body, member, value);
    co_return Status();
}

// The server refuses a key for another cluster's unencrypted repository. For its own, released
// versions accept one, so scripts may pass it.
async::Task<void> warn_of_unused_key(const Request* request) {
    const Arguments& arguments = request->session->arguments;
    if (arguments.value("key").value_or("none") == "none" && !arguments.has("recovery-key-file")) {
        co_return;
    }
    const auto status = co_await request->ask_status();
    const std::string url = status.ok() ? shown_member(*status, "url") : "";
    std::string from = arguments.value("from").value_or(url);
    from.erase(from.find_last_not_of('/') + 1);
    if (!url.empty() && from == url && !truth_of(*status, "encrypted")) {
        write_error("warning: the key is not used, because " + url +
                    " is not encrypted; to encrypt backups, run `kvstore backup init` with --key "
                    "and a new directory\n");
    }
}

// Turns the command line into the body of the request, and passes it to `action`.
CommandTask carry_out(ClientSession* session, CommandTask (*action)(Request)) {
    const Arguments& arguments = session->arguments;
    const Command& row = session->row;
    const bool is_backup = session->command == "backup";
    const std::string folder(is_backup ? kBackupPath : "/v1/admin");
    Request request{
        .session = session, .path = folder + "/" + std::string(row.last_word()), .body = {}};
    const bool takes_keyspace = !is_backup || row.last_word() == "restore";
    if (arguments.has("keyspace") && !takes_keyspace) {
        co_return usage_error("--keyspace does not apply to `kvstore " + std::string(row.words) +
                              "`; a backup contains all keyspaces");
    }
    if (arguments.is_repeated("keyspace") || arguments.is_repeated("prefix")) {
        co_return usage_error("give one --keyspace and one --prefix; run the command for each");
    }
    if (!arguments.words().empty()) {
        http::put_bytes(request.body, row.arguments == "URL" ? "url" : "name", session->word(0));
    }
    const bool uses_variable = read_variable("KVSTORE_KEYSPACE") && !arguments.has("users-only");
    if (takes_keyspace && (arguments.has("keyspace") || uses_variable)) {
        http::put_bytes(request.body, "keyspace", session->api.options().keyspace);
    }
    for (const FlagSpec& flag : row.flags) {
        if (arguments.has(flag.name)) {
            KVSTORE_CO_TRY_OK(co_await add_flag(&request, flag));
        }
    }
    if (std::ranges::count(row.flags, kFromFlag.name, &FlagSpec::name) != 0) {
        co_await warn_of_unused_key(&request);
    }
    co_return co_await action(std::move(request));
}

template <CommandTask (*Action)(Request)>
CommandTask run_backup(ClientSession* session) {
    const auto code = co_await carry_out(session, Action);
    co_return code.ok() ? *code : report_flag_failure(*session, code.status());
}

Commands repository_commands() {
    return {
        {.words = "backup",
         .group = CommandGroup::kBackup,
         .summary = "Create, verify and restore backups",
         .description = "Backups are stored in a repository: a directory that all nodes share, or "
                        "s3://BUCKET/PREFIX. Long jobs run in the cluster, and continue after "
                        "Ctrl-C. Exit code 12 means that the repository is corrupt."},
        {.words = "backup init",
         .summary = "Set up the backup repository",
         .arguments = "URL",
         .flags = {kKeyFlag, kRecoveryKeyFlag},
         .description = "Sets the cluster's repository, a directory or an S3 URL. For an encrypted "
                        "one it prints a recovery "
                        "key once; store that key outside the cluster.",
         .examples = {{"Use an encrypted repository in S3.",
                       "kvstore backup init s3://backups/kv --key file:/etc/kvstore/backup.key"}},
         .handler = with_client<run_backup<init>, kBackupTraits>()},
        {.words = "backup start",
         .summary = "Start continuous backups",
         .flags = {{"every", "TIME", "time between full backups [unchanged, or 24h]"},
                   {"keep", "TIME", "how far back you can restore [unchanged, or 30d]"}},
         .description = "Archives every change, and takes full backups on a schedule.",
         .examples = {{"Keep one week.", "kvstore backup start --every 12h --keep 7d"}},
         .handler = with_client<run_backup<start>, kBackupTraits>()},
        {.words = "backup stop",
         .summary = "Stop continuous backups",
         .description = "Stops archiving changes. Existing backups are kept.",
         .examples = {{"Stop archiving.", "kvstore backup stop"}},
         .handler = with_client<run_backup<stop>, kBackupTraits>()},
        {.words = "backup status",
         .summary = "Show the repository, the schedule and recent jobs",
         .flags = {{"follow", "", "wait until the newest job finishes"}},
         .description = "Shows where backups go, how current the archive is, and recent jobs.",
         .examples = {{"Wait for a running job.", "kvstore backup status --follow"}},
         .handler = with_client<run_backup<show_status>, kBackupTraits>()},
        {.words = "backup rotate-key",
         .summary = "Change the repository's encryption key",
         .flags = {kKeyFlag, kRecoveryKeyFlag, {"rewrite", "", "also re-encrypt existing backups"}},
         .description = "Encrypts new objects with a new key. It prints a new recovery key once, "
                        "unless you give the current one with --recovery-key-file.",
         .examples = {{"Re-encrypt everything.", "kvstore backup rotate-key --rewrite"}},
         .handler = with_client<run_backup<rotate_key>, kBackupTraits>()},
        {.words = "backup cancel",
         .summary = "Cancel the running job",
         .description = "Cancels the backup, verification or restore that is running.",
         .examples = {{"Cancel the running job.", "kvstore backup cancel"}},
         .handler = with_client<run_backup<cancel>, kBackupTraits>()},
    };
}

Commands job_commands() {
    return {
        {.words = "backup create",
         .summary = "Take a backup now",
         .arguments = "[NAME]",
         .flags = {{"incremental", "", "store only the changes since the last backup"}},
         .description = "Backs up all keyspaces. The backup is kept until you delete it. Without a "
                        "NAME it is called backup-N.",
         .examples = {{"Take a named backup.", "kvstore backup create before-upgrade"}},
         .handler = with_client<run_backup<do_job>, kBackupTraits>()},
        {.words = "backup delete",
         .summary = "Delete a named backup",
         .arguments = "NAME",
         .description = "Deletes a backup that `kvstore backup create NAME` took.",
         .examples = {{"Delete a backup.", "kvstore backup delete before-upgrade"}},
         .handler = with_client<run_backup<do_job>, kBackupTraits>()},
        {.words = "backup list",
         .summary = "Show what can be restored",
         .flags = {kFromFlag, kKeyFlag, kRecoveryKeyFlag},
         .description = "Lists the named backups, and the restorable time range of each keyspace.",
         .examples = {{"List the backups.", "kvstore backup list"}},
         .handler = with_client<run_backup<list>, kBackupTraits>()},
        {.words = "backup verify",
         .summary = "Check that a backup can be restored",
         .arguments = "[NAME]",
         .flags =
             {{"at", "TIME", "the point in time to verify"}, kFromFlag, kKeyFlag, kRecoveryKeyFlag},
         .description = "Reads and checks a backup, or the whole repository if neither NAME nor "
                        "--at is given. Exits with 12 if it is corrupt.",
         .examples = {{"Verify the whole repository.", "kvstore backup verify"}},
         .handler = with_client<run_backup<do_job>, kBackupTraits>()},
        {.words = "backup restore",
         .summary = "Restore a backup or a point in time",
         .arguments = "[NAME]",
         .flags = {{"to-time", "TIME", "such as '10m ago' or '2026-12-18 14:05:00' [the newest]"},
                   kAsFlag,
                   kPrefixFlag,
                   kReplaceFlag,
                   kKeepTimeLeftFlag,
                   kImpactFlag,
                   {"with-users", "", "also restore roles and users; the users start disabled"},
                   {"users-only", "", "like --with-users, but restore no keyspace"},
                   kFromFlag,
                   kKeyFlag,
                   kRecoveryKeyFlag},
         .description = "Restores the keyspace that --keyspace names, or else all keyspaces. A "
                        "keyspace that has keys is replaced only with --replace.",
         .examples = {{"Restore an earlier state under a new name.",
                       "kvstore backup restore --keyspace shop --as old --to-time '10m ago'"},
                      {"Restore a named backup.",
                       "kvstore backup restore before-upgrade --replace"}},
         .handler = with_client<run_backup<restore>, kBackupTraits>()},
    };
}

}  // namespace

Commands backup_commands() {
    const Commands files{
        {.words = "save-to-file",
         .group = CommandGroup::kBackup,
         .summary = "Save keyspaces to a file on a node",
         .arguments = "NAME",
         .description = "Saves the keyspace that --keyspace names, or else all keyspaces, as "
                        "files/NAME in the data directory of the node that receives the request.",
         .examples = {{"Save one keyspace.", "kvstore save-to-file monday --keyspace shop"}},
         .handler = with_client<run_backup<do_job>, kBackupTraits>()},
        {.words = "load-from-file",
         .group = CommandGroup::kBackup,
         .summary = "Restore keyspaces from a file on a node",
         .arguments = "NAME",
         .flags = {kAsFlag, kPrefixFlag, kReplaceFlag, kKeepTimeLeftFlag, kImpactFlag},
         .description = "Restores the keyspace that --keyspace names, or else all keyspaces, from "
                        "files/NAME in the data directory of the node that receives the request.",
         .examples = {{"Restore one keyspace under a new name.",
                       "kvstore load-from-file monday --keyspace shop --as old"}},
         .handler = with_client<run_backup<restore>, kBackupTraits>()},
    };
    return concatenate({repository_commands(), job_commands(), files});
}

}  // namespace kvstore::cli
