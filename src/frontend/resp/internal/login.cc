#include "frontend/resp/internal/login.h"

#include <algorithm>
#include <utility>

#include "base/parse.h"
#include "redis/arguments.h"
#include "redis/command_rows.h"
#include "security/proxied_connection.h"

namespace kvstore::resp {
namespace {

constexpr std::string_view kWrongPassword =
    "WRONGPASS invalid username-password pair or user is disabled.";
constexpr std::string_view kWrongPasswordPrefix = "WRONGPASS ";

// Until a user `default` exists, that name stands for no name and takes any password, as it does
// in an open cluster. An API key or a token is looked at all the same.
bool is_nameless(access::Access& access, const security::Credentials& given) {
    return given.user == "default" && !access.authenticator().has_user("default") &&
           !given.secret.starts_with(security::kApiKeyPrefix) && !given.secret.starts_with("eyJ");
}

}  // namespace

Login login_of_auth(Arguments arguments) {
    const bool names_user = arguments.size() == 3;
    return {.credentials = {.user = std::string(names_user ? arguments[1] : "default"),
                            .secret = Bytes(arguments.back())},
            .names_user = names_user};
}

std::string take_hello_options(Arguments arguments, HelloOptions& options) {
    if (arguments.size() > 1) {
        const auto version = parse_int64(arguments[1]);
        if (!version) {
            return "ERR Protocol version is not an integer or out of range";
        }
        if (*version != 2 && *version != 3) {
            return "NOPROTO unsupported protocol version";
        }
        options.protocol = *version == 2 ? redis::Protocol::kResp2 : redis::Protocol::kResp3;
    }
    for (std::size_t at = 2; at < arguments.size(); ++at) {
        const std::size_t left = arguments.size() - 1 - at;
        if (redis::equals_ignoring_case(arguments[at], "auth") && left >= 2) {
            options.login = {.credentials = {.user = std::string(arguments[at + 1]),
                                             .secret = Bytes(arguments[at + 2])}};
            at += 2;
        } else if (redis::equals_ignoring_case(arguments[at], "setname") && left >= 1) {
            options.name = arguments[++at];
            if (!is_client_name(*options.name)) {
                return std::string(kBadClientName);
            }
        } else {
            return "ERR Syntax error in HELLO option '" + std::string(arguments[at]) + "'";
        }
    }
    return {};
}

void write_greeting(ReplyWriter& reply, std::uint64_t client_id, ServerMode mode) {
    const bool is_sentinel = mode == ServerMode::kSentinel;
    reply.map(is_sentinel ? 6 : 7);
    reply.pair("server", "redis");
    reply.pair("version", redis::kRedisVersion);
    reply.pair("proto", static_cast<std::int64_t>(reply.protocol()));
    reply.pair("id", static_cast<std::int64_t>(client_id));
    reply.pair("mode", is_sentinel ? "sentinel" : "standalone");
    if (!is_sentinel) {
        reply.pair("role", "master");
    }
    reply.bulk("modules");
    reply.array(0);
}

security::Origin origin_of(const env::Connection& connection) {
    return security::Arrival::of(security::kRedisProtocol,
                                 security::client_of(connection),
                                 connection.tls(),
                                 std::nullopt)
        .origin;
}

std::string_view open_login_error(const Login& login) {
    if (!login.names_user) {
        return "ERR AUTH <password> called without any password configured for the default user. "
               "Are you sure your configuration is correct?";
    }
    return login.credentials.user == "default" ? std::string_view() : kWrongPassword;
}

async::Task<Result<security::CallerHandle>> log_in(access::Access* access,
                                                   security::Origin origin,
                                                   Login login) {
    security::Arrival arrival{.origin = std::move(origin)};
    if (!is_nameless(*access, login.credentials)) {
        arrival.credentials = std::move(login.credentials);
        co_return co_await access->authenticator().log_in(std::move(arrival));
    }
    // A password alone that no user has must not look like a login that has worked.
    if (!login.names_user) {
        co_return Status(Code::kUnauthenticated,
                         "there is no user 'default'; send AUTH <user> <password>, or an API key");
    }
    auto caller = co_await access->authenticator().log_in(std::move(arrival));
    if (caller.status().code() == Code::kUnauthenticated) {
        co_return Status(Code::kUnauthenticated,
                         std::string(kWrongPassword.substr(kWrongPasswordPrefix.size())));
    }
    co_return caller;
}

void write_login_error(ReplyWriter& reply, const Status& why) {
    if (why.code() == Code::kUnauthenticated) {
        reply.error(std::string(kWrongPasswordPrefix).append(why.message()));
    } else {
        reply.status(why);
    }
}

bool is_client_name(ByteView name) {
    return std::ranges::all_of(name, [](char c) { return c >= '!' && c <= '~'; });
}

}  // namespace kvstore::resp
