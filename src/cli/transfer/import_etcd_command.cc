// `kvstore import-etcd`: its flags and its output. The work is in frontend/etcd/import/migration.h.
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include <unistd.h>

#include "cli/client/client_command.h"
#include "cli/client/login.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shell_words.h"
#include "cli/terminal/shown_text.h"
#include "cli/transfer/commands.h"
#include "cli/transfer/input/wording.h"
#include "cli/transfer/source_tls.h"
#include "frontend/etcd/import/migration.h"
#include "http/url.h"
#include "posix/runtime.h"
#include "security/policy.h"
#include "security/tls_env.h"

namespace kvstore::cli {
namespace {

Status check_etcd_import_flags(const Arguments& arguments) {
    if (!arguments.has("from") && !arguments.has("snapshot")) {
        return usage_error("give --from, --snapshot, or both");
    }
    if (arguments.has("keyspace")) {
        return usage_error(
            "the keys go to the keyspace that serves the etcd API; choose it with `kvstore "
            "keyspace change NAME --etcd`");
    }
    if (arguments.values("from").size() > 1) {
        return usage_error("give --from once, with any one member of the cluster");
    }
    for (const char* const flag : {"follow", "from-user", "from-cacert", "from-cert"}) {
        if (arguments.has(flag) && !arguments.has("from")) {
            return usage_error("--" + std::string(flag) + " needs --from");
        }
    }
    for (const auto& [one, other] :
         {std::pair("from-cert", "from-cert-key"), std::pair("from-user", "from-password-file")}) {
        if (arguments.has(one) != arguments.has(other)) {
            return usage_error("--" + std::string(one) + " and --" + other + " need each other");
        }
    }
    return {};
}

// Returns: the TLS context of the source; null: it is plain.
Result<std::shared_ptr<const crypto::TlsContext>> read_etcd_source(const Arguments& arguments,
                                                                   etcd::Endpoint& source) {
    const std::string text = arguments.value("from").value_or("");
    const std::optional<http::Url> url =
        http::parse_url(text.contains("://") ? text : "http://" + text);
    if (!url || url->target != "/") {
        return usage_error(
            "--from must be one address such as https://etcd-1:2379; a login goes into "
            "--from-user");
    }
    source.address = url->address;
    source.name = "the source " + url->address.to_string();
    source.user = arguments.value("from-user").value_or("");
    if (const auto path = arguments.value("from-password-file")) {
        KVSTORE_TRY(source.password, read_secret(*path));
    }
    if (!url->has_tls) {
        KVSTORE_TRY_OK(
            arguments.has("from-cacert") || arguments.has("from-cert")
                ? usage_error("--from-cacert and --from-cert need a source with https://")
                : Status());
        return std::shared_ptr<const crypto::TlsContext>();
    }
    KVSTORE_TRY(crypto::TlsContext::Options options, read_source_tls_options(arguments));
    options.asks_for_http2 = true;
    return crypto::TlsContext::make(options);
}

Status open_etcd_snapshot(const std::string& path, etcd::MigrationPlan& plan) {
    std::error_code error;
    plan.snapshot_name = path;
    plan.snapshot_bytes = std::filesystem::file_size(path, error);
    auto file = std::make_unique<std::ifstream>(path, std::ios::binary);
    if (error || !file->is_open()) {
        return usage_error("cannot read the snapshot " + path + ", which must be a regular file: " +
                           (error ? error.message() : std::strerror(errno)));
    }
    plan.read_snapshot = [file = std::move(file)](std::uint64_t offset,
                                                  std::size_t size) -> Result<Bytes> {
        Bytes bytes(size, '\0');
        if (!file->seekg(static_cast<std::streamoff>(offset))
                 .read(bytes.data(), static_cast<std::streamsize>(size))) {
            return Status(Code::kIoError, "reading failed at byte " + std::to_string(offset));
        }
        return bytes;
    };
    return {};
}

// Lifetime  Ends before the runtime runs again.
class EtcdImportConsole final : public etcd::MigrationObserver {
public:
    explicit EtcdImportConsole(posix::Runtime& runtime)
        : clock_(runtime.env().clock), bar_(std::in_place, began_) {
        static_cast<void>(runtime.on_signal(SIGUSR1, [this] { wants_switch_ = true; }));
        for (const int signal : {SIGINT, SIGTERM}) {
            static_cast<void>(runtime.on_signal(signal, [this] { is_interrupted_ = true; }));
        }
    }
    virtual ~EtcdImportConsole() = default;

    void on_copied(std::uint64_t key_count, std::uint64_t bytes) override {
        bar_->show(
            clock_.now(),
            {.item_count = key_count, .byte_count = bytes, .elapsed = clock_.now() - began_});
    }
    void on_notice(const std::string& text) override {
        end_line();
        write_error(terminal_text(text) + "\n");
    }
    void on_following() override {
        on_notice("following the source; to switch, stop its writers and run `kill -USR1 " +
                  std::to_string(::getpid()) + "`");
    }
    [[nodiscard]] bool wants_switch() const override { return wants_switch_; }
    [[nodiscard]] bool is_interrupted() const override { return is_interrupted_; }

    void end_line() { bar_.emplace(began_); }

private:
    env::Clock& clock_;
    MonotonicTime began_ = clock_.now();
    std::optional<ProgressBar> bar_;
    bool wants_switch_ = false;
    bool is_interrupted_ = false;
};

// An etcd role with the name of a built-in one would get that one's permissions.
std::string role_word(const std::string& role) {
    return shell_word(security::built_in_roles().contains(role) ? "etcd-" + role : role);
}

bool has_one_key(const etcd::SourceAccess::Permission& permission) {
    return !permission.key.empty() &&
           (permission.end.empty() || permission.end == permission.key + '\0');
}

std::string grant_command(const etcd::SourceAccess::Permission& permission,
                          const std::string& keyspace) {
    const std::string actions = !permission.writes ? "read"
                                : permission.reads ? "read,write"
                                                   : "write";
    // A shell cuts an argument at a zero byte, which would grant other keys.
    const bool has_zero =
        (has_one_key(permission) ? permission.key : permission.prefix.value_or("")).contains('\0');
    const std::string command = (has_zero ? "# kvstore role grant " : "kvstore role grant ") +
                                role_word(permission.role) + " " + actions + " --keyspace " +
                                shell_word(keyspace);
    if (has_one_key(permission)) {
        return command + " --exact-key " + shell_word(permission.key);
    }
    if (!permission.prefix) {
        return "# role " + role_word(permission.role) + " may " + actions + " " +
               shell_word(permission.key) +
               (permission.end.empty() ? "" : " up to " + shell_word(permission.end)) +
               ", which is no prefix; choose one";
    }
    return command +
           (permission.prefix->empty() ? "" : " --prefix " + shell_word(*permission.prefix));
}

std::string access_commands(const etcd::SourceAccess& access, const std::string& keyspace) {
    std::string text;
    std::set<std::string> created;
    for (const etcd::SourceAccess::Permission& each : access.permissions) {
        const std::string command = grant_command(each, keyspace);
        if (each.role != "root") {
            text += "  " + command + "\n";
        }
        if (!command.starts_with('#')) {
            created.insert(each.role);
        }
    }
    for (const etcd::SourceAccess::User& user : access.users) {
        const bool is_taken = user.name == "admin" || security::is_reserved_user_name(user.name);
        const std::string name = shell_word(is_taken ? "etcd-" + user.name : user.name);
        text += "  kvstore user add " + name + "\n";
        for (const std::string& role : user.roles) {
            text += (role == "root" || created.contains(role) ? "  " : "  # ") +
                    ("kvstore user grant " + name) + " --role " +
                    (role == "root" ? "admin" : role_word(role)) + "\n";
        }
    }
    return text.empty() ? text
                        : "users and roles are not copied. To create them, run these after "
                          "`kvstore security enable`.\n"
                          "Names that kvstore uses itself get the prefix etcd-. Add --no-password "
                          "for users with a certificate.\n" +
                              text;
}

ExitCode report_etcd_import(const ClientSession& session, const etcd::MigrationReport& report) {
    const std::string revision = std::to_string(report.revision);
    if (session.format == OutputFormat::kJson) {
        write_output(json_line({{"keys", report.key_count},
                                {"leases", report.lease_count},
                                {"revision", report.revision},
                                {"equal", report.is_equal},
                                {"source_revision", report.source_revision}}));
    } else {
        write_output("imported " + count_of(report.key_count, "key") + " and " +
                     count_of(report.lease_count, "lease") + "\n" +
                     (report.is_equal ? "equal at revision " + revision + "\n" : ""));
    }
    const std::string redo =
        "; run `kvstore keyspace drop " + shell_word(report.keyspace) + "`, and import again\n";
    if (!report.is_equal) {
        write_error("the copy differs from the source at revision " + revision +
                    "; is the snapshot of that cluster?" + "\n  do not use the copy" + redo);
    } else if (report.has_later_puts) {
        write_error(
            "the source was written after revision " + revision +
            ", and the copy lacks those writes\n  for a switch, stop the source's writers first" +
            redo);
    } else if (report.source_revision > report.revision) {
        write_error(
            "the source has deleted keys since then, which is expected if its leases have "
            "expired\n");
    }
    write_error(access_commands(report.access, report.keyspace));
    return report.is_equal && !report.has_later_puts ? ExitCode::kOk : ExitCode::kError;
}

CommandTask run_import_etcd(ClientSession* session) {
    const Arguments& arguments = session->arguments;
    KVSTORE_CO_TRY_OK(check_etcd_import_flags(arguments));
    const Duration timeout = session->api.options().timeout;
    etcd::MigrationPlan plan{.target = {}, .follows = arguments.has("follow")};
    std::optional<security::TlsEnv> source_env;
    if (arguments.has("from")) {
        KVSTORE_CO_TRY(const auto tls, read_etcd_source(arguments, plan.source.emplace()));
        plan.source->env = &source_env.emplace(session->runtime.env(), tls).env();
        plan.source->timeout = timeout;
    }
    if (const auto path = arguments.value("snapshot")) {
        KVSTORE_CO_TRY_OK(open_etcd_snapshot(*path, plan));
    }
    co_await session->api.find_live_endpoint();
    const env::Address& address = session->api.options().endpoints.at(session->api.endpoint());
    plan.target = {.name = "the target " + address.to_string(),
                   .env = &session->env,
                   .address = address,
                   .authorization = session->api.options().authorization,
                   .timeout = timeout};
    EtcdImportConsole console(session->runtime);
    const Result<etcd::MigrationReport> report = co_await etcd::migrate(&plan, &console);
    console.end_line();
    if (!report.ok()) {
        write_error("kvstore import-etcd: " + terminal_text(report.status().message()) + "\n");
        co_return client_exit_code(report.status());
    }
    co_return report_etcd_import(*session, *report);
}

constexpr ClientTraits kEtcdImportTraits{.timeout = std::chrono::seconds(30)};

}  // namespace

Commands import_etcd_commands() {
    return {
        {.words = "import-etcd",
         .group = CommandGroup::kBackup,
         .summary = "Copy all keys and leases from etcd or from its snapshot",
         .flags =
             {{"from", "URL", "any member of a running cluster, as http[s]://HOST:PORT"},
              {"snapshot", "FILE", "a file from `etcdctl snapshot save`"},
              {"follow", "", "keep copying the source's changes until SIGUSR1"},
              {"from-user", "NAME", "log in to the source as this user", "Source"},
              {"from-password-file", "FILE", "read that user's password from this file", "Source"},
              {"from-cacert", "FILE", "trust this CA for https:// [the system's CAs]", "Source"},
              {"from-cert", "FILE", "show this certificate to the source", "Source"},
              {"from-cert-key", "FILE", "its key", "Source"}},
         .description = "Copies the keys with their revisions and leases into the etcd keyspace, "
                        "which must be empty. They "
                        "appear there all at once, and are then compared with the source. The exit "
                        "code is 1 if they differ, "
                        "or if the source was written meanwhile.\n"
                        "With --follow, the source stays in use during the copy. To switch, stop "
                        "its writers and send SIGUSR1 "
                        "to this command. With both --snapshot and --from, only the changes since "
                        "the snapshot come from the source.",
         .examples = {{"Import a snapshot.", "kvstore import-etcd --snapshot backup.db"},
                      {"Follow a running cluster.",
                       "kvstore import-etcd --from https://etcd-1:2379 --follow"}},
         .handler = with_client<run_import_etcd, kEtcdImportTraits>()}};
}

}  // namespace kvstore::cli
