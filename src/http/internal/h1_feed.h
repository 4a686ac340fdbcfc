// The outlet of a feed on a connection of HTTP/1.1.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "async/sync.h"
#include "base/callback.h"
#include "env/client_budget.h"
#include "env/env.h"
#include "env/network.h"
#include "http/feed.h"
#include "http/internal/response_writer.h"
#include "http/internal/websocket.h"

namespace kvstore::http::internal {

// Lifetime  From the head of the answer until the feed has returned. It may outlive the connection.
// Never     Closes the connection: it makes waits fail, and leaves the rest to its owner.
class H1Feed final : public FeedOutlet {
public:
    // `on_read` is called when the input can be taken again, and calls on_input().
    H1Feed(env::Env& env,
           env::Connection& connection,
           env::ClientAccount& account,
           FeedForm form,
           const Feed& feed,
           Callback<void()> on_read);
    H1Feed(const H1Feed&) = delete;
    H1Feed& operator=(const H1Feed&) = delete;
    virtual ~H1Feed() = default;

    // Takes what the client has sent. Only the frames of a WebSocket mean anything. It stops
    // after a message that has not been read.
    void on_input();
    void on_input_end() { end(End::kClientLeft); }
    void on_server_stops() { end(End::kServerStops); }
    void on_closed();
    // Writes the end of the body.
    void finish();
    // Whether the client still listens, and no request of it was discarded.
    [[nodiscard]] bool may_take_next_request() const {
        return end_ == End::kNone && !has_discarded_input_;
    }
    [[nodiscard]] std::size_t held_bytes() const { return held_bytes_ + message_.size(); }

    void write(ByteView message) override { send(message, Fragment::kLast); }
    void write_piece(ByteView piece) override { send(piece, Fragment::kMoreFollow); }
    async::Task<Result<std::optional<Bytes>>> read() override;
    void stop_reading() override;
    async::Task<Status> wait_for_room() override;
    async::Task<Status> pause(Duration span) override;
    void nudge() override;
    void hold(std::size_t bytes) override;

private:
    enum class End : std::uint8_t { kNone, kClientLeft, kServerStops };

    void end(End why);
    [[nodiscard]] Status check_waiting() const;
    [[nodiscard]] bool may_send() const { return connection_ != nullptr && !has_sent_close_; }
    [[nodiscard]] bool has_room() const;
    void send(ByteView bytes, Fragment fragment);
    void send_pong();
    void send_close(CloseCode code, std::string_view why);
    async::Task<void> wait(Duration span);
    void wake();

    env::Env& env_;
    env::Connection* connection_;  // null once closed
    env::ClientAccount& account_;
    async::OneShot<bool>* waiter_ = nullptr;
    std::size_t held_bytes_ = 0;
    FrameReader reader_;
    Callback<void()> on_read_;
    async::Event readable_;
    Bytes message_;  // what has arrived of the client's next message
    std::size_t read_count_ = 0;
    std::optional<Bytes> owed_pong_;  // without room, only the newest ping is answered
    const FeedForm form_;
    End end_ = End::kNone;
    bool is_reading_;
    bool has_message_ = false;  // message_ is complete
    bool is_nudged_ = false;
    bool is_in_message_ = false;
    bool has_sent_close_ = false;
    bool has_discarded_input_ = false;
};

}  // namespace kvstore::http::internal
