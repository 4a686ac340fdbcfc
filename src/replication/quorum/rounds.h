// One question about one key to its replicas, until enough of them have answered.
//
// All answers that a round counts are of one epoch of the partition. When the ring changes, it begins again.
#pragma once

#include <array>
#include <chrono>
#include <coroutine>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "async/deadline.h"
#include "env/timer.h"
#include "quorum/tally.h"
#include "replication/quorum/codec.h"

namespace kvstore::replication::slices {

class Slice;

// The time by which sessions compare rows. Unlike Row::version(), no merge lowers it.
[[nodiscard]] inline Version session_time(const Row& row) {
    return row.shares.empty() ? row.stamp.time : row.shares.back().born;
}

// Lifetime  In the frame of the coroutine that awaits it. It may be run again, as the next round.
class Round {
public:
    enum class Kind : std::uint8_t {
        kLook,     // merges the replicas' rows into `row`
        kWrite,    // sends `row`
        kStandIn,  // keeps `row` here
    };

    Round(ByteView its_place, quorum::Wanted its_level, async::Deadline its_deadline)
        : place(its_place), level(its_level), deadline(its_deadline) {}
    Round(const Round&) = delete;
    Round& operator=(const Round&) = delete;
    ~Round();

    // Takes in a row whose bytes need not last.
    void merge(const Row& other);
    // Whether `row` has all that the session has seen. Requires: the round has run.
    [[nodiscard]] bool is_new_enough() const;

    ByteView place;
    quorum::Wanted level;
    async::Deadline deadline;
    bool wants_value = true;
    // A look includes the replica here, and a write leaves only once that has it.
    bool needs_self = false;
    Version seen;     // a look waits for a row as new; a write names what its writer saw
    Version fresh;    // the lowest stamp that a write brings; 0: it repeats a row
    Bytes seen_head;  // a look also waits for a row that covers it
    Row row;

    bool is_settled = false;    // the row of a look need not be written back
    bool is_outdated = false;   // it failed since the ring has changed
    bool is_kept_here = false;  // the replica here has taken the write
    std::uint64_t life = 0;     // of the replica here when it answered the look

private:
    friend class Rounds;

    struct Slot {
        enum class State : std::uint8_t {
            kDue,
            kAsked,
            kParked,  // it has told its digest, and another one is to bring the value
            kAnswered,
        };
        NodeId node;
        std::uint64_t digest = 0;
        MonotonicTime at;  // from when it is due, or when it was asked
        State state = State::kDue;
        Verdict verdict = Verdict::kDone;
        std::uint8_t try_count = 0;
        bool is_brief = false;  // it was asked without the value
    };

    [[nodiscard]] std::span<Slot> slots() { return std::span(slots_).first(slot_count_); }
    [[nodiscard]] Slot* find(NodeId node);

    Kind kind_ = Kind::kLook;
    RingHandle ring_;
    const quorum::Partition* partition_ = nullptr;
    std::array<Slot, std::size_t{2} * quorum::kReplicasMax> slots_;
    std::size_t slot_count_ = 0;
    std::uint64_t request_ = 0;
    MonotonicTime began_;
    std::int32_t unrefused_count_ = 0;  // of writes that were sent
    Bytes value_;
    std::size_t* held_bytes_ = nullptr;  // counts value_; null before the first run
    Bytes entry_;
    std::optional<Status> outcome_;
    std::coroutine_handle<> waiter_;
};

// Lifetime  Owned by its Slice. No round runs when it ends.
class Rounds {
public:
    // A node that is silent for so long gets hints, and level `one` does not wait for it.
    static constexpr Duration kAway = std::chrono::milliseconds(500);

    explicit Rounds(Slice& slice);

    struct Awaiter {
        Round& round;

        [[nodiscard]] bool await_ready() const { return round.outcome_.has_value(); }
        void await_suspend(std::coroutine_handle<> waiter) { round.waiter_ = waiter; }
        Status await_resume() { return std::move(round.outcome_).value_or(Status()); }
    };
    // Requires: the slice has a ring, and the result is awaited at once. Errors: as KeyCall::status.
    [[nodiscard]] Awaiter run(Round& round, Round::Kind kind);

    void on_answer(NodeId from, std::uint64_t request, Verdict verdict, ByteView row);
    // Looks at every round again, since time has passed, or the ring or a connection has changed.
    void advance_all();

private:
    using Slot = Round::Slot;

    void begin(Round& round);
    void advance(Round& round);
    [[nodiscard]] Status check_ring(Round& round);
    void revise(Round& round, Slot& slot);
    void send_looks(Round& round);
    void send_look(Round& round, Slot& slot);
    void send_writes(Round& round);
    void encode_write(Round& round);
    void take(Round& round, Slot& slot, Verdict verdict, const Row& row);
    template <typename Test>
    [[nodiscard]] static quorum::Tally tally(Round& round, Test test);
    [[nodiscard]] bool is_done(Round& round) const;
    [[nodiscard]] bool may_answer(const Round& round, const Slot& slot) const;
    [[nodiscard]] bool is_hopeless(Round& round) const;
    [[nodiscard]] Status failure_of(Round& round) const;
    void finish(Round& round, const Status& outcome);
    void keep_ticking();

    Slice& slice_;
    std::vector<Round*> running_;  // a request's lowest bits are its place here
    std::vector<std::size_t> free_;
    std::uint64_t serial_;  // begins at random, so that answers to an earlier life match nothing
    env::Timer timer_;
    Bytes scratch_;
    std::size_t held_bytes_ = 0;  // of the values that rounds have read
};

// The words for a request that too few replicas have answered.
[[nodiscard]] std::string too_few_text(const quorum::Tally& tally, quorum::Wanted level);

}  // namespace kvstore::replication::slices
