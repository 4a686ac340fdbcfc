#include "http/call_client.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <map>

#include <nghttp2/nghttp2.h>

#include "async/sync.h"
#include "base/assert.h"
#include "base/parse.h"
#include "base/reason.h"
#include "env/timer.h"
#include "http/internal/call_framing.h"
#include "http/internal/h2_fields.h"

namespace kvstore::http {
namespace {

using internal::Field;
using internal::kPrefixSize;
using internal::MessagePrefix;
using internal::StreamId;

constexpr std::uint32_t kWindowBytes = 4U << 20U;

Status call_lost(Code code, std::string why) {
    return {code, Effect::kUnknown, std::move(why)};
}

// The protocol allows eight digits.
std::string timeout_text(Duration left) {
    constexpr std::int64_t kCountMax = 99'999'999;
    const std::int64_t ms = std::chrono::ceil<std::chrono::milliseconds>(left).count();
    return ms <= kCountMax ? std::to_string(ms) + "m"
                           : std::to_string(std::min(ms / 1000, kCountMax)) + "S";
}

// In the frame of its call.
struct OpenCall {
    explicit OpenCall(async::Scheduler& scheduler) : done(scheduler) {}

    void take_header(Field field) {
        const auto [name, value] = field;
        if (name == ":status") {
            http_status = value;
        } else if (name == "grpc-status") {
            const std::uint64_t code = parse_uint64(value).value_or(UINT8_MAX);
            answer.end.code = code <= static_cast<std::uint64_t>(CallCode::kUnauthenticated)
                                  ? static_cast<CallCode>(code)
                                  : CallCode::kUnknown;
            has_status = true;
        } else if (name == "grpc-message") {
            answer.end.message = percent_decode(value).value_or(std::string(value));
        } else if (name == "grpc-status-details-bin") {
            const std::string padding((4 - (value.size() % 4)) % 4, '=');
            answer.end.details = base64_decode(std::string(value) + padding).value_or("");
        }
    }

    // A proxy may answer in the server's place.
    [[nodiscard]] Status no_grpc() const {
        if (http_status == "413") {
            return Status(Code::kTooLarge, "HTTP status 413: the request is too large for a proxy")
                .with_reason(Reason::kNotGrpc);
        }
        return call_lost(http_status.starts_with('5') ? Code::kUnavailable : Code::kUnimplemented,
                         "the response is not gRPC, and has HTTP status " + http_status)
            .with_reason(Reason::kNotGrpc);
    }

    Status take_data(ByteView data) {
        input.append(data);
        ByteView rest = input;
        while (const auto prefix = internal::parse_prefix(rest)) {
            if (prefix->form != MessagePrefix::Form::kPlain) {
                return no_grpc();
            }
            const std::size_t bytes = prefix->size + sizeof(Bytes);
            if (answer_bytes + bytes > CallClient::kAnswerBytesMax) {
                return call_lost(Code::kTooLarge, "the response has more than 256 MiB");
            }
            if (rest.size() < kPrefixSize + prefix->size) {
                break;
            }
            answer.messages.emplace_back(rest.substr(kPrefixSize, prefix->size));
            answer_bytes += bytes;
            rest.remove_prefix(kPrefixSize + prefix->size);
            if (is_last && is_last(answer.messages.back())) {
                has_last = true;
                break;
            }
        }
        input.erase(0, input.size() - rest.size());
        return {};
    }

    [[nodiscard]] Status end_of_stream(std::uint32_t why) const {
        if (has_status && input.empty()) {
            return {};
        }
        if (why == NGHTTP2_REFUSED_STREAM) {
            return {Code::kUnavailable, "the server refused the call before processing it"};
        }
        return why == NGHTTP2_NO_ERROR && !has_status
                   ? no_grpc()
                   : call_lost(Code::kUnavailable, "the server aborted the call");
    }

    ByteView unsent;
    std::string http_status;
    Bytes input;
    CallAnswer answer;
    std::size_t answer_bytes = 0;
    bool has_last = false;
    Callback<bool(ByteView reply)> is_last;
    bool has_status = false;
    async::OneShot<Status> done;
};

}  // namespace

// One connection. Shared by client and handler, since either may go first.
class CallClient::Link {
public:
    Link();
    Link(const Link&) = delete;
    Link& operator=(const Link&) = delete;
    ~Link() { nghttp2_session_del(session_); }

    void attach(env::Connection* connection) {
        connection_ = has_ended_ ? nullptr : connection;
        send();
    }
    [[nodiscard]] bool is_open() const {
        return connection_ != nullptr && nghttp2_session_check_request_allowed(session_) != 0;
    }

    // Requires: is_open().
    StreamId begin(std::span<const Field> fields, OpenCall& call) {
        const nghttp2_data_provider source{.source = {}, .read_callback = give};
        const std::vector<nghttp2_nv> pairs = internal::pairs_of(fields);
        const StreamId id = nghttp2_submit_request(
            session_, nullptr, pairs.data(), pairs.size(), &source, /*stream_user_data=*/nullptr);
        KVSTORE_ASSERT(id > 0);
        calls_.emplace(id, &call);
        return id;
    }

    // Does nothing where the call has ended.
    void cancel(StreamId id, Status why) {
        if (const auto node = calls_.extract(id)) {
            nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, id, NGHTTP2_CANCEL);
            node.mapped()->done.set(std::move(why));
        }
    }

    void send() {
        const std::uint8_t* bytes = nullptr;
        for (ssize_t size = 1; size > 0 && connection_ != nullptr;) {
            size = nghttp2_session_mem_send(session_, &bytes);
            if (size > 0) {
                connection_->output().append(
                    internal::view_of(bytes, static_cast<std::size_t>(size)));
                connection_->flush_later();
            } else if (size < 0 || nghttp2_session_want_read(session_) == 0) {
                end(call_lost(Code::kUnavailable,
                              "the server does not speak HTTP/2, or has disconnected"));
            }
        }
    }

    void on_input(env::Connection& connection) {
        const ByteView input = connection.input();
        const bool is_read =
            has_ended_ ||
            nghttp2_session_mem_recv(session_, internal::octets_of(input), input.size()) >= 0;
        connection.consume(input.size());
        if (!is_read) {
            end(call_lost(Code::kUnimplemented, "the response is not HTTP/2"));
        }
        send();
    }

    void on_closed(const Status& reason) {
        connection_ = nullptr;
        end(call_lost(Code::kUnavailable,
                      reason.ok() ? "the connection closed before the response"
                                  : std::string(reason.message()))
                .with_reason(reason.reason()));
    }

    void end(const Status& why) {
        has_ended_ = true;
        for (const auto& [id, call] : std::exchange(calls_, {})) {
            call->done.set(why);
        }
        if (connection_ != nullptr) {
            std::exchange(connection_, nullptr)->close(env::Connection::CloseMode::kNow);
        }
    }

private:
    static OpenCall* find_call(void* user, StreamId id) {
        const auto& calls = static_cast<Link*>(user)->calls_;
        const auto found = calls.find(id);
        return found != calls.end() ? found->second : nullptr;
    }

    // NOLINTBEGIN(readability-function-size): the library sets their parameters
    static int header(nghttp2_session* /*session*/,
                      const nghttp2_frame* frame,
                      const std::uint8_t* name,
                      std::size_t name_size,
                      const std::uint8_t* value,
                      std::size_t value_size,
                      std::uint8_t /*flags*/,
                      void* user) {
        if (OpenCall* const call = find_call(user, frame->hd.stream_id)) {
            call->take_header(
                {internal::view_of(name, name_size), internal::view_of(value, value_size)});
        }
        return 0;
    }

    static int data(nghttp2_session* /*session*/,
                    std::uint8_t /*flags*/,
                    StreamId id,
                    const std::uint8_t* bytes,
                    std::size_t size,
                    void* user) {
        if (OpenCall* const call = find_call(user, id)) {
            Status taken = call->take_data(internal::view_of(bytes, size));
            if (!taken.ok() || call->has_last) {
                static_cast<Link*>(user)->cancel(id, std::move(taken));
            }
        }
        return 0;
    }

    static int closed(nghttp2_session* /*session*/, StreamId id, std::uint32_t why, void* user) {
        if (const auto node = static_cast<Link*>(user)->calls_.extract(id)) {
            node.mapped()->done.set(node.mapped()->end_of_stream(why));
        }
        return 0;
    }

    static ssize_t give(nghttp2_session* /*session*/,
                        StreamId id,
                        std::uint8_t* room,
                        std::size_t size,
                        std::uint32_t* flags,
                        nghttp2_data_source* /*source*/,
                        void* user) {
        OpenCall* const call = find_call(user, id);
        if (call == nullptr) {
            return NGHTTP2_ERR_DEFERRED;  // its reset is on the way
        }
        const std::size_t given = call->unsent.copy(reinterpret_cast<char*>(room), size);
        call->unsent.remove_prefix(given);
        *flags |= call->unsent.empty() ? NGHTTP2_DATA_FLAG_EOF : NGHTTP2_DATA_FLAG_NONE;
        return static_cast<ssize_t>(given);
    }
    // NOLINTEND(readability-function-size)

    nghttp2_session* session_ = nullptr;
    env::Connection* connection_ = nullptr;  // null before connecting and once ended
    std::map<StreamId, OpenCall*> calls_;
    bool has_ended_ = false;
};

CallClient::Link::Link() {
    nghttp2_session_callbacks* callbacks = nullptr;
    const int made = nghttp2_session_callbacks_new(&callbacks);
    KVSTORE_ASSERT(made == 0);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, closed);
    const int begun = nghttp2_session_client_new(&session_, callbacks, this);
    KVSTORE_ASSERT(begun == 0);
    nghttp2_session_callbacks_del(callbacks);
    const std::array<nghttp2_settings_entry, 2> settings{
        {{NGHTTP2_SETTINGS_ENABLE_PUSH, 0}, {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kWindowBytes}}};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kWindowBytes);
}

class CallClient::Handler final : public env::ConnectionHandler {
public:
    explicit Handler(std::shared_ptr<Link> link) : link_(std::move(link)) {}
    void on_input(env::Connection& connection) override { link_->on_input(connection); }
    void on_closed(env::Connection& /*connection*/, const Status& reason) override {
        link_->on_closed(reason);
    }

private:
    std::shared_ptr<Link> link_;
};

CallClient::~CallClient() {
    if (link_ != nullptr) {
        link_->end(Status());
    }
}

bool CallClient::is_open() const {
    return link_ != nullptr && link_->is_open();
}

async::Task<Status> CallClient::connect(async::Deadline deadline) {
    if (link_ != nullptr) {
        link_->end(Status());
    }
    link_ = std::make_shared<Link>();
    const auto connected =
        co_await env_.network.connect(server_, std::make_unique<Handler>(link_), deadline);
    KVSTORE_CO_TRY_OK(connected.status());
    link_->attach(*connected);
    co_return Status();
}

async::Task<Result<CallAnswer>> CallClient::call(CallRequest request) {
    if (!is_open()) {
        co_return Status(Code::kUnavailable, "the connection is closed");
    }
    const Duration left = std::max(request.deadline.at - env_.clock.now(), Duration(1));
    const bool has_deadline = request.deadline.at != MonotonicTime::max();
    const std::string host = server_.to_string();
    const std::string timeout = has_deadline ? timeout_text(left) : "";
    std::vector<Field> fields{{":method", "POST"},
                              {":scheme", "http"},
                              {":authority", host},
                              {":path", request.path},
                              {"content-type", "application/grpc"},
                              {"te", "trailers"}};
    if (has_deadline) {
        fields.emplace_back("grpc-timeout", timeout);
    }
    if (!authorization_.empty()) {
        fields.emplace_back("authorization", authorization_);
    }
    Bytes body;
    if (request.message) {
        internal::append_message(body, MessagePrefix::Form::kPlain, *request.message);
    }
    for (const Bytes& message : request.later_messages) {
        internal::append_message(body, MessagePrefix::Form::kPlain, message);
    }
    OpenCall call(env_.scheduler);
    call.unsent = body;
    call.is_last = std::move(request.is_last);
    const StreamId id = link_->begin(fields, call);
    env::Timer timer(env_.clock);
    if (has_deadline) {
        timer.start(request.deadline.at, [this, id] {
            link_->cancel(id, call_lost(Code::kDeadlineExceeded, "no response in time"));
            link_->send();
        });
    }
    link_->send();
    KVSTORE_CO_TRY_OK(co_await call.done);
    co_return std::move(call.answer);
}

}  // namespace kvstore::http
