#include "cli/offline/encryption_command.h"

#include <algorithm>
#include <chrono>

#include "base/log.h"
#include "cli/client/security_calls.h"
#include "cli/offline/commands.h"
#include "cli/offline/directory_runtime.h"
#include "cli/terminal/output.h"
#include "posix/private_files.h"

namespace kvstore::cli {
namespace {

constexpr ClientTraits kEncryptionTraits{.timeout = std::chrono::seconds(15)};

async::Task<Status> encrypt_directory(server::Encryption* encryption) {
    env::Disk* const disk = &encryption->env().disk;
    KVSTORE_CO_TRY_OK(posix::check_is_owner(disk->native_path("kvstore")));
    auto locked = co_await server::lock_data_directory(disk);
    if (locked.status().code() == Code::kConflict) {
        co_return locked.status().with_context("stop the node first");
    }
    KVSTORE_CO_TRY(auto directory, std::move(locked));
    co_return co_await encryption->enable(&directory);
}

ExitCode run_enable(const Invocation& call) {
    const std::string key = call.arguments.value("key").value_or(encryption_key_of(call.arguments));
    if (key.empty()) {
        return report_usage(call.command, "missing flag --encryption-key");
    }
    set_log_level(LogLevel::kError);
    posix::make_new_files_private();
    const std::string& folder = call.arguments.words().front();
    DirectoryRuntime directory({.root_directory = folder});
    Status done = directory.use_key({.key = key});
    if (done.ok()) {
        done = directory.runtime().block_on(encrypt_directory(directory.encryption()));
    }
    if (!done.ok()) {
        write_error("kvstore encryption enable: " + folder + ": " + std::string(done.message()) +
                    "\n");
        if (done.code() == Code::kDiskFull) {
            write_error("Free some disk space and run the command again; no data was lost.\n");
        }
        return server_exit_code(done);
    }
    write_output(folder + " is encrypted. Start the node with the same --encryption-key.\n");
    return ExitCode::kOk;
}

std::string encryption_text(const boost::json::object& status) {
    std::string text = shown_member(status, "node") + ": ";
    if (!truth_of(status, "encrypted")) {
        return text + "not encrypted\n";
    }
    text += "encrypted, key epoch " + std::to_string(number_of(status, "epoch"));
    if (truth_of(status, "rotating")) {
        text +=
            "; rotating, " + std::to_string(number_of(status, "files_rewrapped")) + " files done";
    }
    const std::string trouble = shown_member(status, "trouble");
    return text + (trouble.empty() ? "" : "; retrying after this error: " + trouble) + "\n";
}

CommandTask ask_about_encryption(ClientSession* session, env::Address node) {
    const bool rotates = session->row.last_word() == "rotate";
    ApiClient api = client_of_node(*session, node);
    JsonAnswer asked =
        rotates ? rotate_node_key(&api) : api.call_json({.target = "/v1/encryption"});
    KVSTORE_CO_TRY(const boost::json::object status, co_await std::move(asked));
    const bool has_ended = !truth_of(status, "rotating");
    const char* const more = rotates && has_ended ? "The old key is destroyed.\n" : "";
    print_text_or_json(*session, status, encryption_text(status) + more);
    co_return rotates && !has_ended ? ExitCode::kError : ExitCode::kOk;
}

// Each endpoint is a node with keys of its own.
CommandTask run_on_encrypted_nodes(ClientSession* session) {
    ExitCode code = ExitCode::kOk;
    const std::vector<env::Address> nodes = session->api.options().endpoints;
    for (const env::Address& node : nodes) {
        const Result<ExitCode> asked = co_await ask_about_encryption(session, node);
        code = std::max(code, asked.ok() ? *asked : report_failure(*session, asked.status()));
    }
    co_return code;
}

}  // namespace

async::Task<Result<boost::json::object>> rotate_node_key(ApiClient* node) {
    constexpr Duration kLookPause = std::chrono::milliseconds(50);
    const http::ClientRequest look{.target = "/v1/encryption"};
    const http::ClientRequest rotate{.method = http::Method::kPost,
                                     .target = "/v1/encryption/rotate"};
    KVSTORE_CO_TRY(boost::json::object status, co_await node->call_json(rotate));
    while (truth_of(status, "rotating") && !status.contains("trouble")) {
        co_await node->env().clock.sleep(kLookPause);
        KVSTORE_CO_TRY(status, co_await node->call_json(look));
    }
    co_return status;
}

Commands encryption_commands() {
    return {
        {.words = "encryption",
         .group = CommandGroup::kSecurity,
         .summary = "Encrypt a data directory, or rotate its key",
         .description = "Each node encrypts its files with its own keys. See "
                        "docs/operate/data-protection.md."},
        {.words = "encryption status",
         .summary = "Show whether nodes encrypt their files",
         .flags = {kDataDirFlag},
         .description = "Shows the encryption state of each node in --endpoints.",
         .examples = {{"Check two nodes.",
                       "kvstore encryption status --endpoints n1:8080,n2:8080"}},
         .handler = with_client<run_on_encrypted_nodes, kEncryptionTraits>()},
        {.words = "encryption rotate",
         .summary = "Rotate the keys of running nodes",
         .flags = {kDataDirFlag},
         .description = "Gives each node in --endpoints a new key while it keeps serving, and "
                        "destroys the old key.",
         .examples = {{"Rotate one node's key.", "kvstore encryption rotate --endpoints n1:8080"}},
         .handler = with_client<run_on_encrypted_nodes, kEncryptionTraits>()},
        {.words = "encryption enable",
         .summary = "Encrypt the data directory of a stopped node",
         .arguments = "DATA_DIR",
         .flags = {kEncryptionKeyFlag, {"key", "KEY", "same as --encryption-key"}},
         .description = "Encrypts all files in place. This cannot be undone, and the data is "
                        "unreadable without the key. If it is interrupted, run it again.",
         .examples = {{"Encrypt with a key file.",
                       "kvstore encryption enable /var/lib/kvstore --key file:/etc/kvstore/key"}},
         .handler = {.run = run_enable}},
    };
}

}  // namespace kvstore::cli
