// Keeps web pages from using a node that their visitors reach and they should not.
//
// A browser sends requests for every page that it shows, also to nodes that only its own machine or
// network reaches. Two headers that a page cannot forge tell such requests from those of programs:
//
//     Origin    where the page came from. It must be the name or address that the request goes to,
//               a name of this node, or the machine on which the browser runs: what serves pages
//               there can reach the node without one. If the request has a login that browsers add
//               by themselves (Basic, a client certificate), the page could act as that user. Then
//               it must have the host and the port that the request goes to.
//     Host      the name that the client called. A page whose own name is made to lead to this
//               machine (DNS rebinding) is of one origin with the node, and may read all answers.
//               So a request that comes over loopback must name an address, `localhost`, or a name
//               of this node. Elsewhere any name that leads here is a good one. So is any name over
//               TLS, where the browser has checked it against the node's certificate.
//               A forwarded address changes nothing, since such a page can send X-Forwarded-For.
//
// A program that is no browser sends no Origin, and passes.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "base/status.h"
#include "http/message.h"

namespace kvstore::rest {

using HostNames = std::set<std::string, std::less<>>;

// Names out of "kv.example.com, https://app.example.com:3000"; of an origin its name is taken. `*`:
// any. `null`: pages that have no origin, as files have none. Errors: kInvalidArgument.
Result<HostNames> parse_host_names(std::string_view text);

// Runs on   One core.
class PageGuard {
public:
    // `own`: by which this node is known. `allowed`: which may be used besides; only pages of these
    // may read answers. Names are in small letters.
    explicit PageGuard(HostNames own = {}, HostNames allowed = {});

    // Errors: kPermissionDenied, with the setting that allows it.
    [[nodiscard]] Status check(const http::Request& request) const;
    // Whether check() passes, and no page is to be told anything. Cheap.
    [[nodiscard]] bool passes_at_once(const http::Request& request) const {
        return !request.header("Origin") && is_called_rightly(request);
    }

    // Headers that let the page that asked read the answer, where it may (the CORS protocol).
    [[nodiscard]] http::Headers for_page(const http::Request& request) const;

private:
    [[nodiscard]] bool is_called_rightly(const http::Request& request) const;
    [[nodiscard]] bool is_foreign(std::string_view origin, const http::Request& request) const;
    [[nodiscard]] bool is_allowed(std::string_view name) const;

    HostNames own_;
    HostNames allowed_;
};

}  // namespace kvstore::rest
