// The keyspaces and shards that one core knows.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "async/task.h"
#include "base/callback.h"
#include "kv/types/call_context.h"
#include "kv/types/keyspace.h"

namespace kvstore::kv {

class CoreContext;

// The newest records of keyspaces, which the catalogue reads. Keyspaces has the contracts.
//
// Runs on  The main core. Any core may create the tasks.
class KeyspaceSource {
public:
    virtual async::Task<Result<KeyspaceHandle>> find_newest(std::string name,
                                                            async::Deadline deadline) = 0;
    virtual async::Task<Status> refresh(async::Deadline deadline) = 0;
    virtual async::Task<Result<KeyspaceHandle>> ensure(std::string name) = 0;

protected:
    ~KeyspaceSource() = default;
};

// Lifetime  Owned by its CoreContext.
// Runs on   That core. Its handles stay there.
//
// Invariants
//   default_keyspace() is find("default")
//   each keyspace is stored under its own name
class Keyspaces {
public:
    explicit Keyspaces(CoreContext& core) : core_(core) {}

    // Null when this node knows none of this name. Before a client is told so, ask find_newest():
    // another node may have created it a moment ago.
    [[nodiscard]] KeyspaceHandle find(std::string_view name) const;
    // Also finds the system shard, on the main core. Null when this core knows none of this id.
    [[nodiscard]] ShardHandle find_shard(ShardId id) const;
    // Null only in a cluster that this node knows nothing of yet.
    [[nodiscard]] const KeyspaceHandle& default_keyspace() const { return default_; }
    // Sorted by name.
    [[nodiscard]] std::vector<KeyspaceInfo> list() const;
    [[nodiscard]] const auto& by_name() const { return keyspaces_; }
    // Rises with Keyspace::route_change_count() of any keyspace. The reference stays valid.
    [[nodiscard]] const std::uint64_t& route_change_count() const { return route_change_count_; }

    // Errors: kNotFound: there is none. Those of Reads::get().
    async::Task<Result<KeyspaceHandle>> find_newest(const CallContext& context, std::string name);
    // Learns of every keyspace that was created or dropped before the call.
    // Errors: those of Reads::get().
    async::Task<Status> refresh(async::Deadline deadline);
    // The keyspace, created with the defaults where it does not exist (Redis databases).
    async::Task<Result<KeyspaceHandle>> ensure(std::string name);

    // To be called after a call on `keyspace` failed with `why`. If it was dropped and another has
    // taken its name, `keyspace` is set to that one. After kMoved it is as wait_for_move().
    // Returns: ok: retry the call. Errors: `why`; those of find_newest().
    async::Task<Status> renew(const CallContext* context, KeyspaceHandle* keyspace, Status why);
    // To be called after a call failed with `why`. Waits a moment for new shards if that is kMoved.
    // Returns: ok: route the call again.
    // Errors:  any other `why`. kUnavailable, kDeadlineExceeded: it has waited too long.
    async::Task<Status> wait_for_move(const CallContext* context,
                                      KeyspaceHandle keyspace,
                                      Status why);

    // Runs `attempt()` again while it fails with kMoved. It returns a task.
    template <typename Attempt>
    std::invoke_result_t<Attempt> follow_moves(const CallContext* context,
                                               KeyspaceHandle keyspace,
                                               Attempt attempt) {
        for (;;) {
            auto result = co_await attempt();
            if (result.ok()) {
                co_return result;
            }
            KVSTORE_CO_TRY_OK(co_await wait_for_move(context, keyspace, status_in(result)));
        }
    }

    // The checks before a watch, lease, snapshot or read by time.
    // Returns: the keyspace; if that was dropped, the one that has taken its name.
    // Errors:  those of CoreContext::enter() and check_level(), of renew() and Keyspace::require().
    async::Task<Result<KeyspaceHandle>> begin(const CallContext* context,
                                              KeyspaceHandle keyspace,
                                              Capability needed);

    // `listener` is called when the keyspaces or this core's view may have changed. It may be empty.
    void set_listener(Callback<void()> listener) { listener_ = std::move(listener); }

    // ---- for the catalogue and its copies ----

    void note_change() {
        if (listener_) {
            listener_();
        }
    }
    void set_source(KeyspaceSource& source) { source_ = &source; }
    // The keyspace of this name. A new one has no shards until it is updated.
    // Requires: an earlier keyspace of the name was removed.
    Keyspace& add(const KeyspaceInfo& info);
    // As Keyspace::update().
    std::vector<ShardId> update(Keyspace& keyspace,
                                KeyspaceInfo info,
                                std::vector<Keyspace::Part> parts,
                                ShardId next_id);
    // Leaves dropping it to the caller. Requires: it is known.
    KeyspaceHandle remove(std::string_view name);
    void add_shards(const Keyspace& keyspace);
    void remove_shard(ShardId id) { shards_.erase(id); }

private:
    static Status status_in(const Status& status) { return status; }
    template <typename T>
    static Status status_in(const Result<T>& result) {
        return result.status();
    }

    // This core's handle of the keyspace that `task` finds on the main core.
    async::Task<Result<KeyspaceHandle>> find_through(async::Task<Result<KeyspaceHandle>> task,
                                                     std::string name);
    // Suspends: while `closed` is about to be replaced. Errors: kUnavailable: that takes long.
    async::Task<Status> wait_for_successor(KeyspaceHandle closed, async::Deadline deadline);

    CoreContext& core_;
    Callback<void()> listener_;
    KeyspaceSource* source_ = nullptr;
    std::map<std::string, KeyspaceHandle, std::less<>> keyspaces_;
    std::map<ShardId, ShardHandle> shards_;
    KeyspaceHandle default_;
    std::uint64_t route_change_count_ = 0;
};

}  // namespace kvstore::kv
