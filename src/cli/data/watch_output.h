// Error reports and shutdown for commands that print a watch.
#pragma once

#include "cli/client/client_command.h"
#include "cli/client/watch_stream.h"
#include "env/timer.h"

namespace kvstore::cli {

// Reports outages on stderr. Cancels the stream when stdout has lost its reader, so that
// `watch k | head -1` ends without waiting for another change.
//
// Lifetime  On the stack of the command, inside that of the session and the stream.
class WatchOutput {
public:
    WatchOutput(const ClientSession& session, WatchStream& stream);

    // Prints why the stream has failed, unless the reader has gone. Returns: what to exit with.
    [[nodiscard]] ExitCode end(const Status& why) const;
    [[nodiscard]] bool has_reader_gone() const { return has_reader_gone_; }

private:
    void look_for_reader();

    const ClientSession& session_;
    WatchStream& stream_;
    env::Timer timer_;
    bool has_reader_gone_ = false;
};

}  // namespace kvstore::cli
