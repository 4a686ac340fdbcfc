// The context of every call from a front end: who asks, until when, and what must be seen.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "async/deadline.h"
#include "base/time.h"
#include "env/client_budget.h"
#include "kv/types/session_token.h"
#include "trace/context.h"
#include "txn/request_id.h"

namespace kvstore::security {
struct Caller;
}  // namespace kvstore::security

namespace kvstore::kv {

struct Position;

// kAll needs every replica of a quorum keyspace. In a strong one it is linearizable.
enum class Consistency : std::uint8_t { kLinearizable, kCausal, kBounded, kEventual, kAll };

[[nodiscard]] constexpr bool is_linearizable(Consistency level) {
    return level == Consistency::kLinearizable || level == Consistency::kAll;
}

// "one", "quorum" or "all".
[[nodiscard]] std::string_view quorum_level_name(Consistency level);
// Also takes the synonyms "strong", "quorum" and "one". Nullopt: it is no level.
[[nodiscard]] std::optional<Consistency> parse_consistency(std::string_view text);

// "linearizable", "causal", ...
[[nodiscard]] std::string_view consistency_name(Consistency consistency);

inline constexpr Duration kMaxStalenessDefault = std::chrono::seconds(5);

// Counts `bytes` in the loan, if there is one. Runs on any thread.
inline Status borrow(env::ReadLoan* loan, std::size_t bytes) {
    return loan != nullptr ? loan->grow(bytes) : Status();
}

struct CallContext {
    // Authorized above kv, not here. Null: an anonymous client on a plain connection.
    std::shared_ptr<security::Caller> caller{};
    async::Deadline deadline{};
    Consistency consistency = Consistency::kLinearizable;
    Duration max_staleness = kMaxStalenessDefault;  // of `bounded`
    // The caller's session. A read at any level is at least as fresh, and what it shows, or a
    // write does, is noted here before the call returns. Null: nobody keeps account.
    std::shared_ptr<SessionToken> session{};
    trace::Context trace{};
    // The conditions of a write's operations are about this shard: in another, as of a keyspace
    // that was recreated, they do not hold, whatever revisions it has. 0: about any.
    ShardId conditions_of{};
    // Counts the values that get_many() and scan() copy, and may fail them. Outlives the call.
    // Null: they are not counted.
    env::ReadLoan* loan = nullptr;
    // Outcomes of one command lack the values beyond this sum, and those that `loan` refuses.
    // 0: they have all.
    std::size_t previous_bytes_max = 0;
    // Of a write: it is done once, however often it is sent, and a repeat gets the first outcome.
    // Needs level 2. Further errors: kOutOfRange (the id is too old or too new), kInvalidArgument
    // (used for another request), kAlreadyExists (done, and the outcome was too large to be kept).
    txn::RequestId request{};
    // For execute() only: if an operation fails, no key changes (CommandOutcome::is_aborted). The
    // request id remembers that too. Further errors: kUnimplemented (below level 3, or in a quorum
    // keyspace), kInvalidArgument (a range delete).
    bool is_all_or_nothing = false;
    // For execute() only: the caller has just released a ReadLock on the command's keys. The command
    // then goes before the writes that have waited for that.
    bool follows_read_lock = false;
    // False: access::Access does not sample or time the call. The Redis front end does both itself.
    bool is_monitored = true;
    // Whether Keyspaces::renew() has routed the call again by the newest records.
    mutable bool has_newest_shards = false;
    // get() and scan() read this snapshot. Outlives the call. Null: they do not.
    const Position* at = nullptr;
    // Since when the call waits for a split or merge. Keyspaces::renew() keeps it.
    mutable MonotonicTime moved_since{};

    // Notes in the session, if there is one, that the caller has seen `revision` of `shard`.
    void note_seen(ShardId shard, Revision revision) const {
        if (session != nullptr) {
            session->note(shard, revision);
        }
    }
};

}  // namespace kvstore::kv
