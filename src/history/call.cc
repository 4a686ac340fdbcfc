#include "history/call.h"

namespace kvstore::history {

std::string moment_text(MonotonicTime moment) {
    return std::to_string(moment.time_since_epoch() / std::chrono::microseconds(1)) + " us";
}

std::string call_text(const Call& call) {
    const std::string where =
        call.node == NodeId() ? "" : "at n" + std::to_string(call.node.value()) + ", ";
    if (call.is_ok()) {
        return where + moment_text(call.called) + " to " + moment_text(call.returned);
    }
    return where + "from " + moment_text(call.called) + " (" +
           std::string(outcome_name(call.outcome)) + ")";
}

}  // namespace kvstore::history
