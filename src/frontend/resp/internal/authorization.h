// Who a connection's client is, and whether it has the permission that a command's row asks for.
// The access module authorizes the keys of a command while it runs. For a user with command rules,
// they are also checked here against one selector.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"

namespace kvstore::resp {

[[nodiscard]] security::Origin origin_of(const Session& session);
// "default" for a client without a name.
[[nodiscard]] std::string user_of(const Session& session);

// That of the request's subcommand, if it has one of its own; otherwise that of the command.
[[nodiscard]] Permission permission_of(const CommandSpec& spec, Arguments arguments);

// Whether `permissions` cover the channels of a request. False for a permission without channels.
// Requires: with any other, there are at least two arguments.
[[nodiscard]] bool covers_channels(const security::Permissions& permissions,
                                   Permission permission,
                                   Arguments arguments);

// Whether a command on keys may skip authorize(). `permissions` is null for a refused caller.
[[nodiscard]] inline bool needs_only_key_checks(const security::Permissions* permissions) {
    return permissions != nullptr && permissions->selectors().empty();
}

// Requires of these three: the cluster has access rules.
// Errors: kUnauthenticated, kPermissionDenied, and kUnavailable while the rules are not known.
Status authorize(Session& session, const CommandSpec& spec, Arguments arguments);
Status check_login(Session& session);
// Whether the client is logged in, and its command rules, if it has any, allow `command`.
Status check_may_continue(Session& session, std::string_view command);

// Audits what choose_selector() or a program has found missing, and returns its error.
Status deny_request(access::Access& access,
                    const kv::CallContext& context,
                    const kv::Keyspace& keyspace,
                    const access::Lack& lack);

// Whether the caller may write all keys of every database that this node knows.
Status check_may_flush_all(access::Access& access, const kv::CallContext& context);

}  // namespace kvstore::resp
