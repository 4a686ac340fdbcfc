#include "server/startup/first_start.h"

#include <cerrno>
#include <cstdlib>

#include <unistd.h>

#include "base/log.h"
#include "posix/path_facts.h"
#include "security/policy.h"

namespace kvstore::server {

Status load_first_password(NodeOptions& config,
                           Result<std::string> (*read_secret)(const std::string& path)) {
    const char* const file = std::getenv("KVSTORE_PASSWORD_FILE");
    const char* const text = std::getenv("KVSTORE_PASSWORD");
    const bool has_file = file != nullptr && *file != '\0';
    if (!secures_at_start(config) || (!has_file && (text == nullptr || *text == '\0'))) {
        return {};
    }
    const Result<std::string> password = has_file ? read_secret(file) : std::string(text);
    const Status checked =
        password.ok() ? security::check_new_password(*password) : password.status();
    KVSTORE_TRY_OK(checked.with_context(has_file ? "KVSTORE_PASSWORD_FILE" : "KVSTORE_PASSWORD"));
    config.first_password = *password;
    return {};
}

Status load_resp_password(NodeOptions& config,
                          Result<std::string> (*read_secret)(const std::string& path)) {
    if (config.resp_password_file.empty()) {
        return {};
    }
    const Result<std::string> password = read_secret(config.resp_password_file);
    const Status checked =
        password.ok() ? security::check_new_password(*password) : password.status();
    KVSTORE_TRY_OK(checked.with_context("resp.password_file"));
    config.resp_password = *password;
    config.security.allows_plain =
        config.security.allows_plain || !config.given.contains("security.plain_clients");
    return {};
}

std::string take_welcome(const NodeOptions& config, Node& node) {
    if (!secures_at_start(config) || expects_others(config)) {
        return {};
    }
    const std::string drawn = node.take_drawn_password();
    const std::string url =
        "://localhost:" + std::to_string(node.addresses().http.port) + "/v1/keys/hello";
    const bool is_plain = config.security.allows_plain;
    std::string text = "Every client must log in; only the health checks are open.\n";
    text += "  user      admin, who may do everything\n";
    text += drawn.empty()
                ? "  password  as it was set\n"
                : "  password  " + drawn + " (shown once; anyone who reads this log has it)\n";
    text += "  try       curl -u admin" + (drawn.empty() ? "" : ":" + drawn) +
            R"( -X PUT --json '{"value":"world"}' )" + (is_plain ? "http" : "-k https") + url +
            "\n";
    text += is_plain ? "  TLS       optional; without it, passwords and data are sent unencrypted\n"
                     : "  TLS       required on every port; -k skips verifying the server\n";
    text += "  trust     `kvstore cert ca --data-dir " + config.data_dir +
            "` prints the file for --cacert\n";
    text += "  reset     `kvstore user passwd admin --data-dir " + config.data_dir +
            "` makes a new password\n";
    text += config.encryption == nullptr
                ? "  at risk   the data are not encrypted on disk, and one node keeps one copy\n"
                : "  at risk   one node keeps one copy of the data\n";
    return text;
}

void warn_of_missing_volume(const std::string& folder) {
    if (::getpid() == 1 && posix::is_on_root_mount(folder)) {
        log_warning("the data directory is not on a volume, so its data is lost with the container",
                    {{"data_dir", folder}});
    }
}

std::string advise_on_ownership(const std::string& folder) {
    if (::access(folder.c_str(), W_OK | X_OK) == 0 || errno != EACCES) {
        return {};
    }
    return "; make this user its owner with `chown -R " + std::to_string(::getuid()) + ":" +
           std::to_string(::getgid()) + " FOLDER` (for a container, run it on the host)";
}

}  // namespace kvstore::server
