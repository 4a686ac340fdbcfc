#include "feeds/base/outbound.h"

#include <algorithm>

#include "base/text/ascii.h"
#include "crypto/certificate.h"

namespace kvstore::feeds {

Result<http::Url> check_destination(const Destination& destination, std::string_view field) {
    const auto refuse = [field](const std::string& why) {
        return Status(Code::kInvalidArgument, "'" + std::string(field) + "' " + why);
    };
    constexpr std::size_t kUrlBytesMax = 2048;
    const std::optional<http::Url> url =
        destination.url.size() <= kUrlBytesMax ? http::parse_url(destination.url) : std::nullopt;
    if (!url) {
        return refuse(
            "must begin with https:// or http:// and a host, and have no blank, login or #");
    }
    if (!url->is_private() && !destination.secret.empty()) {
        return refuse("needs https, unless its host is this machine");
    }
    if (destination.secret.size() > kSecretBytesMax ||
        destination.authorities.size() > kAuthoritiesBytesMax) {
        return refuse("accepts a secret of up to 1 KiB, and certificates of up to 64 KiB");
    }
    if (!destination.authorities.empty() && !url->has_tls) {
        return refuse("does not use https, so a CA certificate would have no effect");
    }
    if (!destination.authorities.empty() &&
        !crypto::read_certificates(destination.authorities).ok()) {
        return refuse("comes with a CA file that has no certificate in PEM format");
    }
    return *url;
}

std::vector<Destination> nodes_of(const Destination& site) {
    std::vector<Destination> nodes;
    for (std::size_t first = 0; first <= site.url.size();) {
        const std::size_t comma = std::min(site.url.find(',', first), site.url.size());
        nodes.emplace_back(site).url =
            http::trim_blanks(std::string_view(site.url).substr(first, comma - first));
        first = comma + 1;
    }
    return nodes;
}

bool is_allowed_host(std::string_view allowed, const env::Address& server) {
    const std::string host = lower_case(server.host);
    const std::string with_port = lower_case(server.to_string());
    while (!allowed.empty()) {
        const std::string entry = lower_case(http::trim_blanks(take_until(allowed, ',')));
        const auto names = [&entry](std::string_view name) {
            return entry.starts_with("*.") ? name.ends_with(entry.substr(1)) : name == entry;
        };
        if (names(host) || names(with_port) || entry == "[" + host + "]") {
            return true;
        }
    }
    return false;
}

async::Task<Result<std::unique_ptr<Outbound>>> Outbound::open(Shared* shared,
                                                              Destination destination,
                                                              http::ClientOptions options,
                                                              env::Worker* stop) {
    KVSTORE_CO_TRY(const http::Url url, check_destination(destination, "url"));
    std::optional<http::Proxy> proxy;
    Result<http::ClientTls> tls = http::ClientTls();
    if (url.has_tls) {
        if (!url.address.is_loopback()) {
            KVSTORE_CO_TRY(proxy,
                           http::find_https_proxy(url.address, shared->settings.find_variable));
        }
        const auto load = [&] {
            tls = http::load_client_tls(url, destination.authorities);
        };
        co_await shared->outer_env.disk.run_blocking(load);
    }
    KVSTORE_CO_TRY_OK(tls.status());
    options.connect_timeout = std::chrono::seconds(5);  // a stop has to wait for it
    co_return std::make_unique<Outbound>(
        shared->outer_env, url, std::move(proxy), *std::move(tls), std::move(options), *stop);
}

Outbound::Outbound(env::Env& env,
                   http::Url url,
                   std::optional<http::Proxy> proxy,
                   http::ClientTls tls,
                   http::ClientOptions options,
                   env::Worker& stop)
    : network_(env, std::move(proxy), std::move(tls)),
      url_(std::move(url)),
      options_(std::move(options)),
      stop_(stop),
      listener_(stop, [this] {
          for (const auto& client : clients_) {
              client->cancel();
          }
      }) {}

http::Client* Outbound::add_client() {
    clients_.push_back(std::make_unique<http::Client>(network_.env(), url_.address, options_));
    if (stop_.is_stopping()) {
        clients_.back()->cancel();
    }
    return clients_.back().get();
}

async::Task<Result<http::Response>> Outbound::request(http::ClientRequest request,
                                                      Duration timeout) {
    if (idle_.empty()) {
        idle_.push_back(add_client());
    }
    http::Client* const client = idle_.back();
    idle_.pop_back();
    request.headers.emplace_back("Host", url_.authority());
    const auto deadline = async::Deadline::after(network_.env().clock.now(), timeout);
    Result<http::Response> response = co_await client->request(std::move(request), deadline);
    idle_.push_back(client);
    co_return response;
}

async::Task<Result<http::Response>> Outbound::open_stream(http::ClientRequest request,
                                                          Duration timeout) {
    KVSTORE_ASSERT(stream_ == nullptr);
    stream_ = add_client();
    request.headers.emplace_back("Host", url_.authority());
    return stream_->open_stream(std::move(request),
                                async::Deadline::after(network_.env().clock.now(), timeout));
}

}  // namespace kvstore::feeds
