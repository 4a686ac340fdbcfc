// The client's thread, and all that its calls share.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <thread>

#include <unistd.h>

#include "call.h"
#include "keeper.h"
#include "lock_queues.h"

namespace kvstore::detail {

Error closed_error();

// Lifetime  Its thread holds it too, so that a callback may drop the last Client.
//           In a forked child that reference stays, and nothing is destroyed.
class Engine {
public:
    explicit Engine(Settings settings);
    // Returns: a pointer whose last copy closes the engine.
    static Result<std::shared_ptr<Engine>> start(Settings settings);

    // For any thread.

    void submit(Request request, OnEnd on_end);
    void cancel(std::uint64_t call);
    // Returns: false if the engine is closed, and `task` will not run.
    bool post(Task task) { return !is_forked() && loop_.mailbox()->post(std::move(task)); }
    void close();
    [[nodiscard]] bool is_forked() const { return ::getpid() != process_; }
    [[nodiscard]] bool is_own_thread() const { return std::this_thread::get_id() == thread_id_; }
    [[nodiscard]] std::string new_request_id() const {
        return make_request_id(wall_ms() + clock_offset_ms_);
    }
    [[nodiscard]] const Settings& settings() const { return settings_; }
    Loop& loop() { return loop_; }
    LockQueues& lock_queues() { return lock_queues_; }

    // For the client's thread.

    Pool& pool() { return pool_; }
    Keeper& keeper() { return keeper_; }
    void wait_for_connection(std::uint64_t call) { unconnected_.insert(call); }
    std::shared_ptr<Call> retire(std::uint64_t number);
    // Repeats are limited to a tenth of all calls, plus ten a second.
    bool try_to_spend_repeat();
    bool try_to_renew_token();
    void set_server_time(std::int64_t time_ms) { clock_offset_ms_ = time_ms - wall_ms(); }
    // Quorum keyspaces and clusters before the end of an upgrade refuse request ids.
    [[nodiscard]] bool takes_ids() const { return Clock::now() >= no_ids_until_; }
    void note_ids_refused() { no_ids_until_ = Clock::now() + Seconds(60); }
    void doubt_members() { doubts_members_ = true; }

private:
    void run();
    void accept(const std::shared_ptr<Call>& call);
    void admit();
    void on_connections();
    void discover();

    Settings settings_;
    const pid_t process_ = ::getpid();
    std::mutex join_mutex_;
    std::thread thread_;
    std::atomic<std::thread::id> thread_id_;
    std::atomic<std::int64_t> clock_offset_ms_ = 0;
    std::atomic<std::size_t> accepted_calls_ = 0;
    std::atomic<std::size_t> accepted_bytes_ = 0;
    LockQueues lock_queues_;

    Loop loop_;
    Pool pool_;
    Keeper keeper_;
    std::uint64_t last_number_ = 0;
    std::map<std::uint64_t, std::shared_ptr<Call>> calls_;
    std::set<std::uint64_t> unplaced_;
    std::set<std::uint64_t> unconnected_;
    std::size_t running_calls_ = 0;
    std::size_t running_bytes_ = 0;
    double repeats_left_ = settings_.limits.repeats_in_burst;
    Time repeats_counted_at_ = Clock::now();
    Time no_ids_until_;
    Time discovered_at_ = Time::min();
    bool doubts_members_ = false;
};

}  // namespace kvstore::detail
