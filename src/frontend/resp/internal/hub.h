// What the connections of one core share: the store, the pool of slots, the list of clients,
// settings and statistics.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "access/access.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/time.h"
#include "env/network.h"
#include "env/on_core.h"
#include "env/timer.h"
#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/assembly.h"
#include "frontend/resp/internal/blocking/wait_queues.h"
#include "frontend/resp/internal/command_log/command_meter.h"
#include "frontend/resp/internal/command_log/slow_log.h"
#include "frontend/resp/internal/configuration.h"
#include "frontend/resp/internal/messages/broadcast.h"
#include "frontend/resp/internal/messages/delivery.h"
#include "frontend/resp/internal/messages/publisher.h"
#include "frontend/resp/internal/notifications.h"
#include "frontend/resp/internal/reads/read_run.h"
#include "frontend/resp/internal/runs.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/internal/slot.h"
#include "frontend/resp/internal/tracking/tracking_table.h"
#include "frontend/resp/server.h"
#include "kv/types/request_meter.h"
#include "metrics/registry.h"
#include "redis/command_table.h"
#include "redis/executor.h"
#include "redis/text/reply_writer.h"

namespace kvstore::resp {

// How many there were in each second.
class Rate {
public:
    void count(std::uint64_t now_ms, std::uint64_t times = 1) {
        go_to(now_ms / kSecondMs);
        current_ += times;
    }
    // Of the last second that is over.
    [[nodiscard]] std::uint64_t per_second(std::uint64_t now_ms) {
        go_to(now_ms / kSecondMs);
        return last_;
    }

private:
    static constexpr std::uint64_t kSecondMs = 1000;

    void go_to(std::uint64_t second) {
        if (second != second_) {
            last_ = second == second_ + 1 ? current_ : 0;
            current_ = 0;
            second_ = second;
        }
    }

    std::uint64_t second_ = 0;
    std::uint64_t current_ = 0;
    std::uint64_t last_ = 0;
};

struct Statistics {
    std::uint64_t connections = 0;
    std::uint64_t rejected_connections = 0;
    std::uint64_t commands = 0;
    std::uint64_t hits = 0;
    std::uint64_t misses = 0;
    std::uint64_t errors = 0;
    std::uint64_t input_bytes = 0;
    std::uint64_t output_bytes = 0;
};

// What INFO counts, of one core or of several.
struct Totals {
    Statistics statistics;
    std::uint64_t commands_per_second = 0;
    std::vector<CommandStatistics> commands;  // by CommandSpec::number
    std::map<std::string, std::uint64_t, std::less<>> errors;
    // Hashes of the names that have subscribers, since several cores may have one name.
    std::set<std::size_t> channels;
    std::set<std::size_t> patterns;
    std::set<std::size_t> shard_channels;
    std::size_t cached_scripts = 0;  // on the core that has the most
    std::size_t blocked_clients = 0;
    std::size_t tracking_clients = 0;
    std::size_t tracked_keys = 0;
    std::size_t tracked_prefixes = 0;

    void add(const Totals& other);
};

// Lifetime  Owned by the server. stop() before destruction.
// Runs on   One core.
class Hub final : public redis::ErrorCounter, private access::RulesListener {
public:
    // `home` is the home core's hub; null on the home core.
    Hub(redis::Executor& executor,
        env::ClientBudget& budget,
        Options options,
        metrics::Registry& registry,
        const Hub* home);
    virtual ~Hub();
    Hub(const Hub&) = delete;
    Hub& operator=(const Hub&) = delete;

    std::unique_ptr<env::ConnectionHandler> accept(env::Connection& connection);
    // As accept(), for a connection inside the node.
    // Errors: kUnavailable: the server is stopping. kOverloaded: there are too many clients.
    Result<std::unique_ptr<Session>> open_session(env::Connection& connection);
    async::Task<void> stop();

    [[nodiscard]] redis::Executor& executor() { return executor_; }
    [[nodiscard]] access::Access& access() { return access_; }
    [[nodiscard]] env::Env& env() { return access_.env(); }
    [[nodiscard]] env::ClientBudget& budget() { return budget_; }
    [[nodiscard]] Options& options() { return options_; }
    [[nodiscard]] const redis::CommandTable& commands() const { return commands_; }
    [[nodiscard]] Notifications& notifications() { return notifications_; }
    [[nodiscard]] WaitQueues& wait_queues() { return wait_queues_; }
    [[nodiscard]] TrackingTable& tracking() { return tracking_; }
    [[nodiscard]] redis::Scripts& scripts() { return executor_.scripts(); }
    [[nodiscard]] redis::Functions& functions() { return executor_.functions(); }
    // Whether the cluster takes commands over several shards, and request ids.
    [[nodiscard]] bool has_transactions() { return access_.level() > kFirstLevel; }
    // Whether a write takes effect inside its proposal.
    [[nodiscard]] bool applies_at_once() const { return options_.durability == "memory"; }
    // The date, which may jump.
    [[nodiscard]] std::uint64_t now_ms() { return access_.now_ms(); }
    // Since some moment, as of this turn; cheap.
    [[nodiscard]] std::uint64_t turn_ms() { return executor_.turn_ms(); }

    // ---- other cores (hub_cores.cc) ----

    [[nodiscard]] bool is_only() const { return assembly_->hubs.size() == 1; }
    [[nodiscard]] Assembly& assembly() { return *assembly_; }
    // Only the home core may call into it.
    [[nodiscard]] Hub& home() { return *assembly_->hubs.front(); }
    // Returns: what `function` returns on the home core.
    template <typename Function>
    auto call_at_home(Function function) {
        return env::call_on_core(&env(), env::kHomeCore, std::move(function));
    }
    // Calls `work` with the hub of each core, on that core. The calls may run at the same time.
    async::Task<void> call_on_all(Callback<void(Hub& hub)> work);
    // As RespServer::move_sessions().
    async::Task<std::size_t> move_sessions(env::CoreId from, env::CoreId to, env::MoveOrder order);

    // ---- all cores of all nodes (messages/) ----

    // Has every core of every node answer `request`, this one included.
    // Suspends: until this node has answered, and until the others have or the subject's timeout
    //           has passed. The task must end before stop() does, as those that hold a slot do.
    async::Task<redis::BroadcastResult> broadcast(Broadcast subject, Bytes request);
    [[nodiscard]] Publisher& publisher() { return publisher_; }
    [[nodiscard]] Delivery& delivery() { return delivery_; }
    // Copies the message, and sends it after this core's earlier ones. It only queues, so any
    // completion may call it. It checks no permission, and drops what Publisher::check() refuses.
    void publish_later(bool is_sharded, ByteView channel, ByteView message) {
        publisher_.publish_or_drop({.is_sharded = is_sharded, .channel = channel, .text = message});
    }
    // Of this core only.
    [[nodiscard]] std::size_t count_receivers(bool is_sharded, ByteView channel) const {
        return delivery_.count_receivers(is_sharded, channel);
    }

    // ---- slots ----

    Slot& take_slot();
    void release(Slot& slot);
    // The run that take_read_run() returns next. A caller that does not take it leaves it clear.
    ReadRun& spare_read_run() {
        if (free_read_runs_.empty()) [[unlikely]] {
            free_read_runs_.push_back(std::make_unique<ReadRun>());
        }
        return *free_read_runs_.back();
    }
    std::unique_ptr<ReadRun> take_read_run();
    void release(std::unique_ptr<ReadRun> run);
    // Where a reply is written before it is known where it belongs. Empty; not reentrant.
    Bytes& scratch_reply();
    // For one run at a time. The plan is empty.
    std::span<ByteView, kv::kRunKeysMax> scratch_read_keys() { return scratch_read_keys_; }
    redis::WritePlan& scratch_plan() {
        scratch_plan_.size = 0;
        return scratch_plan_;
    }

    // ---- reads and coroutines; each coroutine is spawned, and starts at once ----

    // Reads the keys of the slot's command by a packet to the shard's core, and runs its handler on
    // the records. Returns: false when it was not sent.
    bool send_read(Slot& slot);
    // Runs the handler of the slot's command on the records of its keys.
    void answer_read(Slot& slot, std::span<const redis::LoadedRecord> records);
    // Copies `arguments` before it suspends.
    async::Task<void> run_awaited(Slot* slot, Arguments arguments, AwaitedCallback handler);
    // Reads the watched keys of other keyspaces, then proposes the slot's transaction.
    async::Task<void> run_comparison(Slot* slot);
    // Answers a write that met a dropped keyspace, after the newest records were read: later
    // commands use the keyspace that was made in its place. `target` is as for Slot::on_failed_in().
    async::Task<void> run_look_for_keyspace(Slot* slot, ShardId target);
    // Runs what has to wait in the slot's transaction.
    async::Task<void> run_transaction_rest(Slot* slot);

    // ---- clients ----

    // Of this core, the newest first. `action` may end the session.
    template <typename Action>
    void for_each_session(Action action) {
        for (Session* session = first_session_; session != nullptr;) {
            Session* const next = session->next;  // closing may remove it
            if (!session->has_moved()) {
                action(*session);
            }
            session = next;
        }
    }
    void remove(Session& session);
    // Calls session.resume() from the run queue.
    void resume_later(Session& session);
    // A session waits for the rest of a request.
    void watch_unfinished_requests();
    // CLIENT PAUSE: what `what` names is not taken for so long; zero: it is again.
    void pause_for(Duration span, Pause what);
    [[nodiscard]] const Pause& pause() const { return pause_; }
    // A browser was made to speak to this port: told in the log, now and then.
    void note_http_request(const env::Address& peer);

    // ---- MONITOR and SLOWLOG (command_log/) ----

    [[nodiscard]] Monitors& monitors() { return *assembly_->monitors; }
    [[nodiscard]] SlowLog& slow_log() { return slow_log_; }
    // Whether either needs to see this core's commands, as of the last note_observers().
    [[nodiscard]] const bool& is_observed() const { return is_observed_; }
    void note_observers();

    // ---- settings and statistics ----

    [[nodiscard]] redis::AccessTimes& accesses() { return executor_.accesses(); }
    [[nodiscard]] const Configuration& configuration() const { return configuration_; }
    // CONFIG SET, and what follows from it. Requires: the configuration does not refuse it.
    void configure(std::string_view name, std::string_view value);
    [[nodiscard]] Statistics& statistics() { return statistics_; }
    [[nodiscard]] CommandStatistics& statistics_of(const CommandSpec& spec) {
        return command_statistics_[spec.number];
    }
    [[nodiscard]] Totals totals();
    void count_error(std::string_view error, Code cause) override;
    [[nodiscard]] Code last_error() const { return last_error_; }
    [[nodiscard]] kv::RequestMeter& meter() { return meter_; }
    [[nodiscard]] CommandMeter& command_meter() { return command_meter_; }
    void count_output(std::size_t bytes) { statistics_.output_bytes += bytes; }
    // Counts a failed call if its reply, which begins at `from`, is an error. Returns: whether it is.
    bool count_if_failed(const CommandSpec& spec, ByteView replies, std::size_t from = 0) {
        const bool has_failed = replies.size() > from && replies[from] == '-';
        if (has_failed) {
            ++statistics_of(spec).failed_calls;
        }
        return has_failed;
    }
    void count_call(const CommandSpec& spec) {
        command_meter_.count(spec);
        ++statistics_of(spec).calls;
        count_commands(1, turn_ms());
    }
    void count_commands(std::size_t count, std::uint64_t now_ms) {
        statistics_.commands += count;
        rate_.count(now_ms, count);
        commands_total_.add(count);
    }
    void count_lookup(const redis::Finisher& finisher, const mvcc::OperationResult& result) {
        if (finisher.is_lookup) [[unlikely]] {
            ++(result.had_previous ? statistics_.hits : statistics_.misses);
        }
    }
    void count_write(std::size_t count = 1) { writes_total_.add(count); }
    void reset_statistics();
    // By turn_ms().
    [[nodiscard]] std::uint64_t started_ms() const { return started_ms_; }
    [[nodiscard]] const std::string& run_id() const { return run_id_; }
    // Random, but not secret.
    [[nodiscard]] std::uint64_t random() { return executor_.random(); }

private:
    std::unique_ptr<Session> add_session(env::Connection& connection, std::uint64_t id);
    async::Task<bool> call_on_all_in_turn(Callback<void(Hub& hub)> work);
    std::vector<MovingSession> release_sessions(env::CoreId to, env::MoveOrder order);
    void adopt(MovingSession moving);
    void on_rules_changed() override;
    void on_keyspaces_changed();
    void close_if_renumbered(Session& session);
    void end_observation(Slot& slot);
    void resume_sessions();
    void end_overdue_requests();
    void end_idle_sessions();
    async::Task<Result<bool>> has_watched_changed(const Transaction* transaction,
                                                  kv::CallContext context);
    void note_idle();
    void update_stream_block();

    redis::Executor& executor_;
    access::Access& access_;
    const redis::CommandTable& commands_;
    const std::uint64_t listening_;  // to its rules
    env::ClientBudget& budget_;
    Options options_;
    Configuration configuration_;
    std::map<std::uint32_t, std::string> databases_;  // as of the last on_keyspaces_changed()
    Notifications notifications_;
    WaitQueues wait_queues_{access_};
    TrackingTable tracking_;
    Publisher publisher_;
    Delivery delivery_;
    const std::shared_ptr<Assembly> assembly_;
    SlowLog slow_log_{env().clock, assembly_->next_slow_command_id};
    bool is_observed_ = false;
    bool is_stopping_ = false;
    bool are_timers_over_ = false;  // another core may still ask for a pause or a timeout
    async::Event idle_;             // no session and no slot is left

    Slot* free_slots_ = nullptr;
    std::size_t free_slot_count_ = 0;
    std::size_t taken_slot_count_ = 0;
    Bytes scratch_reply_;
    std::vector<std::unique_ptr<ReadRun>> free_read_runs_;
    std::array<ByteView, kv::kRunKeysMax> scratch_read_keys_;
    redis::WritePlan scratch_plan_;

    Session* first_session_ = nullptr;
    std::size_t session_count_ = 0;
    std::vector<Session*> to_resume_;
    bool is_resume_posted_ = false;
    Pause pause_ = Pause::kNone;
    std::optional<MonotonicTime> http_request_told_;
    env::Timer pause_timer_{env().clock};
    env::Timer idle_timer_{env().clock};     // runs while `timeout` is not 0
    env::Timer request_timer_{env().clock};  // runs at least while requests are unfinished

    Statistics statistics_;
    Rate rate_;
    std::vector<CommandStatistics> command_statistics_;
    std::map<std::string, std::uint64_t, std::less<>> errors_;
    std::uint64_t started_ms_;
    std::string run_id_;

    Code last_error_ = Code::kOk;
    kv::RequestMeter meter_;
    CommandMeter command_meter_{env().clock, meter_, command_statistics_};
    metrics::Counter& commands_total_;
    metrics::Counter& writes_total_;
    metrics::Counter& errors_total_;
    metrics::Counter& connections_total_;
    metrics::Gauge& connections_open_;
};

// The coroutine of a command that calls `Apply` on every core and replies OK.
template <void (*Apply)(Hub& hub, Arguments arguments)>
async::Task<Status> apply_on_all_cores(AwaitedCall* call) {
    const auto apply = [call](Hub& hub) {
        Apply(hub, call->arguments());
    };
    co_await call->hub.call_on_all(apply);
    call->reply.ok();
    co_return Status();
}

}  // namespace kvstore::resp
