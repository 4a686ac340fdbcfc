#include "cli/client/api_client.h"

#include <algorithm>
#include <chrono>

#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "base/assert.h"
#include "base/json_escape.h"
#include "base/parse.h"
#include "base/reason.h"
#include "base/text/ascii.h"
#include "cli/terminal/output.h"
#include "cli/terminal/shown_text.h"
#include "cli/terminal/text_table.h"
#include "env/timer.h"
#include "http/json.h"
#include "mvcc/command.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr std::string_view kRawType = "application/octet-stream";

Code code_of_status(unsigned status) {
    switch (status) {
        case 400:
        case 422: return Code::kInvalidArgument;
        case 401: return Code::kUnauthenticated;
        case 403: return Code::kPermissionDenied;
        case 404: return Code::kNotFound;
        case 409: return Code::kAlreadyExists;
        case 410: return Code::kCompacted;
        case 412: return Code::kConflict;
        case 413: return Code::kTooLarge;
        case 429: return Code::kOverloaded;
        case 405:  // an older node has the path, but not this method
        case 501: return Code::kUnimplemented;
        case 502:
        case 503: return Code::kUnavailable;
        case 504: return Code::kDeadlineExceeded;
        case 507: return Code::kDiskFull;
        default: return Code::kInternal;
    }
}

// A node reports such a key as absent, which would hide the mistake from a script.
Status check_key_size(ByteView key) {
    return check_size("key", key.size(), mvcc::kKeyBytesMax);
}

// A UUID of version 7, whose timestamp lets a shard refuse it once it may have forgotten it.
std::string new_request_id(WallTime now, env::Entropy& entropy) {
    std::string text = hex_number((to_unix_ms(now) << 16U) | 0x7000U | (entropy.next() & 0xfffU));
    text += hex_number((std::uint64_t{1} << 63U) | (entropy.next() >> 2U));
    for (const std::size_t digit : {20U, 16U, 12U, 8U}) {
        text.insert(digit, "-");
    }
    return text;
}

// A batch or transaction has status 200 even if some of its items failed.
Status first_item_error(const json::object& answer) {
    const auto results = items_of(answer, "results");
    for (const json::object* result : results) {
        if (!result->contains("error")) {
            continue;
        }
        const auto name = bytes_of(*result, "error");
        Code code = Code::kInternal;
        for (unsigned number = 1; number <= static_cast<unsigned>(Code::kNoLease); ++number) {
            code = code_name(static_cast<Code>(number)) == name ? static_cast<Code>(number) : code;
        }
        return {code,
                results.size() == 1 ? Effect::kNone : Effect::kUnknown,
                bytes_of(*result, "detail").value_or("the key was not changed")};
    }
    return {};
}

}  // namespace

Target& Target::add(std::string_view name, std::string_view value) {
    text_ += has_query_ ? '&' : '?';
    has_query_ = true;
    text_ += name;
    text_ += '=';
    text_ += http::percent_encode(value);
    return *this;
}

Status check_size(std::string_view what, std::size_t size, std::size_t size_max) {
    if (size <= size_max) {
        return {};
    }
    return {Code::kTooLarge,
            "the " + std::string(what) + " has " + std::to_string(size) + " bytes; the limit is " +
                std::to_string(size_max)};
}

std::optional<json::object> parse_object(std::string_view text) {
    boost::system::error_code error;
    json::value value = json::parse(text, error);
    if (error || !value.is_object()) {
        return std::nullopt;
    }
    return std::move(value.as_object());
}

std::optional<Bytes> bytes_of(const json::object& from, std::string_view name) {
    if (const json::value* value = from.if_contains(name); value != nullptr && value->is_string()) {
        return Bytes(value->as_string());
    }
    const json::value* encoded = from.if_contains(std::string(name) + "_base64");
    if (encoded == nullptr || !encoded->is_string()) {
        return std::nullopt;
    }
    return base64_decode(std::string_view(encoded->as_string()));
}

std::int64_t number_of(const json::object& from, std::string_view name) {
    const json::value* value = from.if_contains(name);
    if (value == nullptr) {
        return 0;
    }
    boost::system::error_code error;
    const auto number = value->to_number<std::int64_t>(error);
    return error ? 0 : number;
}

std::vector<const json::object*> items_of(const json::object& from, std::string_view name) {
    std::vector<const json::object*> objects;
    const json::value* list = from.if_contains(name);
    if (list != nullptr && list->is_array()) {
        for (const json::value& item : list->as_array()) {
            if (item.is_object()) {
                objects.push_back(&item.as_object());
            }
        }
    }
    return objects;
}

bool truth_of(const json::object& from, std::string_view name) {
    const json::value* value = from.if_contains(name);
    return value != nullptr && value->is_bool() && value->as_bool();
}

Status status_of_answer(const http::Response& answer) {
    Code code = code_of_status(answer.status);
    const auto problem = parse_object(answer.body);
    if (!problem) {
        // A response without problem+json may come from a proxy or another program.
        return {code,
                Effect::kUnknown,
                "HTTP status " + std::to_string(answer.status) + " " +
                    std::string(http::reason_phrase(answer.status))};
    }
    const auto title = bytes_of(*problem, "title");
    // Codes that share their status with another.
    for (const Code named : {Code::kCorruption,
                             Code::kConflict,
                             Code::kWrongType,
                             Code::kOutOfRange,
                             Code::kMemoryFull,
                             Code::kNoLease,
                             Code::kReadOnly,
                             Code::kFutureRevision}) {
        if (title == code_name(named)) {
            code = named;
        }
    }
    const Effect effect = bytes_of(*problem, "effect") == "none" ? Effect::kNone : Effect::kUnknown;
    const Status error(code, effect, bytes_of(*problem, "detail").value_or(""));
    for (const auto& [known, reason] : {std::pair("key not found", Reason::kKeyNotFound),
                                        std::pair("keyspace not found", Reason::kKeyspaceNotFound),
                                        std::pair("no such path", Reason::kUnknownRoute)}) {
        if (title == known) {
            return error.with_reason(reason);
        }
    }
    return recover_reason(error);
}

Result<std::vector<env::Address>> parse_endpoints(std::string_view text) {
    std::vector<env::Address> endpoints;
    for (std::string_view part : split_at(text, ',')) {
        while (part.starts_with(' ')) {
            part.remove_prefix(1);
        }
        while (part.ends_with(' ') || part.ends_with('/')) {
            part.remove_suffix(1);
        }
        if (part.starts_with("http://")) {
            part.remove_prefix(7);
        } else if (part.starts_with("https://")) {
            part.remove_prefix(8);
        }
        if (part.empty()) {
            continue;
        }
        KVSTORE_TRY(env::Address address, env::Address::parse(part));
        if (address.host.empty()) {
            address.host = "127.0.0.1";
        }
        endpoints.push_back(std::move(address));
    }
    if (endpoints.empty()) {
        return Status(Code::kInvalidArgument, "no endpoint given; expected HOST:PORT");
    }
    return endpoints;
}

std::string endpoints_text(const std::vector<env::Address>& endpoints) {
    std::string text;
    for (const env::Address& endpoint : endpoints) {
        text += (text.empty() ? "" : ",") + endpoint.to_string();
    }
    return text;
}

ApiClient::ApiClient(env::Env& env, ApiOptions options) : env_(env), options_(std::move(options)) {}

Target ApiClient::target(std::string path) const {
    Target target(std::move(path));
    if (options_.keyspace != "default") {
        target.add("keyspace", options_.keyspace);
    }
    if (!options_.consistency.empty()) {
        target.add("consistency", options_.consistency);
    }
    if (!at_.empty()) {
        target.add("at", at_);
    }
    return target;
}

Target ApiClient::key_target(ByteView key) const {
    return target("/v1/keys/" + http::percent_encode(key));
}

http::ClientRequest ApiClient::post_request(std::string path, const json::object& body) const {
    return {.method = http::Method::kPost,
            .target = target(std::move(path)).text(),
            .headers = {{"Content-Type", "application/json"}},
            .body = json::serialize(body)};
}

// ---- the connection ----

http::Client& ApiClient::connection(RetryMode mode) {
    if (http_ == nullptr) {
        http::ClientOptions options{.authorization = options_.authorization};
        if (mode == RetryMode::kFastFailover) {
            options.connect_timeout = std::chrono::seconds(2);  // cancel() cannot abort connecting
        }
        http_ = std::make_unique<http::Client>(env_, options_.endpoints[endpoint_], options);
    }
    return *http_;
}

void ApiClient::move_to(std::size_t endpoint) {
    KVSTORE_ASSERT(endpoint < options_.endpoints.size());
    endpoint_ = endpoint;
    http_.reset();
}

async::Task<void> ApiClient::find_live_endpoint() {
    const std::size_t count = options_.endpoints.size();
    const Duration limit =
        std::min<Duration>(std::chrono::seconds(1), read_timeout() / (2 * count));
    const http::ClientRequest probe{.target = "/livez"};
    for (std::size_t tried = 0; count > 1 && tried < count && http_ == nullptr && !is_stopped_;
         ++tried) {
        const auto deadline = async::Deadline::after(env_.clock.now(), limit);
        const auto answer = co_await connection(RetryMode::kOneRound).request(probe, deadline);
        if (!answer.ok()) {
            move_to((endpoint_ + 1) % count);
        }
    }
}

async::Task<void> ApiClient::pause_until(MonotonicTime when) {
    KVSTORE_ASSERT(pause_ == nullptr);
    if (!is_stopped_ && when > env_.clock.now()) {
        async::Event is_over(env_.scheduler);
        env::Timer timer(env_.clock);
        timer.start(when, [&is_over] { is_over.set(); });
        pause_ = &is_over;
        co_await is_over;
        pause_ = nullptr;
    }
}

void ApiClient::disconnect() {
    if (http_ != nullptr) {
        http_->cancel();
    }
}

void ApiClient::stop() {
    is_stopped_ = true;
    if (pause_ != nullptr) {
        pause_->set();
    }
}

void ApiClient::cancel() {
    stop();
    disconnect();
}

// ---- requests ----

Duration ApiClient::read_timeout() const {
    constexpr Duration kReadTimeoutMin = std::chrono::seconds(2);
    const Duration left = options_.read_deadline - env_.clock.now();
    return std::min(options_.timeout, std::max(left, kReadTimeoutMin));
}

async::Task<Result<http::Response>> ApiClient::attempt(http::ClientRequest request,
                                                       async::Deadline deadline,
                                                       RetryMode mode,
                                                       Body body) {
    if (is_stopped_) {
        co_return Status(Code::kUnavailable, "interrupted");
    }
    const bool names_keyspace = request.target.contains("?keyspace=");
    http::Client& client = connection(mode);
    sent_at_ = env_.clock.boot_now();
    auto sending = body == Body::kStream ? client.open_stream(std::move(request), deadline)
                                         : client.request(std::move(request), deadline);
    auto answer = co_await std::move(sending);
    if (!answer.ok()) {
        const Status why = answer.status().with_context(client.server().to_string());
        // In TLS 1.3 this refusal comes after the handshake, as the end of the connection.
        co_return why.reason() == Reason::kOwnCertificateRefused
            ? Status(Code::kUnauthenticated, std::string(why.message())).with_reason(why.reason())
            : why;
    }
    has_reached_server_ = true;
    if (body == Body::kStream ? answer->status == 200
                              : answer->status < 300 || answer->status == 304) {
        co_return std::move(answer);
    }
    const Status why = status_of_answer(*answer);
    if (why.reason() != Reason::kKeyspaceNotFound || !names_keyspace) {
        co_return why;
    }
    // The server's advice is for users of the HTTP API.
    const std::string name = shown_text(options_.keyspace);
    co_return why.with_message("there is no keyspace '" + name +
                               "'; create it with `kvstore keyspace create " + name + "`");
}

async::Task<Status> ApiClient::fail_over(Attempts* attempts, Status why) {
    const std::optional<Duration> pause = attempts->record_failure(why);
    const Status error = attempts->error();
    has_lost_response_ = has_lost_response_ || error.effect() == Effect::kUnknown;
    if (!is_stopped_ && (pause || error.code() == Code::kUnavailable)) {
        move_to((endpoint_ + 1) % options_.endpoints.size());
    }
    // If no endpoint has ever responded, the addresses are probably wrong, and waiting is useless.
    const bool is_unreachable = !has_reached_server_ && error.code() == Code::kUnavailable &&
                                error.effect() == Effect::kNone;
    if (is_unreachable && attempts->failed_rounds() > 0) {
        co_return error
            .with_message(std::string(error.message()) +
                          "; start a server with `kvstore server`, or name the HTTP address of "
                          "one with --endpoints")
            .with_reason(error.reason() == Reason::kNone ? Reason::kNoServer : error.reason());
    }
    if (pause) {
        co_await pause_until(env_.clock.now() + *pause);
    }
    co_return pause && !is_stopped_ ? Status() : error;
}

async::Task<Result<http::Response>> ApiClient::call(http::ClientRequest request,
                                                    RetryOptions retry) {
    // The clock does not advance within a loop iteration, and this one may have waited for a pipe.
    co_await async::next_turn(env_.scheduler);
    if (retry.timeout <= Duration::zero()) {
        retry.timeout = request.method == http::Method::kGet ? read_timeout() : options_.timeout;
    }
    if (request.method == http::Method::kGet) {
        retry.kind = RequestKind::kRead;
    } else if (retry.kind == RequestKind::kWriteWithId) {
        request.headers.emplace_back("Idempotency-Key",
                                     new_request_id(env_.clock.wall_now(), env_.entropy));
    }
    for (Attempts attempts(env_, retry, options_.endpoints.size());;) {
        if (http_ == nullptr && retry.mode != RetryMode::kFastFailover) {
            co_await find_live_endpoint();
        }
        auto answer = co_await attempt(request, attempts.next_deadline(), retry.mode, Body::kWhole);
        if (answer.ok()) {
            co_return std::move(answer);
        }
        KVSTORE_CO_TRY_OK(co_await fail_over(&attempts, answer.status()));
    }
}

async::Task<Result<json::object>> ApiClient::call_json(http::ClientRequest request,
                                                       RetryOptions retry) {
    KVSTORE_CO_TRY(const http::Response answer, co_await call(std::move(request), retry));
    if (const auto warning = http::find_header(answer.headers, "Kvstore-Warning")) {
        write_error("warning: the node does not know an option, and ran the request without it (" +
                    shown_text(*warning) + "); upgrade the node to use that option\n");
    }
    auto object = parse_object(answer.status == 204 ? "{}" : std::string_view(answer.body));
    if (!object) {
        co_return Status(Code::kInternal, Effect::kUnknown, "the response is not a JSON object");
    }
    co_return *std::move(object);
}

async::Task<Result<json::object>> ApiClient::read(const Target& target, RetryMode mode) {
    return call_json({.target = target.text()}, {.mode = mode});
}

// At cluster version 1 a node ignores request IDs and would apply a retried write twice. A quorum
// keyspace refuses them. Leases have the same two limits, so looking one up reveals both.
async::Task<Status> ApiClient::probe_request_ids(RetryMode mode) {
    const http::ClientRequest lookup{.target = target("/v1/leases/0000000000000002").text()};
    // The lease's shard may be down while the key's shard works.
    const RetryOptions retry{
        .mode = mode,
        .timeout = mode == RetryMode::kFastFailover ? options_.timeout : options_.timeout / 4};
    const auto lease = co_await call(lookup, retry);
    const Status why = lease.status();
    if (why.ok() || why.code() == Code::kNoLease) {
        has_request_ids_ = true;
    } else if (why.code() == Code::kUnimplemented || why.reason() == Reason::kUnknownRoute) {
        has_request_ids_ = false;
    }
    const bool is_final = why.code() == Code::kUnauthenticated ||
                          (why.code() == Code::kUnavailable && !has_reached_server_);
    co_return is_final ? why : Status();
}

async::Task<Result<json::object>> ApiClient::write(http::ClientRequest request, RetryMode mode) {
    if (!has_request_ids_.has_value()) {
        KVSTORE_CO_TRY_OK(co_await probe_request_ids(mode));
    }
    if (has_request_ids_.value_or(false)) {
        const RetryOptions with_id{.mode = mode, .kind = RequestKind::kWriteWithId};
        auto answer = co_await call_json(request, with_id);
        // A shard refuses the ID if the clock of this machine is far off. That must not prevent
        // the write, and it is safe to send again because no attempt had an effect.
        const Status why = answer.status();
        if (why.reason() != Reason::kRequestIdRefused || why.effect() != Effect::kNone) {
            co_return answer;
        }
    }
    const RetryOptions without_id{.mode = mode};
    co_return co_await call_json(std::move(request), without_id);
}

async::Task<Result<http::Response>> ApiClient::open_stream(http::ClientRequest request,
                                                           async::Deadline deadline) {
    return attempt(std::move(request), deadline, RetryMode::kFastFailover, Body::kStream);
}

async::Task<Result<Bytes>> ApiClient::read_stream(async::Deadline deadline) {
    KVSTORE_ASSERT(http_ != nullptr);
    auto piece = co_await http_->read(deadline);
    if (piece.ok() && !piece->empty()) {
        co_return piece;
    }
    const Status why = piece.ok() ? Status(Code::kUnavailable, "the stream ended") : piece.status();
    co_return why.with_context(http_->server().to_string());
}

// ---- keys ----

async::Task<Result<std::optional<Bytes>>> ApiClient::get(Bytes key, RetryMode mode) {
    KVSTORE_CO_TRY_OK(check_key_size(key));
    const RetryOptions retry{.mode = mode, .kind = RequestKind::kRead};
    http::ClientRequest request{.target = key_target(key).text()};
    request.headers.emplace_back("Accept", kRawType);
    auto answer = co_await call(std::move(request), retry);
    if (answer.ok()) {
        co_return std::optional<Bytes>(std::move(answer->body));
    }
    // A missing keyspace is an error, but a missing key is a result.
    if (answer.status().reason() == Reason::kKeyNotFound) {
        co_return std::optional<Bytes>();
    }
    co_return answer.status();
}

async::Task<Result<std::optional<json::object>>> ApiClient::get_record(Bytes key,
                                                                       std::string position,
                                                                       RetryMode mode) {
    KVSTORE_CO_TRY_OK(check_key_size(key));
    Target record = key_target(key);
    if (!position.empty()) {
        record.add("position", position);
    }
    auto answer = co_await read(record, mode);
    if (answer.ok()) {
        co_return std::optional<json::object>(*std::move(answer));
    }
    if (answer.status().reason() == Reason::kKeyNotFound) {
        co_return std::optional<json::object>();
    }
    co_return answer.status();
}

http::ClientRequest ApiClient::put_request(ByteView key,
                                           Bytes value,
                                           const PutOptions& options) const {
    Target target = key_target(key);
    if (!options.lease.empty()) {
        target.add("lease", options.lease);
    }
    if (options.ttl_seconds) {
        target.add("ttl_seconds", std::to_string(*options.ttl_seconds));
    }
    if (options.wants_previous) {
        target.add("prev", "true");
    }
    http::ClientRequest request{
        .method = http::Method::kPut, .target = target.text(), .body = std::move(value)};
    request.headers.emplace_back("Content-Type", kRawType);
    if (options.only_if_absent) {
        request.headers.emplace_back("If-None-Match", "*");
    }
    return request;
}

async::Task<Result<json::object>> ApiClient::put(Bytes key, Bytes value, PutOptions options) {
    KVSTORE_CO_TRY_OK(check_key_size(key));
    if (!options.lease.empty()) {
        // Version 0.1.0 has no leases. It would ignore the parameter and keep the key forever.
        const auto lease = co_await read(target("/v1/leases/" + options.lease));
        if (lease.status().code() == Code::kNotFound) {
            co_return lease.status().with_context("cannot look up the lease");
        }
        const RetryOptions retry{.mode = RetryMode::kFastFailover,
                                 .kind = RequestKind::kWriteWithId};
        co_return co_await call_json(put_request(key, std::move(value), options), retry);
    }
    co_return co_await write(put_request(key, std::move(value), options));
}

async::Task<Result<std::uint64_t>> ApiClient::remove(std::vector<Bytes> keys) {
    json::object body;
    json::array& list = body["keys"].emplace_array();
    for (const Bytes& key : keys) {
        http::put_bytes(list.emplace_back(json::object()).as_object(), "key", key);
    }
    KVSTORE_CO_TRY(const auto answer, co_await write(post_request("/v1/batch/delete", body)));
    KVSTORE_CO_TRY_OK(first_item_error(answer));
    co_return static_cast<std::uint64_t>(number_of(answer, "deleted"));
}

async::Task<Result<std::int64_t>> ApiClient::increment(Bytes key, std::int64_t by) {
    KVSTORE_CO_TRY_OK(check_key_size(key));
    const json::object body{{"by", by}};
    const std::string path = "/v1/keys/" + http::percent_encode(key) + "/increment";
    KVSTORE_CO_TRY(const json::object answer, co_await write(post_request(path, body)));
    co_return number_of(answer, "value");
}

async::Task<Result<json::object>> ApiClient::scan_page(ScanOptions options) {
    Target page = target("/v1/keys");
    const std::pair<std::string_view, const std::string*> texts[] = {{"prefix", &options.prefix},
                                                                     {"from", &options.from},
                                                                     {"to", &options.to},
                                                                     {"cursor", &options.cursor}};
    for (const auto& [name, text] : texts) {
        if (!text->empty()) {
            page.add(name, *text);
        }
    }
    const std::pair<std::string_view, bool> switches[] = {{"reverse", options.reverse},
                                                          {"keys_only", options.keys_only},
                                                          {"count_only", options.count_only}};
    for (const auto& [name, is_on] : switches) {
        if (is_on) {
            page.add(name, "true");
        }
    }
    auto answer = co_await read(Target(page).add("limit", std::to_string(options.page_size)));
    if (answer.status().code() != Code::kInvalidArgument) {
        co_return answer;
    }
    // The server may allow only smaller pages, and then chooses the size itself.
    co_return co_await read(page);
}

}  // namespace kvstore::cli
