// The client of the command line: the HTTP API of a cluster, with failover and retries.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <boost/json/object.hpp>

#include "async/sync.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/status.h"
#include "base/time.h"
#include "cli/client/retry_policy.h"
#include "crypto/tls.h"
#include "env/env.h"
#include "http/client.h"

namespace kvstore::cli {

struct ApiOptions {
    std::vector<env::Address> endpoints;
    std::string keyspace = "default";
    std::string consistency{};  // empty: the server's default
    Duration timeout = std::chrono::seconds(10);
    std::string authorization{};     // the header of every request; empty: none
    std::string context{};           // the saved one that is in use; empty: none
    bool has_context_login = false;  // `authorization` is that of the context
    std::string context_ca{};        // the CA that it trusts; empty: none
    // For the env of the client (security::TlsEnv); null: the endpoints are plain.
    std::shared_ptr<const crypto::TlsContext> tls{};
    MonotonicTime read_deadline = MonotonicTime::max();  // see ApiClient::read_timeout()
};

// A target with its query, each part percent-encoded as it is added.
class Target {
public:
    explicit Target(std::string path) : text_(std::move(path)) {}
    Target& add(std::string_view name, std::string_view value);
    [[nodiscard]] const std::string& text() const { return text_; }

private:
    std::string text_;
    bool has_query_ = false;
};

struct PutOptions {
    std::optional<std::uint64_t> ttl_seconds;
    bool only_if_absent = false;
    bool wants_previous = false;
    std::string lease{};  // empty: none
};

struct ScanOptions {
    std::string prefix;
    std::string from;
    std::string to;
    std::string cursor;
    std::uint64_t page_size = 1000;
    bool reverse = false;
    bool keys_only = false;
    bool count_only = false;
};

// A connection to one endpoint at a time. It stays with an endpoint until that fails, and retries
// as retry_policy.h specifies.
//
// Lifetime  No call is in progress when it is moved or destroyed. The env outlives it.
// Runs on   One core; one call at a time. stop(), cancel() and disconnect() at any time.
// Never     Reports effect none after an attempt that may have changed something.
class ApiClient {
public:
    ApiClient(env::Env& env, ApiOptions options);

    // ---- requests ----

    // Returns: a response with a status below 300, or 304.
    // Errors:  the last attempt's: the server's problem+json, or an error of http::Client with the
    //          endpoint. Its effect is unknown if that of any attempt was.
    async::Task<Result<http::Response>> call(http::ClientRequest request, RetryOptions retry = {});
    // As call(), for a JSON object; status 204 gives an empty one.
    // Errors: also kInternal: the response is something else.
    async::Task<Result<boost::json::object>> call_json(http::ClientRequest request,
                                                       RetryOptions retry = {});
    async::Task<Result<boost::json::object>> read(const Target& target,
                                                  RetryMode mode = RetryMode::kBackoff);
    // Sends a write to the keyspace, which is applied at most once. It carries a request ID if
    // the keyspace honors them; otherwise it is not retried after an unknown outcome.
    async::Task<Result<boost::json::object>> write(http::ClientRequest request,
                                                   RetryMode mode = RetryMode::kBackoff);

    void set_read_deadline(MonotonicTime when) { options_.read_deadline = when; }
    // The timeout of a GET that starts now. The read deadline shortens it, but not below 2 seconds.
    [[nodiscard]] Duration read_timeout() const;

    // ---- keys ----

    // Makes all later reads return the keys as they were at `time`.
    void read_at(std::string time) { at_ = std::move(time); }
    // Nullopt: absent.
    async::Task<Result<std::optional<Bytes>>> get(Bytes key, RetryMode mode = RetryMode::kBackoff);
    // The whole record, now or at the `position` of a watch. Nullopt: absent.
    async::Task<Result<std::optional<boost::json::object>>> get_record(
        Bytes key, std::string position = {}, RetryMode mode = RetryMode::kBackoff);
    async::Task<Result<boost::json::object>> put(Bytes key, Bytes value, PutOptions options);
    // Returns: how many keys existed.
    async::Task<Result<std::uint64_t>> remove(std::vector<Bytes> keys);
    // Keeps the key's TTL. Errors: also kWrongType (not an integer) and kOutOfRange.
    async::Task<Result<std::int64_t>> increment(Bytes key, std::int64_t by);
    async::Task<Result<boost::json::object>> scan_page(ScanOptions options);

    [[nodiscard]] http::ClientRequest put_request(ByteView key,
                                                  Bytes value,
                                                  const PutOptions& options) const;
    // A POST of `body` to `path` in the keyspace.
    [[nodiscard]] http::ClientRequest post_request(std::string path,
                                                   const boost::json::object& body) const;
    [[nodiscard]] Target target(std::string path) const;

    // ---- streams, whose owner runs the attempts ----

    // Makes one attempt. Returns: the head of a response with status 200.
    async::Task<Result<http::Response>> open_stream(http::ClientRequest request,
                                                    async::Deadline deadline);
    // Requires: open_stream() succeeded. Errors: also kUnavailable: the stream has ended.
    async::Task<Result<Bytes>> read_stream(async::Deadline deadline);
    // Records a failed attempt, moves to the next endpoint, and waits as `attempts` requires.
    // Errors: the request's final error, if there is to be no further attempt.
    async::Task<Status> fail_over(Attempts* attempts, Status why);

    // ---- the connection ----

    // Moves to the first endpoint that responds, unless it is connected already. A node that hangs
    // still accepts connections, and a request sent to it would use up the timeout.
    async::Task<void> find_live_endpoint();
    // Drops the connection. The next request goes to `options().endpoints[endpoint]`.
    void move_to(std::size_t endpoint);
    // Makes the attempt in progress, or else the next one, fail with kUnavailable.
    void disconnect();
    // Suspends: until `when`, or until stop().
    async::Task<void> pause_until(MonotonicTime when);
    // Lets the attempt in progress finish, and prevents all further ones.
    void stop();
    // As stop(), but also aborts the attempt in progress.
    void cancel();

    [[nodiscard]] bool is_stopped() const { return is_stopped_; }
    [[nodiscard]] bool is_connected() const { return http_ != nullptr && http_->is_connected(); }
    [[nodiscard]] std::size_t endpoint() const { return endpoint_; }
    // When the last attempt began, as Clock::boot_now() counts.
    [[nodiscard]] MonotonicTime sent_at() const { return sent_at_; }
    // Whether any write of this client has had an attempt whose outcome is unknown.
    [[nodiscard]] bool has_lost_response() const { return has_lost_response_; }
    [[nodiscard]] env::Env& env() const { return env_; }
    [[nodiscard]] const ApiOptions& options() const { return options_; }

private:
    enum class Body : std::uint8_t { kWhole, kStream };

    http::Client& connection(RetryMode mode);
    async::Task<Result<http::Response>> attempt(http::ClientRequest request,
                                                async::Deadline deadline,
                                                RetryMode mode,
                                                Body body);
    // Sets `has_request_ids_` if it finds out. Errors: only those that a write would get too.
    async::Task<Status> probe_request_ids(RetryMode mode);
    [[nodiscard]] Target key_target(ByteView key) const;

    env::Env& env_;
    ApiOptions options_;
    std::string at_;  // empty: now
    std::size_t endpoint_ = 0;
    std::unique_ptr<http::Client> http_;  // to `endpoint_`; null until it is needed
    async::Event* pause_ = nullptr;       // during pause_until()
    MonotonicTime sent_at_;
    std::optional<bool> has_request_ids_;
    bool has_reached_server_ = false;  // some endpoint has responded, so the addresses are right
    bool has_lost_response_ = false;
    bool is_stopped_ = false;
};

// Errors: kTooLarge, for a `what` ("key", "value") above the limit.
Status check_size(std::string_view what, std::size_t size, std::size_t size_max);

// Nullopt: `text` is not a JSON object.
[[nodiscard]] std::optional<boost::json::object> parse_object(std::string_view text);
// The bytes of member `name` or `name`_base64; nullopt when there is neither.
[[nodiscard]] std::optional<Bytes> bytes_of(const boost::json::object& from, std::string_view name);
// 0 when it is not a number.
[[nodiscard]] std::int64_t number_of(const boost::json::object& from, std::string_view name);

// The objects in the array `name`; they are views of `from`.
[[nodiscard]] std::vector<const boost::json::object*> items_of(const boost::json::object& from,
                                                               std::string_view name);
// False when it is not true.
[[nodiscard]] bool truth_of(const boost::json::object& from, std::string_view name);

// The error that a response other than success stands for.
[[nodiscard]] Status status_of_answer(const http::Response& answer);

// "a:8080,b:8080"; spaces around commas, http:// and https:// are ignored. Errors: kInvalidArgument.
Result<std::vector<env::Address>> parse_endpoints(std::string_view text);
[[nodiscard]] std::string endpoints_text(const std::vector<env::Address>& endpoints);

}  // namespace kvstore::cli
