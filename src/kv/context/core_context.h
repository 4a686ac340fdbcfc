// The part of a core's Kv that all other parts stand on.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <type_traits>
#include <utility>

#include "async/sync.h"
#include "env/env.h"
#include "kv/context/keyspaces.h"
#include "kv/context/known_tables.h"
#include "kv/types/options.h"
#include "metadata/store.h"

namespace kvstore::kv {

class ReadForwarder;

[[nodiscard]] inline Status stopping_status() {
    return {Code::kUnavailable, "the server is stopping"};
}

[[nodiscard]] inline bool is_outage(const Status& why) {
    return why.code() == Code::kUnavailable || why.code() == Code::kDeadlineExceeded;
}

// Holds a gate open for the length of a coroutine: stop() waits for it.
class Inside {
public:
    // If `exclusion` is an error, status() returns it even while the gate is open.
    explicit Inside(async::Gate& gate, Status exclusion = Status())
        : guard_(gate), exclusion_(std::move(exclusion)) {}

    // Errors: kUnavailable: the gate is closed, and its owner may be half gone; the exclusion.
    [[nodiscard]] Status status() const {
        return guard_.is_inside() ? exclusion_ : stopping_status();
    }

private:
    async::GateGuard guard_;
    Status exclusion_;
};

// The environment, settings, view of the cluster and keyspaces of one core, and the gate that
// every call holds open while it runs.
//
// Lifetime  The base of a Kv. It outlives the parts that refer to it.
// Runs on   One core. The main core follows the system shard; worker cores get copies from it.
class CoreContext {
public:
    CoreContext(const CoreContext&) = delete;
    CoreContext& operator=(const CoreContext&) = delete;

    [[nodiscard]] env::Env& env() const { return env_; }
    [[nodiscard]] const Options& options() const { return options_; }
    [[nodiscard]] const Limits& limits() const { return options_.limits; }
    [[nodiscard]] Keyspaces& keyspaces() { return keyspaces_; }
    [[nodiscard]] const Keyspaces& keyspaces() const { return keyspaces_; }

    // As this core knows them, which may be a little old. Never null.
    [[nodiscard]] const TablesHandle& tables_of(const Keyspace& keyspace) {
        return tables_.of(view()->rows, keyspace.info().shard);
    }

    // ---- the node and its cluster ----

    [[nodiscard]] bool is_home() const { return &home_ == this; }
    // Only the main core may call into it.
    [[nodiscard]] CoreContext& home_context() const { return home_; }
    [[nodiscard]] NodeId self() const { return options_.cluster.self; }
    // Whether this is a single node without a cluster.
    [[nodiscard]] bool is_alone() const { return options_.cluster.directory == nullptr; }
    [[nodiscard]] const std::shared_ptr<const cluster::ClusterView>& view() {
        return is_home() ? directory().view() : copied_view_;
    }
    // The cluster version: the level that every member understands, so that it may be used.
    [[nodiscard]] Level level() { return view()->level(); }
    // Errors: kUnimplemented: the cluster is below level 2.
    [[nodiscard]] Status check_level();
    // The replicas of this core. On the main core it is host(), and knows of the others too.
    [[nodiscard]] replication::Host& own_host() const { return host_; }
    [[nodiscard]] ReadForwarder& forwarder() const { return *forwarder_; }

    // ---- time ----

    // Milliseconds since 1970, the clock of the expiry times in records. It may jump.
    [[nodiscard]] std::uint64_t now_ms();
    // How long ago the shard of `key` gave this stamp. For a dropped keyspace, by the wall clock.
    [[nodiscard]] std::uint64_t age_ms(const Keyspace& keyspace, ByteView key, Version stamp);
    [[nodiscard]] async::Deadline deadline_after(Duration timeout) const {
        return async::Deadline::after(env_.clock.now(), timeout);
    }
    // Errors: kDeadlineExceeded, without effect.
    [[nodiscard]] Status check_deadline(async::Deadline deadline) const;

    // ---- starting and stopping ----

    // Whether the main core has loaded the catalogue. Other nodes are answered before that.
    [[nodiscard]] bool is_open() const { return home_.is_open_; }
    [[nodiscard]] async::Gate& gate() { return gate_; }
    [[nodiscard]] Inside enter() { return Inside(gate_, exclusion_); }
    // Whether enter() would fail.
    [[nodiscard]] bool is_refusing() const { return gate_.is_closing() || !exclusion_.ok(); }
    // Why all calls are refused, after the node has left its cluster. Ok: they are not.
    [[nodiscard]] const Status& exclusion() const { return exclusion_; }

    // Runs `attempt(&context, keyspace)` inside the gate, and again after each Keyspaces::renew().
    template <typename Attempt>
    std::invoke_result_t<Attempt, const CallContext*, KeyspaceHandle> call(CallContext context,
                                                                           KeyspaceHandle keyspace,
                                                                           Attempt attempt) {
        const Inside inside = enter();
        KVSTORE_CO_TRY_OK(inside.status());
        for (;;) {
            auto result = co_await attempt(&context, keyspace);
            if (result.ok()) {
                co_return result;
            }
            KVSTORE_CO_TRY_OK(co_await keyspaces_.renew(&context, &keyspace, result.status()));
        }
    }

    // ---- for the main core ----

    [[nodiscard]] replication::Host& host() const {
        KVSTORE_ASSERT(is_home());
        return host_;
    }
    [[nodiscard]] cluster::Directory& directory() {
        return is_alone() ? own_directory_ : *options_.cluster.directory;
    }
    // The rows of the system shard, also where it has no replica.
    [[nodiscard]] metadata::Store& metadata() const {
        KVSTORE_ASSERT(metadata_ != nullptr);
        return *metadata_;
    }
    void set_memory_bytes_max(std::uint64_t bytes) { options_.limits.memory_bytes_max = bytes; }
    // Suspends: until the worker cores have applied the catalogue as it is now.
    async::Task<void> wait_for_workers();

    // ---- for a worker core ----

    void copy_from_home(std::shared_ptr<const cluster::ClusterView> view, Status exclusion);

protected:
    CoreContext(env::Env& env, replication::Host& host, Options options);
    // Of a worker core. Runs on the main core.
    CoreContext(env::Env& env, CoreContext& home, replication::CoreShards& shards);
    ~CoreContext() = default;

    void set_metadata(metadata::Store& metadata) { metadata_ = &metadata; }
    void set_forwarder(ReadForwarder& forwarder) { forwarder_ = &forwarder; }
    void set_open() { is_open_ = true; }
    void set_exclusion(Status why) { exclusion_ = std::move(why); }

private:
    env::Env& env_;
    CoreContext& home_;
    replication::CoreShards* const core_shards_;  // null: there is one core
    replication::Host& host_;
    Options options_;
    cluster::Directory own_directory_;                         // of a single node
    std::shared_ptr<const cluster::ClusterView> copied_view_;  // null on the main core
    metadata::Store* metadata_ = nullptr;                      // null on a worker core
    Keyspaces keyspaces_{*this};
    KnownTables tables_;
    ReadForwarder* forwarder_ = nullptr;
    std::atomic<bool> is_open_ = false;
    Status exclusion_;
    async::Gate gate_;
};

}  // namespace kvstore::kv
