#include "fake_node.h"

#include <array>

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>

#include <protozero/pbf_writer.hpp>

#include "text_proto.h"

namespace kvstore::test {

// One connection, on a thread of its own. It also plays a proxy that leads to itself.
class FakeNode::Peer {
public:
    Peer(FakeNode& node, int socket) : node_(node), socket_(socket), thread_([this] { serve(); }) {}
    ~Peer() {
        ::shutdown(socket_, SHUT_RDWR);
        thread_.join();
        ::close(socket_);
    }

private:
    using Headers = std::vector<std::pair<std::string, std::string>>;

    struct Exchange {
        std::map<std::string, std::string> headers;
        detail::FrameReader reader;
        Bytes output;
        std::size_t output_at = 0;
        Headers trailers;
        bool has_begun = false;
    };

    static std::vector<nghttp2_nv> fields_of(Headers& headers) {
        std::vector<nghttp2_nv> fields;
        for (auto& [name, value] : headers) {
            fields.push_back({reinterpret_cast<std::uint8_t*>(name.data()),
                              reinterpret_cast<std::uint8_t*>(value.data()),
                              name.size(),
                              value.size(),
                              0});
        }
        return fields;
    }

    static Headers trailers_of(const Answer& answer) {
        Bytes status;
        if (!answer.error.empty()) {
            protozero::pbf_writer outer(status);
            protozero::pbf_writer any(outer, 3);
            any.add_string(1, "type.googleapis.com/kvstore.v1.Error");
            any.add_bytes(2, from_text("Error", answer.error));
        }
        return {{"grpc-status", std::to_string(answer.status)},
                {"grpc-status-details-bin", detail::to_base64(status)}};
    }

    void start_session() {
        nghttp2_session_callbacks* callbacks = nullptr;
        nghttp2_session_callbacks_new(&callbacks);
        nghttp2_session_callbacks_set_on_header_callback(
            callbacks,
            [](auto*, auto* frame, auto* name, auto, auto* value, auto, auto, void* self) {
                static_cast<Peer*>(self)
                    ->exchanges_[frame->hd.stream_id]
                    .headers[reinterpret_cast<const char*>(name)] =
                    reinterpret_cast<const char*>(value);
                return 0;
            });
        nghttp2_session_callbacks_set_on_data_chunk_recv_callback(
            callbacks, [](auto*, auto, auto id, auto* bytes, auto size, void* self) {
                static_cast<Peer*>(self)->on_data(id, {reinterpret_cast<const char*>(bytes), size});
                return 0;
            });
        nghttp2_session_callbacks_set_on_stream_close_callback(
            callbacks, [](auto*, auto id, auto, void* self) {
                Peer& peer = *static_cast<Peer*>(self);
                peer.node_.open_streams -= peer.exchanges_[id].has_begun ? 1 : 0;
                return 0;
            });
        nghttp2_session_server_new(&session_, callbacks, this);
        nghttp2_session_callbacks_del(callbacks);
        nghttp2_submit_settings(session_, 0, /*iv=*/nullptr, 0);
    }

    void serve() {
        ++node_.connections;
        ++node_.open_connections;
        start_session();
        std::array<std::uint8_t, 16384> input{};
        for (ssize_t size = 0;
             !is_cut_ && (size = ::recv(socket_, input.data(), input.size(), 0)) > 0;) {
            if (const std::string text(input.data(), input.data() + size);
                text.starts_with("CONNECT ")) {
                const Bytes answer = node_.answer("CONNECT", {text, ""}).raw;
                ::send(socket_, answer.data(), answer.size(), MSG_NOSIGNAL);
            } else if (!is_frozen_) {
                nghttp2_session_mem_recv(session_, input.data(), static_cast<std::size_t>(size));
                for (const std::uint8_t* bytes = nullptr;
                     (size = nghttp2_session_mem_send(session_, &bytes)) > 0;) {
                    ::send(socket_, bytes, static_cast<std::size_t>(size), MSG_NOSIGNAL);
                }
            }
        }
        ::shutdown(socket_, SHUT_WR);
        nghttp2_session_del(session_);
        --node_.open_connections;
    }

    void on_data(std::int32_t id, std::string_view bytes) {
        Exchange& exchange = exchanges_[id];
        if (!std::exchange(exchange.has_begun, true)) {
            ++node_.open_streams;
            Headers headers{{":status", "200"}};
            const nghttp2_data_provider data{
                {}, [](auto*, auto stream, auto* to, auto room, auto* flags, auto*, void* self) {
                    return static_cast<Peer*>(self)->give_data(
                        stream, reinterpret_cast<char*>(to), room, *flags);
                }};
            nghttp2_submit_response(session_, id, fields_of(headers).data(), 1, &data);
        }
        std::string method(detail::split(exchange.headers[":path"], '/').back());
        if (contains(exchange.headers[":path"], "FeedService")) {
            method += "Feed";  // as in the names of its messages
        }
        std::vector<Bytes> messages;
        EXPECT_TRUE(exchange.reader.feed(bytes, messages));
        for (const Bytes& message : messages) {
            const Answer answer = node_.answer(
                method, {to_text(method + "Request", message), exchange.headers["authorization"]});
            for (const std::string& text : answer.replies) {
                exchange.output += detail::frame(from_text(method + "Response", text));
            }
            exchange.output += answer.raw;
            exchange.trailers = answer.then == Answer::Then::kEnd ? trailers_of(answer) : Headers();
            is_cut_ = is_cut_ || answer.then == Answer::Then::kCut;
            is_frozen_ = is_frozen_ || answer.then == Answer::Then::kFreeze;
        }
        nghttp2_session_resume_data(session_, id);
    }

    ssize_t give_data(std::int32_t id, char* to, std::size_t room, std::uint32_t& flags) {
        Exchange& exchange = exchanges_[id];
        const std::size_t count = exchange.output.copy(to, room, exchange.output_at);
        exchange.output_at += count;
        node_.sent_bytes += count;
        if (count == 0 && exchange.trailers.empty()) {
            return NGHTTP2_ERR_DEFERRED;
        }
        if (count == 0) {
            flags = NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
            nghttp2_submit_trailer(
                session_, id, fields_of(exchange.trailers).data(), exchange.trailers.size());
        }
        return static_cast<ssize_t>(count);
    }

    FakeNode& node_;
    int socket_;
    nghttp2_session* session_ = nullptr;
    std::map<std::int32_t, Exchange> exchanges_;
    bool is_cut_ = false;
    bool is_frozen_ = false;
    std::thread thread_;
};

FakeNode::FakeNode() : listener_(::socket(AF_INET, SOCK_STREAM, 0)) {
    from_text("Call", "");  // loads the schema before any deadline runs
    sockaddr_in place{
        .sin_family = AF_INET, .sin_port = 0, .sin_addr = {htonl(INADDR_LOOPBACK)}, .sin_zero = {}};
    socklen_t size = sizeof place;
    const int on = 1;
    ::setsockopt(listener_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    EXPECT_EQ(::bind(listener_, reinterpret_cast<sockaddr*>(&place), size), 0);
    ::listen(listener_, 64);
    ::getsockname(listener_, reinterpret_cast<sockaddr*>(&place), &size);
    address_ = "127.0.0.1:" + std::to_string(ntohs(place.sin_port));
    acceptor_ = std::thread([this] {
        std::vector<std::unique_ptr<Peer>> peers;
        for (int socket = 0;
             (socket = ::accept(listener_, /*addr=*/nullptr, /*addr_len=*/nullptr)) >= 0;) {
            peers.push_back(std::make_unique<Peer>(*this, socket));
        }
    });
}

FakeNode::~FakeNode() {
    ::shutdown(listener_, SHUT_RDWR);
    acceptor_.join();
    ::close(listener_);
}

void FakeNode::on(const std::string& method, std::vector<Answer> answers) {
    const std::lock_guard lock(mutex_);
    scripts_[method] = std::move(answers);
}

std::vector<Seen> FakeNode::seen(const std::string& method) const {
    const std::lock_guard lock(mutex_);
    return seen_.contains(method) ? seen_.at(method) : std::vector<Seen>();
}

Answer FakeNode::answer(const std::string& method, Seen seen) {
    const std::lock_guard lock(mutex_);
    seen_[method].push_back(std::move(seen));
    std::vector<Answer>& script = scripts_[method];
    Answer next = script.empty() ? reply() : script.front();
    if (script.size() > 1) {
        script.erase(script.begin());
    }
    return next;
}

Client FakeNode::client(const detail::Limits& limits, Options options) const {
    options.endpoints.push_back(address_);
    detail::Settings settings = *detail::Settings::load(std::move(options));
    settings.limits = limits;
    return *detail::Link::open(std::move(settings));
}

std::string Seen::request_id() const {
    const std::size_t at = text.find("request_id: ");
    return at == std::string::npos
               ? ""
               : std::string(detail::split(std::string_view(text).substr(at), '\'').at(1));
}

bool eventually(const std::function<bool()>& holds) {
    for (const auto end = detail::Clock::now() + detail::Seconds(30); detail::Clock::now() < end;) {
        if (holds()) {
            return true;
        }
        detail::pause_until(detail::Clock::now() + Milliseconds(2), {});
    }
    return false;
}

}  // namespace kvstore::test
