#include "cli/redis/import.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <unistd.h>

#include "base/parse.h"
#include "cli/redis/key_scan.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "mvcc/command.h"

namespace kvstore::cli::redis {
namespace {

constexpr const char* kStateFile = "import.state";
constexpr const char* kLockFile = "import.lock";
constexpr Duration kStatusInterval = std::chrono::milliseconds(100);

// ---- the directory ----

// Requires: the caller holds the state lock.
async::Task<Status> write_state(Import* import) {
    Bytes bytes = encode_state(import->state);
    const Status written =
        co_await env::write_file_atomically(&import->env.disk, kStateFile, std::move(bytes));
    import->has_state_file = import->has_state_file || written.ok();
    co_return written;
}

async::Task<Status> remove_files(Import* import) {
    env::Disk& disk = import->env.disk;
    KVSTORE_CO_TRY_OK(co_await disk.remove(kStateFile));
    import->has_state_file = false;
    for (const Source& source : import->sources) {
        KVSTORE_CO_TRY_OK(co_await disk.remove(source.folder));
    }
    co_return Status();
}

async::Task<Status> open_state(Import* import) {
    constexpr std::uint64_t kStateBytesMax = 16U << 20U;
    env::Disk& disk = import->env.disk;
    KVSTORE_CO_TRY(import->has_state_file, co_await disk.exists(kStateFile));
    if (!import->has_state_file) {
        import->state.id = import->env.entropy.next();
        co_return co_await remove_files(import);
    }
    KVSTORE_CO_TRY(const Bytes bytes, co_await env::read_file(&disk, kStateFile, kStateBytesMax));
    Result<ImportState> saved = decode_state(bytes);
    KVSTORE_CO_TRY_OK(saved.status().with_context(disk.native_path(kStateFile)));
    const auto identity = &SourceState::identity;
    if (!std::ranges::equal(saved->sources, import->state.sources, {}, identity, identity)) {
        co_return Status(Code::kInvalidArgument,
                         disk.native_path("") +
                             " belongs to an unfinished import of other sources; give the same "
                             "sources in the same order, or choose another --state-dir");
    }
    import->state = *std::move(saved);
    if (import->follows && (import->state.is_switching || !import->has_any_stream())) {
        co_return Status(Code::kInvalidArgument,
                         "this import cannot follow its source any more; remove --follow");
    }
    write_error("resuming the import in " + disk.native_path("") + "\n");
    co_return Status();
}

async::Task<Status> check_is_empty(Import* import, const Footprint* wanted) {
    const Footprint& owned = import->state.footprint;
    for (const std::uint64_t database : wanted->databases) {
        if (owned.databases.contains(database)) {
            continue;
        }
        Requests count = make_request({"DBSIZE"});
        const Result<Replies> size = co_await import->target.call(database, std::move(count));
        const std::string name = "database " + std::to_string(database);
        KVSTORE_CO_TRY_OK(size.status().with_context(name));
        if (size->front().number != 0) {
            co_return Status(
                Code::kAlreadyExists,
                name + " of " + import->target.server().name +
                    " is not empty; check --resp-addr, or empty it if its keys are not needed");
        }
    }
    if (wanted->has_libraries && !owned.has_libraries) {
        Requests list = make_request({"FUNCTION", "LIST"});
        KVSTORE_CO_TRY(const Replies libraries, co_await import->target.call(0, std::move(list)));
        if (!libraries.front().items.empty()) {
            co_return Status(
                Code::kAlreadyExists,
                import->target.server().name +
                    " has function libraries; save them with FUNCTION DUMP if they are "
                    "needed, and run FUNCTION FLUSH there");
        }
    }
    co_return Status();
}

// ---- the first pass ----

// Without the permission to read the settings, these are the highest that they can be.
async::Task<Result<TargetLimits>> read_limits(Connection* target) {
    const Requests request = make_request({"CONFIG", "GET", "limits.*_bytes_max"});
    KVSTORE_CO_TRY(const Replies replies, co_await target->exchange(0, &request));
    const auto setting = [&replies](ByteView name, std::size_t fallback) {
        return parse_size(replies.front().field(name).text).value_or(fallback);
    };
    co_return TargetLimits{
        .key_bytes_max = setting("limits.key_bytes_max", mvcc::kKeyBytesMax),
        .value_bytes_max = setting("limits.value_bytes_max", mvcc::kValueBytesMax)};
}

async::Task<Status> check_snapshot(Import* import,
                                   Source* source,
                                   TargetLimits limits,
                                   SnapshotReport* report) {
    constexpr std::uint64_t kBytesInOneTurn = 1U << 20U;
    show_phase("checking " + source->name);
    ProgressBar bar(import->env.clock.now());
    KVSTORE_CO_TRY(rdb::FileReader reader, rdb::FileReader::open(*source->snapshot));
    for (std::uint64_t shown = 0; import->is_running();) {
        KVSTORE_CO_TRY(const rdb::Record record, reader.next_record());
        if (record.kind == rdb::Record::Kind::kEnd) {
            break;
        }
        KVSTORE_CO_TRY_OK(check_record(reader, record, limits, *report));
        if (record.position.offset - shown > kBytesInOneTurn) {
            shown = record.position.offset;
            bar.show(import->env.clock.now(),
                     {.item_count = report->key_count,
                      .byte_count = shown,
                      .bytes_total = source->snapshot->size()});
            co_await async::next_turn(import->env.scheduler);
        }
    }
    co_return Status();
}

async::Task<Status> check_and_claim(Import* import, TargetLimits limits) {
    Footprint footprint;
    for (Source& source : import->sources) {
        SnapshotReport report;
        const Status checked = co_await check_snapshot(import, &source, limits, &report);
        const std::string name = source.server ? "the snapshot of " + source.name : source.name;
        for (const std::string& message : report.refused_keys.first) {
            write_error(std::string(name).append(": ").append(message).append("\n"));
        }
        KVSTORE_CO_TRY_OK(import->failure);
        KVSTORE_CO_TRY_OK(checked.with_context(name));
        if (report.refused_keys.count > 0) {
            co_return Status(
                Code::kInvalidArgument,
                "keys that cannot be imported: " + with_thousands(report.refused_keys.count) +
                    "; delete or change them in the source");
        }
        for (const std::string& warning : report.warnings) {
            write_error("warning: " + warning + "\n");
        }
        footprint.add(report.footprint);
        import->state_of(source).applied.database = report.stream_database;
    }
    KVSTORE_CO_TRY_OK(co_await claim(import, std::move(footprint)));
    co_return co_await save_state(import);
}

// ---- following ----

// The other tasks stop if this one fails.
async::Task<void> run_in_background(Import* import, async::Task<Status> task) {
    const Status outcome = co_await std::move(task);
    import->fail(outcome);
}

async::Task<void> follow(Import* import) {
    bool has_caught_up = false;
    while (import->is_running() && !import->wants_switch) {
        std::uint64_t lag = 0;
        for (const Source& source : import->sources) {
            lag += source.spool.end() - import->state_of(source).applied.offset;
        }
        if (lag <= ReplayPlanner::kRoundBytesMax && !std::exchange(has_caught_up, true)) {
            write_error("following the source; to switch, stop its writers and run `kill -USR1 " +
                        std::to_string(::getpid()) + "`\n");
        }
        if (is_error_terminal()) {
            write_progress(with_thousands(import->replayed_count) + " commands replayed, " +
                           format_size(lag) + " waiting");
        }
        co_await import->env.clock.sleep(kStatusInterval);
    }
    if (is_error_terminal()) {
        write_progress("");
    }
}

// Suspends: until the target has all writes that the source has now.
async::Task<Status> catch_up(Import* import, Source* source) {
    constexpr Duration kCatchUpInterval = std::chrono::milliseconds(20);
    Connection connection(import->env, *source->server);
    const SourceState& state = import->state_of(*source);
    const MonotonicTime deadline = import->env.clock.now() + source->server->timeout;
    std::optional<std::uint64_t> offset;
    while (import->is_running() && (!offset || state.applied.offset < *offset)) {
        if (!offset) {
            Requests info = make_request({"INFO", "replication"});
            KVSTORE_CO_TRY(const Replies replies, co_await connection.call(0, std::move(info)));
            // After a restart, its offsets mean nothing until the receiver has connected again.
            if (info_field(replies[0].text, "master_replid") == state.replication_id) {
                offset = parse_uint64(info_field(replies[0].text, "master_repl_offset"));
            }
        }
        if (!offset && import->env.clock.now() > deadline) {
            co_return Status(Code::kUnavailable,
                             source->name +
                                 " does not report the stream that it has sent; give "
                                 "the address of one server, not of a proxy");
        }
        co_await import->env.clock.sleep(kCatchUpInterval);
    }
    co_return Status();
}

// ---- all phases up to the switch ----

async::Task<Status> open_server(Import* import, Source* source, async::Gate* tasks) {
    if (!import->has_state_file) {
        KVSTORE_CO_TRY_OK(co_await fetch_snapshot(import, source));
    }
    const SourceState& state = import->state_of(*source);
    if (!state.is_loaded) {
        KVSTORE_CO_TRY(source->snapshot,
                       SnapshotFile::open(import->env.disk.native_path(source->snapshot_path())));
    }
    if (import->has_stream(*source)) {
        KVSTORE_CO_TRY_OK(co_await source->spool.open(state.applied.offset));
        tasks->spawn(run_in_background(import, receive_stream(import, source)));
    }
    co_return Status();
}

async::Task<Status> copy_all(Import* import, async::Gate* tasks) {
    KVSTORE_CO_TRY(const TargetLimits limits, co_await read_limits(&import->target));
    for (Source& source : import->sources) {
        if (source.server) {
            KVSTORE_CO_TRY_OK(co_await open_server(import, &source, tasks));
        }
    }
    if (!import->has_state_file) {
        KVSTORE_CO_TRY_OK(co_await check_and_claim(import, limits));
    }
    for (Source& source : import->sources) {
        if (!import->state_of(source).is_loaded) {
            KVSTORE_CO_TRY_OK(co_await load_snapshot(import, &source));
        }
        if (source.server) {
            source.snapshot.reset();
            KVSTORE_CO_TRY_OK(co_await import->env.disk.remove(source.snapshot_path()));
        }
    }
    for (Source& source : import->sources) {
        if (import->has_stream(source)) {
            show_phase("replaying the writes of " + source.name);
            tasks->spawn(run_in_background(import, replay_stream(import, &source)));
        }
    }
    if (import->follows) {
        co_await follow(import);
    }
    for (Source& source : import->sources) {
        if (import->has_stream(source)) {
            KVSTORE_CO_TRY_OK(co_await catch_up(import, &source));
        }
    }
    co_return Status();
}

// Both have the same default port, and a server always equals itself.
async::Task<Status> check_sources_are_not_target(Import* import) {
    const Requests info = make_request({"INFO", "server"});
    KVSTORE_CO_TRY(const Replies target, co_await import->target.exchange(0, &info));
    const ByteView target_id = info_field(target[0].text, "run_id");
    for (const Source& source : import->sources) {
        if (!source.server || target_id.empty()) {
            continue;
        }
        Connection connection(import->env, *source.server);
        KVSTORE_CO_TRY(const Replies replies, co_await connection.exchange(0, &info));
        if (info_field(replies[0].text, "run_id") == target_id) {
            co_return Status(
                Code::kInvalidArgument,
                source.name + " is also the target; give kvstore's address with --resp-addr");
        }
    }
    co_return Status();
}

async::Task<Result<Comparison>> run_phases(Import* import) {
    KVSTORE_CO_TRY_OK(co_await open_state(import));
    KVSTORE_CO_TRY_OK(co_await check_sources_are_not_target(import));
    if (!import->state.is_switching) {
        async::Gate tasks(import->env.scheduler);
        const Status copied = co_await copy_all(import, &tasks);
        import->fail(copied);
        import->is_stopping = true;
        co_await tasks.close();
        KVSTORE_CO_TRY_OK(import->failure);
        import->state.is_switching = true;
        KVSTORE_CO_TRY_OK(co_await save_state(import));
    }
    if (import->has_any_stream()) {
        KVSTORE_CO_TRY_OK(co_await remove_shift(import));
    }
    co_return co_await compare_all(import);
}

}  // namespace

bool Import::has_any_stream() const {
    return std::ranges::any_of(sources, [this](const Source& one) { return has_stream(one); });
}

std::string Import::checkpoint_key(const Source& source) const {
    return "kvstore-import:" + std::to_string(state.id) + ":" + std::to_string(source.number);
}

async::Task<Result<Comparison>> run_import(Import* import) {
    env::Disk& disk = import->env.disk;
    const Status created = co_await disk.create_directories("");
    if (!created.ok()) {
        co_return created.with_message(std::string(created.message()) +
                                       "; choose another directory with --state-dir");
    }
    const auto lock = co_await disk.lock(kLockFile);
    KVSTORE_CO_TRY_OK(lock.status().with_context("another import uses this --state-dir"));
    Result<Comparison> outcome = co_await run_phases(import);
    if (outcome.ok() || !import->has_state_file) {
        Status removed = co_await remove_files(import);
        if (removed.ok()) {
            removed = co_await disk.remove(kLockFile);
        }
        KVSTORE_CO_TRY_OK(outcome.ok() ? removed : Status());
    }
    co_return outcome;
}

async::Task<Result<Comparison>> run_comparison(Import* import) {
    KVSTORE_CO_TRY_OK(co_await check_sources_are_not_target(import));
    co_return co_await compare_all(import);
}

async::Task<Status> save_state(Import* import) {
    co_await import->state_lock.acquire();
    const Status written = co_await write_state(import);
    import->state_lock.release();
    co_return written;
}

async::Task<Status> claim(Import* import, Footprint footprint) {
    co_await import->state_lock.acquire();
    footprint.add(import->state.footprint);
    Status claimed;
    if (footprint != import->state.footprint) {
        claimed = co_await check_is_empty(import, &footprint);
        if (claimed.ok()) {
            import->state.footprint = std::move(footprint);
            claimed = co_await write_state(import);
        }
    }
    import->state_lock.release();
    co_return claimed;
}

void show_phase(const std::string& text) {
    if (is_error_terminal()) {
        write_error(text + "\n");
    }
}

}  // namespace kvstore::cli::redis
