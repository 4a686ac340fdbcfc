// The credentials of the client and the CA that it trusts: from flags, the environment, a saved
// context or a data directory.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "cli/client/api_client.h"
#include "cli/terminal/arguments.h"

namespace kvstore::cli {

// A login that `security enable` has saved, in $XDG_CONFIG_HOME/kvstore/contexts/NAME.json.
struct SavedContext {
    std::string name;
    std::vector<env::Address> endpoints;
    std::string user;
    std::string password;
    std::string ca{};  // PEM of the cluster's CA; empty: the endpoints do not use TLS
};

// Returns: the path. Errors: kInvalidArgument: the name; kIoError.
Result<std::string> save_context(const SavedContext& context);
// Copies the context `name` to NAME.json.N, since it may hold the only copy of a password.
// Returns: the path of the copy; empty: there is no such context. Errors: as save_context().
Result<std::string> back_up_context(const std::string& name);
// Where a copy of its `ca` lies, for other programs.
[[nodiscard]] std::string context_ca_path(const std::string& name);
// Errors: as save_context().
Status save_context_ca(const std::string& name, const std::string& ca);
// Changes the context of this command, if `user` is its user and the endpoints are its cluster's.
// Returns: its name; empty: there is none. Errors: as save_context().
Result<std::string> save_context_password(const Arguments& arguments,
                                          ApiOptions options,
                                          const std::string& user,
                                          const std::string& password);
// Adds those that it lacks. Errors: as save_context().
Status save_context_endpoints(const std::string& name, const std::vector<env::Address>& members);

inline constexpr FlagSpec kCacertFlag{
    .name = "cacert",
    .value = "FILE",
    .help = "use TLS, and trust this CA [the system's CAs] (KVSTORE_CACERT)"};
inline constexpr FlagSpec kCertFlag{
    .name = "cert", .value = "FILE", .help = "log in with this certificate (KVSTORE_CERT)"};
inline constexpr FlagSpec kCertKeyFlag{
    .name = "cert-key", .value = "FILE", .help = "its key [X.key for X.crt] (KVSTORE_CERT_KEY)"};
inline constexpr FlagSpec kUserFlag{
    .name = "user",
    .value = "NAME",
    .help = "log in as this user; prompts for the password (KVSTORE_USER, KVSTORE_PASSWORD)"};
inline constexpr FlagSpec kPasswordFileFlag{
    .name = "password-file",
    .value = "FILE",
    .help = "read the password from this file (KVSTORE_PASSWORD_FILE)"};
inline constexpr FlagSpec kApiKeyFileFlag{
    .name = "api-key-file",
    .value = "FILE",
    .help = "read an API key or token from this file (KVSTORE_API_KEY, KVSTORE_API_KEY_FILE)"};
inline constexpr FlagSpec kContextFlag{
    .name = "context",
    .value = "NAME|none",
    .help = "use a saved login [the one for these endpoints] (KVSTORE_CONTEXT)"};

// What --user means to a command.
enum class UserFlag : std::uint8_t { kLogin, kOwn };

// Whether a variable or --api-key-file names a login, so that none is needed from --user.
[[nodiscard]] bool has_login_besides_user_flag(const Arguments& arguments);

// By the three TLS flags, their variables, and the schemes in the list `endpoints`.
// `saved_authorities` holds the CA certificates of a saved context, the default for --cacert.
// Returns: null for plain connections. Errors: kInvalidArgument.
Result<std::shared_ptr<const crypto::TlsContext>> read_client_tls(
    const Arguments& arguments,
    std::string_view endpoints,
    const std::string& saved_authorities = {});

// Sets `options.authorization`. Without other credentials it takes the context that --context
// names, or the newest one that lists the endpoints; so a password goes to no other server.
// Sets `options.tls` by read_client_tls(), with `endpoints` as they were written.
// Errors: kInvalidArgument.
Status read_login_and_tls(const Arguments& arguments,
                          UserFlag user_flag,
                          std::string_view endpoints,
                          ApiOptions& options);
// What to do about a refused login, as a line of its own.
[[nodiscard]] std::string login_advice(const ApiOptions& options, const Status& why);
// Sets endpoint and key of the node that runs in `data_dir`. Errors: kInvalidArgument.
Status read_owner_login(const std::string& data_dir, ApiOptions& options);

// Errors: kInvalidArgument: every account can read the file.
Status check_is_private(const std::string& path);
// The first line of a file, or of stdin for "-". Errors: kInvalidArgument.
Result<std::string> read_secret(const std::string& path);

}  // namespace kvstore::cli
