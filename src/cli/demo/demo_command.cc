#include "cli/demo/demo_command.h"

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include <termios.h>
#include <unistd.h>

#include "base/build_info.h"
#include "base/log.h"
#include "cli/client/api_client.h"
#include "cli/data/shell.h"
#include "cli/demo/demo_cluster.h"
#include "cli/demo/demo_failover.h"
#include "cli/demo/demo_sample.h"
#include "cli/demo/demo_shop.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "posix/runtime.h"

namespace kvstore::cli {
namespace {

constexpr Duration kStartTimeout = std::chrono::seconds(60);

// Errors: kIoError.
Result<std::string> make_temporary_folder() {
    std::error_code error;
    std::string path =
        (std::filesystem::temp_directory_path(error) / "kvstore-demo-XXXXXX").string();
    if (error || ::mkdtemp(path.data()) == nullptr) {
        return Status(Code::kIoError, "cannot create the temporary directory " + path);
    }
    return path;
}

// This program as it can be called from anywhere, as a client.
std::string client_program() {
    std::error_code error;
    const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", error);
    const std::filesystem::path client = self.parent_path() / "kvstore-cli";
    return std::filesystem::exists(client, error) ? client.string() : self.string();
}

class Demo {
public:
    // A temporary folder is removed at the end.
    Demo(env::Env& env, const std::string& folder, bool is_temporary)
        : env_(env), is_temporary_(is_temporary), cluster_(env, folder), began_(env.clock.now()) {
        if (is_input_terminal()) {
            has_terminal_ = ::tcgetattr(STDIN_FILENO, &terminal_) == 0;
        }
    }

    async::Task<ExitCode> run(bool shows_failover, bool has_load);
    void end() {
        cluster_.end();
        if (is_temporary_) {
            std::error_code ignored;
            std::filesystem::remove_all(cluster_.folder(), ignored);
        }
    }
    // Ends it from wherever it is. A prompt that waits for a line cannot be told to stop, and holds
    // stdin: nothing may touch that.
    [[noreturn]] void leave() {
        if (has_terminal_) {
            (void)::tcsetattr(STDIN_FILENO, TCSANOW, &terminal_);
        }
        write_error("\nstopping the nodes\n");
        end();
        (void)std::fflush(stdout);
        std::_Exit(static_cast<int>(ExitCode::kOk));
    }

private:
    [[nodiscard]] std::string sentinels();
    [[nodiscard]] std::string to_try();
    async::Task<ExitCode> serve(bool shows_failover);
    async::Task<PromptEnd> take_commands();
    async::Task<Result<std::string>> show_nodes();
    async::Task<Result<std::string>> kill_node(std::vector<std::string> words);
    async::Task<Result<std::string>> start_node(std::vector<std::string> words);
    [[nodiscard]] ApiOptions every_node();

    env::Env& env_;
    bool is_temporary_;
    DemoCluster cluster_;
    MonotonicTime began_;
    termios terminal_{};
    bool has_terminal_ = false;
};

ApiOptions Demo::every_node() {
    ApiOptions options;
    for (const DemoNode& node : cluster_.nodes()) {
        options.endpoints.push_back(node.http);
    }
    return options;
}

std::string column(std::string text, std::size_t width) {
    text.resize(std::max(width, text.size() + 1), ' ');
    return text;
}

// Never fails.
async::Task<Result<std::string>> Demo::show_nodes() {
    const auto leader = co_await cluster_.leader();
    std::string text =
        "  node  HTTP                    Redis             gRPC port         process\n";
    for (std::size_t i = 0; i < kDemoNodes; ++i) {
        const DemoNode& node = cluster_.nodes()[i];
        text += "  " + column(node.name, 6) + column("http://" + node.http.to_string(), 24) +
                column(node.resp.to_string(), 18) + column(node.grpc.to_string(), 18);
        text += cluster_.is_running(i) ? std::to_string(node.process->id()) : "not running";
        text += leader == i ? "  leads\n" : "\n";
    }
    co_return text;
}

std::string Demo::sentinels() {
    std::string list;
    for (const DemoNode& node : cluster_.nodes()) {
        list += (list.empty() ? "" : ",") + node.sentinel.to_string();
    }
    return "Redis Sentinel (mymaster): " + list + "\n";
}

std::string Demo::to_try() {
    const auto& nodes = cluster_.nodes();
    const auto redis = [&](std::size_t at) {
        return "  redis-cli -p " + std::to_string(nodes[at].resp.port) + " ";
    };
    const auto web = [&](std::size_t at) {
        return nodes[at].http.to_string();
    };
    const std::string client = "  " + client_program() + " ";
    return "Try in another terminal; any node can serve any key:\n\n" + redis(0) +
           "set greeting hello\n" + redis(1) + "get greeting\n" + redis(2) + "incr visits\n" +
           "  curl -X PUT " + web(0) + "/v1/keys/user:4 -d '{\"value\":\"Barbara\"}'\n" +
           "  curl '" + web(1) + "/v1/keys?prefix=user:'\n" + client + "get user:4 --endpoints " +
           web(2) + "\n" + client + "scan --prefix city: --endpoints " + web(0) + "," + web(1) +
           "," + web(2) + "\n" + client +
           "query 'select name from planets where radius_km > 20000' --endpoints " + web(0) + "\n";
}

async::Task<Result<std::string>> Demo::kill_node(std::vector<std::string> words) {
    const auto at = words.size() == 2 ? DemoCluster::find_node(words[1]) : std::nullopt;
    if (!at) {
        co_return Status(Code::kInvalidArgument, "use KILL n1, n2 or n3");
    }
    if (!cluster_.is_running(*at)) {
        co_return Status(Code::kNotFound, cluster_.nodes()[*at].name + " is not running");
    }
    cluster_.kill_node(*at);
    co_return "killed; START " + cluster_.nodes()[*at].name + " restarts it";
}

async::Task<Result<std::string>> Demo::start_node(std::vector<std::string> words) {
    const auto at = words.size() == 2 ? DemoCluster::find_node(words[1]) : std::nullopt;
    if (!at) {
        co_return Status(Code::kInvalidArgument, "use START n1, n2 or n3");
    }
    const auto deadline = async::Deadline::after(env_.clock.now(), kStartTimeout);
    KVSTORE_CO_TRY_OK(co_await cluster_.start_node(*at, deadline));
    co_return "OK";
}

// At the prompt, or from stdin.
async::Task<PromptEnd> Demo::take_commands() {
    std::vector<PromptCommand> commands;
    commands.push_back(
        {.name = "NODES",
         .help = "NODES                      show addresses, processes and the leader",
         .run = [this](const std::vector<std::string>&) {
             return show_nodes();
         }});
    commands.push_back(
        {.name = "FAILOVER",
         .help = "FAILOVER                   kill the leader, time the failover, restart it",
         .run = [this](std::vector<std::string>) {
             return show_failover(&env_, &cluster_);
         }});
    commands.push_back({.name = "KILL",
                        .help = "KILL node                  kill a node with SIGKILL",
                        .run = [this](std::vector<std::string> words) {
                            return kill_node(std::move(words));
                        }});
    commands.push_back({.name = "START",
                        .help = "START node                 start a node that was killed",
                        .run = [this](std::vector<std::string> words) {
                            return start_node(std::move(words));
                        }});
    ApiClient api(env_, every_node());
    co_return co_await run_prompt(&env_, &api, &commands);
}

async::Task<ExitCode> Demo::run(bool shows_failover, bool has_load) {
    const auto deadline = async::Deadline::after(env_.clock.now(), kStartTimeout);
    Status started = co_await cluster_.start(deadline);
    if (started.ok()) {
        ApiClient api(env_, every_node());
        started = co_await load_sample(&api);
    }
    if (!started.ok()) {
        write_error("kvstore demo: " + std::string(started.message()) + "\n");
        co_return ExitCode::kError;
    }
    const auto ms = std::chrono::ceil<std::chrono::milliseconds>(env_.clock.now() - began_);
    const Result<std::string> nodes = co_await show_nodes();
    write_output("kvstore " + std::string(build_info().version) + ": three nodes ready after " +
                 std::to_string(ms.count()) + " ms, data in " + cluster_.folder() +
                 (is_temporary_ ? " (deleted on exit)\n\n" : "\n\n") + *nodes + "\n" + sentinels() +
                 (cluster_.has_other_ports()
                      ? "\nSome default ports were in use, so other ports were chosen.\n"
                      : "") +
                 "\nOpen the web console: http://" + cluster_.nodes().front().http.to_string() +
                 "/\n\n" + to_try() + "\n");
    std::error_code ignored;
    const std::filesystem::path backups =
        std::filesystem::weakly_canonical(cluster_.folder(), ignored) / "backups";
    DemoShop shop(env_, every_node(), backups.string());
    if (has_load) {
        shop.start();
    }
    const ExitCode code = co_await serve(shows_failover);
    co_await shop.stop();
    co_return code;
}

async::Task<ExitCode> Demo::serve(bool shows_failover) {
    if (shows_failover) {
        const auto shown = co_await show_failover(&env_, &cluster_);
        if (!shown.ok()) {
            write_error("kvstore demo: " + shown.status().to_string() + "\n");
            co_return ExitCode::kError;
        }
        write_output(*shown + "\n\n");
    }
    const bool has_prompt = is_input_terminal();
    write_output(
        has_prompt
            ? "FAILOVER kills the leader and times the recovery. Ctrl-C or EXIT stops the demo.\n\n"
            : "Ctrl-C or SIGTERM stops the demo.\n");
    const PromptEnd end = co_await take_commands();
    // Nobody is there to ask for the end: a signal will.
    while (!has_prompt && !end.was_asked) {
        co_await env_.clock.sleep(std::chrono::hours(1));
    }
    co_return end.all_ok ? ExitCode::kOk : ExitCode::kError;
}

ExitCode run_demo(const Invocation& call) {
    const auto given = call.arguments.value("data");
    const Result<std::string> folder = given ? *given : make_temporary_folder();
    if (!folder.ok()) {
        write_error("kvstore demo: " + std::string(folder.status().message()) + "\n");
        return ExitCode::kError;
    }
    set_log_level(LogLevel::kError);
    posix::Runtime runtime({.root_directory = *folder});
    Demo demo(runtime.env(), *folder, /*is_temporary=*/!given);
    for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
        const Status handled = runtime.on_signal(signal, [&demo] { demo.leave(); });
        if (!handled.ok()) {
            write_error("kvstore demo: " + handled.to_string() + "\n");
            return ExitCode::kError;
        }
    }
    const ExitCode code =
        runtime.block_on(demo.run(call.arguments.has("failover"), !call.arguments.has("no-load")));
    demo.end();
    return code;
}

}  // namespace

Commands demo_commands() {
    return {{
        .words = "demo",
        .group = CommandGroup::kRun,
        .summary = "Try a three-node cluster on this machine",
        .flags = {{"data", "DIR", "keep the data in this directory [a temporary one]"},
                  {"failover", "", "start by killing the leader and timing the failover"},
                  {"no-load", "", "leave out the keyspace shop and its simulated customers"}},
        .description = "Starts three nodes with sample data and a light load, and prints the "
                       "address of the web console and some commands to try. The keyspace shop "
                       "comes with tables, a feed and a backup. At "
                       "its prompt, FAILOVER kills the leader and times the recovery, and HELP "
                       "lists the other commands. Without a terminal it reads the same commands "
                       "from stdin, and runs until it is stopped.",
        .examples = {{"Watch a failover.", "kvstore demo --failover"}},
        .handler = {.run = run_demo},
    }};
}

}  // namespace kvstore::cli
