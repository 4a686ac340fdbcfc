// Consecutive reads of one connection, answered in order from one access::ReadBatch.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "access/reads/read_batch.h"
#include "base/bytes.h"
#include "base/status.h"
#include "base/time.h"
#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/reads/program_order.h"
#include "frontend/resp/internal/request_reader.h"
#include "redis/text/reply_writer.h"

namespace kvstore::resp {

// The keys of a read, which are consecutive arguments. Requires: its arity is right.
[[nodiscard]] Arguments keys_of_read(const CommandSpec& spec, Arguments arguments);
// Whether the request only needs the records of the keys that it names, and their pages.
// Requires: its arity is right.
[[nodiscard]] bool is_batched_read(const CommandSpec& spec, Arguments arguments);
[[nodiscard]] kv::ReadOptions read_options_of(Session& session);

// Lifetime    Owned by a ReadQueue, or by the core's pool while it is clear.
// Runs on     One core.
// Invariants  after start(), the batch has the keys of pending(), except those of refused reads
class ReadRun {
public:
    // Why answer() has returned.
    enum class Stop : std::uint8_t {
        kDone,
        kWaiting,      // the waiter will be called
        kPaused,       // until earlier replies have been sent
        kProgram,      // the first pending read must run as a program; then call skip_first()
        kSlowProgram,  // the same, and it may need a commit to tell which fields have expired
    };
    struct Target {  // NOLINT(*-member-init): `reply` has no default, so every caller sets it
        ReplyWriter reply;
        bool is_buffered = false;  // it is not the output, because earlier replies are missing
        const ProgramOrder* programs = nullptr;  // null unless earlier reads became programs
    };

    [[nodiscard]] Requests pending() const { return pending_; }
    [[nodiscard]] bool is_waiting() const { return batch_.is_waiting(); }
    [[nodiscard]] std::size_t byte_count() const;

    // Requires of both: is_batched_read(), and the requests are from one RequestReader::read().
    // Uses the requests in place, until keep() or clear(). Requires: it is clear.
    void borrow(Requests requests) { pending_ = requests; }
    // Copies the requests. Requires: it has neither borrowed nor started.
    void append(Requests requests);

    // Authorizes the pending reads, and adds their keys to a new batch.
    void start(Session& session, const kv::CallContext& context, kv::ReadWaiter& waiter);
    // Requests what the first reads have to wait for, but answers nothing.
    void prefetch();
    // To be called when the runs before it are answered.
    void catch_up();
    // Requires: start() was called, and !is_waiting().
    Stop answer(Target target);
    void skip_first();
    // Copies what is borrowed, so that the run can continue in a later turn.
    void keep();
    void clear();

private:
    // A read that is not in the batch.
    struct Refusal {
        std::size_t pending_count = 0;  // when it is the first
        Status why;                     // OK: it runs as a program
    };
    using Records = std::span<const redis::LoadedRecord>;

    void add_whole(Requests rest);
    [[nodiscard]] std::size_t count_before_refusal() const;
    void fail_first(ReplyWriter& reply, const Status& why);
    [[nodiscard]] bool has_room(Target& target) const;
    [[nodiscard]] bool is_audited(const Request& request) const;
    [[nodiscard]] bool may_become_program(Records records) const;
    [[nodiscard]] Stop check_order(const Target& target, Records records) const;
    // Returns: kDone, unless the first pending read needs a program.
    template <bool IsCache>
    Stop answer_each(Target& target, Records records);
    // These return false if the first pending read needs a program.
    bool answer_together(Target& target, Records records);
    bool call_handler(Target& target, const Request& request, Records records);

    Session* session_ = nullptr;
    kv::ReadWaiter* waiter_ = nullptr;
    MonotonicTime began_;
    access::ReadBatch batch_;
    Requests pending_;
    std::vector<Refusal> refusals_;  // the next one is last

    // The copies of append(). Each points into the next.
    std::vector<Request> requests_;
    std::vector<ByteView> arguments_;
    std::vector<char> bytes_;
};

}  // namespace kvstore::resp
