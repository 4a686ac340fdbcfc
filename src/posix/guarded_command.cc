// The guard is a fork of a process with threads. So it allocates nothing and takes no lock.
#include "posix/guarded_command.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstring>
#include <ctime>
#include <string_view>

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"

namespace kvstore::posix {
namespace {

constexpr std::array kPassedSignals{SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
constexpr int kCommandNotFound = 127;
constexpr int kCommandNotRun = 126;

struct GuardOrder {
    int signal = 0;         // 0: the order is an allowance
    bool has_come = false;  // the terminal has sent the signal to the command too
    Allowance allowance{};
};

struct GuardPlan {
    char* const* words = nullptr;
    char* const* environment = nullptr;
    int orders = -1;   // a socket of GuardOrder; its end means that the owner has gone
    int reports = -1;  // a pipe of CommandEnd, without codes
    Allowance allowance;
    sigset_t mask{};  // of the owner
};

// NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables): for a signal handler
std::atomic<int> orders_of_signals{-1};

void send_order(int socket, const GuardOrder& order) {
    (void)::send(socket, &order, sizeof order, MSG_NOSIGNAL | MSG_DONTWAIT);
}

void pass_signal(int signal, siginfo_t* info, void* /*context*/) {
    const int saved = errno;
    const bool is_typed = (signal == SIGINT || signal == SIGQUIT) && info->si_code == SI_KERNEL;
    send_order(orders_of_signals.load(), {.signal = signal, .has_come = is_typed});
    errno = saved;
}

bool is_ignored_signal(int signal) {
    struct sigaction now{};
    return ::sigaction(signal, nullptr, &now) == 0 && now.sa_handler == SIG_IGN;
}

int shell_code_of(int status) {
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

[[noreturn]] void fail_command(const GuardPlan& plan) {
    const CommandEnd end{.start_error = errno};
    (void)!::write(plan.reports, &end, sizeof end);
    ::_exit(end.start_error == ENOENT ? kCommandNotFound : kCommandNotRun);
}

[[noreturn]] void become_command(const GuardPlan& plan, pid_t guard) {
    if (::prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || ::getppid() != guard) {
        fail_command(plan);
    }
    for (const int signal : kPassedSignals) {
        if (!is_ignored_signal(signal)) {
            (void)std::signal(signal, SIG_DFL);
        }
    }
    (void)std::signal(SIGPIPE, SIG_DFL);
    (void)::sigprocmask(SIG_SETMASK, &plan.mask, nullptr);
    (void)::execvpe(plan.words[0], plan.words, plan.environment);
    fail_command(plan);
}

pid_t leading_pid(std::string_view text) {
    pid_t id = 0;
    (void)std::from_chars(text.data(), text.data() + text.size(), id);
    return id;
}

// `name` is a folder of /proc. Returns: 0 if that process has gone.
pid_t parent_of_process(int proc, const char* name) {
    const int folder = ::openat(proc, name, O_RDONLY | O_DIRECTORY);
    const int file = ::openat(folder, "stat", O_RDONLY);
    std::array<char, 256> buffer{};
    const ssize_t size = ::read(file, buffer.data(), buffer.size());
    (void)::close(file);
    (void)::close(folder);
    // "7 (name) S 1 ...", where the name may hold anything.
    const std::string_view line(buffer.data(), size < 0 ? 0 : static_cast<std::size_t>(size));
    const std::size_t name_end = line.rfind(')');
    return name_end == std::string_view::npos || name_end + 4 > line.size()
               ? 0
               : leading_pid(line.substr(name_end + 4));
}

// A child keeps its number until it is waited for, so no other process is hit.
// Returns: how many were sent the signal.
int kill_children() {
    const int proc = ::open("/proc", O_RDONLY | O_DIRECTORY);
    int count = 0;
    alignas(dirent64) std::array<char, 8192> entries{};
    ssize_t size = 0;
    while ((size = ::getdents64(proc, entries.data(), entries.size())) > 0) {
        for (ssize_t at = 0; at < size;) {
            const void* const place = entries.data() + at;
            const auto* const entry = static_cast<const dirent64*>(place);
            const pid_t id = leading_pid(entry->d_name);
            if (id > 0 && parent_of_process(proc, entry->d_name) == ::getpid() &&
                ::kill(id, SIGKILL) == 0) {
                ++count;
            }
            at += entry->d_reclen;
        }
    }
    (void)::close(proc);
    return count;
}

// The children of a killed child become ours, so each round takes one generation.
void kill_descendants() {
    for (int count = kill_children(); count > 0; count = kill_children()) {
        for (; count > 0; --count) {
            (void)::waitpid(-1, nullptr, 0);
        }
    }
}

// A connection that the owner closes must not stay open here. Linux before 5.9 cannot do this.
void close_all_but(std::array<int, 4> kept) {
    std::ranges::sort(kept);
    unsigned from = 0;
    for (const int each : kept) {
        const auto number = static_cast<unsigned>(each);
        if (from < number) {
            (void)::close_range(from, number - 1, 0);
        }
        from = number + 1;
    }
    (void)::close_range(from, ~0U, 0);
}

class Guard {
public:
    explicit Guard(const GuardPlan& plan) : plan_(plan), allowance_(plan.allowance) {}

    [[noreturn]] void run() {
        // The owner may have been suspended since it looked at the time.
        timespec now{};
        (void)::clock_gettime(CLOCK_BOOTTIME, &now);
        if (MonotonicTime(std::chrono::seconds(now.tv_sec) + Duration(now.tv_nsec)) >=
            allowance_.term_at) {
            is_stopping_ = true;
            finish(128 + SIGTERM);
        }
        start_command();
        while (!has_ended()) {
            wait_for_news();
        }
        if (was_signalled_ || WIFSIGNALED(status_)) {
            kill_descendants();
        }
        finish(shell_code_of(status_));
    }

private:
    [[noreturn]] void finish(int code) const {
        const CommandEnd end{.was_stopped = is_stopping_};
        (void)!::write(plan_.reports, &end, sizeof end);
        ::_exit(code);
    }

    void start_command() {
        (void)::prctl(PR_SET_NAME, "lock-guard");
        sigset_t child_signal;
        (void)sigemptyset(&child_signal);
        (void)sigaddset(&child_signal, SIGCHLD);
        endings_ = ::signalfd(-1, &child_signal, SFD_CLOEXEC | SFD_NONBLOCK);
        timer_ = ::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
        const bool is_ready =
            endings_ >= 0 && timer_ >= 0 && ::prctl(PR_SET_CHILD_SUBREAPER, 1) == 0;
        const pid_t self = ::getpid();
        command_ = is_ready ? ::fork() : -1;
        if (command_ < 0) {
            fail_command(plan_);
        }
        if (command_ == 0) {
            become_command(plan_, self);
        }
        close_all_but({plan_.orders, plan_.reports, endings_, timer_});
        // What suspends or kills the whole job must leave the guard running.
        (void)::setpgid(0, 0);
    }

    bool has_ended() {
        signalfd_siginfo info{};
        (void)!::read(endings_, &info, sizeof info);
        pid_t ended = 0;
        do {
            ended = ::waitpid(-1, &status_, WNOHANG);
        } while (ended > 0 && ended != command_);
        return ended == command_;
    }

    void wait_for_news() {
        const MonotonicTime next = is_stopping_ ? allowance_.kill_at : allowance_.term_at;
        // A time of zero would switch the timer off.
        const auto ns =
            is_killed_ ? 0 : std::max<Duration::rep>(next.time_since_epoch().count(), 1);
        itimerspec when{};
        when.it_value = {.tv_sec = ns / 1'000'000'000, .tv_nsec = ns % 1'000'000'000};
        (void)::timerfd_settime(timer_, TFD_TIMER_ABSTIME, &when, nullptr);
        std::array<pollfd, 3> watched{{
            {.fd = is_killed_ ? -1 : plan_.orders, .events = POLLIN, .revents = 0},
            {.fd = timer_, .events = POLLIN, .revents = 0},
            {.fd = endings_, .events = POLLIN, .revents = 0},
        }};
        (void)::poll(watched.data(), watched.size(), -1);
        if (watched[0].revents != 0) {
            take_order();
        } else if (watched[1].revents != 0) {
            stop(is_stopping_ ? SIGKILL : SIGTERM);
        }
    }

    void take_order() {
        GuardOrder order;
        if (::read(plan_.orders, &order, sizeof order) != static_cast<ssize_t>(sizeof order)) {
            stop(SIGKILL);
        } else if (order.signal != 0) {
            was_signalled_ |= order.signal != SIGUSR1 && order.signal != SIGUSR2;
            if (!order.has_come) {
                (void)::kill(command_, order.signal);
            }
        } else if (is_stopping_) {
            allowance_.kill_at = std::min(allowance_.kill_at, order.allowance.kill_at);
        } else {
            allowance_ = order.allowance;
        }
    }

    void stop(int signal) {
        is_stopping_ = true;
        was_signalled_ = true;
        is_killed_ = signal == SIGKILL;
        (void)::kill(command_, signal);
    }

    const GuardPlan& plan_;
    Allowance allowance_;
    pid_t command_ = -1;
    int endings_ = -1;
    int timer_ = -1;
    int status_ = 0;  // of the command, once it has ended
    bool is_stopping_ = false;
    bool is_killed_ = false;
    bool was_signalled_ = false;
};

// The owner's side.
class GuardLink final : public GuardedCommand {
public:
    GuardLink(pid_t guard, int orders, int reports)
        : guard_(guard), orders_(orders), reports_(reports) {
        const int before = orders_of_signals.exchange(orders);
        KVSTORE_ASSERT(before < 0);
        struct sigaction passing{};
        passing.sa_sigaction = pass_signal;
        passing.sa_flags = SA_SIGINFO | SA_RESTART;
        for (std::size_t i = 0; i < kPassedSignals.size(); ++i) {
            const int signal = kPassedSignals[i];
            (void)::sigaction(signal, is_ignored_signal(signal) ? nullptr : &passing, &before_[i]);
        }
    }
    GuardLink(const GuardLink&) = delete;
    GuardLink& operator=(const GuardLink&) = delete;
    ~GuardLink() override {
        for (std::size_t i = 0; i < kPassedSignals.size(); ++i) {
            (void)::sigaction(kPassedSignals[i], &before_[i], nullptr);
        }
        orders_of_signals = -1;
        (void)::close(orders_);
        if (guard_ > 0) {
            (void)wait();
        }
        (void)::close(reports_);
    }

    void allow(Allowance allowance) override { send_order(orders_, {.allowance = allowance}); }
    void send_signal(int signal) override { send_order(orders_, {.signal = signal}); }

    CommandEnd wait() override {
        KVSTORE_ASSERT(guard_ > 0);
        int status = 0;
        while (::waitpid(guard_, &status, 0) < 0 && errno == EINTR) {
        }
        guard_ = 0;
        // The first report is the one that counts: a failed start comes before the guard's own.
        CommandEnd end;
        (void)!::read(reports_, &end, sizeof end);
        end.code = shell_code_of(status);
        return end;
    }

private:
    pid_t guard_;  // 0 once it has ended
    int orders_;
    int reports_;
    std::array<struct sigaction, kPassedSignals.size()> before_{};
};

std::vector<char*> environment_with(std::string& variable) {
    const std::string_view name = std::string_view(variable).substr(0, variable.find('=') + 1);
    std::vector<char*> all{variable.data()};
    for (char** each = environ; *each != nullptr; ++each) {
        if (!std::string_view(*each).starts_with(name)) {
            all.push_back(*each);
        }
    }
    all.push_back(nullptr);
    return all;
}

}  // namespace

Result<std::unique_ptr<GuardedCommand>> GuardedCommand::start(std::vector<std::string> words,
                                                              std::string variable,
                                                              Allowance allowance) {
    KVSTORE_ASSERT(!words.empty());
    std::vector<char*> pointers;
    pointers.reserve(words.size() + 1);
    for (std::string& word : words) {
        pointers.push_back(word.data());
    }
    pointers.push_back(nullptr);
    const std::vector<char*> environment = environment_with(variable);
    std::array<int, 2> orders{-1, -1};
    std::array<int, 2> reports{-1, -1};
    const bool has_channels =
        ::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, orders.data()) == 0 &&
        ::pipe2(reports.data(), O_CLOEXEC | O_NONBLOCK) == 0;
    GuardPlan plan{.words = pointers.data(),
                   .environment = environment.data(),
                   .orders = orders[1],
                   .reports = reports[1],
                   .allowance = allowance,
                   .mask = {}};
    // Where SIGCHLD is ignored, exit codes are lost. The guard keeps all signals blocked.
    (void)std::signal(SIGCHLD, SIG_DFL);
    sigset_t all;
    (void)sigfillset(&all);
    (void)::pthread_sigmask(SIG_SETMASK, &all, &plan.mask);
    const pid_t guard = has_channels ? ::fork() : -1;
    const int why = errno;
    if (guard == 0) {
        (void)::close(orders[0]);
        Guard(plan).run();
    }
    (void)::pthread_sigmask(SIG_SETMASK, &plan.mask, nullptr);
    (void)::close(orders[1]);
    (void)::close(reports[1]);
    if (guard < 0) {
        (void)::close(orders[0]);
        (void)::close(reports[0]);
        return Status(Code::kIoError, "cannot start " + words.front() + ": " + std::strerror(why));
    }
    return std::unique_ptr<GuardedCommand>(
        std::make_unique<GuardLink>(guard, orders[0], reports[0]));
}

}  // namespace kvstore::posix
