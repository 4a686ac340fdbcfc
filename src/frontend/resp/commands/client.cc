// CLIENT, and READONLY and READWRITE, which are short forms of CLIENT CONSISTENCY.
#include <algorithm>
#include <array>
#include <atomic>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "base/upgrade/feature.h"
#include "frontend/resp/commands/client_tracking.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/authorization.h"
#include "frontend/resp/internal/blocking/waiter.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/login.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/internal/tracking/tracker.h"
#include "kv/planted_bugs.h"
#include "redis/arguments.h"

namespace kvstore::resp {
namespace {

// ---- this connection ----

Outcome client_id(Call& call) {
    return call.integer(static_cast<std::int64_t>(call.session().id()));
}

Outcome client_getname(Call& call) {
    const std::string& name = call.session().client().name;
    return name.empty() ? redis::reply_null(call) : call.bulk(name);
}

Outcome client_setname(Call& call) {
    if (!is_client_name(call[2])) {
        return call.fail(kBadClientName);
    }
    call.session().client().name = call[2];
    return call.ok();
}

Outcome client_setinfo(Call& call) {
    ClientInfo& client = call.session().client();
    const bool is_name = redis::equals_ignoring_case(call[2], "lib-name");
    if (!is_name && !redis::equals_ignoring_case(call[2], "lib-ver")) {
        return call.fail("ERR Unrecognized option '" + std::string(call[2]) + "'");
    }
    if (!is_client_name(call[3])) {
        return call.fail("ERR " + redis::lower_case(call[2]) +
                         " cannot contain spaces, newlines or special characters.");
    }
    (is_name ? client.library_name : client.library_version) = call[3];
    return call.ok();
}

Outcome client_reply(Call& call) {
    ReplyMode& mode = call.session().client().reply_mode;
    if (redis::equals_ignoring_case(call[2], "on")) {
        mode = ReplyMode::kOn;
        return call.ok();
    }
    const bool is_off = redis::equals_ignoring_case(call[2], "off");
    if (!is_off && !redis::equals_ignoring_case(call[2], "skip")) {
        return call.syntax_error();
    }
    mode = is_off || mode == ReplyMode::kOff ? ReplyMode::kOff : ReplyMode::kSkipNext;
    return Outcome::kReplied;
}

Outcome use_consistency(Call& call,
                        kv::Consistency level,
                        Duration max_staleness = kv::kMaxStalenessDefault) {
    // Reads that wait behind writes were asked at the level before.
    if (call.session().has_slots() && !call.is_in_transaction() &&
        !planted_bug(bugs::kKvRoundOutlastsExpiry)) {
        return Outcome::kNotNow;
    }
    call.session().use_consistency(level, max_staleness);
    return call.ok();
}

template <kv::Consistency Chosen>
Outcome read_at(Call& call) {
    return use_consistency(call, Chosen);
}

// CLIENT CONSISTENCY [level [max-staleness]]
Outcome client_consistency(Call& call) {
    Session& session = call.session();
    if (call.size() == 2) {
        const kv::Consistency level = session.reads().consistency;
        const bool has_synonym = call.keyspace()->has(kv::Capability::kQuorums) &&
                                 level != kv::Consistency::kCausal &&
                                 level != kv::Consistency::kBounded;
        return call.bulk(has_synonym ? kv::quorum_level_name(level) : kv::consistency_name(level));
    }
    const auto level = kv::parse_consistency(redis::lower_case(call[2]));
    if (!level) {
        return call.fail(
            "ERR CLIENT CONSISTENCY must be linearizable, causal, bounded or eventual; or one, "
            "quorum or all");
    }
    Duration max_staleness = kv::kMaxStalenessDefault;
    if (call.size() > 3) {
        const auto span = parse_duration(call[3]);
        if (call.size() > 4 || *level != kv::Consistency::kBounded) {
            return call.syntax_error();
        }
        if (!span || *span < Duration(0)) {
            return call.fail("ERR max staleness must be a duration such as 500ms or 5s");
        }
        max_staleness = *span;
    }
    return use_consistency(call, *level, max_staleness);
}

// CLIENT SESSION [token]
Outcome client_session(Call& call) {
    if (call.is_in_transaction()) {
        return call.fail("ERR CLIENT SESSION is not supported inside MULTI");
    }
    // It covers whatever was asked before.
    if (call.session().has_slots()) {
        return Outcome::kNotNow;
    }
    kv::SessionToken& session = *call.session().reads().session;
    if (call.size() == 2) {
        return call.bulk(session.text());
    }
    if (call.size() > 3) {
        return call.syntax_error();
    }
    const auto other = kv::SessionToken::parse(call[2]);
    if (!other.ok()) {
        call.reply().status(other.status());
        return Outcome::kReplied;
    }
    session.merge(*other);
    return call.ok();
}

// CLIENT REQUEST id. Inside MULTI it is refused when it is queued, so that the transaction does not
// run without its id.
Outcome client_request(Call& call) {
    call.session().use_request({});
    if (!call.hub().has_transactions()) {
        return call.fail("ERR " + std::string(needs_upgrade(features::kClientRequest).message()));
    }
    const auto request = txn::RequestId::parse(call[2]);
    if (!request.ok()) {
        return call.fail(redis::error_text(request.status()));
    }
    call.session().use_request(*request);
    return call.ok();
}

// CLIENT TRACE traceparent
Outcome client_trace(Call& call) {
    const auto parent = trace::parse_traceparent(call[2]);
    call.session().use_trace(parent);
    return parent ? call.ok()
                  : call.fail(
                        "ERR CLIENT TRACE expects a W3C traceparent: 00-, 32 hexadecimal digits of "
                        "the trace, -, 16 of the span, -01");
}

Outcome client_flag(Call& call) {
    const bool suits =
        redis::equals_ignoring_case(call[2], "on") || redis::equals_ignoring_case(call[2], "off");
    return suits ? call.ok() : call.syntax_error();
}

Outcome client_no_touch(Call& call) {
    // Reads that wait behind writes were sent before it.
    if (call.session().has_slots() && !call.is_in_transaction()) {
        return Outcome::kNotNow;
    }
    const bool is_on = redis::equals_ignoring_case(call[2], "on");
    if (!is_on && !redis::equals_ignoring_case(call[2], "off")) {
        return call.syntax_error();
    }
    call.session().client().is_no_touch = is_on;
    call.session().note_mode();
    return call.ok();
}

// ---- the connections of all cores ----

// `type` is in lower case; empty: any.
bool is_of_type(const Session& session, std::string_view type) {
    return type.empty() || type == (session.is_subscribed() ? "pubsub" : "normal");
}

// ---- LIST ----

std::string flags_of(Session& session) {
    std::string flags;
    flags += session.hub().monitors().contains(session) ? "O" : "";
    flags += session.is_subscribed() ? "P" : "";
    flags += session.transaction().is_open() ? "x" : "";
    flags += session.is_blocked() ? "b" : "";
    if (const Tracker* const tracker = session.tracker()) {
        flags += tracker->has_broken_redirect() ? "tR" : "t";
        flags += tracker->mode().is_broadcast ? "B" : "";
    }
    flags += session.allows_stale_reads() ? "r" : "";
    flags += session.client().is_no_touch ? "T" : "";
    return flags.empty() ? "N" : flags;
}

// The subject of a token may be any text.
std::string as_one_word(std::string text) {
    std::ranges::replace_if(text, [](char c) { return c < '!' || c > '~'; }, '?');
    return text;
}

std::uint64_t seconds_since(std::uint64_t then_ms, std::uint64_t turn_ms) {
    constexpr std::uint64_t kSecond = 1000;
    return (turn_ms - std::min(turn_ms, then_ms)) / kSecond;
}

std::string describe(Session& session, std::uint64_t turn_ms) {
    const ClientInfo& client = session.client();
    const TransactionQueue& queue = session.transaction();
    std::string text = "id=" + std::to_string(session.id());
    text += " addr=" + session.connection().peer().to_string();
    text += " laddr=" + session.connection().local().to_string();
    text += " fd=-1 name=" + client.name;
    text += " age=" + std::to_string(seconds_since(client.connected_ms, turn_ms));
    text += " idle=" + std::to_string(seconds_since(client.last_used_ms, turn_ms));
    text += " flags=" + flags_of(session);
    text += " db=" + std::to_string(session.client().database);
    text += " sub=" + std::to_string(session.subscriber().names(Topic::kChannel).size());
    text += " psub=" + std::to_string(session.subscriber().names(Topic::kPattern).size());
    text += " ssub=" + std::to_string(session.subscriber().names(Topic::kShardChannel).size());
    text += " multi=";
    text += queue.is_open() ? std::to_string(queue.size()) : "-1";
    text += " watch=" + std::to_string(queue.watched().size());
    text += " qbuf=" + std::to_string(session.connection().input().size());
    text += " qbuf-free=0 argv-mem=0 multi-mem=" + std::to_string(queue.byte_count());
    text += " rbs=0 rbp=0 obl=0 oll=0 omem=" + std::to_string(session.connection().output_size());
    text +=
        " tot-mem=" + std::to_string(session.connection().input().size() +
                                     session.connection().output_size() + session.command_bytes());
    text += " events=r cmd=" + std::string(client.last_command);
    text += " user=" + as_one_word(user_of(session));
    text += " redir=" + std::to_string(redirect_of(session)) + " resp=";
    text += session.client().protocol == redis::Protocol::kResp2 ? "2" : "3";
    text += " lib-name=" + client.library_name + " lib-ver=" + client.library_version;
    return text;
}

struct ListFilter {
    std::vector<std::uint64_t> ids;  // empty: any
    std::string type;
};

// Returns: the error; empty when `filter` is right.
std::string take_list_filter(Arguments arguments, ListFilter& filter) {
    if (arguments.size() == 2) {
        return {};
    }
    if (redis::equals_ignoring_case(arguments[2], "type") && arguments.size() == 4) {
        const std::string type = redis::lower_case(arguments[3]);
        if (type != "normal" && type != "master" && type != "replica" && type != "slave" &&
            type != "pubsub") {
            return "ERR Unknown client type '" + std::string(arguments[3]) + "'";
        }
        filter.type = type;
        return {};
    }
    if (!redis::equals_ignoring_case(arguments[2], "id") || arguments.size() == 3) {
        return std::string(redis::kSyntaxError);
    }
    for (const ByteView argument : arguments.subspan(3)) {
        const auto id = parse_uint64(argument);
        if (!id || *id == 0) {
            return "ERR Invalid client ID";
        }
        filter.ids.push_back(*id);
    }
    return {};
}

using ListLines = std::vector<std::pair<std::uint64_t, std::string>>;  // with the session's id

ListLines list_here(Hub& hub, const ListFilter& filter) {
    ListLines lines;
    hub.for_each_session([&](Session& session) {
        if (is_of_type(session, filter.type) &&
            (filter.ids.empty() || std::ranges::count(filter.ids, session.id()) > 0)) {
            lines.emplace_back(session.id(), describe(session, hub.turn_ms()));
        }
    });
    return lines;
}

void reply_list(ReplyWriter& reply, ListLines lines) {
    std::ranges::sort(lines);
    std::string text;
    for (const auto& [id, line] : lines) {
        text += line + "\n";
    }
    reply.verbatim(text);
}

async::Task<Status> list_everywhere(AwaitedCall* call) {
    ListFilter filter;
    take_list_filter(call->arguments(), filter);
    std::vector<ListLines> by_core(call->hub.assembly().hubs.size());
    const auto list = [&by_core, &filter](Hub& hub) {
        by_core[hub.env().cores.self().value()] = list_here(hub, filter);
    };
    co_await call->hub.call_on_all(list);
    ListLines all;
    for (ListLines& lines : by_core) {
        std::ranges::move(lines, std::back_inserter(all));
    }
    reply_list(call->reply, std::move(all));
    co_return Status();
}

// ---- KILL ----

struct KillFilter {
    std::uint64_t own_id = 0;  // of the session that asks
    bool is_old_form = false;
    std::optional<std::uint64_t> id;
    std::optional<std::string> address;
    std::optional<std::string> local_address;
    std::optional<std::string> user;
    std::uint64_t age_seconds_min = 0;
    bool skips_me = true;
    std::string type;

    [[nodiscard]] bool matches(Session& session) const {
        return seconds_since(session.client().connected_ms, session.hub().turn_ms()) >=
                   age_seconds_min &&
               is_of_type(session, type) && (!id || *id == session.id()) &&
               (!address || *address == session.connection().peer().to_string()) &&
               (!local_address || *local_address == session.connection().local().to_string()) &&
               (!user || *user == user_of(session)) && (!skips_me || session.id() != own_id);
    }
};

// Returns: the error; empty when `filter` is right.
std::string take_kill_filter(Hub& hub, Arguments arguments, KillFilter& filter) {
    filter.is_old_form = arguments.size() == 3;
    if (filter.is_old_form) {
        filter.address = arguments[2];
        filter.skips_me = false;
        return {};
    }
    if (arguments.size() % 2 != 0) {
        return std::string(redis::kSyntaxError);
    }
    for (std::size_t at = 2; at < arguments.size(); at += 2) {
        const std::string word = redis::lower_case(arguments[at]);
        const ByteView value = arguments[at + 1];
        if (word == "id") {
            filter.id = parse_uint64(value);
            if (!filter.id || *filter.id == 0) {
                return "ERR client-id should be greater than 0";
            }
        } else if (word == "maxage") {
            const std::optional<std::int64_t> seconds = parse_int64(value);
            if (!seconds || *seconds <= 0) {
                return seconds ? "ERR maxage should be greater than 0"
                               : "ERR maxage is not an integer or out of range";
            }
            filter.age_seconds_min = static_cast<std::uint64_t>(*seconds);
        } else if (word == "addr") {
            filter.address = value;
        } else if (word == "laddr") {
            filter.local_address = value;
        } else if (word == "type") {
            filter.type = value.empty() ? "none" : redis::lower_case(value);
        } else if (word == "user") {
            if (value != "default" && !hub.access().is_guarded()) {
                return "ERR No such user '" + std::string(value) + "'";
            }
            filter.user = value;
        } else if (word == "skipme" && (redis::equals_ignoring_case(value, "yes") ||
                                        redis::equals_ignoring_case(value, "no"))) {
            filter.skips_me = redis::equals_ignoring_case(value, "yes");
        } else {
            return std::string(redis::kSyntaxError);
        }
    }
    return {};
}

// Returns: how many.
std::int64_t kill_here(Hub& hub, const KillFilter& filter) {
    std::int64_t count = 0;
    hub.for_each_session([&](Session& session) {
        if (!filter.matches(session)) {
            return;
        }
        ++count;
        if (session.id() == filter.own_id) {
            session.close_after_replies();
        } else {
            session.close_now();
        }
    });
    return count;
}

void reply_killed(ReplyWriter& reply, const KillFilter& filter, std::int64_t count) {
    if (!filter.is_old_form) {
        reply.integer(count);
    } else if (count > 0) {
        reply.ok();
    } else {
        reply.error("ERR No such client");
    }
}

async::Task<Status> kill_everywhere(AwaitedCall* call) {
    KillFilter filter;
    take_kill_filter(call->hub, call->arguments(), filter);
    filter.own_id = call->session() != nullptr ? call->session()->id() : 0;
    std::atomic<std::int64_t> count = 0;
    const auto kill = [&count, &filter](Hub& hub) {
        count += kill_here(hub, filter);
    };
    co_await call->hub.call_on_all(kill);
    reply_killed(call->reply, filter, count);
    co_return Status();
}

// ---- UNBLOCK ----

// Requires: the arguments were checked. Returns: whether the client was blocked on this core.
bool unblock_here(Hub& hub, Arguments arguments) {
    const std::optional<std::uint64_t> id = parse_uint64(arguments[2]);
    const bool fails = arguments.size() > 3 && redis::equals_ignoring_case(arguments[3], "error");
    bool was_blocked = false;
    hub.for_each_session([&](Session& session) {
        if (session.id() == id && session.is_blocked()) {
            session.waiter()->stop(fails ? Waiter::Stop::kUnblock : Waiter::Stop::kTimeout);
            was_blocked = true;
        }
    });
    return was_blocked;
}

async::Task<Status> unblock_everywhere(AwaitedCall* call) {
    std::atomic<std::int64_t> count = 0;
    const auto unblock = [&count, call](Hub& hub) {
        count += unblock_here(hub, call->arguments()) ? 1 : 0;
    };
    co_await call->hub.call_on_all(unblock);
    call->reply.integer(count);
    co_return Status();
}

// CLIENT UNBLOCK id [TIMEOUT|ERROR]
Outcome client_unblock(Call& call) {
    if (call.size() > 4) {
        return call.fail("ERR unknown subcommand or wrong number of arguments for '" +
                         std::string(call[1]) + "'. Try CLIENT HELP.");
    }
    if (call.size() == 4 && !redis::equals_ignoring_case(call[3], "timeout") &&
        !redis::equals_ignoring_case(call[3], "error")) {
        return call.fail("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    }
    if (!parse_int64(call[2])) {
        return call.fail(redis::kNotAnInteger);
    }
    return call.hub().is_only() ? call.integer(unblock_here(call.hub(), call.arguments()) ? 1 : 0)
                                : call.await(unblock_everywhere);
}

// ---- PAUSE and UNPAUSE ----

// Requires: the arguments were checked.
void pause_here(Hub& hub, Arguments arguments) {
    constexpr std::int64_t kSpanMax = std::chrono::milliseconds(std::chrono::years(10)).count();
    const std::int64_t span = arguments.size() > 2 ? parse_int64(arguments[2]).value_or(0) : 0;
    const bool is_of_writes =
        arguments.size() > 3 && redis::equals_ignoring_case(arguments[3], "write");
    hub.pause_for(std::chrono::milliseconds(std::min(span, kSpanMax)),
                  is_of_writes ? Pause::kWrites : Pause::kAll);
}

Outcome set_pause(Call& call) {
    if (!call.hub().is_only()) {
        return call.await(apply_on_all_cores<pause_here>);
    }
    pause_here(call.hub(), call.arguments());
    return call.ok();
}

Outcome client_info(Call& call) {
    return call.verbatim(describe(call.session(), call.hub().turn_ms()) + "\n");
}

Outcome client_list(Call& call) {
    ListFilter filter;
    if (const std::string error = take_list_filter(call.arguments(), filter); !error.empty()) {
        return call.fail(error);
    }
    if (!call.hub().is_only()) {
        return call.await(list_everywhere);
    }
    reply_list(call.reply(), list_here(call.hub(), filter));
    return Outcome::kReplied;
}

Outcome client_kill(Call& call) {
    KillFilter filter;
    if (const std::string error = take_kill_filter(call.hub(), call.arguments(), filter);
        !error.empty()) {
        return call.fail(error);
    }
    if (!call.hub().is_only()) {
        return call.await(kill_everywhere);
    }
    filter.own_id = call.session().id();
    reply_killed(call.reply(), filter, kill_here(call.hub(), filter));
    return Outcome::kReplied;
}

Outcome client_pause(Call& call) {
    const auto span = parse_int64(call[2]);
    if (!span) {
        return call.fail("ERR timeout is not an integer or out of range");
    }
    if (*span < 0) {
        return call.fail("ERR timeout is negative");
    }
    if (call.size() > 3 && !redis::equals_ignoring_case(call[3], "write") &&
        !redis::equals_ignoring_case(call[3], "all")) {
        return call.fail("ERR CLIENT PAUSE mode must be WRITE or ALL");
    }
    return set_pause(call);
}

// clang-format off
constexpr auto kClientSubcommands = std::to_array<Subcommand>({
    {"caching", 3, on_session<client_caching>,
     "Chooses whether the next command or transaction is tracked, with OPTIN or OPTOUT",
     Permission::kLogin, kFlagNoMulti},
    {"consistency", -2, on_session<client_consistency>,
     "Returns or sets the consistency level of this connection's reads"},
    {"getname", 2, on_session<client_getname>, "Returns this connection's name"},
    {"getredir", 2, on_session<client_getredir>, "Returns the connection that gets this one's invalidations"},
    {"id", 2, on_session<client_id>, "Returns this connection's number on this node"},
    {"info", 2, on_session<client_info>, "Describes this connection"},
    {"kill", -3, on_session<client_kill>, "Closes the connections to this node that match a filter",
     Permission::kOperate},
    {"list", -2, on_session<client_list>, "Describes the connections to this node", Permission::kObserve},
    {"no-evict", 3, on_session<client_flag>, "Compatibility only: ON and OFF change nothing"},
    {"no-touch", 3, on_session<client_no_touch>, "Chooses whether this connection's reads count as uses of keys"},
    {"pause", -3, on_session<client_pause>,
     "Delays this node's Redis commands, or only its writes, for some milliseconds",
     Permission::kOperate},
    {"reply", 3, on_session<client_reply>, "Turns this connection's replies on or off, or skips the next one"},
    {"request", 3, on_session<client_request>,
     "Gives the next write or EXEC a request id, so that a retry takes effect only once",
     Permission::kLogin, kFlagNoMulti},
    {"session", -2, on_session<client_session>,
     "Returns this connection's token for causal reads, or merges another token into it"},
    {"setinfo", 4, on_session<client_setinfo>, "Records the client library's name or version"},
    {"setname", 3, on_session<client_setname>, "Names this connection"},
    {"trace", 3, on_session<client_trace>, "Makes the next command or transaction part of a W3C trace",
     Permission::kLogin, kFlagNoMulti},
    {"tracking", -3, on_session<client_tracking>,
     "Turns on or off the messages that tell a client's cache which keys have changed"},
    {"trackinginfo", 2, on_session<client_trackinginfo>, "Describes this connection's tracking options"},
    {"unblock", -3, on_session<client_unblock>,
     "Ends the wait of a blocked client of this node, with a null reply or an error",
     Permission::kOperate},
    {"unpause", 2, on_session<set_pause>, "Ends a CLIENT PAUSE", Permission::kOperate},
    kHelp,
});
// clang-format on

}  // namespace

CommandRows client_commands() {
    // clang-format off
    return {
        {"client", -2, kInstant, kAnyState | kFlagNoscript | kFlagNoSpan | kFlagConnection, kNoKeys, Permission::kLogin, run_subcommand,
         "2.4.0", "Subcommands for connections, request ids and tracing", kClientSubcommands},
    };
    // clang-format on
}

CommandRows consistency_commands() {
    // clang-format off
    return {
        {"readonly", 1, kInstant, kAnyState | kFlagFast | kFlagConnection, kNoKeys, Permission::kLogin, on_session<read_at<kv::Consistency::kCausal>>,
         "3.0.0", "Makes this connection's reads causal, so that a follower can serve them"},
        {"readwrite", 1, kInstant, kAnyState | kFlagFast | kFlagConnection, kNoKeys, Permission::kLogin, on_session<read_at<kv::Consistency::kLinearizable>>,
         "3.0.0", "Makes this connection's reads linearizable"},
    };
    // clang-format on
}

}  // namespace kvstore::resp
