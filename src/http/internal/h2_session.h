// libnghttp2 behind plain types: bytes in, events and bytes out. It does no I/O and keeps no time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "base/bytes.h"
#include "http/internal/h2_request_check.h"

struct nghttp2_session;

namespace kvstore::http::internal {

// Of a gRPC call. The last is only for compressed responses.
inline constexpr std::array<Field, 4> kResponseHead{
    {{":status", "200"},
     {"content-type", "application/grpc"},
     {"grpc-accept-encoding", "identity,deflate,gzip"},
     {"grpc-encoding", "gzip"}}};

// Called from within H2Session::receive() and send(), which it must not call.
class H2Events {
public:
    virtual void on_stream_begun(StreamId id) = 0;
    virtual void on_header(StreamId id, Field field) = 0;
    virtual void on_headers_end(StreamId id) = 0;
    virtual void on_data(StreamId id, ByteView data) = 0;
    virtual void on_request_end(StreamId id) = 0;
    virtual void on_stream_closed(StreamId id) = 0;
    virtual void on_ping() = 0;

    enum class Next : std::uint8_t {
        kMore,      // after an empty piece: once H2Session::resume() is called
        kEnd,       // the stream ends with this piece
        kTrailers,  // H2Session::send_trailers() was called
    };
    struct Piece {
        std::size_t size = 0;
        Next next = Next::kMore;
        std::size_t ready_bytes = 0;  // an estimate of how much the connection sends next
    };
    // Describes the next bytes of a body.
    virtual Piece next_piece(StreamId id, std::size_t size_max) = 0;
    // Moves those bytes to the end of `to`.
    virtual void give(StreamId id, std::size_t size, Bytes& to) = 0;

protected:
    ~H2Events() = default;
};

// The server's end of a connection. Streams get window only through credit() and widen().
//
// Runs on   One core at a time.
class H2Session {
public:
    struct Limits {
        std::size_t streams_max = 0;
        std::size_t header_bytes_max = 0;
    };
    static constexpr std::size_t kStreamWindow = 65'535;
    static constexpr std::size_t kWideWindow = 1U << 20U;

    explicit H2Session(Limits limits);
    H2Session(const H2Session&) = delete;
    H2Session& operator=(const H2Session&) = delete;
    ~H2Session();

    // `events` lives until the last receive() and send(), or until it is replaced.
    void tell(H2Events* events) { events_ = events; }

    // After a breach of the protocol it says goodbye, and is over.
    // Returns: how many bytes it took; all but the first few of a frame.
    std::size_t receive(ByteView input);
    // Appends what is due, until that is `bytes_max` or more.
    void send(Bytes& to, std::size_t bytes_max);
    // Whether the connection should be closed.
    [[nodiscard]] bool is_over() const;

    // The newest stream that the client has begun.
    [[nodiscard]] StreamId last_stream() const;

    enum class Body : std::uint8_t { kNone, kFollows };
    void respond(StreamId id, std::span<const Field> fields, Body body);
    // The headers of an uncompressed gRPC response, and the trailers of a successful one.
    void respond_to_call(StreamId id);
    void send_ok_trailers(StreamId id);
    // Sends the interim status 100.
    void ask_for_body(StreamId id);
    void resume(StreamId id);
    void send_trailers(StreamId id, std::span<const Field> fields);

    // Lets the client send so many bytes more.
    void credit(StreamId id, std::size_t bytes);
    // Gives the stream a window of kWideWindow.
    void widen(StreamId id);

    // How many streams the client may have open.
    [[nodiscard]] std::size_t streams_max() const { return streams_max_; }
    // The limit never falls, because that would refuse streams that are on their way.
    void raise_streams_max(std::size_t count);

    void ping();
    // Says goodbye. Streams after `last` are closed, and the client may repeat them elsewhere.
    void drain(StreamId last);
    // Says ENHANCE_YOUR_CALM with `why`, and is over.
    void dismiss(std::string_view why);

private:
    struct Callbacks;

    void feed(ByteView input);
    void reserve_output(StreamId id, std::size_t ready_bytes);

    nghttp2_session* session_ = nullptr;
    H2Events* events_ = nullptr;
    Bytes* output_ = nullptr;     // during send()
    std::size_t output_end_ = 0;  // the size at which send() stops
    H2RequestCheck check_;
    std::size_t streams_max_;
    std::size_t continuations_max_;
    std::size_t frame_left_;  // bytes before the next frame
    std::uint32_t newest_stream_ = 0;
    std::size_t continuation_count_ = 0;  // of the header block that is arriving
    bool has_failed_ = false;             // nothing more is received
};

}  // namespace kvstore::http::internal
