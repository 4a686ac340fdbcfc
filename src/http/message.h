// HTTP requests and answers as plain values.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/time.h"
#include "env/client_address.h"
#include "env/client_budget.h"
#include "env/network.h"

namespace boost::json {
class object;  // NOLINT(readability-identifier-naming): Boost's name
}  // namespace boost::json

namespace kvstore::http {

class Feed;

enum class Method : std::uint8_t { kGet, kHead, kPut, kPost, kDelete, kPatch, kOptions, kOther };

[[nodiscard]] std::string_view method_name(Method method);

using Headers = std::vector<std::pair<std::string, std::string>>;

// The first header of this name, compared without regard to case; nullopt when there is none.
[[nodiscard]] std::optional<std::string_view> find_header(const Headers& headers,
                                                          std::string_view name);

// Without blanks and tabs at both ends.
[[nodiscard]] std::string_view trim_blanks(std::string_view text);
// Whether a Content-Type, or one range of an Accept, is `type`, with whatever parameters.
[[nodiscard]] bool is_media_type(std::string_view header, std::string_view type);

// The connection or stream that waits for the response to a request.
class Requester {
public:
    // False once the client has gone or the server stops.
    [[nodiscard]] virtual bool is_waiting() const = 0;

protected:
    ~Requester() = default;
};

struct Request {
    Method method = Method::kGet;
    std::string path;  // percent-encoded as it came, without the query
    std::vector<std::pair<std::string, std::string>> query;  // decoded
    Headers headers;
    Bytes body;
    env::ClientAddress peer;
    std::shared_ptr<const env::TlsPeer> tls{};  // null: the connection is plain
    // The connection's share of the memory, valid until the request is answered. Null: no bound.
    env::ClientAccount* account = nullptr;
    const Requester* requester = nullptr;  // valid as long as `account`
    // The feed of its answer will be sent as the messages of a WebSocket.
    bool is_websocket = false;
    // Caches the body, once the service has parsed it as a JSON object.
    mutable std::shared_ptr<boost::json::object> json{};
    // Filled by the service, and sent if a gRPC call ends with OK after a reply.
    mutable Headers trailers{};

    [[nodiscard]] std::optional<std::string_view> header(std::string_view name) const {
        return find_header(headers, name);
    }
    // Sets `peer` and `tls`.
    void note_origin(const env::Connection& connection) {
        peer.address() = connection.peer();
        if (const env::TlsPeer* const other = connection.tls()) {
            tls = std::make_shared<const env::TlsPeer>(*other);
        }
    }
    // The first query parameter of this name.
    [[nodiscard]] std::optional<std::string_view> parameter(std::string_view name) const;
    // Asks for memory to parse the body or to build the answer.
    // Errors: those of env::ClientAccount::make_room().
    [[nodiscard]] Status make_room(std::size_t bytes) const {
        return account != nullptr ? account->make_room(bytes) : Status();
    }
};

struct Response {
    unsigned status = 200;
    std::string content_type{};  // empty: none is sent
    Headers headers{};           // others than Content-Type, Content-Length, Connection
    Bytes body{};
    // Writes the body instead (feed.h). Not in an answer of Service::try_handle(). A connection of
    // HTTP/1.1 ends with it.
    std::shared_ptr<Feed> feed{};
};

[[nodiscard]] std::string_view reason_phrase(unsigned status);

// "a%20b" to "a b"; nullopt when an escape is cut off or not hexadecimal. '+' stays as it is.
[[nodiscard]] std::optional<std::string> percent_decode(std::string_view text);
// Everything but unreserved characters (RFC 3986, 2.3) is escaped.
[[nodiscard]] std::string percent_encode(std::string_view text);

// The target of a request line ("/v1/keys?prefix=a&limit=2", or a whole URL with it) into path and
// query. In the query '+' means a blank. False when an escape of the query is malformed, or the
// target is neither an absolute path nor an http URL.
[[nodiscard]] bool parse_target(std::string_view target, Request& request);

// Reads "Fri, 24 May 2013 00:00:00 GMT".
[[nodiscard]] std::optional<WallTime> parse_http_date(std::string_view text);

}  // namespace kvstore::http
