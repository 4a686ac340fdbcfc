// AUTH and HELLO, as the Redis port and the Sentinel port share them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "access/access.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/request_parser.h"
#include "redis/text/reply_writer.h"

namespace kvstore::resp {

inline constexpr std::string_view kBadClientName =
    "ERR Client names cannot contain spaces, newlines or special characters.";

[[nodiscard]] bool is_client_name(ByteView name);

struct Login {
    security::Credentials credentials;
    bool names_user = true;  // false: the user is `default`, because only a password was sent
};

struct HelloOptions {
    redis::Protocol protocol = redis::Protocol::kResp2;
    std::optional<ByteView> name{};
    std::optional<Login> login{};
};

enum class ServerMode : std::uint8_t { kStandalone, kSentinel };

// Requires: AUTH has one or two arguments.
[[nodiscard]] Login login_of_auth(Arguments arguments);
// Returns: the error reply; empty if `options` are valid.
std::string take_hello_options(Arguments arguments, HelloOptions& options);
// Writes the reply to HELLO.
void write_greeting(ReplyWriter& reply, std::uint64_t client_id, ServerMode mode);

[[nodiscard]] security::Origin origin_of(const env::Connection& connection);
// The error reply of a cluster without logins; empty if it accepts `login`.
[[nodiscard]] std::string_view open_login_error(const Login& login);
// Requires: Access::is_guarded(). Errors: those of Authenticator::log_in().
async::Task<Result<security::CallerHandle>> log_in(access::Access* access,
                                                   security::Origin origin,
                                                   Login login);
// `why` is an error of log_in().
void write_login_error(ReplyWriter& reply, const Status& why);

}  // namespace kvstore::resp
