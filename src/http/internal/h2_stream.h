// One stream of an HTTP/2 connection: a gRPC call, or a plain request.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "async/sync.h"
#include "http/call.h"
#include "http/internal/byte_queue.h"
#include "http/internal/call_framing.h"
#include "http/internal/h2_connection.h"
#include "http/internal/h2_session.h"
#include "http/server.h"

namespace kvstore::http::internal {

// A call's input gets window only while its next message is incomplete. So a service that does not
// read holds one message and one window.
//
// Lifetime  Shared by its connection, while it is open, by serve(), and by itself while pending.
class H2Stream final : private Exchange, private Requester, private Responder, private UnaryAnswer {
public:
    H2Stream(H2Connection& connection, StreamId id, Request head);
    H2Stream(const H2Stream&) = delete;
    H2Stream& operator=(const H2Stream&) = delete;
    virtual ~H2Stream() = default;

    [[nodiscard]] bool is_waiting() const override { return check_waiting().ok(); }

    void take_header(Field field);
    void resolve_client(const ClientResolver& resolver, const env::Connection& connection);
    void end_headers(MonotonicTime now);
    void take_data(ByteView data);
    void end_input();
    void on_closed();
    H2Events::Piece next_piece(std::size_t size_max);
    void give(std::size_t size, Bytes& to);
    // Lets the large message arrive that it has queued for.
    void admit();
    // Makes a wait look again whether it should end.
    void wake();

    [[nodiscard]] bool has_headers() const { return has_headers_; }
    [[nodiscard]] StreamId id() const { return id_; }

    enum class Stage : std::uint8_t {
        kDeclined,  // it needs serve()
        kPending,   // the service will answer, and H2Connection::end_pending() is called then
        kAnswered,
    };
    // Offers a request that has arrived whole to the service. `self` owns this stream.
    void begin(const std::shared_ptr<H2Stream>& self);
    [[nodiscard]] Stage stage() const { return stage_; }
    async::Task<void> serve();

private:
    // ---- h2_stream.cc ----
    [[nodiscard]] Status check_waiting() const;
    async::Task<void> wait(MonotonicTime until);
    void refuse(Status why);
    // Requires: the stream is open. Errors: kOverloaded; the stream is refused.
    Status become_long_lived();
    void give_credit();
    void recount();
    async::Task<Status> wait_for_body();
    async::Task<void> serve_plain();
    bool try_begin_plain();
    void respond(Response response) override;
    void end_pending();
    void refuse_if_too_large(Response& response);
    void send_plain(Response response);

    // ---- h2_stream_feed.cc ----
    class BodyOutlet;
    async::Task<void> serve_feed(std::shared_ptr<Feed> feed);

    // ---- h2_stream_call.cc ----
    [[nodiscard]] const Request& head() const override { return head_; }
    [[nodiscard]] async::Deadline deadline() const override { return deadline_; }
    async::Task<Result<std::optional<Bytes>>> read() override;
    void limit_silence(Duration span) override { silence_max_ = span; }
    void write(ByteView message) override;
    void write_encoded(const MessageEncoder& message) override;
    async::Task<Status> write_large(ByteView start, ByteView rest) override;
    void hold_shared(std::size_t bytes) override;
    async::Task<Status> wait_for_room() override;
    async::Task<Status> pause(Duration span) override;
    void nudge() override;
    void hold(std::size_t bytes) override;
    void keep(std::size_t bytes) override {
        kept_bytes_ = bytes;
        hold(bytes);
    }

    async::Task<Status> sleep(Duration span);
    [[nodiscard]] MonotonicTime note_idle_read(MonotonicTime begin);
    void note_call_headers(MonotonicTime now);
    void look_at_message();
    [[nodiscard]] std::optional<MessagePrefix> find_message() const;
    // Of a call that has arrived whole, with one plain message, and may go on.
    [[nodiscard]] std::optional<ByteView> find_only_message() const;
    [[nodiscard]] Status too_large(const std::string& size) const;
    async::Task<Result<Bytes>> uncompress(Bytes compressed);
    bool try_begin_call();
    void set(UnaryEnd end) override;
    void reply(const MessageEncoder& message) override;
    async::Task<void> serve_call();
    void queue(ByteView message);
    void queue(const MessageEncoder& message);
    void announce_output();
    void finish(CallEnd end);
    void send_end();

    H2Connection& connection_;
    const StreamId id_;
    Request head_;
    std::size_t head_bytes_ = 0;
    async::Deadline deadline_;
    Stage stage_ = Stage::kDeclined;
    std::shared_ptr<H2Stream> self_;  // while pending, once begin() has returned

    ByteQueue input_;
    std::size_t owed_bytes_ = 0;  // of window
    Status refusal_;              // not ok: no more input is kept
    enum class Large : std::uint8_t { kNone, kQueued, kAdmitted };
    Large large_ = Large::kNone;  // of the message that is arriving
    MonotonicTime arrived_at_;    // its last bytes, once it is admitted
    std::optional<Duration> silence_max_;

    ByteQueue output_;
    std::optional<Bytes> postponed_;  // during write_large(): the messages that follow it
    enum class Answer : std::uint8_t {
        kOpen,
        kWritten,  // next_piece() ends the stream with the last of output_
        kEnded,    // without next_piece()
    };
    Answer answer_ = Answer::kOpen;
    CallEnd end_;

    StreamSizes sizes_;  // as the connection knows them
    std::size_t held_bytes_ = 0;
    std::size_t kept_bytes_ = 0;
    std::size_t feed_bytes_ = 0;  // held by a feed or by hold_shared(); freed with the stream
    std::size_t inflating_bytes_ = 0;
    std::array<async::OneShot<bool>*, 2> waiters_{};  // a reader and a writer
    bool is_nudged_ = false;
    enum class Life : std::uint8_t { kShort, kLong, kRefused };
    Life life_ = Life::kShort;  // see H2Connection::add_long_lived()

    bool is_call_ = false;
    bool is_gzip_ = false;
    bool has_headers_ = false;
    bool has_large_head_ = false;
    bool has_input_ended_ = false;
    bool has_responded_ = false;
    bool is_closed_ = false;
};

}  // namespace kvstore::http::internal
