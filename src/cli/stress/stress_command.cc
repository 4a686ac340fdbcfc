#include "cli/stress/stress_command.h"

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <optional>

#include "async/sync.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/reason.h"
#include "cli/client/api_client.h"
#include "cli/client/login.h"
#include "cli/offline/embedded_node.h"
#include "cli/stress/stress_load.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "config/setting.h"
#include "posix/runtime.h"
#include "security/tls_env.h"

namespace kvstore::cli {
namespace {

Status read_counts(const Arguments& arguments, StressPlan& plan) {
    struct Count {
        std::string_view flag;
        std::uint64_t* value;
        std::uint64_t max;
    };
    const std::array counts{Count{"keys", &plan.key_count, 1'000'000'000},
                            Count{"key-bytes", &plan.key_bytes, 1024},
                            Count{"value-bytes", &plan.value_bytes, 1U << 20U},
                            Count{"clients", &plan.client_count, 10'000},
                            Count{"pipeline", &plan.pipeline, 10'000},
                            Count{"cores", &plan.core_count, 256}};
    for (const Count& count : counts) {
        KVSTORE_TRY(*count.value, number_flag(arguments, count.flag, *count.value));
        if (*count.value == 0 || *count.value > count.max) {
            return usage_error("--" + std::string(count.flag) + " must be 1 to " +
                               std::to_string(count.max));
        }
    }
    return {};
}

// Errors: kInvalidArgument: which flag, and what it takes.
Result<StressPlan> read_stress_plan(const Arguments& arguments) {
    StressPlan plan;
    const std::string workload = arguments.value("workload").value_or("mixed");
    if (workload != "mixed" && workload != "read-heavy" && workload != "write-heavy") {
        return usage_error("--workload must be read-heavy, write-heavy or mixed");
    }
    if (workload != "mixed") {
        plan.read_percent = workload == "read-heavy" ? 90 : 10;
    }
    const std::string distribution = arguments.value("distribution").value_or("uniform");
    if (distribution != "uniform" && distribution != "hot-cold") {
        return usage_error("--distribution must be uniform or hot-cold");
    }
    plan.distribution =
        distribution == "hot-cold" ? Distribution::kHotCold : Distribution::kUniform;
    KVSTORE_TRY_OK(read_counts(arguments, plan));
    KVSTORE_TRY(const std::uint64_t seconds, number_flag(arguments, "seconds", 10));
    KVSTORE_TRY(plan.operation_count, number_flag(arguments, "operations", 0));
    if (seconds == 0 || seconds > 1'000'000) {
        return usage_error("--seconds must be 1 to 1000000");
    }
    if (plan.client_count < plan.core_count ||
        (plan.operation_count != 0 && plan.operation_count < plan.core_count)) {
        return usage_error("--clients and --operations must be at least --cores");
    }
    if (arguments.has("embedded") && arguments.has("resp-addr")) {
        return usage_error("--embedded and --resp-addr cannot be combined");
    }
    plan.span = std::chrono::seconds(static_cast<std::int64_t>(seconds));
    return plan;
}

Result<EmbeddedOptions> read_embedded(const Arguments& arguments) {
    EmbeddedOptions options;
    const std::string engine = arguments.value("engine").value_or("memory");
    if (engine == "memory") {
        options.engine = replication::EngineKind::kMemory;
    } else if (engine != "lsm") {
        return usage_error("--engine must be memory or lsm, not '" + engine + "'");
    }
    const std::string history = arguments.value("history").value_or("0");
    const auto span = parse_duration(history);
    if (!span) {
        return usage_error("--history must be a time such as 10m or 0, not '" + history + "'");
    }
    options.history = *span;
    const std::string name = arguments.value("durability").value_or("memory");
    config::Config chosen;
    if (config::find_setting("durability")->set(chosen, name).ok()) {
        options.durability = chosen.host.wal.durability;
        return options;
    }
    return usage_error("--durability must be memory, interval or always, not '" + name + "'");
}

struct ProtocolFacts {
    std::string_view flag;
    std::string_view name;
    std::string_view address;
};
// In the order of StressProtocol.
constexpr std::array<ProtocolFacts, 3> kProtocols{{{"resp", "RESP", "127.0.0.1:6379"},
                                                   {"grpc", "gRPC", "127.0.0.1:9090"},
                                                   {"rest", "HTTP", "127.0.0.1:8080"}}};

// Nullopt: in this process.
Result<std::optional<StressServer>> read_server(const Arguments& arguments,
                                                const StressPlan& plan) {
    const auto name = arguments.value("protocol");
    const auto given = arguments.value(arguments.has("resp-addr") ? "resp-addr" : "endpoints");
    if (!name && !given) {
        return std::optional<StressServer>();
    }
    const auto* const facts =
        std::ranges::find(kProtocols, name.value_or("resp"), &ProtocolFacts::flag);
    if (facts == kProtocols.end() || (!name && !arguments.has("resp-addr"))) {
        return usage_error("give --protocol resp, grpc or rest");
    }
    const auto protocol = static_cast<StressProtocol>(facts - kProtocols.begin());
    if (arguments.has("embedded")) {
        return usage_error("--embedded and --protocol cannot be combined");
    }
    if (arguments.has("resp-addr") &&
        (protocol != StressProtocol::kResp || arguments.has("endpoints"))) {
        return usage_error(
            "--resp-addr is short for --protocol resp --endpoints; give one or the other");
    }
    if (protocol == StressProtocol::kRest && plan.pipeline != 1) {
        return usage_error("--protocol rest has no pipelining; raise --clients instead");
    }
    KVSTORE_TRY(const auto addresses, parse_endpoints(given.value_or(std::string(facts->address))));
    if (addresses.size() != 1) {
        return usage_error("a stress test takes one endpoint; start one for each node");
    }
    return std::optional(StressServer{.protocol = protocol, .address = addresses.front()});
}

// Stops the run when its time is up, and says each second how it goes.
async::Task<void> watch_run(env::Env* env, StressRun* run) {
    const bool is_shown = is_error_terminal() && env->cores.count() == 1;
    std::uint64_t before = 0;
    while (!run->is_stopping()) {
        const Duration left = run->plan().span - run->elapsed();
        const bool is_timed = run->plan().operation_count == 0;
        if (is_timed && left.count() <= 0) {
            run->stop();
            break;
        }
        const Duration tick = std::chrono::milliseconds(is_timed ? 1000 : 200);
        co_await env->clock.sleep(is_timed ? std::min(tick, left) : tick);
        if (is_shown) {
            write_progress(with_thousands(run->done_count() - before) + " operations, " +
                           with_thousands(run->done_count()) + " in all, " +
                           with_thousands(run->error_count()) + " errors");
        }
        before = run->done_count();
    }
    if (is_shown) {
        write_progress("");
    }
}

// One for each core. The home core's also gets the results of the others.
using Runs = std::deque<StressRun>;
// Called on each core.
using Load = Callback<async::Task<Status>(env::Env* env, StressRun* run)>;

async::Task<void> measure_here(env::Env* env, Load* load, StressRun* run, Status* outcome) {
    async::Gate gate(env->scheduler);
    run->start_measuring();
    (void)gate.spawn(watch_run(env, run));
    *outcome = co_await (*load)(env, run);
    run->end_measuring();
    run->stop();
    co_await gate.close();
}

async::Task<Status> measure(env::Env* env, Load load, Runs* runs) {
    std::vector<Status> outcomes(runs->size());
    const auto measure_there = [&](env::Env* there) {
        const std::uint32_t core = there->cores.self().value();
        return measure_here(there, &load, &(*runs)[core], &outcomes[core]);
    };
    co_await env::run_on_all_cores(env, measure_there);
    for (std::size_t core = 1; core < runs->size(); ++core) {
        runs->front().add((*runs)[core]);
    }
    const auto failed = std::ranges::find_if_not(outcomes, &Status::ok);
    co_return failed != outcomes.end() ? *failed : Status();
}

async::Task<Status> stress_server(env::Env* env, StressServer server, Runs* runs) {
    KVSTORE_CO_TRY_OK(co_await fill_server(env, server, &runs->front()));
    const auto load = [&server](env::Env* there, StressRun* run) {
        return load_server(there, server, run);
    };
    co_return co_await measure(env, load, runs);
}

async::Task<Status> stress_embedded(env::Env* env, EmbeddedOptions options, Runs* runs) {
    KVSTORE_CO_TRY(const auto node, co_await start_embedded_node(env, options));
    Status status = co_await fill_embedded(env, &node->kv(), &runs->front());
    const auto load = [&node](env::Env* there, StressRun* run) {
        return load_embedded(there, &node->kv(there->cores.self()), run);
    };
    if (status.ok()) {
        status = co_await measure(env, load, runs);
    }
    const Status stopped = co_await node->stop();
    co_return status.ok() ? stopped : status;
}

std::string where_text(const Arguments& arguments, const StressPlan& plan) {
    if (const auto server = *read_server(arguments, plan)) {
        return "server " + server->address.to_string() + " over " +
               std::string(kProtocols[static_cast<std::size_t>(server->protocol)].name);
    }
    return "embedded, " + arguments.value("engine").value_or("memory") + " engine, durability " +
           arguments.value("durability").value_or("memory") + ", history " +
           arguments.value("history").value_or("0");
}

ExitCode report(const Arguments& arguments,
                const StressPlan& plan,
                const ApiOptions& login,
                const StressRun& run,
                const Status& status) {
    if (client_exit_code(status) == ExitCode::kDenied) {
        const bool is_stranger = status.code() == Code::kUnauthenticated;
        write_error("kvstore stress: " + status.to_string() +
                    (is_stranger ? login_advice(login, status) : "") + "\n");
        return ExitCode::kDenied;
    }
    if (!status.ok()) {
        const bool has_advice =
            status.reason() == Reason::kNoServer || status.reason() == Reason::kTlsHandshakeFailed;
        write_error(
            "kvstore stress: " + status.to_string() +
            (has_advice ? "\n" : "\n  start a server with `kvstore server`, or use --embedded\n"));
        return client_exit_code(status);
    }
    if (arguments.value("o") == "json") {
        write_output(run.report_json());
    } else {
        write_output("stress test: " + where_text(arguments, plan) + "\n  " +
                     arguments.value("workload").value_or("mixed") + ", " +
                     arguments.value("distribution").value_or("uniform") + ", " +
                     with_thousands(plan.key_count) + " keys of " + std::to_string(plan.key_bytes) +
                     " bytes, values of " + std::to_string(plan.value_bytes) + " bytes, " +
                     std::to_string(plan.client_count) + " clients, pipeline " +
                     std::to_string(plan.pipeline) + "\n" + run.report_text());
    }
    return run.error_count() == 0 ? ExitCode::kOk : ExitCode::kError;
}

ExitCode run_stress(const Invocation& call) {
    const Arguments& arguments = call.arguments;
    const auto plan = read_stress_plan(arguments);
    if (!plan.ok()) {
        return report_usage(call.command, plan.status().message());
    }
    set_log_level(LogLevel::kError);
    const auto embedded = read_embedded(arguments);
    auto server = read_server(arguments, *plan);
    ApiOptions login;
    Status known;
    if (server.ok() && server->has_value()) {
        login.endpoints = {(*server)->address};
        known = read_login_and_tls(
            arguments, UserFlag::kLogin, arguments.value("endpoints").value_or(""), login);
        (*server)->authorization = login.authorization;
    }
    for (const Status& why : {embedded.status(), server.status(), known}) {
        if (!why.ok()) {
            return report_usage(call.command, why.message());
        }
    }
    const bool is_embedded = !server->has_value();
    std::string folder;
    if (is_embedded) {
        std::error_code error;
        folder = (std::filesystem::temp_directory_path(error) / "kvstore-stress-XXXXXX").string();
        if (::mkdtemp(folder.data()) == nullptr) {
            write_error("kvstore stress: cannot create the directory " + folder + "\n");
            return ExitCode::kError;
        }
    }
    Runs runs;
    for (std::uint64_t core = 0; core < plan->core_count; ++core) {
        runs.emplace_back(plan->share_of(core), core + 1);
    }
    Status status;
    {
        posix::Runtime runtime({.root_directory = is_embedded ? folder : ".",
                                .cores = static_cast<std::uint32_t>(plan->core_count)});
        const security::TlsEnv world(runtime.env(), login.tls);
        // What was measured so far is still reported.
        (void)runtime.on_signal(SIGINT, [&runtime, &runs] {
            for (std::uint32_t core = 0; core < runs.size(); ++core) {
                runtime.env().cores.post(env::CoreId(core), [&run = runs[core]] { run.stop(); });
            }
        });
        status = runtime.block_on(is_embedded ? stress_embedded(&runtime.env(), *embedded, &runs)
                                              : stress_server(&world.env(), **server, &runs));
    }
    if (is_embedded) {
        std::error_code error;
        std::filesystem::remove_all(folder, error);
    }
    return report(arguments, *plan, login, runs.front(), status);
}

}  // namespace

Commands stress_commands() {
    return {
        {.words = "stress",
         .group = CommandGroup::kTesting,
         .summary = "Measure latency and throughput under load",
         .flags =
             {{"workload", "read-heavy|write-heavy|mixed", "90, 10 or 50 % reads [mixed]"},
              {"distribution", "uniform|hot-cold", "hot-cold sends 80% of requests to 20% of keys"},
              {"keys", "N", "number of keys [10000]"},
              {"key-bytes", "N", "size of a key [16]"},
              {"value-bytes", "N", "size of a value [100]"},
              {"clients", "N", "number of connections [16]"},
              {"pipeline", "N", "requests in flight on each connection [1]"},
              {"cores", "N", "threads that run the clients [1]"},
              {"seconds", "N", "duration of the test [10]"},
              {"operations", "N", "stop after N operations instead of --seconds"},
              {"protocol", "resp|grpc|rest", "test a running server over this protocol"},
              {"endpoints", "HOST:PORT", "its address [127.0.0.1:6379, :9090 or :8080]"},
              {"resp-addr", "HOST:PORT", "same as --protocol resp --endpoints"},
              kCacertFlag,
              kCertFlag,
              kCertKeyFlag,
              kUserFlag,
              kPasswordFileFlag,
              kApiKeyFileFlag,
              kContextFlag,
              {"embedded", "", "test a temporary store in this process (default)"},
              {"engine", "memory|lsm", "engine of the embedded store [memory]"},
              {"history", "TIME", "how long the embedded store keeps old versions [0]"},
              {"durability", "memory|interval|always", "durability of the embedded store [memory]"},
              {"o", "plain|json", "output format [plain]"}},
         .description =
             "Writes every key once, then runs reads and writes and reports latency, throughput "
             "and errors. On a running server it overwrites keys such as k000000000000042 in the "
             "default keyspace, and leaves them there.",
         .examples = {{"Test an embedded store for three seconds.", "kvstore stress --seconds 3"},
                      {"Test the local server over the Redis protocol.",
                       "kvstore stress --protocol resp --pipeline 16"}},
         .handler = {.run = run_stress}}};
}

}  // namespace kvstore::cli
