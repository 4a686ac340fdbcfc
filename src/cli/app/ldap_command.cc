#include "cli/app/ldap_command.h"

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <vector>

#include <unistd.h>

#include "cli/app/server_command.h"
#include "cli/client/login.h"
#include "cli/terminal/output.h"
#include "cli/terminal/text_table.h"
#include "ldap/connection.h"
#include "security/policy.h"
#include "server/startup/tls_files.h"

namespace kvstore::cli {
namespace {

void print_ldap_step(std::string_view result, std::string step, const std::string& text) {
    step.resize(10, ' ');
    write_output("  " + std::string(result) + step + text + "\n");
}

// Returns: `status`.
Status report_ldap_step(const std::string& step, const Status& status, const std::string& text) {
    print_ldap_step(status.ok() ? "ok      " : "FAILED  ",
                    step,
                    status.ok() ? text : std::string(status.message()));
    return status;
}

Status report_ldap_roles(const ldap::Settings& settings, const security::LdapAccount& account) {
    for (const std::string& group : account.groups) {
        const auto roles = settings.roles.find(group);
        print_ldap_step(
            "ok      ",
            "group",
            group + (roles == settings.roles.end() ? " (no role)"
                                                   : " gives " + joined(roles->second, ", ")));
    }
    std::vector<std::string> roles = security::roles_of(settings.roles, account);
    for (std::string& role : roles) {
        role +=
            security::built_in_roles().contains(role) ? "" : " (must be in `kvstore role list`)";
    }
    const Status none(Code::kPermissionDenied,
                      account.groups.empty()
                          ? "the user is in no group below " + settings.group_base +
                                "; add it to one, or check security.ldap.group_base, "
                                "security.ldap.group_filter, and that the service account may read "
                                "groups"
                          : "none of these groups has a role; add one to security.ldap.roles");
    return report_ldap_step("roles", roles.empty() ? none : Status(), joined(roles, ", "));
}

// Asks for nothing without a terminal. Returns: empty text if the password is not to be checked.
Result<std::string> read_tested_password(const Arguments& arguments) {
    if (const auto path = arguments.value("user-password-file")) {
        KVSTORE_TRY_OK(check_is_private(*path));
        return read_secret(*path);
    }
    const char* const typed =
        ::isatty(STDIN_FILENO) == 1 ? ::getpass("The user's password (Enter skips it): ") : nullptr;
    return std::string(typed != nullptr ? typed : "");
}

Status bind_ldap_service(ldap::Connection& connection, const ldap::Settings& settings) {
    if (settings.bind_dn.empty()) {
        return {};
    }
    KVSTORE_TRY(const std::string password, read_ldap_password(settings.bind_password_file));
    return connection.bind_as_service(password);
}

// Clears `password` when it is sent, since each try may count towards a lockout.
Status test_ldap_server(const ldap::Settings& settings,
                        const ldap::Server& server,
                        const std::string& name,
                        std::string& password) {
    write_output(server.url + "\n");
    ldap::Connection connection(settings, server, /*is_stopping=*/nullptr);
    KVSTORE_TRY_OK(report_ldap_step("connect", connection.connect(), server.address.to_string()));
    KVSTORE_TRY_OK(report_ldap_step("TLS",
                                    connection.start_tls(),
                                    connection.uses_tls()
                                        ? "the certificate is valid for " + server.address.host
                                        : "not used"));
    KVSTORE_TRY_OK(report_ldap_step("service",
                                    bind_ldap_service(connection, settings),
                                    settings.bind_dn.empty() ? "anonymous" : settings.bind_dn));
    const auto now_ms = static_cast<std::uint64_t>(std::time(nullptr)) * 1000;
    const auto account = ldap::find_account(connection, settings, name, now_ms);
    if (!account.ok() || !account->problem.empty()) {
        return report_ldap_step(
            "user",
            account.ok() ? Status(Code::kPermissionDenied, account->problem) : account.status(),
            "");
    }
    print_ldap_step("ok      ", "user", account->dn + " is ldap:" + account->names.front());
    if (!account->warning.empty()) {
        print_ldap_step("WARNING ", "user", account->warning);
    }
    KVSTORE_TRY_OK(report_ldap_roles(settings, *account));
    if (password.empty()) {
        print_ldap_step("skipped ", "password", "--user-password-file checks it, on one server");
        return {};
    }
    connection.restart_timeout();
    const Result<bool> is_right = connection.bind(account->dn, std::exchange(password, {}));
    const Status wrong(Code::kPermissionDenied,
                       "the password is wrong or has expired, or the account is locked");
    return report_ldap_step(
        "password", is_right.ok() && !*is_right ? wrong : is_right.status(), "accepted");
}

Result<server::NodeOptions> read_tested_config(const Arguments& arguments) {
    const std::vector<std::string>& words = arguments.words();
    KVSTORE_TRY(config::CommandLine command_line,
                config::parse_command_line(std::span(words).subspan(1)));
    command_line.config_file = arguments.value("config").value_or(command_line.config_file);
    KVSTORE_TRY(server::NodeOptions config, read_server_config(command_line));
    if (config.ldap.urls.empty()) {
        return usage_error("security.ldap.urls is not set; give the node's file with --config");
    }
    KVSTORE_TRY_OK(settle_ldap_config(config));
    return config;
}

ExitCode run_ldap_test(const Invocation& invocation) {
    const std::string& name = invocation.arguments.words().front();
    if (invocation.arguments.has("data-dir")) {
        return report_usage(invocation.command, "--data-dir does not apply; use --config");
    }
    if (!security::is_ldap_name(name)) {
        return report_usage(invocation.command,
                            "NAME must be 1 to 256 bytes of UTF-8 without control characters");
    }
    const Result<server::NodeOptions> config = read_tested_config(invocation.arguments);
    Result<std::string> password =
        config.ok() ? read_tested_password(invocation.arguments) : config.status();
    if (!password.ok()) {
        return report_usage(invocation.command, password.status().message());
    }
    const Result<std::vector<ldap::Server>> servers = ldap::parse_urls(config->ldap.urls);
    ExitCode code = ExitCode::kOk;
    for (const ldap::Server& server : *servers) {
        const Status tested = test_ldap_server(config->ldap, server, name, *password);
        const bool is_denied = tested.code() == Code::kPermissionDenied;
        const ExitCode failure = is_denied ? ExitCode::kDenied : ExitCode::kUnavailable;
        code = tested.ok() ? code : std::max(code, failure);
    }
    return code;
}

Status check_ldap_authorities(const std::string& path) {
    KVSTORE_TRY_OK(server::load_certificate_file(path).status());
    // libldap reads the file itself, and knows fewer encodings.
    KVSTORE_TRY(const std::string content, server::read_small_file(path));
    return content.contains("-----BEGIN CERTIFICATE-----")
               ? Status()
               : usage_error(path + " is not PEM in UTF-8; convert it with `openssl x509`");
}

}  // namespace

Result<std::string> read_ldap_password(const std::string& path) {
    std::error_code error;
    const Status usable = std::filesystem::is_regular_file(path, error)
                              ? check_is_private(path)
                              : usage_error(path + " is missing, or is not a regular file");
    Result<std::string> password = usable.ok() ? read_secret(path) : usable;
    KVSTORE_TRY_OK(password.status().with_context("security.ldap.bind_password_file"));
    return password;
}

Status settle_ldap_config(config::Config& config) {
    if (config.ldap.urls.empty()) {
        for (const auto& [name, source] : config.given) {
            if (name.starts_with("security.ldap.") &&
                !config.given.contains("security.ldap.urls")) {
                return usage_error(std::string(name) + " needs security.ldap.urls");
            }
        }
        return {};
    }
    if (config.tls.requires_fips) {
        return usage_error(
            "tls.fips is required, and LDAP does not use the FIPS provider; remove security.ldap");
    }
    KVSTORE_TRY_OK(ldap::settle(config.ldap));
    if (!config.ldap.ca.empty()) {
        KVSTORE_TRY_OK(check_ldap_authorities(config.ldap.ca).with_context("security.ldap.ca"));
    }
    return config.ldap.bind_dn.empty()
               ? Status()
               : read_ldap_password(config.ldap.bind_password_file).status();
}

Commands ldap_commands() {
    return {{
        .words = "security ldap-test",
        .summary = "Try an LDAP login, step by step",
        .arguments = "NAME [-- SETTING...]",
        .flags = {{"config", "FILE", "read the node's settings from this file (KVSTORE_CONFIG)"},
                  {"user-password-file", "FILE", "also check the user's password from this file"}},
        .description =
            "Looks NAME up on each LDAP server, shows each step, and says how to fix one that "
            "fails. It needs no running node: it reads the settings as `kvstore server` does, from "
            "the file, the environment and the flags after `--`. Exits with 4 if a server cannot "
            "be used, and with 5 if the user could not log in.",
        .examples = {{"Show the groups and roles of a user.",
                      "kvstore security ldap-test ada --config /etc/kvstore/kvstore.yaml"}},
        .handler = {.run = run_ldap_test},
    }};
}

}  // namespace kvstore::cli
