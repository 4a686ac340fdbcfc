// lock, elect.
#include <csignal>
#include <cstring>
#include <memory>

#include <unistd.h>

#include "base/parse.h"
#include "cli/client/client_command.h"
#include "cli/client/lease_calls.h"
#include "cli/data/claim.h"
#include "cli/data/commands.h"
#include "cli/data/watch_output.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shown_text.h"
#include "http/json.h"
#include "posix/host_names.h"
#include "posix/runtime.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr FlagSpec kClaimTtlFlag{
    .name = "ttl",
    .value = "TIME",
    .help = "release the key this long after its holder dies; at least 1s [10s]"};
constexpr FlagSpec kClaimWaitFlag{
    .name = "wait",
    .value = "TIME",
    .help = "exit with 6 if the key is still held after this time; 0 tries once [no limit]"};

// From SIGTERM to SIGKILL, when the key is lost while the lease lives.
constexpr Duration kLostKeyGrace = std::chrono::seconds(1);

Result<ClaimOptions> read_claim_options(const Arguments& arguments, Bytes value) {
    ClaimOptions options{.key = arguments.words().front(), .value = std::move(value)};
    if (options.key.empty()) {
        return usage_error("NAME is empty");
    }
    KVSTORE_TRY(options.ttl,
                parse_lease_time(arguments.value("ttl").value_or("10s"), std::chrono::seconds(1)));
    if (const auto text = arguments.value("wait")) {
        options.wait = parse_duration(*text + (parse_uint64(*text) ? "s" : ""));
        if (!options.wait) {
            return usage_error("--wait must be a time such as 30s, not '" + shown_text(*text) +
                               "'");
        }
    }
    return options;
}

// Lives from before a key is taken until it is released, and gets the signals meanwhile.
class Holder {
public:
    Holder(ClientSession* session, const ClaimOptions& options)
        : session_(session),
          name_(shown_text(options.key)),
          claim_(session->env, session->api.options(), options) {
        for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
            struct sigaction now{};
            // Under nohup, or in the background of a script, some are to stay ignored.
            if (::sigaction(signal, nullptr, &now) == 0 && now.sa_handler != SIG_IGN) {
                (void)session->runtime.on_signal(signal, [self = self_, signal] {
                    if (*self != nullptr) {
                        (*self)->on_signal(signal);
                    }
                });
            }
        }
    }
    Holder(const Holder&) = delete;
    Holder& operator=(const Holder&) = delete;
    ~Holder() { *self_ = nullptr; }

    // Takes the key, runs `words`, and releases the key. Without words it prints `announce(token)`
    // and holds the key until a signal comes.
    async::Task<ExitCode> run(std::vector<std::string> words,
                              Callback<std::string(std::uint64_t)> announce) {
        Callback<void(const Bytes&)> on_wait([this](const Bytes& other) {
            if (is_error_terminal()) {
                tell("waiting for " + name_ + ", which is held by " + shown_text(other));
            }
        });
        const auto token = co_await claim_.acquire(std::move(on_wait));
        ExitCode code = ExitCode::kOk;
        if (signal_ != 0) {
            code = static_cast<ExitCode>(128 + signal_);
        } else if (!token.ok()) {
            tell(token.status().to_string());
            code = client_exit_code(token.status());
        } else if (!words.empty()) {
            code = co_await run_command(std::move(words), *token);
        } else if (write_output(announce(*token))) {
            Callback<void()> on_kept([] {});
            const Status held = co_await claim_.hold(std::move(on_kept));
            code = held.ok() ? ExitCode::kOk : tell_of_loss(held, "");
        }
        const Status released = co_await claim_.release();
        if (!released.ok()) {
            tell("the lease could not be revoked, and will expire: " + released.to_string());
        }
        co_return code;
    }

private:
    void tell(const std::string& text) const {
        write_error("kvstore " + std::string(session_->command) + ": " + text + "\n");
    }

    [[nodiscard]] ExitCode tell_of_loss(const Status& why, const std::string& result) const {
        tell("lost " + name_ + ": " + std::string(why.message()) + result);
        return client_exit_code(why);
    }

    void on_signal(int signal) {
        if (command_ != nullptr) {
            command_->send_signal(signal);
            return;
        }
        signal_ = signal;
        claim_.interrupt();
    }

    async::Task<void> wait_for_command(posix::CommandEnd* end) {
        Callback<void()> work([this, end] { *end = command_->wait(); });
        co_await session_->env.disk.run_blocking(std::move(work));
        claim_.interrupt();
    }

    async::Task<ExitCode> run_command(std::vector<std::string> words, std::uint64_t token) {
        const std::string program = shown_text(words.front());
        auto started = posix::GuardedCommand::start(
            std::move(words), "KVSTORE_LOCK_TOKEN=" + std::to_string(token), claim_.allowance());
        if (!started.ok()) {
            co_return report_failure(*session_, started.status());
        }
        command_ = *std::move(started);
        posix::CommandEnd end;
        async::Gate running(session_->env.scheduler);
        running.spawn(wait_for_command(&end));
        Callback<void()> on_kept([this] { command_->allow(claim_.allowance()); });
        const Status held = co_await claim_.hold(std::move(on_kept));
        if (!held.ok()) {
            const MonotonicTime now = session_->env.clock.boot_now();
            const MonotonicTime latest = claim_.allowance().kill_at;
            const MonotonicTime soon = std::min(latest, now + kLostKeyGrace);
            command_->allow(
                {.term_at = now, .kill_at = held.code() == Code::kUnavailable ? latest : soon});
        }
        co_await running.close();
        command_.reset();
        if (end.was_stopped) {
            const Status late(Code::kUnavailable, "its lease could not be renewed in time");
            co_return tell_of_loss(held.ok() ? late : held, "; " + program + " was stopped");
        }
        if (end.start_error != 0) {
            tell("cannot run '" + program + "': " + std::strerror(end.start_error) +
                 (program.contains(' ') ? "; for a shell, write -- sh -c '...'" : ""));
        }
        co_return static_cast<ExitCode>(end.code);
    }

    ClientSession* session_;
    std::string name_;
    Claim claim_;
    std::unique_ptr<posix::GuardedCommand> command_;
    int signal_ = 0;
    // The runtime keeps the actions of signals for longer than this lives.
    std::shared_ptr<Holder*> self_ = std::make_shared<Holder*>(this);
};

// ---- lock ----

CommandTask run_lock(ClientSession* session) {
    const std::vector<std::string>& words = session->arguments.words();
    const auto dashes = session->arguments.words_before_dashes();
    if (dashes ? *dashes != 1 || words.size() == 1 : words.size() != 1) {
        co_return report_usage(*session, "usage: kvstore lock NAME [flags] [-- COMMAND...]");
    }
    const Bytes owner = "process " + std::to_string(::getpid()) + " on " + posix::host_name();
    const auto options = read_claim_options(session->arguments, owner);
    if (!options.ok()) {
        co_return report_usage(*session, options.status().message());
    }
    Callback<std::string(std::uint64_t)> announce([session](std::uint64_t token) {
        json::object held;
        http::put_bytes(held, "key", session->word(0));
        held["token"] = token;
        return session->format == OutputFormat::kJson ? json_line(held)
                                                      : std::to_string(token) + "\n";
    });
    std::vector<std::string> command(words.begin() + 1, words.end());
    Holder holder(session, *options);
    co_return co_await holder.run(std::move(command), std::move(announce));
}

// ---- elect ----

// A token of 0: there is no leader.
std::string leader_line(const ClientSession& session, ByteView proposal, std::uint64_t token) {
    if (session.format != OutputFormat::kJson) {
        return token == 0 ? "NONE\n"
                          : "LEADER\t" + shown_text(proposal) + "\t" + std::to_string(token) + "\n";
    }
    json::object line;
    http::put_bytes(line, "key", session.word(0));
    line["has_leader"] = token != 0;
    if (token != 0) {
        http::put_bytes(line, "proposal", proposal);
        line["token"] = token;
    }
    return json_line(line);
}

std::string leader_line(const ClientSession& session, const json::object* record) {
    return record == nullptr
               ? leader_line(session, "", 0)
               : leader_line(session,
                             bytes_of(*record, "value").value_or(""),
                             static_cast<std::uint64_t>(number_of(*record, "mod_revision")));
}

// Prints the leader at the start of the watch, and then each change. Returns: ok at a closed pipe.
async::Task<Status> print_leaders(ClientSession* session, WatchStream* stream) {
    const auto ready = co_await stream->next();
    KVSTORE_CO_TRY_OK(ready.status());
    session->api.move_to(stream->endpoint());
    KVSTORE_CO_TRY(const auto record,
                   co_await session->api.get_record(
                       session->word(0), stream->position(), RetryMode::kFastFailover));
    std::string text = leader_line(*session, record ? &*record : nullptr);
    while (write_output(text)) {
        KVSTORE_CO_TRY(const auto message, co_await stream->next());
        text.clear();
        for (const json::object* event : items_of(message, "events")) {
            text += leader_line(*session, bytes_of(*event, "type") == "put" ? event : nullptr);
        }
    }
    co_return Status();
}

CommandTask run_listen(ClientSession* session) {
    WatchStream stream(session->env, session->api.options(), {.key = session->word(0)});
    WatchOutput output(*session, stream);
    Status ended;
    do {
        stream.restart();
        ended = co_await print_leaders(session, &stream);
    } while (ended.code() == Code::kCompacted);
    co_return ended.ok() ? ExitCode::kOk : output.end(ended);
}

CommandTask run_elect(ClientSession* session) {
    const Arguments& arguments = session->arguments;
    const bool listens = arguments.has("listen");
    if (arguments.words().size() != (listens ? 1U : 2U) ||
        (listens && (arguments.has("ttl") || arguments.has("wait")))) {
        co_return report_usage(*session,
                               "usage: kvstore elect NAME PROPOSAL [flags] | --listen NAME");
    }
    const auto options = read_claim_options(arguments, arguments.words().back());
    if (!options.ok()) {
        co_return report_usage(*session, options.status().message());
    }
    if (listens) {
        co_return co_await run_listen(session);
    }
    Callback<std::string(std::uint64_t)> announce(
        [session](std::uint64_t token) { return leader_line(*session, session->word(1), token); });
    Holder holder(session, *options);
    co_return co_await holder.run(std::vector<std::string>(), std::move(announce));
}

}  // namespace

Commands lock_commands() {
    return {
        {.words = "lock",
         .group = CommandGroup::kCoordination,
         .summary = "Run a command while holding a lock",
         .arguments = "NAME [-- COMMAND...]",
         .flags = {kClaimTtlFlag, kClaimWaitFlag},
         .description =
             "Acquires the key NAME, runs COMMAND without a shell, and exits with its exit code. "
             "KVSTORE_LOCK_TOKEN holds a fencing token, which is higher for each new holder.\n"
             "If the lock is lost, COMMAND is stopped. The exit code is then 4 if the lock could "
             "not be renewed, or 6 if the key was changed.\n"
             "Without COMMAND, it prints the token and holds the lock until it is interrupted.",
         .examples = {{"Run a script on one machine at a time.",
                       "kvstore lock migration --wait 30s -- ./migrate.sh"}},
         .handler = with_client<run_lock>()},
        {.words = "elect",
         .group = CommandGroup::kCoordination,
         .summary = "Elect one leader among several processes",
         .arguments = "NAME [PROPOSAL]",
         .flags = {kClaimTtlFlag,
                   kClaimWaitFlag,
                   {"listen", "", "only print the leader and each change; takes no PROPOSAL"}},
         .description =
             "Waits until this process is the leader, prints that, and stays the leader until it "
             "is interrupted. Meanwhile the key NAME holds PROPOSAL. If it loses leadership, the "
             "exit code is 4 or 6, as for `lock`.",
         .examples = {{"Become a candidate.", "kvstore elect scheduler host-a"},
                      {"Follow the current leader.", "kvstore elect --listen scheduler"}},
         .handler = with_client<run_elect>()}};
}

}  // namespace kvstore::cli
