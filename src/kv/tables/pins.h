// Pins keep the history of a snapshot for a limited time, so that a long job can read it.
//
// Runs on  The main core.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/fields.h"
#include "kv/context/core_context.h"
#include "kv/context/jobs.h"
#include "kv/shard/retention.h"
#include "kv/types/position.h"

namespace kvstore::kv {

inline constexpr std::size_t kPinsMax = 64;
inline constexpr std::size_t kOwnPinsMax = 32;

struct Pin {
    static constexpr std::string_view kRowPrefix = kPinRowPrefix;
    static constexpr std::string_view kDescription = "the record of a pin";
    static Status not_found(std::string_view /*id*/) {
        return {Code::kNotFound, "there is no such pin; it may have expired"};
    }

    RetentionHold history{};
    std::string keyspace{};
    std::uint64_t expires_at_ms = 0;
    std::string owner{};  // empty without logins

    static auto fields(auto& it) {
        return field_list(it.history, it.keyspace, it.expires_at_ms, it.owner);
    }
};

// Returns: its id. Errors: kTooLarge: there are too many. Those of a write.
async::Task<Result<std::string>> add_pin(CoreContext* core, Pin pin);
// Errors: kNotFound. Those of a read.
async::Task<Result<Pin>> load_pin(CoreContext* core, std::string id);
// With their ids. Errors: those of a read.
async::Task<Result<std::vector<std::pair<std::string, Pin>>>> load_pins(CoreContext* core);
// Those that hold history which an erasure at `erased` discards. Errors: those of a write.
async::Task<Status> remove_pins_at(CoreContext* core,
                                   KeyspaceHandle keyspace,
                                   const Position* erased);
// Errors: those of a write.
async::Task<Status> remove_pin(CoreContext* core, std::string id);

// For the leader of the system shard.
void remove_expired_pins(CoreContext& core, Jobs& jobs);

}  // namespace kvstore::kv
