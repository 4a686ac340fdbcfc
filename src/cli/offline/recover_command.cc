// recover: makes one surviving node a cluster of its own.
#include <string>

#include "base/log.h"
#include "cli/offline/commands.h"
#include "cli/offline/directory_runtime.h"
#include "cli/terminal/output.h"
#include "cli/terminal/text_table.h"
#include "posix/machine.h"
#include "posix/private_files.h"
#include "server/recovery.h"
#include "server/startup/rejoin.h"

namespace kvstore::cli {
namespace {

std::string shards_text(const server::RecoverySurvey& survey) {
    TextTable table({"SHARD", "KEYSPACE", "KEYS", "LAST ENTRY", "DATA"});
    for (const cluster::ShardRecord& shard : survey.plan.shards) {
        const replication::HeldReplica* const held = server::find_held(survey.held, shard.id);
        table.add({std::to_string(shard.id.value()),
                   shard.keyspace,
                   held != nullptr ? std::to_string(held->state.key_count) : "-",
                   held != nullptr ? std::to_string(held->last_index.value()) : "-",
                   held != nullptr ? "kept" : "LOST: no usable replica here; starts empty"});
    }
    for (const server::HeldRing& held : survey.plan.rings) {
        const std::size_t parts = held.ring->partitions.size();
        table.add({"ring",
                   held.keyspace,
                   std::to_string(held.usage.keys),
                   "-",
                   held.usage.partitions >= parts
                       ? "kept"
                       : "LOST: " + std::to_string(parts - held.usage.partitions) + " of " +
                             std::to_string(parts) + " partitions are incomplete on this node"});
    }
    std::string text = table.text() + "\n";
    for (const replication::DamagedReplica& damaged : survey.damaged) {
        text += "Shard " + std::to_string(damaged.shard.value()) +
                " is damaged; its files move to shard-damaged-*: " +
                std::string(damaged.why.message()) + "\n";
    }
    if (!survey.has_records) {
        text +=
            "This node has no list of the keyspaces; it is rebuilt from the replicas here. Other\n"
            "keyspaces, and other shards of these keyspaces, are LOST and cannot be named.\n";
    }
    for (const auto& broken : survey.breakages) {
        text += "The " + std::string(broken.noun()) + " '" + broken.name + "' stops, because " +
                broken.reason + ". Afterwards, " + broken.remedy + ".\n";
    }
    return text + "Writes that never reached this node are missing, even acknowledged ones.\n";
}

std::string plan_text(const server::RecoverySurvey& survey) {
    std::string text = "Node " + survey.plan.node.name + " would become a cluster of its own.\n";
    for (const cluster::NodeRecord& other : survey.others) {
        text += "  " + other.name + " does not respond as a member at " + other.peer_address +
                ", and would be excluded permanently\n";
    }
    return text + "\n" + shards_text(survey) +
           "The newest writes in the log may not be counted above; they are kept too.\n\n"
           "Nothing was recovered yet. Make sure that the other nodes are gone, not just "
           "unreachable.\n"
           "Then copy the directory, and run the command again with --yes.\n";
}

async::Task<Result<ExitCode>> recover_single_node(env::Env* env,
                                                  const server::DataDirectory* directory,
                                                  const Arguments* flags) {
    write_output("Node " + directory->node_id + " is already a cluster of its own.\n");
    if (!flags->has("yes")) {
        write_output(
            "If this directory is an older copy, run the command again with --yes. That raises\n"
            "the revisions above all that clients have seen, and drops the history.\n"
            "Every feed then needs `kvstore feed reset`, and every link `kvstore link rejoin`.\n");
        co_return ExitCode::kOk;
    }
    KVSTORE_CO_TRY_OK(co_await server::skip_used_revisions(env, directory));
    write_output("Its revisions were raised and its history was dropped. All keys are kept.\n");
    co_return ExitCode::kOk;
}

async::Task<Result<ExitCode>> recover_directory(DirectoryRuntime* files, const Arguments* flags) {
    KVSTORE_CO_TRY_OK(files->use_key({.key = encryption_key_of(*flags)}));
    env::Env* const env = &files->env();
    KVSTORE_CO_TRY_OK(posix::check_is_owner(env->disk.native_path("kvstore")));
    auto locked = co_await server::lock_data_directory(&env->disk);
    if (locked.status().code() == Code::kConflict) {
        co_return locked.status().with_context("stop the node first");
    }
    KVSTORE_CO_TRY(auto directory, std::move(locked));
    KVSTORE_CO_TRY_OK(
        co_await server::unlock_directory(files->encryption(), &env->disk, &directory));
    KVSTORE_CO_TRY(const auto survey, co_await server::survey_recovery(env, &directory));
    if (!survey.is_needed) {
        co_return co_await recover_single_node(env, &directory, flags);
    }
    for (const std::string& name : survey.refusing) {
        write_output("WARNING: another cluster runs at the address of " + name +
                     ". If that node was recovered already, start this one with an empty data "
                     "directory and --join instead. A second recovery makes a second cluster.\n");
    }
    if (!flags->has("yes")) {
        write_output(plan_text(survey));
        co_return ExitCode::kError;
    }
    if (!survey.refusing.empty() && !flags->has("second-cluster")) {
        write_output(
            "Nothing was recovered. If you want a second cluster, add --second-cluster.\n");
        co_return ExitCode::kError;
    }
    // Otherwise a start with --rejoin would set the recovered data aside.
    KVSTORE_CO_TRY_OK(server::clear_removal_mark(env->disk.native_path("")));
    KVSTORE_CO_TRY(const auto recovered, co_await server::recover_alone(env, &directory));
    write_output(shards_text(recovered) + "\nNode " + directory.node_id +
                 " is a cluster of its own now. Start it as before. Then start each other node\n"
                 "with an empty data directory and --join with this node's peer address.\n");
    co_return ExitCode::kOk;
}

ExitCode run_recover(const Invocation& call) {
    set_log_level(LogLevel::kError);
    posix::make_new_files_private();
    posix::raise_open_files_limit();
    const std::string& folder = call.arguments.words().front();
    DirectoryRuntime files({.root_directory = folder});
    const Result<ExitCode> done =
        files.runtime().block_on(recover_directory(&files, &call.arguments));
    if (!done.ok()) {
        write_error("kvstore recover: " + folder + ": " + std::string(done.status().message()) +
                    "\n");
        if (done.status().code() == Code::kDiskFull) {
            write_error("Free some disk space and run the command again; no data was lost.\n");
        }
        return server_exit_code(done.status());
    }
    return *done;
}

}  // namespace

Commands recover_commands() {
    return {{
        .words = "recover",
        .group = CommandGroup::kDiagnostics,
        .summary = "Restart a cluster from one surviving node",
        .arguments = "DATA_DIR",
        .flags = {{"yes", "", "recover; without this flag the command only shows its plan"},
                  {"second-cluster",
                   "",
                   "recover even if another node was already recovered, which gives two separate "
                   "clusters"},
                  kEncryptionKeyFlag},
        .description =
            "Turns one node into a new cluster, with everything in its data directory. Use it when "
            "at least half of the nodes have lost their data permanently, or on a single node that "
            "was restored from a copy.\n"
            "Writes that never reached this node are lost, and so is the history of changes. A "
            "recovery cannot be undone, so stop all nodes and copy the directory first. If it is "
            "interrupted, run it again. See docs/operate/recovery.md.",
        .examples = {{"Show the plan.", "kvstore recover /var/lib/kvstore"},
                     {"Recover.", "kvstore recover /var/lib/kvstore --yes"}},
        .handler = {.run = run_recover},
    }};
}

}  // namespace kvstore::cli
