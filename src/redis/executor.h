// Runs the Redis programs of one core, and holds what its commands on keys share. It knows no
// connection: the client of a program may be on another node.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "access/access.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/callback.h"
#include "cluster/all_nodes.h"
#include "collection/stream.h"
#include "redis/all_cores.h"
#include "redis/executor_settings.h"
#include "redis/functions.h"
#include "redis/scripts.h"
#include "redis/state/access_times.h"
#include "redis/state/count_cache.h"
#include "redis/state/cursors.h"

namespace kvstore::redis {

class CommandTable;

// The keys that reads have found and missed.
struct LookupCounts {
    std::uint64_t hits = 0;
    std::uint64_t misses = 0;
};

// Lifetime  Owned by the node. stop() before destruction. Those of the other cores are created
//           before a request of another node can arrive, and destroyed after all have stopped.
// Runs on   One core. Each core of the node needs one.
class Executor final : private kv::ProgramRunner {
public:
    // The references outlive it.
    struct Parts {
        access::Access& access;
        cluster::AllNodes& all_nodes;
        // All commands, also those that no program can run, since a script may name any.
        const CommandTable& commands;
        ExecutorSettings settings;
    };
    using SubscriberCounter = Callback<std::size_t(bool is_sharded, ByteView channel)>;

    // Becomes the program runner of its core. `main` is that of the main core; null on the main core.
    Executor(const Parts& parts, const Executor* main);
    Executor(const Executor&) = delete;
    Executor& operator=(const Executor&) = delete;
    virtual ~Executor() = default;

    // Requires: no core of this node has clients any more.
    // Suspends: until the running programs have ended.
    async::Task<void> stop();

    [[nodiscard]] access::Access& access() { return access_; }
    [[nodiscard]] env::Env& env() { return access_.env(); }
    [[nodiscard]] const ExecutorSettings& settings() const { return settings_; }
    [[nodiscard]] const CommandTable& commands() const { return commands_; }
    [[nodiscard]] bool is_only() const { return shared_->executors.size() == 1; }
    // Since some moment, as of this turn; cheap.
    [[nodiscard]] std::uint64_t turn_ms() {
        const auto since = env().clock.now().time_since_epoch();
        return static_cast<std::uint64_t>(since / std::chrono::milliseconds(1));
    }
    // Random, but not secret.
    [[nodiscard]] std::uint64_t random();

    // ---- scripts ----

    [[nodiscard]] Scripts& scripts() { return scripts_; }
    [[nodiscard]] Functions& functions() { return functions_; }
    // Has Scripts::answer() of every core of every node answer `request`, as ask_all_cores() does.
    async::Task<BroadcastResult> ask_all_scripts(Bytes request);
    // For the reply of a PUBLISH in a program. Without a counter, it is 0.
    [[nodiscard]] std::size_t count_subscribers(bool is_sharded, ByteView channel) {
        return subscriber_counter_ ? subscriber_counter_(is_sharded, channel) : 0;
    }
    void use_subscriber_counter(SubscriberCounter counter) {
        subscriber_counter_ = std::move(counter);
    }

    // ---- cursors of SCAN ----

    // Requires: called on the main core.
    [[nodiscard]] const Cursors& cursors() const { return shared_->cursors; }
    async::Task<std::uint64_t> save_cursor(Bytes place);
    // Asks the other nodes if this one does not know it.
    async::Task<std::optional<Bytes>> load_cursor(std::uint64_t cursor);

    // ---- for commands on keys ----

    [[nodiscard]] AccessTimes& accesses() { return shared_->accesses; }
    [[nodiscard]] CountCache& counts() { return counts_; }
    // Of the reads outside programs. A program reports its own in its reply.
    [[nodiscard]] LookupCounts& lookups() { return lookups_; }
    // Empty. It is valid until the next call.
    [[nodiscard]] mvcc::Command& scratch_command();
    // The unit of approximate trimming.
    [[nodiscard]] collection::TrimBlock stream_block() const { return stream_block_; }
    void use_stream_block(collection::TrimBlock block) { stream_block_ = block; }

private:
    // What the executors of a node share.
    struct Shared {
        Shared(std::uint64_t turn_ms, std::size_t core_count)
            : executors(core_count), accesses(turn_ms, core_count) {}

        std::vector<Executor*> executors;  // by core; each core enters its own
        AccessTimes accesses;
        Cursors cursors;  // for the main core
    };

    void run(ByteView program, mvcc::Workspace& workspace, Bytes& reply) override;
    [[nodiscard]] ByteView likely_key(ByteView program) const override;
    async::Gate& gate() override { return programs_; }

    access::Access& access_;
    cluster::AllNodes& all_nodes_;
    const CommandTable& commands_;
    const ExecutorSettings settings_;
    const std::shared_ptr<Shared> shared_;
    async::Gate programs_{env().scheduler};
    Scripts scripts_{*this};
    Functions functions_{*this, programs_};
    SubscriberCounter subscriber_counter_;
    CountCache counts_;
    mvcc::Command scratch_command_;
    LookupCounts lookups_;
    collection::TrimBlock stream_block_;
    std::uint64_t random_state_;
};

}  // namespace kvstore::redis
