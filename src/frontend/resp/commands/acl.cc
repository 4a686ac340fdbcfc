// ACL: the cluster's users, as Redis clients manage them.
#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "access/permissions.h"
#include "admin/security_service.h"
#include "base/parse.h"
#include "base/text/ascii.h"
#include "base/upgrade/feature.h"
#include "frontend/resp/commands/acl_rules.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/authorization.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "redis/channel_permissions.h"
#include "redis/command_rules.h"
#include "security/secrets.h"

namespace kvstore::resp {
namespace {

template <async::Task<Status> (*Action)(AwaitedCall*, admin::SecurityService*)>
async::Task<Status> administer(AwaitedCall* call) {
    admin::SecurityService service(call->hub.access(), call->hub.options().admin, call->context);
    co_return co_await Action(call, &service);
}

// ---- changes ----

// A change is authorized by the verb `secure` in the newest rules, which MONITOR needs too.
Status check_newest_command_rules(const security::Policy& policy,
                                  const security::Credential& credential,
                                  Arguments arguments) {
    const auto user = policy.users.find(credential.name);
    if (!credential.is_of_user() || user == policy.users.end() || !user->second.has_command_rules) {
        return {};
    }
    const security::Permissions permissions = policy.permissions_of(user->second);
    const redis::SelectorChoice choice = redis::choose_selector(
        permissions.selectors(), *command_table().find(arguments.front()), arguments);
    return choice.selector != nullptr
               ? Status()
               : Status(Code::kPermissionDenied,
                        access::command_refusal_text(credential.name, choice.object));
}

security::Credential credential_of(const AwaitedCall& call) {
    return call.context.caller != nullptr ? call.context.caller->credential
                                          : security::Credential();
}

async::Task<Result<PasswordHashes>> hash_passwords(admin::SecurityService* service,
                                                   std::string user,
                                                   Arguments rules) {
    PasswordHashes hashes;
    for (const ByteView rule : rules) {
        if ((!rule.starts_with('>') && !rule.starts_with('<')) || hashes.contains(rule.substr(1))) {
            continue;
        }
        if (hashes.size() >= 2 * security::kPasswordsMax) {
            co_return Status(Code::kTooLarge, "a user has at most 4 passwords");
        }
        const Bytes password(rule.substr(1));
        auto hash = co_await service->find_password(user, password);
        if (hash.status().code() == Code::kNotFound) {
            hash = co_await service->hash_password(password);
        }
        KVSTORE_CO_TRY(hashes[password], std::move(hash));
    }
    co_return hashes;
}

async::Task<Status> set_user(AwaitedCall* call, admin::SecurityService* service) {
    const std::string name(call->arguments()[2]);
    if (name.find_first_of("><#!") == 0) {
        co_return Status(Code::kInvalidArgument, "the user's name must come before its password");
    }
    // As in Redis. Such a name is usually a whole list of rules that was sent as one argument, and
    // may hold a password.
    if (name.contains(' ')) {
        co_return Status(Code::kInvalidArgument,
                         "Usernames can't contain spaces here; use `kvstore user` for such a name");
    }
    const Arguments rules = call->arguments().subspan(3);
    KVSTORE_CO_TRY(const PasswordHashes hashes, co_await hash_passwords(service, name, rules));
    const Level level = call->hub.access().level();  // the edit runs on the main core
    const security::Credential credential = credential_of(*call);
    const auto edit = [&](security::Policy& policy) -> Status {
        KVSTORE_TRY_OK(check_newest_command_rules(policy, credential, call->arguments()));
        const auto [user, is_new] = policy.users.try_emplace(name);
        user->second.is_disabled = user->second.is_disabled || is_new;
        return apply_acl_rules(user->second, rules, hashes, level);
    };
    // Long rules take a while to read, so a caller without the right is refused first.
    const bool is_refused = call->hub.access().is_guarded() && !service->may_change();
    const std::string action =
        "acl setuser " + name + (is_refused ? "" : acl_rules_without_secrets(rules));
    KVSTORE_CO_TRY_OK((co_await service->change(action, edit)).status());
    call->reply.ok();
    co_return Status();
}

async::Task<Status> delete_users(AwaitedCall* call, admin::SecurityService* service) {
    const Arguments names = call->arguments().subspan(2);
    std::string action = "acl deluser";
    for (const ByteView name : names) {
        action.append(" ").append(name);
    }
    std::size_t count = 0;
    const security::Credential credential = credential_of(*call);
    const auto edit = [&](security::Policy& policy) -> Status {
        KVSTORE_TRY_OK(check_newest_command_rules(policy, credential, call->arguments()));
        count = 0;
        for (const ByteView name : names) {
            count += policy.users.erase(std::string(name));
        }
        return {};
    };
    KVSTORE_CO_TRY_OK((co_await service->change(std::move(action), edit)).status());
    call->reply.integer(static_cast<std::int64_t>(count));
    co_return Status();
}

// ---- queries ----

// An open cluster is shown as Redis shows a server without users.
async::Task<Result<std::shared_ptr<const security::Policy>>> shown_policy(
    admin::SecurityService* service) {
    KVSTORE_CO_TRY(auto policy, co_await service->policy());
    if (policy->version == 0) {
        auto open = std::make_shared<security::Policy>();
        open->users["default"].takes_any_password = true;
        open->users["default"].selectors = {
            {.commands = security::kAllVerbs,
             .patterns = {{.verbs = security::kKeyVerbs, .prefix = {}}},
             .channels = {Bytes(security::kEveryChannel)}}};
        policy = std::move(open);
    }
    co_return policy;
}

// Until channel patterns can be stored, every user is shown with all channels, as older nodes do.
std::vector<security::Selector> shown_selectors(AwaitedCall& call,
                                                const security::Policy& policy,
                                                const security::User& user) {
    std::vector<security::Selector> selectors = acl_selectors(policy, user);
    if (call.hub.access().level() < features::kChannelRules.level) {
        for (security::Selector& selector : selectors) {
            selector.channels = {Bytes(security::kEveryChannel)};
        }
    }
    return selectors;
}

std::string selector_text(const security::User& user, const security::Selector& selector) {
    const std::string keys = acl_keys_text(selector);
    const std::string channels = acl_channels_text(selector);
    std::string text = keys.empty() ? "" : keys + " ";
    text += channels == "&*" ? "" : "resetchannels ";
    text += channels.empty() ? "" : channels + " ";
    return text + acl_commands_text(user, selector);
}

async::Task<Status> list_users(AwaitedCall* call, admin::SecurityService* service) {
    KVSTORE_CO_TRY(const auto policy, co_await shown_policy(service));
    const bool wants_names = redis::equals_ignoring_case(call->arguments()[1], "users");
    call->reply.array(policy->users.size());
    for (const auto& [name, user] : policy->users) {
        // Clients split the line at spaces.
        std::string line = name;
        std::ranges::replace(line, ' ', '?');
        line.insert(0, "user ").append(user.is_disabled ? " off" : " on");
        line += user.takes_any_password ? " nopass" : "";
        const std::vector<security::Selector> selectors = shown_selectors(*call, *policy, user);
        for (const security::Selector& each : selectors) {
            line += &each == selectors.data() ? " " + selector_text(user, each)
                                              : " (" + selector_text(user, each) + ")";
        }
        call->reply.bulk(wants_names ? name : line);
    }
    co_return Status();
}

void reply_selector(ReplyWriter& reply,
                    const security::User& user,
                    const security::Selector& selector) {
    reply.pair("commands", acl_commands_text(user, selector));
    reply.pair("keys", acl_keys_text(selector));
    reply.pair("channels", acl_channels_text(selector));
}

async::Task<Status> show_user(AwaitedCall* call, admin::SecurityService* service) {
    KVSTORE_CO_TRY(const auto policy, co_await shown_policy(service));
    const auto found = policy->users.find(call->arguments()[2]);
    ReplyWriter& reply = call->reply;
    if (found == policy->users.end()) {
        reply.null();
        co_return Status();
    }
    const security::User& user = found->second;
    const std::vector<security::Selector> selectors = shown_selectors(*call, *policy, user);
    reply.map(7);
    reply.bulk("flags");
    reply.set(user.takes_any_password ? 2 : 1);
    reply.bulk(user.is_disabled ? "off" : "on");
    if (user.takes_any_password) {
        reply.bulk("nopass");
    }
    reply.bulk("passwords");
    reply.array(user.passwords.size());
    for (const crypto::PasswordHash& password : user.passwords) {
        reply.bulk(hex_text(password.hash));
    }
    reply_selector(reply, user, selectors.front());
    reply.bulk("selectors");
    reply.array(selectors.size() - 1);
    for (const security::Selector& selector : std::span(selectors).subspan(1)) {
        reply.map(3);
        reply_selector(reply, user, selector);
    }
    reply.bulk("roles");
    reply.array(user.roles.size());
    for (const security::Assignment& each : user.roles) {
        reply.bulk(each.role + " " + each.scope.keyspace + " " + each.scope.prefix + "*");
    }
    co_return Status();
}

std::optional<security::Verb> find_lacked_verb(Session& session,
                                               const security::Permissions& permissions,
                                               const CommandSpec& spec,
                                               Arguments arguments) {
    const security::KeyPermissions& keys = permissions.in(session.keyspace()->info().name);
    // Plans the command as a transaction does, without running it. A program has no such plan.
    mvcc::Command command;
    TransactionStep step;
    step.spec = &spec;
    step.arguments.assign(arguments);
    if (spec.kind == CommandKind::kWrite && !spec.has(kFlagProgram | kFlagEndsMulti)) {
        step.command = &command;
        step.run(session, redis::Protocol::kResp2, /*errors=*/nullptr);
    }
    const auto lack = access::find_lack(keys, command);
    std::optional<security::Verb> lacked = lack ? std::optional(lack->verb) : std::nullopt;
    if (!permissions.selectors().empty()) {
        return lacked;  // choose_selector() has checked the rest
    }
    const redis::KeyPositions positions(spec, arguments);
    const security::Verb verb = spec.key_verb();
    for (std::size_t i = 0; command.operations.empty() && i < positions.count(); ++i) {
        lacked = keys.of(verb).contains(arguments[positions.at(i)]) ? lacked : verb;
    }
    const security::KeySet& listed = keys.of(security::Verb::kList);
    if (spec.kind == CommandKind::kInstant && spec.has(kFlagReadonly)) {
        lacked = (spec.permission == Permission::kAllKeyNames ? listed.is_all() : !listed.empty())
                     ? lacked
                     : security::Verb::kList;
    }
    const Permission permission = permission_of(spec, arguments);
    if (!covers_channels(permissions, permission, arguments)) {
        const std::optional<security::Verb> on_cluster = redis::cluster_verb_of(permission);
        lacked = on_cluster && !permissions.has(*on_cluster) ? on_cluster : lacked;
        lacked = permission == Permission::kPublish ? security::Verb::kPublish : lacked;
    }
    return lacked;
}

async::Task<Status> dry_run(AwaitedCall* call, admin::SecurityService* service) {
    KVSTORE_CO_TRY(const auto policy, co_await shown_policy(service));
    const auto user = policy->users.find(call->arguments()[2]);
    const Arguments arguments = call->arguments().subspan(3);
    const CommandSpec* const spec = command_table().find(arguments.front());
    if (user == policy->users.end() || spec == nullptr ||
        !redis::arity_suits(spec->arity, arguments.size()) || call->session() == nullptr) {
        co_return Status(Code::kInvalidArgument,
                         user == policy->users.end()
                             ? "User not found"
                             : "Command not found, or it has the wrong number of arguments");
    }
    const security::Permissions permissions = policy->permissions_of(user->second);
    const redis::SelectorChoice choice =
        redis::choose_selector(permissions.selectors(), *spec, arguments);
    const bool is_refused =
        user->second.has_command_rules && choice.selector == nullptr && !spec->has(kFlagNoAuth);
    const std::optional<security::Verb> lacked =
        is_refused ? choice.verb
                   : find_lacked_verb(*call->session(), permissions, *spec, arguments);
    if (is_refused && choice.verb == redis::kCommandRefused) {
        call->reply.bulk(access::command_refusal_text(user->first, choice.object));
    } else if (lacked) {
        call->reply.bulk(
            "This user has no permissions for this command: it lacks the permission '" +
            std::string(security::verb_name(*lacked)) + "'");
    } else {
        call->reply.ok();
    }
    co_return Status();
}

// Equal refusals, each within a minute of the next.
struct RefusalGroup {
    const security::AuditEvent* newest = nullptr;
    std::uint64_t oldest_ms = 0;
    std::int64_t count = 0;
};

// Requires: the newest event is the first.
std::vector<RefusalGroup> group_refusals(std::span<const security::AuditEvent> events) {
    constexpr std::uint64_t kGapMsMax = 60'000;
    const auto facts_of = [](const security::AuditEvent& event) {
        return std::tie(
            event.user, event.protocol, event.address, event.action, event.keyspace, event.key);
    };
    std::vector<RefusalGroup> groups;
    for (const security::AuditEvent& event : events) {
        const auto found = std::ranges::find_if(groups, [&](const RefusalGroup& group) {
            return facts_of(*group.newest) == facts_of(event) &&
                   group.oldest_ms <= event.at_ms + kGapMsMax;
        });
        RefusalGroup& group =
            found != groups.end() ? *found : groups.emplace_back(RefusalGroup{.newest = &event});
        group.oldest_ms = event.at_ms;
        ++group.count;
    }
    return groups;
}

void reply_refusal(ReplyWriter& reply, const RefusalGroup& group, std::uint64_t now_ms) {
    const security::AuditEvent& event = *group.newest;
    const std::string_view other = event.action.starts_with("login") ? "auth" : "command";
    const bool is_of_channel = event.keyspace.empty() && !event.key.empty();
    reply.map(7);
    reply.pair("count", group.count);
    reply.pair("reason", is_of_channel ? "channel" : event.keyspace.empty() ? other : "key");
    reply.pair("context", "toplevel");
    reply.pair("object", event.keyspace.empty() && !is_of_channel ? event.action : event.key);
    reply.pair("username", event.user.empty() ? "default" : event.user);
    reply.bulk("age-seconds");
    reply.real(static_cast<double>(now_ms - std::min(now_ms, event.at_ms)) / 1000);
    // Clients expect these numbers.
    reply.pair(
        "client-info",
        "id=0 addr=" + event.address + " protocol=" + std::string(event.protocol) +
            " age=0 idle=0 db=0 sub=0 psub=0 multi=-1 qbuf=0 qbuf-free=0 argv-mem=0 obl=0 oll=0 "
            "omem=0 tot-mem=0");
}

async::Task<Status> show_log(AwaitedCall* call, admin::SecurityService* service) {
    const ByteView word = call->arguments().size() > 2 ? call->arguments()[2] : "10";
    const bool resets = redis::equals_ignoring_case(word, "reset");
    const std::optional<std::uint64_t> count = parse_uint64(word);
    if (!resets && !count) {
        co_return Status(Code::kInvalidArgument, "value is not an integer or out of range");
    }
    KVSTORE_CO_TRY(const auto events, co_await service->recent_refusals(resets));
    if (resets) {
        call->reply.ok();
        co_return Status();
    }
    std::vector<RefusalGroup> groups = group_refusals(events);
    groups.resize(std::min(groups.size(), *count));
    call->reply.array(groups.size());
    for (const RefusalGroup& group : groups) {
        reply_refusal(call->reply, group, call->hub.now_ms());
    }
    co_return Status();
}

// ---- for every user ----

Outcome acl_whoami(Call& call) {
    return call.bulk(user_of(call.session()));
}

Outcome acl_cat(Call& call) {
    std::vector<std::string> names;
    if (call.size() == 2) {
        for (const std::string_view name : redis::kCategoryNames) {
            names.emplace_back(name.substr(1));
        }
    } else if (const redis::Categories category =
                   redis::category_named("@" + redis::lower_case(call[2]));
               category != 0) {
        for (const redis::CommandId command : redis::runnable_commands(command_table())) {
            if ((command.categories() & category) != 0) {
                names.push_back(command.name());
            }
        }
    } else {
        return call.fail("ERR Unknown category; ACL CAT lists them");
    }
    redis::reply_texts(call.reply(), names);
    return Outcome::kReplied;
}

Outcome acl_genpass(Call& call) {
    const std::uint64_t bits = call.size() > 2 ? parse_uint64(call[2]).value_or(0) : 256;
    if (bits == 0 || bits > 4096) {
        return call.fail(
            "ERR ACL GENPASS argument must be the number of bits for the output password, a "
            "positive number up to 4096");
    }
    const Bytes drawn = security::draw_bytes(call.hub().env().entropy, (bits + 7) / 8);
    return call.bulk(hex_text(drawn).substr(0, (bits + 3) / 4));
}

// GETUSER and LOG show password hashes and keys, so `audit` is not enough for them.
// clang-format off
constexpr auto kAclSubcommands = std::to_array<Subcommand>({
    {"cat", -2, on_session<acl_cat>, "Lists the categories, or the commands in one of them"},
    {"deluser", -3, awaited<administer<delete_users>>, "Deletes users from the cluster",
     Permission::kChangePolicy},
    {"dryrun", -4, awaited<administer<dry_run>>, "Tests a user's permissions for a command, without running it",
     Permission::kReadPolicy, kFlagSecret},
    {"genpass", -2, on_session<acl_genpass>, "Returns a random password in hexadecimal"},
    {"getuser", 3, awaited<administer<show_user>>, "Describes a user's password hashes, permissions and roles",
     Permission::kSecure},
    {"list", 2, awaited<administer<list_users>>, "Describes every user as ACL rules", Permission::kReadPolicy},
    {"log", -2, awaited<administer<show_log>>, "Lists or clears this node's recent refusals",
     Permission::kSecure},
    {"save", 2, redis::reply_ok, "Compatibility only: every change is durable already"},
    {"setuser", -3, awaited<administer<set_user>>, "Creates or changes a user of the cluster",
     Permission::kChangePolicy, kFlagSecret},
    {"users", 2, awaited<administer<list_users>>, "Lists the names of all users", Permission::kReadPolicy},
    {"whoami", 2, on_session<acl_whoami>, "Returns this connection's user"},
    kHelp,
});
// clang-format on

}  // namespace

CommandRows acl_commands() {
    // clang-format off
    return {
        {"acl", -2, kInstant, kAnyState | kFlagNoscript, kNoKeys, Permission::kLogin, run_subcommand,
         "6.0.0", "Subcommands for users and their permissions", kAclSubcommands},
    };
    // clang-format on
}

}  // namespace kvstore::resp
