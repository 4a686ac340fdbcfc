// The connections of a node that have sent MONITOR, and the lines on their way to them.
//
// All cores add their lines to one list. So if a command was sent after the reply to another, its
// line comes later, whichever cores ran them. The main core takes the list and posts it to every
// core as one batch.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "env/cores.h"

namespace kvstore::resp {

class Session;

// Lifetime  Shared by the hubs, and by the batches that they have posted.
// Runs on   Any core. A function that takes a session runs on that session's core.
class Monitors : public std::enable_shared_from_this<Monitors> {
public:
    explicit Monitors(env::Cores& home) : home_(home), readers_(home.count()) {}
    ~Monitors();
    Monitors(const Monitors&) = delete;
    Monitors& operator=(const Monitors&) = delete;

    [[nodiscard]] bool has_any() const { return count_ > 0; }
    [[nodiscard]] bool contains(const Session& session) const;
    // Makes has_any() true. The session gets lines only after start(), so that its OK comes first.
    void add(Session& session);
    void start(const Session& session);
    // Does nothing if the session is no monitor.
    void remove(const Session& session);

    // Sends `line` to all monitors in a later event loop iteration. `here` is the caller's core.
    void show(env::Cores& here, Bytes line);

private:
    // Beyond this, lines are dropped and the monitors are disconnected.
    static constexpr std::size_t kPendingBytesMax = 32U << 20U;

    struct Reader {
        Session* session = nullptr;
        bool is_started = false;
    };
    struct Line {
        Bytes text;
        Line* older = nullptr;
    };
    struct Batch;

    Bytes take_lines();
    void post_batch();
    void deliver(env::CoreId core, const Batch& batch);

    env::Cores& home_;
    std::vector<std::vector<Reader>> readers_;    // by core; each core uses only its own
    std::atomic<std::size_t> count_ = 0;          // of all readers
    std::atomic<Line*> newest_ = nullptr;         // owns the list
    std::atomic<std::size_t> pending_bytes_ = 0;  // in the list and in batches
    std::atomic<bool> has_dropped_ = false;
};

}  // namespace kvstore::resp
