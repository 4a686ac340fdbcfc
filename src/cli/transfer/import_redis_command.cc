// `kvstore import-redis`: its flags and its output. The work is in cli/redis/import.h.
#include <algorithm>
#include <csignal>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <unistd.h>

#include <boost/json/array.hpp>

#include "base/log.h"
#include "base/parse.h"
#include "cli/client/login.h"
#include "cli/redis/import.h"
#include "cli/redis/source_url.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shown_text.h"
#include "cli/transfer/commands.h"
#include "cli/transfer/input/wording.h"
#include "cli/transfer/source_tls.h"
#include "posix/private_files.h"
#include "posix/runtime.h"
#include "security/caller.h"
#include "security/tls_network.h"

namespace kvstore::cli {
namespace {

struct RedisImportPlan {
    std::string file;  // empty: the sources are servers
    std::vector<redis::SourceUrl> urls;
    std::shared_ptr<const crypto::TlsContext> source_tls;
    ApiOptions target;  // with one endpoint
    std::string directory;
    bool follows = false;
    bool only_compares = false;
    bool writes_json = false;
};

Status check_redis_import_flags(const Arguments& arguments) {
    if (arguments.words().empty() != arguments.has("from")) {
        return usage_error("give either a FILE or --from");
    }
    for (const char* const flag : {"follow", "from-password-file"}) {
        if (arguments.has(flag) && !arguments.has("from")) {
            return usage_error("--" + std::string(flag) + " needs --from");
        }
    }
    for (const char* const flag : {"follow", "state-dir"}) {
        if (arguments.has(flag) && arguments.has("verify")) {
            return usage_error("--verify only compares; remove --" + std::string(flag));
        }
    }
    if (arguments.has("from-cert") != arguments.has("from-cert-key")) {
        return usage_error("--from-cert and --from-cert-key need each other");
    }
    if (const std::string format = arguments.value("o").value_or("plain");
        format != "plain" && format != "json") {
        return usage_error("-o must be plain or json, not '" + format + "'");
    }
    return {};
}

Result<std::vector<redis::SourceUrl>> read_source_urls(const Arguments& arguments) {
    std::optional<std::string> password;
    if (const auto path = arguments.value("from-password-file")) {
        KVSTORE_TRY(password, read_secret(*path));
    }
    std::vector<redis::SourceUrl> urls;
    for (const std::string& text : arguments.values("from")) {
        KVSTORE_TRY(redis::SourceUrl url, redis::parse_source_url(text));
        const std::string name = url.address.to_string();
        if (url.password && password) {
            return usage_error(name + " has a password in --from and in --from-password-file");
        }
        url.password = password ? password : url.password;
        if (!url.user.empty() && !url.password) {
            return usage_error("the user of " + name + " needs --from-password-file");
        }
        for (const redis::SourceUrl& other : urls) {
            if (other.address.to_string() == name) {
                return usage_error("--from names " + name + " twice");
            }
        }
        urls.push_back(std::move(url));
    }
    return urls;
}

Status read_source_tls(const Arguments& arguments, RedisImportPlan& plan) {
    if (std::ranges::none_of(plan.urls, &redis::SourceUrl::has_tls)) {
        return arguments.has("from-cacert") || arguments.has("from-cert")
                   ? usage_error("--from-cacert and --from-cert need a source with rediss://")
                   : Status();
    }
    KVSTORE_TRY(const crypto::TlsContext::Options options, read_source_tls_options(arguments));
    KVSTORE_TRY(plan.source_tls, crypto::TlsContext::make(options));
    return {};
}

Result<RedisImportPlan> read_redis_import_plan(const Arguments& arguments) {
    KVSTORE_TRY_OK(check_redis_import_flags(arguments));
    RedisImportPlan plan;
    plan.file = arguments.words().empty() ? "" : arguments.words().front();
    plan.directory = arguments.value("state-dir").value_or("kvstore-import-redis");
    plan.follows = arguments.has("follow");
    plan.only_compares = arguments.has("verify");
    plan.writes_json = arguments.value("o") == "json";
    KVSTORE_TRY(plan.urls, read_source_urls(arguments));
    KVSTORE_TRY_OK(read_source_tls(arguments, plan));

    const std::string target = arguments.value("resp-addr").value_or("127.0.0.1:6379");
    const Result<env::Address> address = env::Address::parse(target);
    KVSTORE_TRY_OK(address.status().with_context("--resp-addr"));
    plan.target.endpoints = {*address};
    const std::string time = arguments.value("command-timeout").value_or("30s");
    plan.target.timeout = parse_duration(time).value_or(Duration::zero());
    if (plan.target.timeout <= Duration::zero()) {
        return usage_error("--command-timeout must be a time such as 5s, not '" + time + "'");
    }
    KVSTORE_TRY_OK(read_login_and_tls(arguments, UserFlag::kLogin, "", plan.target));
    return plan;
}

redis::Server target_server(const ApiOptions& options, env::Network& network) {
    redis::Server server{.name = "the target " + options.endpoints.front().to_string(),
                         .network = &network,
                         .address = options.endpoints.front(),
                         .timeout = options.timeout};
    if (!options.authorization.empty()) {
        security::Credentials login = security::parse_authorization(options.authorization);
        server.user = std::move(login.user);
        server.secret = std::move(login.secret);
    }
    return server;
}

Status add_sources(const RedisImportPlan& plan, env::Network& tls, redis::Import& import) {
    for (const redis::SourceUrl& url : plan.urls) {
        redis::Source& source = import.sources.emplace_back(import.env.disk, import.sources.size());
        source.name = "the source " + url.address.to_string();
        source.server = redis::Server{.name = source.name,
                                      .network = url.has_tls ? &tls : &import.env.network,
                                      .address = url.address,
                                      .user = url.user,
                                      .secret = url.password,
                                      .timeout = plan.target.timeout};
        import.state.sources.emplace_back().identity = url.address.to_string();
    }
    if (plan.urls.empty()) {
        redis::Source& source = import.sources.emplace_back(import.env.disk, 0);
        source.name = plan.file;
        KVSTORE_TRY(source.snapshot, redis::SnapshotFile::open(plan.file));
        KVSTORE_TRY(import.state.sources.emplace_back().identity, source.snapshot->identity());
    }
    return {};
}

ExitCode report_import_failure(const RedisImportPlan& plan,
                               const redis::Import& import,
                               const Status& why) {
    std::string text = "kvstore import-redis: " + std::string(why.message());
    if (why.code() == Code::kUnauthenticated) {
        text +=
            "\n  the login and TLS of a source are set by --from and the --from-* flags, and "
            "those of the target by the other flags";
    }
    if (import.has_state_file) {
        text += why.code() != Code::kCompacted ? "\n  to resume, repeat the command" : "";
        text +=
            "\n  to start again, remove the imported keys and functions from kvstore, and the "
            "directory " +
            plan.directory;
    } else if (!plan.only_compares && !import.state.is_switching) {
        text += "\n  nothing was written";
    }
    write_error(text + "\n");
    return client_exit_code(why);
}

ExitCode report_import(const RedisImportPlan& plan,
                       const redis::Import& import,
                       const redis::Comparison& comparison) {
    std::uint64_t key_count = 0;
    std::uint64_t expired_count = 0;
    for (const redis::SourceState& source : import.state.sources) {
        key_count += source.key_count;
        expired_count += source.expired_count;
    }
    const redis::Findings& differences = comparison.differences;
    if (plan.writes_json) {
        write_output(
            json_line({{"imported", key_count},
                       {"expired", expired_count},
                       {"replayed", import.replayed_count},
                       {"compared", comparison.key_count},
                       {"differences", differences.count},
                       {"first_differences",
                        boost::json::array(differences.first.begin(), differences.first.end())}}));
        return differences.count == 0 ? ExitCode::kOk : ExitCode::kError;
    }
    std::string text;
    if (!plan.only_compares) {
        text += "imported " + count_of(key_count, "key");
        text += expired_count > 0 ? ", skipped " + count_of(expired_count, "expired key") : "";
        text += import.has_any_stream()
                    ? ", replayed " + count_of(import.replayed_count, "command") + "\n"
                    : "\n";
    }
    for (const std::string& difference : differences.first) {
        text += difference + "\n";
    }
    text += "compared " + count_of(comparison.key_count, "key");
    text += differences.count == 0 ? ", no differences\n"
                                   : ", differences: " + with_thousands(differences.count) +
                                         "\n  the comparison needs both sides without writers\n";
    write_error(text);
    return differences.count == 0 ? ExitCode::kOk : ExitCode::kError;
}

ExitCode run_import_redis(const Invocation& call) {
    const Result<RedisImportPlan> plan = read_redis_import_plan(call.arguments);
    if (!plan.ok()) {
        return report_usage(call.command, plan.status().message());
    }
    set_log_level(LogLevel::kError);
    posix::make_new_files_private();
    posix::Runtime runtime({.root_directory = plan->directory});
    env::Env& env = runtime.env();
    security::TlsNetwork source_network(env);
    source_network.set_context(plan->source_tls);
    security::TlsNetwork target_network(env);
    target_network.set_context(plan->target.tls);
    redis::Import import{
        .env = env,
        .target = redis::Connection(env, target_server(plan->target, target_network)),
        .follows = plan->follows};
    if (const Status added = add_sources(*plan, source_network, import); !added.ok()) {
        return report_import_failure(*plan, import, added);
    }
    if (plan->follows) {
        (void)runtime.on_signal(SIGUSR1, [&import] { import.wants_switch = true; });
    }
    const Result<redis::Comparison> comparison = runtime.block_on(
        plan->only_compares ? redis::run_comparison(&import) : redis::run_import(&import));
    if (!plan->only_compares) {
        ::rmdir(plan->directory.c_str());  // only if it is empty
    }
    return comparison.ok() ? report_import(*plan, import, *comparison)
                           : report_import_failure(*plan, import, comparison.status());
}

}  // namespace

Commands import_redis_commands() {
    return {
        {.words = "import-redis",
         .group = CommandGroup::kBackup,
         .summary = "Copy all data from a Redis server or an RDB file",
         .arguments = "[FILE]",
         .flags =
             {{"from",
               "URL",
               "a running server, as redis://[USER@]HOST[:PORT], or rediss:// for TLS; repeat it "
               "for each primary of a Redis Cluster"},
              {"follow", "", "keep replaying the source's writes until SIGUSR1"},
              {"verify", "", "only compare the source with kvstore"},
              {"state-dir",
               "DIR",
               "where the snapshot and the progress are kept [kvstore-import-redis]"},
              {"command-timeout", "TIME", "how long to wait for a reply, and to retry [30s]"},
              {"o", "plain|json", "output format [plain]"},
              {"from-password-file", "FILE", "read the source's password from this file", "Source"},
              {"from-cacert", "FILE", "trust this CA for rediss:// [the system's CAs]", "Source"},
              {"from-cert", "FILE", "show this certificate to the source", "Source"},
              {"from-cert-key", "FILE", "its key", "Source"},
              {"resp-addr", "HOST:PORT", "the Redis port of any kvstore node [127.0.0.1:6379]"},
              kCacertFlag,
              kCertFlag,
              kCertKeyFlag,
              kUserFlag,
              kPasswordFileFlag,
              kApiKeyFileFlag,
              kContextFlag},
         .description =
             "Copies all databases and functions of Redis 6 to 8 or Valkey into empty databases "
             "with the same numbers. It checks the whole snapshot before it writes, and compares "
             "every key at the end. If any key differs, the exit code is 1.\n"
             "With --follow, the source stays in use during the copy. To switch, stop its writers "
             "and send SIGUSR1 to this command. Do not use kvstore's copy before the command has "
             "ended.\n"
             "If the command is interrupted, repeat it to resume.",
         .examples = {{"Import a file.", "kvstore import-redis dump.rdb"},
                      {"Follow a running server.",
                       "kvstore import-redis --from redis://old-host --follow"}},
         .handler = {.run = run_import_redis}}};
}

}  // namespace kvstore::cli
