// One read barrier for all the reads that a connection has received.
//
// In a cluster, a linearizable read first needs proof that the replica is up to date. A proof that
// was requested after the read arrived is enough. So a connection stops at its first read, gets the
// proof, and then serves every read that had arrived by then straight from memory.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/time.h"
#include "frontend/resp/internal/request_reader.h"
#include "frontend/resp/planted_bugs.h"
#include "kv/shard/confirmation.h"

namespace kvstore::resp {

class Slot;

// Lifetime    Owned by a session.
// Runs on     One core.
// Invariants  confirmations() began after the request that starts next had arrived
//             while one is confirmed, the connection has only read from memory since it began
class ReadBarrier {
public:
    [[nodiscard]] std::span<const kv::Confirmation> confirmations() const { return confirmations_; }
    // The first requests, as far as confirmations() are valid for them.
    [[nodiscard]] Requests trim(Requests requests) const;

    // To be called before each request or run starts.
    void move_to(const Request& request) {
        if (confirmations_.empty()) {
            return;
        }
        if (!covers(request)) {
            confirmations_.clear();
        } else if (request.spec == nullptr || request.spec->kind != CommandKind::kRead) {
            revoke();
        }
    }
    // To be called when a command may see a later state or time than the barrier's. Reads after it
    // could otherwise go back, and show an expired key again. They get barriers of their own.
    void revoke() {
        for (kv::Confirmation& confirmation : confirmations_) {
            confirmation.is_confirmed &= planted_bug(bugs::kRespReusesReadBarrier);
        }
    }
    void on_consumed(std::size_t bytes) { covered_bytes_ -= std::min(bytes, covered_bytes_); }

    // Whether the next read has to wait, whatever its key is.
    [[nodiscard]] bool is_due(Session& session, std::size_t input_offset) const;
    // Starts the barriers that the first reads need, if the very first needs one.
    // Requires: the pipeline is empty, and the first request is a read of keys.
    // Returns: true if it has. The pipeline then has no room until they have ended.
    bool start_if_needed(Session& session, Requests requests);
    // Null unless the barrier of this key's shard has failed, and the client may read the key.
    [[nodiscard]] const Status* find_outage(Session& session, const Request& request) const;

    [[nodiscard]] bool has_waited() const { return began_.has_value(); }
    // When the connection began to wait, once.
    std::optional<MonotonicTime> take_began() { return std::exchange(began_, std::nullopt); }

private:
    [[nodiscard]] bool covers(const Request& request) const {
        return request.end <= covered_bytes_ || planted_bug(bugs::kRespReusesReadBarrier);
    }
    [[nodiscard]] const kv::Confirmation* find(ShardId shard) const;
    static async::Task<void> wait(Slot* slot, kv::ShardHandle shard);

    std::vector<kv::Confirmation> confirmations_;
    std::size_t covered_bytes_ = 0;  // of the input
    std::optional<MonotonicTime> began_;
};

}  // namespace kvstore::resp
