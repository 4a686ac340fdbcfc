// HTTP requests to a webhook or to another site.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "env/worker.h"
#include "feeds/base/shared.h"
#include "http/client.h"
#include "http/outbound_network.h"
#include "http/url.h"

namespace kvstore::feeds {

// Errors: kInvalidArgument, which names `field`: the URL or the certificates are malformed, or a
//         secret would cross the network without TLS.
Result<http::Url> check_destination(const Destination& destination, std::string_view field);

// A link's `url` may name several nodes, with commas between.
[[nodiscard]] std::vector<Destination> nodes_of(const Destination& site);

// Whether `allowed`, a list of HOST, HOST:PORT or *.DOMAIN with commas between, names the server.
[[nodiscard]] bool is_allowed_host(std::string_view allowed, const env::Address& server);

// Connections to one server, which are kept for further requests. It follows no redirect.
//
// Lifetime  Ends after its calls, and before `stop`, which cancels them.
class Outbound {
public:
    // Errors: kInvalidArgument.
    static async::Task<Result<std::unique_ptr<Outbound>>> open(Shared* shared,
                                                               Destination destination,
                                                               http::ClientOptions options,
                                                               env::Worker* stop);
    Outbound(env::Env& env,
             http::Url url,
             std::optional<http::Proxy> proxy,
             http::ClientTls tls,
             http::ClientOptions options,
             env::Worker& stop);

    [[nodiscard]] const http::Url& url() const { return url_; }
    // Calls may overlap. Errors: those of http::Client::request().
    async::Task<Result<http::Response>> request(http::ClientRequest request, Duration timeout);
    // Starts the one stream of this object, which stream() then reads.
    async::Task<Result<http::Response>> open_stream(http::ClientRequest request, Duration timeout);
    [[nodiscard]] http::Client& stream() { return *stream_; }

private:
    http::Client* add_client();

    http::OutboundNetwork network_;
    const http::Url url_;
    const http::ClientOptions options_;
    env::Worker& stop_;
    std::vector<std::unique_ptr<http::Client>> clients_;
    std::vector<http::Client*> idle_;
    http::Client* stream_ = nullptr;
    env::Worker::StopListener listener_;
};

}  // namespace kvstore::feeds
