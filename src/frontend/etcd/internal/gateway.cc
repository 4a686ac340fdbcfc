#include "frontend/etcd/internal/gateway.h"

#include <algorithm>
#include <memory>
#include <utility>

#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver_util.h>

#include <boost/json/serialize.hpp>

#include "base/clean_text.h"
#include "base/text/ascii.h"
#include "env/timer.h"
#include "http/feed.h"
#include "http/json_source.h"

namespace kvstore::etcd {
namespace {

namespace util = google::protobuf::util;
using google::protobuf::Descriptor;
using http::CallCode;

constexpr std::size_t kJsonDepthMax = 200;
// Protobuf prints 64 levels of messages, and a response may be one level deeper than its request.
constexpr std::size_t kObjectDepthMax = 60;
constexpr std::size_t kJsonValuesMax = 400'000;
// Of one WebSocket message, which is converted without a pause.
constexpr std::size_t kMessageObjectsMax = 10'000;
constexpr std::string_view kJsonSpace = " \t\r\n";
constexpr std::size_t kQuotedErrorBytesMax = 300;
// A plain request is not told when its client goes away.
constexpr Duration kClientCheckInterval = std::chrono::milliseconds(200);

// A client that has only closed its sending side still gets the response to a short call.
constexpr Duration kHalfCloseGrace = std::chrono::seconds(1);

util::TypeResolver* type_resolver() {
    static const std::unique_ptr<util::TypeResolver> kResolver(
        util::NewTypeResolverForDescriptorPool("",
                                               google::protobuf::DescriptorPool::generated_pool()));
    return kResolver.get();
}

std::string message_to_json(ByteView message, const Descriptor& type) {
    util::JsonPrintOptions options;
    options.preserve_proto_field_names = true;
    std::string json;
    const auto printed = util::BinaryToJsonString(
        type_resolver(), "/" + type.full_name(), Bytes(message), &json, options);
    return printed.ok() ? json
                        : R"({"code":13,"message":"the response cannot be printed as JSON"})";
}

unsigned http_status_of(CallCode code) {
    switch (code) {
        case CallCode::kInvalidArgument:
        case CallCode::kFailedPrecondition:
        case CallCode::kOutOfRange: return 400;
        case CallCode::kUnauthenticated: return 401;
        case CallCode::kPermissionDenied: return 403;
        case CallCode::kNotFound: return 404;
        case CallCode::kResourceExhausted: return 429;
        case CallCode::kUnimplemented: return 501;
        case CallCode::kUnavailable: return 503;
        case CallCode::kDeadlineExceeded: return 504;
        default: return 500;
    }
}

http::Response json_response(unsigned status, std::string body) {
    return {.status = status, .content_type = "application/json", .body = std::move(body)};
}

// Clients of etcd 3.5 read `error`, and later ones `message`.
http::Response error_response(const http::CallEnd& end) {
    const std::string text = clean_text(end.message);
    const boost::json::object body{
        {"error", text}, {"code", static_cast<int>(end.code)}, {"message", text}};
    return json_response(http_status_of(end.code), boost::json::serialize(body));
}

// The last object of a stream that has failed.
std::string error_object(const http::CallEnd& end) {
    const unsigned status = http_status_of(end.code);
    const boost::json::object error{{"code", static_cast<int>(end.code)},
                                    {"grpc_code", static_cast<int>(end.code)},
                                    {"http_code", status},
                                    {"http_status", http::reason_phrase(status)},
                                    {"message", clean_text(end.message)}};
    return boost::json::serialize(boost::json::object{{"error", error}});
}

// A browser adds cookies also for a page on another port, which must not act as the user.
std::optional<std::string_view> find_cookie_token(const http::Request& request) {
    constexpr std::string_view kName = "token=";
    if (const auto origin = request.header("Origin")) {
        const std::string host(request.header("Host").value_or(""));
        if (*origin != "https://" + host && (*origin != "http://" + host || request.tls)) {
            return std::nullopt;
        }
    }
    for (std::string_view rest = request.header("Cookie").value_or(""); !rest.empty();) {
        const std::string_view cookie = http::trim_blanks(take_until(rest, ';'));
        if (cookie.starts_with(kName)) {
            return cookie.substr(kName.size());
        }
    }
    return std::nullopt;
}

// A browser cannot set Authorization on a WebSocket. So etcd takes the token from the subprotocols
// "Bearer, TOKEN", or from a cookie. This moves it to that header.
// Returns: the headers for the response.
http::Headers move_websocket_token(http::Request& request) {
    constexpr std::string_view kBearer = "Bearer,";
    const std::string_view offered = request.header("Sec-WebSocket-Protocol").value_or("");
    const bool is_offered = offered.starts_with(kBearer);
    const std::optional<std::string_view> token =
        is_offered ? http::trim_blanks(offered.substr(kBearer.size())) : find_cookie_token(request);
    if (token && !request.header("Authorization")) {
        request.headers.emplace_back("Authorization", std::string(*token));
    }
    return is_offered ? http::Headers{{"Sec-WebSocket-Protocol", "Bearer"}} : http::Headers();
}

// One call, whose requests are the body of an HTTP request or the messages of a WebSocket. Its
// responses go to a feed, or are gathered for one HTTP response.
//
// Lifetime  The connection of the request outlives it.
class JsonExchange final : public http::Exchange {
public:
    JsonExchange(env::Env& env, const Method& method, http::Request request)
        : env_(env), method_(method), request_(std::move(request)), nudged_(env.scheduler) {
        std::string name(method.path.substr(1));
        std::ranges::replace(name, '/', '.');
        types_ = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
    }
    virtual ~JsonExchange() = default;

    // Errors: kInvalidArgument.
    Status parse_body() {
        const Bytes body = std::exchange(request_.body, {});
        // A method without types is refused.
        return types_ == nullptr || request_.is_websocket ? Status() : parse(body);
    }
    void send_to(http::FeedOutlet* outlet) { outlet_ = outlet; }
    // Sends one object of a stream.
    void send(std::string json) {
        json += request_.is_websocket ? "" : "\n";
        outlet_ != nullptr ? outlet_->write(json) : void(output_ += json);
    }
    std::string take_output() { return std::move(output_); }

    [[nodiscard]] const http::Request& head() const override { return request_; }
    [[nodiscard]] async::Deadline deadline() const override { return async::Deadline::never(); }

    async::Task<Result<std::optional<Bytes>>> read() override {
        while (next_ == messages_.size() && request_.is_websocket) {
            KVSTORE_CO_TRY(const bool has_more, co_await receive());
            if (!has_more) {
                break;
            }
        }
        co_return next_ < messages_.size() ? std::optional(std::move(messages_[next_++]))
                                           : std::nullopt;
    }
    // Methods use a limit of zero to end a read that waits.
    void limit_silence(Duration span) override {
        if (span == Duration() && outlet_ != nullptr) {
            outlet_->stop_reading();
        }
    }

    void write(ByteView message) override {
        std::string json = message_to_json(message, *types_->output_type());
        if (types_->server_streaming()) {
            send("{\"result\":" + json + "}");
        } else {
            output_ += json;
        }
    }
    Done write_large(ByteView start, ByteView rest) override {
        write(Bytes(start).append(rest));
        co_return Status();
    }

    Done wait_for_room() override {
        if (outlet_ != nullptr) {
            co_return co_await outlet_->wait_for_room();
        }
        co_return check_waiting();
    }
    Done pause(Duration span) override {
        if (outlet_ != nullptr) {
            co_return co_await outlet_->pause(span);
        }
        env::Timer timer(env_.clock);
        timer.start(env_.clock.now() + std::min(span, kClientCheckInterval),
                    [this] { nudged_.set(); });
        co_await nudged_;
        nudged_.reset();
        co_return check_waiting();
    }
    void nudge() override { outlet_ != nullptr ? outlet_->nudge() : nudged_.set(); }

    void hold(std::size_t bytes) override {
        held_bytes_ = bytes;
        if (outlet_ != nullptr) {
            outlet_->hold(held_bytes_ + received_bytes_);
        }
    }
    void hold_shared(std::size_t /*bytes*/) override {}

private:
    // Errors: kInvalidArgument.
    Status parse(std::string_view text) {
        KVSTORE_TRY(const std::vector<std::string_view> objects, split_json_objects(text));
        if (objects.size() > 1 && !types_->client_streaming()) {
            return {Code::kInvalidArgument, "the body must be one JSON object"};
        }
        for (const std::string_view object : objects) {
            KVSTORE_TRY(messages_.emplace_back(), json_to_message(object, *types_->input_type()));
        }
        return {};
    }

    // Replaces the requests with those of the WebSocket's next message.
    // Returns: false after the last message. Errors: those of FeedOutlet::read() and parse().
    async::Task<Result<bool>> receive() {
        messages_ = std::vector<Bytes>();
        next_ = received_bytes_ = 0;
        hold(held_bytes_);
        KVSTORE_CO_TRY(const std::optional<Bytes> text, co_await outlet_->read());
        if (!text || text->find_first_not_of(kJsonSpace) == Bytes::npos) {
            co_return text.has_value();
        }
        if (static_cast<std::size_t>(std::ranges::count(*text, '{')) > kMessageObjectsMax) {
            co_return Status(Code::kInvalidArgument,
                             "a message has at most 10,000 objects; send several messages");
        }
        KVSTORE_CO_TRY_OK(parse(*text));
        received_bytes_ = text->size() + (messages_.size() * sizeof(Bytes));
        hold(held_bytes_);
        if (!types_->client_streaming()) {
            outlet_->stop_reading();
        }
        co_return true;
    }

    [[nodiscard]] Status check_waiting() const {
        const bool has_gone =
            request_.requester != nullptr && !request_.requester->is_waiting() &&
            (method_.shape == Shape::kBlocking || env_.clock.now() > began_ + kHalfCloseGrace);
        return has_gone ? Status(Code::kUnavailable, "the client has gone") : Status();
    }

    env::Env& env_;
    const MonotonicTime began_ = env_.clock.now();
    const Method& method_;
    const google::protobuf::MethodDescriptor* types_ = nullptr;
    http::Request request_;
    std::vector<Bytes> messages_;
    std::size_t next_ = 0;
    std::size_t received_bytes_ = 0;  // of messages_, if they came from a WebSocket
    std::size_t held_bytes_ = 0;      // by the method
    http::FeedOutlet* outlet_ = nullptr;
    std::string output_;  // without an outlet
    async::Event nudged_;
};

class JsonFeed final : public http::Feed {
public:
    JsonFeed(Shared& shared, const Method& method, std::unique_ptr<JsonExchange> exchange)
        : shared_(shared), method_(method), exchange_(std::move(exchange)) {}

    [[nodiscard]] bool reads_messages() const override { return true; }
    // As etcd does. After `Connection: close`, Python's HTTP client gives up its socket, and Patroni
    // can no longer interrupt its watch, for which it then waits forever.
    [[nodiscard]] bool keeps_connection() const override { return true; }

    async::Task<void> run(http::FeedOutlet* outlet) override {
        exchange_->send_to(outlet);
        const http::CallEnd end = co_await serve(&shared_, &method_, exchange_.get());
        if (end.code != CallCode::kOk) {
            exchange_->send(error_object(end));
        }
    }

private:
    Shared& shared_;
    const Method& method_;
    std::unique_ptr<JsonExchange> exchange_;
};

}  // namespace

Result<std::vector<std::string_view>> split_json_objects(std::string_view body) {
    constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
    const auto refuse = [](std::size_t at, std::string_view why) {
        return Status(Code::kInvalidArgument,
                      "invalid JSON at byte " + std::to_string(at) + ": " + std::string(why));
    };
    std::vector<std::string_view> objects;
    std::size_t depth = 0;
    std::size_t object_depth = 0;
    std::size_t values = 0;
    std::size_t begin = 0;
    for (std::size_t at = body.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0;
         at < body.size();
         ++at) {
        const char letter = body[at];
        if (depth == 0 && letter != '{' && !kJsonSpace.contains(letter)) {
            return refuse(at, "expected an object");
        }
        values += letter == ',' || letter == '{' ? 1 : 0;
        object_depth += letter == '{' ? 1 : 0;
        object_depth -= letter == '}' && object_depth > 0 ? 1 : 0;
        if (letter == '"') {
            at = http::end_of_json_string(body, at);
        } else if (letter == '{' || letter == '[') {
            begin = depth++ == 0 ? at : begin;
        } else if ((letter == '}' || letter == ']') && --depth == 0) {
            objects.push_back(body.substr(begin, at + 1 - begin));
        }
        if (depth > kJsonDepthMax || object_depth > kObjectDepthMax || values > kJsonValuesMax) {
            return refuse(
                at, "a body has at most 60 levels of objects, 200 with arrays, and 400,000 values");
        }
    }
    if (depth > 0) {
        return refuse(body.size(), "the body ends inside an object");
    }
    return objects.empty() ? std::vector<std::string_view>(1, "{}") : objects;
}

Result<Bytes> json_to_message(std::string_view json, const Descriptor& type) {
    util::JsonParseOptions options;
    options.ignore_unknown_fields = true;
    Bytes message;
    const auto parsed = util::JsonToBinaryString(
        type_resolver(), "/" + type.full_name(), {json.data(), json.size()}, &message, options);
    if (!parsed.ok()) {
        return Status(Code::kInvalidArgument,
                      "the body is not a valid " + type.name() +
                          " (keys and values must be base64): " +
                          parsed.message().as_string().substr(0, kQuotedErrorBytesMax));
    }
    return message;
}

async::Task<http::Response> serve_json(Shared* shared,
                                       const Method* method,
                                       http::Request request) {
    if (method == nullptr) {
        co_return error_response({.code = CallCode::kNotFound, .message = "Not Found"});
    }
    const bool is_websocket = request.is_websocket && (method->shape == Shape::kEndless ||
                                                       method->shape == Shape::kEachRequest);
    if (request.method != http::Method::kPost && !is_websocket) {
        http::Response refusal =
            error_response({.code = CallCode::kUnimplemented, .message = "Method Not Allowed"});
        refusal.headers.emplace_back("Allow", "POST");
        refusal.status = 405;
        co_return refusal;
    }
    http::Headers headers = is_websocket ? move_websocket_token(request) : http::Headers();
    const Status room = request.make_room(request.body.size());
    auto exchange =
        std::make_unique<JsonExchange>(shared->access.env(), *method, std::move(request));
    if (const Status parsed = room.ok() ? exchange->parse_body() : room; !parsed.ok()) {
        co_return error_response(end_of(parsed, {}));
    }
    if (method->shape == Shape::kEndless || is_websocket) {
        http::Response stream = json_response(200, "");
        stream.headers = std::move(headers);
        stream.feed = std::make_shared<JsonFeed>(*shared, *method, std::move(exchange));
        co_return stream;
    }
    const http::CallEnd end = co_await serve(shared, method, exchange.get());
    co_return end.code == CallCode::kOk ? json_response(200, exchange->take_output())
                                        : error_response(end);
}

http::Response version_response() {
    const boost::json::object body{
        {"etcdserver", kEtcdVersion}, {"etcdcluster", kEtcdVersion}, {"storage", kEtcdVersion}};
    return json_response(200, boost::json::serialize(body));
}

}  // namespace kvstore::etcd
