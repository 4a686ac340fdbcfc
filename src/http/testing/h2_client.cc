#include "http/testing/h2_client.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <nghttp2/nghttp2.h>

#include "base/coding.h"
#include "base/parse.h"
#include "env/timer.h"
#include "http/testing/http_fixture.h"

namespace kvstore::http::testing {
namespace {

constexpr std::size_t kFrameHeadSize = 9;
constexpr std::size_t kPayloadMax = 16'384;
constexpr std::uint8_t kAck = 1;

Bytes four_bytes(std::size_t number) {
    Bytes bytes;
    put_big_endian32(bytes, static_cast<std::uint32_t>(number));
    return bytes;
}

void put_literal(Bytes& to, std::string_view text) {
    constexpr std::size_t kShortMax = 127;
    to += static_cast<char>(std::min(text.size(), kShortMax));
    if (text.size() >= kShortMax) {
        put_varint(to, text.size() - kShortMax);
    }
    to += text;
}

}  // namespace

Bytes frame(Frame type, std::uint8_t flags, std::uint32_t stream, ByteView payload) {
    return four_bytes(payload.size()).substr(1) + static_cast<char>(type) +
           static_cast<char>(flags) + four_bytes(stream) + Bytes(payload);
}

Bytes header_block(const Headers& headers) {
    Bytes block;
    for (const auto& [name, value] : headers) {
        block += '\0';
        put_literal(block, name);
        put_literal(block, value);
    }
    return block;
}

Headers call_headers(std::string path, const Headers& more) {
    Headers headers{{":method", "POST"},
                    {":scheme", "http"},
                    {":path", std::move(path)},
                    {":authority", "n1"},
                    {"content-type", "application/grpc"}};
    headers.insert(headers.end(), more.begin(), more.end());
    return headers;
}

Bytes message(ByteView content, char form) {
    return form + four_bytes(content.size()) + Bytes(content);
}

std::string Heard::header(std::string_view name) const {
    return std::string(find_header(headers, name).value_or(""));
}

std::optional<CallCode> Heard::code() const {
    const auto number = has_ended ? parse_uint64(header("grpc-status")) : std::nullopt;
    return number ? std::optional(static_cast<CallCode>(*number)) : std::nullopt;
}

std::vector<Bytes> Heard::messages() const {
    std::vector<Bytes> all;
    for (std::size_t at = 0; at + 5 <= data.size(); at += 5 + all.back().size()) {
        all.push_back(data.substr(at + 5, load_big_endian32(&data[at + 1])));
    }
    return all;
}

// ---- the client ----

H2Client::H2Client(std::unique_ptr<RawClient> raw) : raw_(std::move(raw)) {
    nghttp2_hd_inflate_new(&inflater_);
    queued_ = Bytes(kPreface) + frame(Frame::kSettings, 0, 0, "");
    open_window(0, 1U << 30U);
}

H2Client::~H2Client() {
    nghttp2_hd_inflate_del(inflater_);
}

std::uint32_t H2Client::begin(const Headers& headers) {
    const std::uint32_t id = std::exchange(next_stream_, next_stream_ + 2);
    const Bytes block = header_block(headers);
    for (std::size_t at = 0; at < block.size(); at += kPayloadMax) {
        queued_ += frame(at == 0 ? Frame::kHeaders : Frame::kContinuation,
                         at + kPayloadMax >= block.size() ? kEndHeaders : 0,
                         id,
                         ByteView(block).substr(at, kPayloadMax));
    }
    streams_[id];
    return id;
}

void H2Client::reset(std::uint32_t stream) {
    queued_ += frame(Frame::kReset, 0, stream, four_bytes(NGHTTP2_CANCEL));
}

void H2Client::open_window(std::uint32_t stream, std::uint32_t bytes) {
    queued_ += frame(Frame::kWindow, 0, stream, four_bytes(bytes));
}

std::uint32_t H2Client::ask(const Headers& headers, ByteView data) {
    const std::uint32_t id = begin(headers);
    write(id, data);
    end(id);
    return id;
}

const Heard& H2Client::call(const Headers& headers, ByteView data) {
    const std::uint32_t id = ask(headers, data);
    talk();
    return heard(id);
}

void H2Client::queue_data() {
    for (auto& [id, stream] : streams_) {
        while (!stream.heard.reset && (!stream.unsent.empty() || stream.is_ending)) {
            const std::size_t size =
                std::min({stream.unsent.size(), stream.window, window_, kPayloadMax});
            const bool ends = stream.is_ending && size == stream.unsent.size();
            if (size == 0 && !ends) {
                break;
            }
            queued_ += frame(
                Frame::kData, ends ? kEndStream : 0, id, ByteView(stream.unsent).substr(0, size));
            stream.unsent.erase(0, size);
            stream.window -= size;
            window_ -= size;
            stream.is_ending = stream.is_ending && !ends;
        }
    }
}

void H2Client::talk() {
    for (bool has_heard = true; has_heard;) {
        queue_data();
        const Bytes news = raw_->is_closed() ? raw_->take() : raw_->ask(std::exchange(queued_, {}));
        has_heard = !news.empty();
        unheard_ += news;
        ByteView rest = unheard_;
        while (rest.size() >= kFrameHeadSize) {
            const std::size_t size = load_big_endian32(&rest.front()) >> 8U;
            if (rest.size() < kFrameHeadSize + size) {
                break;
            }
            hear(static_cast<Frame>(rest[3]),
                 static_cast<std::uint8_t>(rest[4]),
                 load_big_endian32(&rest[5]),
                 rest.substr(kFrameHeadSize, size));
            rest.remove_prefix(kFrameHeadSize + size);
        }
        unheard_ = Bytes(rest);
    }
}

void H2Client::hear(Frame type, std::uint8_t flags, std::uint32_t id, ByteView payload) {
    const std::uint32_t number = payload.size() >= 4 ? load_big_endian32(&payload.front()) : 0;
    Stream& stream = streams_[id];
    if (type == Frame::kData || type == Frame::kHeaders) {
        type == Frame::kData ? void(stream.heard.data += payload)
                             : hear_headers(payload, stream.heard.headers);
        stream.heard.has_ended = (flags & kEndStream) != 0;
        stream.heard.ended_at = heard_bytes_ += payload.size();
    } else if (type == Frame::kReset) {
        stream.heard.reset = number;
    } else if (type == Frame::kWindow) {
        (id == 0 ? window_ : stream.window) += number;
    } else if (type == Frame::kGoaway) {
        goodbye_ = {.last_stream = number,
                    .code = load_big_endian32(&payload[4]),
                    .why = std::string(payload.substr(8))};
    } else if ((flags & kAck) == 0) {
        queued_ += frame(type, kAck, 0, type == Frame::kPing ? payload : "");
    }
}

void H2Client::hear_headers(ByteView block, Headers& to) {
    for (int flags = 0; (flags & NGHTTP2_HD_INFLATE_FINAL) == 0;) {
        nghttp2_nv field{};
        const auto* const bytes = reinterpret_cast<const std::uint8_t*>(block.data());
        const ssize_t used =
            nghttp2_hd_inflate_hd2(inflater_, &field, &flags, bytes, block.size(), 1);
        KVSTORE_ASSERT(used >= 0);
        block.remove_prefix(static_cast<std::size_t>(used));
        if ((flags & NGHTTP2_HD_INFLATE_EMIT) != 0) {
            to.emplace_back(std::string(field.name, field.name + field.namelen),
                            std::string(field.value, field.value + field.valuelen));
        }
    }
    nghttp2_hd_inflate_end_headers(inflater_);
}

// ---- the service ----

bool ScriptedCalls::try_begin(const Request& head,
                              ByteView message,
                              async::Deadline /*deadline*/,
                              UnaryAnswer& answer) {
    if (head.path == "/now") {
        answer.set(UnaryEnd{.reply = Bytes(message)});
    } else if (head.path == "/held") {
        held.push_back(&answer);
    }
    return head.path == "/now" || head.path == "/held";
}

async::Task<Status> ScriptedCalls::read_all(Exchange* exchange) {
    const bool echoes = exchange->head().path != "/sum";
    for (std::size_t sum = 0;;) {
        KVSTORE_CO_TRY(const std::optional<Bytes> next, co_await exchange->read());
        if (!next) {
            if (!echoes) {
                exchange->write(std::to_string(sum));
            }
            co_return Status();
        }
        sum += next->size();
        if (echoes) {
            exchange->write(*next);
            KVSTORE_CO_TRY_OK(co_await exchange->wait_for_room());
        }
    }
}

async::Task<Status> ScriptedCalls::act(Exchange* exchange) {
    const std::string& path = exchange->head().path;
    if (path == "/hasty" || path == "/hasty-flood") {
        exchange->limit_silence(std::chrono::seconds(1));
    }
    if (path == "/hasty" || path == "/held" || path == "/now" || path == "/echo" ||
        path == "/sum") {
        co_return co_await read_all(exchange);
    }
    if (path == "/pieces") {
        const Bytes rest(1U << 20U, 'x');
        env::Timer timer(env_.clock);
        timer.start(env_.clock.now() + std::chrono::seconds(1),
                    [exchange] { exchange->write("after"); });
        co_return co_await exchange->write_large("start", rest);
    }
    if (path == "/deaf") {
        co_return co_await exchange->pause(std::chrono::hours(1));
    }
    if (path == "/stuck") {
        co_await env_.clock.sleep(std::chrono::seconds(1));
        co_return Status();
    }
    while (path.ends_with("flood") || path == "/large") {
        const Bytes piece(path == "/large" ? 1U << 20U : 10'000, 'x');
        written_bytes += piece.size();
        exchange->write(piece);
        if (path == "/large" || written_bytes >= flood_bytes_max) {
            co_return Status();
        }
        KVSTORE_CO_TRY_OK(co_await exchange->wait_for_room());
    }
    co_return Status(Code::kNotFound, std::string(exchange->head().header("x-say").value_or("")));
}

async::Task<CallEnd> ScriptedCalls::call(Exchange* exchange) {
    ++begun_count;
    ++running_count;
    const Status status = co_await act(exchange);
    --running_count;
    const std::string text(status.message());
    co_return CallEnd{.code = call_code_of(status), .message = text, .details = text};
}

}  // namespace kvstore::http::testing
