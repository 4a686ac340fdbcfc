// The reads of one connection that no pending write precedes.
//
// A run that can be answered at once is served from the parsed requests, and nothing is copied. Any
// other run gets one slot of the pipeline. It requests its confirmation at once, but looks its keys
// up only when its replies can go to the output. So the runs of a connection wait concurrently and
// read in order, and replies are not built for a client that does not take them.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "frontend/resp/internal/reads/program_order.h"
#include "frontend/resp/internal/request_reader.h"
#include "kv/data/read_batch.h"

namespace kvstore::resp {

class Hub;
class Session;
class ReadRun;
class Slot;

// Lifetime    Owned by a session; empty, or abandon(), before destruction.
// Runs on     One core.
// Invariants  every read of a run had arrived when the run started
//             only the last run is open, and only while consecutive reads are added
//             later writes of the connection wait until it is empty
class ReadQueue final : private kv::ReadWaiter {
public:
    ReadQueue(Hub& hub, Session& session);
    ReadQueue(const ReadQueue&) = delete;
    ReadQueue& operator=(const ReadQueue&) = delete;
    virtual ~ReadQueue();

    [[nodiscard]] bool empty() const { return entries_.empty(); }
    // Whether further reads must wait until the pipeline is empty.
    [[nodiscard]] bool is_full() const { return !empty() && takes_no_more(); }
    // Whether the first run waits for the client or for earlier commands. Call serve() when either
    // has made progress.
    [[nodiscard]] bool is_paused() const { return is_paused_; }

    // Answers or queues the reads. The last run may stay open for further reads.
    // Requires: is_batched_read() of each; Pipeline::may_read(); !is_full().
    void add(Requests requests);
    // Adds a read that has waited in its slot for earlier writes. It joins the open run, or opens
    // one that uses this slot. Requires: is_batched_read(); no later read is in the queue.
    void adopt(Slot& slot);
    // To be called before any other command starts, and when parsing stops.
    void start_open_run() {
        if (is_open_) {
            start_last();
        }
    }
    // Makes later reads follow the slot's read, which is about to run as a program.
    [[nodiscard]] ProgramPlace place_program(const Slot& slot);
    // Answers as many reads as possible.
    void serve();
    // Reads that a client has held up are authorized again, since they show later values.
    void on_rules_changed();
    // The connection has closed. To be called before Pipeline::abandon().
    void abandon();

private:
    struct Entry {
        std::unique_ptr<ReadRun> run;
        Slot* slot = nullptr;
        bool has_old_permissions = false;
        bool has_prefetched = false;    // before its turn
        bool follows_programs = false;  // that it has not caught up with
    };

    void on_reads_ready() override;
    [[nodiscard]] bool takes_no_more() const;
    [[nodiscard]] bool may_share_slot() const;
    [[nodiscard]] bool may_collect(Requests requests) const;
    void add_to_queue(Requests requests);
    void push(std::unique_ptr<ReadRun> run);
    void push(std::unique_ptr<ReadRun> run, Slot& slot);
    void start_last();
    void keep_last();
    void refresh_first(bool is_first_slot);
    bool serve_first();
    void start_program(bool is_slow);
    Slot& pop();

    Hub& hub_;
    Session& session_;
    std::vector<Entry> entries_;
    ProgramOrder programs_;
    std::size_t serial_runs_left_ = 0;  // until a run may directly follow another again
    bool is_open_ = false;
    bool is_paused_ = false;
    bool is_serving_ = false;
    bool was_held_up_ = false;  // by the client, since the queue was last empty
    bool expects_wait_ = true;  // as the last run did
};

}  // namespace kvstore::resp
