// A user's command that runs only as long as it is allowed to.
//
// A guard process stands between this process and the command. It holds the deadline, so the
// command is stopped in time even while this process is suspended, and at once if this process is
// killed. Orphans of the command pass to the guard, which so finds everything that it started.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "base/time.h"

namespace kvstore::posix {

// Both as Clock::boot_now() counts, so they also pass while the machine sleeps.
struct Allowance {
    MonotonicTime term_at;  // the command gets SIGTERM
    MonotonicTime kill_at;  // it and its descendants get SIGKILL
};

struct CommandEnd {
    // What it returned, or 128 and the signal that ended it. 127: not found. 126: cannot be run.
    int code = 0;
    int start_error = 0;       // errno, if it could not be started
    bool was_stopped = false;  // its allowance ran out
};

// The command has our streams, terminal and process group. While this object lives, SIGHUP, SIGINT,
// SIGQUIT, SIGTERM, SIGUSR1 and SIGUSR2 go to the command instead of this process. A command that
// returns by itself may leave processes behind; after a signal they are killed.
//
// Lifetime  At most one a process. Destroying kills what still runs.
// Runs on   One thread, but for wait().
class GuardedCommand {
public:
    // The first of `words` is looked up in PATH. `variable` is NAME=VALUE, added to our environment.
    // Errors: kIoError: the system gives no process.
    static Result<std::unique_ptr<GuardedCommand>> start(std::vector<std::string> words,
                                                         std::string variable,
                                                         Allowance allowance);
    virtual ~GuardedCommand() = default;

    // Replaces the allowance. Once the command is being stopped, it can only become shorter.
    virtual void allow(Allowance allowance) = 0;
    virtual void send_signal(int signal) = 0;
    // Blocks until the command has ended. Any thread may call it, once.
    virtual CommandEnd wait() = 0;
};

}  // namespace kvstore::posix
