// The outcomes of forwarded commands that a replica has applied, until their senders have them.
//
// The cache is not part of the replicated state. It knows which entries it has seen, and so can say
// when it does not know. docs/internals/forwarded-writes.md has the protocol.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "base/time.h"
#include "env/clock.h"
#include "mvcc/command.h"
#include "raft/types.h"
#include "replication/replica/forwarded/entry_origins.h"
#include "replication/replica/forwarded/outcome_list.h"

namespace kvstore::replication {

// Commands that one sender has sent to the leader of `term`.
struct SentRange {
    std::uint64_t sender = 0;
    std::uint64_t first = 0;
    std::uint64_t end = 0;
    Term term{};
    Index committed{};  // before they were sent
};

struct FoundOutcomes {
    Bytes list{};              // may also have outcomes outside the range
    bool has_gap = false;      // SenderProgress::has_gap() held for one of them
    bool is_complete = false;  // this replica has applied no other command of the range
};

// Lifetime    Owned by an apply loop.
// Runs on     The core of its group.
// Invariants  for each forwarded command in the entries after `floor_`, it has the outcome, or the
//             command's number is below its sender's `forgotten_end`
class OutcomeCache final : private mvcc::ApplySink {
public:
    // Of all caches of a core. Beyond it, a sender keeps up to kSenderBytesMin.
    static constexpr std::size_t kCoreBytesMax = 16U << 20U;
    static constexpr std::size_t kSenderBytesMin = 256U << 10U;
    // Beyond it, a run keeps only small results.
    static constexpr std::size_t kRunBytesMax = 1U << 20U;
    static constexpr std::size_t kSendersMax = 256;
    static constexpr Duration kIdleTimeMax = std::chrono::seconds(30);

    OutcomeCache(env::Clock& clock, std::size_t& core_bytes)
        : clock_(clock), core_bytes_(core_bytes) {}
    OutcomeCache(const OutcomeCache&) = delete;
    OutcomeCache& operator=(const OutcomeCache&) = delete;
    virtual ~OutcomeCache() { restart(Index(), Term()); }

    // The replica's state is that of this entry, and earlier outcomes are unknown.
    void restart(Index index, Term term);
    // Returns: the sink for an entry with origins, which passes all outcomes on to `next`, if any.
    //          Null: the origins are malformed.
    [[nodiscard]] mvcc::ApplySink* record(const raft::Entry& entry, mvcc::ApplySink* next);
    // Frees the outcomes of idle senders.
    void tick();

    [[nodiscard]] FoundOutcomes find(const SentRange& range) const;

private:
    struct Place {
        Index index;
        Term term;
    };
    struct Run {
        [[nodiscard]] std::size_t byte_count() const { return sizeof(Run) + list.capacity(); }

        std::uint64_t first = 0;
        std::uint64_t end = 0;
        bool has_gap = false;
        Bytes list{};
        std::size_t counted_bytes = 0;
    };
    struct Sender {
        std::deque<Run> runs;  // in the order of the log
        std::uint64_t forgotten_end = 0;
        std::size_t bytes = 0;
        Place last_entry;
        MonotonicTime last_used;
    };

    void on_operation(std::size_t at, const mvcc::OperationResult& result) override;
    void on_command(const mvcc::CommandResult& result) override;
    void on_put(const mvcc::CommandResult& result, bool had_previous) override;
    void on_refused(const Status& why) override;

    void next_command();
    void begin_run_if_due();
    void end_run();
    void forget_first_run(Sender& sender);
    void forget_runs(Sender& sender);
    void forget_oldest_sender();

    env::Clock& clock_;
    std::size_t& core_bytes_;
    Place floor_;
    std::map<std::uint64_t, Sender> senders_;

    // ---- of the entry that is being applied ----
    Place entry_;
    std::vector<OriginRun> origins_;
    std::size_t origin_ = 0;  // the first that has not ended
    std::uint64_t position_ = 0;
    std::uint64_t sequence_ = 0;
    Sender* sender_ = nullptr;  // null, as `run_`, unless the next command was forwarded
    Run* run_ = nullptr;
    OutcomeListWriter writer_;
    mvcc::ApplySink* next_ = nullptr;
};

}  // namespace kvstore::replication
