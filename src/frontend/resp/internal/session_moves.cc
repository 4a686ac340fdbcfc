// How a session moves to another core.
#include <memory>
#include <optional>
#include <utility>

#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"

namespace kvstore::resp {

std::optional<MovingSession> Session::try_release() {
    const bool is_idle = !has_slots() && !is_processing_ && !is_closing_ && !has_input_ended_ &&
                         !has_own_mode() && !next_trace_ && !transaction_.is_open() &&
                         !hub_.monitors().contains(*this) && transaction_.watched().empty() &&
                         redirect_target_ == nullptr;
    std::unique_ptr<env::DetachedConnection> stream = is_idle ? connection_.detach() : nullptr;
    if (stream == nullptr) {
        return std::nullopt;
    }
    has_moved_ = true;
    is_closing_ = true;
    return MovingSession{
        .stream = std::move(stream),
        .id = id_,
        .keyspace = keyspace_->info(),
        .consistency = reads_.consistency,
        .max_staleness = reads_.max_staleness,
        .seen = *reads_.session,
        .caller = reads_.caller != nullptr ? std::optional(*reads_.caller) : std::nullopt,
        .client = client_,
        .read_bytes = pipeline_.read_bytes()};
}

void Session::take_over(MovingSession& moved) {
    kv::KeyspaceHandle keyspace = hub_.access().find_keyspace(moved.keyspace.name);
    // One without shards is a dropped one.
    keyspace_ =
        keyspace != nullptr ? std::move(keyspace) : std::make_shared<kv::Keyspace>(moved.keyspace);
    reads_.consistency = moved.consistency;
    reads_.max_staleness = moved.max_staleness;
    *reads_.session = std::move(moved.seen);
    if (moved.caller) {
        reads_.caller = std::make_shared<security::Caller>(*std::move(moved.caller));
    }
    client_ = std::move(moved.client);
    pipeline_.set_read_bytes(moved.read_bytes);
}

}  // namespace kvstore::resp
