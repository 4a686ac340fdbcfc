#include "http/proxy_network.h"

#include <algorithm>

#include "async/sync.h"
#include "base/parse.h"
#include "base/text/ascii.h"
#include "env/duplex_handler.h"
#include "env/timer.h"
#include "http/message.h"

namespace kvstore::http {
namespace {

constexpr std::size_t kProxyAnswerBytesMax = 16U << 10U;

// Shared by connect() and the connection's handler, since either may end first.
struct Tunnel {
    explicit Tunnel(async::Scheduler& scheduler) : answer(scheduler) {}

    void settle(Status outcome) {
        if (!answer.is_set()) {
            answer.set(std::move(outcome));
        }
    }

    async::OneShot<Status> answer;
    std::unique_ptr<env::ConnectionHandler> user;  // null until the tunnel stands
    bool has_ended = false;
};

Status judge_proxy_answer(ByteView head) {
    const bool is_http = head.starts_with("HTTP/1.") && head.size() >= 12;
    const auto status = is_http ? parse_uint64(head.substr(9, 3)) : std::nullopt;
    if (!status) {
        return {Code::kUnavailable, "its response is not HTTP"};
    }
    if (*status / 100 == 2) {
        return {};
    }
    return {*status == 403 || *status == 407 ? Code::kPermissionDenied : Code::kUnavailable,
            "it returned " + std::to_string(*status) + "; check HTTPS_PROXY and NO_PROXY"};
}

class TunnelEnd final : public env::DuplexHandler {
public:
    explicit TunnelEnd(std::shared_ptr<Tunnel> tunnel) : tunnel_(std::move(tunnel)) {}

    void on_input(env::Connection& connection) override {
        if (tunnel_->user != nullptr) {
            tunnel_->user->on_input(connection);
            return;
        }
        const ByteView input = connection.input();
        if (const std::size_t end = input.find("\r\n\r\n"); end != ByteView::npos) {
            tunnel_->settle(judge_proxy_answer(input.substr(0, end)));
            connection.consume(end + 4);
        } else if (input.size() > kProxyAnswerBytesMax) {
            tunnel_->settle({Code::kUnavailable, "its response is too long"});
        }
    }

    void on_output_drained(env::Connection& connection) override {
        if (tunnel_->user != nullptr) {
            tunnel_->user->on_output_drained(connection);
        }
    }

    void on_input_end(env::Connection& connection) override {
        if (tunnel_->user != nullptr) {
            tunnel_->user->on_input_end(connection);
        } else {
            connection.close(env::Connection::CloseMode::kNow);
        }
    }

    void on_closed(env::Connection& connection, const Status& reason) override {
        tunnel_->has_ended = true;
        tunnel_->settle(Status());
        if (tunnel_->user != nullptr) {
            tunnel_->user->on_closed(connection, reason);
        }
    }

private:
    std::shared_ptr<Tunnel> tunnel_;
};

std::optional<std::uint64_t> parse_ipv4_number(std::string_view text) {
    std::uint64_t number = 0;
    for (int i = 0; i < 4; ++i) {
        const std::string_view part = i < 3 ? text.substr(0, text.find('.')) : text;
        const auto byte = parse_uint64(part);
        if (!byte || *byte > 255) {
            return std::nullopt;
        }
        number = (number << 8U) | *byte;
        text.remove_prefix(std::min(text.size(), part.size() + 1));
    }
    return number;
}

bool is_named_by_entry(const env::Address& address, std::string_view entry) {
    if (entry == "*" || entry == address.host) {
        return true;
    }
    if (const std::size_t slash = entry.find('/'); slash != std::string_view::npos) {
        const auto host = parse_ipv4_number(address.host);
        const auto range = parse_ipv4_number(entry.substr(0, slash));
        const auto bits = parse_uint64(entry.substr(slash + 1));
        return host && range && bits && *bits <= 32 && ((*host ^ *range) >> (32 - *bits)) == 0;
    }
    entry.remove_prefix(std::min(entry.size(), entry.find_first_not_of("*.")));
    const auto named = parse_authority(entry, address.port);
    return named && named->port == address.port &&
           ("." + address.host).ends_with("." + named->host);
}

}  // namespace

std::optional<env::Address> parse_authority(std::string_view text, std::uint16_t usual_port) {
    std::string whole(text.substr(0, text.size() - (text.ends_with('/') ? 1 : 0)));
    std::ranges::transform(whole, whole.begin(), to_lower);
    if (whole.ends_with(']') || !whole.contains(':')) {
        whole += ":" + std::to_string(usual_port);
    }
    const auto address = env::Address::parse(whole);
    if (!address.ok() || address->host.empty() || address->port == 0 ||
        whole.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.:[]") !=
            std::string::npos) {
        return std::nullopt;
    }
    return *address;
}

Result<Proxy> parse_proxy(std::string_view url) {
    constexpr std::string_view kScheme = "http://";
    url.remove_prefix(url.starts_with(kScheme) ? kScheme.size() : 0);
    const std::size_t at = url.rfind('@');
    const auto login = percent_decode(url.substr(0, at == std::string_view::npos ? 0 : at));
    const auto address = parse_authority(url.substr(at + 1), 80);
    if (!login || !address || url.contains("://")) {
        return Status(Code::kInvalidArgument,
                      "set HTTPS_PROXY to http://[USER:PASSWORD@]HOST:PORT");
    }
    return Proxy{.address = *address,
                 .authorization = login->empty() ? "" : "Basic " + base64_encode(*login)};
}

bool is_reached_directly(const env::Address& address, std::string_view no_proxy) {
    while (!no_proxy.empty()) {
        const std::string_view entry = no_proxy.substr(0, no_proxy.find_first_of(", "));
        if (is_named_by_entry(address, entry)) {
            return true;
        }
        no_proxy.remove_prefix(std::min(no_proxy.size(), entry.size() + 1));
    }
    return false;
}

async::Task<Result<env::Connection*>> ProxyNetwork::connect(
    env::Address address,
    std::unique_ptr<env::ConnectionHandler> handler,
    async::Deadline deadline) {
    if (!proxy_) {
        co_return co_await inner_.network.connect(std::move(address), std::move(handler), deadline);
    }
    const std::string shown = "the proxy " + proxy_->address.to_string();
    const auto tunnel = std::make_shared<Tunnel>(inner_.scheduler);
    auto end = std::make_unique<TunnelEnd>(tunnel);
    const auto connected =
        co_await inner_.network.connect(proxy_->address, std::move(end), deadline);
    if (!connected.ok()) {
        co_return connected.status().with_context(shown);
    }
    env::Connection* const connection = *connected;
    if (!tunnel->has_ended) {
        Bytes& request = connection->output();
        request += "CONNECT " + address.to_string() + " HTTP/1.1\r\nHost: " + address.to_string();
        if (!proxy_->authorization.empty()) {
            request += "\r\nProxy-Authorization: " + proxy_->authorization;
        }
        request += "\r\n\r\n";
        connection->flush_later();
    }
    env::Timer timer(inner_.clock);
    if (deadline.at != MonotonicTime::max()) {
        timer.start(deadline.at,
                    [tunnel] { tunnel->settle({Code::kDeadlineExceeded, "no response in time"}); });
    }
    const Status answered = co_await tunnel->answer;
    if (!answered.ok()) {
        if (!tunnel->has_ended) {
            connection->close(env::Connection::CloseMode::kNow);
        }
        co_return answered.with_context(shown);
    }
    if (tunnel->has_ended) {
        co_return Status(Code::kUnavailable, shown + " closed the connection");
    }
    tunnel->user = std::move(handler);
    co_return connection;
}

Result<std::optional<Proxy>> find_https_proxy(const env::Address& server,
                                              FindVariable find_variable) {
    const auto read = [find_variable](const char* name) {
        const char* const value = find_variable != nullptr ? find_variable(name) : nullptr;
        std::string text = value != nullptr ? value : "";
        text.erase(0, text.find_first_not_of(" \t\r\n"));
        return text.erase(text.find_last_not_of(" \t\r\n") + 1);
    };
    const auto either = [&read](const char* first, const char* second) {
        const std::string text = read(first);
        return text.empty() ? read(second) : text;
    };
    const std::string url = either("https_proxy", "HTTPS_PROXY");
    if (url.empty() || is_reached_directly(server, either("no_proxy", "NO_PROXY"))) {
        return std::optional<Proxy>();
    }
    KVSTORE_TRY(Proxy proxy, parse_proxy(url));
    return std::optional(std::move(proxy));
}

}  // namespace kvstore::http
