#include "frontend/resp/internal/authorization.h"

#include <algorithm>

#include "base/upgrade/feature.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/login.h"
#include "frontend/resp/internal/messages/message_codec.h"
#include "frontend/resp/internal/session.h"
#include "redis/channel_permissions.h"
#include "redis/command_rules.h"
#include "redis/command_table.h"
#include "redis/databases.h"

namespace kvstore::resp {
namespace {

// A client that has sent no credentials is known by its connection, such as by its certificate.
const kv::CallContext& identify(Session& session) {
    if (session.reads().caller == nullptr) {
        session.use_caller(session.hub().access().authenticator().admit(origin_of(session)));
    }
    return session.reads();
}

Status authorize_publish(access::Access& access,
                         const kv::CallContext& context,
                         const security::Permissions& permissions,
                         Arguments arguments) {
    // Below that version the command itself fails, and its error says more than a refusal.
    if (arguments.size() < 2 || access.level() < features::kChannelRules.level ||
        covers_channels(permissions, Permission::kPublish, arguments)) {
        return {};
    }
    return access.authorizer().deny_channel(context, security::Verb::kPublish, arguments[1]);
}

Status check_command_rules(Session& session,
                           const security::Permissions& permissions,
                           const CommandSpec& spec,
                           Arguments arguments) {
    // Such a request does not run, and gets its own error.
    if (!redis::arity_suits(spec.arity, arguments.size()) ||
        !redis::subcommand_error(spec, arguments).empty()) {
        return {};
    }
    const redis::SelectorChoice choice =
        redis::choose_selector(permissions.selectors(), spec, arguments);
    return choice.selector != nullptr ? Status()
                                      : deny_request(session.hub().access(),
                                                     session.reads(),
                                                     *session.keyspace(),
                                                     {.verb = choice.verb, .key = choice.object});
}

}  // namespace

security::Origin origin_of(const Session& session) {
    return origin_of(session.connection());
}

std::string user_of(const Session& session) {
    const auto& caller = session.reads().caller;
    const std::string label = caller != nullptr ? caller->credential.label() : "";
    return label.empty() ? "default" : label;
}

Permission permission_of(const CommandSpec& spec, Arguments arguments) {
    const Subcommand* const subcommand = redis::find_subcommand(spec, arguments);
    return subcommand != nullptr ? subcommand->permission.value_or(spec.permission)
                                 : spec.permission;
}

bool covers_channels(const security::Permissions& permissions,
                     Permission permission,
                     Arguments arguments) {
    const redis::ChannelPatterns publishes = permissions.channels(security::Verb::kPublish);
    if (permission == Permission::kPublish) {
        return redis::matches_channel(publishes, arguments[1]);
    }
    const auto is_own = [&](ByteView channel) {
        return !is_keyspace_channel(channel) &&
               (redis::matches_channel(publishes, channel) ||
                redis::matches_channel(permissions.channels(security::Verb::kSubscribe), channel));
    };
    return permission == Permission::kObserveChannels &&
           std::ranges::all_of(arguments.subspan(2), is_own);
}

Status authorize(Session& session, const CommandSpec& spec, Arguments arguments) {
    access::Access& access = session.hub().access();
    const kv::CallContext& context = identify(session);
    if (spec.has(kFlagNoAuth)) {
        return {};
    }
    const Permission permission = permission_of(spec, arguments);
    const security::Permissions* const permissions =
        access.authenticator().find_permissions(context);
    if (permissions == nullptr) {
        return permission == Permission::kNone ? Status() : access.authenticator().refuse(context);
    }
    if (!permissions->selectors().empty()) [[unlikely]] {
        KVSTORE_TRY_OK(check_command_rules(session, *permissions, spec, arguments));
    }
    if (permission == Permission::kAllDatabases) {
        return check_may_flush_all(access, context);
    }
    if (permission == Permission::kPublish) {
        return authorize_publish(access, context, *permissions, arguments);
    }
    if (permission == Permission::kObserveChannels &&
        covers_channels(*permissions, permission, arguments)) {
        return {};
    }
    const std::optional<security::Verb> verb = redis::cluster_verb_of(permission);
    if (!verb) {
        return {};
    }
    std::string action(spec.name);
    if (!spec.subcommands.empty() && arguments.size() > 1) {
        action += " " + redis::lower_case(arguments[1].substr(0, 32));
    }
    return access.authorizer().authorize_action(context, *verb, action);
}

Status check_login(Session& session) {
    return session.hub().access().authenticator().check(identify(session));
}

Status check_may_continue(Session& session, std::string_view command) {
    access::Access& access = session.hub().access();
    const kv::CallContext& context = identify(session);
    const security::Permissions* const permissions =
        access.authenticator().find_permissions(context);
    if (permissions == nullptr) {
        return access.authenticator().refuse(context);
    }
    return permissions->selectors().empty() ||
                   redis::allows_command(permissions->selectors(),
                                         session.hub().commands().find(command))
               ? Status()
               : access.authorizer().deny_command(context, command);
}

Status deny_request(access::Access& access,
                    const kv::CallContext& context,
                    const kv::Keyspace& keyspace,
                    const access::Lack& lack) {
    if (lack.verb == redis::kCommandRefused) {
        return access.authorizer().deny_command(context, lack.key);
    }
    if (lack.verb == security::Verb::kPublish) {
        return access.authorizer().deny_channel(context, lack.verb, lack.key);
    }
    // Another node may have sent it.
    const security::Verb verb = std::min(lack.verb, security::Verb::kOperate);
    return access.authorizer().deny(context, keyspace.info().name, {.verb = verb, .key = lack.key});
}

Status check_may_flush_all(access::Access& access, const kv::CallContext& context) {
    for (const kv::KeyspaceInfo& info : access.keyspaces()) {
        if (redis::is_database(info)) {
            KVSTORE_TRY_OK(access.authorizer().check_may_write(context, info.name, /*keys=*/{}));
        }
    }
    return {};
}

}  // namespace kvstore::resp
