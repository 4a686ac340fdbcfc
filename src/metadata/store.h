// The only way in which a running node changes the cluster's metadata.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "async/deadline.h"
#include "async/task.h"
#include "env/env.h"
#include "metadata/transaction.h"

namespace kvstore::metadata {

// Both may run several times, each time on newer rows. An error discards the changes and ends the
// update. The rows are those that the node has just adopted, so until an edit suspends, everything
// that the node derives from them is equally new.
using Edit = Callback<Status(Transaction& transaction)>;
// Requires: it is not a coroutine itself, but returns the task of one.
using AsyncEdit = Callback<async::Task<Status>(Transaction* transaction)>;

inline constexpr Duration kDefaultTimeout = std::chrono::seconds(10);
inline constexpr Duration kRowTimeout = std::chrono::seconds(2);

enum class Durability : std::uint8_t {
    kFlushed,  // also in the shard's files, so that it survives the restart of a node without a log
    kLogged,   // for rows that change often
};

enum class AfterWrite : std::uint8_t {
    kRefresh,    // so that this node sees the change. A failure of that is ignored
    kReturn,     // the node learns of it later, or the caller refreshes
    kEditAgain,  // until the edit changes nothing, so that its last run sees the result
};

[[nodiscard]] inline Status conflict_status() {
    return {Code::kConflict, "the records were changed concurrently"};
}

struct UpdateOptions {
    Duration timeout = kDefaultTimeout;  // of each read and write
    async::Deadline deadline{};          // of all of them
    // No attempt begins after it. By default, it is `timeout` after the first retry.
    std::optional<async::Deadline> retry_until{};
    Durability durability = Durability::kFlushed;
    AfterWrite after_write = AfterWrite::kRefresh;
    // Applying the edit twice does no harm. Outages and unknown outcomes are then retried too.
    bool is_idempotent = false;
    // If there are any, the edit sees only these rows, and the node does not adopt them.
    std::vector<Bytes> only_keys{};
    Status on_contention = conflict_status();  // the error when conflicts outlast the retries
};

// The system shard, on any node. `kv` implements it; tests keep a map.
//
// Runs on  The main core.
class Store {
public:
    explicit Store(env::Env& env) : env_(env) {}
    Store(const Store&) = delete;
    Store& operator=(const Store&) = delete;
    virtual ~Store() = default;

    [[nodiscard]] async::Deadline deadline_after(Duration timeout = kDefaultTimeout) const {
        return async::Deadline::after(env_.clock.now(), timeout);
    }

    // Reads the newest rows, applies `edit`, and commits. After a conflict it starts again.
    // Errors: those of `edit`, read() and commit(). The effect is unknown if any attempt may have
    //         been written.
    async::Task<Status> update(Edit edit, UpdateOptions options = {});
    async::Task<Status> update(AsyncEdit edit, UpdateOptions options = {});
    // One attempt, for a control loop that plans again in its next round. It writes all changes or
    // none. A transaction without writes succeeds at once.
    // Errors: kConflict: a condition does not hold. Those of a write, with their effect.
    async::Task<Status> commit(Transaction transaction,
                               async::Deadline deadline,
                               Durability durability = Durability::kFlushed);
    // Makes this node adopt the newest rows, within kDefaultTimeout. Errors: those of read().
    async::Task<Status> refresh(async::Deadline deadline = {});

    // These two read no other row, and give up after kRowTimeout.
    // Linearizable. Nullopt: absent. Errors: those of read().
    async::Task<Result<std::optional<Bytes>>> load_row(Bytes key);
    // Requires: only this node writes the row. Errors: those of read() and commit().
    async::Task<Status> write_own_row(Bytes key, Bytes value);

    // Linearizable. Errors: kUnavailable, kDeadlineExceeded, kCorruption.
    virtual async::Task<Result<SystemRows>> read(async::Deadline deadline) = 0;
    // As read(), within kRowTimeout. It may leave out all other rows, and the version.
    // NOLINTNEXTLINE(performance-unnecessary-value-param): overrides are coroutines
    virtual async::Task<Result<SystemRows>> read_some(std::vector<Bytes> /*keys*/) {
        return read(deadline_after(kRowTimeout));
    }
    // The rows of this node's replica, if it has one and they are newer than `known`.
    [[nodiscard]] virtual std::optional<SystemRows> read_local(MapVersion known) = 0;
    // Whether this node leads the system shard, as far as it knows.
    [[nodiscard]] virtual bool is_leader() const = 0;

private:
    // As commit(). Requires: one of the changes is a write.
    virtual async::Task<Status> write(std::vector<Change> changes,
                                      async::Deadline deadline,
                                      Durability durability) = 0;
    // Returns: the rows that the node now goes by, which may be newer. Errors: kCorruption.
    virtual Result<std::shared_ptr<const SystemRows>> adopt(SystemRows rows) = 0;

    struct Attempt;
    [[nodiscard]] async::Deadline step_deadline(const UpdateOptions& options) const {
        return {.at = std::min(options.deadline.at, deadline_after(options.timeout).at)};
    }
    async::Task<Attempt> try_update(AsyncEdit* edit, const UpdateOptions* options);

    env::Env& env_;
};

}  // namespace kvstore::metadata
