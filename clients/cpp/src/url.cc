#include "url.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cmath>
#include <map>

#include <arpa/inet.h>

#include "fault.h"
#include "text.h"

namespace kvstore {
namespace detail {
namespace {

using Parameters = std::map<std::string_view, std::string>;

// Returns: the 4 or 16 bytes of an IP address; nothing for other text.
std::string address_bytes(const std::string& host) {
    const bool is_v6 = host.contains(':');
    std::string bytes(is_v6 ? 16 : 4, '\0');
    return ::inet_pton(is_v6 ? AF_INET6 : AF_INET, host.c_str(), bytes.data()) == 1 ? bytes : "";
}

bool is_in_network(const std::string& host, std::string_view network) {
    const auto bits = parse_number<std::size_t>(cut(network, '/').value_or(""));
    const std::string ours = address_bytes(host);
    const std::string theirs = address_bytes(std::string(network));
    if (!bits || ours.empty() || ours.size() != theirs.size() || *bits > ours.size() * 8) {
        return false;
    }
    const std::size_t whole = *bits / 8;
    return ours.compare(0, whole, theirs, 0, whole) == 0 &&
           static_cast<unsigned char>(ours[whole] ^ theirs[whole]) >> (8 - *bits % 8) == 0;
}

std::string first_variable(std::initializer_list<const char*> names) {
    const auto* found =
        std::ranges::find_if(names, [](const char* name) { return !variable(name).empty(); });
    return found != names.end() ? variable(*found) : "";
}

Result<std::string> decode_part(std::string_view part) {
    auto decoded = percent_decoded(part);
    if (!decoded || decoded->contains('\0')) {
        return invalid("the URL has an invalid escape; write a percent sign as %25");
    }
    return *std::move(decoded);
}

Result<Milliseconds> parse_timeout(std::string_view text) {
    for (const auto& [unit, ms] :
         {std::pair<std::string_view, double>("ms", 1), {"s", 1e3}, {"m", 6e4}}) {
        const auto number = parse_number<double>(text.substr(0, text.size() - unit.size()),
                                                 std::chars_format::fixed);
        if (text.ends_with(unit) && number && *number > 0 && *number < 1e9) {
            return Milliseconds(static_cast<std::int64_t>(std::ceil(*number * ms)));
        }
    }
    return invalid("the URL's timeout must be a positive number with ms, s or m, such as 5s");
}

Result<Parameters> parse_parameters(std::string_view query) {
    Parameters given;
    Parameters defaults{{"tls", "off"},
                        {"cert", ""},
                        {"key", ""},
                        {"timeout", "5s"},
                        {"discover", "on"},
                        {"join", "on"},
                        {"zone", ""}};
    for (std::string_view name : split(query, '&')) {
        const auto value = decode_part(cut(name, '=').value_or(""));
        KVSTORE_CHECK(value);
        const std::string subject = "the URL's parameter '" + std::string(name) + "' ";
        if (!defaults.contains(name)) {
            return invalid(subject +
                           "is unknown; use tls, cert, key, timeout, discover, join or zone");
        }
        if (value->empty() || !given.emplace(name, *value).second) {
            return invalid(subject + "must have exactly one value");
        }
        if ((name == "discover" || name == "join") && *value != "on" && *value != "off") {
            return invalid(subject + "must be on or off");
        }
    }
    given.merge(defaults);
    return given;
}

Status apply_query(std::string_view query, Options& options) {
    const auto given = parse_parameters(query);
    KVSTORE_CHECK(given);
    const auto timeout = parse_timeout(given->at("timeout"));
    KVSTORE_CHECK(timeout);
    options.timeout = *timeout;
    options.discover = given->at("discover") == "on";
    options.zone = given->at("zone");
    const std::string& ca = given->at("tls");
    const Tls tls{.ca = ca == "on" ? "" : ca, .cert = given->at("cert"), .key = given->at("key")};
    if (tls.cert.empty() != tls.key.empty() || (ca == "off" && !tls.cert.empty())) {
        return invalid("a client certificate needs cert, key and tls in the URL");
    }
    if (ca != "off") {
        options.tls = tls;
    }
    return {};
}

}  // namespace

Result<Endpoint> Endpoint::parse(std::string_view text, std::uint16_t default_port) {
    const bool has_brackets = text.starts_with('[');
    std::optional<std::string_view> port_text;
    bool is_good = true;
    if (has_brackets) {
        text.remove_prefix(1);
        std::string_view rest = cut(text, ']').value_or("unclosed");
        port_text = cut(rest, ':');
        is_good = rest.empty() && address_bytes(std::string(text)).size() == 16;
    } else {
        port_text = cut(text, ':');
    }
    const auto fits = [](unsigned char letter) {
        return std::isalnum(letter) != 0 || letter == '.' || letter == '-' || letter == '_' ||
               letter == ':';
    };
    if (!is_good || text.empty() || !std::ranges::all_of(text, fits)) {
        return invalid("an endpoint has no valid host; write host:9090 or [::1]:9090");
    }
    const std::uint16_t port =
        port_text ? parse_number<std::uint16_t>(*port_text).value_or(0) : default_port;
    if (port == 0) {
        return invalid("the port of '" + std::string(text) +
                       "' must be from 1 to 65535, as in host:9090");
    }
    return Endpoint{.host = std::string(text), .port = port};
}

std::string Endpoint::text() const {
    return (host.contains(':') ? '[' + host + ']' : host) + ':' + std::to_string(port);
}

bool Endpoint::is_loopback() const {
    return host == "localhost" || host.ends_with(".localhost") ||
           is_in_network(host, "127.0.0.0/8") || is_in_network(host, "::1/128");
}

std::optional<Proxy> Proxy::parse(std::string_view url, std::string_view exceptions) {
    constexpr std::string_view kScheme = "http://";
    url.remove_prefix(url.starts_with(kScheme) ? kScheme.size() : 0);
    cut(url, '/');
    const auto behind_login = cut(url, '@');
    const auto endpoint = Endpoint::parse(behind_login.value_or(url), 80);
    if (!endpoint.ok()) {
        return std::nullopt;
    }
    Proxy proxy{.endpoint = *endpoint,
                .login = behind_login ? percent_decoded(url).value_or("") : ""};
    for (const std::string_view exception : split(exceptions, ',')) {
        std::erase(proxy.exceptions.emplace_back(exception), ' ');
    }
    return proxy;
}

std::optional<Proxy> Proxy::from_environment() {
    return parse(first_variable({"grpc_proxy", "https_proxy", "HTTPS_PROXY", "http_proxy"}),
                 first_variable({"no_grpc_proxy", "no_proxy", "NO_PROXY"}));
}

bool Proxy::serves(const Endpoint& target) const {
    return !target.is_loopback() && std::ranges::none_of(exceptions, [&](const std::string& name) {
        const std::string domain = name.substr(std::min(name.find_first_not_of("*."), name.size()));
        return name == "*" || name == target.text() ||
               ('.' + target.host).ends_with('.' + domain) || is_in_network(target.host, name);
    });
}

std::string Proxy::request_for(const Endpoint& target) const {
    return "CONNECT " + target.text() + " HTTP/1.1\r\nHost: " + target.text() +
           (login.empty() ? "" : "\r\nProxy-Authorization: Basic " + to_base64(login)) + "\r\n\r\n";
}

}  // namespace detail

Result<Options> Options::from_url(std::string_view url) {
    constexpr std::string_view kScheme = "kvstore://";
    if (!url.starts_with(kScheme)) {
        return detail::invalid("a URL begins with kvstore://, as in kvstore://localhost:9090");
    }
    url.remove_prefix(kScheme.size());
    // A password may hold any of the marks that divide a URL, so this comes first.
    if (const std::size_t at = url.rfind('@'); at != std::string_view::npos && url.find(':') < at) {
        return detail::invalid(
            "no password is allowed in a URL; use the option or KVSTORE_PASSWORD, and escape other "
            "@ as "
            "%40");
    }
    const std::string_view query = detail::cut(url, '?').value_or("");
    const auto keyspace = detail::decode_part(detail::cut(url, '/').value_or(""));
    KVSTORE_CHECK(keyspace);
    const auto behind_user = detail::cut(url, '@');
    const auto user = detail::decode_part(behind_user ? url : "");
    KVSTORE_CHECK(user);
    Options options{.endpoints = {}, .keyspace = *keyspace, .user = *user};
    for (const std::string_view host : detail::split(behind_user.value_or(url), ',')) {
        const auto endpoint = detail::Endpoint::parse(host);
        KVSTORE_CHECK(endpoint);
        options.endpoints.push_back(endpoint->text());
    }
    if (options.endpoints.empty()) {
        return detail::invalid("the URL names no host; write kvstore://localhost:9090");
    }
    KVSTORE_CHECK(detail::apply_query(query, options));
    return options;
}

}  // namespace kvstore
