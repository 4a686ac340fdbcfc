#include "cli/client/login.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <optional>
#include <utility>

#include <unistd.h>

#include <boost/json/serialize.hpp>

#include "access/policy_sync.h"
#include "base/parse.h"
#include "base/reason.h"
#include "base/text/ascii.h"
#include "cli/terminal/input.h"
#include "posix/private_files.h"
#include "server/startup/tls_files.h"

namespace kvstore::cli {
namespace {

namespace fs = std::filesystem;

// ---- contexts ----

fs::path contexts_folder() {
    const fs::path home = read_variable("HOME").value_or("/nonexistent");
    return fs::path(read_variable("XDG_CONFIG_HOME").value_or(home / ".config")) / "kvstore" /
           "contexts";
}

Result<fs::path> context_path(const std::string& name) {
    if (name.empty() || name == "none" || name.starts_with('.') || name.contains('/')) {
        return usage_error("'" + name + "' is not a valid context name");
    }
    return contexts_folder() / (name + ".json");
}

Result<SavedContext> read_context(const fs::path& path) {
    std::ifstream file(path);
    const std::string text(std::istreambuf_iterator<char>(file), {});
    const boost::json::object saved = parse_object(text).value_or(boost::json::object());
    auto endpoints = parse_endpoints(bytes_of(saved, "endpoints").value_or(""));
    if (!endpoints.ok()) {
        return usage_error("the context " + path.string() + " cannot be read");
    }
    return SavedContext{.name = path.stem(),
                        .endpoints = *std::move(endpoints),
                        .user = bytes_of(saved, "user").value_or(""),
                        .password = bytes_of(saved, "password").value_or(""),
                        .ca = bytes_of(saved, "ca").value_or("")};
}

bool lists_endpoint(const SavedContext& context, const env::Address& endpoint) {
    const auto host_of = [](const env::Address& address) {
        return address.host == "localhost" ? "127.0.0.1" : address.host;
    };
    return std::ranges::any_of(context.endpoints, [&](const env::Address& listed) {
        return listed.port == endpoint.port && host_of(listed) == host_of(endpoint);
    });
}

bool lists_all(const SavedContext& context, const std::vector<env::Address>& endpoints) {
    return std::ranges::all_of(endpoints, [&context](const env::Address& endpoint) {
        return lists_endpoint(context, endpoint);
    });
}

// Those that can be read, the oldest first.
std::multimap<fs::file_time_type, SavedContext> read_contexts() {
    std::multimap<fs::file_time_type, SavedContext> by_age;
    std::error_code error;
    for (fs::directory_iterator at(contexts_folder(), error), end; !error && at != end;
         at.increment(error)) {
        const auto context =
            at->path().extension() == ".json" ? read_context(at->path()) : usage_error("");
        if (context.ok()) {
            by_age.emplace(at->last_write_time(error), *context);
        }
    }
    return by_age;
}

Result<std::optional<SavedContext>> choose_context(const Arguments& arguments,
                                                   ApiOptions& options) {
    std::optional<SavedContext> chosen;
    if (const auto name = arguments.setting("context", "KVSTORE_CONTEXT")) {
        if (*name != "none") {
            KVSTORE_TRY(const fs::path path, context_path(*name));
            KVSTORE_TRY(chosen, read_context(path));
            const bool has_endpoints = arguments.has("url") || arguments.has("u") ||
                                       arguments.setting("endpoints", "KVSTORE_ENDPOINTS");
            options.endpoints = has_endpoints ? options.endpoints : chosen->endpoints;
        }
        return chosen;
    }
    for (const auto& [time, context] : read_contexts()) {
        if (lists_all(context, options.endpoints)) {
            chosen = context;
        }
    }
    return chosen;
}

// ---- secrets ----

std::string basic_header(const std::string& user, const std::string& password) {
    return "Basic " + base64_encode(user + ":" + password);
}

Result<std::string> bearer_header(const std::string& token) {
    if (!is_visible_ascii(token)) {
        return usage_error("an API key or token must be ASCII without spaces");
    }
    return "Bearer " + token;
}

Result<std::string> read_private_secret(const std::string& path) {
    KVSTORE_TRY_OK(check_is_private(path));
    return read_secret(path);
}

Result<std::string> password_of(const Arguments& arguments, const std::string& user) {
    if (const auto path = arguments.setting("password-file", "KVSTORE_PASSWORD_FILE")) {
        return read_private_secret(*path);
    }
    if (auto password = read_variable("KVSTORE_PASSWORD")) {
        return *std::move(password);
    }
    const char* const typed =
        ::isatty(STDIN_FILENO) == 1 ? ::getpass(("Password of " + user + ": ").c_str()) : nullptr;
    if (typed == nullptr) {
        return usage_error(
            "--user needs a password: set KVSTORE_PASSWORD, or give --password-file");
    }
    return std::string(typed);
}

Status read_login(const Arguments& arguments, UserFlag user_flag, ApiOptions& options) {
    KVSTORE_TRY(const std::optional<SavedContext> context, choose_context(arguments, options));
    options.context = context ? context->name : "";
    options.context_ca = context ? context->ca : "";
    const auto named = user_flag == UserFlag::kLogin ? arguments.value("user") : std::nullopt;
    const auto key_file =
        named ? std::nullopt : arguments.setting("api-key-file", "KVSTORE_API_KEY_FILE");
    const auto key = named ? std::nullopt : read_variable("KVSTORE_API_KEY");
    const auto user = named ? named : read_variable("KVSTORE_USER");
    if (key_file || key) {
        KVSTORE_TRY(const std::string token, key_file ? read_private_secret(*key_file) : *key);
        KVSTORE_TRY(options.authorization, bearer_header(token));
    } else if (user && user->contains(':')) {
        options.authorization = "Basic " + base64_encode(*user);
    } else if (user) {
        KVSTORE_TRY(const std::string password, password_of(arguments, *user));
        options.authorization = basic_header(*user, password);
    } else if (arguments.has("password-file")) {
        return usage_error("--password-file needs --user");
    } else if (context && !arguments.setting("cert", "KVSTORE_CERT")) {
        options.authorization = basic_header(context->user, context->password);
        options.has_context_login = true;
    }
    return {};
}

}  // namespace

Status check_is_private(const std::string& path) {
    std::error_code error;
    const fs::file_status status = fs::status(path, error);
    if (fs::is_regular_file(status) &&
        (status.permissions() & fs::perms::others_read) != fs::perms::none) {
        return usage_error(
            "every account can read " + path +
            "; run `chmod o-r` on it. For a mounted secret, set the mode on the host");
    }
    return {};
}

Result<std::string> read_secret(const std::string& path) {
    auto reader = LineReader::open(path);
    const auto line = reader.ok() ? reader->next() : reader.status();
    if (!line.ok()) {
        return usage_error(std::string(line.status().message()));
    }
    std::string secret = line->value_or("");
    secret.resize(secret.ends_with('\r') ? secret.size() - 1 : secret.size());
    if (secret.empty()) {
        return usage_error("the first line of " + (path == "-" ? "the input" : path) + " is empty");
    }
    return secret;
}

Result<std::string> save_context(const SavedContext& context) {
    KVSTORE_TRY(const fs::path path, context_path(context.name));
    const boost::json::object saved{{"endpoints", endpoints_text(context.endpoints)},
                                    {"user", context.user},
                                    {"password", context.password},
                                    {"ca", context.ca}};
    posix::make_new_files_private();
    std::error_code error;
    fs::create_directories(path.parent_path(), error);
    const fs::path fresh = path.string() + ".new";
    fs::remove(fresh, error);
    std::ofstream file(fresh);
    file << boost::json::serialize(saved) << '\n';
    file.close();
    if (file.good()) {
        fs::rename(fresh, path, error);
    }
    if (!file.good() || error) {
        return Status(Code::kIoError, path.string() + " cannot be written");
    }
    if (!context.ca.empty()) {
        std::ofstream(context_ca_path(context.name)) << context.ca;
    }
    return path.string();
}

Result<std::string> back_up_context(const std::string& name) {
    KVSTORE_TRY(const fs::path path, context_path(name));
    std::error_code error;
    if (!fs::exists(path, error)) {
        return std::string();
    }
    for (std::uint64_t number = 1;; ++number) {
        std::string copy = path.string() + "." + std::to_string(number);
        if (fs::copy_file(path, copy, error)) {
            return copy;
        }
        if (error != std::errc::file_exists) {
            return Status(Code::kIoError, copy + " cannot be written");
        }
    }
}

std::string context_ca_path(const std::string& name) {
    return contexts_folder() / (name + ".crt");
}

Status save_context_ca(const std::string& name, const std::string& ca) {
    KVSTORE_TRY(const fs::path path, context_path(name));
    KVSTORE_TRY(SavedContext context, read_context(path));
    context.ca = ca;
    return save_context(context).status();
}

Result<std::string> save_context_password(const Arguments& arguments,
                                          ApiOptions options,
                                          const std::string& user,
                                          const std::string& password) {
    const std::vector<env::Address> called = options.endpoints;
    KVSTORE_TRY(std::optional<SavedContext> context, choose_context(arguments, options));
    if (!context || context->user != user ||
        !(options.has_context_login || lists_all(*context, called))) {
        return std::string();
    }
    context->password = password;
    KVSTORE_TRY_OK(save_context(*context).status());
    return context->name;
}

Status save_context_endpoints(const std::string& name, const std::vector<env::Address>& members) {
    KVSTORE_TRY(const fs::path path, context_path(name));
    KVSTORE_TRY(SavedContext context, read_context(path));
    if (lists_all(context, members)) {
        return {};
    }
    for (const env::Address& member : members) {
        if (!lists_endpoint(context, member)) {
            context.endpoints.push_back(member);
        }
    }
    return save_context(context).status();
}

bool has_login_besides_user_flag(const Arguments& arguments) {
    return read_variable("KVSTORE_USER") || read_variable("KVSTORE_API_KEY") ||
           arguments.setting("api-key-file", "KVSTORE_API_KEY_FILE");
}

Result<std::shared_ptr<const crypto::TlsContext>> read_client_tls(
    const Arguments& arguments, std::string_view endpoints, const std::string& saved_authorities) {
    const std::string authorities =
        arguments.setting(kCacertFlag.name, "KVSTORE_CACERT").value_or("");
    const std::string certificate = arguments.setting(kCertFlag.name, "KVSTORE_CERT").value_or("");
    std::string key = arguments.setting(kCertKeyFlag.name, "KVSTORE_CERT_KEY").value_or("");
    const bool says_tls = endpoints.contains("https://");
    const bool says_plain = endpoints.contains("http://");
    if (says_plain &&
        (says_tls || arguments.has(kCacertFlag.name) || arguments.has(kCertFlag.name))) {
        return usage_error("an http:// endpoint does not use TLS; use https:// for all endpoints");
    }
    if (says_plain || (!says_tls && saved_authorities.empty() && authorities.empty() &&
                       certificate.empty() && key.empty())) {
        return std::shared_ptr<const crypto::TlsContext>();
    }
    crypto::TlsContext::Options options;
    options.counterpart = crypto::Counterpart::kServer;
    KVSTORE_TRY(options.authorities, server::load_authorities(authorities, "--cacert"));
    if (authorities.empty()) {
        options.authorities = saved_authorities;
    }
    if (certificate.empty() && !key.empty()) {
        return usage_error("--cert-key needs --cert");
    }
    if (!certificate.empty()) {
        if (key.empty()) {
            std::filesystem::path beside(certificate);
            key = certificate.ends_with(".crt") ? beside.replace_extension(".key") : beside;
        }
        auto identity = server::load_identity(certificate, key);
        KVSTORE_TRY_OK(identity.status().with_context("--cert, --cert-key"));
        options.identity = *std::move(identity);
    }
    return crypto::TlsContext::make(options);
}

Status read_login_and_tls(const Arguments& arguments,
                          UserFlag user_flag,
                          std::string_view endpoints,
                          ApiOptions& options) {
    KVSTORE_TRY_OK(read_login(arguments, user_flag, options));
    KVSTORE_TRY(options.tls, read_client_tls(arguments, endpoints, options.context_ca));
    if (options.tls == nullptr && !options.context_ca.empty() && !options.authorization.empty()) {
        return usage_error("the saved context '" + options.context +
                           "' requires TLS, so its login is not sent over plain HTTP; use https:// "
                           "or --context none");
    }
    return {};
}

std::string login_advice(const ApiOptions& options, const Status& why) {
    if (why.reason() == Reason::kOwnCertificateRefused) {
        return "\n  the certificate of --cert has expired, is from another CA, or is not a client "
               "certificate; `kvstore "
               "cert create-client` creates a new one";
    }
    if (options.has_context_login) {
        return "\n  the login comes from the saved context '" + options.context +
               "'; --user overrides it, and --context none ignores the context";
    }
    if (!options.authorization.empty()) {
        return "";
    }
    const auto saved = read_contexts();
    return "\n  log in with --user, --api-key-file or a client certificate" +
           (saved.empty() ? ""
                          : ", or use a saved login with --context " + saved.rbegin()->second.name);
}

Status read_owner_login(const std::string& data_dir, ApiOptions& options) {
    const fs::path path = fs::path(data_dir) / access::kOwnerKeyFile;
    std::ifstream file(path);
    std::string address;
    std::string key;
    if (!(file >> address >> key)) {
        return usage_error(
            path.string() +
            " cannot be read; run this as the account of a running node whose security is enabled");
    }
    KVSTORE_TRY(options.endpoints, parse_endpoints(address));
    KVSTORE_TRY(options.authorization, bearer_header(key));
    return {};
}

}  // namespace kvstore::cli
