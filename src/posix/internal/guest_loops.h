// The event loops of worker cores that run on the main core's thread.
//
// A guest takes its turn inside the main core's, so what the two exchange needs no wake-up, and
// shares that turn's log write and sends. The guest's own thread sleeps meanwhile.
#pragma once

#include <atomic>
#include <cstdint>
#include <vector>

#include "async/scheduler.h"
#include "base/time.h"
#include "posix/internal/reactor.h"

namespace kvstore::posix {

// An event loop, as the thread that borrows it sees it.
class GuestLoop : public Watcher {
public:
    [[nodiscard]] virtual Reactor& reactor() = 0;
    // Makes its thread finish a turn soon. From any thread.
    virtual void interrupt() = 0;
    // Tells the borrower that the loop is free. Called by its own thread, which no longer owns it.
    virtual void on_lent() = 0;
    // When it next has work without a further event; min() if it has some already.
    [[nodiscard]] virtual MonotonicTime next_work_at() const = 0;
    virtual void run_guest_turn() = 0;

protected:
    ~GuestLoop() = default;

    // For its own thread, between two turns. lend() blocks while the loop is a guest.
    [[nodiscard]] bool is_asked() const {
        return state_.load(std::memory_order_relaxed) == State::kAsked;
    }
    void lend();

private:
    friend class GuestLoops;

    // Only the loop's own thread sets kLent, and only the borrower sets the others.
    enum class State : std::uint8_t { kOwn, kAsked, kLent };
    std::atomic<State> state_ = State::kOwn;
};

// Lifetime    release_all() before the loops' threads are joined.
// Runs on     The main core.
// Invariants  a loop is in `asked_` or `guests_` exactly while its state is not kOwn
class GuestLoops final : public async::GuestTurns {
public:
    explicit GuestLoops(Reactor& reactor) : reactor_(reactor) {}

    // Neither waits. A loop that is stuck in a turn stays on its own thread.
    // Requires of these three: no guest's turn is running.
    void ask(GuestLoop& loop);
    void release(GuestLoop& loop);
    void release_all();

    // Between two turns: takes in the loops that their threads have lent.
    // Returns: whether there are guests.
    bool admit() {
        if (!asked_.empty()) [[unlikely]] {
            admit_lent();
        }
        return !guests_.empty();
    }
    // As those of Reactor. Returns: until when the thread may sleep for all guests.
    [[nodiscard]] MonotonicTime prepare_to_sleep();
    void woke_up(MonotonicTime now);

    void run_turns() override;

private:
    void admit_lent();

    Reactor& reactor_;
    std::vector<GuestLoop*> asked_;
    std::vector<GuestLoop*> guests_;
    MonotonicTime now_;
};

}  // namespace kvstore::posix
