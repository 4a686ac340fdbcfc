#include "frontend/resp/commands/client_tracking.h"

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "frontend/resp/internal/authorization.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/internal/tracking/tracker.h"
#include "redis/arguments.h"
#include "redis/command_rows.h"

namespace kvstore::resp {
namespace {

struct TrackingRequest {
    TrackingMode mode;  // without its target
    std::optional<std::int64_t> redirect;
    std::vector<ByteView> prefixes;
};

// The functions that return a text return the error, or an empty one.

std::string_view take_tracking_options(Arguments arguments, TrackingRequest& request) {
    for (std::size_t at = 3; at < arguments.size(); ++at) {
        const std::string word = redis::lower_case(arguments[at]);
        const bool has_value = at + 1 < arguments.size();
        if (word == "redirect" && has_value) {
            if (request.redirect) {
                return "ERR A client can only redirect to a single other client";
            }
            request.redirect = parse_int64(arguments[++at]);
            if (!request.redirect) {
                return redis::kNotAnInteger;
            }
        } else if (word == "prefix" && has_value) {
            request.prefixes.push_back(arguments[++at]);
        } else if (word == "bcast") {
            request.mode.is_broadcast = true;
        } else if (word == "optin") {
            request.mode.is_opt_in = true;
        } else if (word == "optout") {
            request.mode.is_opt_out = true;
        } else if (word == "noloop") {
            request.mode.is_no_loop = true;
        } else {
            return redis::kSyntaxError;
        }
    }
    return {};
}

std::string_view check_tracking_mode(const TrackingRequest& request, const Session& session) {
    const TrackingMode& mode = request.mode;
    const TrackingMode& old = session.tracker() != nullptr ? session.tracker()->mode() : mode;
    if (!mode.is_broadcast && !request.prefixes.empty()) {
        return "ERR PREFIX option requires BCAST mode to be enabled";
    }
    if (mode.is_broadcast != old.is_broadcast) {
        return "ERR You can't switch BCAST mode on/off before disabling tracking for this client, "
               "and then re-enabling it with a different mode.";
    }
    if (mode.is_broadcast && (mode.is_opt_in || mode.is_opt_out)) {
        return "ERR OPTIN and OPTOUT are not compatible with BCAST";
    }
    if (mode.is_opt_in && mode.is_opt_out) {
        return "ERR You can't specify both OPTIN mode and OPTOUT mode";
    }
    if ((mode.is_opt_in && old.is_opt_out) || (mode.is_opt_out && old.is_opt_in)) {
        return "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, "
               "and then re-enabling it with a different mode.";
    }
    if (session.allows_stale_reads()) {
        return "ERR CLIENT TRACKING needs linearizable reads; send READWRITE first";
    }
    return {};
}

// Null: none of `prefixes` starts with `prefix`, or is its start.
const Bytes* find_overlap(const Tracker::Prefixes& prefixes, ByteView prefix) {
    const auto next = prefixes.lower_bound(prefix);
    if (next != prefixes.end() && next->starts_with(prefix)) {
        return &*next;
    }
    return next != prefixes.begin() && prefix.starts_with(*std::prev(next)) ? &*std::prev(next)
                                                                            : nullptr;
}

std::string take_prefixes(const TrackingRequest& request,
                          const Tracker* tracker,
                          Tracker::Prefixes& prefixes) {
    const auto overlap_text = [](ByteView one, std::string_view which, ByteView other) {
        return "ERR Prefix '" + std::string(one) + "' overlaps with " + std::string(which) +
               " prefix '" + std::string(other) +
               "'. Prefixes for a single client must not overlap.";
    };
    for (const ByteView prefix : request.prefixes) {
        if (const Bytes* const old =
                tracker != nullptr ? find_overlap(tracker->prefixes(), prefix) : nullptr) {
            return overlap_text(prefix, "an existing", *old);
        }
        if (const Bytes* const earlier = find_overlap(prefixes, prefix)) {
            return overlap_text(*earlier, "another provided", prefix);
        }
        prefixes.emplace(prefix);
    }
    if (request.mode.is_broadcast && prefixes.empty()) {
        prefixes.emplace();
    }
    return {};
}

// Null: this node has no such connection of this user. Nobody can write to another user's.
async::Task<std::shared_ptr<RedirectTarget>> find_target(Hub* own,
                                                         std::int64_t id,
                                                         std::string user) {
    std::shared_ptr<RedirectTarget> target;  // at most one core writes it
    const auto find = [&target, &user, id](Hub& hub) {
        hub.for_each_session([&](Session& session) {
            if (std::cmp_equal(session.id(), id) && !session.is_closing() &&
                (!hub.access().is_guarded() || user_of(session) == user)) {
                target = session.as_redirect_target();
            }
        });
    };
    co_await own->call_on_all(find);
    co_return target;
}

// Requires: the options are well-formed.
async::Task<Status> turn_tracking_on(AwaitedCall* call) {
    TrackingRequest request;
    take_tracking_options(call->arguments(), request);
    if (request.redirect && call->session() != nullptr) {
        std::string user = user_of(*call->session());
        request.mode.target = co_await find_target(&call->hub, *request.redirect, std::move(user));
    }
    if (call->session() == nullptr) {
        co_return Status();
    }
    Tracker::Prefixes prefixes;
    std::string error(request.redirect && request.mode.target == nullptr
                          ? "ERR The client ID you want redirect to does not exist"
                          : check_tracking_mode(request, *call->session()));
    error = error.empty() ? take_prefixes(request, call->session()->tracker(), prefixes) : error;
    if (!error.empty()) {
        call->reply.error(error);
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(TrackingTable::check_supported(*call->keyspace));
    const bool was_on = call->session()->tracker() != nullptr;
    call->session()->start_tracking();
    const unsigned database = call->session()->client().database;
    const Status following = co_await call->hub.tracking().wait_for_feed(database);
    Session* const session = call->session();
    if (session != nullptr && following.ok()) {
        session->start_tracking().use_mode(std::move(request.mode), prefixes);
        call->reply.ok();
    } else if (session != nullptr && !was_on) {
        session->stop_tracking();
    }
    co_return following;
}

}  // namespace

// CLIENT TRACKING ON|OFF [REDIRECT id] [PREFIX prefix]... [BCAST] [OPTIN] [OPTOUT] [NOLOOP]
Outcome client_tracking(Call& call) {
    TrackingRequest request;
    if (const std::string_view error = take_tracking_options(call.arguments(), request);
        !error.empty()) {
        return call.fail(error);
    }
    if (redis::equals_ignoring_case(call[2], "on")) {
        return call.await(turn_tracking_on);
    }
    if (!redis::equals_ignoring_case(call[2], "off")) {
        return call.syntax_error();
    }
    call.session().stop_tracking();
    return call.ok();
}

Outcome client_caching(Call& call) {
    Tracker* const tracker = call.session().tracker();
    if (tracker == nullptr) {
        return call.fail(
            "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN "
            "or OPTOUT mode enabled");
    }
    const bool is_yes = redis::equals_ignoring_case(call[2], "yes");
    if (!is_yes && !redis::equals_ignoring_case(call[2], "no")) {
        return call.syntax_error();
    }
    if (is_yes ? !tracker->mode().is_opt_in : !tracker->mode().is_opt_out) {
        return call.fail(
            is_yes
                ? "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."
                : "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
    }
    tracker->make_exception();
    return call.ok();
}

std::int64_t redirect_of(const Session& session) {
    if (session.tracker() == nullptr) {
        return -1;
    }
    const std::shared_ptr<RedirectTarget>& target = session.tracker()->mode().target;
    return target != nullptr ? static_cast<std::int64_t>(target->id) : 0;
}

Outcome client_getredir(Call& call) {
    return call.integer(redirect_of(call.session()));
}

Outcome client_trackinginfo(Call& call) {
    const Tracker* const tracker = call.session().tracker();
    std::vector<std::string_view> flags{tracker != nullptr ? "on" : "off"};
    if (tracker != nullptr) {
        const TrackingMode& mode = tracker->mode();
        for (const auto& [is_set, name] :
             {std::pair(mode.is_broadcast, "bcast"),
              std::pair(mode.is_opt_in, "optin"),
              std::pair(mode.is_opt_in && tracker->has_exception(), "caching-yes"),
              std::pair(mode.is_opt_out, "optout"),
              std::pair(mode.is_opt_out && tracker->has_exception(), "caching-no"),
              std::pair(mode.is_no_loop, "noloop"),
              std::pair(tracker->has_broken_redirect(), "broken_redirect")}) {
            if (is_set) {
                flags.emplace_back(name);
            }
        }
    }
    ReplyWriter& reply = call.reply();
    reply.map(3);
    reply.bulk("flags");
    reply.set(flags.size());
    for (const std::string_view flag : flags) {
        reply.bulk(flag);
    }
    reply.pair("redirect", redirect_of(call.session()));
    reply.bulk("prefixes");
    tracker != nullptr ? redis::reply_texts(reply, tracker->prefixes()) : reply.array(0);
    return Outcome::kReplied;
}

}  // namespace kvstore::resp
