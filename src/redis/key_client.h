// What a command outside a program needs to know about its client.
#pragma once

#include <cstdint>
#include <memory>

#include "access/access.h"
#include "env/client_budget.h"

namespace kvstore::redis {

// The plain values of a connection that commands on keys depend on.
struct ClientState {
    unsigned database = 0;
    bool is_no_touch = false;        // its reads leave the idle times of keys alone
    std::uint64_t last_used_ms = 0;  // by Executor::turn_ms()
};

// A connection implements this, so that a call copies nothing from it.
class KeyClient {
public:
    KeyClient(const KeyClient&) = delete;
    KeyClient& operator=(const KeyClient&) = delete;

    [[nodiscard]] const ClientState& state() const { return state_; }
    [[nodiscard]] const kv::KeyspaceHandle& keyspace() const { return keyspace_; }
    // The caller, the consistency level of its reads, and the revisions that it has seen.
    [[nodiscard]] const kv::CallContext& reads() const { return reads_; }
    // Reads under way share the account, since they may outlive the client.
    [[nodiscard]] const std::shared_ptr<env::ClientAccount>& account() const { return account_; }

    [[nodiscard]] virtual bool has_request() const = 0;
    // If so, a read may have waited since its lookup.
    [[nodiscard]] virtual bool has_queued_reads() const = 0;
    // Whether reads are on their way to another core.
    [[nodiscard]] virtual bool has_uncertain_reads() const = 0;

protected:
    explicit KeyClient(const ClientState& state) : state_(state) {}
    ~KeyClient() = default;

    kv::KeyspaceHandle keyspace_;
    kv::CallContext reads_;
    std::shared_ptr<env::ClientAccount> account_;

private:
    const ClientState& state_;
};

}  // namespace kvstore::redis
