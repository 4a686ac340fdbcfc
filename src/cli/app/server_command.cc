#include "cli/app/server_command.h"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <memory>
#include <utility>

#include <unistd.h>

#include "base/assert.h"
#include "base/build_info.h"
#include "base/hidden_keys.h"
#include "base/log.h"
#include "base/log_setup.h"
#include "cli/app/ldap_command.h"
#include "cli/client/login.h"
#include "cli/offline/directory_runtime.h"
#include "cli/terminal/output.h"
#include "config/otel.h"
#include "config/output.h"
#include "ldap/pool.h"
#include "metrics/registry.h"
#include "posix/allocator.h"
#include "posix/diagnostics.h"
#include "posix/host_names.h"
#include "posix/log_writer.h"
#include "posix/machine.h"
#include "posix/private_files.h"
#include "posix/runtime.h"
#include "posix/start_reserve.h"
#include "security/policy_file.h"
#include "server/encryption/key_locator.h"
#include "server/node/node.h"
#include "server/startup/first_start.h"
#include "server/startup/folder_facts.h"
#include "server/startup/node_home.h"
#include "server/startup/rejoin.h"
#include "server/startup/slots.h"
#include "server/startup/tls_files.h"
#include "server/startup/tls_reloader.h"

namespace kvstore::cli {
namespace {

// An empty variable counts as unset: Compose passes one for each name that it cannot substitute.
const char* lookup_environment(const char* name) {
    const char* const value = std::getenv(name);
    return value != nullptr && *value != '\0' ? value : nullptr;
}

// Returns: NAME=VALUE of each variable that is not empty.
std::vector<std::string_view> list_environment() {
    std::vector<std::string_view> environment;
    for (char** entry = ::environ; entry != nullptr && *entry != nullptr; ++entry) {
        if (const std::string_view text(*entry); text.find('=') + 1 < text.size()) {
            environment.push_back(text);
        }
    }
    return environment;
}

void warn_of_otel_variables(const server::NodeOptions& config) {
    const std::string ignored = config::list_ignored_otel_variables(list_environment());
    if (!config.observe.trace_endpoint.empty() && !ignored.empty()) {
        log_warning("some OTEL_* variables are not supported, or have an unsupported value",
                    {{"ignored", ignored}});
    }
}

// No budget counts freed memory that the allocator still holds, which can exceed 100 MiB. Returning
// it sooner slows writes of large values, so only a node with little memory to spare does that.
void limit_free_memory(const server::NodeOptions& config) {
    constexpr std::uint64_t kSmallBudgetBytes = 1U << 30U;
    if (server::engine_memory_bytes(config) <= kSmallBudgetBytes) {
        posix::set_free_memory_delay(std::chrono::milliseconds(100));
    }
}

template <typename Action>
Status on_stop_signals(posix::Runtime& runtime, Action action) {
    for (const int signal : {SIGTERM, SIGINT}) {
        KVSTORE_TRY_OK(runtime.on_signal(signal, action));
    }
    return {};
}

// Errors: kInvalidArgument: the cores would take more than a quarter of the open files.
Result<std::uint32_t> choose_core_count(const server::NodeOptions& config,
                                        std::uint64_t files_max) {
    constexpr std::uint64_t kFilesOfACoreMin = std::uint64_t{4} * posix::kDescriptorsOfACore;
    constexpr std::uint64_t kFilesOfACoreByDefault = 32;
    const std::uint32_t cpus = posix::usable_cpu_count();
    const std::uint32_t cores = config.cores.value_or(static_cast<std::uint32_t>(
        std::clamp<std::uint64_t>(files_max / kFilesOfACoreByDefault, 1, cpus)));
    if (cores > 1 && cores * kFilesOfACoreMin > files_max) {
        return Status(Code::kInvalidArgument,
                      std::to_string(cores) + " cores need a limit of " +
                          std::to_string(cores * kFilesOfACoreMin) + " open files, and it is " +
                          std::to_string(files_max) + "; lower --cores, or raise `ulimit -Hn`");
    }
    if (cores > cpus) {
        log_warning("--cores exceeds the number of usable CPUs, which slows the node down",
                    {{"cores", cores}, {"cpus", cpus}, {"help", "--cores all"}});
    }
    return cores;
}

std::string banner(const server::NodeOptions& config, const server::Node& node) {
    const server::NodeAddresses addresses = node.addresses();
    std::string text = "kvstore " + std::string(build_info().version) + " is ready\n";
    text += "  node      " + node.data_directory().node_id + "\n";
    text += "  data      " + config.data_dir + " (durability " +
            config::show(config, "durability") + ", default engine " +
            config::show(config, "default_engine") +
            (config.encryption != nullptr ? ", encrypted)\n" : ")\n");
    text += (node.refuses_plain() ? "  http      https://" : "  http      http://") +
            addresses.http.to_string() + "\n";
    text += "  redis     " + addresses.resp.to_string() + "\n";
    if (addresses.sentinel.port != 0) {
        text += "  sentinel  " + addresses.sentinel.to_string() + " (service " +
                config.sentinel_name + ")\n";
    }
    text += "  grpc      " + addresses.grpc.to_string() + " (HTTP answers here too)\n";
    if (config.insecure) {
        text += "  WARNING   --insecure: anyone who reaches these addresses can read and write\n";
    }
    return text;
}

ExitCode serve_until_stopped(posix::Runtime& runtime,
                             const server::NodeOptions& config,
                             server::Node& node,
                             posix::LogWriter& writer) {
    // Only after the start is it certain that the folder is a data directory.
    if (const Status taken = posix::make_private(config.data_dir); !taken.ok()) {
        log_warning("other accounts may read data of this node", {{"reason", taken.message()}});
    }
    posix::keep_start_reserve(config.data_dir);
    server::warn_of_missing_volume(config.data_dir);
    const Status handled = on_stop_signals(runtime, [&runtime] { runtime.stop(); });
    KVSTORE_ASSERT(handled.ok());
    server::TlsReloader reloader(runtime.env(), config, node.tls());
    reloader.handle_hang_up(runtime);
    const metrics::Registration dropped_lines = node.registry().add_counter_callback(
        "kvstore_log_lines_dropped_total",
        "Log lines that were dropped because the log output was blocked.",
        {},
        [&writer] { return static_cast<double>(writer.dropped_count()); });
    if (config.observe.log_format != LogFormat::kJson) {
        writer.write(banner(config, node));
    } else if (config.insecure) {
        log_warning("--insecure: anyone who reaches this node's addresses can read and write");
    }
    if (const std::string welcome = server::take_welcome(config, node); !welcome.empty()) {
        writer.write(welcome);
    }
    // Only a single node gains from the log's own thread: it has nothing but the disk to wait for.
    runtime.prefer_io_uring_while([&node] { return node.has_peers(); });
    runtime.run();
    runtime.prefer_io_uring_while({});

    log_info("stopping");
    // A second signal does not wait.
    (void)on_stop_signals(runtime, [] { std::_Exit(1); });
    runtime.block_on(reloader.stop());
    const Status stopped = runtime.block_on(node.stop());
    if (!stopped.ok()) {
        writer.write("kvstore server: " + stopped.to_string() + "\n");
        return server_exit_code(stopped);
    }
    log_info("stopped");
    return ExitCode::kOk;
}

std::string advise_on_shared_folder(const std::string& data_dir, const Status& why) {
    return why.code() == Code::kConflict && server::is_folder_in_use(data_dir)
               ? "; stop that process, or give each node its own --data-dir"
               : "";
}

ExitCode refuse_home(const server::NodeOptions& config, const Status& why) {
    write_error("kvstore server: " + std::string(why.message()) +
                advise_on_shared_folder(config.data_dir, why) +
                server::advise_on_ownership(config.data_dir) + "\n");
    return why.code() == Code::kInvalidArgument ? ExitCode::kConfigInvalid : server_exit_code(why);
}

// Errors: the configuration is invalid.
Result<ExitCode> run_node(server::NodeOptions* config, const std::vector<std::string>& arguments) {
    const std::uint64_t files_max = posix::raise_open_files_limit();
    posix::make_room_for_descriptors(files_max);
    posix::LogWriter writer(STDERR_FILENO);
    if (config->data_dir.starts_with('~') || config->data_dir.contains('$')) {
        log_warning("~ or $ in the data directory's name is not expanded; write the whole path",
                    {{"data_dir", config->data_dir}});
    }
    KVSTORE_TRY(const std::uint32_t cores, choose_core_count(*config, files_max));
    hides_damaged_keys() = true;
    posix::RuntimeOptions runtime_options;
    runtime_options.root_directory = config->data_dir;
    runtime_options.use_io_uring = config->io_uring;
    runtime_options.cores = cores;
    // Each core's shards may have a batch for an engine, or a read, under way.
    runtime_options.blocking_threads += runtime_options.cores - 1;
    DirectoryRuntime directory(runtime_options);
    KVSTORE_TRY_OK(directory.use_key_of(*config));
    config->machine = directory.machine_access();
    posix::Runtime& runtime = directory.runtime();
    const auto stop = [&runtime] {
        runtime.stop();
    };
    // A start may wait for other nodes without end. Nothing was promised yet, so it ends as a crash
    // does, and is harmless as one.
    const Status handled = on_stop_signals(runtime, [&writer] {
        log_info("stopped before it was ready");
        writer.flush();
        std::_Exit(0);
    });
    if (!handled.ok()) {
        writer.write("kvstore server: " + handled.to_string() + "\n");
        return ExitCode::kError;
    }
    if (config->rejoin) {
        server::rejoin_when_removed(*config, arguments, writer);
    }
    server::defer_hang_up(config->tls);
    posix::release_start_reserve(config->data_dir);
    ldap::Pool ldap_pool(runtime.env(), config->ldap, read_ldap_password);
    config->ldap_directory = config->ldap.urls.empty() ? nullptr : &ldap_pool;
    auto started = runtime.block_on(server::Node::start(&directory.env(), *config, stop));
    if (!started.ok()) {
        writer.write("kvstore server: " + std::string(started.status().message()) +
                     advise_on_shared_folder(config->data_dir, started.status()) +
                     server::advise_on_ownership(config->data_dir) + "\n");
        // Whether a certificate suits may show only in the data directory.
        const bool is_wrong_setting =
            !config->tls.cert.empty() && started.status().code() == Code::kInvalidArgument;
        return is_wrong_setting ? ExitCode::kConfigInvalid : server_exit_code(started.status());
    }
    const std::unique_ptr<server::Node> node = *std::move(started);
    const metrics::Registration ldap_failures = ldap_pool.add_metric(node->registry());
    return serve_until_stopped(runtime, *config, *node, writer);
}

Result<ExitCode> print_config(const server::NodeOptions& config) {
    // A valid locator holds no secret, but an invalid one may be the key itself.
    for (const std::string& key : {config.encryption_key, config.encryption_previous_key}) {
        if (const Status valid = key.empty() ? Status() : server::parse_key_locator(key).status();
            !valid.ok()) {
            return valid.with_context("encryption.key or encryption.previous_key");
        }
    }
    KVSTORE_TRY(const std::string yaml, config::to_yaml(config));
    write_output(yaml);
    return ExitCode::kOk;
}

// Errors: the configuration is invalid.
Result<ExitCode> configure_and_run(const std::vector<std::string>& arguments) {
    KVSTORE_TRY(const config::CommandLine command_line, config::parse_command_line(arguments));
    KVSTORE_TRY(server::NodeOptions config, read_server_config(command_line));
    if (command_line.prints_config) {
        return print_config(config);
    }
    set_log_level(config.log_level);
    set_log_format(config.observe.log_format.value_or(
        ::isatty(STDERR_FILENO) == 1 ? LogFormat::kText : LogFormat::kJson));
    posix::keep_recent_log();
    warn_of_otel_variables(config);
    limit_free_memory(config);

    // Process 1 of a container ignores signals for which it has no handler.
    for (const int signal : {SIGTERM, SIGINT}) {
        static_cast<void>(std::signal(signal, [](int /*number*/) { std::_Exit(0); }));
    }
    posix::make_new_files_private();
    const auto slot = server::choose_home(config);
    if (!slot.ok()) {
        return refuse_home(config, slot.status());
    }
    set_log_node(config.id);
    KVSTORE_TRY_OK(settle_server_config(config));
    const Status told = config.slots ? server::exchange_slot_addresses(config) : Status();
    return told.ok() ? run_node(&config, arguments) : refuse_home(config, told);
}

ExitCode run_server(const Invocation& invocation) {
    const Result<ExitCode> code = configure_and_run(invocation.raw);
    if (!code.ok()) {
        write_error("kvstore server: " + std::string(code.status().message()) + "\n");
    }
    return code.ok() ? *code : ExitCode::kConfigInvalid;
}

std::vector<FlagSpec> server_flags() {
    std::vector<FlagSpec> flags{
        {.name = "config", .value = "FILE", .help = "Read settings from YAML (KVSTORE_CONFIG)."},
        {.name = "port", .value = "PORT", .help = "Short for --grpc-addr 127.0.0.1:PORT."},
        {.name = "print-config",
         .value = "",
         .help = "Print the effective settings and their sources as YAML, without secrets, and "
                 "exit."},
    };
    for (const config::Setting& setting : config::settings()) {
        const std::string value = setting.is_switch() ? "" : setting.describe_default();
        flags.push_back({.name = keep_text(setting.flag().substr(2)),
                         .value = setting.syntax.placeholder,
                         .help = keep_text(std::string(setting.description) +
                                           (value.empty() ? "" : " [" + value + "]")),
                         .heading = setting.group});
    }
    return flags;
}

}  // namespace

Result<server::NodeOptions> read_server_config(const config::CommandLine& command_line) {
    server::NodeOptions config;
    config.usable_memory_bytes = posix::usable_memory_bytes();
    // The rest is left for the other parts of the server, and for the machine.
    config.kv.limits.memory_bytes_max = config.usable_memory_bytes / 4 * 3;
    if (config.usable_memory_bytes != 0) {
        constexpr std::uint64_t kCommandBytesMin = 40U
                                                   << 20U;  // enough to change the largest value
        config.host.command_bytes_max = std::max(config.usable_memory_bytes / 8, kCommandBytesMin);
    }
    config.host.node_log_bytes_max =
        std::max(config.host.node_log_bytes_max, config.usable_memory_bytes / 16);
    config.process_usage = posix::process_usage;
    config.find_allocator_usage = posix::find_allocator_usage;
    config.host_names = posix::own_host_names();
    config.own_hosts = posix::own_addresses();
    config.read_clock = posix::unix_nanoseconds;
    config.recent_log = posix::recent_log;
    config.kernel = posix::kernel_name();
    config.read_file = server::read_small_file;
    const std::vector<std::string_view> environment = list_environment();
    const config::Process process{.find_variable = lookup_environment,
                                  .environment = environment,
                                  .read_file = server::read_small_file};
    KVSTORE_TRY_OK(config::load(config, command_line, process));
    return config;
}

Status settle_server_config(server::NodeOptions& config) {
    config.is_secured =
        ::access((config.data_dir + "/" + std::string(security::kSecuredFile)).c_str(), F_OK) == 0;
    server::settle_hosts(config);
    KVSTORE_TRY_OK(server::load_first_password(config, read_secret));
    KVSTORE_TRY_OK(server::load_resp_password(config, read_secret));
    KVSTORE_TRY_OK(server::check_config(config));
    KVSTORE_TRY_OK(settle_ldap_config(config));
    return server::prepare_server_tls(config);
}

Commands server_commands() {
    return {{
        .words = "server",
        .group = CommandGroup::kRun,
        .summary = "Start a node",
        .flags = server_flags(),
        .description =
            "Runs a node until it receives SIGTERM or SIGINT.\n"
            "Each setting has a flag, an environment variable and a key in the YAML file: "
            "--http-addr is also KVSTORE_HTTP_ADDR and `http.addr`. Flags override the "
            "environment, which overrides the file. Sizes look like 64MiB or 1.5Gi, and "
            "durations like 250ms or 1h30m. Defaults are in brackets.",
        .examples = {{"Start a single node on this machine.", "kvstore server --data-dir ./data"},
                     {"Show the settings that a node would use.",
                      "kvstore server --config kvstore.yaml --print-config"}},
        .handler = {.run = run_server},
        .parses_own_flags = true,
    }};
}

}  // namespace kvstore::cli
