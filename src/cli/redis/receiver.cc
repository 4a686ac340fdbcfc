// Stores a server's snapshot and its replication stream on disk.
//
// It never waits for the target, because Redis disconnects a replica that reads too slowly.
#include <chrono>
#include <utility>

#include "cli/redis/import.h"
#include "cli/redis/key_scan.h"
#include "cli/redis/sync_reader.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "rdb/file_writer.h"

namespace kvstore::cli::redis {
namespace {

// Each one adds at most one file to the spool.
constexpr Duration kSpoolInterval = std::chrono::milliseconds(200);
// Redis' own default. A source sends a PING every ten seconds.
constexpr Duration kReplicationTimeout = std::chrono::seconds(60);

// The snapshot's file while it is written.
class Download {
public:
    Download(env::Env& env, std::unique_ptr<env::File> file)
        : clock_(env.clock), file_(std::move(file)), bar_(clock_.now()) {}

    async::Task<Status> append(Bytes bytes) {
        KVSTORE_CO_TRY_OK(co_await file_->write(progress.byte_count, bytes));
        progress.byte_count += bytes.size();
        bar_.show(clock_.now(), progress);
        co_return Status();
    }
    async::Task<Status> sync() { return file_->sync(); }

    Progress progress;

private:
    env::Clock& clock_;
    std::unique_ptr<env::File> file_;
    ProgressBar bar_;
};

// Returns: the next bytes of the snapshot, if the step has read any.
async::Task<Result<Bytes>> read_sync_step(Connection* connection, SyncReader* reader) {
    while (true) {
        const Result<SyncReader::Step> step = reader->read(connection->input());
        KVSTORE_CO_TRY_OK(step.status().with_context(connection->server().name));
        if (step->size > 0) {
            Bytes snapshot(step->snapshot);
            connection->consume(step->size);
            co_return snapshot;
        }
        KVSTORE_CO_TRY_OK(co_await connection->wait_for_input(kReplicationTimeout));
    }
}

// Sends `psync` on a new connection, and reads the first line of the response.
async::Task<Result<SyncReader>> start_sync(Connection* connection, Requests psync) {
    connection->close();
    // Either may be refused. Valkey needs the version to send the expiry times of fields.
    Requests offers = make_request({"REPLCONF", "capa", "eof", "capa", "psync2"});
    offers.add({"REPLCONF", "version", "9.0.0"});
    const Result<Replies> offered = co_await connection->exchange(0, &offers);
    KVSTORE_CO_TRY_OK(offered.status());
    connection->send(psync.bytes);
    SyncReader reader;
    while (reader.stage() == SyncReader::Stage::kResponse) {
        const Result<Bytes> step = co_await read_sync_step(connection, &reader);
        KVSTORE_CO_TRY_OK(step.status());
    }
    co_return reader;
}

async::Task<Status> download_by_sync(Connection* connection, SyncReader* reader, Download* file) {
    if (!reader->is_full()) {
        co_return Status(Code::kCorruption, connection->server().name + " has sent no snapshot");
    }
    while (reader->stage() != SyncReader::Stage::kStream) {
        KVSTORE_CO_TRY(Bytes piece, co_await read_sync_step(connection, reader));
        file->progress.bytes_total = reader->snapshot_size();
        KVSTORE_CO_TRY_OK(co_await file->append(std::move(piece)));
    }
    co_return Status();
}

async::Task<Status> download_by_scan(env::Env* env, Connection* connection, Download* file) {
    SourceScan scan(*env, *connection);
    KVSTORE_CO_TRY_OK(co_await scan.start());
    rdb::FileWriter writer;
    if (scan.libraries()) {
        KVSTORE_CO_TRY_OK(writer.add_libraries(*scan.libraries()).with_context("FUNCTION DUMP"));
    }
    while (!scan.is_done()) {
        const std::uint64_t database = scan.database();
        KVSTORE_CO_TRY(const std::vector<DumpedKey> keys, co_await scan.next());
        for (const DumpedKey& one : keys) {
            if (const Status added =
                    writer.add_key(database, one.key, one.expires_at_ms, one.payload);
                !added.ok()) {
                co_return added.with_context("DUMP " + rdb::quoted_key(one.key));
            }
        }
        file->progress.item_count += keys.size();
        KVSTORE_CO_TRY_OK(co_await file->append(writer.take_output()));
    }
    writer.finish();
    co_return co_await file->append(writer.take_output());
}

async::Task<Status> continue_sync(Import* import, Source* source) {
    SourceState& state = import->state_of(*source);
    Requests psync =
        make_request({"PSYNC", state.replication_id, std::to_string(source->spool.end() + 1)});
    KVSTORE_CO_TRY(const SyncReader reader,
                   co_await start_sync(source->replication.get(), std::move(psync)));
    if (reader.is_full()) {
        co_return Status(
            Code::kCompacted,
            source->name + " cannot continue at replication offset " +
                std::to_string(source->spool.end()) + ", so the import must start again; " +
                (reader.replication_id() != state.replication_id
                     ? "it was restarted or replaced"
                     : "its backlog was too small for the pause, so raise repl-backlog-size"));
    }
    if (reader.replication_id().empty() || reader.replication_id() == state.replication_id) {
        co_return Status();
    }
    state.replication_id = reader.replication_id();
    co_return import->has_state_file ? co_await save_state(import) : Status();
}

// Returns: OK if the import has stopped, and otherwise why the connection has ended.
async::Task<Status> spool_input(Import* import, Source* source) {
    Connection& connection = *source->replication;
    env::Clock& clock = import->env.clock;
    for (MonotonicTime heard_at = clock.now(); import->is_running();) {
        // After a diskless snapshot, the stream starts only with an acknowledgement.
        connection.send(
            make_request({"REPLCONF", "ACK", std::to_string(source->spool.end())}).bytes);
        co_await clock.sleep(kSpoolInterval);
        Bytes bytes(connection.input());
        connection.consume(bytes.size());
        if (!bytes.empty()) {
            heard_at = clock.now();
            KVSTORE_CO_TRY_OK(co_await source->spool.append(std::move(bytes)));
            continue;
        }
        KVSTORE_CO_TRY_OK(connection.check_open());
        if (clock.now() - heard_at > kReplicationTimeout) {
            co_return Status(Code::kDeadlineExceeded, source->name + " has stopped sending");
        }
    }
    co_return Status();
}

}  // namespace

async::Task<Status> fetch_snapshot(Import* import, Source* source) {
    env::Disk& disk = import->env.disk;
    show_phase("receiving the snapshot of " + source->name);
    KVSTORE_CO_TRY_OK(co_await disk.create_directories(source->folder));
    const env::OpenOptions options{.create = true};
    KVSTORE_CO_TRY(auto opened, co_await disk.open(source->snapshot_path(), options));
    Download file(import->env, std::move(opened));

    auto connection = std::make_unique<Connection>(import->env, *source->server);
    Requests psync = make_request({"PSYNC", "?", "-1"});
    Result<SyncReader> reader = co_await start_sync(connection.get(), std::move(psync));
    if (reader.ok()) {
        KVSTORE_CO_TRY_OK(co_await download_by_sync(connection.get(), &*reader, &file));
        import->state_of(*source).replication_id = reader->replication_id();
        import->state_of(*source).applied.offset = reader->offset();
        source->replication = std::move(connection);
    } else if (const Status why = reader.status(); why.code() != Code::kUnimplemented) {
        co_return why;
    } else if (import->follows) {
        co_return why.with_message(std::string(why.message()) +
                                   "\n  --follow needs PSYNC; allow it, or stop the source's "
                                   "writers and import without --follow");
    } else {
        write_error("warning: " + source->name +
                    " refuses PSYNC; copying with SCAN and DUMP, which misses concurrent writes\n");
        connection->close();
        KVSTORE_CO_TRY_OK(co_await download_by_scan(&import->env, connection.get(), &file));
    }
    KVSTORE_CO_TRY_OK(co_await file.sync());
    co_return co_await disk.sync_directory(source->folder);
}

async::Task<Status> receive_stream(Import* import, Source* source) {
    Status outcome;
    if (source->replication == nullptr) {
        source->replication = std::make_unique<Connection>(import->env, *source->server);
        outcome = co_await continue_sync(import, source);
    }
    Backoff backoff(*source->replication);
    while (import->is_running()) {
        if (outcome.ok()) {
            backoff.note_progress();
            outcome = co_await spool_input(import, source);
        } else {
            source->replication->close();
            KVSTORE_CO_TRY_OK(co_await backoff.wait(outcome));
            outcome = co_await continue_sync(import, source);
        }
    }
    source->replication->close();
    co_return Status();
}

}  // namespace kvstore::cli::redis
