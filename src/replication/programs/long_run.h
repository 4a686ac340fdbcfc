// One long program on its shard's leader, beside other commands. docs/internals/programs.md has the
// protocol.
//
// It begins on a stable view, without locks. Once it has written, it locks the keys that it has read
// and checks that they are unchanged. If they are not, it begins again and locks each key first.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "async/fiber.h"
#include "base/status.h"
#include "mvcc/programs/page_stream.h"
#include "replication/local_group.h"
#include "replication/programs/fiber_reader.h"
#include "replication/programs/stable_view.h"
#include "replication/replica/lock_queue.h"

namespace kvstore::replication {

// What the long programs of a shard share.
struct LongRuns {
    std::uint64_t last_number = 0;
    std::size_t running_count = 0;
    std::uint64_t large_number = 0;  // of the one program that may hold much memory; 0: none
    bool has_refused_batch = false;  // for a lock, since locks were last released
    MonotonicTime locking_resumes{};
};

// The queue of programs, as a long one sees it.
class LongRunHost {
public:
    // Errors: the program must end without effect.
    [[nodiscard]] virtual Status check() const = 0;
    // Suspends: until all commands that were proposed before are applied.
    virtual async::Task<Status> wait_for_proposed() = 0;
    // False if no proposed command writes the key.
    [[nodiscard]] virtual bool may_be_pending(ByteView key) = 0;
    // As Group::propose(), past the lock queue.
    virtual Status propose(const mvcc::Command& command, Proposal* proposal) = 0;

protected:
    ~LongRunHost() = default;
};

// A function that answers false, kMustWait or nullopt has set failure().
//
// Lifetime    Ends after its command is proposed, and so releases its locks.
// Runs on     The core of its group. All but the destructor runs on the fiber.
// Invariants  all that an attempt reads is of one moment, or the attempt does not count
//             a program that holds locks waits only for younger ones
class LongRun {
public:
    struct Place {
        env::Env& env;
        LocalGroup& group;
        LockQueue& locks;
        LongRuns& all;
        LongRunHost& host;
    };

    // `conflict_count` is how often the program's entry has failed its conditions.
    LongRun(Place place, async::Fiber& fiber, unsigned conflict_count);
    LongRun(const LongRun&) = delete;
    LongRun& operator=(const LongRun&) = delete;
    ~LongRun();

    // ---- for the queue ----
    // Waits for a first attempt, or for another after one that has met changes.
    bool begin_attempt();
    // Checks the reads, and logs the stages. Returns: the command, which must be proposed at once.
    // It views the workspace and this object, and is empty if the program has only read.
    // `kept_replies` are those that a retry must get. If they are large, it stages them too.
    std::optional<mvcc::Command> end_attempt(ByteView kept_replies);
    // After end_attempt(), the note for the ledger. Empty: the replies were not staged.
    [[nodiscard]] const Bytes& replies_note() const { return replies_note_; }
    // Lets the shard delete the pages that were staged for a command that is not proposed.
    void abandon_stages();
    [[nodiscard]] const Status& failure() const { return reader_.failure(); }

    // ---- as mvcc::StreamingSource ----
    void use(const mvcc::Workspace& workspace) { workspace_ = &workspace; }
    storage::Lookup find(ByteView key, mvcc::Record& record);
    std::optional<mvcc::ScanPage> scan(const mvcc::ScanRequest& request);
    bool keep_running(std::uint64_t steps);
    bool wait_for(async::Task<void> task) { return reader_.await(std::move(task)); }
    bool note(const Status& status) { return reader_.note(status); }
    void note_held_bytes(std::size_t bytes) { held_bytes_ = std::max(held_bytes_, bytes); }
    mvcc::PageStream* open_stream(ByteView owner);

private:
    void open_view();
    storage::Lookup find_in_view(ByteView key, mvcc::Record& record);
    storage::Lookup find_unlocked(ByteView key, mvcc::Record& record);

    bool begin_locking();
    bool leave_view();
    bool lock(ByteView key);
    bool lock_all();
    bool wait_for_holder(const txn::Claim& claim);
    bool wait_for_transactions(const mvcc::Command& command);
    bool take_memory();
    void release();
    bool validate();
    bool log_stage(const mvcc::Command& stage);
    bool stage_if_large(ByteView replies);

    const Place place_;
    FiberReader reader_;
    HeldKeys held_;
    bool is_running_ = false;  // it is counted in LongRuns
    bool is_locking_ = false;  // `held_` is in the lock queue
    unsigned attempt_count_;
    unsigned late_renewal_count_ = 0;
    bool needs_locks_;
    bool needs_all_keys_ = false;
    Callback<bool()> is_blocked_;  // by the older program for which it has given up its locks

    // ---- this attempt ----
    const mvcc::Workspace* workspace_ = nullptr;
    std::optional<StableView> view_;
    std::set<Bytes, std::less<>> undecided_;  // keys that transactions were writing at its moment
    std::map<Bytes, Revision, std::less<>> read_;  // from the view
    std::optional<Revision> listed_revision_;      // raised by each stage
    std::size_t held_bytes_ = 0;                   // outside the workspace
    unsigned wait_count_ = 0;                      // for proposed commands
    std::optional<mvcc::PageStream> stream_;
    mvcc::CommitPlan plan_;
    Bytes replies_note_;
};

}  // namespace kvstore::replication
