#include "frontend/rest/service.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "admin/dispatch.h"
#include "frontend/rest/event_source.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/call_headers.h"
#include "frontend/rest/internal/keys.h"
#include "frontend/rest/internal/names.h"
#include "frontend/rest/internal/route.h"

namespace kvstore::rest {

namespace {

bool asks_for_life(const http::Request& request) {
    return request.path == "/livez" || request.path == "/healthz" || request.path == "/startupz";
}

// Balancers that were told no path ask for "/".
bool asks_for_health(const http::Request& request) {
    return request.path == "/readyz" || request.path == "/" || asks_for_life(request);
}

kv::Fault fault_of_status(unsigned status) {
    if (status < 400 || status == 404) {
        return kv::Fault::kNone;
    }
    const bool is_ours = status == 429 || (status >= 500 && status != 501 && status != 505);
    return is_ours ? kv::Fault::kServer : kv::Fault::kClient;
}

// A value is kept as it comes. What is said of its coding would be lost, and readers would get
// compressed bytes without knowing.
bool has_coded_body(const http::Request& request) {
    // Programs often name a character set here, which changes no byte.
    constexpr std::array<std::string_view, 9> kUncoded{"identity",
                                                       "none",
                                                       "binary",
                                                       "utf-8",
                                                       "utf8",
                                                       "ascii",
                                                       "us-ascii",
                                                       "iso-8859-1",
                                                       "windows-1252"};
    const std::string_view coding = request.header("Content-Encoding").value_or("");
    return !coding.empty() && !request.body.empty() &&
           std::ranges::none_of(kUncoded,
                                [coding](auto each) { return http::is_media_type(coding, each); });
}

// A Basic challenge would open the browser's password dialog over the console's login form.
void remove_basic_challenge(http::Response& response) {
    std::erase_if(response.headers, [](const auto& header) {
        return header.first == "WWW-Authenticate" && header.second.starts_with("Basic");
    });
}

http::Response coding_refused(const http::Request& request) {
    const std::string coding(*request.header("Content-Encoding"));
    return problem(415,
                   "unsupported media type",
                   "the body is encoded as " + coding +
                       ", but the encoding is not stored; send it unencoded, or omit "
                       "Content-Encoding to store the encoded bytes");
}

// The method whose answer a request gets. HAProxy asks for health with OPTIONS.
http::Method method_of(const http::Request& request) {
    const bool is_get = request.method == http::Method::kHead ||
                        (request.method == http::Method::kOptions && asks_for_health(request));
    return is_get ? http::Method::kGet : request.method;
}

security::Arrival arrival_of(const http::Request& request) {
    return security::Arrival::of(
        "http", request.peer, request.tls.get(), request.header("Authorization"));
}

http::Response response_of(Result<http::Response>&& reply) {
    return reply.ok() ? *std::move(reply) : problem(reply.status());
}

}  // namespace

RestService::RestService(access::Access& access,
                         metrics::Registry& registry,
                         const admin::Services& admin,
                         Callback<std::vector<ReadyCheck>()> ready,
                         PageGuard guard)
    : backend_{.access = access, .registry = registry, .admin = admin, .ready = std::move(ready)},
      guard_(std::move(guard)),
      meter_(access.env(), registry, access.options().tracer, "http"),
      writes_(kv::add_writes_counter(registry)) {
    access.activity().add_meter(meter_);
}

bool RestService::asks_for_data(const http::Request& request) {
    const auto route = std::ranges::find_if(routes(), [&request](const Route& each) {
        return each.method == method_of(request) && each.matches(request.path);
    });
    return route != routes().end() && route->need == Need::kKeys;
}

void RestService::record_since(MonotonicTime begin, kv::RequestKind kind) {
    meter_.count();
    meter_.count_kind(kind);
    meter_.record_since(begin, kind);
}

void RestService::note_status(unsigned status, trace::Span& span) {
    const kv::Fault fault = fault_of_status(status);
    meter_.count_fault(fault);
    span.note("http.response.status_code", status);
    if (fault == kv::Fault::kServer) {
        span.fail(http::reason_phrase(status));
    }
}

bool RestService::try_handle(const http::Request& request, http::Response& response) {
    if (method_of(request) == http::Method::kGet && asks_for_life(request)) {
        response = life();
        return true;
    }
    return false;
}

async::Task<http::Response> RestService::handle(http::Request request) {
    const MonotonicTime begin = backend_.access.env().clock.now();
    const bool is_probe = asks_for_health(request);
    trace::Span span =
        is_probe ? trace::Span() : meter_.begin_span_of(request, http::method_name(request.method));
    // Whether a node is ready is no secret, and balancers call it by any name.
    const Status guarded = is_probe ? Status() : guard_.check(request);
    const bool is_console = is_from_console(request);
    const bool is_event_source = is_from_event_source(request);
    kv::RequestKind kind = kv::RequestKind::kOther;
    http::Headers for_page;
    http::Response response;
    if (guarded.ok() && has_coded_body(request)) {
        response = coding_refused(request);
    } else if (guarded.ok()) {
        for_page = guard_.for_page(request);
        response = co_await dispatch(&request, &span, &kind);
    } else {
        response = problem(guarded);
    }
    if (is_console) {
        remove_basic_challenge(response);
    } else {
        record_since(begin, kind);
    }
    if (!is_probe && !is_console) {
        note_status(response.status, span);
    }
    if (is_event_source) {
        invite_reconnect(response);
    }
    response.headers.insert(response.headers.end(), for_page.begin(), for_page.end());
    co_return response;
}

async::Task<http::Response> RestService::dispatch(http::Request* request,
                                                  trace::Span* span,
                                                  kv::RequestKind* kind) {
    const http::Method method = method_of(*request);
    std::string allowed;
    for (const Route& route : routes()) {
        if (!route.matches(request->path)) {
            continue;
        }
        if (route.method == method) {
            *kind = route.kind;
            if (span->is_open()) {
                span->rename(route.names.route);
            }
            kv::CallContext context;
            if (backend_.access.is_guarded() && route.need != Need::kNothing) {
                const Status admitted = co_await admit(&route, request, &context);
                if (!admitted.ok()) {
                    co_return problem(admitted);
                }
            }
            const auto warning =
                check_names(*request, route.names, backend_.access.limits().batch_items_max);
            if (!warning.ok()) {
                co_return problem(warning.status());
            }
            auto answering =
                route.has_session()
                    ? answer_in_session(&route, request, std::move(context.caller), span->context())
                    : start_handler(&route, std::move(*request), std::move(context));
            http::Response response = response_of(co_await std::move(answering));
            if (!warning->empty()) {
                response.headers.emplace_back(kWarningHeader, *warning);
            }
            co_return response;
        }
        allowed += allowed.empty() ? "" : ", ";
        allowed += http::method_name(route.method);
    }
    if (allowed.empty()) {
        co_return problem(404,
                          "no such path",
                          "no route matches " + request->path + "; /openapi.yaml lists the routes");
    }
    http::Response response;
    if (method == http::Method::kOptions) {
        response.status = 204;
    } else {
        response = problem(405, "method not allowed", request->path + " allows " + allowed);
    }
    response.headers.emplace_back("Allow", allowed);
    co_return response;
}

bool RestService::try_log_in(const http::Request& request, kv::CallContext& context) {
    if (backend_.access.is_guarded()) {
        context.caller = backend_.access.authenticator().try_log_in(arrival_of(request));
    }
    return !backend_.access.is_guarded() || context.caller != nullptr;
}

async::Task<Status> RestService::admit(const Route* route,
                                       const http::Request* request,
                                       kv::CallContext* context) {
    if (!try_log_in(*request, *context)) {
        KVSTORE_CO_TRY(context->caller,
                       co_await backend_.access.authenticator().log_in(arrival_of(*request)));
    }
    if (route->need == Need::kKeys || route->need == Need::kLogin) {
        co_return Status();
    }
    const std::string line = std::string(http::method_name(request->method)) + " " + request->path;
    co_return route->operation != nullptr
        ? admin::admit(backend_.access, *route->operation, *context, line)
        : backend_.access.authorizer().authorize_action(*context, security::Verb::kObserve, line);
}

Reply RestService::start_handler(const Route* route,
                                 http::Request&& request,
                                 kv::CallContext context) {
    return route->operation != nullptr
               ? run_operation(&backend_, route, std::move(request), std::move(context))
               : route->handler(&backend_, std::move(request), std::move(context));
}

Reply RestService::answer_in_session(const Route* route,
                                     http::Request* request,
                                     security::CallerHandle caller,
                                     trace::Context parent) {
    KVSTORE_CO_TRY(kv::CallContext context, backend_.context_of(*request, std::move(caller)));
    const auto name = request->parameter("keyspace");
    if (name && (backend_.access.find_keyspace(*name) == nullptr ||
                 !backend_.access.authorizer().may_know(context, *name))) {
        // Another node may have made it a moment ago. That there is none is told by the answer.
        const auto newest =
            co_await backend_.access.find_newest_keyspace(context, std::string(*name));
        if (!newest.ok() && newest.status().code() != Code::kNotFound) {
            co_return newest.status();
        }
    }
    env::ReadLoan loan(request->account);
    context.loan = &loan;
    context.trace = parent;
    const bool writes = route->is_write;
    // Below this level the header is ignored, as it is by the older members.
    constexpr Level kWritesHaveIds{2};
    if (writes && !request->path.starts_with(kLeasesPrefix) &&
        backend_.access.level() >= kWritesHaveIds) {
        KVSTORE_CO_TRY(context.request, request_id_of(*request));
    }
    http::Response response =
        response_of(co_await start_handler(route, std::move(*request), context));
    if (writes && response.status < 300) {
        writes_.add();
    }
    put_session(response, *context.session);
    co_return response;
}

http::Response RestService::refuse(unsigned status, std::string_view why) {
    meter_.count();
    meter_.count_fault(fault_of_status(status));
    return problem(status, http::reason_phrase(status), why);
}

}  // namespace kvstore::rest
