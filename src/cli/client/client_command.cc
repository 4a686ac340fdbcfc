#include "cli/client/client_command.h"

#include <array>
#include <utility>

#include "base/log.h"
#include "base/parse.h"
#include "base/reason.h"
#include "cli/client/login.h"
#include "cli/terminal/output.h"
#include "posix/runtime.h"
#include "security/tls_env.h"

namespace kvstore::cli {
namespace {

constexpr std::array<FlagSpec, 14> kCommonFlags{{
    {.name = "endpoints",
     .value = "A,B",
     .help = "HTTP addresses of the servers [127.0.0.1:8080] (KVSTORE_ENDPOINTS)"},
    {.name = "url", .value = "URL", .help = "one server, as http://host:port or https://host:port"},
    {.name = "u", .value = "URL", .help = "same as --url"},
    kCacertFlag,
    kCertFlag,
    kCertKeyFlag,
    {.name = "keyspace", .value = "NAME", .help = "keyspace to use [default] (KVSTORE_KEYSPACE)"},
    kUserFlag,
    kPasswordFileFlag,
    kApiKeyFileFlag,
    kContextFlag,
    {.name = "o",
     .value = "plain|table|json",
     .help = "output format; also csv for query, and html for report [plain]"},
    {.name = "output", .value = "plain|table|json", .help = "same as -o"},
    {.name = "command-timeout",
     .value = "TIME",
     .help = "timeout for each request [10s; longer for slow operations]"},
}};

std::string advice_for(const ClientSession& session, const Status& why) {
    const ApiOptions& options = session.api.options();
    // The server advises a parameter of the URL, which only some commands can give.
    if (why.reason() == Reason::kNoLeader) {
        return session.command == "get" || session.command == "scan" || session.command == "export"
                   ? "\n  --consistency eventual reads this node's own copy, which may be stale"
                   : "\n  `kvstore endpoint health` shows which nodes are down, and what to do";
    }
    if (why.reason() == Reason::kPeerCertificateRefused) {
        return "\n  --cacert must name the CA of the nodes, and the node's certificate must list "
               "the endpoint's name or address" +
               (options.context_ca.empty()
                    ? ""
                    : "\n  without --cacert, the CA comes from the saved context '" +
                          options.context + "'; use --context none to ignore it");
    }
    if (why.reason() == Reason::kTlsHandshakeFailed && !options.context_ca.empty()) {
        return "\n  the saved context '" + options.context +
               "' requires TLS; use --context none to ignore it";
    }
    switch (why.code()) {
        case Code::kUnavailable:
            return why.effect() == Effect::kNone ? "\n  nothing was changed" : "";
        case Code::kDeadlineExceeded:
            return session.command == "link wait" ? "\n  --timeout allows more time"
                                                  : "\n  --command-timeout allows more time";
        case Code::kUnauthenticated: return login_advice(options, why);
        default: return "";
    }
}

std::string given_endpoints(const Arguments& arguments) {
    const std::string url = arguments.value("url").value_or(arguments.value("u").value_or(""));
    return url.empty()
               ? arguments.setting("endpoints", "KVSTORE_ENDPOINTS").value_or("127.0.0.1:8080")
               : url;
}

Result<ApiOptions> read_without_login(const Arguments& arguments) {
    ApiOptions options;
    auto parsed = parse_endpoints(given_endpoints(arguments));
    KVSTORE_TRY_OK(parsed.status().with_context("--endpoints"));
    options.endpoints = *std::move(parsed);
    options.keyspace = arguments.setting("keyspace", "KVSTORE_KEYSPACE").value_or("default");
    options.consistency = arguments.value("consistency").value_or("");
    if (const auto text = arguments.value("command-timeout")) {
        const auto timeout = parse_duration(*text);
        if (!timeout || timeout->count() <= 0) {
            return usage_error("--command-timeout must be a time such as 5s, not '" + *text + "'");
        }
        options.timeout = *timeout;
    }
    return options;
}

Status check_probe_flags(const Arguments& arguments) {
    for (const FlagSpec& flag : {kCacertFlag,
                                 kCertFlag,
                                 kCertKeyFlag,
                                 kUserFlag,
                                 kPasswordFileFlag,
                                 kApiKeyFileFlag,
                                 kContextFlag}) {
        if (arguments.has(flag.name)) {
            return usage_error("--probe uses no login and no TLS; remove it, or --" +
                               std::string(flag.name));
        }
    }
    return {};
}

Result<ApiOptions> options_of(const ClientTraits& traits, const Arguments& arguments) {
    KVSTORE_TRY(ApiOptions options, read_without_login(arguments));
    if (traits.timeout != Duration::zero() && !arguments.has("command-timeout")) {
        options.timeout = traits.timeout;
    }
    if (arguments.has("probe")) {
        KVSTORE_TRY_OK(check_probe_flags(arguments));
        return options;
    }
    const auto data_dir = arguments.value("data-dir");
    const bool is_own = traits.owns_user_flag != nullptr && traits.owns_user_flag(arguments);
    const UserFlag user_flag = is_own ? UserFlag::kOwn : UserFlag::kLogin;
    KVSTORE_TRY_OK(
        data_dir ? read_owner_login(*data_dir, options)
                 : read_login_and_tls(arguments, user_flag, given_endpoints(arguments), options));
    return options;
}

Result<OutputFormat> read_output_format(const Arguments& arguments, std::string_view own) {
    const std::string name = arguments.value("o").value_or(
        arguments.value("output").value_or(arguments.has("json") ? "json" : "plain"));
    if (name == "json") {
        return OutputFormat::kJson;
    }
    if (name == "table") {
        return OutputFormat::kTable;
    }
    if (name == "plain") {
        return OutputFormat::kPlain;
    }
    if (!own.empty() && name == own) {
        return OutputFormat::kOwn;
    }
    const std::string more = own.empty() ? "" : ", " + std::string(own);
    return usage_error("-o must be plain, table" + more + " or json, not '" + name + "'");
}

}  // namespace

std::span<const FlagSpec> common_flags() {
    return kCommonFlags;
}

Result<ApiOptions> read_api_options(const Arguments& arguments) {
    KVSTORE_TRY(ApiOptions options, read_without_login(arguments));
    KVSTORE_TRY_OK(
        read_login_and_tls(arguments, UserFlag::kLogin, given_endpoints(arguments), options));
    return options;
}

bool asks_for_server(const Arguments& arguments) {
    const auto tls = read_client_tls(arguments, given_endpoints(arguments));
    return arguments.has("endpoints") || !tls.ok() || *tls != nullptr ||
           arguments.setting("context", "KVSTORE_CONTEXT").value_or("none") != "none";
}

Result<std::uint64_t> parse_ttl(std::string_view text) {
    if (const auto seconds = parse_uint64(text); seconds && *seconds > 0) {
        return *seconds;
    }
    const auto span = parse_duration(text);
    if (!span || span->count() <= 0) {
        return usage_error("--ttl must be a time such as 90s or 1h30m, not '" + std::string(text) +
                           "'");
    }
    const auto seconds = std::chrono::ceil<std::chrono::seconds>(*span).count();
    return static_cast<std::uint64_t>(seconds);
}

ExitCode report_failure(const ClientSession& session, const Status& why) {
    std::string text = "kvstore " + std::string(session.command) + ": " + why.to_string();
    if (why.effect() == Effect::kUnknown) {
        text += "\n  it may still take effect: check before you retry";
    }
    text += advice_for(session, why);
    write_error(text + "\n");
    return client_exit_code(why);
}

ExitCode report_usage(const ClientSession& session, std::string_view why) {
    return report_usage(session.row, why);
}

ExitCode run_client_command(const Invocation& invocation,
                            ClientFunction run,
                            const ClientTraits& traits) {
    const Arguments& arguments = invocation.arguments;
    auto options = options_of(traits, arguments);
    const auto format = read_output_format(arguments, traits.own_format);
    for (const Status& status : {options.status(), format.status()}) {
        if (!status.ok()) {
            return report_usage(invocation.command, status.message());
        }
    }
    const std::string protocol = arguments.setting("protocol", "KVSTORE_PROTOCOL").value_or("auto");
    if (protocol != "auto" && protocol != "rest") {
        return report_usage(invocation.command,
                            "--protocol must be auto or rest, not '" + protocol + "'");
    }
    set_log_level(LogLevel::kError);
    posix::Runtime runtime(posix::RuntimeOptions{});
    const security::TlsEnv world(runtime.env(), options->tls);
    ClientSession session{.runtime = runtime,
                          .env = world.env(),
                          .api = ApiClient(world.env(), *std::move(options)),
                          .arguments = arguments,
                          .format = *format,
                          .command = invocation.command.first_word(),
                          .row = invocation.command,
                          .allows_grpc = protocol == "auto"};
    const Result<ExitCode> code = runtime.block_on(run(&session));
    return code.ok() ? *code : report_failure(session, code.status());
}

}  // namespace kvstore::cli
