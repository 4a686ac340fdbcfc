// Pins keep the history of a snapshot for a limited time, so that a long job can read it.
//
// Runs on  The home core.
#pragma once

#include <cstdint>
#include <string>

#include "kv/catalog/system_store.h"
#include "kv/context/jobs.h"
#include "kv/shard/feed_rows.h"
#include "kv/types/position.h"

namespace kvstore::kv {

inline constexpr std::size_t kPinsMax = 64;

// The value of a row under kPinRowPrefix.
struct Pin {
    HistoryPin history{};
    std::string keyspace{};
    std::uint64_t expires_at_ms = 0;

    static auto fields(auto& it) { return std::tie(it.history, it.keyspace, it.expires_at_ms); }
};

// Returns: its id. Errors: kOverloaded: there are too many. Those of a write.
async::Task<Result<std::string>> add_pin(CoreContext* core, SystemStore* store, Pin pin);
// Errors: kNotFound. Those of a read.
async::Task<Result<Pin>> load_pin(SystemStore* store, std::string id);
// Errors: those of a write.
async::Task<Status> remove_pin(CoreContext* core, SystemStore* store, std::string id);

// For the leader of the system shard.
void remove_expired_pins(CoreContext& core, SystemStore& store, Jobs& jobs);

}  // namespace kvstore::kv
