// GET /v1/security/whoami and POST /v1/security/login.
#include <string>
#include <utility>

#include "base/clean_text.h"
#include "base/json_escape.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/route.h"
#include "security/login_tokens.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;
using security::Verb;

std::string user_name_of(const kv::CallContext& context) {
    const std::string user = context.caller != nullptr ? context.caller->credential.label() : "";
    return is_utf8(user) ? user : clean_text(user);
}

json::object key_permissions_body(const security::KeyPermissions& granted) {
    json::object body;
    for (const Verb verb : {Verb::kList, Verb::kRead, Verb::kWrite, Verb::kLink}) {
        json::array ranges;
        for (const security::KeyRange& range : granted.of(verb).inside({}, {})) {
            json::object& item = ranges.emplace_back(json::object()).as_object();
            http::put_bytes(item, "from", range.from);
            http::put_bytes(item, "to", range.to);
        }
        body[security::verb_name(verb)] = std::move(ranges);
    }
    return body;
}

Reply show_caller(const Backend* backend, http::Request request, kv::CallContext context) {
    json::object body{{"user", user_name_of(context)},
                      {"tls", request.tls != nullptr},
                      {"secured", backend->access.is_guarded()}};
    json::array permissions;
    for (const Verb verb :
         {Verb::kObserve, Verb::kOperate, Verb::kSecure, Verb::kBackup, Verb::kAudit}) {
        if (backend->access.authorizer().may(context, verb)) {
            permissions.emplace_back(security::verb_name(verb));
        }
    }
    body["permissions"] = std::move(permissions);
    if (backend->access.is_guarded()) {
        json::object keyspaces;
        for (const kv::KeyspaceInfo& info : backend->access.keyspaces()) {
            const security::KeyPermissions* const granted =
                backend->access.authorizer().find_permissions(context, info.name);
            if (granted != nullptr && granted->has_any()) {
                keyspaces[info.name] = key_permissions_body(*granted);
            }
        }
        body["keyspaces"] = std::move(keyspaces);
    }
    co_return json_response(200, body);
}

Reply log_in(const Backend* backend, http::Request /*request*/, kv::CallContext context) {
    if (!backend->access.is_guarded()) {
        co_return Status(Code::kConflict,
                         "this cluster has no users; `kvstore security enable` creates the first");
    }
    // A token that could be renewed with itself would never expire.
    const security::Credential& credential = context.caller->credential;
    if (credential.kind != security::Credential::Kind::kPassword || credential.expires_at_ms != 0) {
        co_return Status(Code::kUnauthenticated,
                         "a login needs a user and a password, sent as Authorization: Basic");
    }
    const std::uint64_t now_ms = to_unix_ms(backend->access.env().clock.wall_now());
    const security::Policy& policy = *backend->access.authenticator().rules().policy;
    http::Response response = json_response(
        200,
        json::object{{"user", user_name_of(context)},
                     {"token", security::make_login_token(policy, credential, now_ms)},
                     {"expires_at_ms",
                      now_ms + static_cast<std::uint64_t>(security::kLoginTokenLifetime.count())}});
    response.headers.emplace_back("Cache-Control", "no-store");
    co_return response;
}

}  // namespace

std::vector<Route> caller_routes() {
    return {
        row("GET /v1/security/whoami", kLogin, show_caller, kWarned),
        row("POST /v1/security/login", kLogin, log_in, kRefused),
    };
}

}  // namespace kvstore::rest
