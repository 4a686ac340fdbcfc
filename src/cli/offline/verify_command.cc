// `kvstore verify-data DIR`: reads everything that a stopped node has stored, and checks it.
#include <algorithm>
#include <memory>
#include <utility>

#include "base/log.h"
#include "cli/offline/commands.h"
#include "cli/offline/directory_runtime.h"
#include "cli/offline/embedded_node.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "mvcc/shard/shard.h"
#include "replication/host.h"
#include "replication/quorum/slice_id.h"
#include "replication/quorum/state.h"
#include "replication/shard_folder.h"
#include "security/policy_file.h"
#include "server/tls/node_tls.h"
#include "storage/engines.h"
#include "storage/history/change_log.h"
#include "storage/wal/wal.h"

namespace kvstore::cli {
namespace {

constexpr std::uint64_t kVerifyingBytes = 64U << 20U;

struct ShardReport {
    replication::ShardDescription description;
    std::uint64_t key_count = 0;
    Index durable;
    Status status;  // ok, or what is damaged
};

struct DataReport {
    storage::WalReport wal;
    Status wal_status;
    Status security_status;  // of the files with the access rules and the certificates
    std::vector<ShardReport> shards;
    std::vector<ShardId> missing;  // of which the log has entries, and that have no folder

    // The first damage found; ok when there is none.
    [[nodiscard]] Status status() const {
        KVSTORE_TRY_OK(data_status());
        return security_status;
    }
    // The same without the security files.
    [[nodiscard]] Status data_status() const {
        KVSTORE_TRY_OK(wal_status);
        for (const ShardReport& shard : shards) {
            KVSTORE_TRY_OK(shard.status);
        }
        if (!missing.empty() && shards.empty()) {
            return {Code::kCorruption, "shards/ is missing, though the log has entries of shards"};
        }
        return {};
    }
};

async::Task<Result<std::unique_ptr<storage::Engine>>> open_shard_engine(
    env::Env* env, replication::ShardDescription description) {
    std::string folder = replication::shard_engine_folder(description.id);
    KVSTORE_CO_TRY(const bool is_made,
                   co_await replication::has_made_engine(&env->disk, description.id));
    // At the first level nothing is converted. A shard is read through its files where it is large.
    const storage::EngineOptions options{
        .shard = description.id,
        .evicts = description.engine == replication::EngineKind::kLsm,
        .must_hold_data = is_made,
        .level = kFirstLevel,
        .memory = storage::make_shared_memory(kVerifyingBytes)};
    co_return co_await storage::open_engine(env, std::move(folder), options);
}

// Calls `check` with a view of the engine, off the core if the view blocks.
template <typename Check>
async::Task<Status> check_view(env::Env* env, storage::Engine* engine, Check check) {
    const std::unique_ptr<storage::View> view = engine->view();
    if (!engine->view_blocks()) {
        co_return check(view.get());
    }
    Status checked;
    Callback<void()> work([&] { checked = check(view.get()); });
    co_await env->disk.run_blocking(std::move(work));
    co_return checked;
}

async::Task<Status> verify_engine(env::Env* env, storage::Engine* engine, ShardReport* report) {
    KVSTORE_CO_TRY_OK(co_await engine->verify());
    if (replication::slices::is_slice(report->description.id)) {
        const auto count_rows = [report](storage::View* view) {
            KVSTORE_TRY(report->key_count, replication::slices::State::verify(*view));
            return Status();
        };
        const Status checked = co_await check_view(env, engine, count_rows);
        report->durable = engine->durable_index();
        co_return checked;
    }
    KVSTORE_CO_TRY(const auto shard,
                   co_await mvcc::Shard::open(engine, report->description.history_ms));
    KVSTORE_CO_TRY_OK(co_await engine->changes()->verify());
    report->key_count = shard->state().key_count;
    report->durable = engine->durable_index();
    // A shard that never had anything has no state to compare its tables with.
    if (engine->applied_index() == Index(0)) {
        co_return Status();
    }
    co_return co_await check_view(env, engine, &mvcc::Shard::verify);
}

async::Task<ShardReport> verify_shard(env::Env* env, replication::ShardDescription description) {
    ShardReport report{.description = description, .durable = {}, .status = {}};
    auto opened = co_await open_shard_engine(env, std::move(description));
    if (!opened.ok()) {
        report.status = opened.status();
        co_return report;
    }
    report.status = co_await verify_engine(env, opened->get(), &report);
    const Status closed = co_await (*opened)->close();
    if (report.status.ok()) {
        report.status = closed;
    }
    co_return report;
}

async::Task<Status> verify_security_files(env::Disk* disk) {
    KVSTORE_CO_TRY_OK((co_await security::read_policy_file(disk)).status());
    co_return (co_await server::read_tls_file(disk)).status();
}

// What the log continues must be there: an engine that lost its files opens as an older one.
Status check_continues(const ShardReport& shard, const storage::WalGroupReport& group) {
    // A group begins behind a first entry that is in no log.
    const Index found = std::max(shard.durable, Index(1));
    const bool has_gap = group.first ? *group.first > found.next() : group.commit > found;
    if (!has_gap) {
        return {};
    }
    return {Code::kCorruption,
            replication::shard_engine_folder(shard.description.id) +
                " is complete only up to entry " + std::to_string(found.value()) +
                ", and the log " +
                (group.first ? "begins at " + std::to_string(group.first->value())
                             : "is committed up to " + std::to_string(group.commit.value())) +
                "; data files are missing"};
}

// Sets what the log tells of shards against what their folders hold.
void compare(DataReport& report) {
    for (const storage::WalGroupReport& group : report.wal.groups) {
        const auto shard =
            std::ranges::find(report.shards, group.group.value(), [](const ShardReport& known) {
                return known.description.id.value();
            });
        if (shard == report.shards.end()) {
            report.missing.emplace_back(group.group.value());
        } else if (shard->status.ok()) {
            shard->status = check_continues(*shard, group);
        }
    }
}

std::string report_text(const DataReport& report) {
    std::string text = "log      " + std::to_string(report.wal.segment_count) + " segments, " +
                       with_thousands(report.wal.record_count) + " records, " +
                       with_thousands(report.wal.entry_count) + " entries: ";
    text += report.wal_status.ok() ? "ok" : report.wal_status.to_string();
    if (report.wal.torn_bytes > 0) {
        text += " (" + std::to_string(report.wal.torn_bytes) +
                " bytes of an unfinished last record, which was never acknowledged)";
    }
    text += "\n";
    for (const ShardReport& shard : report.shards) {
        text += "shard " + std::to_string(shard.description.id.value()) + "  " +
                shard.description.keyspace + ", " +
                (shard.description.engine == replication::EngineKind::kMemory ? "memory" : "lsm") +
                ", " + with_thousands(shard.key_count) + " keys, durable up to entry " +
                std::to_string(shard.durable.value()) + ": " +
                (shard.status.ok() ? "ok" : shard.status.to_string()) + "\n";
    }
    for (const ShardId shard : report.missing) {
        text += "shard " + std::to_string(shard.value()) + "  " + replication::shard_folder(shard) +
                " is missing, though the log has entries of it: it was dropped just before a "
                "crash, or its directory is lost\n";
    }
    if (!report.security_status.ok()) {
        text += "security " + report.security_status.to_string() + "\n";
    }
    return text + (report.status().ok() ? "no damage found\n" : "DAMAGED\n");
}

// Locks the data directory that is the root folder of `env` and checks the log and every shard.
// Damage is in the report; what is behind it is still checked.
// Errors: kNotFound: no data directory. kConflict: a server uses it. kCorruption: a shard's folder
//         does not say what it is. Those of server::unlock_directory().
async::Task<Result<DataReport>> verify_data(env::Env* env, server::Encryption* encryption) {
    KVSTORE_CO_TRY(const std::string id, co_await read_node_id(&env->disk));
    // Also checks the file that says whose directory this is, and its version.
    KVSTORE_CO_TRY(auto directory,
                   co_await server::open_data_directory(&env->disk, id, server::FreshIdentity()));
    KVSTORE_CO_TRY_OK(co_await server::unlock_directory(encryption, &env->disk, &directory));
    DataReport report;
    report.security_status = co_await verify_security_files(&env->disk);
    const auto wal = co_await storage::verify_wal(env, "wal");
    report.wal_status = wal.status();
    if (wal.ok()) {
        report.wal = *wal;
    }
    KVSTORE_CO_TRY(auto listed, co_await replication::list_shard_folders(&env->disk));
    for (replication::ShardDescription& description : listed) {
        ShardReport shard = co_await verify_shard(env, std::move(description));
        report.shards.push_back(std::move(shard));
    }
    compare(report);
    co_return report;
}

ExitCode run_verify(const Invocation& call) {
    set_log_level(LogLevel::kError);
    const std::string& directory = call.arguments.words().front();
    DirectoryRuntime files({.root_directory = directory});
    const Status keyed = files.use_key({.key = encryption_key_of(call.arguments)});
    const Result<DataReport> report =
        keyed.ok() ? files.runtime().block_on(verify_data(&files.env(), files.encryption()))
                   : keyed;
    if (!report.ok()) {
        write_error("kvstore verify-data: " + directory + ": " + report.status().to_string() +
                    "\n");
        return server_exit_code(report.status());
    }
    write_output(report_text(*report));
    const Status status = report->status();
    if (!status.ok()) {
        const bool are_data_whole = report->data_status().ok();
        write_error(
            "kvstore verify-data: " + directory + ": " + status.to_string() +
            (are_data_whole
                 ? "\n  the data is intact; start the node to see how to replace this file\n"
                 : "\n  keep a copy of the directory, then restore the newest backup\n"));
    }
    return server_exit_code(status);
}

}  // namespace

Commands verify_data_commands() {
    return {{
        .words = "verify-data",
        .group = CommandGroup::kDiagnostics,
        .summary = "Check the data directory of a stopped node",
        .arguments = "DIR",
        .flags = {kEncryptionKeyFlag},
        .description = "Reads the log and every shard, verifies all checksums, and checks that the "
                       "tables agree with each other. Exits with 12 if anything is corrupt. The "
                       "key counts omit writes that are still only in the log.",
        .examples = {{"Check a data directory.", "kvstore verify-data /var/lib/kvstore"}},
        .handler = {.run = run_verify},
    }};
}

}  // namespace kvstore::cli
