// One HTTP/2 connection of the server: which streams run, and what they may hold together.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "env/client_budget.h"
#include "env/timer.h"
#include "http/internal/h2_session.h"
#include "http/internal/link.h"
#include "http/server.h"

namespace kvstore::http::internal {

class H2Stream;

// A connection on its way to another core, with the state of its header compression.
struct MovedH2 final : env::DetachedConnection {
    std::unique_ptr<env::DetachedConnection> stream;
    std::unique_ptr<H2Session> session;
};

// In bytes.
struct StreamSizes {
    std::size_t input = 0;     // headers, what has come and was not read, what a feed holds
    std::size_t output = 0;    // what was written and not sent
    std::size_t admitted = 0;  // of a large message that is arriving
    std::size_t held = 0;      // by the service
    std::size_t kept = 0;      // of these, for as long as the client likes
};

// Streams begin in the order of their numbers. They wait while the client has many replies to take,
// and while many that it has reset still run. Large messages arrive a few at a time.
//
// The limit on streams makes a client queue a burst of calls in its own memory. Long-lived streams,
// which wait for events or for their client, would use it up. So the limit rises with their number,
// and the memory budget bounds them.
//
// Lifetime  Shared by the connection's handler and the streams that run, which may outlive the
//           connection.
class H2Connection final : public Link,
                           public env::MemoryHolder,
                           private H2Events,
                           private async::TurnEndHook,
                           public std::enable_shared_from_this<H2Connection> {
public:
    // `session` is null for a new connection.
    H2Connection(Server& server, env::Connection& connection, std::unique_ptr<H2Session> session);
    H2Connection(const H2Connection&) = delete;
    H2Connection& operator=(const H2Connection&) = delete;
    ~H2Connection() override;

    void on_input() override;
    void on_output_drained() override { settle(); }
    void on_input_end() override;
    void on_closed(const Status& reason) override;
    void close_when_idle() override;
    void give_up() override {}
    void abort() override;
    [[nodiscard]] MonotonicTime used_at() const override { return used_at_; }
    std::unique_ptr<env::DetachedConnection> try_release() override;

    env::Holding measure() override;
    [[nodiscard]] std::string describe() const override;
    void evict(const Status& why) override;

    // ---- for its streams ----

    [[nodiscard]] env::Env& env() const { return server_.env_; }
    [[nodiscard]] Service& service() const { return server_.service_; }
    [[nodiscard]] const ServerOptions& options() const { return server_.options_; }
    // Requires: the stream is not closed.
    [[nodiscard]] H2Session& session() const { return *session_; }
    [[nodiscard]] bool is_open() const { return connection_ != nullptr && !is_closing_; }
    [[nodiscard]] bool is_draining() const { return is_draining_; }
    void count_refusal() { server_.count_refusal(); }
    void recount(const StreamSizes& before, const StreamSizes& now);
    // Counts an open stream as long-lived. Errors: kOverloaded.
    Status add_long_lived();
    void remove_long_lived();
    // H2Stream::admit() is called when there is room.
    void queue_large(StreamId id) { large_.insert(id); }
    // A few bytes of requests can ask for seconds of work, so a connection has a share of each turn.
    // Work counts in bytes that are parsed or compressed; the share takes a few milliseconds.
    static constexpr std::size_t kTurnWork = 256U << 10U;
    void note_work(std::size_t work);
    [[nodiscard]] bool has_used_turn() const { return turn_work_ >= kTurnWork; }
    // Sends what is due, and begins what may begin.
    void settle();
    void update_account() { account_.update(); }
    // Takes a stream that is no longer pending. One later settle() serves all such streams.
    void end_pending(std::shared_ptr<H2Stream> stream);

private:
    void on_stream_begun(StreamId id) override;
    void on_header(StreamId id, Field field) override;
    void on_headers_end(StreamId id) override;
    void on_data(StreamId id, ByteView data) override;
    void on_request_end(StreamId id) override;
    void on_stream_closed(StreamId id) override;
    void on_ping() override;
    Piece next_piece(StreamId id, std::size_t size_max) override;
    void give(StreamId id, std::size_t size, Bytes& to) override;
    void run_at_turn_end() override { turn_work_ = 0; }

    [[nodiscard]] H2Stream* find_stream(StreamId id) const;
    [[nodiscard]] bool is_backed_up() const;
    void send();
    bool admit_large();
    bool begin_streams();
    void begin_stream(const std::shared_ptr<H2Stream>& stream);
    void end_stream();
    void continue_ended();
    static async::Task<void> run(std::shared_ptr<H2Connection> self,
                                 std::shared_ptr<H2Stream> stream);
    void allow_more_later();
    void check_life();
    void close();

    Server& server_;
    std::uint64_t number_;         // in server_.connections_
    env::Connection* connection_;  // null once closed
    std::unique_ptr<H2Session> session_;
    std::map<StreamId, std::shared_ptr<H2Stream>> streams_;  // those that are open
    std::set<StreamId> large_;                               // wait for admit()
    H2Stream* newest_ = nullptr;  // of streams_, or null; saves a lookup for each header
    StreamId last_begun_ = 0;
    std::size_t running_count_ = 0;
    std::size_t long_lived_count_ = 0;              // of the open streams
    std::size_t pending_count_ = 0;                 // of the running streams, including ended_
    std::vector<std::shared_ptr<H2Stream>> ended_;  // see end_pending()
    std::shared_ptr<H2Connection> self_;            // while pending_count_ > 0
    StreamSizes sizes_;                             // of the streams that are open or run
    env::ClientAccount account_;

    std::size_t allowance_;  // no stream begins while sizes_.output is larger
    std::uint64_t given_bytes_ = 0;
    env::Timer allowance_timer_;

    std::size_t turn_work_ = 0;
    env::Timer turn_timer_;

    env::Timer life_timer_;
    MonotonicTime heard_at_;
    MonotonicTime used_at_ = MonotonicTime::min();
    MonotonicTime pinged_at_ = MonotonicTime::min();  // by the client
    unsigned early_ping_count_ = 0;

    bool is_busy_ = false;  // in the session, or in settle()
    bool is_paused_ = false;
    bool is_draining_ = false;
    bool is_closing_ = false;
    bool has_moved_ = false;
};

}  // namespace kvstore::http::internal
