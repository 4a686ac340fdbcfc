// CONFIG: parameters by name.
#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "admin/operations/keyspaces.h"
#include "base/log.h"
#include "base/upgrade/feature.h"
#include "env/on_core.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/hub.h"
#include "redis/arguments.h"
#include "redis/text/glob.h"

namespace kvstore::resp {
namespace {

// In a database that is a cache, these two are settings of its keyspace.
constexpr std::string_view kMaxMemoryParameter = "maxmemory";
constexpr std::string_view kPolicyParameter = "maxmemory-policy";

bool is_cache_parameter(std::string_view name) {
    return name == kMaxMemoryParameter || name == kPolicyParameter;
}

mvcc::CacheOptions selected_cache(Call& call) {
    const kv::KeyspaceHandle keyspace =
        call.access().find_keyspace(call.access().database_name(call.database()));
    return keyspace != nullptr ? keyspace->info().options.cache : mvcc::CacheOptions();
}

// Adds a cache parameter to `change`. Returns: empty, or why its value is refused.
std::string take_cache_parameter(std::string_view name,
                                 ByteView value,
                                 kv::KeyspaceChange& change) {
    if (name == kMaxMemoryParameter) {
        change.cache_bytes_max = parse_memory(value);
        return change.cache_bytes_max ? "" : "argument must be a memory value";
    }
    change.cache_policy = mvcc::parse_cache_policy(redis::lower_case(value));
    return change.cache_policy
               ? ""
               : "argument(s) must be one of the following: " + mvcc::list_cache_policies();
}

Outcome config_get(Call& call) {
    std::vector<std::string> patterns;
    for (std::size_t at = 2; at < call.size(); ++at) {
        patterns.push_back(redis::lower_case(call[at]));
    }
    std::vector<std::pair<std::string_view, std::string_view>> found;
    const auto add_matches = [&](const auto& parameters) {
        for (const auto& parameter : parameters) {
            const auto matches = [&](ByteView glob) {
                return redis::glob_matches(glob, parameter.first);
            };
            if (std::ranges::any_of(patterns, matches)) {
                found.emplace_back(parameter.first, parameter.second);
            }
        }
    };
    add_matches(call.hub().configuration().all());
    // The node's own settings name files and addresses. A support bundle needs `operate` for them too.
    if (call.access().authorizer().may(call.session().reads(), security::Verb::kOperate)) {
        add_matches(call.hub().options().node_settings);
    }
    call.reply().map(found.size());
    const mvcc::CacheOptions cache = selected_cache(call);
    const std::string limit = std::to_string(cache.bytes_max);
    for (auto [name, value] : found) {
        if (cache.is_on() && is_cache_parameter(name)) {
            value = name == kMaxMemoryParameter ? limit : mvcc::name_of(cache.policy);
        }
        call.reply().pair(name, value);
    }
    return Outcome::kReplied;
}

Outcome fail_to_set(Call& call, const std::string& name, std::string_view why) {
    return call.fail("ERR CONFIG SET failed (possibly related to argument '" + name + "') - " +
                     std::string(why));
}

void set_all(Hub& hub, Arguments arguments) {
    for (std::size_t at = 2; at < arguments.size(); at += 2) {
        hub.configure(redis::lower_case(arguments[at]), arguments[at + 1]);
    }
}

void set_all_but_cache(Hub& hub, Arguments arguments) {
    for (std::size_t at = 2; at < arguments.size(); at += 2) {
        if (const std::string name = redis::lower_case(arguments[at]); !is_cache_parameter(name)) {
            hub.configure(name, arguments[at + 1]);
        }
    }
}

bool sets_events_everywhere(Hub& hub) {
    return hub.options().config_scope == ConfigScope::kCluster;
}

// A node that is down does not fail the command, since applications send it when they start.
async::Task<Status> send_events_to_all_nodes(Hub* hub) {
    Bytes value(hub->configuration().value(kKeyspaceEventsParameter));
    const redis::BroadcastResult sent =
        co_await hub->broadcast(Broadcast::kKeyspaceEvents, std::move(value));
    if (sent.missing_nodes > 0) {
        log_warning("CONFIG SET notify-keyspace-events has not reached every node",
                    {{"missing_nodes", sent.missing_nodes}});
    }
    co_return sent.responses.empty() ? Status()
                                     : Status(Code::kUnavailable, sent.responses.front());
}

async::Task<Status> wait_for_feeds_of_all_cores(Hub* hub) {
    for (std::uint32_t core = 0; core < hub->assembly().hubs.size(); ++core) {
        async::Task<Status> wait = hub->assembly().hubs[core]->notifications().wait_for_feeds();
        KVSTORE_CO_TRY_OK(co_await env::on_core(&hub->env(), env::CoreId(core), std::move(wait)));
    }
    co_return Status();
}

// Subscribers are to hear of every write that follows the answer.
template <void (*Set)(Hub&, Arguments)>
async::Task<Status> set_and_wait_for_feeds(AwaitedCall* call) {
    KVSTORE_CO_TRY_OK(co_await apply_on_all_cores<Set>(call));
    bool is_for_all_nodes = false;
    for (std::size_t at = 2; at < call->arguments().size(); at += 2) {
        is_for_all_nodes |=
            sets_events_everywhere(call->hub) &&
            redis::equals_ignoring_case(call->arguments()[at], kKeyspaceEventsParameter);
    }
    async::Task<Status> wait = is_for_all_nodes ? send_events_to_all_nodes(&call->hub)
                                                : wait_for_feeds_of_all_cores(&call->hub);
    const Status begun = co_await std::move(wait);
    if (!begun.ok()) {
        call->reply.bytes().clear();
        call->reply.error("ERR the values are set, but keyspace events are not sent yet: " +
                          std::string(begun.message()));
    }
    co_return Status();
}

// Runs on the home core.
async::Task<Status> change_cache(const admin::Services* services,
                                 kv::CallContext context,
                                 std::string keyspace,
                                 kv::KeyspaceChange change) {
    const admin::Call call(*services, *admin::find_operation("changeKeyspace"), std::move(context));
    const auto changed = co_await admin::change_keyspace(&call, std::move(keyspace), change);
    co_return changed.status();
}

// The keyspace is changed first, since only that can fail.
async::Task<Status> set_with_cache(AwaitedCall* call) {
    const admin::Services* const services = call->hub.options().admin;
    if (services == nullptr) {
        co_return Status(Code::kUnimplemented, "this node cannot change keyspaces");
    }
    const Arguments arguments = call->arguments();
    kv::KeyspaceChange change;
    for (std::size_t at = 2; at < arguments.size(); at += 2) {
        if (const std::string name = redis::lower_case(arguments[at]); is_cache_parameter(name)) {
            take_cache_parameter(name, arguments[at + 1], change);
        }
    }
    kv::CallContext context{.caller = call->context.caller, .deadline = call->context.deadline};
    async::Task<Status> task =
        change_cache(services, std::move(context), call->keyspace->info().name, change);
    KVSTORE_CO_TRY_OK(co_await env::on_core(&call->hub.env(), env::kHomeCore, std::move(task)));
    co_return co_await set_and_wait_for_feeds<set_all_but_cache>(call);
}

// All or nothing.
Outcome config_set(Call& call) {
    if (call.size() % 2 != 0) {
        return call.fail(redis::wrong_arity_text("config|set"));
    }
    std::set<std::string> names;
    const bool is_cache = selected_cache(call).is_on();
    kv::KeyspaceChange change;
    for (std::size_t at = 2; at < call.size(); at += 2) {
        const std::string name = redis::lower_case(call[at]);
        if (name == "requirepass") {
            return fail_to_set(
                call,
                name,
                "a client cannot turn logins on or off this way; put the password in a file, and "
                "restart every node with the setting resp.password_file (--resp-password-file "
                "FILE)");
        }
        const auto is_named = [&name](const auto& setting) {
            return setting.first == name;
        };
        if (!Configuration::is_known(name) &&
            std::ranges::any_of(call.hub().options().node_settings, is_named)) {
            return fail_to_set(call, name, "can't set immutable config");
        }
        if (!Configuration::is_known(name)) {
            return call.fail("ERR Unknown option or number of arguments for CONFIG SET - '" +
                             std::string(call[at]) + "'");
        }
        if (!names.insert(name).second) {
            return fail_to_set(call, name, "duplicate parameter");
        }
        const std::string why = is_cache && is_cache_parameter(name)
                                    ? take_cache_parameter(name, call[at + 1], change)
                                    : call.hub().configuration().refusal(name, call[at + 1]);
        if (!why.empty()) {
            return fail_to_set(call, name, why);
        }
    }
    const bool sets_events = names.contains(std::string(kKeyspaceEventsParameter));
    if (sets_events && sets_events_everywhere(call.hub()) && !call.access().can_call_all_nodes()) {
        return fail_to_set(call,
                           std::string(kKeyspaceEventsParameter),
                           std::string(needs_upgrade(features::kClusterConfig).message()));
    }
    if (change.cache_bytes_max || change.cache_policy) {
        return call.await(set_with_cache);
    }
    // Later commands of a transaction run before it waits, and must see the new values.
    if ((call.hub().is_only() && !sets_events) || call.is_in_transaction()) {
        set_all(call.hub(), call.arguments());
    }
    if (sets_events) {
        return call.await(set_and_wait_for_feeds<set_all>);
    }
    return call.hub().is_only() ? call.ok() : call.await(apply_on_all_cores<set_all>);
}

async::Task<Status> reset_others(AwaitedCall* call) {
    const auto reset = [own = &call->hub](Hub& hub) {
        if (&hub != own) {
            hub.reset_statistics();
        }
    };
    co_await call->hub.call_on_all(reset);
    call->reply.ok();
    co_return Status();
}

Outcome config_resetstat(Call& call) {
    call.hub().reset_statistics();
    return call.hub().is_only() ? call.ok() : call.await(reset_others);
}

Outcome config_rewrite(KeyCall& call) {
    return call.fail("ERR The server is running without a config file");
}

// clang-format off
constexpr auto kConfigSubcommands = std::to_array<Subcommand>({
    {"get", -3, on_session<config_get>, "Returns the parameters whose names match a pattern",
     Permission::kObserve},
    {"resetstat", 2, on_session<config_resetstat>, "Sets this node's INFO counters to zero"},
    {"rewrite", 2, config_rewrite, "Not supported: always returns an error"},
    {"set", -4, on_session<config_set>, "Changes parameters on this node, until it stops", {}, kFlagSecret},
    {kHelp.name, kHelp.arity, kHelp.handler, kHelp.summary, Permission::kObserve},
});
// clang-format on

}  // namespace

CommandRows config_commands() {
    // clang-format off
    return {
        {"config", -2, kInstant, kAnyState | kAdministers, kNoKeys, Permission::kOperate, run_subcommand,
         "2.0.0", "Subcommands that read and change this node's settings", kConfigSubcommands},
    };
    // clang-format on
}

}  // namespace kvstore::resp
