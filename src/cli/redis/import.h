// One run of `kvstore import-redis`: what its phases share, and the phases in their order.
// docs/internals/import-redis.md has the protocol.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "async/sync.h"
#include "async/task.h"
#include "cli/redis/connection.h"
#include "cli/redis/import_state.h"
#include "cli/redis/snapshot_check.h"
#include "cli/redis/snapshot_file.h"
#include "cli/redis/spool.h"
#include "env/env.h"

namespace kvstore::cli::redis {

// A file, or a running server.
struct Source {
    Source(env::Disk& disk, std::size_t its_number)
        : number(its_number),
          folder("redis-source-" + std::to_string(number)),
          spool(disk, folder) {}

    [[nodiscard]] std::string snapshot_path() const { return folder + "/snapshot.rdb"; }

    const std::size_t number;  // its index in ImportState::sources
    const std::string folder;  // in the import's directory; only a server uses it
    std::string name;          // for messages
    std::optional<Server> server;
    std::unique_ptr<SnapshotFile> snapshot;  // of a server: until it is loaded
    std::unique_ptr<Connection> replication;
    Spool spool;
};

// Lifetime  The root of the env's disk is the import's directory.
// Runs on   One core.
struct Import {
    [[nodiscard]] SourceState& state_of(const Source& source) {
        return state.sources[source.number];
    }
    [[nodiscard]] bool has_stream(const Source& source) const {
        return !state.sources[source.number].replication_id.empty();
    }
    [[nodiscard]] bool has_any_stream() const;
    [[nodiscard]] bool is_running() const { return failure.ok() && !is_stopping; }
    // The first failure stops all tasks.
    void fail(const Status& why) { failure = failure.ok() ? why : failure; }
    [[nodiscard]] std::int64_t now_ms() const {
        return static_cast<std::int64_t>(to_unix_ms(env.clock.wall_now()));
    }
    // The target's key that holds the offset up to which `source` was applied to its database.
    [[nodiscard]] std::string checkpoint_key(const Source& source) const;

    env::Env& env;
    Connection target;  // tasks that run beside others have their own
    std::deque<Source> sources{};
    bool follows = false;
    bool wants_switch = false;

    ImportState state{};
    // Before this, the target is unchanged, and the files in the directory have no value.
    bool has_state_file = false;
    async::Semaphore state_lock{env.scheduler, 1};

    Status failure{};
    bool is_stopping = false;
    std::uint64_t replayed_count = 0;  // by this process
};

struct Comparison {
    std::uint64_t key_count = 0;
    Findings differences;
};

// Runs all phases, or resumes them. After a success, the directory is empty.
async::Task<Result<Comparison>> run_import(Import* import);
// Runs only the last phase, without the directory.
async::Task<Result<Comparison>> run_comparison(Import* import);

async::Task<Status> save_state(Import* import);
// Adds to the import's footprint, and saves the state if that changes it.
// Errors: kAlreadyExists: a new part of the target is not empty.
async::Task<Status> claim(Import* import, Footprint footprint);

// ---- the phases ----

// Stores a server's snapshot. Uses SCAN and DUMP if it forbids PSYNC, unless the import follows.
async::Task<Status> fetch_snapshot(Import* import, Source* source);
// Spools the replication stream while the import is running.
async::Task<Status> receive_stream(Import* import, Source* source);
// Writes the snapshot's keys and libraries to the target. Requires: they are claimed.
async::Task<Status> load_snapshot(Import* import, Source* source);
// Applies the spooled commands while the import is running.
async::Task<Status> replay_stream(Import* import, Source* source);
// Removes the checkpoint keys, and the shift of all expiry times. It may be repeated.
async::Task<Status> remove_shift(Import* import);
// Compares all sources with the target.
async::Task<Result<Comparison>> compare_all(Import* import);

// Names the phase above its progress bar, on a terminal.
void show_phase(const std::string& text);

}  // namespace kvstore::cli::redis
