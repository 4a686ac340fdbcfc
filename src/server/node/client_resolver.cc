#include "server/node/client_resolver.h"

#include <optional>
#include <string>
#include <utility>

#include "base/text/ascii.h"
#include "security/proxied_connection.h"
#include "security/proxy/forwarded.h"

namespace kvstore::server {
namespace {

// A proxy may add a line of its own after the client's.
std::optional<std::string> join_header_lines(const http::Headers& headers, std::string_view name) {
    std::optional<std::string> joined;
    for (const auto& [each, value] : headers) {
        if (equals_ignoring_case(each, name)) {
            joined = joined ? *std::move(joined) + "," + value : value;
        }
    }
    return joined;
}

class ForwardedClientResolver final : public http::ClientResolver {
public:
    explicit ForwardedClientResolver(const config::Config& config)
        : trusted_(security::AddressRanges::parse(config.trusted_proxies).value()),
          takes_spiffe_ids_(config.security.takes_spiffe_ids) {}

    [[nodiscard]] env::ClientAddress resolve(const env::Connection& connection,
                                             const http::Headers& headers) const override {
        env::ClientAddress client = security::client_of(connection);
        env::ClientFacts facts = client.facts != nullptr ? *client.facts : env::ClientFacts();
        // After a PROXY header, the HTTP headers are the client's. If that header had no address,
        // `client.host` is the proxy's, and the HTTP headers must still not be trusted.
        if (facts.proxy_host == client.host || !trusted_.contains(client.host)) {
            return client;
        }
        const auto addresses = join_header_lines(headers, "x-forwarded-for");
        const auto certificates = join_header_lines(headers, "x-forwarded-client-cert");
        if (!addresses && !certificates) {
            return client;
        }
        if (facts.proxy_host.empty()) {
            facts.proxy_host = client.host;
        }
        if (const auto found = security::find_forwarded_address(addresses.value_or(""), trusted_)) {
            client.address() = {.host = found->to_string()};
        }
        // A sidecar that passes TLS through has a trusted address, but the headers are its client's.
        const bool is_proxy_proven =
            connection.tls() == nullptr || !connection.tls()->fingerprint.empty();
        if (certificates && takes_spiffe_ids_ && is_proxy_proven) {
            facts.spiffe_id = security::find_forwarded_spiffe_id(*certificates);
            facts.is_identity_forwarded = true;
        }
        client.facts = std::make_shared<const env::ClientFacts>(std::move(facts));
        return client;
    }

private:
    const security::AddressRanges trusted_;
    const bool takes_spiffe_ids_;
};

}  // namespace

std::shared_ptr<const http::ClientResolver> make_client_resolver(const config::Config& config) {
    if (config.trusted_proxies.empty() && !config.security.takes_spiffe_ids) {
        return nullptr;
    }
    return std::make_shared<const ForwardedClientResolver>(config);
}

}  // namespace kvstore::server
