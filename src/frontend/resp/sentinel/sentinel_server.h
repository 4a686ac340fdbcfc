// The Sentinel port, where Redis clients ask which node to connect to. It has no access to keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "access/access.h"
#include "async/sync.h"
#include "async/task.h"
#include "env/network.h"
#include "frontend/resp/sentinel/sentinel_view.h"

namespace kvstore::resp {

class SentinelSession;

// Lifetime    Owned by the node. stop() before destruction.
// Runs on     The core of its Access.
// Invariants  `sessions_` has exactly the sessions whose connections are open
class SentinelServer {
public:
    struct Options {
        std::string service;
        std::size_t connections_max = 0;
    };

    SentinelServer(access::Access& access, Options options);
    SentinelServer(const SentinelServer&) = delete;
    SentinelServer& operator=(const SentinelServer&) = delete;
    ~SentinelServer();

    // An env::AcceptHandler. Null once stop() was called, and above `connections_max`.
    std::unique_ptr<env::ConnectionHandler> accept(env::Connection& connection);
    // Notifies the subscribers if the address of the entry node has changed.
    void update(SentinelView view);
    void close_all();
    async::Task<void> stop();

private:
    friend class SentinelSession;

    void publish(std::string_view channel, const std::string& message);

    access::Access& access_;
    const Options options_;
    SentinelView view_;
    std::map<std::uint64_t, SentinelSession*> sessions_;  // by id
    std::uint64_t last_id_ = 0;
    async::Gate logins_;
};

}  // namespace kvstore::resp
