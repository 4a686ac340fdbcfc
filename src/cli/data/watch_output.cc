#include "cli/data/watch_output.h"

#include "cli/terminal/output.h"
#include "posix/output_reader.h"

namespace kvstore::cli {

WatchOutput::WatchOutput(const ClientSession& session, WatchStream& stream)
    : session_(session), stream_(stream), timer_(session.env.clock) {
    stream_.on_outage([command = session.command](const Status& why) {
        write_error("kvstore " + std::string(command) + ": no endpoint serves the " +
                    std::string(command == "feed" ? command : "watch") + " (" +
                    std::string(why.message()) + "); it will resume when one does\n");
    });
    look_for_reader();
}

void WatchOutput::look_for_reader() {
    has_reader_gone_ = posix::has_output_reader_gone();
    if (has_reader_gone_) {
        stream_.cancel();
        return;
    }
    timer_.start(session_.env.clock.now() + std::chrono::milliseconds(250),
                 [this] { look_for_reader(); });
}

ExitCode WatchOutput::end(const Status& why) const {
    if (has_reader_gone_) {
        return ExitCode::kOk;
    }
    const ExitCode code = report_failure(session_, why);
    if (why.code() == Code::kCompacted) {
        write_error(
            "  changes were missed: read the keys again, and start a new watch.\n"
            "  if they had expired, `kvstore keyspace change NAME --history TIME` keeps them "
            "longer\n");
    }
    return code;
}

}  // namespace kvstore::cli
