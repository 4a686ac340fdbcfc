// One connection: reads requests, decides whether and how each may run, and starts it.
//
// State with rules of its own is a class of its own: RequestReader (input), Pipeline (commands under
// way, and the order of replies), TransactionQueue (MULTI and WATCH), ReadQueue and Subscriber.
// While the pipeline is empty, a reply goes straight to the output and nothing is allocated.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "access/access.h"
#include "base/time.h"
#include "env/client_budget.h"
#include "env/client_flow.h"
#include "env/duplex_handler.h"
#include "env/network.h"
#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/pipeline.h"
#include "frontend/resp/internal/reads/read_queue.h"
#include "frontend/resp/internal/request_reader.h"
#include "frontend/resp/internal/subscriber.h"
#include "frontend/resp/internal/transaction.h"
#include "redis/key_client.h"

namespace kvstore::resp {

class Hub;
class Tracker;
class Waiter;
struct MovingSession;
struct RedirectTarget;

// What CLIENT PAUSE holds back.
enum class Pause : std::uint8_t { kNone, kWrites, kAll };

enum class ReplyMode : std::uint8_t { kOn, kOff, kSkipNext, kSkip };

// The plain values of a connection, which its commands set and CLIENT INFO shows.
// Only Session::select() changes the database.
struct ClientInfo : redis::ClientState {
    redis::Protocol protocol = redis::Protocol::kResp2;
    ReplyMode reply_mode = ReplyMode::kOn;
    std::string name;
    std::string library_name;
    std::string library_version;
    std::string_view last_command = "NULL";
    std::uint64_t connected_ms = 0;
};

// Lifetime  Owned by its connection. Slots outlive it where their work is under way.
// Runs on   One core.
class Session final : public env::DuplexHandler,
                      public redis::KeyClient,
                      private env::MemoryHolder {
public:
    Session(Hub& hub, env::Connection& connection, std::uint64_t id);
    ~Session() override;

    void on_input(env::Connection& connection) override;
    void on_output_drained(env::Connection& connection) override;
    void on_input_end(env::Connection& connection) override;
    void on_closed(env::Connection& connection, const Status& reason) override;

    // ---- its parts ----

    [[nodiscard]] std::uint64_t id() const { return id_; }
    [[nodiscard]] Hub& hub() const { return hub_; }
    [[nodiscard]] env::Connection& connection() const { return connection_; }
    [[nodiscard]] ClientInfo& client() { return client_; }
    [[nodiscard]] Pipeline& pipeline() { return pipeline_; }
    [[nodiscard]] ReadQueue& read_queue() { return read_queue_; }
    [[nodiscard]] TransactionQueue& transaction() { return transaction_; }
    [[nodiscard]] Subscriber& subscriber() { return subscriber_; }
    // Null unless a blocking command is under way.
    [[nodiscard]] Waiter* waiter() const { return waiter_; }
    void use_waiter(Waiter* waiter) { waiter_ = waiter; }
    [[nodiscard]] bool is_blocked() const;
    // Null while CLIENT TRACKING is off.
    [[nodiscard]] Tracker* tracker() const { return tracker_.get(); }
    // Returns the tracker that it has, if there is one.
    Tracker& start_tracking();
    void stop_tracking();
    // The session stays on this core from now on.
    [[nodiscard]] std::shared_ptr<RedirectTarget> as_redirect_target();

    // ---- what its commands run with ----

    void select(unsigned database, kv::KeyspaceHandle keyspace);
    void use_caller(security::CallerHandle caller) { reads_.caller = std::move(caller); }
    // Whether the requests of the next batch are sampled for hot keys. select() turns it off.
    void set_next_sampled(bool is_sampled) { is_next_sampled_ = is_sampled; }
    void use_consistency(kv::Consistency level, Duration max_staleness);
    // Whether this read resets the idle time of its keys.
    [[nodiscard]] bool touches_keys(const CommandSpec& spec) const {
        return spec.touches_keys(client_.is_no_touch);
    }
    // Whether a replica that lags may serve its reads.
    [[nodiscard]] bool allows_stale_reads() const {
        return !kv::is_linearizable(reads_.consistency);
    }
    // CLIENT REQUEST: the id of the next write command or EXEC.
    void use_request(txn::RequestId request);
    [[nodiscard]] txn::RequestId request() const { return request_; }
    [[nodiscard]] bool has_request() const override { return has_mode_ && request_.is_set(); }
    [[nodiscard]] bool has_queued_reads() const override { return !read_queue_.empty(); }
    [[nodiscard]] bool has_uncertain_reads() const override {
        return pipeline_.has_uncertain_reads();
    }
    // CLIENT TRACE: the parent of the next command or EXEC.
    void use_trace(std::optional<trace::Parent> parent);
    [[nodiscard]] bool is_subscribed() const { return subscriber_.count() > 0; }
    // In RESP2 a reply looks like a message, so a subscriber may use only a few commands.
    [[nodiscard]] bool takes_only_messages() const {
        return is_subscribed() && client_.protocol == redis::Protocol::kResp2;
    }
    // To be called when the subscriptions, `is_no_touch` or Hub::is_observed() have changed.
    void note_mode() { has_mode_ = has_own_mode() || is_observed_; }
    // Makes it like a new connection, except for its id.
    void reset();

    // ---- replies and input ----

    // Whether an earlier command has not been answered yet.
    [[nodiscard]] bool has_slots() const { return !pipeline_.empty(); }
    [[nodiscard]] ReplyWriter writer(Bytes& to);
    // Sends an error after the replies that are due. Handlers use Call::fail() instead.
    void send_error(std::string_view error);
    // For the pipeline, when a command has finished.
    void on_command_done();
    // For the read queue, when it may have written to the output.
    void on_reads_served();
    // Whether the output has room for more replies.
    [[nodiscard]] bool takes_replies() const { return !is_evicted_ && !flow_.is_backed_up(); }
    // For the waiter, when an attempt has found nothing.
    void on_blocked();
    // Whether the next request may start.
    [[nodiscard]] bool can_parse() const;
    // Continues with paused reads and stalled input.
    void resume();
    // When the rest of a partly received request must have arrived; max() if there is none.
    [[nodiscard]] MonotonicTime request_due() const;
    // Ends the connection, because the rest did not arrive.
    void give_up_request();

    // ---- closing and moving ----

    // Closes after the commands so far have been answered; nothing more is parsed.
    void close_after_replies();
    // As if the client had sent its last byte: closes once all received requests are answered.
    void close_when_idle();
    void close_now();
    [[nodiscard]] bool is_closing() const { return is_closing_; }
    [[nodiscard]] bool has_input_ended() const { return has_input_ended_; }
    // Ends the session on this core, if it is between two requests and has no transaction or mode.
    std::optional<MovingSession> try_release();
    // Continues a released session. Requires: this one is new.
    void take_over(MovingSession& moved);
    [[nodiscard]] bool has_moved() const { return has_moved_; }

    // ---- memory ----

    // Whether the budget has ended the connection. No more replies need to be built then.
    [[nodiscard]] bool is_evicted() const { return is_evicted_; }
    // The memory that the session holds besides its input and output.
    [[nodiscard]] std::size_t command_bytes() const;
    // Records that it holds `bytes` more. May evict any connection, this one too.
    void note_growth(std::size_t bytes) {
        unreported_bytes_ += bytes;
        if (unreported_bytes_ > env::ClientBudget::kExemptBytes) {
            report_memory();
        }
    }
    [[nodiscard]] std::string describe() const override;

    // For the core's list of sessions.
    Session* previous = nullptr;
    Session* next = nullptr;
    bool is_resume_due = false;

private:
    [[nodiscard]] bool has_own_mode() const {
        return request_.is_set() || is_subscribed() || tracker_ != nullptr || client_.is_no_touch;
    }
    void process();
    std::size_t run_batch(Requests batch, std::size_t& taken);
    [[nodiscard]] bool may_use_runs() const;
    std::size_t try_run(Requests requests, std::size_t begin);
    bool run_alone(const Request& request, std::size_t begin);
    void end_processing(std::size_t taken);
    bool rejects_long_request();
    bool close_if_over();
    void note_rest_of_input(std::size_t taken, std::size_t rest);
    void wake_when_possible();
    void update_flow();
    void stop_waiter();
    void stop_redirects();
    void look_up_keyspace();

    // A request passes these in this order. A plain one starts at dispatch().
    bool dispatch_traced(const CommandSpec* spec, Arguments arguments);
    bool dispatch_in_mode(const CommandSpec* spec, Arguments arguments);
    bool dispatch_observed(const CommandSpec* spec, Arguments arguments);
    bool dispatch(const CommandSpec* spec, Arguments arguments);
    bool run(const CommandSpec& spec, Arguments arguments);
    bool run_read(const CommandSpec& spec, Arguments arguments);
    bool run_handler(const CommandSpec& spec, Arguments arguments);
    bool run_first(const CommandSpec& spec, Arguments arguments);

    void enqueue(const CommandSpec& spec, Arguments arguments);
    void reject(const CommandSpec* spec, std::string_view error);
    // CLIENT REPLY SKIP covers one request, whether it runs or is rejected.
    void advance_reply_mode();
    void send_reply(ByteView reply);
    void note_started(Requests requests);

    env::Holding measure() override;
    void evict(const Status& why) override;
    void report_memory();
    void close_as_too_large();

    Hub& hub_;
    env::Connection& connection_;
    const std::uint64_t id_;
    RequestReader reader_;
    Pipeline pipeline_;
    ReadQueue read_queue_{hub_, *this};
    TransactionQueue transaction_;
    Subscriber subscriber_{*this};
    Waiter* waiter_ = nullptr;
    std::unique_ptr<Tracker> tracker_;
    std::shared_ptr<RedirectTarget> redirect_target_;
    ClientInfo client_;
    txn::RequestId request_;
    std::optional<trace::Parent> next_trace_;

    env::ClientFlow flow_;
    std::size_t unreported_bytes_ = 0;               // growth that the account has not seen
    std::optional<MonotonicTime> unfinished_since_;  // a request has partly arrived

    bool is_processing_ = false;
    bool needs_no_slots_ = false;  // the next request waits until all before it are answered
    bool is_write_next_ = false;   // the next request is a write that a pause held back
    bool is_stalled_ = false;      // input was left though it may hold requests
    bool is_evicted_ = false;
    bool is_closing_ = false;  // nothing more is parsed
    bool has_input_ended_ = false;
    bool has_moved_ = false;
    bool is_next_sampled_ = true;  // false: the batch may use more than one keyspace
    bool has_mode_ = false;        // see note_mode(): one test for plain commands
    const Pause& pause_;           // of the core
    const bool& is_guarded_;       // of the core
    const bool& is_observed_;      // of the core
};

inline Call::Call(redis::Executor& executor,
                  Session& session,
                  const CommandSpec& spec,
                  Arguments arguments,
                  ReplyWriter reply)
    : KeyCall(executor, session, spec, arguments, reply), session_(session) {}

// A session on its way to another core. It holds nothing of the core that it has left.
struct MovingSession {
    std::unique_ptr<env::DetachedConnection> stream;
    std::uint64_t id = 0;
    kv::KeyspaceInfo keyspace;
    kv::Consistency consistency = kv::Consistency::kLinearizable;
    Duration max_staleness{};
    kv::SessionToken seen;
    std::optional<security::Caller> caller;
    ClientInfo client;
    std::size_t read_bytes = 0;
};

}  // namespace kvstore::resp
