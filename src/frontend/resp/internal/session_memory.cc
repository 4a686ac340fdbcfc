// A session as a holder in the clients' memory budget.
#include <string>

#include "base/log.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"

namespace kvstore::resp {

std::size_t Session::command_bytes() const {
    return parser_.byte_count() + transaction_.byte_count() + subscriptions_.byte_count +
           held_bytes_ + (slot_count_ * sizeof(Slot)) + facts_.name.capacity() +
           facts_.library_name.capacity() + facts_.library_version.capacity();
}

env::Holding Session::measure() {
    return {.bytes = flow_.measure() + command_bytes()};
}

std::string Session::describe() const {
    return "redis " + connection_.peer().to_string();
}

void Session::report_memory() {
    unreported_bytes_ = 0;
    account_->update();
}

// The client takes an error for the reply to its oldest unanswered command. So the error is sent only
// when that command has certainly not run, and when the replies before it take little memory.
void Session::evict(const Status& why) {
    is_evicted_ = true;
    if (has_slots() || is_processing_ || is_closing_ ||
        connection_.output_size() > env::Connection::kOutputLowWater) {
        close_now();
        return;
    }
    transaction_.close();
    writer(connection_.output()).status(why);
    close_after_replies();
}

void Session::close_as_too_large() {
    log_warning("a client sent too much at once; the connection is closed",
                {{"client", describe()}, {"bytes_max", hub_.options().request_bytes_max}});
    close_now();
}

}  // namespace kvstore::resp
