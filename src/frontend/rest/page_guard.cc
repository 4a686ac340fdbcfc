#include "frontend/rest/page_guard.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text/ascii.h"

namespace kvstore::rest {
namespace {

constexpr std::string_view kAny = "*";

// "https://KV.example.com.:8443" and "kv.example.com:80" to "kv.example.com"; "[::1]:80" to
// "[::1]".
std::string name_of(std::string_view origin_or_host) {
    std::string_view text = origin_or_host;
    const std::size_t scheme = text.find("://");
    text.remove_prefix(scheme == std::string_view::npos ? 0 : scheme + 3);
    const std::size_t end_of_v6 = text.starts_with('[') ? text.find(']') : std::string_view::npos;
    if (end_of_v6 != std::string_view::npos) {
        text = text.substr(0, end_of_v6 + 1);
    } else {
        text = text.substr(0, text.find(':'));
    }
    if (text.ends_with('.')) {
        text.remove_suffix(1);
    }
    return lower_case(text);
}

// No name ends in a number, so browsers take what does for an address.
bool is_address(std::string_view name) {
    return name.starts_with('[') || (!name.empty() && std::ranges::all_of(name, [](char c) {
               return is_digit(c) || c == '.';
           }));
}

// Browsers ask nobody where names under `localhost` lead; by the other two, containers call the
// machine that they run on.
bool is_this_machine(std::string_view name) {
    return name == "localhost" || name.ends_with(".localhost") || name == "host.docker.internal" ||
           name == "host.containers.internal" || name == "[::1]" ||
           (name.starts_with("127.") && is_address(name));
}

// Extensions and programs with a browser inside have schemes of their own, which no page can have.
bool is_of_page(std::string_view origin) {
    return origin == "null" || origin.starts_with("http://") || origin.starts_with("https://");
}

// The port of "https://kv:8443" or "kv:8443"; `usual` if it names none.
std::string_view port_of(std::string_view origin_or_host, std::string_view usual) {
    const std::size_t end = origin_or_host.find_last_not_of("0123456789");
    const bool has_port = end != std::string_view::npos && origin_or_host[end] == ':';
    return has_port ? origin_or_host.substr(end + 1) : usual;
}

// Whether the browser may have added the login by itself, without the page knowing it.
bool has_browser_login(const http::Request& request) {
    const std::string_view login = http::trim_blanks(request.header("Authorization").value_or(""));
    return http::is_media_type(login.substr(0, login.find_first_of(" \t")), "basic") ||
           (request.tls != nullptr && !request.tls->fingerprint.empty()) ||
           (request.peer.facts != nullptr && request.peer.facts->is_identity_forwarded);
}

// Whether `matches` holds for a host that the client called. A proxy that calls this node by another
// name sends the original one. A page cannot: a browser asks first before it sends that header.
template <typename Predicate>
bool calls_any(const http::Request& request, Predicate matches) {
    return std::ranges::any_of(
        std::array{request.header("Host"), request.header("X-Forwarded-Host")},
        [&matches](const auto& host) {
            return host && matches(http::trim_blanks(host->substr(0, host->find(','))));
        });
}

// Whether a page on another port of the called host can cause this request without the browser
// asking first (no CORS preflight). Allowing that name for the node must not allow such a page.
bool is_unasked_neighbour(const std::string& page_name, const http::Request& request) {
    const std::string_view type = request.header("Content-Type").value_or("");
    const bool is_form = request.method == http::Method::kPost &&
                         !http::is_media_type(type, "application/json") &&
                         !http::is_media_type(type, "application/octet-stream");
    return (is_form || request.is_websocket) &&
           calls_any(request, [&](std::string_view host) { return name_of(host) == page_name; });
}

}  // namespace

Result<HostNames> parse_host_names(std::string_view text) {
    HostNames names;
    while (!text.empty()) {
        const std::string_view item = http::trim_blanks(take_until(text, ','));
        const std::string name = name_of(item);
        const bool is_name = std::ranges::all_of(name, [](char c) {
            return is_digit(c) || (c >= 'a' && c <= 'z') || c == '-' || c == '_' || c == '.';
        });
        if (name.empty() || (!is_name && !name.starts_with('[') && name != kAny)) {
            return Status(Code::kInvalidArgument,
                          "'" + std::string(item) +
                              "' is not a valid host: use names such as kv.example.com, comma "
                              "separated, or * for any");
        }
        names.insert(name);
    }
    return names;
}

PageGuard::PageGuard(HostNames own, HostNames allowed)
    : own_(std::move(own)), allowed_(std::move(allowed)) {}

bool PageGuard::is_allowed(std::string_view name) const {
    return allowed_.contains(name) || allowed_.contains(kAny);
}

bool PageGuard::is_called_rightly(const http::Request& request) const {
    const auto host = request.header("Host");
    if (!host || !request.peer.comes_over_loopback() || request.tls != nullptr) {
        return true;
    }
    const std::string name = name_of(*host);
    return name.empty() || is_address(name) || is_this_machine(name) || own_.contains(name) ||
           is_allowed(name);
}

bool PageGuard::is_foreign(std::string_view origin, const http::Request& request) const {
    if (!is_of_page(origin)) {
        return false;
    }
    const std::string name = name_of(origin);
    const bool needs_same_port = has_browser_login(request);
    const bool is_trusted = needs_same_port
                                ? is_allowed(name) && !is_unasked_neighbour(name, request)
                                : is_allowed(name) || is_this_machine(name) || own_.contains(name);
    if (is_trusted) {
        return false;
    }
    const std::string_view usual_port = origin.starts_with("https:") ? "443" : "80";
    const auto is_same = [&](std::string_view host) {
        // A plain request may come from a proxy that ends TLS.
        const std::string_view port = port_of(host, request.tls != nullptr ? "443" : usual_port);
        return name_of(host) == name && (!needs_same_port || port == port_of(origin, usual_port));
    };
    return !calls_any(request, is_same);
}

Status PageGuard::check(const http::Request& request) const {
    if (!is_called_rightly(request)) {
        const std::string name = name_of(*request.header("Host"));
        return {Code::kPermissionDenied,
                "this node is not known as '" + name +
                    "'; if it should be, start it with --http-allowed-hosts " + name};
    }
    const auto origin = request.header("Origin");
    if (origin && is_foreign(*origin, request)) {
        if (is_allowed(name_of(*origin))) {
            return {Code::kPermissionDenied,
                    "a page on another port may not use the browser's login; send the body as "
                    "application/json, or log in with a bearer token"};
        }
        return {Code::kPermissionDenied,
                "pages of " + std::string(*origin) +
                    " may not use this node; if they should, start it with --http-allowed-hosts " +
                    name_of(*origin)};
    }
    return {};
}

http::Headers PageGuard::for_page(const http::Request& request) const {
    const auto origin = request.header("Origin");
    if (!origin || !is_allowed(name_of(*origin))) {
        return {};
    }
    http::Headers headers{{"Access-Control-Allow-Origin", std::string(*origin)},
                          {"Vary", "Origin"}};
    if (!request.header("Access-Control-Request-Method")) {
        headers.emplace_back("Access-Control-Expose-Headers",
                             "ETag, Kvstore-Session, Kvstore-Warning, Retry-After");
        return headers;
    }
    const auto wanted = request.header("Access-Control-Request-Headers");
    headers.emplace_back("Access-Control-Allow-Methods", "GET, HEAD, PUT, POST, DELETE, PATCH");
    headers.emplace_back("Access-Control-Allow-Headers", std::string(wanted.value_or("")));
    headers.emplace_back("Access-Control-Max-Age", "600");
    return headers;
}

}  // namespace kvstore::rest
