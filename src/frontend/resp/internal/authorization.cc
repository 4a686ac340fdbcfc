#include "frontend/resp/internal/authorization.h"

#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/messages/channel_rights.h"
#include "frontend/resp/internal/session.h"

namespace kvstore::resp {
namespace {

// A client that has sent no credentials is known by its connection, such as by its certificate.
const kv::CallContext& identify(Session& session) {
    if (session.reads().caller == nullptr) {
        session.use_caller(session.hub().access().authenticator().admit(origin_of(session)));
    }
    return session.reads();
}

bool has_channels(access::Access& access,
                  const kv::CallContext& context,
                  Permission permission,
                  Arguments arguments) {
    const security::Rights* const rights = access.authenticator().find_rights(context);
    return rights != nullptr && covers_channels(*rights, permission, arguments);
}

Status authorize_publish(access::Access& access,
                         const kv::CallContext& context,
                         Arguments arguments) {
    KVSTORE_TRY_OK(access.authenticator().check(context));
    // Below that version the command itself fails, and its error says more than a refusal.
    if (arguments.size() < 2 || access.level() < security::kChannelRulesLevel ||
        has_channels(access, context, Permission::kPublish, arguments)) {
        return {};
    }
    return access.authorizer().deny_channel(context, security::Verb::kPublish, arguments[1]);
}

}  // namespace

security::Origin origin_of(const Session& session) {
    const env::Connection& connection = session.connection();
    return security::Arrival::of("redis", connection.peer(), connection.tls(), std::nullopt).origin;
}

std::string user_of(const Session& session) {
    const auto& caller = session.reads().caller;
    const std::string label = caller != nullptr ? caller->proof.label() : "";
    return label.empty() ? "default" : label;
}

Permission permission_of(const CommandSpec& spec, Arguments arguments) {
    const Subcommand* const subcommand = find_subcommand(spec, arguments);
    return subcommand != nullptr ? subcommand->permission.value_or(spec.permission)
                                 : spec.permission;
}

std::optional<security::Verb> cluster_verb_of(Permission permission) {
    switch (permission) {
        case Permission::kObserveChannels:
        case Permission::kObserve: return security::Verb::kObserve;
        case Permission::kOperate: return security::Verb::kOperate;
        case Permission::kSecure: return security::Verb::kSecure;
        case Permission::kBackup: return security::Verb::kBackup;
        default: return std::nullopt;
    }
}

Status authorize(Session& session, const CommandSpec& spec, Arguments arguments) {
    access::Access& access = session.hub().access();
    const kv::CallContext& context = identify(session);
    const Permission permission = permission_of(spec, arguments);
    if (permission == Permission::kNone) {
        return {};
    }
    if (permission == Permission::kAllDatabases) {
        return check_may_flush_all(access, context);
    }
    if (permission == Permission::kPublish) {
        return authorize_publish(access, context, arguments);
    }
    if (permission == Permission::kObserveChannels &&
        has_channels(access, context, permission, arguments)) {
        return {};
    }
    const std::optional<security::Verb> verb = cluster_verb_of(permission);
    if (!verb) {
        return access.authenticator().check(context);
    }
    std::string action(spec.name);
    if (!spec.subcommands.empty() && arguments.size() > 1) {
        action += " " + lower_case(arguments[1].substr(0, 32));
    }
    return access.authorizer().authorize_action(context, *verb, action);
}

Status check_login(Session& session) {
    return session.hub().access().authenticator().check(identify(session));
}

Status check_may_flush_all(access::Access& access, const kv::CallContext& context) {
    for (const kv::KeyspaceInfo& info : access.keyspaces()) {
        if (security::is_redis_database(info.name)) {
            KVSTORE_TRY_OK(access.authorizer().check_may_write(context, info.name, /*keys=*/{}));
        }
    }
    return {};
}

}  // namespace kvstore::resp
